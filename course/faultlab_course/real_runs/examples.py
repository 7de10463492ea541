"""Picks the few transactions of a run that a lesson on isolation follows. Pure.

They are the transactions of the judge's proof. If the isolation level has prevented the anomaly, they are
transactions that overlapped in the way that the anomaly needs.
"""

from collections.abc import Iterator
from itertools import combinations, pairwise
from typing import NamedTuple

from faultlab.contract.load import TransactionSettings
from faultlab.history.operations import Operation
from faultlab_course.real_runs.teaching import FinishedRun
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge.checks.isolation import ISOLATION_CHECKS, TransactionGroup, group_transactions


class TransactionExample(NamedTuple):
    """A few transactions on one group of lists, which illustrate an anomaly or its prevention."""

    transactions: list[Operation]
    """The transactions, ordered by their start."""
    cycle: list[tuple[Operation, str]]
    """The judge's cycle: each transaction with the kind of its dependency to the next. May be empty."""
    anomaly: str = ""


def pick_example(run: FinishedRun, settings: TransactionSettings) -> TransactionExample | None:
    """Returns the transactions to follow: those of the verdict's cycle, or else some that nearly had one.

    Returns None if the load provokes no particular anomaly, or no transactions overlapped.
    """
    for check in run.verdict.checks:
        if check.check in ISOLATION_CHECKS and check.damage and check.evidence.get("cycle"):
            by_index = {operation.index: operation for operation in run.operations}
            edges = check.evidence["cycle"]
            cycle = [(by_index[edge["before"]], edge["kind"]) for edge in edges]
            transactions = sorted((step[0] for step in cycle), key=lambda transaction: transaction.start)
            return TransactionExample(transactions, cycle, check.evidence["anomaly"])
    for group in group_transactions(run.operations):
        for near_miss in _find_near_misses(group, settings):
            return TransactionExample(sorted(near_miss, key=lambda transaction: transaction.start), [])
    return None


def get_read_entries(transaction: Operation) -> set[str]:
    """Returns all values that a committed transaction saw in the lists that it read, whatever their key."""
    entries: set[str] = set()
    for f, _, value in transaction.result or ():
        if f == "r":
            entries.update(value)
    return entries


def get_appended_entries(transaction: Operation) -> set[str]:
    """Returns the list entries that a committed transaction has written."""
    return {value for f, _, value in transaction.result or () if f == "append"}


def _find_near_misses(
    group: TransactionGroup, settings: TransactionSettings
) -> Iterator[tuple[Operation, ...]]:
    """Yields sets of transactions that overlapped in the way that the pattern's anomaly needs."""
    writers = [transaction for transaction in group if get_appended_entries(transaction)]
    readers = [
        transaction for transaction in group if not transaction.is_write and transaction.outcome == "ok"
    ]
    pause_ns = settings.pause_ms * NS_PER_MS
    if settings.pattern in ("deposits", "onCall"):
        for aborted in (
            transaction for transaction in group if transaction.is_write and transaction.outcome == "fail"
        ):
            # A writer that began within one pause of it was still in its pause when the aborted transaction
            # took its snapshot.
            rivals = (writer for writer in writers if abs(writer.start - aborted.start) < pause_ns)
            yield from ((rival, aborted) for rival in rivals)
    elif settings.pattern == "transfers":
        for audit in readers:
            # The audit's second read comes after its pause.
            paused = range(audit.start, audit.start + pause_ns)
            missed = (
                writer for writer in writers if not get_appended_entries(writer) & get_read_entries(audit)
            )
            yield from ((audit, transfer) for transfer in missed if (transfer.end or 0) in paused)
    elif settings.pattern == "independent":
        for early, late in pairwise(sorted(readers, key=lambda reader: len(get_read_entries(reader)))):
            for first, second in combinations(writers, 2):
                both = get_appended_entries(first) | get_appended_entries(second)
                if (
                    _do_overlap(first, second)
                    and len(both & get_read_entries(early)) == 1
                    and both <= get_read_entries(late)
                ):
                    yield first, second, early, late


def _do_overlap(first: Operation, second: Operation) -> bool:
    """Returns whether each operation started before the other ended."""
    return first.start < (second.end or 0) and second.start < (first.end or 0)
