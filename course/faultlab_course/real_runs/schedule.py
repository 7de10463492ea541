"""Shows a few transactions of a run side by side, statement by statement, and then their cycle. Pure.

The history has the times at which a transaction began and ended, but none for the statements in between.
Their times are estimated from the load's pause, and moved where the results prove another order.
"""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.load import TransactionSettings
from faultlab.history.operations import Operation
from faultlab_course.mechanism import Cell, Cycle, Dependency, Panel, Row, Schedule, Table, make_row
from faultlab_course.real_runs.examples import (
    TransactionExample,
    get_appended_entries,
    get_read_entries,
    pick_example,
)
from faultlab_course.real_runs.statements import SentStatement, iter_statements, shorten_key
from faultlab_course.real_runs.teaching import Cue, FinishedRun
from faultlab_operator.common.times import NS_PER_MS

_PATTERN_NOTES: Final = {
    "transfers": "Both accounts began at 0.",
    "independent": "A replica shows commits in the order of the log, and the leader shows each when it has "
    "finished waiting. Readers read eight lists, of which two are shown.",
}
_ORDER_NOTE: Final = (
    "The SQL is simplified: the lab's clients really keep all rows in one table. "
    "The lab timed only BEGIN and COMMIT. "
    "The statements between them are in an order that fits their results."
)
_ABORTED_NOTE: Final = (
    "The lab records results only if a transaction commits. "
    "An aborted one shows its planned statements and its error."
)
_REASONS: Final = {
    "rw": "{first} did not see what {second} wrote",
    "wr": "{second} saw what {first} wrote",
}
"""Why one transaction must come before another, by the kind of their dependency."""
_LABEL_NOTES: Final = {
    "rw": "The label rw leads from a read to a write that it missed.",
    "wr": "The label wr leads from a write to a read that saw it.",
}
_ASYNC_COMMIT_NOTE: Final = (
    "Every second writer also sends SET LOCAL synchronous_commit = off; the run does not say which."
)


class _TimedStatement(NamedTuple):
    at_ns: int
    transaction: Operation
    sent: SentStatement
    takes_snapshot: bool
    """Whether the statement takes a snapshot: each does at read committed, otherwise only the first."""


