"""The search for the highest rate, as a LoadTest's spec asks for it and its status reports it."""

from typing import ClassVar, Final, Literal

import msgspec
from pydantic import Field

from faultlab.contract import limit as contract
from faultlab_operator.resources.base import Model, Rule
from faultlab_operator.resources.duration import Duration, get_cel_pattern


def _require_between(field: str, low: str, high: str) -> Rule:
    """Returns the rule that bounds the duration in `field`. A malformed duration passes this rule."""
    return Rule(
        f"!self.{field}.matches('{get_cel_pattern()}') || "
        f"(duration(self.{field}) >= duration('{low}') && duration(self.{field}) <= duration('{high}'))",
        f"{field} is out of range: write at least {low} and at most {high}",
    )


class FindLimit(Model):
    """Searches for the highest rate that keeps a bound on latency and errors, and then ends the load. The
    search begins at the rate of `arrival`, or else at 100 operations per second. In a Scenario it begins with
    the timeline, and its time does not count against `timeout`."""

    p99: Duration = Field(
        description="99 of 100 operations must be answered within this time, counted from when each was due."
    )
    error_rate: float = Field(
        default=0.01,
        ge=0,
        le=1,
        description="At most this share of the operations may fail, have an unknown outcome or be missed.",
    )
    step_duration: Duration = Field(default=Duration("3s"), description="How long each rate is measured.")
    max_rate: int = Field(
        default=contract.MAX_RATE,
        ge=1,
        le=contract.MAX_RATE,
        description="The search offers no more operations per second than this.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        _require_between("p99", "1ms", "10s"),
        _require_between("stepDuration", "2s", "5m"),
    )

    def to_settings(self) -> contract.FindLimit:
        """Returns the search in the load pod's format."""
        return contract.FindLimit(self.p99.ms, self.error_rate, round(self.step_duration.ms), self.max_rate)


LIMIT_RULES: Final = (
    Rule(
        "!has(self.findLimit) || !has(self.shape)",
        "findLimit chooses the rate by itself: leave shape out",
    ),
    Rule(
        "!has(self.findLimit) || !has(self.locustfile)",
        "findLimit chooses the rate, and a locustfile sets its own pace: leave one of them out",
    ),
)


class LimitStep(Model):
    """The measurements at one rate."""

    offered_per_second: int = Field(description="The rate that was tried.")
    throughput: float = Field(description="The operations per second that were answered without an error.")
    p50_ms: float | None = Field(default=None, description="The median latency, in ms.")
    p99_ms: float | None = Field(default=None, description="The 99th percentile of the latency, in ms.")
    error_rate: float = Field(description="The share that failed, had an unknown outcome or was missed.")
    missed: int = Field(description="Operations that no user was free to start within a second.")
    service_p99_ms: float | None = Field(
        default=None, description="Like p99Ms, but counted from when a user started each operation."
    )
    users_busy: float = Field(description="The share of the operations that were due while no user was free.")
    generator_busy: float = Field(
        description="The share of the time in which the load's busiest process used a CPU or waited for one."
    )
    generator_lag_ms: float = Field(
        description="The 99th percentile of how late that process's event loop ran, in ms."
    )
    broken_by: contract.Bottleneck | None = Field(
        default=None, description="What broke the bound. Absent if the rate kept it."
    )


class Limit(Model):
    """What `findLimit` has found so far."""

    rate: int = Field(description="The highest operations per second that kept the bound; 0 if none did.")
    broken_at: int | None = Field(default=None, description="The lowest rate above that which broke it.")
    limited_by: Literal["system", "generator", "users", "maxRate"] | None = Field(
        default=None,
        description="Set once the limit is found. Only with `system` is `rate` the system's limit. "
        "generator: the load lacked CPU. users: all users were busy. maxRate: that rate kept the bound.",
    )
    steps: list[LimitStep] = Field(
        default_factory=list, max_length=contract.MAX_STEPS, description="The rates tried, in order."
    )


def convert_limit(limit: contract.Limit | None) -> Limit | None:
    """Converts the load pod's result to the status's format."""
    return None if limit is None else Limit.model_validate(msgspec.to_builtins(limit))
