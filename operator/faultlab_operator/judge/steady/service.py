"""Judges the steady state of a service, whose load is users who can wait, back off, leave or die. Pure."""

import dataclasses
from collections.abc import Iterator, Sequence
from contextlib import suppress
from functools import cached_property
from itertools import chain, filterfalse
from typing import ClassVar, Final

from msgspec.structs import replace

from faultlab.contract.load import LoadChange
from faultlab.contract.run import CheckRecord
from faultlab.contract.users import TASK
from faultlab.text import join_names
from faultlab_operator.common.formatting import format_history_time, format_times
from faultlab_operator.judge import doubts
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.figures.catalog import Unmeasurable
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.steady.affinity import find_affinity_doubts
from faultlab_operator.judge.steady.bounds import BoundResult, Bounds
from faultlab_operator.judge.steady.catalog import RECOVERED, STEADY_CHECKS, resolve_check_name
from faultlab_operator.judge.steady.checks import SteadyState, make_undecided_recovery
from faultlab_operator.judge.steady.evidence import MAX_ROWS
from faultlab_operator.judge.steady.new_connections import NewConnections
from faultlab_operator.judge.steady.periods import Period, describe_period
from faultlab_operator.judge.steady.recovery import Recovery, measure_recovery, select_recovery_requests
from faultlab_operator.judge.steady.shutdowns import describe_missed_shutdown
from faultlab_operator.judge.steady.silence import MAX_NAMED, Silences
from faultlab_operator.judge.steady.stalls import find_abandoned_endpoints, find_idle_users, is_deserted
from faultlab_operator.judge.steady.still_failing import FailingEndpoints
from faultlab_operator.judge.steady.tally import Tally
from faultlab_operator.judge.steady.timeouts import (
    LateResponses,
    advise_on_slow_endpoints,
    find_timeout_doubts,
)
from faultlab_operator.judge.steady.unclassified import StrictRequestClassifier, describe_uncounted_errors
from faultlab_operator.judge.steady.users import LoadUsers
from faultlab_operator.judge.windows import FaultWindow
from faultlab_operator.runs.scenario_spec import ExpectEntry

MIN_FAILURES_NEVER_SERVED: Final = 3
"""An endpoint with this many failures and no success is broken. A single URL may just not exist."""
MAX_REFUSED_SHARE_AFTER: Final = 0.05
"""The share of new connections that may fail once a service has recovered, beyond that before the fault."""
TOO_LATE: Final = "good answers counted as timeouts even before the fault"


