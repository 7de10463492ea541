"""Looks up the declaration of any check, the judge's or a system's, to get its question and phrases."""

from collections.abc import Mapping
from typing import Any, Final

from faultlab.contract.run import CheckRecord
from faultlab_operator.judge.checks.general import CHECKS
from faultlab_operator.judge.invariants import INVARIANTS
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.checks import Check, Measure, make_default_phrases


def _collect_system_measures() -> dict[str, Check[Measure]]:
    """Returns the checks of all kinds of system that a `Measure` decides, by name."""
    measures: dict[str, Check[Measure]] = {}
    for system in SYSTEMS.values():
        measures.update(system.checks.decided_by(Measure))
    return measures


SYSTEM_MEASURES: Final[Mapping[str, Check[Measure]]] = _collect_system_measures()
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
    held, violated = make_default_phrases(name)
    return Check(name=name, question=f"Did {name} hold?", held=held, violated=violated, by=None)


def find_check_for_anomaly(anomaly: str) -> str:
    """Returns the name of the check whose violation is this anomaly, or else the anomaly's name."""
    checks = (*CHECKS.values(), *INVARIANTS.values())
    return next((check.name for check in checks if check.anomaly == anomaly), anomaly)


def explain_check(record: CheckRecord) -> str:
    """Returns the sentence to show beside a record's name: usually the question of its check."""
    return EXPECTED_ANOMALY if record.anomaly else get_declaration(record.check or record.name).question
