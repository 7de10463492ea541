"""`spec.nemesis` of a Scenario."""

from typing import Annotated, Final, Literal

from pydantic import Field

from faultlab_operator.faults.shapes import SHAPES, Aim, Shape, Step, collect_declared_shapes
from faultlab_operator.resources.base import Model, OneOf, pattern_field
from faultlab_operator.resources.duration import PATTERN, Duration

TargetName = Literal["one", "minority", "majority", "all"]

_RANGE: Final = f"^{PATTERN[1:-1]}(-{PATTERN[1:-1]})?$"


def list_nemesis_faults() -> dict[str, Shape]:
    """Returns the shapes that a nemesis can draw, by name."""
    return {**SHAPES, **collect_declared_shapes()}


def outline_steps(shape: Shape, duration_ms: int = 1000) -> list[Step]:
    """Returns the shape's steps for a placeholder target. Their kinds and times hold for any target."""
    return shape.build(Aim({"members": ["member"]}, duration_ms / 1000))


class Nemesis(Model):
    """Random faults on the system under load, after the timeline. By default they come one at a time, each on
    a minority, and only once all members have caught up after the one before."""

    faults: list[Annotated[str, OneOf(list_nemesis_faults)]] = Field(
        min_length=1,
        max_length=32,
        description="The faults to draw from; list one twice to double its share. All of them come once, in "
        "random order, before any comes again.",
    )
    targets: Annotated[list[TargetName], Field(min_length=1, max_length=8)] | None = Field(
        default=None,
        description="How many members a fault hits; each fault draws one entry. By default [minority]. "
        "Faults that corrupt data always stay within one minority.",
    )
    overlap: bool | None = Field(
        default=None,
        description="Lets a second fault begin and end during the first, which then lasts three intervals. "
        "Two network faults never overlap, and neither do two faults in one container.",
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
    def allows_majority(self) -> bool:
        """Whether faults may hit more than a minority of the members at once."""
        return not {"majority", "all"}.isdisjoint(self.targets or ())

    @property
    def interval_ms(self) -> tuple[int, int]:
        """The lower and upper bound of `interval`, which are equal if it is a single duration."""
        shortest, _, longest = self.interval.partition("-")
        return round(Duration(shortest).ms), round(Duration(longest or shortest).ms)
