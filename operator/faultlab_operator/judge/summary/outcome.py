"""Derives the summary's first sentences and its tone from a run's checks alone. Pure."""

from collections.abc import Iterable, Sequence

from faultlab.contract.run import CheckRecord, Verdict
from faultlab.contract.summary import Tone
from faultlab.text import join_names
from faultlab_operator.judge.check_registry import get_declaration
from faultlab_operator.judge.steady.catalog import AUDIT


def is_demonstrated_anomaly(check: CheckRecord) -> bool:
    """Returns whether this is the record of an expected anomaly that the run has shown."""
    return check.anomaly is not None and check.result == "pass" and check.prevented_by is None


def select_failures(checks: Sequence[CheckRecord]) -> list[CheckRecord]:
    """Returns the failed checks. Audits come first, because the user wrote their messages."""
    failed = [check for check in checks if check.result == "fail"]
    return sorted(failed, key=lambda check: check.check != AUDIT.name)


def select_passed_audits(checks: Sequence[CheckRecord]) -> list[CheckRecord]:
    """Returns the audits that passed, except for those that were expected to show an anomaly."""
    audits = (check for check in checks if check.check == AUDIT.name and check.anomaly is None)
    return [check for check in audits if check.result == "pass"]


def choose_tone(verdict: Verdict, checks: Sequence[CheckRecord]) -> Tone:
    """Returns `broken` for Fail and `unproven` for Inconclusive.

    A Pass is `shown` or `prevented` if an anomaly was demonstrated or prevented, and otherwise `held`.
    """
    if verdict != "Pass":
        return "broken" if verdict == "Fail" else "unproven"
    if any(is_demonstrated_anomaly(check) for check in checks):
        return "shown"
    return "prevented" if any(check.prevented_by for check in checks) else "held"


def describe_outcome(verdict: Verdict, checks: Sequence[CheckRecord]) -> str:
    """Returns one sentence for each kind of result in the run, beginning with the deciding one."""
    shown = [_describe_violation(check) for check in checks if is_demonstrated_anomaly(check)]
    failed = [_describe_unexpected(check) for check in select_failures(checks)]
    if verdict == "Inconclusive":
        return _join("This run proves nothing either way.", _format_sentence("Observed anyway", shown))
    if verdict == "Fail":
        unmet = _format_sentence("Not as expected", failed) or "An expectation was not met."
        return _join(unmet, _format_sentence("Shown, as intended", shown))
    if shown or any(check.prevented_by for check in checks):
        audits = _format_sentence("As expected", map(_describe_success, select_passed_audits(checks)))
        return _join(_format_sentence("Shown, as intended", shown), *_describe_preventions(checks), audits)
    held = [_describe_success(check) for check in checks if _is_worth_saying(check, checks)]
    return _format_sentence("As expected", held) or "All expectations were met."


def _describe_preventions(checks: Sequence[CheckRecord]) -> list[str]:
    """Returns a sentence for each group of settings under which an expected anomaly did not occur."""
    by_opening: dict[str, list[str]] = {}
    for check in checks:
        if check.prevented_by is not None:
            by_opening.setdefault(f"Prevented by {check.prevented_by}", []).append(_describe_success(check))
    return [_format_sentence(opening, clauses) for opening, clauses in by_opening.items()]


def _is_worth_saying(check: CheckRecord, checks: Sequence[CheckRecord]) -> bool:
    """Returns whether a passing check belongs in the summary.

    Invariants are checked in every run, so they are mentioned only if nothing else was expected.
    """
    return not get_declaration(check.check).invariant or all(
        get_declaration(other.check).invariant for other in checks
    )


def _describe_unexpected(check: CheckRecord) -> str:
    """Returns a clause for a failed check: its violation, or that its expected anomaly did not occur."""
    if check.anomaly is None:
        return _describe_violation(check)
    return f"{_describe_success(check)}, although the scenario is meant to show the opposite"


def _describe_violation(check: CheckRecord) -> str:
    """Returns the clause of the check's damage, or else the check's declared wording for a violation."""
    return check.damage.clause if check.damage is not None else get_declaration(check.check).violated


def _describe_success(check: CheckRecord) -> str:
    """Returns the clause that says what held: the record's own, or else the check's declared wording."""
    if check.held:
        return check.held
    clause = get_declaration(check.check).held
    return f"for {check.part}, {clause}" if check.part else clause


def _format_sentence(opening: str, clauses: Iterable[str]) -> str:
    """Returns `opening: a, b and c.` for the distinct clauses, or an empty string if there are none."""
    distinct = list(dict.fromkeys(clauses))
    if not distinct:
        return ""
    # Clauses that contain a comma or an "and" themselves need semicolons between them.
    is_plain = not any(", " in clause or "; " in clause or " and " in clause for clause in distinct)
    return f"{opening}: {join_names(distinct) if is_plain else '; '.join(distinct)}."


def _join(*sentences: str) -> str:
    """Joins the non-empty sentences with spaces."""
    return " ".join(filter(None, sentences))
