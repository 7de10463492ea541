"""Counts the anomalies of isolation that a load's `transactions.pattern` provokes, in its story's words.

A check holds only if transactions overlapped in the way that its anomaly needs. Pure.
"""

import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain, combinations
from typing import Any, Final, NamedTuple

from faultlab.checker.consistency.steps import describe
from faultlab.contract.lesson import Damage, Figure
from faultlab.contract.load import ABORTS, ENTRY_DOLLARS, LIST_APPEND, Pattern, is_long_fork
from faultlab.contract.run import CheckRecord
from faultlab.history.operations import Operation
from faultlab_operator.common.formatting import dollars, seconds
from faultlab_operator.judge.checks.of_systems import INCOMPLETE
from faultlab_operator.judge.checks.outcomes import as_record
from faultlab_operator.judge.linearizability import as_evidence
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.systems.checks import Check, CheckOutcome, Violation
from faultlab_operator.systems.damage import counted_damage, onsets

NO_OVERLAP: Final = (
    "no transactions overlapped as an anomaly needs: raise transactions.pause, or lower keys.count"
)

Group = Sequence[Operation]
"""The transactions on one group of lists that committed or were aborted for a conflict, by start."""


class OfPattern(NamedTuple):
    """Decides a check by the transactions of one pattern."""

    pattern: Pattern
    run: Callable[[Sequence[Group]], CheckOutcome]
    cycle: str
    """The name of the cycle through the transactions of a proof."""
    edges: tuple[tuple[str, str], ...]
    """Why each has to precede the next, and the last the first: a kind and a reason."""


_OVERWRITTEN: Final = ("rw", "it read the account without the other's deposit, so it has to come first")
_HALF_MISSED: Final = ("rw", "it missed one half of the transfer, so it has to come first")
_HALF_SEEN: Final = ("wr", "the audit saw its other half, so it has to come first")
_STILL_ON_CALL: Final = ("rw", "it read that the other doctor was on call, so it has to come first")
_APPEND_SEEN: Final = ("wr", "the next one read its append, so it has to come first")
_APPEND_MISSED: Final = ("rw", "it missed the next one's append, so it has to come first")


def _steps(transaction: Operation, f: str) -> list[Any]:
    """The values of a committed transaction's reads or appends."""
    return [value for step, _, value in transaction.result or () if step == f]


def _overlapping(group: Group) -> Iterator[tuple[Operation, Operation]]:
    running: list[Operation] = []
    for later in group:
        running = [each for each in running if (each.end or 0) > later.start]
        yield from ((earlier, later) for earlier in running)
        running.append(later)


def at_risk(groups: Iterable[Group], writers: int) -> int:
    """Counts the transactions in overlapping pairs of which so many may write."""
    pairs = (pair for group in groups for pair in _overlapping(group))
    return len({each.index for pair in pairs if sum(op.is_write for op in pair) == writers for each in pair})


def _overwritten(group: Group) -> list[Operation]:
    """The deposits that an account lacks in the end, also those that were built on an overwritten one."""
    deposits = [each for each in group if _steps(each, "append")]
    last_end = max(each.end or 0 for each in deposits)
    reads = [each for each in group if each.outcome == "ok" and not each.is_write and each.start > last_end]
    if reads:
        kept = set(_steps(reads[-1], "r")[0])
    else:
        # Without a final read, assume that the version with the most deposits survived.
        versions = [{*_steps(each, "r")[0], *_steps(each, "append")} for each in deposits]
        kept = max(versions, key=len)
    return [each for each in deposits if _steps(each, "append")[0] not in kept]


def _lost_updates(groups: Sequence[Group]) -> CheckOutcome:
    """Of the deposits that read the same list and wrote it back, the account can keep only one."""
    rivals: dict[tuple[str | None, tuple[str, ...]], list[Operation]] = defaultdict(list)
    for deposit in (each for group in groups for each in group if _steps(each, "append")):
        rivals[deposit.key, tuple(_steps(deposit, "r")[0])].append(deposit)
    clashes = sorted((some for some in rivals.values() if len(some) > 1), key=lambda some: some[1].start)
    contested = {some[0].key for some in clashes}
    lost = [deposit for group in groups if group[0].key in contested for deposit in _overwritten(group)]
    amount = len(lost) * ENTRY_DOLLARS
    figures = (Figure("moneyVanished", "Money that vanished", amount, "dollars", harm=True),)
    if not clashes:
        return CheckOutcome(at_risk(groups, writers=2), figures=figures)
    first, second, *_ = clashes[0]
    message = (
        f"at {seconds(second.start)} two deposits both read a balance of "
        f"{dollars(len(_steps(first, 'r')[0]) * ENTRY_DOLLARS)} in {first.key}, each wrote it back with "
        f"{dollars(ENTRY_DOLLARS)} more, and both committed"
    )
    clause = f"{dollars(amount)} vanished when deposits overwrote each other"
    damage = Damage(amount, "dollars", clause, onsets(each.start for each in lost))
    return CheckOutcome(at_risk(groups, writers=2), Violation(message, (first, second), damage), figures)


