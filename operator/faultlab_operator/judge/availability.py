"""Measures failover, unavailability and the offered load from a history.

All functions are pure. A measure that cannot be stated is None, and its reason says why: a wrong
number would be believed.
"""

from bisect import bisect_left, bisect_right
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from itertools import chain, pairwise

from faultlab.history.operations import Operation
from faultlab.history.table import (
    around,
    between,
)
from faultlab.history.totals import Totals, totals
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge import doubts
from faultlab_operator.judge.doubts import Reason

MINIMUM_WRITES_PER_S = 200.0
"""Below this, the gaps between writes are too coarse for a failover or an unavailability in ms."""
MIN_BASELINE_WRITES = 20
"""Fewer writes do not show how long the gaps between them can be."""


@dataclass(frozen=True)
class Window:
    """A stretch of the run on the history's clock, in nanoseconds; the end does not belong to it."""

    start_ns: int
    end_ns: int

    def holds(self, time_ns: int) -> bool:
        return self.start_ns <= time_ns < self.end_ns

    def overlap_ns(self, other: "Window") -> int:
        return max(min(self.end_ns, other.end_ns) - max(self.start_ns, other.start_ns), 0)

    @property
    def length_ns(self) -> int:
        return self.end_ns - self.start_ns

    @property
    def seconds(self) -> float:
        return (self.end_ns - self.start_ns) / NS_PER_S


@dataclass(frozen=True)
class Measure:
    """A number in milliseconds, or the reason why there is none."""

    ms: float | None
    reason: str
    longer_than_ms: float | None = None
    """A lower bound, if the event that ends the measurement never happened."""
    at_most_ms: float | None = None
    """An upper bound, if writes were too sparse for a number: fewer writes only lengthen a gap."""
    fault_ns: int | None = None
    """When the fault began of which it was measured."""
    outage: Window | None = None
    """The time that was measured, if the history shows both of its ends."""
    at_least_ms: float | None = None
    """Beside `at_most_ms`: what is left of the gap without the part that sparse writes can account for."""


def due_within(operations: Sequence[Operation], window: Window) -> Iterator[Operation]:
    """The operations that were scheduled to start within the window."""
    return (op for op in around(operations, window.start_ns, window.end_ns) if window.holds(op.due))


def offered_writes_per_s(operations: Sequence[Operation], window: Window) -> float:
    """Writes (cas among them) that were due within the window, a second."""
    if window.end_ns <= window.start_ns:
        return 0.0
    due = sum(operation.is_write for operation in due_within(operations, window))
    return due / window.seconds


def offered_enough(operations: Sequence[Operation], steady: Window) -> str | None:
    """Why nothing can be measured in milliseconds, or None when the load was dense enough.

    `steady` is the stretch before the first fault: during a fault clients wait, and offer less.
    """
    offered = offered_writes_per_s(operations, steady)
    if offered >= MINIMUM_WRITES_PER_S:
        return None
    return (
        f"{offered:.0f} writes/s were offered before the fault; below {MINIMUM_WRITES_PER_S:.0f} writes/s "
        "the gaps between writes are too long for an exact time"
    )


def resolution_ms(operations: Sequence[Operation], steady: Window) -> float | None:
    """Returns how much sparse writes can lengthen a measured outage; None if there are too few to tell.

    Each of its two ends can be off by a gap between writes, and a fault that cuts off half of the clients
    doubles these gaps.
    """
    acknowledged = totals(operations).acknowledged
    times = acknowledged[
        bisect_left(acknowledged, steady.start_ns) : bisect_left(acknowledged, steady.end_ns)
    ]
    if len(times) < MIN_BASELINE_WRITES:
        return None
    return 4 * max(later - earlier for earlier, later in pairwise(times)) / NS_PER_MS


def failover(operations: Sequence[Operation], injected_ns: int) -> Measure:
    """From the completion of the old leader's last ok write to that of a later leader's first.

    Who proposed a write is known by its term. The old leader is the one of the highest term among the
    writes completed ok before the fault. Where there are no terms, a leader is who answers writes.
    """
    writes = totals(operations)
    if writes.by_member and not writes.by_term:
        return _failover_by_member(writes.by_member, injected_ns)
    before = [term for term, times in writes.by_term.items() if times[0] < injected_ns]
    if not before:
        return Measure(None, "no write with a known term succeeded before the fault")
    old_term = max(before)
    last = writes.by_term[old_term][-1]
    later = [times[0] for term, times in writes.by_term.items() if term > old_term]
    if not later:
        return Measure(None, f"no write succeeded under a leader later than that of term {old_term}")
    first = min(later)
    if first < last:
        return Measure(
            None,
            f"writes of the leader of term {old_term} still succeeded {(last - first) / NS_PER_MS:.0f} ms "
            "after the first of a later leader: there was no moment at which one took over",
        )
    return measure_outage(
        Window(last, first), f"from the last ok write of term {old_term} to the first after"
    )


