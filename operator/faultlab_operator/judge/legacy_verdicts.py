"""Upgrades the verdicts of earlier releases.

Their records say only in their names and messages what they are about. No other module parses those.
"""

import re
from typing import Final

import msgspec

from faultlab.contract.run import CheckRecord, VerdictDocument
from faultlab.contract.summary import Damage
from faultlab_operator.judge.check_registry import find_check_for_anomaly, get_declaration
from faultlab_operator.judge.retry_advice import make_retry_reason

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


def upgrade_verdict(verdict: VerdictDocument) -> VerdictDocument:
    """Fills in the fields that the verdict of an earlier release lacks.

    Returns a current verdict unchanged.
    """
    if verdict.timed_out_before_faults is msgspec.UNSET:
        verdict = _upgrade_retry_advice(verdict)
    if all(record.check for record in verdict.checks):
        return verdict
    return msgspec.structs.replace(verdict, checks=tuple(map(_upgrade_record, verdict.checks)))


def _upgrade_retry_advice(verdict: VerdictDocument) -> VerdictDocument:
    """Sets `timed_out_before_faults` if one of the reasons says that the run never started."""
    for timed_out in (False, True):
        if (
            make_retry_reason(verdict.scenario, verdict.namespace, timed_out=timed_out).text
            in verdict.reasons
        ):
            return msgspec.structs.replace(verdict, timed_out_before_faults=timed_out)
    return verdict


def _upgrade_record(record: CheckRecord) -> CheckRecord:
    """Fills in the fields that an old record lacks from its name and message. Leaves a new one as is."""
    if record.check:
        return record
    name = _NAME.fullmatch(record.name)
    if name is None:
        return msgspec.structs.replace(record, check=record.name)
    anomaly = name["what"] if name["anomaly"] else None
    check = find_check_for_anomaly(anomaly) if anomaly else name["what"]
    prevented = _PREVENTED.match(record.message) if anomaly else None
    violated = (record.result == "pass" and not prevented) if anomaly else record.result == "fail"
    return msgspec.structs.replace(
        record,
        check=check,
        anomaly=anomaly,
        part=name["part"],
        # A record about several components has a clause for each different result.
        exercised=not all(clause.endswith(_NOT_EXERCISED) for clause in record.message.split("; ")),
        prevented_by=prevented["settings"] if prevented else None,
        damage=Damage(1, "count", get_declaration(check).violated) if violated else None,
    )
