"""Finds lost writes and stale reads.

Both are derived from the history alone, key by key, and only where no order of the operations explains what
was read. Two operations are certainly ordered if one completed before the other began; equal times leave the
order open. A write with an unknown outcome may take effect at any later time, or never.

`key_types` says what a read shows for each type of key. Pure, and one pass over the history besides sorting.
"""

from array import array
from bisect import bisect_left
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from heapq import merge
from operator import attrgetter
from typing import Final, NamedTuple

from faultlab.checker.pruning import PrunedBuckets
from faultlab.history.gaps import TimedGap
from faultlab.history.operations import Operation
from faultlab.history.parallel import count_usable_cores
from faultlab.history.table import (
    OperationTable,
    map_keys,
    once_per_run,
)
from faultlab.history.totals import compute_totals
from faultlab_operator.judge.lost_writes.key_types import KINDS, KeyHistory, StaleRead, get_end_ns, iter_keys

MAX_SHOWN: Final = 200
"""The number of operations that are kept as evidence."""
_REMOVED_BY: Final = {"write": "delete", "cas": "delete", "update": "update", "enqueue": "dequeue"}
"""The operation that rightly removes each kind of write, and leaves nothing that shows it."""


class Staleness(NamedTuple):
    """The result of the check for stale reads."""

    checked: int
    stale: int
    first: list[StaleRead]
    """The first stale reads, at most MAX_SHOWN, ordered by start."""
    members: set[str]
    """The members that answered stale reads."""
    worst: StaleRead | None
    starts_ns: Sequence[int] = ()
    """When each stale read began, in order."""

    @property
    def worst_ns(self) -> int:
        """How far out of date the stalest read was, or 0 if no read was stale."""
        return 0 if self.worst is None else self.worst.behind_ns


class OverwrittenMiss(NamedTuple):
    """An acknowledged write that a read missed, and that was overwritten before anybody saw it again.

    It was either lost, or the read went to a stale copy.
    """

    write: Operation
    read: Operation
    conclusive: bool
    """Whether the write was certainly lost.

    It was if the member that missed it served all later operations on the key, so that no other copy
    mattered.
    """


class LossPoint(NamedTuple):
    """A point in the run at which a fault may have lost writes.

    A loss there would show if a read that began after `read_ns` depends on a write acknowledged before
    `written_ns`.
    """

    written_ns: int
    read_ns: int


class DurabilityResult(NamedTuple):
    """The result of the durability check."""

    judged: int
    """The number of writes that could be checked."""
    lost: list[Operation]
    """The lost writes, in order of acknowledgement."""
    lost_increments: int
    """The number of acknowledged increments that counters lack. They cannot be identified individually."""
    unread: int
    """The number of acknowledged writes on keys that nobody read after their last write."""
    overwritten_misses: Sequence[OverwrittenMiss] = ()
    """The writes that a read missed and that were then overwritten, in order of acknowledgement.

    If one read missed several writes, only the last is listed.
    """
    tested: frozenset[LossPoint] = frozenset()
    """The loss points at which a loss would have shown."""
    is_complete: bool = True
    """Whether `lost` and `lost_increments` are all that was lost, and not just a lower bound."""
    staleness: Staleness | None = None
    """The stale reads, which the search for lost writes finds on its way; None if there was no search."""
    undecided: str = ""
    """Why there may be a loss although none is proven; empty if the other fields say it all."""
    excused: int = 0
    """The number of missing messages that dequeues with an unknown outcome may have taken."""
    skipped: Mapping[str, Sequence[Operation]] = {}
    """The acknowledged writes that each diverged member lacks, although it has later ones and has stopped
    catching up. Another member has them, so they are not in `lost`.
    """


