"""Measures the workload `set`. Pure.

A million values must fit into memory, so one pass keeps only ranges. The adds that a verdict names
are then fetched from the parts of the run that have them.
"""

import heapq
import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain, pairwise
from typing import Final

from msgspec.structs import replace

from faultlab.checker.sets import find_unexpected_values
from faultlab.contract.own_client import FinalReads
from faultlab.history.operations import Operation
from faultlab.history.table import select_started_between
from faultlab.intervals import Intervals
from faultlab_operator.common.formatting import format_history_time
from faultlab_operator.judge.lost_writes import LossPoint, Staleness, summarize_staleness
from faultlab_operator.judge.lost_writes.key_types import StaleRead, get_end_ns
from faultlab_operator.judge.own_client.contents import DUPLICATES, UNEXPECTED, StoreContents, Violations
from faultlab_operator.judge.own_client.ending import (
    FinalState,
    has_stopped_changing,
    judge_final_state,
    select_tested_points,
)

_MAX_GAPS_FOLLOWED: Final = 16
"""A read's staleness is measured by the first value of at most this many gaps, so it is a lower bound."""
_BLOCK_SIZE: Final = 1000
"""The number of values in a block. Clients add in nearly ascending order, so a block spans a short time."""


def _get_read_values(read: Operation) -> Intervals:
    return Intervals(read.result["ranges"])


def _abbreviate(read: Operation) -> Operation:
    """Returns the read without its values, which may be too many for a proof."""
    return replace(read, result={"count": read.result["count"]})


def _union(sets: Iterable[Intervals]) -> Intervals:
    return Intervals(sorted(chain.from_iterable(values.ranges() for values in sets)))