def _read_skews(groups: Sequence[Group]) -> CheckOutcome:
    """Every transfer adds one debit and one credit, so an audit must find as many of each."""
    audits = [each for group in groups for each in group if not each.is_write and each.outcome == "ok"]
    skewed = [audit for audit in audits if len({len(entries) for entries in _steps(audit, "r")}) > 1]
    figures = (Figure("auditsWrong", "Audits that did not add up", len(skewed), harm=True),)
    if not skewed:
        return CheckOutcome(at_risk(groups, writers=1), figures=figures)
    audit = min(skewed, key=lambda each: each.start)
    debits, credited = _steps(audit, "r")
    halves = {*debits[len(credited) :], *credited[len(debits) :]}
    transfers = (each for group in groups for each in group if halves.intersection(_steps(each, "append")))
    message = (
        f"at {seconds(audit.start)} an audit of {audit.key} found {dollars(len(debits) * ENTRY_DOLLARS)} "
        f"taken from one account, and {dollars(len(credited) * ENTRY_DOLLARS)} paid into the other"
    )
    saw = "saw a transfer half done"
    damage = counted_damage(len(skewed), f"audit {saw}", f"audits {saw}", (each.start for each in skewed))
    return CheckOutcome(at_risk(groups, writers=1), Violation(message, (audit, *transfers), damage), figures)


def _write_skews(groups: Sequence[Group]) -> CheckOutcome:
    """A doctor leaves only after reading that nobody has, so at most one of them may."""
    shifts = []
    for group in groups:
        leaves = {each.result[-1][1]: each for each in group if _steps(each, "append")}
        if len(leaves) > 1:
            shifts.append(list(leaves.values()))
    figures = (Figure("shiftsUncovered", "Shifts without a doctor", len(shifts), harm=True),)
    if not shifts:
        return CheckOutcome(at_risk(groups, writers=2), figures=figures)
    first, second = shifts[0]
    message = (
        f"at {seconds(second.start)} Alice and Bob each read that the other was on call in {first.key}, "
        "each went off call, and both committed"
    )
    left = "left without a doctor on call"
    starts_ns = (shift[1].start for shift in shifts)
    damage = counted_damage(len(shifts), f"shift was {left}", f"shifts were {left}", starts_ns)
    return CheckOutcome(at_risk(groups, writers=2), Violation(message, (first, second), damage), figures)


def _long_forks(groups: Sequence[Group]) -> CheckOutcome:
    """Compares every two different snapshots of a group."""
    forks: list[tuple[Operation, ...]] = []
    checked = 0
    for group in groups:
        writers = {entry: each for each in group for entry in _steps(each, "append")}
        snapshots: dict[frozenset[str], Operation] = {}
        for read in (each for each in group if not each.is_write and each.outcome == "ok"):
            snapshots.setdefault(frozenset(chain(*_steps(read, "r"))), read)
        checked += len(snapshots) if len(snapshots) > 1 and at_risk([group], writers=2) else 0
        for (one, first), (other, second) in combinations(snapshots.items(), 2):
            if is_long_fork(one, other):
                proof = (writers.get(min(one - other)), first, writers.get(min(other - one)), second)
                forks.append(tuple(filter(None, proof)))
    figures = (Figure("longForks", "Pairs of snapshots that disagree", len(forks), harm=True),)
    if not forks:
        return CheckOutcome(checked, figures=figures)
    first, second = (each for each in forks[0] if not each.is_write)
    message = (
        f"at {seconds(second.start)} a reader at {first.last_member} saw one commit without another, and a "
        f"reader at {second.last_member} saw the other without the one"
    )
    how = "of snapshots disagreed on the order of two commits"
    damage = counted_damage(len(forks), f"pair {how}", f"pairs {how}", (fork[-1].start for fork in forks))
    return CheckOutcome(checked, Violation(message, forks[0], damage), figures)


