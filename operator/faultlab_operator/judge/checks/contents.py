"""The checks of what a set, a queue or a log returned. Pure."""

from typing import Final, NamedTuple

from faultlab.contract.run import CheckRecord
from faultlab.text import join_names
from faultlab_operator.judge.checks.context import CheckContext
from faultlab_operator.judge.checks.outcomes import (
    convert_outcome_to_record,
    make_unknown,
)
from faultlab_operator.judge.linearizability import serialize_operation
from faultlab_operator.judge.own_client.contents import DUPLICATES, LOG_ORDER, OFFSETS, UNEXPECTED
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems.checks import Check, CheckOutcome, Violation
from faultlab_operator.systems.damage import counted_damage


class ContentsRule(NamedTuple):
    """Decides a check from what the user's own client found in the store."""

    singular: str
    """The text that follows the number of violations if that is 1."""
    plural: str


_COLLECTION_WORKLOADS: Final = ("set", "queue", "log")
_NEEDS_ANY: Final = "Needs your own client with the workload `set`, `queue` or `log`."
_NEEDS_A_LOG: Final = "Needs your own client with the workload `log`."

CONTENT_CHECKS: Final = {
    check.name: check
    for check in (
        Check(
            name=UNEXPECTED,
            question="Did the store return only values that a client had written?",
            details=_NEEDS_ANY,
            held="every value had been written",
            violated="the store returned values that nobody had written",
            anomaly="unexpectedValues",
            workloads=_COLLECTION_WORKLOADS,
            despite_gap="earlierViolation",
            by=ContentsRule(
                "value was read but never written",
                "values were read but never written",
            ),
        ),
        Check(
            name=DUPLICATES,
            question="Was each value returned only once?",
            details=f"{_NEEDS_ANY} Turn the driver's own retries off, or they may be the cause.",
            held="no value was duplicated",
            violated="values appeared more than once",
            anomaly="duplicatedValues",
            workloads=_COLLECTION_WORKLOADS,
            despite_gap="anyViolation",
            by=ContentsRule("value appeared more than once", "values appeared more than once"),
        ),
        Check(
            name=OFFSETS,
            question="Did each offset of a log hold one message only?",
            details=_NEEDS_A_LOG,
            held="each offset held one message",
            violated="offsets held different messages",
            anomaly="offsetReused",
            workloads=("log",),
            despite_gap="anyViolation",
            by=ContentsRule("message took another's offset", "messages took the offsets of others"),
        ),
        Check(
            name=LOG_ORDER,
            question="Did polls return messages in order, skipping none, and did sends get rising offsets?",
            details=_NEEDS_A_LOG,
            held="no poll skipped a message",
            violated="operations skipped messages or went back",
            anomaly="logOutOfOrder",
            workloads=("log",),
            despite_gap="anyViolation",
            by=ContentsRule(
                "operation skipped a message or went back",
                "operations skipped messages or went back",
            ),
        ),
    )
}


def explain_missing_client(check: Check[ContentsRule]) -> str:
    """Returns why a load without the user's own client cannot decide one of `CONTENT_CHECKS`."""
    return f"{check.name} is for your own client, and its workloads {join_names(check.workloads or ())}"


def run_content_check(entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Returns the record of one of `CONTENT_CHECKS`, which is `unknown` without the user's own client."""
    name = str(entry.check)
    check = CONTENT_CHECKS[name]
    run = findings.measured.run
    if run.contents is None:
        return make_unknown(name, explain_missing_client(check), exercised=False)
    violations = run.contents.violations.get(name)
    rule = check.by
    if violations is None:
        return convert_outcome_to_record(check, CheckOutcome(run.contents.checked), 0.0, "operation", None)
    damage = counted_damage(violations.total, rule.singular, rule.plural, [violations.proof[-1].start])
    outcome = CheckOutcome(run.contents.checked, Violation(violations.message, violations.proof, damage))
    return convert_outcome_to_record(
        check, outcome, 0.0, "operation", {"operations": list(map(serialize_operation, violations.proof))}
    )
