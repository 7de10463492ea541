"""Lowers the offered load during warm-up to a rate that the machine sustains.

A constant rate that is too high for a machine makes every answer late: operations queue until they are given
up, and what is measured is the queue. So the warm-up measures the load, and goes down step by step to a rate
at which answers come in time. How far down still proves something is judged from the history.
"""

from math import ceil
from typing import Final

from faultlab.contract.load import LoadStatus
from faultlab.history.operations import READS
from faultlab_operator.judge.availability import MINIMUM_WRITES_PER_S
from faultlab_operator.judge.load_calibration import LATE_MS, MET, TOO_LATE
from faultlab_operator.scenario.resource import ScenarioSpec

MEASURED_S: Final = 2.0
"""How long the load has to have been the same before it is judged: one bad second is no measure."""
CATCHING_UP: Final = 1.03
"""Throughput above the offered rate means that a backlog is draining, as after a slow start."""
HEADROOM: Final = 0.8
"""The share of its peak throughput that a machine is offered, leaving capacity for a fault."""
LARGEST_STEP: Final = 0.5
"""Limits each reduction, so that a brief stall is not mistaken for a very slow machine."""
REACHED: Final = 0.95
"""The part of a rate that something rests on, and that is not given up as long as so much of it is done."""
ABOVE_MINIMUM: Final = 1.05
"""How much more than the scenario's minimum is offered, so that what completes is not below it."""
ROOM_FOR_CHANCE: Final = 1.1
"""The mix is drawn: of 333 operations/s not always 200 are writes."""


def seems_behind(status: LoadStatus, late_ms: float) -> bool:
    """Whether the last second looks as if the machine did not manage what it is offered."""
    offered, window = status.offered_per_second, status.window
    return offered is not None and _is_behind(
        offered, window.operations_per_second, window.p50_ms, status, late_ms
    )


def is_below_minimum(spec: ScenarioSpec, status: LoadStatus) -> bool:
    """Whether the load has yet to show the scenario's minimum rate.

    The judge takes the mean of the warm-up's last seconds, so one good second after bad ones is not enough.
    """
    minimum, pace = spec.warm_up.minimum_operations_per_second, status.pace
    if not minimum:
        return False
    if status.window.ok < minimum:
        return True
    if pace is None or pace.seconds < MEASURED_S:
        return _was_lowered(status)
    return pace.operations_per_second - pace.errors_per_second < minimum


def _was_lowered(status: LoadStatus) -> bool:
    return status.told is not None and status.told.at_most is not None


def lacks_baseline(status: LoadStatus, late_ms: float) -> bool:
    """Whether answers are late because of the machine, or a lowered rate has not been measured yet."""
    pace = status.pace
    if status.offered_per_second is None or status.busy:
        return False
    if pace is None or pace.seconds < MEASURED_S:
        return _was_lowered(status)
    return max(pace.p50_ms or 0.0, status.window.p50_ms or 0.0) > late_ms


def reduced_rate(spec: ScenarioSpec, status: LoadStatus, late_ms: float = LATE_MS) -> float | None:
    """Operations a second that the machine should manage; None while it does, or while that is unknown."""
    offered, pace = status.offered_per_second, status.pace
    if offered is None or pace is None or pace.seconds < MEASURED_S or not pace.operations_per_second:
        return None
    done = pace.operations_per_second
    if (
        not (_is_behind(offered, done, pace.p50_ms, status, late_ms) and seems_behind(status, late_ms))
        or done > CATCHING_UP * offered
    ):
        return None
    # Two rates are tried before any lower one. Below the scenario's minimum the run does not count. Below
    # the other only the failover's exact figure is lost, which is not worth a queue that keeps growing.
    minimum, dense = spec.warm_up.minimum_operations_per_second, ceil(_rate_with_enough_writes(spec))
    floors = (
        # A load that is offered exactly its minimum falls short of it every other time.
        (min(round(ABOVE_MINIMUM * minimum), offered), done >= REACHED * minimum),
        (dense, done >= dense and (pace.p50_ms or 0.0) < TOO_LATE * late_ms),
    )
    held = max((rate for rate, kept in floors if rate < offered or (rate == offered and kept)), default=0)
    rate = round(max(HEADROOM * done, LARGEST_STEP * offered, held, 1.0))
    return float(rate) if rate < offered else None


def _is_behind(offered: float, done: float, p50_ms: float | None, status: LoadStatus, late_ms: float) -> bool:
    """A system that refuses what it has no capacity for lets others wait: the machine is not to blame."""
    return done < MET * offered or (p50_ms is not None and p50_ms > late_ms and not status.busy)


def _rate_with_enough_writes(spec: ScenarioSpec) -> float:
    """Below it no failover can be stated in milliseconds."""
    if spec.load is None:
        return 0.0
    weights = spec.load.weights
    writes = sum(weight for f, weight in weights.items() if f not in READS)
    return (
        round(ROOM_FOR_CHANCE * MINIMUM_WRITES_PER_S * sum(weights.values()) / writes, 3) if writes else 0.0
    )