class _Scan:
    """Collects ranges of values in one pass over the operations."""

    def __init__(self, final_reads: FinalReads | None) -> None:
        self._final_ns = math.inf if final_reads is None else final_reads.began_ns
        self.acknowledged = Intervals()
        """The values that were acknowledged before the final reads."""
        self.refused = Intervals()
        self.first_acknowledged_ns = math.inf
        self.reads = 0
        self.stale: list[tuple[Operation, list[int]]] = []
        """Each stale read, with some of the values that it misses."""
        self.repeated = Intervals()
        self.first_repeated: Operation | None = None
        self.final_reads_by_member: defaultdict[str | None, list[Operation]] = defaultdict(list)
        self.spans: dict[int, list[int]] = {}
        """The starts of the first and the last add of each block of values."""
        self._due = Intervals()
        self._not_yet_due: list[tuple[float, int]] = []

    def observe(self, operations: Iterable[Operation]) -> Iterator[Operation]:
        """Yields the operations unchanged, while recording reads and acknowledged or refused adds.

        The operations must be ordered by start.
        """
        waiting = self._not_yet_due
        for operation in operations:
            while waiting and waiting[0][0] < operation.start:
                self._due.add(heapq.heappop(waiting)[1])
            if operation.f != "add":
                if operation.outcome == "ok":
                    self._record_read(operation)
                yield operation
                continue
            span = self.spans.setdefault(operation.value // _BLOCK_SIZE, [operation.start, operation.start])
            span[1] = operation.start
            if operation.outcome == "fail":
                self.refused.add(operation.value)
            elif (end_ns := get_end_ns(operation)) < self._final_ns:
                self.acknowledged.add(operation.value)
                heapq.heappush(waiting, (end_ns, operation.value))
                self.first_acknowledged_ns = min(end_ns, self.first_acknowledged_ns)
            yield operation

    def _record_read(self, read: Operation) -> None:
        """Counts a successful read, and notes if it is stale, has duplicates, or is a final read."""
        self.reads += 1
        if missed := self._due - _get_read_values(read):
            self.stale.append(
                (_abbreviate(read), [first for first, _ in missed.ranges()[:_MAX_GAPS_FOLLOWED]])
            )
        if read.result["repeated"]:
            self.repeated |= Intervals(read.result["repeated"])
            self.first_repeated = self.first_repeated or read
        if read.start >= self._final_ns:
            self.final_reads_by_member[read.last_member].append(read)


def analyze_contents(
    operations: Sequence[Operation], final_reads: FinalReads | None, loss_points: Mapping[str, LossPoint]
) -> StoreContents:
    """Finds lost, repeated and unexpected values, and stale reads, in a `set` workload's reads and adds."""
    scan = _Scan(final_reads)
    unexpected = Intervals()
    first_unexpected = None
    refuted = Intervals()
    for read, values in find_unexpected_values(scan.observe(operations), "add", _get_read_values):
        refuted |= values & scan.refused
        if invented := values - scan.refused:
            unexpected |= invented
            first_unexpected = first_unexpected or (read, next(iter(invented)))
    ending, missing = _build_final_state(operations, scan, final_reads)
    missed = Intervals.from_values(chain.from_iterable(values for _, values in scan.stale))
    adds = _find_adds(operations, missing | missed | refuted, scan.spans)
    latest_kept_ns = _find_latest_kept_ns(operations, missing)
    ending = ending._replace(missing=[adds[value] for value in missing], latest_kept_ns=latest_kept_ns)
    durability = judge_final_state(
        ending, final_reads, select_tested_points(scan.first_acknowledged_ns, loss_points)
    )

    violations: dict[str, Violations] = {}
    if first_unexpected:
        read, value = first_unexpected
        message = f"{_describe_read(read)} has {value}, which no client had added"
        violations[UNEXPECTED] = Violations(len(unexpected), message, (_abbreviate(read),))
    if repeating_read := scan.first_repeated:
        message = (
            f"{_describe_read(repeating_read)} has {repeating_read.result['repeated'][0][0]} more than once"
        )
        violations[DUPLICATES] = Violations(len(scan.repeated), message, (_abbreviate(repeating_read),))
    first_refuted = adds[next(iter(refuted))] if refuted else None
    return StoreContents(
        durability._replace(staleness=_measure_staleness(scan, adds)), scan.reads, violations, first_refuted
    )


def _describe_read(read: Operation) -> str:
    """Returns a phrase that identifies the read by its member and its start."""
    return f"the read from {read.last_member} at {format_history_time(read.start)}"


def _build_final_state(
    operations: Sequence[Operation], scan: _Scan, final_reads: FinalReads | None
) -> tuple[FinalState, Intervals]:
    """Returns what the final reads show, and the acknowledged values that are missing.

    The state's own `missing` is left empty, because the caller has to look up the adds of these values.
    """
    from_ns = math.inf if final_reads is None else final_reads.last_part_ns
    last = {
        member: _get_read_values(reads[-1])
        for member, reads in scan.final_reads_by_member.items()
        if reads[-1].start >= from_ns
    }
    if final_reads is None or not last:
        return FinalState(len(scan.acknowledged), ()), Intervals()
    final = chain.from_iterable(scan.final_reads_by_member.values())
    # Not only the last reads: a member may pass each read on to another replica.
    late = [read for read in final if read.start >= from_ns]
    surviving = _union(map(_get_read_values, late)) & scan.acknowledged
    disputed = _union(surviving - values for values in last.values())
    behind = [member for member, values in last.items() if surviving - values]
    skipped: dict[str, list[Operation]] = {}
    for member in behind:
        reads = scan.final_reads_by_member[member]
        if has_stopped_changing(_find_last_change_ns(reads), reads[-1].start, final_reads) and (
            adds := _find_skipped_adds(operations, scan, surviving, last[member])
        ):
            skipped[str(member)] = adds
    ending = FinalState(
        len(scan.acknowledged),
        last.keys(),
        disputed=len(disputed),
        is_catching_up=_is_catching_up(scan, surviving, from_ns),
        behind=[str(member) for member in behind],
        skipped=skipped,
    )
    return ending, scan.acknowledged - surviving


def _is_catching_up(scan: _Scan, surviving: Intervals, from_ns: float) -> bool:
    """Returns whether the final reads since `from_ns` show values that the earlier final reads lacked."""
    by_member = scan.final_reads_by_member.values()
    earlier = [read for read in chain.from_iterable(by_member) if read.start < from_ns]
    # A store that has only just begun to respond is compared with its first responses.
    earlier = earlier or [reads[0] for reads in by_member if len(reads) > 1]
    return not earlier or bool(surviving - _union(map(_get_read_values, earlier)))


def _find_skipped_adds(
    operations: Sequence[Operation], scan: _Scan, surviving: Intervals, held: Intervals
) -> list[Operation]:
    """Returns the surviving adds that a member lacks although it holds a later one. `held` are its values."""
    latest_ns = _find_latest_kept_ns(operations, scan.acknowledged - held)
    lacking = _find_adds(operations, surviving - held, scan.spans).values()
    return [add for add in lacking if get_end_ns(add) < latest_ns]


def _find_last_change_ns(reads: Sequence[Operation]) -> int:
    """Returns the start of the read from which on all of a member's reads show the same values."""
    changed_ns = reads[0].start
    for previous, read in pairwise(reads):
        if read.result["ranges"] != previous.result["ranges"]:
            changed_ns = read.start
    return changed_ns


def _find_adds(
    operations: Sequence[Operation], values: Intervals, spans: Mapping[int, Sequence[int]]
) -> dict[int, Operation]:
    """Returns the operations that added these values to the set, by value.

    Only the relevant parts of the history are searched: `spans` has the starts of the first and the last add
    of each block of values.
    """
    blocks = {value // _BLOCK_SIZE for value in values}
    adds: dict[int, Operation] = {}
    for first_ns, last_ns in Intervals(sorted(tuple(spans[block]) for block in blocks)).ranges():
        for operation in select_started_between(operations, first_ns, last_ns + 1):
            if operation.f == "add" and operation.value in values:
                adds[operation.value] = operation
    return adds


def _find_latest_kept_ns(operations: Sequence[Operation], missing: Intervals) -> float:
    """Returns when the latest acknowledged add began that is not missing, or else minus infinity."""
    for operation in reversed(operations):
        if operation.f == "add" and operation.outcome == "ok" and operation.value not in missing:
            return operation.start
    return -math.inf


def _measure_staleness(scan: _Scan, adds: Mapping[int, Operation]) -> Staleness:
    """Summarizes the scan's stale reads, each paired with the earliest add that it is known to miss."""
    stale: list[StaleRead] = []
    for read, values in scan.stale:
        earliest_missed = min((adds[value] for value in values), key=get_end_ns)
        stale.append(StaleRead(read, earliest_missed))
    return summarize_staleness(scan.reads, stale)
