"""Counts the isolation anomalies that a load's `transactions.pattern` provokes. Pure.

Messages use the terms of the pattern's example, such as deposits or doctors. A check passes only if
transactions overlapped in the way that its anomaly needs.
"""

import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, combinations
from typing import Any, Final, NamedTuple

from faultlab.contract.load import ABORTS, ENTRY_DOLLARS, LIST_APPEND, Pattern, is_long_fork
from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage, Figure
from faultlab.history.operations import Operation
from faultlab_operator.common.formatting import format_dollars, format_history_time
from faultlab_operator.judge.checks.outcomes import (
    convert_outcome_to_record,
    make_unknown,
)
from faultlab_operator.judge.linearizability import build_cycle_evidence
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.systems.checks import Check, CheckOutcome, Violation
from faultlab_operator.systems.damage import counted_damage, sample_onsets

NO_OVERLAP: Final = (
    "no transactions overlapped enough for an anomaly: raise transactions.pause, or lower keys.count"
)

TransactionGroup = Sequence[Operation]
"""The transactions on one group of lists that committed or were aborted for a conflict, by start."""


class PatternRule(NamedTuple):
    """Decides a check by the transactions of one pattern."""

    pattern: Pattern
    run: Callable[[Sequence[TransactionGroup]], CheckOutcome]
    cycle: str
    """The name of the cycle through the transactions of a proof."""
    edges: tuple[tuple[str, str], ...]
    """The (kind, reason) of the dependency by which each transaction of a proof precedes the next.

    The last transaction precedes the first.
    """


_OVERWRITTEN: Final = ("rw", "it read the account without the other's deposit, so it has to come first")
_HALF_MISSED: Final = ("rw", "it missed one half of the transfer, so it has to come first")
_HALF_SEEN: Final = ("wr", "the audit saw its other half, so it has to come first")
_STILL_ON_CALL: Final = ("rw", "it read that the other doctor was on call, so it has to come first")
_APPEND_SEEN: Final = ("wr", "the next one read its append, so it has to come first")
_APPEND_MISSED: Final = ("rw", "it missed the next one's append, so it has to come first")


def _get_step_values(transaction: Operation, f: str) -> list[Any]:
    """Returns the values of a committed transaction's reads (`f` is "r") or appends (`f` is "append")."""
    return [value for step, _, value in transaction.result or () if step == f]


def _iter_overlapping_pairs(group: TransactionGroup) -> Iterator[tuple[Operation, Operation]]:
    """Yields each pair of transactions that ran at the same time, the earlier one first."""
    running: list[Operation] = []
    for later in group:
        running = [transaction for transaction in running if (transaction.end or 0) > later.start]
        yield from ((earlier, later) for earlier in running)
        running.append(later)


def count_at_risk(groups: Iterable[TransactionGroup], writers: int) -> int:
    """Counts the transactions that are in an overlapping pair with exactly `writers` writing transactions."""
    indexes: set[int] = set()
    for group in groups:
        for earlier, later in _iter_overlapping_pairs(group):
            if earlier.is_write + later.is_write == writers:
                indexes.update((earlier.index, later.index))
    return len(indexes)


def _find_overwritten(group: TransactionGroup) -> list[Operation]:
    """Returns the deposits that an account lacks in the end, including those built on an overwritten one."""
    deposits = [transaction for transaction in group if _get_step_values(transaction, "append")]
    last_end = max(deposit.end or 0 for deposit in deposits)
    reads = [op for op in group if op.outcome == "ok" and not op.is_write and op.start > last_end]
    if reads:
        kept = set(_get_step_values(reads[-1], "r")[0])
    else:
        # Without a final read, assume that the version with the most deposits survived.
        versions = [
            {*_get_step_values(deposit, "r")[0], *_get_step_values(deposit, "append")} for deposit in deposits
        ]
        kept = max(versions, key=len)
    return [deposit for deposit in deposits if _get_step_values(deposit, "append")[0] not in kept]


def _check_lost_updates(groups: Sequence[TransactionGroup]) -> CheckOutcome:
    """Finds lost updates. If several deposits read the same list and wrote it back, only one can survive."""
    rivals: dict[tuple[str | None, tuple[str, ...]], list[Operation]] = defaultdict(list)
    for transaction in chain.from_iterable(groups):
        if _get_step_values(transaction, "append"):
            rivals[transaction.key, tuple(_get_step_values(transaction, "r")[0])].append(transaction)
    clashes = [deposits for deposits in rivals.values() if len(deposits) > 1]
    clashes.sort(key=lambda deposits: deposits[1].start)
    contested = {deposits[0].key for deposits in clashes}
    lost: list[Operation] = []
    for group in groups:
        if group[0].key in contested:
            lost += _find_overwritten(group)
    amount = len(lost) * ENTRY_DOLLARS
    figures = (Figure("moneyVanished", "Money that vanished", amount, "dollars", harm=True),)
    if not clashes:
        return CheckOutcome(count_at_risk(groups, writers=2), figures=figures)
    first, second, *_ = clashes[0]
    message = (
        f"at {format_history_time(second.start)} two deposits both read a balance of "
        f"{format_dollars(len(_get_step_values(first, 'r')[0]) * ENTRY_DOLLARS)} in {first.key}, "
        f"each wrote it back with {format_dollars(ENTRY_DOLLARS)} more, and both committed"
    )
    clause = f"{format_dollars(amount)} vanished when deposits overwrote each other"
    damage = Damage(amount, "dollars", clause, sample_onsets(deposit.start for deposit in lost))
    return CheckOutcome(
        count_at_risk(groups, writers=2), Violation(message, (first, second), damage), figures
    )


