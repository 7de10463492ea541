"""Judges from the history whether the machine kept up with the load."""

from bisect import bisect_right
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import accumulate
from typing import Final

from faultlab.contract.load import Arrival
from faultlab.history.operations import Operation
from faultlab.history.table import select_active_between
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge import doubts
from faultlab_operator.judge.activity import LATENCY_STEP_NS, Activity, count_activity
from faultlab_operator.judge.availability import Window, measure_offered_writes_per_s, select_due_within
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.served_ratio import compute_served_share
from faultlab_operator.systems.contract import DEFAULT_PROFILE

LATE_MS: Final = DEFAULT_PROFILE.late_ms
"""A higher median latency means that the machine is behind, unless the system sets its own limit."""
TOO_LATE_FACTOR: Final = 2
"""At this multiple of the limit, an outage cannot be distinguished from ordinary latency."""
MIN_RATE_SHARE: Final = 0.9
"""The fraction of the requested rate that counts as keeping up."""


def find_slow_machine_doubt(
    arrival: Arrival, operations: Sequence[Operation], steady: Window, limit_ms: float
) -> Reason | None:
    """Returns why the machine was too slow for a valid run, or None.

    In a closed loop many users make long queues by themselves; that is no sign of a slow machine.
    """
    late_ms = _median_ms(Activity(select_due_within(operations, steady)).latencies)
    if arrival.mode != "constantRate" or late_ms is None or late_ms < TOO_LATE_FACTOR * limit_ms:
        return None
    return doubts.MACHINE_TOO_SLOW.make_reason(late_ms=late_ms)


def build_calibration_notes(
    arrival: Arrival,
    operations: Sequence[Operation],
    steady: Window,
    faults: Sequence[Window],
    limit_ms: float = LATE_MS,
) -> tuple[str, ...]:
    """Returns notes on how a slow machine affected the numbers; empty if it kept up.

    `steady` is the last stretch before the first fault or change of a system.
    """
    remarks: list[str] = []
    target_rate = arrival.operations_per_second
    due = sum(1 for _ in select_due_within(operations, steady))
    if target_rate and due and due / steady.seconds < MIN_RATE_SHARE * target_rate:
        writes = measure_offered_writes_per_s(operations, steady)
        remarks.append(
            f"The load was reduced from {target_rate:,.0f} to {due / steady.seconds:,.0f} operations/s "
            f"({writes:,.0f} writes/s) to suit this machine."
        )
    late_ms = _median_ms(
        count_activity(operations).latencies - Activity(_select_due_during(operations, faults)).latencies
    )
    # Where a system refuses what it has no capacity for, others wait for it, on any machine.
    if late_ms is not None and late_ms > limit_ms and compute_served_share(operations) is None:
        remarks.append(
            f"Half of the answers took longer than {late_ms:,.0f} ms, even while nothing was cut off: "
            + (
                "this machine was slow."
                if target_rate
                else "this machine is slow, or the load has too many users."
            )
        )
    return tuple(remarks)


def _select_due_during(operations: Sequence[Operation], faults: Sequence[Window]) -> Iterator[Operation]:
    """Yields the operations that were due while a fault was active."""
    starts, ends = sorted(fault.start_ns for fault in faults), sorted(fault.end_ns for fault in faults)
    near = select_active_between(operations, starts[0], ends[-1]) if faults else ()
    # A fault is active at a time if more faults have started than have ended by then.
    return (op for op in near if bisect_right(starts, due := op.due) != bisect_right(ends, due))


def _median_ms(counts: Counter[int]) -> float | None:
    """Returns the median of `Activity.latencies` in milliseconds, or None if there are none."""
    if not counts:
        return None
    latencies = sorted(counts)
    ranks = list(accumulate(counts[latency] for latency in latencies))
    low, high = (latencies[bisect_right(ranks, rank // 2)] for rank in (ranks[-1] - 1, ranks[-1]))
    return (low + high) / 2 * LATENCY_STEP_NS / NS_PER_MS
