"""Decides `noFalseRejections`: whether a service answered a valid request with 401, 403 or 404. Pure.

Two requests are the same if the load gave them the same fingerprint, which is their operation's `value`.
"""

from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage
from faultlab.history.operations import Operation
from faultlab.text import format_count
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.checks.context import CheckContext, ExpectationRule
from faultlab_operator.judge.checks.gaps import is_load_complete
from faultlab_operator.judge.steady.evidence import collect_evidence
from faultlab_operator.judge.steady.periods import Period
from faultlab_operator.judge.steady.requests import JudgedRequest, RequestClassifier, get_status_code
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems.checks import Check
from faultlab_operator.systems.damage import sample_onsets

AFTERMATH_NS: Final = 10 * NS_PER_S
"""A rejection this soon after a heal may be the fault's doing, so it does not show what is usual."""
_WRITE_METHODS: Final = ("POST", "PUT", "PATCH", "DELETE")


def _check_rejections(_entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Fails if a request was rejected only during a fault. The result is never unknown."""
    name = NO_FALSE_REJECTIONS.name
    requests = findings.steady_state.requests
    timeline = findings.steady_state.timeline
    checked = len(requests.operations)
    during = timeline.merge_fault_windows(fault.window for fault in timeline.faults)
    rejected = _find_false_rejections(requests, during) if during.windows else {}
    if not rejected:
        return CheckRecord(name, "pass", checked, 0.0, "no request got a 401, 403 or 404 only during a fault")
    first = min(rejected.values(), key=lambda request: request.end_ns)
    clause = f"the service rejected {format_count(len(rejected), 'valid request')}"
    message = (
        f"{clause} during the fault, first {first.endpoint} with {first.problem}; "
        "the same request with the same credentials succeeded before and after"
    )
    onsets = sample_onsets(sorted(request.end_ns for request in rejected.values()))
    judged = (rejected.get(request.operation.index, request) for request in requests.select(during))
    evidence = collect_evidence(judged, lambda request: request.operation.index in rejected, timeline.faults)
    damage = Damage(len(rejected), "count", clause, onsets)
    return CheckRecord(name, "fail", checked, 0.0, message, evidence, damage=damage)


class _Writes:
    """The writes so far that explain a rejection: a failed login or create, or a delete."""

    def __init__(self) -> None:
        self._failed_ns: dict[tuple[int | str, int], int] = {}
        """When a write last failed, by its user and by the status that this explains."""
        self._deleted_ns: dict[str, int] = {}

    def add(self, request: JudgedRequest, status: int, *, is_success: bool) -> None:
        """Records the request if it is a failed write or a delete."""
        method, _, path = request.endpoint.partition(" ")
        if method.upper() in _WRITE_METHODS and not is_success:
            # A write that was itself denied is the same symptom, and explains only a missing object.
            for explained in (404,) if status in (401, 403) else (401, 403, 404):
                self._failed_ns[request.user, explained] = request.end_ns
        if method.upper() == "DELETE":
            self._deleted_ns[path] = max(request.end_ns, self._deleted_ns.get(path, -1))

    def find_latest_cause_ns(self, request: JudgedRequest, status: int) -> int:
        """Returns when the latest write ended that explains this status for the request, or else -1."""
        failed_ns = self._failed_ns.get((request.user, status), -1)
        path = request.endpoint.partition(" ")[2]
        return max(failed_ns, self._deleted_ns.get(path, -1)) if status == 404 else failed_ns


def _find_false_rejections(requests: RequestClassifier, during: Period) -> dict[int, JudgedRequest]:
    """Returns the rejections between two successes that nothing but a fault explains, by operation index."""
    suspects = {operation.value for operation in requests.operations if _is_rejection(operation)}
    if not suspects:
        return {}
    succeeded_ns: dict[str, int] = {}
    writes = _Writes()
    usual_statuses: defaultdict[str, set[int]] = defaultdict(set)
    candidates: list[JudgedRequest] = []
    for request in requests.select(Period.between(0, during.cutoff_ns)):
        operation = request.operation
        fingerprint = operation.value
        status = get_status_code(operation) or 0
        is_success = operation.outcome == "ok" and status < 400
        if is_success and fingerprint in suspects:
            succeeded_ns[fingerprint] = operation.start
        elif _is_rejection(operation):
            # A success proves the request valid only if no write since then explains the rejection.
            was_valid = succeeded_ns.get(fingerprint, -1) > writes.find_latest_cause_ns(request, status)
            if not _overlaps(request, during.windows, AFTERMATH_NS):
                usual_statuses[fingerprint].add(status)
            elif was_valid and operation.outcome != "ok" and _overlaps(request, during.windows):
                candidates.append(request._replace(problem=f"status {status}"))
        writes.add(request, status, is_success=is_success)
    return {
        request.operation.index: request
        for request in candidates
        if succeeded_ns[request.operation.value] > request.end_ns
        and request.operation.result not in usual_statuses[request.operation.value]
    }


def _is_rejection(operation: Operation) -> bool:
    """Returns whether the request has a fingerprint, and a status that denies its credential or object."""
    return get_status_code(operation) in (401, 403, 404) and isinstance(operation.value, str)


def _overlaps(request: JudgedRequest, windows: Sequence[Window], extra_ns: int = 0) -> bool:
    """Returns whether the request was open in one of the windows, or up to `extra_ns` after it."""
    start_ns = request.operation.start
    return any(window.start_ns < request.end_ns and start_ns < window.end_ns + extra_ns for window in windows)


NO_FALSE_REJECTIONS: Final = Check(
    name="noFalseRejections",
    question="Did the service avoid answering valid requests with 401, 403 or 404 during a fault?",
    details="A request is valid if the same method, URL, headers and body succeeded before and after. A "
    "status that it also gets without faults does not count, nor does one that a failed login or create "
    "of its user explains.",
    held="no valid request was rejected",
    violated="a valid request was rejected",
    subject="service",
    rule="The same request succeeded before and after the fault. Clients take a 401, 403 or 404 as final.",
    remedy="Answer with 503 if a credential or an object cannot be looked up.",
    severity=30,
    is_default=True,
    needs_true_clocks=True,  # A token rightly expires when a clock jumps.
    by=ExpectationRule(_check_rejections, is_beyond_gaps=is_load_complete),
)
