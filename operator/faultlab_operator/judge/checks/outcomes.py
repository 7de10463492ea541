"""Builds the records of checks, and their evidence."""

from collections.abc import Sequence
from typing import Any, Final

from faultlab.contract.run import CheckRecord
from faultlab.history.gaps import TimedGap, explain_undecided
from faultlab.text import format_count
from faultlab_operator.systems.checks import Check, CheckOutcome

INCOMPLETE_HISTORY: Final = "operations may be missing from the history, so it proves nothing"
_NOTHING_CHECKED: Final = {
    "event": "no member reported an event to compare",
    "operation": "no operation could have violated it",
}


def make_unknown(
    name: str, message: str, *, exercised: bool = True, busy_machine: bool = False
) -> CheckRecord:
    """Returns the record of a check that could not be decided. `message` says why."""
    return CheckRecord(name, "unknown", 0, 0.0, message, exercised=exercised, busy_machine=busy_machine)


def make_unknown_for_gap(record: CheckRecord, gaps: Sequence[TimedGap]) -> CheckRecord:
    """Returns the record of a check whose result the gaps could change."""
    return CheckRecord(record.name, "unknown", record.operations, record.time_ms, explain_undecided(gaps))


def convert_outcome_to_record(
    check: Check[Any], outcome: CheckOutcome, elapsed_ms: float, noun: str, evidence: Any
) -> CheckRecord:
    """Converts a check's outcome into its record.

    `noun` is what the check examined: "event" or "operation". `evidence` is the serialized proof of a
    violation.
    """
    name = check.name
    checked = outcome.checked
    violation = outcome.violation
    figures = outcome.figures
    if violation is not None:
        message = violation.message
        damage = violation.damage
        return CheckRecord(
            name, "fail", checked, elapsed_ms, message, evidence, damage=damage, figures=figures
        )
    if outcome.undecided:
        return CheckRecord(name, "unknown", checked, elapsed_ms, outcome.undecided, figures=figures)
    if not checked:
        return CheckRecord(
            name, "unknown", 0, elapsed_ms, _NOTHING_CHECKED[noun], exercised=False, figures=figures
        )
    message = f"{check.held} ({format_count(checked, noun)} checked)"
    return CheckRecord(name, "pass", checked, elapsed_ms, message, figures=figures)
