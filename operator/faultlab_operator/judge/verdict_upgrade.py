"""Upgrades a `verdict.json` of format 0.

The oldest say only in their checks' names and messages what those are about, and have no summary. Their
missing words come from the judge's declarations.
"""

import re
from typing import Any, Final

import msgspec
from msgspec.structs import replace

from faultlab.contract.run import RUN_FORMAT, CheckRecord, VerdictDocument
from faultlab.contract.summary import Damage, Summary
from faultlab_operator.judge.check_registry import find_check_for_anomaly, get_declaration
from faultlab_operator.judge.doubts import INTERRUPTED
from faultlab_operator.judge.retry_advice import make_retry_reason
from faultlab_operator.judge.summary.outcome import choose_tone, describe_outcome

_NAME: Final = re.compile(
    r"(?P<anomaly>anomaly )?(?P<what>\S+)(?: of (?P<part>.+?))?(?: during \S+)?", re.DOTALL
)
_PREVENTED: Final = re.compile(r"prevented by (?P<settings>.*?) - ", re.DOTALL)
_NOT_EXERCISED: Final = (
    "no operation could have violated it",
    "no member reported an event to compare",
    "nobody wrote after a later holder had entered, so there was nothing to refuse",
    "no client read the final data",
)


def upgrade_verdict(fields: dict[str, Any]) -> VerdictDocument:
    """Converts a stored verdict, and derives the fields that it lacks from the others.

    Raises msgspec.ValidationError if it is not a verdict.
    """
    summary = fields.get("lesson")
    placeholder = {"title": "", "tone": "held", "happened": ""}
    verdict = msgspec.convert(
        fields | {"format": RUN_FORMAT, "lesson": summary or placeholder}, VerdictDocument
    )
    verdict = replace(verdict, checks=tuple(map(_upgrade_record, verdict.checks)))
    if verdict.timed_out_before_faults is msgspec.UNSET:
        verdict = _upgrade_retry_advice(verdict)
    is_decided = all(check.result != "unknown" for check in verdict.checks)
    if verdict.verdict == "Inconclusive" and is_decided and not verdict.doubts:
        # Its doubts had no names. This one has the least specific remedy.
        verdict = replace(verdict, doubts=(INTERRUPTED.name,))
    return verdict if summary else replace(verdict, lesson=_derive_summary(verdict))


def _derive_summary(verdict: VerdictDocument) -> Summary:
    """Returns a summary from the verdict's checks and its first sentences."""
    title = verdict.settings.get("title") if isinstance(verdict.settings, dict) else None
    return Summary(
        title=title or verdict.scenario,
        tone=choose_tone(verdict.verdict, verdict.checks),
        happened=describe_outcome(verdict.verdict, verdict.checks),
        # The first release wrote no headline either.
        remarks=verdict.headline or verdict.story[len(verdict.notes) :][:2],
    )


def _upgrade_retry_advice(verdict: VerdictDocument) -> VerdictDocument:
    """Sets `timed_out_before_faults` if one of the reasons says that the run never started."""
    for timed_out in (False, True):
        if (
            make_retry_reason(verdict.scenario, verdict.namespace, timed_out=timed_out).text
            in verdict.reasons
        ):
            return replace(verdict, timed_out_before_faults=timed_out)
    return verdict


def _upgrade_record(record: CheckRecord) -> CheckRecord:
    """Fills in the fields that an old record lacks from its name and message. Leaves a new one as is."""
    match record.evidence:
        case {"stale": [first, *_]}:  # Only the first reads were kept.
            record.evidence.setdefault("stalest", first)
    if record.check:
        return record
    name = _NAME.fullmatch(record.name)
    if name is None:
        return replace(record, check=record.name)
    anomaly = name["what"] if name["anomaly"] else None
    check = find_check_for_anomaly(anomaly) if anomaly else name["what"]
    prevented = _PREVENTED.match(record.message) if anomaly else None
    violated = (record.result == "pass" and not prevented) if anomaly else record.result == "fail"
    return replace(
        record,
        check=check,
        anomaly=anomaly,
        part=name["part"],
        # A record about several components has a clause for each different result.
        exercised=not all(clause.endswith(_NOT_EXERCISED) for clause in record.message.split("; ")),
        prevented_by=prevented["settings"] if prevented else None,
        damage=Damage(1, "count", get_declaration(check).violated) if violated else None,
    )