def check_durability(
    operations: Sequence[Operation], lag_ns: int = 0, loss_points: Sequence[LossPoint] = ()
) -> DurabilityResult:
    """Checks the acknowledged writes of each key against the key's last reads.

    The last reads are those after all writes of the run, which a load makes at its end. If a key has none,
    its latest read is used, provided that it came after all writes of that key.

    Where reads may be stale, a write acknowledged less than `lag_ns` before them proves nothing.
    `loss_points` are the points at which the store may have lost something.
    """
    quiet_from = max(
        (end for f, end in compute_totals(operations).last_end_ns.items() if f in KINDS), default=0
    )
    view = _make_pruned_view(operations)
    omitted = Counter[str | None]()
    if view:
        for stretch in view.omitted:
            omitted[stretch.key] += stretch.writes
    results = map_keys(
        partial(_check_keys, quiet_from, lag_ns, omitted, loss_points),
        operations,
        "looking for lost writes",
        view,
    )
    lost: list[Operation] = []
    covered: list[OverwrittenMiss] = []
    tested: set[LossPoint] = set()
    for result in results:
        lost += result.lost
        covered += result.overwritten_misses
        tested |= result.tested
    if view and any(stretch.reads for stretch in view.omitted):
        # A stretch that was left out has an order, and so its reads were checked against its writes.
        tested = set(loss_points)
    return DurabilityResult(
        sum(result.judged for result in results),
        sorted(lost, key=lambda write: (get_end_ns(write), write.index)),
        sum(result.lost_increments for result in results),
        sum(result.unread for result in results),
        sorted(covered, key=lambda miss: (get_end_ns(miss.write), miss.write.index)),
        frozenset(tested),
        all(result.is_complete for result in results),
        _merge_staleness([result.staleness for result in results if result.staleness], view),
    )


def allow_for_gaps(result: DurabilityResult, gaps: Sequence[TimedGap]) -> DurabilityResult:
    """Returns the result without the losses that operations in the gaps could explain.

    Written values are unique, so a further write cannot bring an old one back. But it may have come between a
    write and a read that missed it, or have gone to another member.
    """
    if not any(gap.may_write for gap in gaps):
        return result

    removable: set[str] = set()
    for gap in gaps:
        removable.update(f for f, remover in _REMOVED_BY.items() if gap.may_have(remover))

    def select_proven(writes: Sequence[Operation]) -> list[Operation]:
        return [write for write in writes if write.f not in removable]

    skipped = {member: select_proven(writes) for member, writes in result.skipped.items()}
    return result._replace(
        lost=select_proven(result.lost),
        overwritten_misses=[miss._replace(conclusive=False) for miss in result.overwritten_misses],
        skipped={member: writes for member, writes in skipped.items() if writes},
        is_complete=False,
    )


def _make_pruned_view(operations: Sequence[Operation]) -> PrunedBuckets | None:
    """Returns a view of an on-disk history that omits stretches known to have an order.

    None for one in memory.
    """
    return (
        PrunedBuckets(operations.keyed, count_usable_cores())
        if isinstance(operations, OperationTable)
        else None
    )


def _check_keys(
    quiet_from: int,
    lag_ns: int,
    omitted: Counter[str | None],
    loss_points: Sequence[LossPoint],
    operations: Sequence[Operation],
) -> DurabilityResult:
    """Checks the durability of one share of the keys.

    `quiet_from` is the end of the run's last write. `omitted` counts each key's writes that pruning left out.
    """
    judged = uncounted = unread = checked = 0
    is_complete = True
    lost: list[Operation] = []
    stale: list[StaleRead] = []
    missed: list[StaleRead] = []
    tested: set[LossPoint] = set()
    for key, reads in iter_keys(operations):
        checked += len(reads)
        if not key.acknowledged:
            continue
        if stale_on_key := _select_stale(key, reads):
            stale += stale_on_key
            missed += key.find_unrepaired_misses(reads)
        tested.update(_select_tested(key, reads, [point for point in loss_points if point not in tested]))
        latest = max(reads, key=attrgetter("start"), default=None)
        if latest is None or latest.start <= get_end_ns(key.acknowledged[-1]):
            unread += len(key.acknowledged) + omitted[key.acknowledged[0].key]
            continue
        last = [read for read in reads if read.start > quiet_from] or [latest]
        visible = bisect_left(key.acknowledged, float(latest.start - lag_ns), key=get_end_ns)
        judged += visible + omitted[latest.key]
        missing = key.find_missing(key.acknowledged[:visible], last)
        lost += missing.writes
        uncounted += missing.increments
        is_complete &= missing.is_complete and visible == len(key.acknowledged)
    covered = _find_overwritten_misses(missed, lost, operations)
    is_complete &= not (unread or covered)
    summary = summarize_staleness(checked, sorted(stale, key=_read_order))
    return DurabilityResult(judged, lost, uncounted, unread, covered, frozenset(tested), is_complete, summary)


