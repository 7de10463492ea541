"""What a machine manages: how much load it is offered, and what a run says where more was wanted.

A constant rate that is too high for a machine makes every answer late: operations queue until they are given
up, and what is measured is the queue. So the warm-up looks what comes of the load, and goes down step by step
to a rate at which answers come in time. How far down still proves something is judged from the history.
"""

from collections.abc import Mapping, Sequence
from math import ceil
from statistics import median
from typing import Any, Final

from faultlab.contract.load import LoadStatus
from faultlab.history.operations import Operation
from faultlab_operator.judge.availability import MINIMUM_WRITES_PER_S, Window, offered_writes_per_s
from faultlab_operator.judge.served_ratio import share_served
from faultlab_operator.runs.times import NS_PER_MS
from faultlab_operator.scenario.resource import ScenarioSpec

LATE_MS: Final = 250.0
"""A median answer that takes longer is no answer of a healthy system: the machine is behind."""
TOO_LATE_MS: Final = 500.0
"""Where half of the answers take as long before any fault, an outage cannot be told from an everyday one."""
MET: Final = 0.9
"""The part of a rate that has to be done for it to be managed."""
MEASURED_S: Final = 2.0
"""How long the load has to have been the same before it is judged: one bad second is no measure."""
CATCHING_UP: Final = 1.03
"""Who does more than is offered works off a queue, as after a slow start, and will be done with it."""
HEADROOM: Final = 0.8
"""Of what a machine does at its limit: there it has nothing left for a fault."""
LARGEST_STEP: Final = 0.5
"""So that a machine that was held up for a moment is not taken for one that does next to nothing."""
REACHED: Final = 0.95
"""The part of a rate that something rests on, and that is not given up as long as so much of it is done."""
ROOM_FOR_CHANCE: Final = 1.1
"""The mix is drawn: of 333 operations/s not always 200 are writes."""


def seems_behind(status: LoadStatus) -> bool:
    """Whether the last second looks as if the machine did not manage what it is offered."""
    offered, window = status.offered_per_second, status.window
    return offered is not None and _is_behind(offered, window.operations_per_second, window.p50_ms, status)


def lacks_baseline(status: LoadStatus) -> bool:
    """Whether answers are late because of the machine, or a lowered rate has not been measured yet."""
    pace = status.pace
    if status.offered_per_second is None or status.busy:
        return False
    if pace is None or pace.seconds < MEASURED_S:
        return status.told is not None and status.told.at_most is not None
    return max(pace.p50_ms or 0.0, status.window.p50_ms or 0.0) > LATE_MS


def rate_to_go_down_to(spec: ScenarioSpec, status: LoadStatus) -> float | None:
    """Operations a second that the machine should manage; None while it does, or cannot be said not to."""
    offered, pace = status.offered_per_second, status.pace
    if offered is None or pace is None or pace.seconds < MEASURED_S or not pace.operations_per_second:
        return None
    done = pace.operations_per_second
    if (
        not (_is_behind(offered, done, pace.p50_ms, status) and seems_behind(status))
        or done > CATCHING_UP * offered
    ):
        return None
    # Two rates are tried before any lower one. Below the scenario's minimum the run does not count. Below
    # the other only the failover's exact figure is lost, which is not worth a queue that keeps growing.
    minimum, dense = ceil(spec.warm_up.minimum_operations_per_second), ceil(_rate_with_enough_writes(spec))
    floors = (
        (minimum, done >= REACHED * minimum),
        (dense, done >= dense and (pace.p50_ms or 0.0) < TOO_LATE_MS),
    )
    held = max((rate for rate, kept in floors if rate < offered or (rate == offered and kept)), default=0)
    rate = round(max(HEADROOM * done, LARGEST_STEP * offered, held, 1.0))
    return float(rate) if rate < offered else None


def _is_behind(offered: float, done: float, p50_ms: float | None, status: LoadStatus) -> bool:
    """A system that refuses what it has no capacity for lets others wait: the machine is not to blame."""
    return done < MET * offered or (p50_ms is not None and p50_ms > LATE_MS and not status.busy)


def _rate_with_enough_writes(spec: ScenarioSpec) -> float:
    """Below it no failover can be stated in milliseconds."""
    if spec.load is None:
        return 0.0
    mix = spec.load.mix
    writes = sum(weight for f, weight in mix if f != "read")
    return round(ROOM_FOR_CHANCE * MINIMUM_WRITES_PER_S * (mix.read + writes) / writes, 3) if writes else 0.0


def too_slow(arrival: Mapping[str, Any], operations: Sequence[Operation], steady: Window) -> str | None:
    """Why nothing can be told from a run on such a machine, None where something can.

    In a closed loop many users make long queues by themselves; that is no sign of a slow machine.
    """
    late_ms = median_ms([op for op in operations if steady.holds(op.due)])
    if arrival.get("mode") != "constantRate" or late_ms is None or late_ms < TOO_LATE_MS:
        return None
    return (
        f"this machine was too slow to prove anything: before any fault half of the answers took longer than "
        f"{late_ms:.0f} ms; use a lower arrival.operationsPerSecond, or close what else runs on it"
    )


def what_was_managed(
    arrival: Mapping[str, Any], operations: Sequence[Operation], steady: Window, faults: Sequence[Window]
) -> tuple[str, ...]:
    """What everybody has to know who reads the run's numbers; nothing where the machine kept up.

    `steady` is the last stretch before the first fault.
    """
    said = []
    wanted = arrival.get("operationsPerSecond")
    due = sum(1 for op in operations if steady.holds(op.due))
    if wanted and due and due / steady.seconds < MET * wanted:
        writes = offered_writes_per_s(operations, steady)
        said.append(
            f"This machine managed {due / steady.seconds:.0f} of the {wanted:.0f} operations/s that were "
            f"wanted ({writes:.0f} writes/s), and was given no more."
        )
    undisturbed = [op for op in operations if not any(fault.holds(op.due) for fault in faults)]
    late_ms = median_ms(undisturbed)
    # Where a system refuses what it has no capacity for, others wait for it, on any machine.
    if late_ms is not None and late_ms > LATE_MS and share_served(operations) is None:
        said.append(
            f"Half of the answers took longer than {late_ms:.0f} ms, even while nothing was cut off: "
            + (
                "this machine was slow."
                if wanted
                else "this machine is slow, or the load's users are too many."
            )
        )
    return tuple(said)


def median_ms(operations: Sequence[Operation]) -> float | None:
    """Of the answers that were `ok`, counted from when each operation was due."""
    latencies = [op.latency for op in operations if op.outcome == "ok" and op.latency is not None]
    return median(latencies) / NS_PER_MS if latencies else None