def measure_outage(outage: Window, reason: str) -> Measure:
    return Measure(outage.length_ns / NS_PER_MS, reason, outage=outage)


def _failover_by_member(writes: Mapping[str | None, Sequence[int]], injected_ns: int) -> Measure:
    """If the old leader continues beside the new one, it counts from the last write before the fault."""
    before, after = {}, {}
    for member, times in writes.items():
        split = bisect_left(times, injected_ns)
        if split and times[split - 1] >= injected_ns - NS_PER_S:
            before[member] = times[split - 1]
        if split < len(times):
            after[member] = times[split]
    if len(before) != 1:
        whom = "nobody" if not before else "several members"
        return Measure(None, f"{whom} answered writes in the last second before the fault")
    old, last = before.popitem()
    after.pop(old, None)
    if not after:
        return Measure(None, f"no member but {old} answered writes after the fault began")
    new, first = min(after.items(), key=lambda item: item[1])
    if writes[old][-1] < first:
        reason = f"from the last ok write of {old} to the first of {new}"
        return measure_outage(Window(writes[old][-1], first), reason)
    reason = f"from the last ok write before the fault to the first of {new}"
    return measure_outage(Window(last, first), f"{reason}, while {old} went on")


def unavailability(operations: Sequence[Operation], fault: Window) -> Measure:
    """The longest stretch overlapping the fault in which no write succeeded.

    It counts whole, also where it began before the fault or ended after it.
    """
    silence = longest_write_gap(operations, fault)
    if silence is None:
        return Measure(None, "no writes were offered")
    return measure_outage(silence, "the longest stretch around the fault without a write that succeeded")


def longest_write_gap(operations: Sequence[Operation], within: Window) -> Window | None:
    """The longest stretch overlapping the window in which no write succeeded, whole; None without writes."""
    writes = totals(operations)
    if writes.first_write_ns is None:
        return None
    low = max(0, bisect_right(writes.acknowledged, within.start_ns) - 1)
    high = bisect_left(writes.acknowledged, within.end_ns) + 1
    gaps = _gaps(writes, writes.acknowledged[low:high])
    overlapping = (gap for gap in gaps if gap[1] > within.start_ns and gap[0] < within.end_ns)
    return Window(*max(overlapping, key=lambda gap: gap[1] - gap[0], default=(writes.first_write_ns,) * 2))


def write_gaps(operations: Sequence[Operation]) -> Iterator[Window]:
    """The stretches between one write that succeeded and the next, from the first write to the last."""
    writes = totals(operations)
    return (Window(*gap) for gap in _gaps(writes, writes.acknowledged))


def _gaps(writes: Totals, times: Sequence[int]) -> Iterable[tuple[int, int]]:
    if writes.first_write_ns is None or writes.last_write_ns is None:
        return ()
    return pairwise(chain([writes.first_write_ns], times, [max([writes.last_write_ns, *times[-1:]])]))


def invoked_within(operations: Sequence[Operation], window: Window) -> Iterator[Operation]:
    """The operations invoked within the window; `operations` are in the order of their invocation."""
    return between(operations, window.start_ns, window.end_ns)


def too_little_load(
    operations: Sequence[Operation], fault: Window, sides: Sequence[frozenset[str]], name: str, minimum: int
) -> list[Reason]:
    """Returns why the load during the fault proves nothing; empty if it was enough.

    `sides` are the sets of members that each must have had clients; a side none of whose members a
    client was connected to got no operation.
    """
    reached = Counter(op.last_member for op in invoked_within(operations, fault))
    reasons = []
    if reached.total() < minimum:
        reasons.append(doubts.TOO_FEW_OPERATIONS.about(count=reached.total(), fault=name, minimum=minimum))
    unreached = [", ".join(sorted(side)) for side in sides if side and side.isdisjoint(reached)]
    return reasons + [doubts.SIDE_WITHOUT_LOAD.about(fault=name, side=side) for side in unreached]
