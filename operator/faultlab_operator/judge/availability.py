"""Measures failover, unavailability and the offered load from a history.

All functions are pure. A duration that cannot be measured is None and comes with a reason, because readers
would believe a wrong number.
"""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain, pairwise

from faultlab.history.operations import Operation
from faultlab.history.table import (
    select_active_between,
    select_started_between,
)
from faultlab.history.totals import Totals, compute_totals
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge import doubts
from faultlab_operator.judge.doubts import Reason

MIN_WRITES_PER_S = 200.0
"""Below this, the gaps between writes are too coarse for a failover or an unavailability in ms."""
MIN_BASELINE_WRITES = 20
"""Fewer writes do not show how long the gaps between them can be."""


@dataclass(frozen=True)
class Window:
    """A half-open interval [start, end) on the history's clock, in nanoseconds."""

    start_ns: int
    end_ns: int

    def contains(self, time_ns: int) -> bool:
        return self.start_ns <= time_ns < self.end_ns

    def overlap_ns(self, other: Window) -> int:
        """Returns how long the two windows overlap, or 0 if they do not."""
        return max(min(self.end_ns, other.end_ns) - max(self.start_ns, other.start_ns), 0)

    @property
    def length_ns(self) -> int:
        return self.end_ns - self.start_ns

    @property
    def seconds(self) -> float:
        return (self.end_ns - self.start_ns) / NS_PER_S


@dataclass(frozen=True)
class MeasuredDuration:
    """A duration in milliseconds, or the reason why it could not be measured."""

    ms: float | None
    reason: str
    longer_than_ms: float | None = None
    """A lower bound, if the event that ends the measurement never happened."""
    at_most_ms: float | None = None
    """An upper bound, if writes were too sparse for a number: fewer writes only lengthen a gap."""
    fault_ns: int | None = None
    """The start of the fault that this duration belongs to."""
    outage: Window | None = None
    """The time that was measured, if the history shows both of its ends."""
    at_least_ms: float | None = None
    """A lower bound that accompanies `at_most_ms`: the gap, minus what sparse writes can explain."""


def select_due_within(operations: Sequence[Operation], window: Window) -> Iterator[Operation]:
    """Yields the operations that were scheduled to start within the window."""
    return (
        op
        for op in select_active_between(operations, window.start_ns, window.end_ns)
        if window.contains(op.due)
    )


def measure_offered_writes_per_s(operations: Sequence[Operation], window: Window) -> float:
    """Returns the rate of the writes, including compare-and-sets, that were due within the window."""
    if window.end_ns <= window.start_ns:
        return 0.0
    due = sum(operation.is_write for operation in select_due_within(operations, window))
    return due / window.seconds


def explain_sparse_writes(operations: Sequence[Operation], steady: Window) -> str | None:
    """Returns why writes were too sparse to measure durations in milliseconds, or None if they were not.

    `steady` is the time before the first fault. During a fault, clients wait and so offer less load.
    """
    offered = measure_offered_writes_per_s(operations, steady)
    if offered >= MIN_WRITES_PER_S:
        return None
    return (
        f"{offered:.0f} writes/s were offered before the fault; below {MIN_WRITES_PER_S:.0f} writes/s "
        "the gaps between writes are too long for an exact time"
    )


def estimate_resolution_ms(operations: Sequence[Operation], steady: Window) -> float | None:
    """Returns how much sparse writes can lengthen a measured outage; None if there are too few to tell.

    Each of its two ends can be off by a gap between writes, and a fault that cuts off half of the clients
    doubles these gaps.
    """
    acknowledged = compute_totals(operations).acknowledged
    times = acknowledged[
        bisect_left(acknowledged, steady.start_ns) : bisect_left(acknowledged, steady.end_ns)
    ]
    if len(times) < MIN_BASELINE_WRITES:
        return None
    return 4 * max(later - earlier for earlier, later in pairwise(times)) / NS_PER_MS


def measure_failover(operations: Sequence[Operation], injected_ns: int) -> MeasuredDuration:
    """Measures the time from the old leader's last successful write to a later leader's first.

    A write's term identifies the leader that proposed it. The old leader has the highest term among the
    writes that succeeded before the fault. Without terms, the leader is the member that acknowledges writes.
    """
    writes = compute_totals(operations)
    if writes.by_member and not writes.by_term:
        return _measure_failover_by_member(writes.by_member, injected_ns)
    earlier_terms = [term for term, times in writes.by_term.items() if times[0] < injected_ns]
    if not earlier_terms:
        return MeasuredDuration(None, "no write with a known term succeeded before the fault")
    old_term = max(earlier_terms)
    last = writes.by_term[old_term][-1]
    later_writes_ns = [times[0] for term, times in writes.by_term.items() if term > old_term]
    if not later_writes_ns:
        return MeasuredDuration(None, f"no write succeeded under a leader later than that of term {old_term}")
    first = min(later_writes_ns)
    if first < last:
        return MeasuredDuration(
            None,
            f"writes of the leader of term {old_term} still succeeded {(last - first) / NS_PER_MS:.0f} ms "
            "after the first of a later leader: there was no moment at which one took over",
        )
    return measure_outage(
        Window(last, first), f"between acknowledged writes of term {old_term} and a later term"
    )


def measure_outage(outage: Window, reason: str) -> MeasuredDuration:
    """Returns the outage's length in milliseconds as a measurement that also keeps its window."""
    return MeasuredDuration(outage.length_ns / NS_PER_MS, reason, outage=outage)


def measure_clock_error_ms(operations: Sequence[Operation], outage: Window) -> float:
    """Returns how far uncertain clocks may have moved the writes at an outage's ends, in all."""
    error_ns = 0
    for time_ns in (outage.start_ns, outage.end_ns):
        near = select_active_between(operations, time_ns, time_ns)
        error_ns += max((op.widened[1] for op in near if op.completed == time_ns), default=0)
    return error_ns / NS_PER_MS


