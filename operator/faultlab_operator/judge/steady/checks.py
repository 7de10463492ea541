"""Checks expectations on the steady state, such as `{check: p99, during: fault, atMost: 500ms}`. Pure.

A broken bound is held against the system only if nothing else explains it, such as its health before the
fault or a busy machine. For the machine there is one rule: a check that fails is measured again on
`SteadyState.unstarved`, and is excused if it does not fail there.
"""

import dataclasses
from collections.abc import Iterator
from typing import Final, Literal

from msgspec.structs import replace

from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_duration, format_history_time
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.checks.outcomes import make_unknown
from faultlab_operator.judge.figures.catalog import Unmeasurable
from faultlab_operator.judge.figures.values import FigureValue
from faultlab_operator.judge.replaced_pods import check_successors
from faultlab_operator.judge.steady.bounds import (
    BROKEN_BEFORE,
    LATENCY_PERCENTILES,
    BoundResult,
    Bounds,
    measure_figure,
)
from faultlab_operator.judge.steady.catalog import (
    CHANGE,
    MIN_REQUESTS,
    PERIODS,
    RECOVERED,
    STEADY_CHECKS,
    resolve_check_name,
)
from faultlab_operator.judge.steady.evidence import collect_evidence
from faultlab_operator.judge.steady.periods import BASELINE_PERIODS, MIN_HEALTHY_NS, Period, describe_period
from faultlab_operator.judge.steady.recovery import (
    Baseline,
    Recovery,
    select_recovery_requests,
)
from faultlab_operator.judge.steady.requests import JudgedRequest, make_printable
from faultlab_operator.judge.steady.shutdowns import describe_missed_shutdown
from faultlab_operator.judge.steady.stalls import find_idle_users
from faultlab_operator.judge.steady.state import UNDISTURBED_PERCENTILE, StarvedBaseline, SteadyState
from faultlab_operator.judge.steady.tally import Tally
from faultlab_operator.judge.steady.timeouts import advise_on_slow_endpoints
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.scenario_spec import ExpectEntry

MAX_IDLE_SHARE_AFTER: Final = 0.05
"""The share of the users' time that may be idle once a service has recovered."""
_SPEED_CHECKS: Final = (*LATENCY_PERCENTILES, "throughput")


def can_check(state: SteadyState, entry: ExpectEntry) -> bool:
    """Returns whether the entry is about the steady state.

    A store's figures over `warmUp`, `settle` and `timeline.N` are left to `FigureChecks`.
    """
    name = resolve_check_name(entry)
    return name in STEADY_CHECKS and bool(
        state.is_service
        or name in ("p99", "availability", RECOVERED)
        or entry.anomaly
        or set(entry.periods).intersection(PERIODS)
    )


def check_steady_state(state: SteadyState, entry: ExpectEntry) -> CheckRecord:
    """Decides an entry of `expect` that bounds a figure of a period, or the time to recover.

    The result is unknown if the run lacks the data for it, or was aborted before a pass was proven.
    """
    figure = resolve_check_name(entry)
    during = entry.during
    name = f"{figure} of {make_printable(entry.endpoint)}" if entry.endpoint else figure
    name += f" during {during}" if during else ""
    if figure == RECOVERED and (unready := check_successors(name, state.record, state.starvation)):
        return unready
    if entry.ignore_keep_alive_races:
        state = state.reclassify(dataclasses.replace(state.requests, ignores_keep_alive_races=True))
    try:
        check = _check_recovered if figure == RECOVERED else _check_bound
        record = check(state.select_endpoint(entry.endpoint), name, entry)
    except Unmeasurable as error:
        cause = "the run was aborted" if state.record.abort_reason and during != "before" else error
        is_busy = isinstance(cause, StarvedBaseline)
        return make_unknown(name, f"cannot be measured: {cause}", busy_machine=is_busy)
    if record.result == "pass" and state.record.abort_reason and during not in BASELINE_PERIODS:
        return make_undecided(record, f"the run was aborted; until then {record.message}")
    return record