class FollowedTransactions:
    """Shows a few transactions of a run in a lesson, if the run's load provokes an isolation anomaly."""

    def __init__(self, run: FinishedRun, settings: TransactionSettings) -> None:
        self._settings = settings
        self._example = pick_example(run, self._settings) or TransactionExample([], [])
        self._names = {
            transaction.index: f"T{number}"
            for number, transaction in enumerate(self._example.transactions, 1)
        }
        self._statements = _interleave_statements(self._example, self._names, self._settings)

    def iter_cues(self) -> Iterator[Cue]:
        """Yields a cue for each statement except BEGIN, and one for the cycle."""
        opening = f"Follow {'two' if len(self._names) == 2 else 'four'} transactions. "
        for timed in self._statements:
            statement = timed.sent.statement
            if statement.text:
                yield Cue(timed.at_ns, f"{opening}{statement.transaction} {statement.text}.")
                opening = ""
        if self._example.cycle:
            yield Cue(
                self._statements[-1].at_ns + 1, "The lab finds no serial order that gives the same results."
            )

    def draw_panels(self, at_ns: int) -> list[Panel]:
        """Returns a panel with the statements up to this time.

        Above it come the table `doctors`, if the load uses that, and after the last statement the cycle.
        """
        if not self._statements:
            return []
        notes = [_PATTERN_NOTES.get(self._settings.pattern, ""), _ORDER_NOTE]
        if self._settings.mixed_durability:
            notes.append(_ASYNC_COMMIT_NOTE)
        if any(timed.transaction.outcome != "ok" for timed in self._statements):
            notes.append(_ABORTED_NOTE)
        past = [timed for timed in self._statements if timed.at_ns <= at_ns]
        tables = [self._build_doctors_table(past)] if self._settings.pattern == "onCall" else []
        schedule = Schedule(
            title="Transactions, with time running downwards",
            note=" ".join(notes).strip(),
            transactions=tuple(self._names.values()),
            statements=tuple(timed.sent.statement for timed in past),
        )
        if not self._example.cycle or at_ns <= self._statements[-1].at_ns:
            return [*tables, schedule]
        kinds = {kind for _, kind in self._example.cycle}
        labels = [note for kind, note in _LABEL_NOTES.items() if kind in kinds]
        cycle = Cycle(
            title=f"The cycle: {self._example.anomaly}",
            note=" ".join(["An arrow means “must come before”. No serial order satisfies a cycle.", *labels]),
            dependencies=tuple(self._iter_dependencies()),
        )
        return [*tables, cycle, schedule]

    def _iter_dependencies(self) -> Iterator[Dependency]:
        """Yields each arrow of the cycle, with a reason that names the transactions at both of its ends."""
        cycle = self._example.cycle
        for (transaction, kind), (following, _) in zip(cycle, [*cycle[1:], cycle[0]], strict=True):
            first, second = self._names[transaction.index], self._names[following.index]
            reason = _REASONS.get(kind, "{second} depends on {first}").format(first=first, second=second)
            yield Dependency(name=first, why=f"{reason}, so {first} must come before {second} ({kind})")

    def _build_doctors_table(self, past: Sequence[_TimedStatement]) -> Table:
        """Returns each doctor's committed row after the `past` statements, and each transaction's view."""
        on_call: dict[str, bool] = {}
        for timed in self._statements:
            for key, entries in timed.sent.reads:
                on_call[key] = on_call.get(key, False) or not entries
        views: dict[tuple[str, str], Cell] = {}
        for _, transaction, sent, _ in past:
            name = self._names[transaction.index]
            # The history does not have the results of an aborted transaction.
            if transaction.outcome == "ok":
                for key, entries in sent.reads:
                    views[name, key] = Cell(text="false" if entries else "true")
            if sent.writes:
                views[name, sent.writes] = Cell(text="false", detail="its own write", tone="warn")
            if sent.statement.sql == "COMMIT":
                on_call |= dict.fromkeys(_get_written_keys(transaction), False)
            elif not sent.statement.sql:
                views |= {(name, key): Cell(text="aborted") for key in on_call}
        is_covered = any(on_call.values())
        rows: list[Row] = []
        for key in sorted(on_call):
            committed = Cell(text="true" if on_call[key] else "false", tone="plain" if is_covered else "bad")
            seen = [views.get((name, key), Cell()) for name in self._names.values()]
            rows.append(make_row(shorten_key(key).title(), committed, *seen))
        return Table(
            title="The table doctors",
            note="This is one of many shifts. Each needs at least one doctor on call."
            + ("" if is_covered else " Now nobody is."),
            columns=(
                "name",
                "on_call, as committed",
                *(f"as {name} sees it" for name in self._names.values()),
            ),
            rows=tuple(rows),
        )


def _interleave_statements(
    example: TransactionExample, names: Mapping[int, str], settings: TransactionSettings
) -> list[_TimedStatement]:
    """Merges the transactions' statements into one order that agrees with what they read and wrote.

    Each statement gets an estimated time, later than the one before.
    """
    followed_keys: set[str] = set()
    for transaction in example.transactions:
        followed_keys |= _get_written_keys(transaction)
    # One queue of statements for each transaction.
    queues: list[list[_TimedStatement]] = []
    for transaction in example.transactions:
        statements = list(iter_statements(transaction, names[transaction.index], settings, followed_keys))
        if not transaction.is_write:
            statements = [_add_visibility(sent, example, names) for sent in statements]
        queues.append(_estimate_times(transaction, statements, settings))
    order: list[_TimedStatement] = []
    while queues := [queue for queue in queues if queue]:
        ready: list[list[_TimedStatement]] = []
        for queue in queues:
            is_blocked = any(_must_wait(queue, other, example) for other in queues if other is not queue)
            if not is_blocked:
                ready.append(queue)
        # Servers that disagree on the order of commits can leave no queue ready.
        timed = min(ready or queues, key=lambda candidate: candidate[0].at_ns).pop(0)
        order.append(timed._replace(at_ns=max(timed.at_ns, order[-1].at_ns + 1)) if order else timed)
    return order


