"""Finds the doubts about a run on a service, and weighs its checks against them. Pure.

A bound that was kept proves nothing if users had stopped sending, or if new users could not get in.
"""

import dataclasses
from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import chain, filterfalse
from math import sqrt
from typing import Final

from msgspec.structs import replace

from faultlab.contract.run import CheckRecord
from faultlab.contract.users import TASK, UNCLASSIFIED
from faultlab.text import format_count, join_names
from faultlab_operator.common.formatting import format_history_time, format_times
from faultlab_operator.judge import doubts
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.figures.catalog import Unmeasurable
from faultlab_operator.judge.steady.catalog import RECOVERED, resolve_check_name
from faultlab_operator.judge.steady.checks import check_steady_state, make_undecided
from faultlab_operator.judge.steady.evidence import MAX_ROWS
from faultlab_operator.judge.steady.periods import BASELINE_PERIODS, Period, Timeline, describe_period
from faultlab_operator.judge.steady.requests import MAX_NAMED, RequestClassifier, make_printable
from faultlab_operator.judge.steady.stalls import find_abandoned_endpoints, is_deserted
from faultlab_operator.judge.steady.state import SteadyState
from faultlab_operator.judge.steady.tally import Tally
from faultlab_operator.judge.steady.timeouts import TOO_LATE, find_timeout_doubts
from faultlab_operator.judge.traffic import is_measured
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.runs.scenario_spec import ExpectEntry

MIN_FAILURES_NEVER_SERVED: Final = 3
"""An endpoint with this many failures and no success is broken. A single URL may just not exist."""
MAX_REFUSED_SHARE_AFTER: Final = 0.05
"""The share of new connections that may fail once a service has recovered, beyond that before the fault."""


def check_service(state: SteadyState, entry: ExpectEntry) -> CheckRecord:
    """Decides an entry of `expect`, unless the result rests on the scenario's `failures` or timeouts.

    The result is then `unknown`, as it is if an expected anomaly did not show in a run with doubts.
    """
    record = check_steady_state(state, entry)
    with suppress(Unmeasurable):
        if record.result == "fail" and not entry.anomaly:
            return _allow_for_late_responses(state, entry, record)
        if record.result == "pass" and (reason := _describe_unclassified(state, entry)):
            return make_undecided(record, f"{record.message}; but {reason}")
    if record.result == "pass" and entry.anomaly and find_service_doubts(state):
        # The absence of an expected anomaly would be a Fail, which a part of the load cannot prove.
        return make_undecided(record, record.message)
    return record


def _allow_for_late_responses(state: SteadyState, entry: ExpectEntry, failed: CheckRecord) -> CheckRecord:
    """Returns the failed check with advice, or as unknown, if longer timeouts would have saved it.

    A fault is not to blame for an endpoint that is usually late without it. Raises Unmeasurable.
    """
    late = state.late_responses
    if state.record.faults and entry.during in BASELINE_PERIODS:
        return failed  # `describe_early_failures` has given the advice.
    if state.record.faults and _is_saved_by(state, late.suggest_timeouts_ms(only_usual=True), entry):
        return make_undecided(failed, f"{TOO_LATE}: {late.format_advice()}")
    if _is_saved_by(state, late.suggest_timeouts_ms(only_usual=False), entry):
        return replace(failed, message=f"{failed.message}; without any fault, {late.format_advice()}")
    return failed


def _is_saved_by(state: SteadyState, timeouts_ms: Mapping[str, float], entry: ExpectEntry) -> bool:
    """Returns whether a failed check would not have failed with these further `endpointTimeouts`."""
    patient = dataclasses.replace(state.requests, further_timeouts_ms=timeouts_ms)
    return bool(timeouts_ms) and check_steady_state(state.reclassify(patient), entry).result != "fail"


def _describe_unclassified(state: SteadyState, entry: ExpectEntry) -> str:
    """Describes the errors that `failures` left out if they might break the bound; empty otherwise.

    Raises Unmeasurable.
    """
    failures = state.record.scenario_spec.failures
    timeline = state.timeline
    if not failures or "rejected" in failures:
        return ""
    requests = state.select_endpoint(entry.endpoint).requests
    for period in [timeline.get_period(entry.during)] if entry.during else timeline.list_recovery_periods():
        if clause := _describe_uncounted_errors(requests, timeline, period):
            strict = state.reclassify(dataclasses.replace(state.requests, counts_unclassified=True))
            return "" if check_service(strict, entry).result == "pass" else clause
    return ""