def make_undecided(record: CheckRecord, message: str) -> CheckRecord:
    """Returns the check as unknown, with its evidence but without its measured value."""
    return CheckRecord(record.name, "unknown", record.operations, 0.0, message, record.evidence)


def _check_bound(state: SteadyState, name: str, entry: ExpectEntry) -> CheckRecord:
    """Checks a bound on a figure in the entry's period, with the offending requests as evidence.

    The result is `unknown` if a busy machine or the load's users may explain it, or if a bound on a later
    period was already broken before the fault.
    """
    figure = resolve_check_name(entry)
    during = entry.during or ""
    whole = state.tally(during)
    bounds = state.make_bounds(entry)
    tally, finding = _compare(state, whole, bounds, during)
    record = CheckRecord(name, finding.result, tally.total, 0.0, finding.message)
    if finding.result == "pass" and entry.relative_to and figure in _SPEED_CHECKS:
        # A slow service can look good beside a period in which the machine was slow.
        windows = state.tally(entry.relative_to).period.windows
        if state.starvation.disturbs(windows):
            return state.starvation.excuse(record, windows, describe_period(entry.relative_to))
    if state.is_service and (reason := _explain_unproven(state, figure, bounds, tally.period, finding)):
        return make_undecided(record, f"{finding.message}; but {reason}")
    if finding.result == "fail":
        if _could_pass_without_starvation(state, bounds, whole.period, during):
            record = state.starvation.excuse(record, tally.period.windows, describe_period(during))
        elif (earlier := _check_before_fault(state, entry)) is not None:
            result: Literal["fail", "unknown"] = "fail" if during in BASELINE_PERIODS else "unknown"
            finding = earlier
            tally = state.tally("before")
            during = "before"
            record = CheckRecord(name, result, tally.total, 0.0, finding.message)
        requests = state.requests.select(tally.period)
        evidence = collect_evidence(requests, finding.is_offender, state.timeline.faults)
        record = replace(record, evidence=evidence)
    return _add_measured_value(state, record, figure, during, tally, finding)


def _compare(state: SteadyState, whole: Tally, bounds: Bounds, during: str) -> tuple[Tally, BoundResult]:
    """Returns the requests that decide a bound, and how they compare with it.

    On a service, mild faults must not make up for one that breaks the bound by itself.
    """
    finding = bounds.compare(whole, during)
    if state.is_service and finding.result == "pass":
        for fault in whole.period.split():
            tally = Tally(fault, state.requests)
            window = fault.windows[0]
            if (alone := bounds.compare(tally, CHANGE if during == CHANGE else "fault")).result == "fail":
                when = f"from {format_history_time(window.start_ns)} to {format_history_time(window.end_ns)}"
                return tally, alone._replace(message=f"{when}, {alone.message}")
    return whole, finding


def _could_pass_without_starvation(state: SteadyState, bounds: Bounds, period: Period, during: str) -> bool:
    """Returns whether a broken bound may have held without starvation, overall and in each fault."""
    if not any(map(state.starvation.lost_ns, period.windows)):
        return False
    periods = [period, *period.split()] if state.is_service else [period]
    return all(bounds.compare(state.unstarved.tally(part), during).result != "fail" for part in periods)


def _check_before_fault(state: SteadyState, entry: ExpectEntry) -> BoundResult | None:
    """Returns the failing result if the bound was already broken before the fault, and None otherwise.

    A fault is not to blame for a bound that the service did not keep without it.
    """
    figure = resolve_check_name(entry)
    before = state.before
    healthy = STEADY_CHECKS[figure].by.healthy_bound
    if before is None or entry.relative_to or not entry.get_bound(healthy) or not state.timeline.is_disturbed:
        return None
    timeline = state.timeline
    if any(
        phase.name == entry.during and phase.window.start_ns < timeline.onset_ns for phase in timeline.phases
    ):
        return None  # The time before the fault contains that phase.
    bounds = state.make_bounds(entry.with_only(healthy))
    finding = bounds.compare(before, "before")
    if finding.result != "fail" or _could_pass_without_starvation(state, bounds, before.period, "before"):
        return None
    if figure == "throughput":  # A closed loop may simply send less.
        message = f"{BROKEN_BEFORE}: {finding.message}"
    elif finding.limit_ns is None:
        message = state.describe_early_failures(finding.message)
    elif state.is_service and (advice := advise_on_slow_endpoints(before, finding.limit_ns)):
        message = f"{BROKEN_BEFORE}: {finding.message}; {advice}"
    else:
        message = f"{state.unhealthy_clause}: {finding.message}"
    return finding._replace(message=message)


