"""Checks a run's transactions on lists against an isolation level."""

import time
from collections.abc import Sequence
from typing import Final

import msgspec

from faultlab.checker.isolation import LEVELS, as_dependencies, check_isolation, explain
from faultlab.checker.isolation.levels import Rule
from faultlab.contract.load import LIST_APPEND
from faultlab.contract.run import CheckRecord
from faultlab.history.operations import Operation
from faultlab_operator.judge.checks.isolation import (
    NO_OVERLAP,
    build_abort_figures,
    count_at_risk,
    group_transactions,
)
from faultlab_operator.judge.checks.outcomes import INCOMPLETE_HISTORY, make_unknown
from faultlab_operator.judge.linearizability import build_cycle_evidence
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.systems.checks import Check
from faultlab_operator.systems.damage import counted_damage

_SHARE_OF_TIME: Final = 0.5

_LEVEL_TITLES: Final = {
    "snapshotIsolation": "snapshot isolation",
    "serializable": "serializability",
    "strictSerializable": "strict serializability",
    "readUncommitted": "read uncommitted",
    "strongSessionReadUncommitted": "strong session read uncommitted",
    "strongSessionReadCommitted": "strong session read committed",
    "strongSessionSnapshotIsolation": "strong session snapshot isolation",
    "strongSessionSerializable": "strong session serializability",
    "strongReadUncommitted": "strong read uncommitted",
    "strongReadCommitted": "strong read committed",
    "strongSnapshotIsolation": "strong snapshot isolation",
}
"""Each level's name in a sentence, by the check's name.

Plain `readCommitted` is a consistency model instead.
"""
CHECKED_LEVELS: Final = {
    name: LEVELS.get(name) or LEVELS[title.replace(" ", "-")] for name, title in _LEVEL_TITLES.items()
}

LEVEL_CHECKS: Final = {
    name: Check(
        name=name,
        question=CHECKED_LEVELS[name].question,
        details="Needs a load with `transactions`, or the workload `list-append`.",
        held=f"the transactions met {title}",
        violated=f"the transactions broke {title}",
        anomaly=f"{name}Violated",
        workloads=("list-append",),
        by=title,
    )
    for name, title in _LEVEL_TITLES.items()
}
"""The checks of isolation levels, by name. Their `by` is the level's name in a sentence."""


def _to_elle_transactions(operations: Sequence[Operation]) -> list[Operation]:
    """Returns the transactions on lists in Elle's format.

    A read without a response is left out: the load invokes reads without their steps, so it says nothing.
    """
    return [
        msgspec.structs.replace(op, f="txn", key=None, value=op.value or op.result)
        for op in operations
        if op.model == LIST_APPEND and (op.value or op.result)
    ]


def _has_write(transaction: Operation) -> bool:
    return any(step[0] != "r" for step in transaction.value)


def _explain_blind_spot(transactions: Sequence[Operation], level: str) -> str:
    """Returns why the next weaker level would have run these transactions as well, or ""."""
    writers = [transaction.value for transaction in transactions if _has_write(transaction)]
    if CHECKED_LEVELS[level].rule < Rule.SNAPSHOT:
        return ""
    if CHECKED_LEVELS[level].rule == Rule.SNAPSHOT:
        if any(len(steps) > 1 for steps in writers) or len({op.last_member for op in transactions}) > 1:
            return ""
        return "on one server, transactions of one statement cannot tell this level from read committed"
    for steps in writers:
        if {key for f, key, _ in steps if f == "r"} - {key for f, key, _ in steps if f != "r"}:
            return ""
    return "no transaction read one list and wrote only others, so none could show a write skew"


def run_level_check(run: RecordedRun, deadline: float, name: str) -> CheckRecord:
    """Checks the run's transactions against the isolation level `name`.

    `deadline` is a value of `time.monotonic()`. Raises HistoryError if the history is malformed.
    """
    transactions = _to_elle_transactions(run.operations)
    if not transactions:
        message = "the load ran no transactions on lists: write load.transactions"
        return make_unknown(name, message, exercised=False)
    if not run.record.history_complete:
        return make_unknown(name, INCOMPLETE_HISTORY)
    run.require_well_formed()
    limit_s = max(1.0, _SHARE_OF_TIME * (deadline - time.monotonic()))
    outcome = check_isolation(transactions, CHECKED_LEVELS[name].name, time_limit_s=limit_s)
    groups = group_transactions(run.operations)
    # The errors of a user's own client do not tell a conflict from any other refusal.
    figures = () if run.record.workload else build_abort_figures(groups)
    record = CheckRecord(
        name, "unknown", outcome.operations, outcome.elapsed_ms, outcome.message, figures=figures
    )
    if outcome.result == "unknown":
        return record
    if outcome.result == "valid":
        # A scenario that expects the anomaly has shown it with this load, under other settings.
        is_expected_to_hold = any(entry.check == name for entry in run.record.scenario_spec.expect)
        if is_expected_to_hold and (blind := _explain_blind_spot(transactions, name)):
            message = f"{blind}: write load.transactions.pattern: random"
            return msgspec.structs.replace(record, message=message, exercised=False)
        if count_at_risk(groups, writers=1) or count_at_risk(groups, writers=2):
            return msgspec.structs.replace(record, result="pass")
        return msgspec.structs.replace(record, message=NO_OVERLAP, exercised=False)
    forbidden = [
        candidate for candidate in outcome.anomalies if CHECKED_LEVELS[name].includes(LEVELS[candidate.level])
    ]
    anomaly = next((candidate for candidate in forbidden if candidate.cycle), forbidden[0])
    evidence = build_cycle_evidence(anomaly.title, anomaly.transactions, as_dependencies(anomaly))
    clause = f"case of {anomaly.title} broke {LEVEL_CHECKS[name].by}"
    onset_ns = max((op.start for op in anomaly.transactions), default=None)
    damage = counted_damage(1, clause, clause, [onset_ns], at_least=True)
    return msgspec.structs.replace(
        record, result="fail", message=explain(anomaly), evidence=evidence, damage=damage
    )