ISOLATION: Final = {
    check.name: check
    for check in (
        Check(
            name="noLostUpdate",
            question="Did every deposit build on the one before it?",
            details="Needs a load with `transactions.pattern: deposits`.",
            held="no deposit overwrote another",
            violated="deposits overwrote each other",
            anomaly="lostUpdate",
            by=OfPattern("deposits", _lost_updates, "P4 (lost update)", (_OVERWRITTEN, _OVERWRITTEN)),
        ),
        Check(
            name="noReadSkew",
            question="Did every audit see each transfer whole or not at all?",
            details="Needs a load with `transactions.pattern: transfers`.",
            held="every audit added up",
            violated="audits saw a transfer half done",
            anomaly="readSkew",
            by=OfPattern("transfers", _read_skews, "G-single (read skew)", (_HALF_MISSED, _HALF_SEEN)),
        ),
        Check(
            name="noWriteSkew",
            question="Did every shift keep a doctor on call?",
            details="Needs a load with `transactions.pattern: onCall`.",
            held="every shift kept a doctor on call",
            violated="both doctors went off call",
            anomaly="writeSkew",
            by=OfPattern("onCall", _write_skews, "G2-item (write skew)", (_STILL_ON_CALL, _STILL_ON_CALL)),
        ),
        Check(
            name="noLongFork",
            question="Did all readers see commits in one order?",
            details="Needs a load with `transactions.pattern: independent`.",
            held="all readers saw commits in one order",
            violated="readers disagreed on the order of commits",
            anomaly="longFork",
            by=OfPattern(
                "independent", _long_forks, "G-nonadjacent (long fork)", (_APPEND_SEEN, _APPEND_MISSED) * 2
            ),
        ),
    )
}


def groups_of(operations: Iterable[Operation]) -> list[Group]:
    groups: dict[str | None, list[Operation]] = defaultdict(list)
    for each in operations:
        if each.model == LIST_APPEND and (each.outcome == "ok" or each.error in ABORTS.values()):
            groups[each.key].append(each)
    return list(groups.values())


def aborted(groups: Sequence[Group]) -> tuple[Figure, ...]:
    aborts = [each.outcome != "ok" for group in groups for each in group if each.is_write]
    label = "Writing transactions aborted"
    return (Figure("transactionsAborted", label, sum(aborts) / len(aborts), "share"),) if aborts else ()


def _evidence(by: OfPattern, proof: Sequence[Operation]) -> dict[str, Any]:
    """Has no cycle if a transaction is missing from the proof, because its outcome is unknown."""
    ring = zip(proof, (*proof[1:], *proof[:1]), strict=True)
    pairs = zip(ring, by.edges, strict=True) if len(proof) == len(by.edges) else ()
    return {
        "anomaly": by.cycle,
        "operations": [{**as_evidence(each), "label": describe(each)} for each in proof],
        "cycle": [
            {"before": before.index, "after": after.index, "kind": kind, "why": why}
            for (before, after), (kind, why) in pairs
        ],
        "premises": [],
    }


def run_isolation_check(run: RecordedRun, gap_ns: int | None, name: str) -> CheckRecord:
    """Runs one of `ISOLATION`. From `gap_ns` on, operations may be missing."""
    by, started = ISOLATION[name].by, time.perf_counter()
    transactions = run.record.scenario_spec.load.transactions
    if transactions is None or transactions.pattern != by.pattern:
        message = f"this load cannot show it: write load.transactions.pattern: {by.pattern}"
        return CheckRecord(name, "unknown", 0, 0.0, message, exercised=False)
    groups = groups_of(run.operations)
    outcome = by.run(groups)
    outcome = outcome._replace(figures=(*outcome.figures, *aborted(groups)))
    if gap_ns is not None:
        outcome = outcome._replace(undecided=INCOMPLETE)
    elif not outcome.checked:
        outcome = outcome._replace(undecided=NO_OVERLAP)
    proof = outcome.violation.proof if outcome.violation else ()
    evidence = _evidence(by, [each for each in proof[: len(by.edges)] if isinstance(each, Operation)])
    return as_record(name, outcome, (time.perf_counter() - started) * 1000, "operation", evidence)
