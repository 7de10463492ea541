"""Derives the summary's first sentences and its tone from a run's checks alone. Pure."""

from collections.abc import Iterable, Sequence

from faultlab.contract.lesson import Tone
from faultlab.contract.run import CheckRecord, Verdict
from faultlab_operator.common.formatting import join_names
from faultlab_operator.judge.declared import declaration
from faultlab_operator.judge.steady.catalog import AUDIT


def occurred(check: CheckRecord) -> bool:
    """Returns whether this is the record of an expected anomaly that the run has shown."""
    return check.anomaly is not None and check.result == "pass" and check.prevented_by is None


def failures(checks: Sequence[CheckRecord]) -> list[CheckRecord]:
    """Returns the failed checks. Audits come first, because the user wrote their messages."""
    failed = [check for check in checks if check.result == "fail"]
    return sorted(failed, key=lambda check: check.check != AUDIT.name)


def passed_audits(checks: Sequence[CheckRecord]) -> list[CheckRecord]:
    audits = (check for check in checks if check.check == AUDIT.name and check.anomaly is None)
    return [check for check in audits if check.result == "pass"]


def tone(verdict: Verdict, checks: Sequence[CheckRecord]) -> Tone:
    if verdict != "Pass":
        return "broken" if verdict == "Fail" else "unproven"
    if any(occurred(check) for check in checks):
        return "shown"
    return "prevented" if any(check.prevented_by for check in checks) else "held"


def happened(verdict: Verdict, checks: Sequence[CheckRecord]) -> str:
    """Returns one sentence for each kind of result in the run, beginning with the deciding one."""
    shown = [_violated(check) for check in checks if occurred(check)]
    failed = [_unexpected(check) for check in failures(checks)]
    if verdict == "Inconclusive":
        return _join("This run proves nothing either way.", _sentence("Seen all the same", shown))
    if verdict == "Fail":
        unmet = _sentence("Not as expected", failed) or "An expectation was not met."
        return _join(unmet, _sentence("Shown, as intended", shown))
    if shown or any(check.prevented_by for check in checks):
        audits = _sentence("As expected", map(_held, passed_audits(checks)))
        return _join(_sentence("Shown, as intended", shown), *_preventions(checks), audits)
    held = [_held(check) for check in checks if _is_worth_saying(check, checks)]
    return _sentence("As expected", held) or "All expectations were met."


def _preventions(checks: Sequence[CheckRecord]) -> list[str]:
    by_settings: dict[str, list[str]] = {}
    for check in checks:
        if check.prevented_by is not None:
            by_settings.setdefault(check.prevented_by, []).append(_held(check))
    return [_sentence(f"Prevented by {settings}", clauses) for settings, clauses in by_settings.items()]


def _is_worth_saying(check: CheckRecord, checks: Sequence[CheckRecord]) -> bool:
    """Returns whether a passing check belongs in the summary.

    Invariants are checked in every run, so they are mentioned only if nothing else was expected.
    """
    return not declaration(check.check).invariant or all(
        declaration(other.check).invariant for other in checks
    )


def _unexpected(check: CheckRecord) -> str:
    if check.anomaly is None:
        return _violated(check)
    return f"{_held(check)}, although the scenario is meant to show the opposite"


def _violated(check: CheckRecord) -> str:
    return check.damage.clause if check.damage is not None else declaration(check.check).violated


def _held(check: CheckRecord) -> str:
    if check.held:
        return check.held
    clause = declaration(check.check).held
    return f"for {check.part}, {clause}" if check.part else clause


def _sentence(opening: str, clauses: Iterable[str]) -> str:
    """Returns `opening: a, b and c.` for the distinct clauses, or an empty string if there are none."""
    distinct = list(dict.fromkeys(clauses))
    if not distinct:
        return ""
    # Clauses that contain a comma or an "and" themselves need semicolons between them.
    is_plain = not any(", " in clause or "; " in clause or " and " in clause for clause in distinct)
    return f"{opening}: {join_names(distinct) if is_plain else '; '.join(distinct)}."


def _join(*sentences: str) -> str:
    return " ".join(filter(None, sentences))