def find_service_doubts(state: SteadyState) -> list[Reason]:
    """Returns the reasons why the run cannot pass, whatever its checks say.

    Examples are crashed pods, users who left, and endpoints that fell silent or kept failing.
    """
    reasons = [
        *state.users.find_doubts(),
        *_find_refused_user_doubts(state),
        *find_timeout_doubts(state.requests, state.timeline, state.users.get_judged_until_ns()),
    ]
    if not state.timeline.is_disturbed:
        return reasons
    reasons += _find_affinity_doubts(state.record)
    # The other pods may have served every request, and only more time would show whether it comes back.
    for crash in state.record.crashes[:MAX_ROWS]:
        pod = crash.pod
        container = crash.container
        code = crash.exit_code
        reasons.append(doubts.POD_CRASHED.make_reason(pod=pod, container=container, code=code))
    with suppress(Unmeasurable):
        before = state.tally("before")
        during = state.tally("fault")
        reasons += _find_never_served_doubts(state, before, during)
        if state.users.departed_count and is_deserted(during.period, before):
            reasons.append(doubts.USERS_LEFT.make_reason())
        elif state.users.were_dismissed(state.timeline.end_ns):
            reasons += _find_abandoned_endpoint_doubts(state, before)
    with suppress(Unmeasurable):
        reasons += _find_silence_doubts(state)
    return [*reasons, *_find_still_failing_doubts(state)]


def _find_refused_user_doubts(state: SteadyState) -> list[Reason]:
    """Returns a doubt for each period in which the load kept a bound that new connections broke."""
    by_period: dict[str, Reason] = {}
    for entry in state.record.scenario_spec.expect:
        check = resolve_check_name(entry)
        during = entry.during or "after"
        if check not in ("errorRate", "availability", RECOVERED) or during in by_period:
            continue
        with suppress(Unmeasurable):
            tolerated = _get_tolerated_refusals(state, entry)
            outage = state.new_connections.describe_hidden_outage(state.tally(during), tolerated)
            if outage and check_steady_state(state, entry).result == "pass":
                when = describe_period(during) if state.timeline.is_disturbed else "under load"
                by_period[during] = doubts.NEW_USERS_REFUSED.make_reason(
                    when=when, outage=outage, check=check
                )
    return list(by_period.values())


def _get_tolerated_refusals(state: SteadyState, entry: ExpectEntry) -> float:
    """Returns the share of new connections that may fail under this bound. Raises Unmeasurable."""
    if resolve_check_name(entry) == RECOVERED:
        before = state.timeline.get_period("before")
        return MAX_REFUSED_SHARE_AFTER + state.new_connections.compute_failed_share(before.windows)
    tolerated = state.select_endpoint(entry.endpoint).make_bounds(entry).tolerated_bad_share
    return 1.0 if tolerated is None else tolerated


def _find_never_served_doubts(state: SteadyState, before: Tally, during: Tally) -> Iterator[Reason]:
    """Yields the doubts about the endpoints whose requests all failed, in both periods."""
    sent = before.sent + during.sent
    failures = before.failures + during.failures
    unserved = [
        endpoint
        for endpoint in before.sent
        if failures[endpoint] == sent[endpoint] >= MIN_FAILURES_NEVER_SERVED
        and not endpoint.startswith(f"{TASK} ")
    ]
    if any(map(state.late_responses.is_only_late, unserved)):
        yield doubts.ANSWERS_TOO_LATE.make_reason(advice=state.late_responses.format_advice())
    if endpoints := list(filterfalse(state.late_responses.is_only_late, unserved))[:MAX_ROWS]:
        yield doubts.NEVER_SERVED.make_reason(already=state.unhealthy_clause, endpoints=join_names(endpoints))


def _find_abandoned_endpoint_doubts(state: SteadyState, before: Tally) -> Iterator[Reason]:
    """Yields a doubt if a shape took away all users of an endpoint, which would hide its failures."""
    judged = ("fault", "after") if state.users.expects_after_faults else ("fault",)
    for period in state.timeline.list_periods(judged):
        if endpoints := find_abandoned_endpoints(state.tally(period), before)[:MAX_ROWS]:
            yield doubts.ENDPOINTS_ABANDONED.make_reason(
                endpoints=join_names(endpoints), when=describe_period(period)
            )


