"""Finds lost writes and stale reads.

Both are derived from the history alone, key by key, and only where no order of the operations explains it.
Two operations have a certain order where one was answered before the other began; equal times leave it open.
A write whose outcome nobody knows may take effect at any later time, or never.

`key_types` says what each type of key shows. Pure, and one pass over the history beside sorting.
"""

from array import array
from bisect import bisect_left
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from heapq import merge
from operator import attrgetter
from typing import Final, NamedTuple

from faultlab.checker.pruning import Pruned
from faultlab.history.operations import Operation
from faultlab.history.parallel import usable_cores
from faultlab.history.table import (
    OperationTable,
    map_keys,
    once_per_run,
)
from faultlab.history.totals import totals
from faultlab_operator.judge.lost_writes.key_types import KINDS, Key, StaleRead, end_of, keys_of

MAX_SHOWN: Final = 200
"""The number of operations that are kept as evidence."""


class Staleness(NamedTuple):
    """The result of the check for stale reads."""

    checked: int
    stale: int
    first: list[StaleRead]
    """At most MAX_SHOWN, ordered by start."""
    members: set[str]
    """The members that answered stale reads."""
    worst: StaleRead | None
    starts_ns: Sequence[int] = ()
    """When each stale read began, in order."""

    @property
    def worst_ns(self) -> int:
        return 0 if self.worst is None else self.worst.behind_ns


class Covered(NamedTuple):
    """An acknowledged write that a read missed, and that was overwritten before anybody saw it again.

    It was either lost, or the read went to a stale copy.
    """

    write: Operation
    read: Operation
    conclusive: bool
    """Whether the member that missed it answered everything on that key from then on, so that no other
    copy counted."""


class Moment(NamedTuple):
    """Tested by a write acknowledged before `written_ns` that was still due to a read after `read_ns`."""

    written_ns: int
    read_ns: int


class Kept(NamedTuple):
    """The result of the durability check."""

    judged: int
    """The number of writes that could be checked."""
    gone: list[Operation]
    """In the order in which they were acknowledged."""
    uncounted: int
    unread: int
    """Acknowledged writes on keys that nobody read after the last of them."""
    covered: Sequence[Covered] = ()
    """In the order in which they were acknowledged. Of the writes that one read missed, only the last."""
    tested: frozenset[Moment] = frozenset()
    """The moments at which a loss would have shown."""
    is_complete: bool = True
    """Whether `gone` and `uncounted` are all that was lost, and not just a lower bound."""
    staleness: Staleness | None = None
    """The stale reads, which the search for lost writes finds on its way; None if there was no search."""
    undecided: str = ""
    """Why there may be a loss although none is proven; empty if the other fields say it all."""
    excused: int = 0
    """Missing messages that dequeues with an unknown outcome may have taken."""
    skipped: Mapping[str, Sequence[Operation]] = {}
    """The acknowledged writes that each diverged member lacks, although it has later ones and has stopped
    catching up. Another member has them, so they are not in `gone`."""


def check_durability(
    operations: Sequence[Operation], lag_ns: int = 0, moments: Sequence[Moment] = ()
) -> Kept:
    """Checks the acknowledged writes of each key against its last reads.

    These are the ones after all writes, as a load makes them in the end; where a key has none there, its very
    last if it came after all writes of the key. Where reads may be stale, what was acknowledged less than
    `lag_ns` before them proves nothing. `moments` are those at which the store may have lost something.
    """
    quiet_from = max((end for f, end in totals(operations).last_end_ns.items() if f in KINDS), default=0)
    view, omitted = _pruned(operations), Counter[str | None]()
    for each in view.omitted if view else ():
        omitted[each.key] += each.writes
    parts = map_keys(
        partial(_kept, quiet_from, lag_ns, omitted, moments), operations, "looking for lost writes", view
    )
    return Kept(
        sum(part.judged for part in parts),
        sorted(
            (write for part in parts for write in part.gone), key=lambda write: (end_of(write), write.index)
        ),
        sum(part.uncounted for part in parts),
        sum(part.unread for part in parts),
        sorted(
            (each for part in parts for each in part.covered),
            key=lambda each: (end_of(each.write), each.write.index),
        ),
        # A stretch that was left out has an order, and so its reads were checked against its writes.
        frozenset(moments)
        if view and any(each.reads for each in view.omitted)
        else frozenset().union(*(part.tested for part in parts)),
        all(part.is_complete for part in parts),
        _combined([part.staleness for part in parts if part.staleness], view),
    )


def _pruned(operations: Sequence[Operation]) -> Pruned | None:
    return Pruned(operations.keyed, usable_cores()) if isinstance(operations, OperationTable) else None