def _measure_failover_by_member(
    writes: Mapping[str | None, Sequence[int]], injected_ns: int
) -> MeasuredDuration:
    """Measures a failover by which member acknowledged the writes. `writes` has their times, by member.

    If the old leader continues beside the new one, the failover counts from the last write before the fault.
    """
    before: dict[str | None, int] = {}
    after: dict[str | None, int] = {}
    for member, times in writes.items():
        split = bisect_left(times, injected_ns)
        if split and times[split - 1] >= injected_ns - NS_PER_S:
            before[member] = times[split - 1]
        if split < len(times):
            after[member] = times[split]
    if len(before) != 1:
        whom = "nobody" if not before else "several members"
        return MeasuredDuration(None, f"{whom} answered writes in the last second before the fault")
    old, last = before.popitem()
    after.pop(old, None)
    if not after:
        return MeasuredDuration(None, f"no member but {old} answered writes after the fault began")
    new, first = min(after.items(), key=lambda member_and_time: member_and_time[1])
    if writes[old][-1] < first:
        reason = f"from the last acknowledged write of {old} to the first of {new}"
        return measure_outage(Window(writes[old][-1], first), reason)
    reason = f"from the last acknowledged write before the fault to the first of {new}"
    return measure_outage(Window(last, first), f"{reason}, while {old} went on")


def measure_unavailability(operations: Sequence[Operation], fault: Window) -> MeasuredDuration:
    """Measures the longest time without a successful write that overlaps the fault.

    The whole gap counts, even if it began before the fault or ended after it.
    """
    silence = find_longest_write_gap(operations, fault)
    if silence is None:
        return MeasuredDuration(None, "no writes were offered")
    return measure_outage(silence, "the longest stretch around the fault without a write that succeeded")


def find_longest_write_gap(operations: Sequence[Operation], within: Window) -> Window | None:
    """Returns the longest gap between successful writes that overlaps the window, or None without writes.

    The gap is not clipped to the window.
    """
    writes = compute_totals(operations)
    if writes.first_write_ns is None:
        return None
    low = max(0, bisect_right(writes.acknowledged, within.start_ns) - 1)
    high = bisect_left(writes.acknowledged, within.end_ns) + 1
    gaps = _pair_into_gaps(writes, writes.acknowledged[low:high])
    overlapping = (gap for gap in gaps if gap[1] > within.start_ns and gap[0] < within.end_ns)
    return Window(*max(overlapping, key=lambda gap: gap[1] - gap[0], default=(writes.first_write_ns,) * 2))


def _pair_into_gaps(writes: Totals, times: Sequence[int]) -> Iterable[tuple[int, int]]:
    """Returns the (start, end) pairs between these times, extended to the run's first and last write."""
    if writes.first_write_ns is None or writes.last_write_ns is None:
        return ()
    return pairwise(chain([writes.first_write_ns], times, [max([writes.last_write_ns, *times[-1:]])]))


def select_invoked_within(operations: Sequence[Operation], window: Window) -> Iterator[Operation]:
    """Yields the operations invoked within the window. `operations` must be ordered by invocation."""
    return select_started_between(operations, window.start_ns, window.end_ns)


def count_invoked_within(operations: Sequence[Operation], windows: Iterable[Window]) -> int:
    """Returns how many operations were invoked within any of the windows, which may overlap."""
    count = 0
    counted_until_ns = 0
    for window in sorted(windows, key=lambda window: window.start_ns):
        start_ns = max(window.start_ns, counted_until_ns)
        if start_ns < window.end_ns:
            count += sum(1 for _ in select_invoked_within(operations, Window(start_ns, window.end_ns)))
            counted_until_ns = window.end_ns
    return count


def find_low_load_doubts(
    operations: Sequence[Operation], fault: Window, sides: Sequence[frozenset[str]], name: str, minimum: int
) -> list[Reason]:
    """Returns the reasons why the load during the fault proves nothing, or an empty list if it sufficed.

    `sides` are the sets of members that must each have received an operation. `name` is the fault's name, and
    `minimum` the required number of operations.
    """
    reached = Counter(op.last_member for op in select_invoked_within(operations, fault))
    reasons: list[Reason] = []
    if reached.total() < minimum:
        reasons.append(
            doubts.TOO_FEW_OPERATIONS.make_reason(count=reached.total(), fault=name, minimum=minimum)
        )
    unreached = [", ".join(sorted(side)) for side in sides if side and side.isdisjoint(reached)]
    return reasons + [doubts.SIDE_WITHOUT_LOAD.make_reason(fault=name, side=side) for side in unreached]


def iter_uncovered(spans: Iterable[tuple[int, int]], window: Window) -> Iterator[Window]:
    """Yields the intervals from the window's start on that no span covers. Spans are ordered by start."""
    covered_until_ns = window.start_ns
    for start_ns, end_ns in spans:
        if start_ns > covered_until_ns:
            yield Window(covered_until_ns, start_ns)
        covered_until_ns = max(covered_until_ns, end_ns)
    if window.end_ns > covered_until_ns:
        yield Window(covered_until_ns, window.end_ns)


def merge_overlapping(windows: Iterable[Window]) -> list[Window]:
    """Merges the windows that overlap or touch, and drops empty ones. They must be ordered by start."""
    merged: list[Window] = []
    for window in windows:
        if merged and window.start_ns <= merged[-1].end_ns:
            merged[-1] = Window(merged[-1].start_ns, max(window.end_ns, merged[-1].end_ns))
        elif window.length_ns > 0:
            merged.append(window)
    return merged
