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
from faultlab_operator.common.formatting import format_history_time, format_times, join_names
from faultlab_operator.judge import doubts
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.figures.catalog import Unmeasurable
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.steady.affinity import missed_by_affinity
from faultlab_operator.judge.steady.bounds import Bounds, Finding
from faultlab_operator.judge.steady.catalog import RECOVERED, STEADY, check_of
from faultlab_operator.judge.steady.checks import SteadyState, undecided_recovery
from faultlab_operator.judge.steady.evidence import MAX_ROWS
from faultlab_operator.judge.steady.new_connections import NewConnections
from faultlab_operator.judge.steady.periods import Period, in_words
from faultlab_operator.judge.steady.recovery import Recovery, recovery, requests_after
from faultlab_operator.judge.steady.shutdowns import missed_shutdown
from faultlab_operator.judge.steady.silence import MAX_NAMED, Silences
from faultlab_operator.judge.steady.stalls import abandoned_endpoints, idle_users, is_deserted
from faultlab_operator.judge.steady.still_failing import StillFailing
from faultlab_operator.judge.steady.tally import Tally
from faultlab_operator.judge.steady.timeouts import LateAnswers, slow_by_design, timeout_doubts
from faultlab_operator.judge.steady.unclassified import CountingUnclassified, left_out
from faultlab_operator.judge.steady.users import Users
from faultlab_operator.judge.windows import FaultWindow
from faultlab_operator.runs.scenario_spec import ExpectEntry

NEVER_SERVED: Final = 3
"""An endpoint with this many failures and no success is broken. A single URL may just not exist."""
REFUSED_AFTER: Final = 0.05
"""The share of new connections that may fail once a service has recovered, beyond that before the fault."""
TOO_LATE: Final = "good answers counted as timeouts even before the fault"


