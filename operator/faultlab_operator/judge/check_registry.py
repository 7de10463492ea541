"""Looks up the declaration of any check, the judge's or a system's, to get its question and phrases."""

from collections.abc import Collection, Mapping
from typing import Any, Final

from faultlab.contract.run import CheckRecord
from faultlab_operator.faults import FAULTS
from faultlab_operator.judge.checks.general import CHECKS
from faultlab_operator.judge.invariants import INVARIANTS, collect_system_checks
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems.checks import Check, Measure

SYSTEM_MEASURES: Final[Mapping[str, Check[Measure]]] = collect_system_checks(Measure)
"""The measures of all system kinds, by name."""
ANOMALIES: Final[Mapping[str, str]] = {check.anomaly: name for name, check in CHECKS.items() if check.anomaly}
"""Maps each anomaly of `CHECKS` to the check that finds it."""
EXPECTED_ANOMALY: Final = "An anomaly that this scenario expects to find."


def get_declaration(check_name: str) -> Check[Any]:
    """Returns the declaration of the check that a `CheckRecord.check` names.

    A stored verdict may name a check that this installation lacks. Such a check gets a generic declaration.
    """
    check = CHECKS.get(check_name) or INVARIANTS.get(check_name) or SYSTEM_MEASURES.get(check_name)
    if check is not None:
        return check
    name = check_name or "a check"
    return Check(
        name=name, question=f"Did {name} hold?", held=f"{name} held", violated=f"{name} was violated", by=None
    )


def find_check_for_anomaly(anomaly: str) -> str:
    """Returns the name of the check whose violation is this anomaly, or else the anomaly's name."""
    checks = (*CHECKS.values(), *INVARIANTS.values())
    return next((check.name for check in checks if check.anomaly == anomaly), anomaly)


def get_check_name(entry: ExpectEntry) -> str:
    """Returns the name of the entry's check, or of the check that finds the entry's anomaly."""
    return find_check_for_anomaly(entry.anomaly) if entry.anomaly else str(entry.check)


def list_default_checks(fault_kinds: Collection[str]) -> list[str]:
    """Returns the names of the checks that a search expects of any service under these kinds of fault."""
    moves_clocks = any(FAULTS[kind].moves_clocks for kind in fault_kinds)
    return [
        check.name
        for check in CHECKS.values()
        if check.is_default and not (check.needs_true_clocks and moves_clocks)
    ]


def explain_check(record: CheckRecord) -> str:
    """Returns the sentence to show beside a record's name: usually the question of its check."""
    return EXPECTED_ANOMALY if record.anomaly else get_declaration(record.check).question
