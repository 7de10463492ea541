"""Turns what the audits of a Locust file found into checks: one for each audit, over all processes. Pure.

A failed audit is proof in any run, as a lost write is, even if the fault was never proven. So this is where
an audit that may have been misled becomes `unknown`.
"""

from collections.abc import Sequence
from typing import Final

from faultlab.contract.audits import SETTLING_AUDIT, Audit
from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage
from faultlab.text import format_count, join_names
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge import doubts
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.checks.outcomes import make_unknown
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.measurements import Measurements
from faultlab_operator.judge.steady.catalog import AUDIT
from faultlab_operator.judge.steady.periods import Period, read_users_report
from faultlab_operator.judge.steady.requests import (
    MAX_NAMED,
    JudgedRequest,
    get_status_code,
    make_one_line,
    make_printable,
)
from faultlab_operator.judge.steady.state import SteadyState
from faultlab_operator.judge.steady.tally import MAX_HEALTHY_ERROR_RATE
from faultlab_operator.judge.windows import find_load_end
from faultlab_operator.runs.record import RunRecord

FINAL_WINDOW_NS: Final = 2 * NS_PER_S
"""The requests in this last part of the load show whether the service was healthy for the audits."""
MIN_WAIT_NS: Final = NS_PER_S
"""A load takes less than this to end, unless the lab waits for the service."""
MIN_ERRORS: Final = 3
"""Fewer errors in that window may be chance, and do not show that the service was still down."""
MORE_TIME_ADVICE: Final = "a longer settle or auditTimeout gives it more time"
MISLEADING_DOUBTS: Final = (
    doubts.INTERRUPTED,
    doubts.HISTORY_INCOMPLETE,
    doubts.NO_OPERATIONS,
    doubts.HEAL_UNVERIFIED,
    doubts.LOAD_CHANGED,
    doubts.MISSING_FILES,
    doubts.LOAD_BROKEN,
)
"""The doubts after which a fault may still have been active, or the file's own records may be wrong."""
_UNDECIDED_CLAUSES: Final = {
    "unanswered": "it could not read the service, which may still have been down ({text})",
    "crashed": "it crashed with {text}",
    "unfinished": "it did not finish in time",
    "skipped": "it never ran: Locust does not run an `async def` or a generator, so use a plain function",
    "abandoned": "it returned before `{text}` had finished: join the greenlets and threads that it starts",
    "swallowed": "it caught a failed assertion, and no retry made up for that: {text}",
    "alwaysTrue": "it asserts a tuple, which is always true ({text}): remove the parentheses",
    "undecided": "{text}",
}


def check_audits(measured: Measurements, steady: SteadyState, reasons: Sequence[Reason]) -> list[CheckRecord]:
    """Returns a check for each audit, in the order of the Locust file. `reasons` are the run's doubts."""
    by_listener: dict[tuple[str, int, str], list[Audit]] = {}
    report = read_users_report(measured.run)
    for audit in report.audits:
        by_listener.setdefault((audit.file, audit.line, audit.name), []).append(audit)
    unaudited = ""
    if report.unaudited_pods:
        pods = make_printable(join_names(report.unaudited_pods))
        unaudited = f"{pods} left before the load ended, so no audit has checked what the users there did"
    if not by_listener:
        return [CheckRecord(AUDIT.name, "unknown", 0, 0.0, unaudited, check=AUDIT.name)] if unaudited else []

    if any(reason.doubt in MISLEADING_DOUBTS for reason in reasons):
        obstacle = "the run went wrong before it began"
    elif measured.run.gaps:
        obstacle = measured.run.gaps[0].describe()
    elif down := _describe_unready_workload(measured.record) or _describe_final_failures(measured, steady):
        obstacle = f"the service had not recovered when it began: {down}; {MORE_TIME_ADVICE}"
    else:
        obstacle = ""

    functions = [function for _, _, function in by_listener]
    checks: list[CheckRecord] = []
    for (file, line, function), audits in sorted(by_listener.items()):
        name = _format_audit_name(function, file, line, is_unique=functions.count(function) == 1)
        checks.append(_check_listener(name, audits, obstacle, unaudited))
    return checks


def select_worst_audit(checks: Sequence[CheckRecord]) -> CheckRecord:
    """Returns the worst result of `check_audits`, which decides an `audit` entry of `expect`."""
    if not checks:
        return make_unknown(AUDIT.name, "the Locust file has no audit that ran")
    return max(checks, key=lambda check: (check.result == "fail", check.result == "unknown"))


def describe_wait(measured: Measurements, steady: SteadyState, checks: Sequence[CheckRecord]) -> list[str]:
    """Returns a sentence for the story if the load went on until the service had recovered for the audits.

    Without it, the story's last period could end with a service that has yet to recover.
    """
    operations = measured.run.operations
    is_decided = any(check.check == AUDIT.name and check.result != "unknown" for check in checks)
    if not is_decided or operations[-1].start < steady.timeline.end_ns + MIN_WAIT_NS:
        return []
    return ["After the last period the load went on until the service had recovered. Then the audits ran."]


