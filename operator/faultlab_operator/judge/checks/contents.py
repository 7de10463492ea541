"""The checks of what a set, a queue or a log returned, and which checks fit which workload. Pure."""

from collections.abc import Collection
from typing import Final, NamedTuple

from msgspec.structs import replace

from faultlab.checker.consistency import CONSISTENCY_MODELS
from faultlab.contract.own_client import CLIENT_WORKLOADS
from faultlab.contract.run import CheckRecord
from faultlab.text import join_names
from faultlab_operator.judge.checks.isolation import ISOLATION_CHECKS
from faultlab_operator.judge.checks.levels import LEVEL_CHECKS
from faultlab_operator.judge.checks.outcomes import convert_outcome_to_record
from faultlab_operator.judge.checks.system_checks import INCOMPLETE_HISTORY
from faultlab_operator.judge.linearizability import serialize_operation
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.own_client.contents import DUPLICATES, LOG_ORDER, OFFSETS, UNEXPECTED
from faultlab_operator.systems.checks import Check, CheckOutcome, Violation
from faultlab_operator.systems.damage import counted_damage


class ContentsRule(NamedTuple):
    """Decides a check from what the user's own client found in the store."""

    workloads: tuple[str, ...]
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
            by=ContentsRule(
                _COLLECTION_WORKLOADS,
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
            by=ContentsRule(
                _COLLECTION_WORKLOADS, "value appeared more than once", "values appeared more than once"
            ),
        ),
        Check(
            name=OFFSETS,
            question="Did each offset of a log hold one message only?",
            details=_NEEDS_A_LOG,
            held="each offset held one message",
            violated="offsets held different messages",
            anomaly="offsetReused",
            by=ContentsRule(("log",), "message took another's offset", "messages took the offsets of others"),
        ),
        Check(
            name=LOG_ORDER,
            question="Did polls return messages in order, skipping none, and did sends get rising offsets?",
            details=_NEEDS_A_LOG,
            held="no poll skipped a message",
            violated="operations skipped messages or went back",
            anomaly="logOutOfOrder",
            by=ContentsRule(
                ("log",),
                "operation skipped a message or went back",
                "operations skipped messages or went back",
            ),
        ),
    )
}
_ORDER_CHECK_WORKLOADS: Final[dict[str, Collection[str]]] = {
    **dict.fromkeys(CONSISTENCY_MODELS, ("register", "list-append")),
    **dict.fromkeys(LEVEL_CHECKS, ("list-append",)),
    **dict.fromkeys(("linearizable", "promisedReads"), ("register",)),
}
"""The checks that search for an order of operations, each with the workloads that it fits."""
_WORKLOADS_BY_CHECK: Final[dict[str, Collection[str]]] = {
    **_ORDER_CHECK_WORKLOADS,
    **{name: check.by.workloads for name, check in CONTENT_CHECKS.items()},
    **dict.fromkeys(ISOLATION_CHECKS, ()),
    "freshReads": ("set", "register", "list-append"),
}
"""The workloads that each check fits. Checks that are not listed fit every workload."""


def explain_workload_mismatch(name: str, workload: str | None) -> str:
    """Returns why a load with this `workload` cannot decide the check, or an empty string if it can."""
    if workload is None:
        needed = join_names(CONTENT_CHECKS[name].by.workloads) if name in CONTENT_CHECKS else ""
        return needed and f"{name} is for your own client, and its workloads {needed}"
    if workload in _WORKLOADS_BY_CHECK.get(name, CLIENT_WORKLOADS):
        return ""
    instead = ", ".join(CLIENT_WORKLOADS[workload].checks)
    return f"the workload {workload} cannot show {name}: write for example {instead}"


def run_content_check(run: RecordedRun, gap_ns: int | None, name: str) -> CheckRecord:
    """Returns the record of one of `CONTENT_CHECKS`, which is `unknown` without the user's own client.

    The result is also `unknown` if there is a `gap_ns`, from which operations may be missing, such as the
    write of a value that was read.
    """
    if run.contents is None:
        return CheckRecord(name, "unknown", 0, 0.0, explain_workload_mismatch(name, None), exercised=False)
    check = CONTENT_CHECKS[name]
    violations = run.contents.violations.get(name)
    rule = check.by
    if gap_ns is not None:
        return CheckRecord(name, "unknown", 0, 0.0, INCOMPLETE_HISTORY)
    if violations is None:
        return convert_outcome_to_record(check, CheckOutcome(run.contents.checked), 0.0, "operation", None)
    damage = counted_damage(violations.total, rule.singular, rule.plural, [violations.proof[-1].start])
    outcome = CheckOutcome(run.contents.checked, Violation(violations.message, violations.proof, damage))
    return convert_outcome_to_record(
        check, outcome, 0.0, "operation", {"operations": list(map(serialize_operation, violations.proof))}
    )


def downgrade_if_client_is_suspect(record: CheckRecord, name: str, run: RecordedRun) -> CheckRecord:
    """Turns a failed order check into `unknown` if a write that the client called failed was read.

    No order explains such a read, but the client may have been wrong about the failure.
    """
    if (
        record.result != "fail"
        or name not in _ORDER_CHECK_WORKLOADS
        or run.contents is None
        or not run.contents.failed_write_read
    ):
        return record
    message = f"a write that the client called failed was read, which may be why {record.message}"
    return replace(record, result="unknown", message=message, damage=None)