def _add_visibility(
    sent: SentStatement, example: TransactionExample, names: Mapping[int, str]
) -> SentStatement:
    """Adds to a read's text which of the example's writers it sees and which it misses.

    The result alone would not show that, because it also has the writes of earlier transactions.
    """
    if not sent.reads:
        return sent
    entries: set[str] = set()
    for _, list_entries in sent.reads:
        entries.update(list_entries)
    writers = [
        (names[transaction.index], bool(get_appended_entries(transaction) & entries))
        for transaction in example.transactions
        if get_appended_entries(transaction)
    ]
    visibility = " and ".join(f"{'sees' if is_seen else 'misses'} {name}" for name, is_seen in writers)
    return sent._replace(
        statement=msgspec.structs.replace(sent.statement, text=f"{sent.statement.text}: it {visibility}")
    )


def _estimate_times(
    transaction: Operation, statements: list[SentStatement], settings: TransactionSettings
) -> list[_TimedStatement]:
    """Gives each statement a time: all are sent at the start, except for the last two.

    The load pauses before the statement that precedes COMMIT, and COMMIT is at the transaction's end.
    """
    start_ns, end_ns = transaction.start, transaction.completed or transaction.start
    times_ns = [start_ns] * (len(statements) - 1) + [end_ns]
    if settings.pattern != "independent":
        times_ns[-2] = min(start_ns + settings.pause_ms * NS_PER_MS, end_ns)
    return [
        _TimedStatement(at_ns, transaction, sent, index == 1 or settings.isolation == "readCommitted")
        for index, (at_ns, sent) in enumerate(zip(times_ns, statements, strict=True))
    ]


def _must_wait(
    queue: list[_TimedStatement], other_queue: list[_TimedStatement], example: TransactionExample
) -> bool:
    """Returns whether the first statement in `queue` came after one that is still in `other_queue`."""
    _, transaction, sent, _ = queue[0]
    other = other_queue[0].transaction
    is_aborted = transaction.outcome != "ok"
    is_last = len(queue) == 1
    will_commit = any(timed.sent.statement.sql == "COMMIT" for timed in other_queue)
    if len(sent.reads) > 1 and transaction.last_member == other.last_member and not other.is_write:
        # The snapshots of one server only grow.
        return any(timed.sent.reads for timed in other_queue) and get_read_entries(other) < get_read_entries(
            transaction
        )
    if sent.reads:
        # The read has seen what the other transaction committed.
        return will_commit and any(
            get_appended_entries(other).intersection(entries) for _, entries in sent.reads
        )
    if sent.statement.sql == "COMMIT" and will_commit and _is_logged_before(other, transaction, example):
        return True
    if sent.writes in _get_written_keys(other):
        # A write waits for the row's lock, which is held by the transaction that ends first.
        return is_aborted or (other.end or 0) < (transaction.end or 0)
    if is_last and is_aborted:
        return True
    if is_last and transaction.last_member == other.last_member:
        # A snapshot that lacks this commit was taken before it.
        reads: list[tuple[str, list[str]]] = []
        for timed in other_queue:
            if timed.takes_snapshot:
                reads += timed.sent.reads
        written = _get_written_keys(transaction)
        entries = get_appended_entries(transaction)
        return any(key in written and entries.isdisjoint(read_entries) for key, read_entries in reads)
    return False


def _is_logged_before(first: Operation, second: Operation, example: TransactionExample) -> bool:
    """Returns whether a reader at a replica proves that `first` committed before `second`.

    A replica shows commits in the order of the log, so a reader that saw only `first` is such a proof.
    """
    replica_reads = (
        get_read_entries(transaction)
        for transaction in example.transactions
        if transaction.last_member != first.last_member
    )
    return any(
        get_appended_entries(first) & entries and get_appended_entries(second) - entries
        for entries in replica_reads
    )


def _get_written_keys(transaction: Operation) -> set[str]:
    """Returns the keys to which the transaction appended, according to its result."""
    return {key for f, key, _ in transaction.result or () if f == "append"}
