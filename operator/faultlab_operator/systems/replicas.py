"""Report sentences shared by the stores without a single leader: who served in a partition, and siblings."""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from faultlab.contract.run import CutEdge, FaultRecord
from faultlab.contract.summary import Figure
from faultlab.text import format_count
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.systems.contract import SystemRun


def is_expected(run: SystemRun, check: str, anomaly: str) -> bool:
    """Returns whether the scenario expects this check to pass, or its anomaly to occur."""
    return any(
        expectation.get("check") == check or expectation.get("anomaly") == anomaly
        for expectation in run.expect
    )


def describe_partition_writes(run: SystemRun) -> Iterator[str]:
    """Yields a sentence on whether both sides took writes, in the first partition with two sides that had
    clients.
    """
    for (start_ns, end_ns), fault in zip(run.faults, run.fault_records, strict=False):
        if not fault.cut_edges:
            continue
        requests_by_member: Counter[str] = Counter()
        writes_by_member: Counter[str] = Counter()
        served = 0
        complete_ns = start_ns + _compute_injection_delay_ns(fault)
        for op in run.operations:
            if op.last_member is None or not start_ns <= op.start < end_ns:
                continue
            if op.outcome == "ok" and op.start < complete_ns:
                continue
            requests_by_member[op.last_member] += 1
            served += op.outcome == "ok"
            # Before the cut was complete, and after the heal, a side may have had the other's help.
            is_alone = op.start >= complete_ns and (op.completed or 0) < end_ns
            if op.is_write and op.outcome == "ok" and is_alone:
                writes_by_member[op.last_member] += 1
        sides = _find_sides(requests_by_member, fault.cut_edges)
        if len(sides) != 2:
            continue
        writes_by_side: list[int] = []
        for side in sides:
            side_writes = sum(writes_by_member[member] for member in side)
            writes_by_side.append(side_writes)
        fewer, more = sorted(writes_by_side)
        share = "all" if served == requests_by_member.total() else f"{served:,} of"
        operations = f"{share} {requests_by_member.total():,} operations were served"
        if fewer:
            yield f"Both sides of the partition took writes, {fewer:,} and {more:,}, and {operations}."
        elif more:
            yield f"Only one side of the partition took writes, and {operations}."
        return


def _compute_injection_delay_ns(fault: FaultRecord) -> int:
    """Returns the time from a fault's onset until every agent had confirmed it; 0 if either is unknown."""
    return (
        parse_wall_ns(fault.injected_at) - parse_wall_ns(fault.onset)
        if fault.injected_at and fault.onset
        else 0
    )


def _find_sides(members: Iterable[str], edges: Iterable[CutEdge]) -> list[set[str]]:
    """Groups the members between which anything can pass, be it one way or through others."""
    cut = {(edge.source, edge.target) for edge in edges}
    sides: list[set[str]] = []
    for member in members:
        joined = {member}
        apart = []
        for side in sides:
            if all((member, other) in cut and (other, member) in cut for other in side):
                apart.append(side)
            else:
                joined |= side
        sides = [*apart, joined]
    return sides


class SiblingReads(NamedTuple):
    """Counts of the reads that returned concurrent values."""

    reads: int
    max_values: int
    """The most values in one read."""

    @property
    def remarks(self) -> tuple[str, ...]:
        """A sentence on how many reads returned siblings; empty if none did."""
        if not self.reads:
            return ()
        return (
            f"Concurrent writes were kept as siblings: {format_count(self.reads, 'read')} returned several "
            f"values, up to {self.max_values:,}, for the client to merge.",
        )

    @property
    def figures(self) -> tuple[Figure, ...]:
        """The figure `readsWithSiblings`; empty if no read returned siblings."""
        return (Figure("readsWithSiblings", "Reads with siblings", self.reads),) if self.reads else ()


def count_sibling_reads(run: SystemRun) -> SiblingReads:
    """Counts the reads that returned several values.

    Only a load with `update` reads all siblings, as a list.
    """
    reads = max_values = 0
    for op in run.operations:
        if op.f == "read" and isinstance(op.result, list) and len(op.result) > 1:
            reads = reads + 1
            max_values = max(max_values, len(op.result))
    return SiblingReads(reads, max_values)
