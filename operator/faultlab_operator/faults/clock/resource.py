"""ClockFault: members' clocks show the wrong time."""

from typing import Annotated, ClassVar, Final, Literal

from pydantic import Field

from faultlab_operator.faults.resource import (
    CHOSEN,
    ContainerStatus,
    FaultResource,
)
from faultlab_operator.faults.traced.failpoints import TriggeredSpec
from faultlab_operator.resources.base import Column, Rule, pattern_field
from faultlab_operator.resources.duration import PATTERN, Duration

MIN_PPM: Final = 1000
"""A smaller drift cannot be distinguished from noise in a measurement of a few milliseconds."""
MAX_PPM: Final = 1_000_000
FROZEN_PPM: Final = -1_000_000

ClockName = Literal["wall", "monotonic"]
Jump = Annotated[
    str,
    pattern_field(PATTERN.replace("^", "^-?"), "write how far it jumps, such as 1h, or -30s for back", 16),
]
_JUMP_CEL: Final = PATTERN.replace("^", "^-?").replace("\\", "\\\\")


def _default_clocks() -> list[ClockName]:
    """Returns the default of `clocks`: only the wall clock."""
    return ["wall"]


class ClockFaultSpec(TriggeredSpec):
    """Which clocks are shifted, and how."""

    jump: Jump | None = Field(
        default=None, description="How far the clocks jump: 1h is ahead, -30s behind. At most 8760h."
    )
    drift_ppm: int | None = Field(
        default=None,
        ge=-MAX_PPM + 1,
        le=MAX_PPM,
        description="Parts per million that the clocks run fast (negative: slow). 50000 gains 3 s a minute.",
    )
    freeze: bool = Field(default=False, description="Stops the clocks.")
    clocks: list[ClockName] = Field(
        default_factory=_default_clocks,
        min_length=1,
        max_length=2,
        description="wall: the time of day. monotonic: what programs measure leases and timeouts with; it "
        "never runs back, so it keeps what it has gained after the fault.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        *TriggeredSpec.rules,
        Rule(
            "(has(self.jump) ? 1 : 0) + (has(self.driftPpm) ? 1 : 0) + (self.freeze ? 1 : 0) == 1",
            "write one of jump: 1h, driftPpm: 50000 and freeze: true",
        ),
        Rule(
            f"!has(self.jump) || !self.jump.matches('{_JUMP_CEL}') || (duration(self.jump) != duration('0s') "
            "&& duration(self.jump) <= duration('8760h') && duration(self.jump) >= duration('-8760h'))",
            "jump must not be 0s, and at most 8760h (a year) either way: write for example jump: 1h",
        ),
        Rule(
            "!has(self.jump) || !self.jump.startsWith('-') || !('monotonic' in self.clocks)",
            "a monotonic clock never runs back: write clocks: [wall], or a jump ahead",
        ),
        Rule(
            f"!has(self.driftPpm) || self.driftPpm >= {MIN_PPM} || self.driftPpm <= -{MIN_PPM}",
            f"a drift of less than {MIN_PPM} ppm cannot be measured reliably: increase it, or use a jump",
        ),
    )

    @property
    def jump_ms(self) -> int:
        """The jump in milliseconds: negative for a backward jump, and 0 without a jump."""
        if self.jump is None:
            return 0
        ahead_ms = round(Duration(self.jump.removeprefix("-")).ms)
        return -ahead_ms if self.jump.startswith("-") else ahead_ms

    @property
    def effect(self) -> str:
        """The shift as text, such as `1h ahead`, `5 % fast` or `frozen`."""
        if self.jump is not None:
            return f"{self.jump.removeprefix('-')} {'back' if self.jump_ms < 0 else 'ahead'}"
        if self.freeze:
            return "frozen"
        return f"{abs(self.runs_ppm) / 10_000:g} % {'fast' if self.runs_ppm > 0 else 'slow'}"

    @property
    def runs_ppm(self) -> int:
        """How much faster than real time the clocks run, in parts per million."""
        return FROZEN_PPM if self.freeze else self.drift_ppm or 0


class ClockFaultStatus(ContainerStatus):
    """The affected members."""


class ClockFault(FaultResource):
    """Members' clocks show the wrong time."""

    kind_name: ClassVar[str] = "ClockFault"
    plural: ClassVar[str] = "clockfaults"
    short_names: ClassVar[tuple[str, ...]] = ("clkfault",)
    columns: ClassVar[tuple[Column, ...]] = (
        CHOSEN,
        Column("Clocks", ".spec.clocks"),
        Column("Jump", ".spec.jump"),
        Column("Drift", ".spec.driftPpm", "integer", description="In millionths."),
        Column("Frozen", ".spec.freeze", "boolean", wide=True),
        *FaultResource.columns,
    )

    spec: ClockFaultSpec
    status: ClockFaultStatus = Field(default_factory=ClockFaultStatus)

    @property
    def refutation(self) -> str:
        """The evidence that another container of a target kept serving, or an empty string."""
        return self.status.still_serving.describe() if self.status.still_serving else ""
