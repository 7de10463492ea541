"""Runs the checks that systems define over the clients' operations."""

import time

from faultlab.contract.run import CheckRecord
from faultlab.history.operations import Operation
from faultlab_operator.judge.checks.context import CheckContext
from faultlab_operator.judge.checks.outcomes import convert_outcome_to_record, make_unknown
from faultlab_operator.judge.linearizability import MAX_EVIDENCE, serialize_operation
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems.checks import OfHistory


def run_system_check(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Runs the entry's check, which the system under load declares, and returns its record.

    The result is `unknown` if the system lacks the check. Raises HistoryError if the history is malformed.
    """
    name = str(entry.check)
    measured = findings.measured
    measured.run.require_well_formed()
    for system_name, system, system_run in measured.systems:
        check = system.checks.decided_by(OfHistory).get(name)
        if check is None or measured.record.system_under_load not in ("", system_name):
            continue
        started = time.perf_counter()
        outcome = check.by.run(system_run)
        elapsed_ms = (time.perf_counter() - started) * 1000
        proof = outcome.violation.proof if outcome.violation else ()
        operations = [
            serialize_operation(step) for step in proof[:MAX_EVIDENCE] if isinstance(step, Operation)
        ]
        evidence = {"operations": operations, "count": len(proof)}
        return convert_outcome_to_record(check, outcome, elapsed_ms, "operation", evidence)
    return make_unknown(name, "the system under load does not have this check")
