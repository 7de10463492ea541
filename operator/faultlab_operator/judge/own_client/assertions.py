"""Turns the failed assertions of a user's own client into checks, which count as audits. Pure."""

from collections import defaultdict
from collections.abc import Sequence
from itertools import islice
from typing import Final

from msgspec.structs import replace

from faultlab.contract.own_client import FailedAssertion
from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage
from faultlab_operator.common.formatting import format_history_time, format_times
from faultlab_operator.judge.checks.outcomes import make_unknown
from faultlab_operator.judge.linearizability import serialize_operation
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.steady.catalog import AUDIT
from faultlab_operator.judge.steady.requests import make_one_line
from faultlab_operator.systems.damage import sample_onsets

MAX_ASSERTIONS: Final = 10
"""Only this many assertions are reported: those that failed first."""
MAX_OPERATIONS: Final = 10
"""The number of operations that are kept as evidence for each assertion."""


def check_client_assertions(run: RecordedRun) -> list[CheckRecord]:
    """Returns a check for each of up to MAX_ASSERTIONS assertions that failed in the user's own client.

    The checks are in the order of their first failures.
    """
    if not run.record.workload:
        return []
    by_location: defaultdict[str, list[tuple[int, FailedAssertion]]] = defaultdict(list)
    for time_ns, assertion in run.client_notes.assertions:
        by_location[assertion.place].append((time_ns, assertion))
    return [_build_check(run, failures) for failures in islice(by_location.values(), MAX_ASSERTIONS)]


def _build_check(run: RecordedRun, failures: Sequence[tuple[int, FailedAssertion]]) -> CheckRecord:
    """Returns the failed audit for one assertion's failures; unknown if the client lacked a file."""
    first_ns, first = failures[0]
    name = make_one_line(f"assert at {first.place}")
    clause = make_one_line(first.message).removesuffix(".")
    if run.client_notes.misses:
        message = f'it found "{clause}", but the client lacked a file that was not sent'
        return replace(make_unknown(name, message), check=AUDIT.name)

    count = format_times(len(failures))
    if any(assertion.is_last_recorded for _, assertion in run.client_notes.assertions):
        count = f"at least {count}"
    message = (
        f"{clause} (failed {count}, first in {make_one_line(first.method)} at "
        f"{format_history_time(first_ns)})"
    )

    errors = {assertion.error for _, assertion in failures}
    operations = (operation for operation in run.operations if operation.error in errors)
    serialized = [serialize_operation(operation) for operation in islice(operations, MAX_OPERATIONS)]
    evidence = {"operations": serialized, "count": len(failures)} if serialized else None
    # Damaged data fails an assertion from then on, so only the first failure points to a fault.
    damage = Damage(len(failures), "count", clause, sample_onsets([first_ns]))
    return CheckRecord(name, "fail", 0, 0.0, message, evidence, check=AUDIT.name, damage=damage)