def _check_read_skews(groups: Sequence[TransactionGroup]) -> CheckOutcome:
    """Finds read skews. Every transfer adds one debit and one credit, so an audit must find equally many."""
    skewed: list[Operation] = []
    for transaction in chain.from_iterable(groups):
        if not transaction.is_write and transaction.outcome == "ok":
            lengths = {len(entries) for entries in _get_step_values(transaction, "r")}
            if len(lengths) > 1:
                skewed.append(transaction)
    figures = (Figure("auditsWrong", "Audits that did not add up", len(skewed), harm=True),)
    if not skewed:
        return CheckOutcome(count_at_risk(groups, writers=1), figures=figures)
    audit = min(skewed, key=lambda op: op.start)
    debits, credited = _get_step_values(audit, "r")
    halves = {*debits[len(credited) :], *credited[len(debits) :]}
    transfers = (
        op for op in chain.from_iterable(groups) if halves.intersection(_get_step_values(op, "append"))
    )
    message = (
        f"at {format_history_time(audit.start)} an audit of {audit.key} found "
        f"{format_dollars(len(debits) * ENTRY_DOLLARS)} "
        f"taken from one account, and {format_dollars(len(credited) * ENTRY_DOLLARS)} paid into the other"
    )
    saw = "saw a transfer half done"
    damage = counted_damage(len(skewed), f"audit {saw}", f"audits {saw}", (op.start for op in skewed))
    return CheckOutcome(
        count_at_risk(groups, writers=1), Violation(message, (audit, *transfers), damage), figures
    )


def _check_write_skews(groups: Sequence[TransactionGroup]) -> CheckOutcome:
    """Finds write skews. A doctor leaves only after reading that nobody has, so at most one may leave."""
    shifts: list[list[Operation]] = []
    for group in groups:
        leaves = {op.result[-1][1]: op for op in group if _get_step_values(op, "append")}
        if len(leaves) > 1:
            shifts.append(list(leaves.values()))
    figures = (Figure("shiftsUncovered", "Shifts without a doctor", len(shifts), harm=True),)
    if not shifts:
        return CheckOutcome(count_at_risk(groups, writers=2), figures=figures)
    first, second = shifts[0]
    message = (
        f"at {format_history_time(second.start)} Alice and Bob each read that the other was on call in "
        f"{first.key}, each went off call, and both committed"
    )
    clause = "left without a doctor on call"
    starts_ns = (shift[1].start for shift in shifts)
    damage = counted_damage(len(shifts), f"shift was {clause}", f"shifts were {clause}", starts_ns)
    return CheckOutcome(
        count_at_risk(groups, writers=2), Violation(message, (first, second), damage), figures
    )


def _check_long_forks(groups: Sequence[TransactionGroup]) -> CheckOutcome:
    """Finds long forks: two snapshots of a group of which each has a commit that the other lacks.

    The outcome counts all such pairs, and has the first as its proof.
    """
    forks: list[tuple[Operation, ...]] = []
    checked = 0
    for group in groups:
        writers: dict[str, Operation] = {}
        snapshots: dict[frozenset[str], Operation] = {}
        for transaction in group:
            writers.update(dict.fromkeys(_get_step_values(transaction, "append"), transaction))
            if not transaction.is_write and transaction.outcome == "ok":
                snapshots.setdefault(frozenset(chain(*_get_step_values(transaction, "r"))), transaction)
        checked += len(snapshots) if len(snapshots) > 1 and count_at_risk([group], writers=2) else 0
        for (first_entries, first), (second_entries, second) in combinations(snapshots.items(), 2):
            if is_long_fork(first_entries, second_entries):
                first_writer = writers.get(min(first_entries - second_entries))
                second_writer = writers.get(min(second_entries - first_entries))
                proof = (first_writer, first, second_writer, second)
                forks.append(tuple(filter(None, proof)))
    figures = (Figure("longForks", "Pairs of snapshots that disagree", len(forks), harm=True),)
    if not forks:
        return CheckOutcome(checked, figures=figures)
    first, second = (op for op in forks[0] if not op.is_write)
    message = (
        f"at {format_history_time(second.start)} a reader at {first.last_member} saw one commit without "
        f"another, and a reader at {second.last_member} saw the other without the one"
    )
    clause = "of snapshots disagreed on the order of two commits"
    damage = counted_damage(
        len(forks), f"pair {clause}", f"pairs {clause}", (fork[-1].start for fork in forks)
    )
    return CheckOutcome(checked, Violation(message, forks[0], damage), figures)


