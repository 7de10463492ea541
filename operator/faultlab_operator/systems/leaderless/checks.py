"""Finds two anomalies of quorum stores in a history: reads that go back, and deleted values that return."""

from collections.abc import Callable, Sequence
from typing import Final

from faultlab.contract.summary import Damage, Figure
from faultlab.history.operations import Operation
from faultlab.history.table import map_keys
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_history_time
from faultlab_operator.systems.checks import Check, CheckOutcome, OfHistory, Violation
from faultlab_operator.systems.contract import SystemRun

Contradiction = tuple[Operation, Operation]
"""An operation, and a later read that contradicts it."""


def _search_by_key(
    run: SystemRun, find: Callable[[Sequence[Operation]], tuple[int, list[Contradiction]]]
) -> tuple[int, list[Contradiction]]:
    """Runs `find` on groups of whole keys, and returns the total of checked reads and all contradictions."""
    results = map_keys(find, run.operations, "comparing reads")
    pairs: list[Contradiction] = []
    for _, chunk_pairs in results:
        pairs += chunk_pairs
    pairs.sort(key=lambda pair: pair[1].start)
    return sum(checked for checked, _ in results), pairs


def _find_regressions_in(operations: Sequence[Operation]) -> tuple[int, list[Contradiction]]:
    """Returns the number of reads compared, and an (earlier read, later read) pair for each that went back.

    A read without a version found nothing. That is the oldest state, unless a tombstone may have expired.
    """
    versioned = {op.key for op in operations if op.version is not None}
    never_deleted = versioned - {op.key for op in operations if op.f == "delete"}
    reads = [
        op
        for op in operations
        if op.f == "read" and op.outcome == "ok" and (op.version is not None or op.key in never_deleted)
    ]
    unfinished = sorted(reads, key=lambda read: read.end or 0, reverse=True)
    newest: dict[str | None, Operation] = {}
    pairs: list[Contradiction] = []
    for read in sorted(reads, key=lambda read: read.start):
        while (unfinished[-1].end or 0) < read.start:
            done = unfinished.pop()
            newest[done.key] = max(done, newest.get(done.key, done), key=lambda op: op.version or 0)
        earlier = newest.get(read.key, read)
        if (read.version or 0) < (earlier.version or 0):
            pairs.append((earlier, read))
    return len(reads), pairs


def find_regressions(run: SystemRun) -> tuple[int, list[Contradiction]]:
    """Returns the number of reads compared, and an (earlier, later) pair for each read that went back."""
    return _search_by_key(run, _find_regressions_in)


def check_reads_never_go_back(run: SystemRun) -> CheckOutcome:
    """Reports the reads that returned an older value than an earlier read by any client.

    Reads are compared by version, which only last-writer-wins reports.
    """
    checked, pairs = find_regressions(run)
    figures = (Figure("readsWentBack", "Reads that went back", len(pairs), harm=True),) if checked else ()
    if not pairs:
        return CheckOutcome(checked, figures=figures)
    first, second = pairs[0]
    clause = f"{format_count(len(pairs), 'read')} went back to an older value"
    message = (
        f"{clause}; at {format_history_time(first.start)} {first.last_member} returned {first.result!r} for "
        f"{first.key}, and afterwards {second.last_member} the older {second.result!r}"
    )
    damage = Damage(len(pairs), "count", clause, tuple(read.start for _, read in pairs))
    return CheckOutcome(checked, Violation(message, pairs[0], damage), figures)


def _find_resurrections_in(operations: Sequence[Operation]) -> tuple[int, list[Contradiction]]:
    """Finds reads of a value that was written before an acknowledged delete.

    Values are unique. Returns (the number of reads that followed a delete, the offending (delete, read)
    pairs).
    """
    done = [op for op in operations if op.outcome == "ok"]
    written = {(op.key, op.value): op.end or 0 for op in done if op.f == "write"}
    unfinished = sorted((op for op in done if op.f == "delete"), key=lambda op: op.end or 0, reverse=True)
    latest: dict[str | None, Operation] = {}
    checked = 0
    pairs = []
    for read in sorted((op for op in done if op.f == "read"), key=lambda op: op.start):
        while unfinished and (unfinished[-1].end or 0) < read.start:
            delete = unfinished.pop()
            latest[delete.key] = max(delete, latest.get(delete.key, delete), key=lambda op: op.start)
        if read.key in latest:
            checked += 1
            if written.get((read.key, read.result), read.start) < latest[read.key].start:
                pairs.append((latest[read.key], read))
    return checked, pairs


def find_resurrections(run: SystemRun) -> tuple[int, list[Contradiction]]:
    """Returns the number of reads of deleted keys, and a (delete, read) pair for each old value that
    returned.
    """
    return _search_by_key(run, _find_resurrections_in)


def check_deletes_kept(run: SystemRun) -> CheckOutcome:
    """Reports the deleted keys that came back.

    The damage is dated by the delete, not by the read that shows it.
    """
    checked, pairs = find_resurrections(run)
    undone: dict[str | None, int] = {}
    for delete, _ in pairs:
        undone.setdefault(delete.key, delete.start)
    figures = (Figure("deletedKeysReturned", "Deleted keys that came back", len(undone), harm=True),)
    if not pairs:
        return CheckOutcome(checked, figures=figures if checked else ())
    delete, read = pairs[0]
    clause = f"{format_count(len(undone), 'deleted key')} came back"
    message = (
        f"{clause}; {read.key} was deleted at {format_history_time(delete.start)}, "
        f"and at {format_history_time(read.start)} {read.last_member} returned its old value {read.result!r}"
    )
    damage = Damage(len(undone), "count", clause, tuple(sorted(undone.values())))
    return CheckOutcome(checked, Violation(message, pairs[0], damage), figures)


CHECKS: Final = (
    Check(
        name="readsNeverGoBack",
        question="Was each read at least as new as every read that ended before it?",
        details="It compares the reads of all clients, and needs `versions: lastWriterWins`.",
        held="no read was older than an earlier one",
        violated="a read was older than an earlier one",
        anomaly="readWentBack",
        despite_gap="earlierViolation",
        by=OfHistory(check_reads_never_go_back),
    ),
    Check(
        name="deletesKept",
        question="Did deleted values stay deleted?",
        details="No read may return a value that was deleted before the read began.",
        held="deleted values stayed deleted",
        violated="deleted values came back",
        anomaly="deletedValueReturned",
        despite_gap="earlierViolation",
        by=OfHistory(check_deletes_kept),
    ),
)
