"""Leaves out the correct stretches of a register that is too long to load, such as a night's hottest key.

A successful write that overlaps no other operation *cuts* a register's history: whatever the state before it
was, the state after it is known. A segment between two cuts that has an order of its own can be put back into
any order of the rest. It can also be left out of any order of the whole, unless the rest needs one of its
values. So the rest has an order exactly if the whole has one. The cuts themselves and both ends are kept,
which also preserves the stale reads and lost writes.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Hashable, Iterator, Sequence
from functools import partial
from itertools import chain, groupby, pairwise
from math import inf
from operator import attrgetter
from typing import NamedTuple
from weakref import WeakKeyDictionary

from faultlab.checker.models.base import RegisterModel
from faultlab.checker.order import has_ambiguous_times, rank_by_line_order
from faultlab.checker.partition import partition
from faultlab.checker.search.witness import register_has_order, to_accesses
from faultlab.checker.search.zones import NO_VALUE
from faultlab.history.buckets import Buckets, GroupedBuckets, split_into_batches
from faultlab.history.events import HistoryError
from faultlab.history.operations import Operation
from faultlab.history.parallel import parallel_map
from faultlab.history.progress import report_progress, show_progress

MAX_UNPRUNED_OPERATIONS = 150_000
"""A bucket with more operations is pruned, and a longer segment ends the attempt."""
SEGMENT_EVENTS = 100_000
_MAX_WORKERS = 4
_REGISTER = RegisterModel("cas-register", cas=True)


class OmittedSegment(NamedTuple):
    """The operations of one key whose index is above `after` and at most `last`."""

    key: str | None
    after: int
    last: int
    operations: int
    reads: int
    writes: int
    """Reads and writes count only if they succeeded."""


_cache: WeakKeyDictionary[GroupedBuckets, dict[int, list[OmittedSegment]]] = WeakKeyDictionary()


class PrunedBuckets(GroupedBuckets):
    """A view of operations grouped by key; `load` leaves out what cannot affect a verdict."""

    def __init__(self, groups: GroupedBuckets, cores: int) -> None:
        vars(self).update(vars(groups))
        self._owner = groups  # It keeps the file open.
        if groups not in _cache:
            large = [
                number
                for number, size in groups.sizes.most_common()
                if size > MAX_UNPRUNED_OPERATIONS and not groups.uncertain
            ]
            found: dict[int, list[OmittedSegment]] = {}
            for bucket, segments in parallel_map(
                partial(_find_omittable_segments, groups), large, min(cores, _MAX_WORKERS)
            ):
                found[bucket] = segments
                report_progress(f"checking long keys in segments: {len(found)} of {len(large)} keys")
            _cache[groups] = found
        self._by_bucket = _cache[groups]
        self.omitted = list(chain.from_iterable(self._by_bucket.values()))
        self.sizes = groups.sizes.copy()
        for segment in self.omitted:
            self.sizes[groups.bucket_of[segment.key]] -= segment.operations

    def stream(self, bucket: int) -> Iterator[Operation]:
        """Yields the bucket's operations that were not left out."""
        operations = super().stream(bucket)
        omitted = self._by_bucket.get(bucket)
        if not omitted:
            return operations
        key = omitted[0].key
        bounds: list[int] = []
        for segment in omitted:
            bounds += (segment.after, segment.last)
        # An index lies in an omitted segment if an odd number of bounds is below it.
        return (op for op in operations if not bisect_left(bounds, op.index) % 2 or op.key != key)


class _CannotCut(Exception):
    """The key is not a register, is never idle, or its lines are not in the order of time."""


def _find_omittable_segments(groups: GroupedBuckets, bucket: int) -> list[OmittedSegment]:
    """Returns the segments of the bucket's largest key that can be left out: those that have an order and
    write nothing that an unproven segment needs. The first and the last two always stay, and so do all if the
    last is unproven or the key cannot be cut.
    """
    keys = [key for key, key_bucket in groups.bucket_of.items() if key_bucket == bucket]
    key = keys[0] if len(keys) == 1 else Counter(op.key for op in groups.stream(bucket)).most_common(1)[0][0]
    chunks = Buckets()
    with show_progress(lambda _: None):
        for batch in split_into_batches(op for op in groups.stream(bucket) if op.key == key):
            for chunk, chunk_operations in groupby(batch, lambda op: op.index // SEGMENT_EVENTS):
                chunks.append(chunk, list(chunk_operations))
    proven: dict[int, OmittedSegment] = {}
    needed: set[Hashable] = set()
    try:
        for last, segment in enumerate(_split_at_cuts(chunks)):
            if _has_order(segment):
                proven[last] = _summarize_segment(segment)
            else:
                needed |= _collect_needed_and_written(segment)[0]
    except _CannotCut, HistoryError:
        return []
    if last not in proven:
        return []  # The final reads may show that any earlier write was lost.
    while needed:
        wanted = needed
        needed = set()
        for number, segment in enumerate(_split_at_cuts(chunks)):
            needs, writes = _collect_needed_and_written(segment)
            if number in proven and not writes.isdisjoint(wanted):
                del proven[number]
                needed |= needs
    return [summary for number, summary in proven.items() if 0 < number < last - 1]


def _split_at_cuts(chunks: Buckets) -> Iterator[list[Operation]]:
    """Yields one key's operations in segments, of which all but the first start with a cut: a successful
    write that overlaps no other successful operation. Raises `_CannotCut` if the operations are out of order,
    or too many lack a cut.
    """
    rest: list[Operation] = []
    for chunk in sorted(chunks.sizes):
        rest += chunks.load(chunk)
        cut = 0
        busy_until = -inf
        for position, (op, following) in enumerate(pairwise(rest)):
            if following.start < op.start:
                raise _CannotCut
            if op.outcome == "ok" and op.end is not None:
                if op.f == "write" and busy_until < op.start and op.end < following.start:
                    cut = position
                busy_until = max(busy_until, op.end)
        if cut:
            yield rest[:cut]
            rest = rest[cut:]
        if len(rest) > MAX_UNPRUNED_OPERATIONS:
            raise _CannotCut
    yield rest


def _has_order(segment: Sequence[Operation]) -> bool:
    """Returns whether a register's segment is linearizable. Raises `_CannotCut` if it names a model."""
    if any(operation.model for operation in segment):
        raise _CannotCut
    [(_, key_operations)] = partition(segment, _REGISTER)
    return register_has_order(
        sorted(rank_by_line_order(key_operations), key=attrgetter("start"))
        if has_ambiguous_times(key_operations)
        else key_operations
    )


def _collect_needed_and_written(segment: Sequence[Operation]) -> tuple[set[Hashable], set[Hashable]]:
    """Returns the values that a segment needs and those that it writes.

    Failed writes count: they may explain a violation.
    """
    [(_, key_operations)] = partition(segment, _REGISTER)
    needs = {access[2] for access in to_accesses(key_operations) or ()} - {NO_VALUE}
    return needs, {access[3] for access in to_accesses(segment) or ()}


def _summarize_segment(segment: Sequence[Operation]) -> OmittedSegment:
    """Returns what stands for an omitted segment: its range of events and its counts of operations."""
    cut, *rest = segment
    done = [operation.f for operation in rest if operation.outcome == "ok"]
    reads = done.count("read")
    return OmittedSegment(cut.key, cut.index, segment[-1].index, len(rest), reads, len(done) - reads)