def _explain_unproven(
    state: SteadyState, figure: str, bounds: Bounds, period: Period, finding: BoundResult
) -> str:
    """Returns why a service's users leave a finding unproven; empty if they do not."""
    if finding.result == "pass":
        idle = _describe_idle_users(state, period, bounds.tolerated_bad_share)
        return idle or describe_missed_shutdown(state.record, state.requests, period)
    if finding.result == "fail" and figure == "throughput":
        if state.users.has_dwindled:
            return "users of the load had ended, and sent nothing more"
        if state.users.were_dismissed(period.windows[-1].end_ns):
            return "the load's shape had taken users away"
    return ""


def _describe_idle_users(state: SteadyState, period: Period, tolerated: float | None) -> str:
    """Describes the users who sent so little that their missing requests might have broken a bound. Empty if
    there are too few of them to matter.

    `client_coverage.py` does this for a store.
    """
    # One endpoint's users are idle whenever they use other endpoints.
    if tolerated is None or state.requests.endpoint or state.before is None:
        return ""
    idle = find_idle_users(period, state.before, state.users.departed_count)
    if idle.share <= tolerated:
        return ""
    return (
        f"{idle.describe('sent nothing for most of that time')}, unlike before: they back off, "
        "or wait for something that Locust does not record, such as a streamed body or a retry"
    )


def _add_measured_value(
    state: SteadyState, record: CheckRecord, figure: str, during: str, tally: Tally, finding: BoundResult
) -> CheckRecord:
    """Returns the record with the measured value added, as its damage or as its `held` clause."""
    value = measure_figure(figure, tally)[0]
    start_ns = tally.period.windows[0].start_ns
    if value is None:
        return record
    onsets_ns: list[int] = []
    if record.result == "fail":
        offending = filter(finding.is_offender, state.requests.select(tally.period))
        onsets_ns = [max(start_ns, request.operation.start) for request in offending] or [start_ns]
    caveat = "users went without a good answer for longer than the bound allows" if finding.is_hidden else ""
    endpoint = make_printable(state.requests.endpoint)
    is_whole = tally is state.tally(during)
    figure_value = FigureValue(state.record, figure, during, value, endpoint, is_whole)
    return figure_value.add_to_record(record, onsets_ns, caveat)


def _check_recovered(state: SteadyState, name: str, entry: ExpectEntry) -> CheckRecord:
    """Checks that the service was back to normal within the entry's `atMost` of each heal.

    Raises Unmeasurable if the run cannot confirm a recovery, for example because the load ended too soon.
    """
    limit = Duration(entry.at_most or "")
    limit_ns = limit.ms * NS_PER_MS
    expected = f"at most {limit.seconds:g} s expected"
    worst = max(state.recoveries, key=lambda recovery: recovery.after_ns)
    last = state.recoveries[-1]
    if worst.after_ns > limit_ns:
        return _judge_late_recovery(state, name, expected, worst, limit_ns)
    if last.symptom and not last.is_confirmed:
        advice = "use a longer settle, and a shape that lasts as long"
        raise Unmeasurable(f"{last.describe()}, and then the load ended: {advice}")
    if not last.is_confirmed or last.requests_since < MIN_REQUESTS:
        raise Unmeasurable(
            f"the service was healthy for the last {format_duration(last.healthy_ns)} and "
            f"{format_count(last.requests_since, 'request')}; "
            f"{format_duration(MIN_HEALTHY_NS)} and {MIN_REQUESTS} are needed: use a longer settle, "
            "or more users"
        )
    for recovery in state.recoveries:
        if recovery.symptom and not recovery.is_confirmed:
            advice = "leave more time between the faults"
            raise Unmeasurable(f"{recovery.describe()}, and then the next fault began: {advice}")
    # Until the time for recovering is over, users may still wait.
    window = last.period.windows[0]
    due = Window(min(window.start_ns + round(limit_ns), window.end_ns - MIN_HEALTHY_NS), window.end_ns)
    if state.is_service and (
        idle := _describe_idle_users(state, last.period.restrict_to(due), MAX_IDLE_SHARE_AFTER)
    ):
        raise Unmeasurable(f"after the fault, {idle}")
    before = state.tally("before")
    if state.starvation.disturbs(before.period.windows):
        # Slow requests before the fault would make slow ones after it look normal.
        strict = Baseline.from_tally(before, constant_load=False, percentile=UNDISTURBED_PERCENTILE)
        if not _recovers_within(state, limit_ns, strict):
            raise state.blame_baseline("the service's usual latency is not known, because")
    reported = worst if worst.is_confirmed else last
    message = f"{reported.describe()}; {expected}"
    return CheckRecord(name, "pass", 0, 0.0, message, held=reported.describe_time())


