"""Lowers the offered load during warm-up to a rate that the machine sustains.

A constant rate that is too high for a machine makes every response late: operations queue until they are
given up, and the run measures only the queue. So the warm-up measures the load, and lowers it step by step
until responses come in time. The judge decides from the history whether that rate still proves something.
"""

from typing import Final

from faultlab.contract.load import LoadStatus
from faultlab_operator.judge.load_calibration import LATE_MS, MIN_RATE_SHARE
from faultlab_operator.scenario.resource import ScenarioSpec

MIN_MEASURED_S: Final = 2.0
"""How long the load must have been unchanged before it is judged. One bad second means nothing."""
CATCHING_UP_FACTOR: Final = 1.03
"""Throughput above the offered rate means that a backlog is draining, as after a slow start."""
HEADROOM: Final = 0.8
"""The share of its peak throughput that a machine is offered, leaving capacity for a fault."""
MIN_STEP_FACTOR: Final = 0.5
"""Limits each reduction, so that a brief stall is not mistaken for a very slow machine."""
MIN_REACHED_SHARE: Final = 0.95
"""The offer is not lowered below the scenario's minimum while this share of the minimum completes."""
ABOVE_MINIMUM: Final = 1.05
"""How much more than the scenario's minimum is offered, so that what completes is not below it."""


def seems_behind(status: LoadStatus, late_ms: float) -> bool:
    """Returns whether the last second looks as if the machine did not keep up with the offered rate."""
    offered = status.offered_per_second
    window = status.window
    return offered is not None and _is_behind(
        offered, window.operations_per_second, window.p50_ms, status, late_ms
    )


def is_below_minimum(spec: ScenarioSpec, status: LoadStatus) -> bool:
    """Returns whether the load has yet to show the scenario's minimum rate.

    The judge takes the mean of the warm-up's last seconds, so one good second after bad ones is not enough.
    """
    minimum = spec.warm_up.minimum_operations_per_second
    pace = status.pace
    if not minimum:
        return False
    if status.window.ok < minimum:
        return True
    if pace is None or pace.seconds < MIN_MEASURED_S:
        return _was_lowered(status)
    return pace.operations_per_second - pace.errors_per_second < minimum


def _was_lowered(status: LoadStatus) -> bool:
    """Returns whether the load has been told an upper limit for its rate."""
    return status.told is not None and status.told.at_most is not None


def lacks_baseline(status: LoadStatus, late_ms: float) -> bool:
    """Returns whether responses are late because of the machine, or a lowered rate is not yet measured."""
    pace = status.pace
    if status.offered_per_second is None or status.busy:
        return False
    if pace is None or pace.seconds < MIN_MEASURED_S:
        return _was_lowered(status)
    return max(pace.p50_ms or 0.0, status.window.p50_ms or 0.0) > late_ms


def choose_reduced_rate(spec: ScenarioSpec, status: LoadStatus, late_ms: float = LATE_MS) -> float | None:
    """Returns a lower rate that the machine should sustain. None if it keeps up, or that is not yet known."""
    if spec.search:
        return None  # A search finds out by itself that its first rate is too high.
    offered = status.offered_per_second
    pace = status.pace
    if offered is None or pace is None or pace.seconds < MIN_MEASURED_S or not pace.operations_per_second:
        return None
    completed = pace.operations_per_second
    if (
        not (_is_behind(offered, completed, pace.p50_ms, status, late_ms) and seems_behind(status, late_ms))
        or completed > CATCHING_UP_FACTOR * offered
    ):
        return None
    # Below the scenario's minimum the run does not count, so that is tried before any lower rate. A load that
    # is offered exactly its minimum falls short of it every other time.
    minimum = spec.warm_up.minimum_operations_per_second
    floor = min(round(ABOVE_MINIMUM * minimum), offered)
    if floor == offered and completed < MIN_REACHED_SHARE * minimum:
        floor = 0
    rate = round(max(HEADROOM * completed, MIN_STEP_FACTOR * offered, floor, 1.0))
    return float(rate) if rate < offered else None


def _is_behind(
    offered: float, completed: float, p50_ms: float | None, status: LoadStatus, late_ms: float
) -> bool:
    """Returns whether the machine completes too little of the offered rate, or responds too late.

    Late responses do not count if the system refuses requests for overload: that is not the machine's fault.
    """
    return completed < MIN_RATE_SHARE * offered or (
        p50_ms is not None and p50_ms > late_ms and not status.busy
    )
