"""Decides `noWrongResponses`: whether a service reported success with an answer that was wrong. Pure."""

from typing import Final

from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage
from faultlab.history.operations import Operation
from faultlab.text import format_count
from faultlab_operator.judge.checks.context import CheckContext, ExpectationRule
from faultlab_operator.judge.checks.gaps import is_load_complete
from faultlab_operator.judge.checks.outcomes import make_unknown
from faultlab_operator.judge.steady.evidence import collect_evidence
from faultlab_operator.judge.steady.periods import Period
from faultlab_operator.judge.steady.requests import (
    JudgedRequest,
    get_status_code,
    make_printable,
)
from faultlab_operator.runs.scenario_spec import ExpectEntry
from faultlab_operator.systems.checks import Check
from faultlab_operator.systems.damage import sample_onsets


def _is_wrong_response(request: JudgedRequest) -> bool:
    """Returns whether the Locust file rejected a response that came in time and had a 2xx status."""
    is_rejected = request.failed and not request.hung and request.failure_kind == "rejected"
    return is_rejected and _has_success_status(request.operation)


def _can_reject_responses(findings: CheckContext) -> bool:
    """Returns whether a Locust file got a response with a 2xx status, and `failures` lets it reject one."""
    requests = findings.steady_state.requests
    spec = requests.spec
    counts_rejections = not spec.failures or "rejected" in spec.failures
    return (
        bool(spec.load.locustfile)
        and counts_rejections
        and any(map(_has_success_status, requests.operations))
    )


def _has_success_status(operation: Operation) -> bool:
    return 200 <= (get_status_code(operation) or 0) < 300


def _check_responses(_entry: ExpectEntry, findings: CheckContext) -> CheckRecord:
    """Fails if a response was wrong. The result is unknown if that also happened before the first fault."""
    name = NO_WRONG_RESPONSES.name
    requests = findings.steady_state.requests
    timeline = findings.steady_state.timeline
    # A service may be slow while the users start, but it may not be wrong.
    judged = list(requests.select(Period.between(0, timeline.get_whole_period().cutoff_ns)))
    successes = sum(_has_success_status(request.operation) for request in judged)
    if not successes:
        return make_unknown(name, "no response had a 2xx status")
    responses = f"{format_count(successes, 'response')} with a 2xx status"
    wrong = list(filter(_is_wrong_response, judged))
    if not wrong:
        return CheckRecord(name, "pass", successes, 0.0, f"the Locust file rejected none of {responses}")
    first = wrong[0]
    reason = make_printable((first.operation.error or "").removeprefix("rejected: "))
    message = f"the Locust file rejected {len(wrong):,} of {responses}, first of {first.endpoint}: {reason}"
    if timeline.is_disturbed and first.end_ns < timeline.onset_ns:
        return CheckRecord(name, "unknown", successes, 0.0, f"this began before the first fault: {message}")
    clause = f"the service gave {format_count(len(wrong), 'wrong response')}"
    damage = Damage(len(wrong), "count", clause, sample_onsets(request.end_ns for request in wrong))
    evidence = collect_evidence(judged, _is_wrong_response, timeline.faults)
    return CheckRecord(name, "fail", successes, 0.0, message, evidence, damage=damage)


NO_WRONG_RESPONSES: Final = Check(
    name="noWrongResponses",
    question="Did your Locust file accept every response that reported success?",
    details="A response is wrong if it has a 2xx status, and the file calls `response.failure()` or fails an "
    "`assert` after it. Error statuses and timeouts do not count, so it can hold during an outage. With "
    "a Locust file it is checked even if `expect` omits it, unless `failures` leaves out `rejected`.",
    held="no response was wrong",
    violated="a response was wrong",
    subject="service",
    rule="A response that reports success must be right, also during a fault.",
    remedy="Discard a connection after a timeout or an error, and do not answer a failure with 2xx.",
    severity=80,
    despite_gap="anyViolation",
    by=ExpectationRule(_check_responses, is_implied=_can_reject_responses, is_beyond_gaps=is_load_complete),
)
