"""Runs the checks that systems define over the clients' operations."""

import time
from collections.abc import Sequence

from faultlab.contract.run import CheckRecord
from faultlab.history.events import HistoryError
from faultlab.history.operations import Operation
from faultlab_operator.judge.checks.outcomes import convert_outcome_to_record
from faultlab_operator.judge.invariants import iter_system_runs
from faultlab_operator.judge.linearizability import MAX_EVIDENCE, serialize_operation
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.windows import FaultWindow
from faultlab_operator.systems.checks import OfHistory, to_check_outcome

INCOMPLETE_HISTORY = "operations may be missing from the history, so it proves nothing"


def run_system_check(
    run: RecordedRun, faults: Sequence[FaultWindow], gap_ns: int | None, name: str
) -> CheckRecord:
    """Runs the check `name` of the system under load, and returns its record.

    The result is `unknown` if the system lacks the check, if the history is malformed, or if there is a
    `gap_ns`, from which operations may be missing.
    """
    if gap_ns is not None:
        return CheckRecord(name, "unknown", 0, 0.0, INCOMPLETE_HISTORY)
    try:
        run.require_well_formed()
    except HistoryError as error:
        return CheckRecord(name, "unknown", 0, 0.0, f"the history is not well formed: {error}")
    for system_name, system, system_run in iter_system_runs(run, faults):
        check = system.checks.decided_by(OfHistory).get(name)
        if check is None or run.record.system_under_load not in ("", system_name):
            continue
        started = time.perf_counter()
        outcome = to_check_outcome(check.by.run(system_run))
        elapsed_ms = (time.perf_counter() - started) * 1000
        proof = outcome.violation.proof if outcome.violation else ()
        operations = [
            serialize_operation(step) for step in proof[:MAX_EVIDENCE] if isinstance(step, Operation)
        ]
        evidence = {"operations": operations, "count": len(proof)}
        return convert_outcome_to_record(check, outcome, elapsed_ms, "operation", evidence)
    return CheckRecord(name, "unknown", 0, 0.0, "the system under load does not have this check")