class ServiceState(SteadyState):
    """The steady state of a service. A bound that was kept proves nothing if users had stopped sending."""

    IS_SERVICE: ClassVar[bool] = True

    def __init__(
        self,
        run: RecordedRun,
        faults: Sequence[FaultWindow],
        changes: Sequence[LoadChange],
        endpoint: str = "",
    ) -> None:
        super().__init__(run, faults, changes, endpoint)
        self.users = LoadUsers(run, self.timeline, changes)

    def can_check(self, entry: ExpectEntry) -> bool:
        return resolve_check_name(entry) in STEADY_CHECKS

    def check(self, entry: ExpectEntry) -> CheckRecord:
        record = super().check(entry)
        if record.result == "pass" and (reason := self._describe_unclassified(entry)):
            message = f"{record.message}; but {reason}"
            return CheckRecord(record.name, "unknown", record.operations, 0.0, message)
        if record.result == "pass" and entry.anomaly and self.doubts:
            # The absence of an expected anomaly would be a Fail, which a part of the load cannot prove.
            return CheckRecord(record.name, "unknown", record.operations, 0.0, record.message)
        if record.result == "fail" and not entry.anomaly:
            with suppress(Unmeasurable):
                return self._allow_for_late_responses(entry, record)
        return record

    def _allow_for_late_responses(self, entry: ExpectEntry, failed: CheckRecord) -> CheckRecord:
        """Returns the failed check with advice, or as unknown, if longer timeouts would have saved it.

        A fault is not to blame for an endpoint that is usually late without it. Raises Unmeasurable.
        """
        late = self.late_responses
        if self._record.faults and entry.during in ("before", "warmUp"):
            return failed  # `_describe_unhealthy` has given the advice.
        if self._record.faults and self._is_saved_by(late.suggest_timeouts(only_usual=True), entry):
            message = f"{TOO_LATE}: {late.format_advice()}"
            return CheckRecord(failed.name, "unknown", failed.operations, 0.0, message, failed.evidence)
        if self._is_saved_by(late.suggest_timeouts(only_usual=False), entry):
            return replace(failed, message=f"{failed.message}; without any fault, {late.format_advice()}")
        return failed

    def _is_saved_by(self, timeouts: list[dict[str, str]], entry: ExpectEntry) -> bool:
        """Returns whether a failed check would not have failed with these further `endpointTimeouts`."""
        if not timeouts:
            return False
        spec = self._record.spec
        spec = {**spec, "endpointTimeouts": [*(spec.get("endpointTimeouts") or ()), *timeouts]}
        run = dataclasses.replace(self._run, record=replace(self._record, spec=spec))
        patient = ServiceState(run, self.timeline.faults, self._changes)
        return SteadyState.check(patient, entry).result != "fail"

    @cached_property
    def doubts(self) -> list[Reason]:
        """The reasons why the run cannot pass, whatever its checks say."""
        reasons = self.users.find_doubts()
        reasons += self._find_refused_user_doubts()
        reasons += self._find_timeout_doubts()
        if not self._record.faults:
            return reasons
        reasons += find_affinity_doubts(self._record)
        # The other pods may have served every request, and only more time would show whether it comes back.
        for crash in self._record.crashes[:MAX_ROWS]:
            pod, container, code = crash.pod, crash.container, crash.exit_code
            reasons.append(doubts.POD_CRASHED.make_reason(pod=pod, container=container, code=code))
        with suppress(Unmeasurable):
            before, during = self.tally("before"), self.tally("fault")
            unserved = _find_never_served(before, during)
            if any(map(self.late_responses.is_only_late, unserved)):
                reasons.append(
                    doubts.ANSWERS_TOO_LATE.make_reason(advice=self.late_responses.format_advice())
                )
            if endpoints := list(filterfalse(self.late_responses.is_only_late, unserved))[:MAX_ROWS]:
                reasons.append(
                    doubts.NEVER_SERVED.make_reason(
                        already=self._unhealthy_clause, endpoints=join_names(endpoints)
                    )
                )
            if self.users.departed_count and is_deserted(during.period, self.requests, before):
                reasons.append(doubts.USERS_LEFT.make_reason())
            elif self.users.were_dismissed(self.timeline.end_ns):
                reasons += self._find_abandoned_endpoint_doubts(before)
        with suppress(Unmeasurable):
            reasons += self._find_silence_doubts()
        reasons += self._find_still_failing_doubts()
        return reasons

    @cached_property
    def new_connections(self) -> NewConnections:
        return NewConnections(self._run)

    def _find_refused_user_doubts(self) -> list[Reason]:
        """Returns a doubt for each period in which the load kept a bound that new connections broke."""
        by_period: dict[str, Reason] = {}
        for entry in self._record.scenario_spec.expect:
            check, during = resolve_check_name(entry), entry.during or "after"
            if check not in ("errorRate", "availability", RECOVERED) or during in by_period:
                continue
            with suppress(Unmeasurable):
                tolerated = self._get_tolerated_refusals(entry)
                outage = self.new_connections.describe_hidden_outage(self.tally(during), tolerated)
                if outage and super().check(entry).result == "pass":
                    when = describe_period(during) if self._record.faults else "under load"
                    by_period[during] = doubts.NEW_USERS_REFUSED.make_reason(
                        when=when, outage=outage, check=check
                    )
        return list(by_period.values())

    def _get_tolerated_refusals(self, entry: ExpectEntry) -> float:
        """Returns the share of new connections that may fail under this bound. Raises Unmeasurable."""
        if resolve_check_name(entry) == RECOVERED:
            return MAX_REFUSED_SHARE_AFTER + self.new_connections.compute_failed_share(
                self.tally("before").period.windows
            )
        tolerated = self._get_endpoint_state(entry.endpoint or "")._make_bounds(entry).tolerated_bad_share
        return 1.0 if tolerated is None else tolerated

    @cached_property
    def _silences(self) -> Silences:
        return Silences(self.requests, self.timeline, self.users.may_have_left)

    def _find_silence_doubts(self) -> list[Reason]:
        """Returns a doubt for each endpoint that fell silent for good. Raises Unmeasurable."""
        final = [silence for silence in self._silences.endpoints if silence.is_final][:MAX_NAMED]
        if not final:
            return []
        # Where a scenario shows that the service stays broken, what depends on it is rightly silent.
        if self._expects_lasting_damage:
            last = measure_recovery(self.requests, self.timeline.list_recovery_periods()[-1], self.baseline)
            if not last.is_confirmed:
                return []
        return [
            doubts.ENDPOINT_SILENT.make_reason(
                endpoint=silence.subject, time=format_history_time(silence.window.start_ns), due=silence.due
            )
            for silence in final
        ]

    @property
    def _expects_lasting_damage(self) -> bool:
        expected = (entry for entry in self._record.scenario_spec.expect if entry.anomaly)
        return any(resolve_check_name(entry) == RECOVERED or entry.during == "after" for entry in expected)

    @cached_property
    def still_failing(self) -> FailingEndpoints:
        return FailingEndpoints(self.requests, self.timeline)

    def _find_still_failing_doubts(self) -> Iterator[Reason]:
        # A scenario that expects nothing of the time after the faults may end before a sound service is back.
        if self._record.abort_reason or self._expects_lasting_damage or not self.users.expects_after_faults:
            return
        bounds = [
            entry for entry in self._record.scenario_spec.expect if resolve_check_name(entry) == RECOVERED
        ]
        if bounds:
            failing = list(chain.from_iterable(self.still_failing.by_period.values()))
        else:  # The scenario allows any time for recovering, and a stray failure.
            failing = [endpoint for endpoint in self.still_failing.at_the_end if endpoint.failures > 1]
        checks = (SteadyState.check(self, entry) for entry in bounds)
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

    def _measure_recovery(self, period: Period) -> Recovery:
        return self.still_failing.extend_recovery(
            self._silences.extend_recovery(super()._measure_recovery(period))
        )

    def _judge_late_recovery(self, name: str, expected: str, worst: Recovery, limit_ns: float) -> CheckRecord:
        record = super()._judge_late_recovery(name, expected, worst, limit_ns)
        for period in self.timeline.list_recovery_periods() if record.busy_machine else ():
            unstarved = measure_recovery(self._unstarved, period, self.baseline)
            if (silent := self._silences.extend_recovery(unstarved)).after_ns > max(
                limit_ns, unstarved.after_ns
            ):
                return make_undecided_recovery(name, silent, expected)
        if record.result != "fail":
            return record
        due_ns = worst.period.windows[0].start_ns + limit_ns
        late = (
            request
            for request in select_recovery_requests(self.requests, worst.period)
            if request.end_ns > due_ns
        )
        remaining = self.still_failing.describe_remaining(worst.period, late, self.baseline)
        if remaining:
            return replace(record, message=f"{record.message}. After that, {remaining}")
        return record

    def _describe_unclassified(self, entry: ExpectEntry) -> str:
        """Describes the errors that `failures` left out if they might break the bound, or returns ""."""
        failures = self._record.scenario_spec.failures
        if not failures or "rejected" in failures:
            return ""
        with suppress(Unmeasurable):
            requests = self._get_endpoint_state(entry.endpoint or "").requests
            periods = (
                [self.timeline.get_period(entry.during)]
                if entry.during
                else self.timeline.list_recovery_periods()
            )
            for period in periods:
                if clause := describe_uncounted_errors(requests, self.timeline, period):
                    strict = _StrictState(self._run, self.timeline.faults, self._changes)
                    return "" if strict.check(entry).result == "pass" else clause
        return ""

    def _find_abandoned_endpoint_doubts(self, before: Tally) -> Iterator[Reason]:
        """Yields a doubt if a shape took away all users of an endpoint, which would hide its failures."""
        for period in ("fault", "after") if self.users.expects_after_faults else ("fault",):
            with suppress(Unmeasurable):
                if endpoints := find_abandoned_endpoints(self.tally(period), before)[:MAX_ROWS]:
                    yield doubts.ENDPOINTS_ABANDONED.make_reason(
                        endpoints=join_names(endpoints), when=describe_period(period)
                    )

    @cached_property
    def late_responses(self) -> LateResponses:
        """The endpoints that were late before the fault. Raises Unmeasurable."""
        return LateResponses(self.requests, self.timeline.get_period("before"), self._unstarved)

    def _find_timeout_doubts(self) -> Iterator[Reason]:
        timeline = self.timeline
        if timeline.end_ns > timeline.start_ns:
            whole = Period((Window(0, timeline.end_ns),), timeline.end_ns)
            yield from find_timeout_doubts(
                self.requests, whole, self.users.get_judged_until_ns() or timeline.end_ns
            )

    def _describe_unhealthy(self, figures: str, limit_ns: float | None = None) -> str:
        if limit_ns is not None:
            if advice := advise_on_slow_endpoints(
                self.requests, self.timeline.get_period("before"), limit_ns
            ):
                return f"the bound was not met before the fault either: {figures}; {advice}"
            return super()._describe_unhealthy(figures)
        advice = self.late_responses.format_advice()
        if self.late_responses.are_all_only_late:
            return f"{TOO_LATE}: {advice}"
        return super()._describe_unhealthy(f"{figures}; {advice}" if advice else figures)

    @property
    def _unhealthy_clause(self) -> str:
        return (
            "requests failed before the fault too"
            if self.users.find_broken_load_doubts()
            else super()._unhealthy_clause
        )

    @property
    def _has_load_dwindled(self) -> bool:
        return self.users.has_dwindled

    def _compare(self, tally: Tally, bounds: Bounds, during: str) -> tuple[Tally, BoundResult]:
        finding = bounds.compare(tally, during)
        if finding.result == "pass" and (worst := self._find_breaking_fault(tally, bounds)):
            return worst
        return tally, finding

    def _explain_unproven(
        self, entry: ExpectEntry, bounds: Bounds, period: Period, finding: BoundResult
    ) -> str:
        if finding.result == "pass":
            idle = self._describe_idle_users(period, bounds.tolerated_bad_share)
            return idle or describe_missed_shutdown(self._record, self.requests, period)
        if finding.result == "fail" and resolve_check_name(entry) == "throughput":
            if self.users.has_dwindled:
                return "users of the load had ended, and sent nothing more"
            if self.users.were_dismissed(period.windows[-1].end_ns):
                return "the load's shape had taken users away"
        return ""

    def _find_breaking_fault(self, whole: Tally, bounds: Bounds) -> tuple[Tally, BoundResult] | None:
        """Returns the tally and result of the first of several faults that breaks the bound by itself.

        Mild faults must not make up for such a fault.
        """
        period = whole.period
        for window in period.windows if len(period.windows) > 1 else ():
            single = period._replace(windows=(window,))
            tally = Tally(single, self.requests.select(single))
            if (finding := bounds.compare(tally, "fault")).result == "fail":
                when = f"from {format_history_time(window.start_ns)} to {format_history_time(window.end_ns)}"
                return tally, finding._replace(message=f"{when}, {finding.message}")
        return None

    def _describe_idle_users(self, period: Period, tolerated: float | None) -> str:
        """Describes users whose missing requests might have broken a bound. Empty if they are few."""
        # One endpoint's users are idle whenever they use other endpoints.
        if tolerated is None or self._endpoint:
            return ""
        with suppress(Unmeasurable):
            idle = find_idle_users(period, self.requests, self.tally("before"), self.users.departed_count)
            if idle.share > tolerated:
                return (
                    f"{idle.describe('sent nothing for most of that time')}, unlike before: they back off, "
                    "or wait for something that Locust does not record, such as a streamed body or a retry"
                )
        return ""


class _StrictState(ServiceState):
    """The same run, with the errors that the load could not classify counted as failures."""

    REQUESTS = StrictRequestClassifier


def _find_never_served(before: Tally, during: Tally) -> list[str]:
    """Returns the endpoints whose requests all failed, in both periods."""
    sent, failures = before.sent + during.sent, before.failures + during.failures
    return [
        endpoint
        for endpoint in before.sent
        if failures[endpoint] == sent[endpoint] >= MIN_FAILURES_NEVER_SERVED
        and not endpoint.startswith(f"{TASK} ")
    ]
