"""Measures the history of a user's own client by its workload. Pure."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from faultlab.contract.own_client import FinalReads
from faultlab.history.operations import Operation
from faultlab.history.table import select_started_between
from faultlab_operator.judge.lost_writes import DurabilityResult, LossPoint, check_durability
from faultlab_operator.judge.lost_writes.key_types import get_end_ns, iter_keys
from faultlab_operator.judge.own_client import logs, queues, sets
from faultlab_operator.judge.own_client.contents import StoreContents
from faultlab_operator.judge.own_client.ending import confirm_losses, has_stopped_changing, select_last_reads

COLLECTIONS: Final = {
    "set": sets.analyze_contents,
    "queue": queues.analyze_contents,
    "log": logs.analyze_contents,
}
"""The workloads that the general checkers do not know, each with the function that analyses it."""


def analyze_contents(
    workload: str,
    operations: Sequence[Operation],
    final_reads: FinalReads | None,
    loss_points: Mapping[str, LossPoint],
) -> StoreContents:
    """Finds lost writes and other violations in what the user's own client read, by its workload's rules."""
    if workload in COLLECTIONS:
        return COLLECTIONS[workload](operations, final_reads, loss_points)
    # The final reads wait for copies that lag, so no write is too recent for them.
    durability = confirm_losses(
        check_durability(operations, 0, list(loss_points.values())), operations, final_reads
    )
    if final_reads is not None:
        durability = _compare_members(durability, operations, final_reads)
    return StoreContents(durability, failed_write_read=_find_failed_write_read(operations))


def _compare_members(
    durability: DurabilityResult, operations: Sequence[Operation], final_reads: FinalReads
) -> DurabilityResult:
    """Returns the result with the writes to registers or lists that each member has skipped in the end.

    A missed write that some member still shows is removed from `overwritten_misses`.
    """
    reads_by_member: defaultdict[str, list[Operation]] = defaultdict(list)
    for read in select_started_between(operations, final_reads.began_ns, 2**63):
        if read.outcome == "ok" and not read.is_write:
            reads_by_member[str(read.last_member)].append(read)
    surviving = _collect_read_values(select_last_reads(operations, final_reads))
    skipped: dict[str, list[Operation]] = {}
    for member, reads in reads_by_member.items():
        if writes := _find_skipped(operations, reads, surviving, final_reads):
            skipped[member] = writes
    # A write that some member still has is not lost, even if a stale member happened to respond last.
    covered = [
        missed
        for missed in durability.overwritten_misses
        if surviving.isdisjoint(_iter_written_values(missed.write))
    ]
    return durability._replace(skipped=skipped, overwritten_misses=covered)


def _find_skipped(
    operations: Sequence[Operation], reads: Sequence[Operation], surviving: set[Any], final_reads: FinalReads
) -> list[Operation]:
    """Returns the surviving writes that one member's final reads skip; none if it may merely lag."""
    last_reads: dict[str | None, Operation] = {}
    changed_ns = 0
    for read in reads:
        if read.key not in last_reads or last_reads[read.key].result != read.result:
            changed_ns = read.start
        last_reads[read.key] = read
    member_values = _collect_read_values(last_reads.values())
    if surviving <= member_values or not has_stopped_changing(changed_ns, reads[-1].start, final_reads):
        return []
    lacking: list[Operation] = []
    latest_ns = 0
    for key, _ in iter_keys(operations):
        for write in key.acknowledged:
            if not member_values.isdisjoint(_iter_written_values(write)):
                latest_ns = max(latest_ns, write.start)
        last_read = last_reads.get(key.acknowledged[0].key) if key.acknowledged else None
        if last_read is not None and last_read.start >= final_reads.last_part_ns:
            lacking += key.find_missing(key.acknowledged, [last_read]).writes
    return [
        write
        for write in lacking
        if get_end_ns(write) < latest_ns and not surviving.isdisjoint(_iter_written_values(write))
    ]


def _find_failed_write_read(operations: Iterable[Operation]) -> Operation | None:
    """Returns the first write that the client called failed, but whose value was read.

    This works for registers and lists, whose values are unique in a run.
    """
    failed: dict[Any, Operation] = {}
    for operation in operations:
        if operation.outcome == "fail":
            failed.update(dict.fromkeys(_iter_written_values(operation), operation))
    if not failed:
        return None
    for operation in operations:
        if operation.outcome != "ok":
            continue
        for value in _iter_read_values(operation):
            if value in failed:
                return failed[value]
    return None


def _collect_read_values(reads: Iterable[Operation]) -> set[Any]:
    """Returns every value that the reads showed, including the elements of lists."""
    values: set[Any] = set()
    for read in reads:
        values.update(_iter_read_values(read))
    return values


def _iter_written_values(operation: Operation) -> Iterator[Any]:
    """Yields the values that a write, a compare-and-set or a transaction's appends try to store."""
    if operation.f == "write":
        yield operation.value
    elif operation.f == "cas":
        yield operation.value[1]
    elif operation.f == "txn":
        yield from (value for f, _, value in operation.value if f == "append")


def _iter_read_values(operation: Operation) -> Iterator[Any]:
    """Yields the result of a plain read, or the elements of every list that a transaction read."""
    if operation.model is not None:
        for f, _, values in operation.result:
            if f == "r":
                yield from values
    elif operation.f == "read":
        yield operation.result