ISOLATION_CHECKS: Final = {
    check.name: check
    for check in (
        Check(
            name="noLostUpdate",
            question="Did every deposit build on the one before it?",
            details="Needs a load with `transactions.pattern: deposits`.",
            held="no deposit overwrote another",
            violated="deposits overwrote each other",
            anomaly="lostUpdate",
            workloads=(),
            by=PatternRule("deposits", _check_lost_updates, "P4 (lost update)", (_OVERWRITTEN, _OVERWRITTEN)),
        ),
        Check(
            name="noReadSkew",
            question="Did every audit see each transfer whole or not at all?",
            details="Needs a load with `transactions.pattern: transfers`.",
            held="every audit added up",
            violated="audits saw a transfer half done",
            anomaly="readSkew",
            workloads=(),
            by=PatternRule(
                "transfers", _check_read_skews, "G-single (read skew)", (_HALF_MISSED, _HALF_SEEN)
            ),
        ),
        Check(
            name="noWriteSkew",
            question="Did every shift keep a doctor on call?",
            details="Needs a load with `transactions.pattern: onCall`.",
            held="every shift kept a doctor on call",
            violated="both doctors went off call",
            anomaly="writeSkew",
            workloads=(),
            by=PatternRule(
                "onCall", _check_write_skews, "G2-item (write skew)", (_STILL_ON_CALL, _STILL_ON_CALL)
            ),
        ),
        Check(
            name="noLongFork",
            question="Did all readers see commits in one order?",
            details="Needs a load with `transactions.pattern: independent`.",
            held="all readers saw commits in one order",
            violated="readers disagreed on the order of commits",
            anomaly="longFork",
            workloads=(),
            by=PatternRule(
                "independent",
                _check_long_forks,
                "G-nonadjacent (long fork)",
                (_APPEND_SEEN, _APPEND_MISSED) * 2,
            ),
        ),
    )
}


def group_transactions(operations: Iterable[Operation]) -> list[TransactionGroup]:
    """Groups the transactions on lists that committed or were aborted for a conflict, by their key."""
    groups: dict[str | None, list[Operation]] = defaultdict(list)
    for operation in operations:
        if operation.model == LIST_APPEND and (
            operation.outcome == "ok" or operation.error in ABORTS.values()
        ):
            groups[operation.key].append(operation)
    return list(groups.values())


def build_abort_figures(groups: Sequence[TransactionGroup]) -> tuple[Figure, ...]:
    """Returns the figure for the share of writing transactions that were aborted, if any wrote."""
    aborts = [op.outcome != "ok" for op in chain.from_iterable(groups) if op.is_write]
    label = "Writing transactions aborted"
    return (Figure("transactionsAborted", label, sum(aborts) / len(aborts), "share"),) if aborts else ()


def _build_evidence(rule: PatternRule, proof: Sequence[Operation]) -> dict[str, Any]:
    """Returns a check's evidence: the proof's transactions, and the cycle of dependencies between them.

    The cycle is empty if one of the transactions is missing because its outcome is unknown.
    """
    ring = zip(proof, (*proof[1:], *proof[:1]), strict=True)
    pairs = zip(ring, rule.edges, strict=True) if len(proof) == len(rule.edges) else ()
    cycle = [
        {"before": before.index, "after": after.index, "kind": kind, "why": why}
        for (before, after), (kind, why) in pairs
    ]
    return build_cycle_evidence(rule.cycle, proof, cycle)


def run_isolation_check(run: RecordedRun, name: str) -> CheckRecord:
    """Runs one of `ISOLATION_CHECKS` on the run's transactions, and returns its record.

    The check is undecided if the load has another pattern, or if no transactions overlapped.
    """
    rule = ISOLATION_CHECKS[name].by
    started = time.perf_counter()
    transactions = run.record.scenario_spec.load.transactions
    if transactions is None or transactions.pattern != rule.pattern:
        message = f"this load cannot show it: write load.transactions.pattern: {rule.pattern}"
        return make_unknown(name, message, exercised=False)
    groups = group_transactions(run.operations)
    outcome = rule.run(groups)
    outcome = outcome._replace(figures=(*outcome.figures, *build_abort_figures(groups)))
    if not outcome.checked:
        outcome = outcome._replace(undecided=NO_OVERLAP)
    proof = outcome.violation.proof if outcome.violation else ()
    evidence = _build_evidence(
        rule, [step for step in proof[: len(rule.edges)] if isinstance(step, Operation)]
    )
    return convert_outcome_to_record(
        ISOLATION_CHECKS[name], outcome, (time.perf_counter() - started) * 1000, "operation", evidence
    )