def _format_audit_name(function: str, file: str, line: int, *, is_unique: bool) -> str:
    """Returns a name such as `audit nothing_is_lost`, or a location if the name is not distinct."""
    if not is_unique or function in ("_", "<lambda>"):
        return make_printable(f"{AUDIT.name} {file}:{line}")
    return AUDIT.name if function == AUDIT.name else make_printable(f"{AUDIT.name} {function}")


def _check_listener(name: str, audits: Sequence[Audit], obstacle: str, unaudited: str) -> CheckRecord:
    """Merges the results of one listener in all processes into a check.

    `obstacle` says why the audit may have been misled, which makes it unknown. It is empty otherwise.
    `unaudited` says what it has not seen, if anything. It can then still fail, but not pass.
    """
    time_ms = max(audit.time_ms for audit in audits)
    failed = [audit for audit in audits if audit.outcome == "failed"]
    undecided = next(filter(None, map(_explain_undecided, audits)), "")
    unsettled = any(
        audit.name == SETTLING_AUDIT and audit.outcome in ("failed", "undecided") for audit in audits
    )

    if failed:
        clause = _join_messages(failed)
        message = f"{clause} ({_format_location(failed)})"
        if not obstacle and _has_failed_only_in_master(failed, audits):
            obstacle = (
                "that assertion held in the workers. The master runs no users, and knows nothing of what "
                "they did: let the audit return at once there"
            )
        if not obstacle:
            damage = Damage(1, "count", clause)
            return CheckRecord(
                name, "fail", 0, time_ms, message, check=AUDIT.name, damage=damage, unsettled=unsettled
            )
        undecided = f'it found "{clause}", but {obstacle}'
    elif (obstacle or unaudited) and not undecided:
        undecided = f"it found nothing wrong, but {obstacle or unaudited}"

    if undecided:
        return CheckRecord(name, "unknown", 0, time_ms, undecided, check=AUDIT.name, unsettled=unsettled)
    message = "no assertion failed when the load had ended"
    if any(audit.retried for audit in audits):
        message = "an assertion failed at first, and held when it was tried again"
    return CheckRecord(name, "pass", 0, time_ms, message, check=AUDIT.name, held=f"the {name} passed")


def _explain_undecided(audit: Audit) -> str:
    """Returns why an audit reached no result, or an empty string if it passed or failed."""
    return _UNDECIDED_CLAUSES.get(audit.outcome, "").format(text=make_one_line(audit.message))


def _join_messages(failed: Sequence[Audit]) -> str:
    """Joins the distinct messages. Each worker knows only its own users, so all their messages count."""
    messages = list(dict.fromkeys(make_one_line(audit.message).removesuffix(".") for audit in failed))
    return "; ".join(messages[:MAX_NAMED])


def _format_location(failed: Sequence[Audit]) -> str:
    """Returns text such as `locustfile.py, line 12, in 2 workers`."""
    workers = {audit.process for audit in failed if isinstance(audit.process, int)}
    processes = [format_count(len(workers), "worker")] if workers else []
    if any(audit.process == "master" for audit in failed):
        processes.append("the master")
    location = make_printable(failed[0].place)
    return f"{location}, in {join_names(processes)}" if processes else location


def _has_failed_only_in_master(failed: Sequence[Audit], audits: Sequence[Audit]) -> bool:
    """Returns whether an assertion failed in the master and held in a worker, as `assert ORDERS` does.

    An assertion that only the master reaches is meant for it, so its failure counts.
    """
    if any(audit.process != "master" for audit in failed):
        return False
    return any(failed[0].place in audit.reached for audit in audits if audit.process != "master")


def _describe_unready_workload(record: RunRecord) -> str:
    """Names a workload without any ready pod. Requests do not show that a queue's consumer is missing."""
    unready = {container.pod for container in record.unready} | {crash.pod for crash in record.crashes}
    members = set[str]().union(*record.members.values())
    serving = {record.workloads.get(pod, pod) for pod in members - unready}
    down = sorted({record.workloads.get(pod, pod) for pod in unready} - serving)
    return f"{down[0]} was not ready" if down else ""


def _describe_final_failures(measured: Measurements, steady: SteadyState) -> str:
    """Says how many of the load's last requests failed, if clearly more went unserved than before the fault.

    Returns an empty string otherwise, and if the load ended by itself.
    """
    operations = measured.run.operations
    # A load that ended by itself may have done so under a fault, long before the audits.
    if not operations or find_load_end(measured.load_changes):
        return ""
    end_ns = operations[-1].start + 1
    period = Period((Window(max(0, end_ns - FINAL_WINDOW_NS), end_ns),), max(end_ns, steady.timeline.end_ns))
    last = list(steady.requests.select(period))
    unserved = sum(map(_is_unserved, last))
    usual = (steady.before.error_rate if steady.before else None) or 0.0
    if unserved >= min(MIN_ERRORS, len(last)) and unserved > (usual + MAX_HEALTHY_ERROR_RATE) * len(last):
        return f"{unserved:,} of the load's last {format_count(len(last), 'request')} failed"
    return ""


def _is_unserved(request: JudgedRequest) -> bool:
    """Returns whether a request hung, got no status or got a 5xx.

    A 404, or a response that the Locust file rejects, may be the very damage that the audit is to find.
    """
    status = get_status_code(request.operation)
    return request.failed and (request.hung or status is None or status >= 500)