def _select_tested(
    key: KeyHistory, reads: Sequence[Operation], loss_points: Sequence[LossPoint]
) -> list[LossPoint]:
    """Returns the loss points at which a loss would have changed one of these reads."""

    def would_show_loss(point: LossPoint) -> bool:
        return any(
            read.start > point.read_ns and key.oldest_dependency_ns(read) < point.written_ns for read in reads
        )

    return list(filter(would_show_loss, loss_points))


def _find_overwritten_misses(
    missed: Sequence[StaleRead], lost: Sequence[Operation], operations: Sequence[Operation]
) -> list[OverwrittenMiss]:
    """Returns the missed writes that are not among the lost ones, and says of each whether it was certainly
    lost.
    """
    if not missed:
        return []
    last_success_ns: dict[str | None, dict[str | None, float]] = {}
    for operation in operations:
        if operation.outcome == "ok":
            by_member = last_success_ns.setdefault(operation.key, {})
            by_member[operation.last_member] = max(
                operation.latest_start, by_member.get(operation.last_member, 0)
            )
    lost_indexes = {write.index for write in lost}
    by_index: dict[int, OverwrittenMiss] = {}
    for read, write in sorted(missed, key=_read_order):
        later = {member for member, at in last_success_ns[read.key].items() if at >= read.start}
        if write.index not in lost_indexes and not (
            write.index in by_index and by_index[write.index].conclusive
        ):
            by_index[write.index] = OverwrittenMiss(write, read, conclusive=later == {read.last_member})
    return list(by_index.values())


@once_per_run
def measure_staleness(operations: Sequence[Operation]) -> Staleness:
    """Summarizes the stale reads, of which a long run may have millions."""
    view = _make_pruned_view(operations)
    results = map_keys(
        lambda chunk: summarize_staleness(*find_stale_reads(chunk)),
        operations,
        "looking for stale reads",
        view,
    )
    return _merge_staleness(results, view)


def _merge_staleness(results: Sequence[Staleness], view: PrunedBuckets | None) -> Staleness:
    """Combines several results into one, and counts the reads that the view omitted as checked."""
    first: list[StaleRead] = []
    members: set[str] = set()
    for result in results:
        first += result.first
        members |= result.members
    omitted_reads = sum(stretch.reads for stretch in view.omitted) if view else 0
    return Staleness(
        sum(result.checked for result in results) + omitted_reads,
        sum(result.stale for result in results),
        sorted(first, key=_read_order)[:MAX_SHOWN],
        members,
        _select_stalest(result.worst for result in results if result.worst is not None),
        array("q", merge(*(result.starts_ns for result in results))),
    )


def summarize_staleness(checked: int, stale: list[StaleRead]) -> Staleness:
    """Returns the count of out-of-date reads, the first few, the worst, and the members that answered them.

    `checked` is the number of reads that were examined. `stale` must be ordered by start.
    """
    members = {read.last_member for read, _ in stale if read.last_member is not None}
    starts_ns = array("q", (read.start for read, _ in stale))
    return Staleness(checked, len(stale), stale[:MAX_SHOWN], members, _select_stalest(stale), starts_ns)


def _select_stalest(stale: Iterable[StaleRead]) -> StaleRead | None:
    """Returns the read that was furthest out of date, or None if there are no stale reads."""
    return max(stale, key=lambda stale_read: (stale_read.behind_ns, stale_read.read.index), default=None)


def _read_order(stale_read: StaleRead) -> tuple[int, int]:
    """Returns the key that sorts stale reads by their start, then by their index in the history."""
    return stale_read.read.start, stale_read.read.index


def find_stale_reads(operations: Iterable[Operation]) -> tuple[int, list[StaleRead]]:
    """Returns the number of reads checked, and the stale ones ordered by start."""
    count = 0
    stale: list[StaleRead] = []
    for key, reads in iter_keys(operations):
        count += len(reads)
        stale += _select_stale(key, reads)
    return count, sorted(stale, key=_read_order)


def _select_stale(key: KeyHistory, reads: Iterable[Operation]) -> list[StaleRead]:
    """Returns the reads that miss an acknowledged write of the key, each with the missed write."""
    return [StaleRead(read, newer) for read in reads if (newer := key.find_missed_write(read)) is not None]
