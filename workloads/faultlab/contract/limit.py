"""The search for the highest rate that keeps a bound on latency and errors: its settings and its result."""

from typing import Final, Literal

import msgspec

FIRST_RATE: Final = 100.0
"""The operations per second at which a search begins, unless the load has a constant rate."""
MAX_RATE: Final = 100_000
MAX_STEPS: Final = 30
"""A search that has not found the limit after this many steps ends without naming a cause."""
SETTLE_MS: Final = 1000
"""The time at the start of a step that is not measured, while queues adapt to the new rate."""
MAX_DRAIN_MS: Final = 5000
"""How long queues may drain at a low rate after a step that broke the bound."""

Bottleneck = Literal["system", "generator", "users"]
"""Why a step broke the bound. `generator`: a process of the load lacked CPU. `users`: operations were late
because all users were busy, while the system answered within the bound."""


class FindLimit(msgspec.Struct, frozen=True, rename="camel"):
    """The bound that a rate must keep, and how the search tries one."""

    p99_ms: float
    """The bound on the 99th percentile of the latency, counted from when each operation was due."""
    error_rate: float = 0.01
    """The bound on the share of operations that fail, have an unknown outcome or are missed."""
    step_ms: int = 3000
    """How long each rate is measured."""
    max_rate: int = MAX_RATE

    @property
    def usual_ms(self) -> int:
        """Roughly how long the search takes: ten steps, and a second of draining after half of them."""
        return 10 * (SETTLE_MS + self.step_ms + 500)

    @property
    def longest_ms(self) -> int:
        """How long the search can take. Each part of a step may end up to a second late."""
        return MAX_STEPS * (SETTLE_MS + self.step_ms + MAX_DRAIN_MS + 3000)


class LimitStep(msgspec.Struct, frozen=True, rename="camel"):
    """The measurements at one rate. Percentiles are rounded up by at most 5 %, and None without answers."""

    offered_per_second: int
    throughput: float
    """The operations per second that the system answered without an error."""
    p50_ms: float | None
    p99_ms: float | None
    error_rate: float
    """See `FindLimit.error_rate`."""
    missed: int
    service_p99_ms: float | None
    """Like `p99_ms`, but counted from when a user started the operation."""
    users_busy: float
    """The share of the operations for which no user was free when they were due."""
    generator_busy: float
    """The share of the time in which the busiest process of the load used a CPU or waited for one."""
    generator_lag_ms: float
    """The 99th percentile of how late the event loop ran, in the process where that was highest."""
    ended_ms: int
    """When the measurement ended, on the history's clock."""
    broken_by: Bottleneck | None = None
    """None if the rate kept the bound."""


class Limit(msgspec.Struct, frozen=True, rename="camel"):
    """What a search has found so far."""

    bound: FindLimit
    steps: tuple[LimitStep, ...] = ()
    """The steps in the order of time. Together they are the curve of latency against throughput."""
    rate: int = 0
    """The highest operations per second that kept the bound; 0 if none did.

    It is the system's limit only if `limited_by` is `system`. Otherwise the system may sustain more.
    """
    broken_at: int | None = None
    """The lowest rate above `rate` that broke the bound."""
    limited_by: Literal[Bottleneck, "maxRate"] | None = None
    """None unless the search has found the limit."""