def _find_silence_doubts(state: SteadyState) -> Iterator[Reason]:
    """Yields a doubt for each endpoint that fell silent for good. Raises Unmeasurable."""
    final = [silence for silence in state.silences.endpoints if silence.is_final]
    # Where a scenario shows that the service stays broken, what depends on it is rightly silent.
    if final and _expects_lasting_damage(state):
        last = state.measure_recoveries(state.requests, state.baseline)[-1]
        if not last.is_confirmed:
            return
    for silence in final[:MAX_NAMED]:
        yield doubts.ENDPOINT_SILENT.make_reason(
            endpoint=silence.subject, time=format_history_time(silence.window.start_ns), due=silence.due
        )


def _find_still_failing_doubts(state: SteadyState) -> Iterator[Reason]:
    """Yields a doubt for each of the first few endpoints that kept failing after a fault, unless a check
    reports them or the scenario allows it.
    """
    # A scenario that expects nothing of the time after the faults may end before a sound service is back.
    if state.record.abort_reason or _expects_lasting_damage(state) or not state.users.expects_after_faults:
        return
    bounds = [entry for entry in state.record.scenario_spec.expect if resolve_check_name(entry) == RECOVERED]
    if bounds:
        failing = list(chain.from_iterable(state.still_failing.by_period.values()))
    else:  # The scenario allows any time for recovering, and a stray failure.
        failing = [endpoint for endpoint in state.still_failing.at_the_end if endpoint.failures > 1]
    checks = (check_steady_state(state, entry) for entry in bounds)
    if failing and any(check.result == "fail" or check.busy_machine for check in checks):
        return  # That check names them, or the machine.
    distinct = {endpoint.name: endpoint for endpoint in failing}
    for endpoint in list(distinct.values())[:MAX_NAMED]:
        yield doubts.ENDPOINT_STILL_FAILING.make_reason(
            endpoint=endpoint.name,
            times=format_times(endpoint.failures),
            error=endpoint.problems,
            time=format_history_time(endpoint.last.end_ns),
        )


def _expects_lasting_damage(state: SteadyState) -> bool:
    """Returns whether the scenario expects an anomaly in the recovery or in the time after the faults."""
    expected = (entry for entry in state.record.scenario_spec.expect if entry.anomaly)
    return any(resolve_check_name(entry) == RECOVERED or entry.during == "after" for entry in expected)


def _find_affinity_doubts(record: RunRecord) -> list[Reason]:
    """Returns a reason for each fault that hit only some pods behind a Service with session affinity.

    The Service may have sent the whole load to another pod. This applies only if the pods' traffic was not
    measured.
    """
    # A removed pod is no member at the end, but its workload still has one there.
    workloads = {record.workloads[member] for member in record.sticky if member in record.workloads}
    service_pods = {
        *record.sticky,
        *(pod for pod, workload in record.workloads.items() if workload in workloads),
    }
    partial = [
        fault
        for fault in record.faults
        if 0 < len(service_pods.intersection(fault.pods or ())) < len(record.sticky)
        and not is_measured(record, fault.name)
    ]
    return [doubts.SESSION_AFFINITY.make_reason(fault=fault.name) for fault in partial]


def _describe_uncounted_errors(requests: RequestClassifier, timeline: Timeline, period: Period) -> str:
    """Describes the period's unclassified errors that did not count as failures. Raises Unmeasurable.

    Returns an empty string if there were none, or no more than before the fault, which makes them usual.

    Such errors count as `rejected`. A scenario that leaves that kind out may still mean them: one may be a
    client's own word for a timeout.
    """
    count, total, first_error = _count_uncounted_errors(requests, period)
    if not count:
        return ""
    if period.windows[0].start_ns >= timeline.onset_ns:
        count_before, total_before, _ = _count_uncounted_errors(requests, timeline.get_period("before"))
        usual = total * count_before / max(total_before, 1)
        if count <= usual + 3 * sqrt(usual):
            return ""
    return (
        f"{format_count(count, 'request')} ended with an error that the lab cannot classify, such as "
        f'"{make_printable(first_error)}", and the bound may not hold if they count. To count them, add '
        "`rejected` to `failures`. To leave them out, let the Locust file report them as an AssertionError"
    )


def _count_uncounted_errors(requests: RequestClassifier, period: Period) -> tuple[int, int, str]:
    """Returns the number of uncounted errors, the number of all requests, and the first such error."""
    count = 0
    total = 0
    first_error = ""
    for request in requests.select(period):
        total += 1
        if request.is_uncounted_error:
            count += 1
            first_error = first_error or (request.operation.error or "").removeprefix(UNCLASSIFIED)
    return count, total, first_error