def _judge_late_recovery(
    state: SteadyState, name: str, expected: str, worst: Recovery, limit_ns: float
) -> CheckRecord:
    """Returns a failure for a late recovery, or `unknown` if something else may explain it."""
    baseline = state.baseline
    healed_ns = worst.period.windows[0].start_ns

    def select_late_requests() -> Iterator[JudgedRequest]:
        requests = select_recovery_requests(state.requests, worst.period)
        return (request for request in requests if request.end_ns > healed_ns + limit_ns)

    if _recovers_within(state, limit_ns, baseline):
        return _make_undecided_recovery(name, worst, expected)
    evidence = collect_evidence(
        select_late_requests(),
        lambda request: request.failed or baseline.is_slow(request),
        state.timeline.faults,
    )
    if evidence:
        # The period `after` counts requests by their start instead, so its totals may differ.
        evidence["endedAfterNs"] = round(healed_ns + limit_ns)
    # The damage stems from the fault whose end began this period.
    damage = Damage(worst.after_ns / NS_PER_MS, "ms", worst.describe_time(), (healed_ns - 1,))
    record = CheckRecord(name, "fail", 0, 0.0, f"{worst.describe()}; {expected}", evidence, damage=damage)
    if _recovers_within(state, limit_ns, baseline._replace(exempts_new_routes=True)):
        excuse = "the slow ones went to endpoints that nobody asked for before the fault"
        return make_undecided(record, f"{record.message}; but {excuse}")
    if any(state.starvation.lost_ns(recovery.period.windows[0]) for recovery in state.recoveries):
        unstarved = state.measure_recoveries(state.unstarved, baseline)
        if all(state.unstarved.shorten_ns(recovery, state.record) <= limit_ns for recovery in unstarved):
            # A busy machine explains no silence.
            if state.is_service:
                for recovery in unstarved:
                    silent = state.silences.extend_recovery(recovery)
                    if silent.after_ns > max(limit_ns, recovery.after_ns):
                        return _make_undecided_recovery(name, silent, expected)
            return state.starvation.excuse(record, worst.period.windows, describe_period("after"))
    if state.is_service and (
        remaining := state.still_failing.describe_remaining(worst.period, select_late_requests(), baseline)
    ):
        return replace(record, message=f"{record.message}. Once that limit had passed, {remaining}")
    return record


def _recovers_within(state: SteadyState, limit_ns: float, baseline: Baseline) -> bool:
    """Returns whether every recovery, measured against the baseline, took at most `limit_ns`."""
    recoveries = state.measure_recoveries(state.requests, baseline)
    return all(recovery.after_ns <= limit_ns for recovery in recoveries)


def _make_undecided_recovery(name: str, recovery: Recovery, expected: str) -> CheckRecord:
    """Returns the result for a recovery that is late only because an endpoint is rarely used, or silent."""
    silent = "that may be caused by the Locust file, which reported no failure"
    excuse = "too few requests failed to be sure" if recovery.is_open else silent
    return make_unknown(name, f"{recovery.describe()}; {expected}; but {excuse}")