class ServiceState(SteadyState):
    """The steady state of a service. A bound that was kept proves nothing if users had stopped sending."""

    OF_USERS: ClassVar[bool] = True

    def __init__(
        self,
        run: RecordedRun,
        faults: Sequence[FaultWindow],
        changes: Sequence[LoadChange],
        endpoint: str = "",
    ) -> None:
        super().__init__(run, faults, changes, endpoint)
        self.users = Users(run, self.timeline, changes)

    def handles(self, entry: ExpectEntry) -> bool:
        return check_of(entry) in STEADY

    def check(self, entry: ExpectEntry) -> CheckRecord:
        record = super().check(entry)
        if record.result == "pass" and (reason := self._unclassified(entry)):
            message = f"{record.message}; but {reason}"
            return CheckRecord(record.name, "unknown", record.operations, 0.0, message)
        if record.result == "pass" and entry.anomaly and self.doubts:
            # The absence of an expected anomaly would be a Fail, which a part of the load cannot prove.
            return CheckRecord(record.name, "unknown", record.operations, 0.0, record.message)
        if record.result == "fail" and not entry.anomaly:
            with suppress(Unmeasurable):
                return self._allowing_for_late_answers(entry, record)
        return record

    def _allowing_for_late_answers(self, entry: ExpectEntry, failed: CheckRecord) -> CheckRecord:
        """Returns the failed check with advice, or as unknown, if longer timeouts would have saved it.

        A fault is not to blame for an endpoint that is usually late without it. Raises Unmeasurable.
        """
        late = self.late_answers
        if self._record.faults and entry.during in ("before", "warmUp"):
            return failed  # `_describe_unhealthy` has given the advice.
        if self._record.faults and self._is_saved_by(late.fitting_timeouts(only_usual=True), entry):
            message = f"{TOO_LATE}: {late.advice()}"
            return CheckRecord(failed.name, "unknown", failed.operations, 0.0, message, failed.evidence)
        if self._is_saved_by(late.fitting_timeouts(only_usual=False), entry):
            return replace(failed, message=f"{failed.message}; without any fault, {late.advice()}")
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
        reasons = self.users.doubts()
        reasons += self._new_users_refused()
        reasons += self._timeout_doubts()
        if not self._record.faults:
            return reasons
        reasons += missed_by_affinity(self._record)
        # The other pods may have served every request, and only more time would show whether it comes back.
        for crash in self._record.crashes[:MAX_ROWS]:
            pod, container, code = crash.pod, crash.container, crash.exit_code
            reasons.append(doubts.POD_CRASHED.about(pod=pod, container=container, code=code))
        with suppress(Unmeasurable):
            before, during = self.tally("before"), self.tally("fault")
            unserved = _never_served(before, during)
            if any(map(self.late_answers.explain, unserved)):
                reasons.append(doubts.ANSWERS_TOO_LATE.about(advice=self.late_answers.advice()))
            if endpoints := list(filterfalse(self.late_answers.explain, unserved))[:MAX_ROWS]:
                reasons.append(
                    doubts.NEVER_SERVED.about(already=self._already, endpoints=join_names(endpoints))
                )
            if self.users.left and is_deserted(during.period, self.requests, before):
                reasons.append(doubts.USERS_LEFT.about())
            elif self.users.were_dismissed(self.timeline.end_ns):
                reasons += self._abandoned(before)
        with suppress(Unmeasurable):
            reasons += self._silent()
        reasons += self._still_failing_doubts()
        return reasons

    @cached_property
    def new_connections(self) -> NewConnections:
        return NewConnections(self._run)

    def _new_users_refused(self) -> list[Reason]:
        """Returns a doubt for each period in which the load kept a bound that new connections broke."""
        by_period: dict[str, Reason] = {}
        for entry in self._record.scenario_spec.expect:
            check, during = check_of(entry), entry.during or "after"
            if check not in ("errorRate", "availability", RECOVERED) or during in by_period:
                continue
            with suppress(Unmeasurable):
                tolerated = self._tolerated_refusals(entry)
                outage = self.new_connections.hidden_outage(self.tally(during), tolerated)
                if outage and super().check(entry).result == "pass":
                    when = in_words(during) if self._record.faults else "under load"
                    by_period[during] = doubts.NEW_USERS_REFUSED.about(when=when, outage=outage, check=check)
        return list(by_period.values())

    def _tolerated_refusals(self, entry: ExpectEntry) -> float:
        """Returns the share of new connections that may fail under this bound. Raises Unmeasurable."""
        if check_of(entry) == RECOVERED:
            return REFUSED_AFTER + self.new_connections.failed_share(self.tally("before").period.windows)
        tolerated = self._of_endpoint(entry.endpoint or "")._bounds(entry).tolerated
        return 1.0 if tolerated is None else tolerated

    @cached_property
    def _silences(self) -> Silences:
        return Silences(self.requests, self.timeline, self.users.may_have_left)

    def _silent(self) -> list[Reason]:
        """Returns a doubt for each endpoint that fell silent for good. Raises Unmeasurable."""
        final = [silence for silence in self._silences.found if silence.is_final][:MAX_NAMED]
        if not final:
            return []
        # Where a scenario shows that the service stays broken, what depends on it is rightly silent.
        if self._expects_lasting_damage:
            last = recovery(self.requests, self.timeline.rests()[-1], self.baseline)
            if not last.lasted:
                return []
        return [
            doubts.ENDPOINT_SILENT.about(
                endpoint=silence.subject, time=format_history_time(silence.window.start_ns), due=silence.due
            )
            for silence in final
        ]

    @property
    def _expects_lasting_damage(self) -> bool:
        expected = (entry for entry in self._record.scenario_spec.expect if entry.anomaly)
        return any(check_of(entry) == RECOVERED or entry.during == "after" for entry in expected)

    @cached_property
    def still_failing(self) -> StillFailing:
        return StillFailing(self.requests, self.timeline)

    def _still_failing_doubts(self) -> Iterator[Reason]:
        # A scenario that expects nothing of the time after the faults may end before a sound service is back.
        if self._record.aborted or self._expects_lasting_damage or not self.users.judges_after:
            return
        bounds = [entry for entry in self._record.scenario_spec.expect if check_of(entry) == RECOVERED]
        if bounds:
            failing = list(chain.from_iterable(self.still_failing.by_rest.values()))
        else:  # The scenario allows any time for recovering, and a stray failure.
            failing = [endpoint for endpoint in self.still_failing.at_the_end if endpoint.failures > 1]
        checks = (SteadyState.check(self, entry) for entry in bounds)
        if failing and any(check.result == "fail" or check.busy_machine for check in checks):
            return  # That check names them, or the machine.
        distinct = {endpoint.name: endpoint for endpoint in failing}
        for endpoint in list(distinct.values())[:MAX_NAMED]:
            yield doubts.ENDPOINT_STILL_FAILING.about(
                endpoint=endpoint.name,
                times=format_times(endpoint.failures),
                error=endpoint.problems,
                time=format_history_time(endpoint.last.end_ns),
            )

    def _recovery(self, rest: Period) -> Recovery:
        return self.still_failing.added_to(self._silences.added_to(super()._recovery(rest)))

    def _not_recovered(self, name: str, expected: str, worst: Recovery, limit_ns: float) -> CheckRecord:
        record = super()._not_recovered(name, expected, worst, limit_ns)
        for period in self.timeline.rests() if record.busy_machine else ():
            unstarved = recovery(self._unstarved, period, self.baseline)
            if (silent := self._silences.added_to(unstarved)).after_ns > max(limit_ns, unstarved.after_ns):
                return undecided_recovery(name, silent, expected)
        if record.result != "fail":
            return record
        due_ns = worst.period.windows[0].start_ns + limit_ns
        late = (request for request in requests_after(self.requests, worst.period) if request.end_ns > due_ns)
        remaining = self.still_failing.describe_remaining(worst.period, late, self.baseline)
        if remaining:
            return replace(record, message=f"{record.message}. After that, {remaining}")
        return record

    def _unclassified(self, entry: ExpectEntry) -> str:
        """Describes the errors that `failures` left out if they might break the bound, or returns ""."""
        failures = self._record.scenario_spec.failures
        if not failures or "rejected" in failures:
            return ""
        with suppress(Unmeasurable):
            requests = self._of_endpoint(entry.endpoint or "").requests
            periods = [self.timeline.period(entry.during)] if entry.during else self.timeline.rests()
            for period in periods:
                if clause := left_out(requests, self.timeline, period):
                    strict = _StrictState(self._run, self.timeline.faults, self._changes)
                    return "" if strict.check(entry).result == "pass" else clause
        return ""

    def _abandoned(self, before: Tally) -> Iterator[Reason]:
        """Yields a doubt if a shape took away all users of an endpoint, which would hide its failures."""
        for period in ("fault", "after") if self.users.judges_after else ("fault",):
            with suppress(Unmeasurable):
                if endpoints := abandoned_endpoints(self.tally(period), before)[:MAX_ROWS]:
                    yield doubts.ENDPOINTS_ABANDONED.about(
                        endpoints=join_names(endpoints), when=in_words(period)
                    )

    @cached_property
    def late_answers(self) -> LateAnswers:
        """The endpoints that were late before the fault. Raises Unmeasurable."""
        return LateAnswers(self.requests, self.timeline.period("before"), self._unstarved)

    def _timeout_doubts(self) -> Iterator[Reason]:
        timeline = self.timeline
        if timeline.end_ns > timeline.start_ns:
            whole = Period((Window(0, timeline.end_ns),), timeline.end_ns)
            yield from timeout_doubts(self.requests, whole, self.users.judged_until() or timeline.end_ns)

    def _unhealthy(self, figures: str, limit_ns: float | None = None) -> str:
        if limit_ns is not None:
            if advice := slow_by_design(self.requests, self.timeline.period("before"), limit_ns):
                return f"the bound was not met before the fault either: {figures}; {advice}"
            return super()._unhealthy(figures)
        advice = self.late_answers.advice()
        if self.late_answers.explain_all:
            return f"{TOO_LATE}: {advice}"
        return super()._unhealthy(f"{figures}; {advice}" if advice else figures)

    @property
    def _already(self) -> str:
        return "requests failed before the fault too" if self.users.broken() else super()._already

    @property
    def _load_dwindled(self) -> bool:
        return self.users.dwindled

    def _compare(self, tally: Tally, bounds: Bounds, during: str) -> tuple[Tally, Finding]:
        finding = bounds.compare(tally, during)
        if finding.result == "pass" and (worst := self._worst_fault(tally, bounds)):
            return worst
        return tally, finding

    def _why_unproven(self, entry: ExpectEntry, bounds: Bounds, period: Period, found: Finding) -> str:
        if found.result == "pass":
            idle = self._idle(period, bounds.tolerated)
            return idle or missed_shutdown(self._record, self.requests, period)
        if found.result == "fail" and check_of(entry) == "throughput":
            if self.users.dwindled:
                return "users of the load had ended, and sent nothing more"
            if self.users.were_dismissed(period.windows[-1].end_ns):
                return "the load's shape had taken users away"
        return ""

    def _worst_fault(self, whole: Tally, bounds: Bounds) -> tuple[Tally, Finding] | None:
        """Returns the tally and result of the first of several faults that breaks the bound by itself.

        Mild faults must not make up for such a fault.
        """
        period = whole.period
        for window in period.windows if len(period.windows) > 1 else ():
            single = period._replace(windows=(window,))
            tally = Tally(single, self.requests.of(single))
            if (finding := bounds.compare(tally, "fault")).result == "fail":
                when = f"from {format_history_time(window.start_ns)} to {format_history_time(window.end_ns)}"
                return tally, finding._replace(message=f"{when}, {finding.message}")
        return None

    def _idle(self, period: Period, tolerated: float | None) -> str:
        """Describes users whose missing requests might have broken a bound. Empty if they are few."""
        # One endpoint's users are idle whenever they use other endpoints.
        if tolerated is None or self._endpoint:
            return ""
        with suppress(Unmeasurable):
            idle = idle_users(period, self.requests, self.tally("before"), self.users.left)
            if idle.share > tolerated:
                return (
                    f"{idle.describe('sent nothing for most of that time')}, unlike before: they back off, "
                    "or wait for something that Locust does not record, such as a streamed body or a retry"
                )
        return ""


class _StrictState(ServiceState):
    """The same run, with the errors that the load could not classify counted as failures."""

    REQUESTS = CountingUnclassified


def _never_served(before: Tally, during: Tally) -> list[str]:
    """Returns the endpoints whose requests all failed, in both periods."""
    sent, failures = before.sent + during.sent, before.failures + during.failures
    return [
        endpoint
        for endpoint in before.sent
        if failures[endpoint] == sent[endpoint] >= NEVER_SERVED and not endpoint.startswith(f"{TASK} ")
    ]
