"""An expected anomaly that a changed setting kept from occurring is a result, not a failure."""

from collections.abc import Iterable
from typing import Final

import msgspec

from faultlab.contract.run import CheckRecord
from faultlab_operator.judge.invariants import INVARIANTS

PREVENTED: Final = "prevented by "
"""How the message of such a check begins."""
_BECAUSE: Final = " - "


def was_never_tested(found: CheckRecord) -> bool:
    """Whether an invariant is unknown only because nothing happened that could have violated it."""
    invariant = INVARIANTS.get(found.name.partition(" of ")[0])
    if invariant is None or not invariant.idle or found.result != "unknown":
        return False
    # A record about several parts has a clause for each different answer.
    return all(clause.endswith(invariant.idle) for clause in found.message.split("; "))


def prevented(name: str, found: CheckRecord, settings: str) -> CheckRecord:
    """Returns the passing record of an anomaly that did not occur under these settings."""
    message = f"{PREVENTED}{settings}{_BECAUSE}{found.message}"
    return msgspec.structs.replace(found, name=name, result="pass", message=message)


def prevention_notes(checks: Iterable[CheckRecord]) -> list[str]:
    """Returns a sentence for each set of settings that prevented anomalies."""
    anomalies: dict[str, list[str]] = {}
    for check in checks:
        if check.message.startswith(PREVENTED):
            settings = check.message.removeprefix(PREVENTED).partition(_BECAUSE)[0]
            anomalies.setdefault(settings, []).append(check.name.removeprefix("anomaly "))
    return [
        f"Setting {settings} prevented what this scenario usually shows: {', '.join(names)}."
        for settings, names in anomalies.items()
    ]
