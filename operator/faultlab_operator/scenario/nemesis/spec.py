"""`spec.nemesis` of a Scenario."""

from typing import Annotated, Final

from pydantic import Field

from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.contract import NemesisFault
from faultlab_operator.resources.base import Model, OneOf, pattern_field
from faultlab_operator.resources.duration import PATTERN, Duration

_RANGE: Final = f"^{PATTERN[1:-1]}(-{PATTERN[1:-1]})?$"


def list_nemesis_faults() -> dict[str, tuple[str, NemesisFault]]:
    """Returns the faults that a nemesis can draw, as (kind, fault) by the fault's name."""
    faults: dict[str, tuple[str, NemesisFault]] = {}
    for kind_name, kind in FAULTS.items():
        for fault in kind.nemesis:
            faults[fault.name] = (kind_name, fault)
    return faults


class Nemesis(Model):
    """Random faults on the system under load, after the timeline: one at a time, each on a minority, and only
    once all members have caught up after the one before."""

    faults: list[Annotated[str, OneOf(list_nemesis_faults)]] = Field(
        min_length=1,
        max_length=32,
        description="The faults to draw from; list one twice to double its share. All of them come once, in "
        "random order, before any comes again.",
    )
    interval: Annotated[str, pattern_field(_RANGE, "write a range such as 5s-15s, or one duration", 33)] = (
        Field(default="5s-15s", description="The length of each fault, and of the quiet time before it.")
    )
    duration: Duration = Field(
        default=Duration("1m"),
        description="Faults are drawn until they and their quiet times fill this. Slow recoveries add to "
        "it. A run has at most 500 faults.",
    )
    seed: int | None = Field(
        default=None,
        ge=0,
        le=2**53 - 1,
        description="Decides the faults, their times, targets and parameters; the run's seed when left out.",
    )

    @property
    def interval_ms(self) -> tuple[int, int]:
        """The lower and upper bound of `interval`, which are equal if it is a single duration."""
        shortest, _, longest = self.interval.partition("-")
        return round(Duration(shortest).ms), round(Duration(longest or shortest).ms)