def _kept(
    quiet_from: int,
    lag_ns: int,
    omitted: Counter[str | None],
    moments: Sequence[Moment],
    operations: Sequence[Operation],
) -> Kept:
    judged = uncounted = unread = checked = 0
    is_complete = True
    gone: list[Operation] = []
    stale: list[StaleRead] = []
    missed: list[StaleRead] = []
    tested: set[Moment] = set()
    for key, reads in keys_of(operations):
        checked += len(reads)
        if not key.acknowledged:
            continue
        if own := _stale_among(key, reads):
            stale += own
            missed += key.never_seen_again(reads)
        tested.update(_tested(key, reads, [each for each in moments if each not in tested]))
        latest = max(reads, key=attrgetter("start"), default=None)
        if latest is None or latest.start <= end_of(key.acknowledged[-1]):
            unread += len(key.acknowledged) + omitted[key.acknowledged[0].key]
            continue
        last = [read for read in reads if read.start > quiet_from] or [latest]
        visible = bisect_left(key.acknowledged, float(latest.start - lag_ns), key=end_of)
        judged += visible + omitted[latest.key]
        found = key.gone(key.acknowledged[:visible], last)
        gone += found.writes
        uncounted += found.uncounted
        is_complete &= found.is_complete and visible == len(key.acknowledged)
    covered = _covered(missed, gone, operations)
    is_complete &= not (unread or covered)
    summary = summary_of_staleness(checked, sorted(stale, key=_read_order))
    return Kept(judged, gone, uncounted, unread, covered, frozenset(tested), is_complete, summary)


def _tested(key: Key, reads: Sequence[Operation], moments: Sequence[Moment]) -> list[Moment]:
    return [
        moment
        for moment in moments
        if any(read.start > moment.read_ns and key.relies_on(read) < moment.written_ns for read in reads)
    ]


def _covered(
    missed: Sequence[StaleRead], gone: Sequence[Operation], operations: Sequence[Operation]
) -> list[Covered]:
    """Leaves out what the final reads miss anyway."""
    if not missed:
        return []
    last_answers: dict[str | None, dict[str | None, int]] = {}
    for each in operations:
        if each.outcome == "ok":
            by_member = last_answers.setdefault(each.key, {})
            by_member[each.last_member] = max(each.start, by_member.get(each.last_member, 0))
    known = {write.index for write in gone}
    found: dict[int, Covered] = {}
    for read, write in sorted(missed, key=_read_order):
        later = {member for member, at in last_answers[read.key].items() if at >= read.start}
        if write.index not in known and not (write.index in found and found[write.index].conclusive):
            found[write.index] = Covered(write, read, conclusive=later == {read.last_member})
    return list(found.values())


@once_per_run
def staleness(operations: Sequence[Operation]) -> Staleness:
    """Summarizes the stale reads, of which a long run may have millions."""
    view = _pruned(operations)
    parts = map_keys(
        lambda part: summary_of_staleness(*stale_reads(part)), operations, "looking for stale reads", view
    )
    return _combined(parts, view)


def _combined(parts: Sequence[Staleness], view: Pruned | None) -> Staleness:
    return Staleness(
        sum(part.checked for part in parts) + sum(each.reads for each in (view.omitted if view else ())),
        sum(part.stale for part in parts),
        sorted((found for part in parts for found in part.first), key=_read_order)[:MAX_SHOWN],
        {member for part in parts for member in part.members},
        _worst(part.worst for part in parts if part.worst is not None),
        array("q", merge(*(part.starts_ns for part in parts))),
    )


def summary_of_staleness(checked: int, stale: list[StaleRead]) -> Staleness:
    """`stale` is ordered by start."""
    members = {read.last_member for read, _ in stale if read.last_member is not None}
    starts_ns = array("q", (read.start for read, _ in stale))
    return Staleness(checked, len(stale), stale[:MAX_SHOWN], members, _worst(stale), starts_ns)


def _worst(stale: Iterable[StaleRead]) -> StaleRead | None:
    return max(stale, key=lambda found: (found.behind_ns, found.read.index), default=None)


def _read_order(found: StaleRead) -> tuple[int, int]:
    return found.read.start, found.read.index


def stale_reads(operations: Iterable[Operation]) -> tuple[int, list[StaleRead]]:
    """Returns the number of reads checked, and the stale ones ordered by start."""
    count = 0
    stale = []
    for key, reads in keys_of(operations):
        count += len(reads)
        stale += _stale_among(key, reads)
    return count, sorted(stale, key=_read_order)


def _stale_among(key: Key, reads: Iterable[Operation]) -> list[StaleRead]:
    return [StaleRead(read, newer) for read in reads if (newer := key.newer(read)) is not None]
