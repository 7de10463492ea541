"""Handles expected anomalies that a changed setting prevented. Those are a result, not a failure."""

from collections.abc import Iterable

import msgspec

from faultlab.contract.run import CheckRecord
from faultlab_operator.judge.invariants import INVARIANTS


def was_never_tested(record: CheckRecord) -> bool:
    """Returns whether an invariant is unknown only because nothing happened that could have violated it."""
    check = INVARIANTS.get(record.check)
    # Members that are merely silent do not show that: it takes their history too.
    if check is None or not check.by.idle or check.by.again is None:
        return False
    return record.result == "unknown" and not record.exercised


def mark_prevented(record: CheckRecord, settings: str) -> CheckRecord:
    """Returns the passing record of an anomaly that did not occur under these settings."""
    message = f"prevented by {settings} - {record.message}"
    return msgspec.structs.replace(record, result="pass", message=message, prevented_by=settings)


def build_prevention_notes(checks: Iterable[CheckRecord]) -> list[str]:
    """Returns a sentence for each set of settings under which expected anomalies did not occur."""
    anomalies: dict[str, list[str]] = {}
    for check in checks:
        if check.prevented_by:
            part = f" of {check.part}" if check.part else ""
            anomalies.setdefault(check.prevented_by, []).append(f"{check.anomaly}{part}")
    return [
        f"Setting {settings} prevented what this scenario usually shows: {', '.join(dict.fromkeys(names))}."
        for settings, names in anomalies.items()
    ]
