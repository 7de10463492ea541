"""Checks expectations on the steady state, such as `{check: p99, during: fault, atMost: 500ms}`. Pure.

A broken bound is held against the system only if nothing else explains it, such as its health before the
fault or a busy machine. These rules hold for any load. `service.py` adds those about a service's users.
"""

from collections.abc import Sequence
from contextlib import suppress
from functools import cached_property
from typing import ClassVar, Final, Literal

from msgspec.structs import replace

from faultlab.contract.load import LoadChange
from faultlab.contract.run import CheckRecord
from faultlab.contract.summary import Damage
from faultlab.text import format_count, join_names
from faultlab_operator.common.formatting import format_duration
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.figures.catalog import Unmeasurable
from faultlab_operator.judge.figures.values import FigureValue
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.replaced_pods import check_successors
from faultlab_operator.judge.starvation import Starvation
from faultlab_operator.judge.steady.bounds import (
    LATENCY_PERCENTILES,
    BoundResult,
    Bounds,
    describe_too_few_requests,
    measure_figure,
)
from faultlab_operator.judge.steady.catalog import (
    MIN_REQUESTS,
    PERIODS,
    RECOVERED,
    STEADY_CHECKS,
    resolve_check_name,
)
from faultlab_operator.judge.steady.evidence import MAX_ROWS, collect_evidence
from faultlab_operator.judge.steady.periods import Period, Timeline, describe_period
from faultlab_operator.judge.steady.recovery import (
    MIN_HEALTHY_NS,
    Baseline,
    Recovery,
    measure_recovery,
    select_recovery_requests,
)
from faultlab_operator.judge.steady.requests import RequestClassifier, make_printable
from faultlab_operator.judge.steady.tally import Tally
from faultlab_operator.judge.steady.unstarved import UnstarvedClassifier
from faultlab_operator.judge.windows import FaultWindow
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.scenario_spec import ExpectEntry

MAX_HEALTHY_ERROR_RATE: Final = 0.1
"""A service with a higher error rate before the fault has no steady state to return to."""
UNDISTURBED_PERCENTILE: Final = 25
"""On a busy machine the faster requests show what a service's latency would be."""
MAX_IDLE_SHARE_AFTER: Final = 0.05
"""The share of the users' time that may be idle once a service has recovered."""
_BASELINE_PERIODS: Final = ("before", "warmUp")
_SPEED_CHECKS: Final = (*LATENCY_PERCENTILES, "throughput")


class _StarvedBaseline(Unmeasurable):
    """A busy machine spoilt the baseline."""


class SteadyState:
    """Measures a run's periods, each once, and checks expectations against them."""

    IS_SERVICE: ClassVar[bool] = False
    """Whether the requests come from a service's users. See `Bounds`."""
    REQUESTS: ClassVar[type[RequestClassifier]] = RequestClassifier
    """Decides which requests count as failed."""

    def __init__(
        self,
        run: RecordedRun,
        faults: Sequence[FaultWindow],
        changes: Sequence[LoadChange],
        endpoint: str = "",
    ) -> None:
        """If `endpoint` is given, only the requests to it count."""
        self._run, self._record = run, run.record
        self._changes, self._endpoint = changes, endpoint
        self._tallies: dict[str, Tally] = {}
        self._by_endpoint: dict[str, SteadyState] = {endpoint: self}
        self.timeline = Timeline(run, faults, changes)
        self.requests = self.REQUESTS(run.operations, run.record.scenario_spec, endpoint)
        self.starvation = Starvation(run.record, changes)

    def can_check(self, entry: ExpectEntry) -> bool:
        """Returns whether this class decides the entry.

        A store's figures over `warmUp`, `settle` and `timeline.N` are left to `FigureChecks`.
        """
        name = resolve_check_name(entry)
        return name in STEADY_CHECKS and bool(
            name in ("p99", "availability", RECOVERED)
            or entry.anomaly
            or set(entry.periods).intersection(PERIODS)
        )

    def tally(self, period: str) -> Tally:
        """Returns the counts and latencies of the named period. Raises Unmeasurable."""
        if period not in self._tallies:
            resolved = self.timeline.get_period(period)
            self._tallies[period] = Tally(resolved, self.requests.select(resolved))
        return self._tallies[period]

    def check(self, entry: ExpectEntry) -> CheckRecord:
        """Decides an entry of `expect`. The result is unknown if the run lacks the data for it."""
        figure, during, endpoint = resolve_check_name(entry), entry.during, entry.endpoint or ""
        name = f"{figure} of {make_printable(endpoint)}" if endpoint else figure
        name += f" during {during}" if during else ""
        if figure == RECOVERED and (unready := check_successors(name, self._record, self.starvation)):
            return unready
        try:
            state = self._get_endpoint_state(endpoint)
            record = (
                state._check_recovered(name, entry)
                if figure == RECOVERED
                else state._check_bound(name, entry)
            )
        except Unmeasurable as error:
            cause = "the run was aborted" if self._record.abort_reason and during != "before" else error
            is_busy = isinstance(cause, _StarvedBaseline)
            return CheckRecord(name, "unknown", 0, 0.0, f"cannot be stated: {cause}", busy_machine=is_busy)
        if record.result == "pass" and self._record.abort_reason and during not in _BASELINE_PERIODS:
            message = f"the run was aborted; until then {record.message}"
            return CheckRecord(name, "unknown", record.operations, 0.0, message)
        return record

    @cached_property
    def baseline(self) -> Baseline:
        """The service's normal behaviour before the first fault. Raises Unmeasurable."""
        before = self.tally("before")
        if before.failed > MAX_HEALTHY_ERROR_RATE * before.total:
            if self._tally_unstarved(before.period).failed <= MAX_HEALTHY_ERROR_RATE * before.total:
                raise _StarvedBaseline(
                    f"{format_count(before.failed, 'request')} timed out while "
                    f"{self._baseline_starvation_clause}"
                )
            raise Unmeasurable(self._describe_unhealthy(measure_figure("errorRate", before)[1]))
        if before.total < MIN_REQUESTS:
            raise Unmeasurable(describe_too_few_requests(before.total, MIN_REQUESTS, "before"))
        shaped = self._record.load_shaped or self._record.scenario_spec.load.shape
        changed = any(
            change.what in ("users", "rate") and change.time_ns > self.timeline.start_ns
            for change in self._changes
        )
        return Baseline.from_tally(before, constant_load=not (shaped or changed or self._has_load_dwindled))

    @cached_property
    def recoveries(self) -> list[Recovery]:
        """The recovery after each heal that left no fault active. Raises Unmeasurable."""
        # Both calls raise if the run lacks that period.
        self.timeline.get_period("fault")
        self.timeline.get_period("settle")
        return [self._measure_recovery(period) for period in self.timeline.list_recovery_periods()]

    def _measure_recovery(self, period: Period) -> Recovery:
        return measure_recovery(self.requests, period, self.baseline)

    @cached_property
    def _usual_ns(self) -> int:
        with suppress(Unmeasurable):
            return self.tally("before").prompt_percentile_ns(UNDISTURBED_PERCENTILE) or 0
        return 0

    @cached_property
    def _unstarved(self) -> UnstarvedClassifier:
        return UnstarvedClassifier(self._run, self._endpoint, self.starvation, self._usual_ns)

    def _tally_unstarved(self, period: Period) -> Tally:
        """Tallies a period as it would have been at best on a machine that was not busy."""
        gaps = Tally(period, self.requests.select(period)).iter_gaps()
        delay_ns = sum(self.starvation.delay_ns(gap, self._usual_ns) for gap in gaps)
        lost_ns = min(delay_ns, sum(map(self.starvation.lost_ns, period.windows)))
        return Tally(period, self._unstarved.select(period), lost_ns)

    @property
    def _baseline_starvation_clause(self) -> str:
        return self.starvation.describe(self.timeline.get_period("before").windows, describe_period("before"))

    @property
    def _unhealthy_clause(self) -> str:
        """The clause that says that the system failed requests before the fault."""
        return "the service was already unhealthy before the fault"

    def _describe_unhealthy(self, figures: str, _limit_ns: float | None = None) -> str:
        """Describes figures that were already bad before the fault. `_limit_ns` is the bound of a latency."""
        return f"{self._unhealthy_clause}: {figures}"

    @property
    def _has_load_dwindled(self) -> bool:
        """Whether the load lost users that nobody took away. A store's clients never end."""
        return False

    def _get_endpoint_state(self, endpoint: str) -> "SteadyState":
        """Returns the state of one endpoint. Raises Unmeasurable if it got no request, as after a typo."""
        if endpoint not in self._by_endpoint:
            state = type(self)(self._run, self.timeline.faults, self._changes, endpoint)
            if self._run.operations and not state.requests.has_any():
                requested = [name for name, _ in self.tally("before").sent.most_common(MAX_ROWS)]
                others = f"; the load asked for {join_names(requested)}" if requested else ""
                raise Unmeasurable(f"no request went to this endpoint{others}")
            self._by_endpoint[endpoint] = state
        return self._by_endpoint[endpoint]

    def _check_bound(self, name: str, entry: ExpectEntry) -> CheckRecord:
        """Checks a bound on a figure, and whether the machine or the baseline explains a violation."""
        during = entry.during or ""
        whole, bounds = self.tally(during), self._make_bounds(entry)
        tally, finding = self._compare(whole, bounds, during)
        record = CheckRecord(name, finding.result, tally.total, 0.0, finding.message)
        if finding.result == "pass" and entry.relative_to and resolve_check_name(entry) in _SPEED_CHECKS:
            # A slow service can look good beside a period in which the machine was slow.
            windows = self.tally(entry.relative_to).period.windows
            if self.starvation.disturbs(windows):
                return self.starvation.excuse(record, windows, describe_period(entry.relative_to))
        if reason := self._explain_unproven(entry, bounds, tally.period, finding):
            return replace(record, result="unknown", message=f"{finding.message}; but {reason}")
        if finding.result == "fail":
            if self._is_broken_by_machine(entry, whole.period, during):
                record = self.starvation.excuse(record, tally.period.windows, describe_period(during))
            elif (earlier := self._check_before_fault(entry)) is not None:
                result: Literal["fail", "unknown"] = "fail" if during in _BASELINE_PERIODS else "unknown"
                finding, tally, during = earlier, self.tally("before"), "before"
                record = CheckRecord(name, result, tally.total, 0.0, finding.message)
            evidence = collect_evidence(
                self.requests.select(tally.period), finding.is_offender, self.timeline.faults
            )
            record = replace(record, evidence=evidence)
        return self._add_measured_value(record, resolve_check_name(entry), during, tally, finding)

    def _add_measured_value(
        self, record: CheckRecord, figure: str, during: str, tally: Tally, finding: BoundResult
    ) -> CheckRecord:
        """Returns the record with the measured value added, as its damage or as its `held` clause."""
        value, start_ns = measure_figure(figure, tally)[0], tally.period.windows[0].start_ns
        if value is None:
            return record
        onsets_ns: list[int] = []
        if record.result == "fail":
            offending = filter(finding.is_offender, self.requests.select(tally.period))
            onsets_ns = [max(start_ns, request.operation.start) for request in offending] or [start_ns]
        caveat = (
            "users went without a good answer for longer than the bound allows" if finding.is_hidden else ""
        )
        figure_value = FigureValue(
            self._record, figure, during, value, make_printable(self._endpoint), tally is self.tally(during)
        )
        return figure_value.add_to_record(record, onsets_ns, caveat)

    def _compare(self, tally: Tally, bounds: Bounds, during: str) -> tuple[Tally, BoundResult]:
        """Returns the requests that decide a bound, and how they compare with it."""
        return tally, bounds.compare(tally, during)

    def _explain_unproven(
        self, _entry: ExpectEntry, _bounds: Bounds, _period: Period, _finding: BoundResult
    ) -> str:
        """Returns why the load leaves a finding unproven; empty if it does not."""
        return ""

    def _describe_idle_users(self, _period: Period, _tolerated: float | None) -> str:
        """Returns a clause about users who sent too little. `client_coverage.py` does this for a store."""
        return ""

    def _is_broken_by_machine(self, entry: ExpectEntry, period: Period, during: str) -> bool:
        """Returns whether a broken bound may have held without starvation, overall and in each fault."""
        if not any(map(self.starvation.lost_ns, period.windows)):
            return False
        bounds = self._make_bounds(entry, self._unstarved)
        periods = {
            period,
            *(period._replace(windows=(window,)) for window in period.windows if self.IS_SERVICE),
        }
        return all(
            bounds.compare(self._tally_unstarved(candidate), during).result != "fail" for candidate in periods
        )

    def _check_before_fault(self, entry: ExpectEntry) -> BoundResult | None:
        """Returns the failing result if the bound was already broken before the fault, and None otherwise.

        A fault is not to blame for a bound that the service did not keep without it.
        """
        figure = resolve_check_name(entry)
        healthy = STEADY_CHECKS[figure].by.healthy_bound
        if entry.relative_to or not entry.get_bound(healthy) or not self._record.faults:
            return None
        entry = entry.with_only(healthy)
        try:
            finding = self._make_bounds(entry).compare(self.tally("before"), "before")
        except Unmeasurable:
            return None
        if finding.result != "fail" or self._is_broken_by_machine(
            entry, self.tally("before").period, "before"
        ):
            return None
        if figure == "throughput":  # A closed loop may simply send less.
            return finding._replace(
                message=f"the bound was not met before the fault either: {finding.message}"
            )
        return finding._replace(message=self._describe_unhealthy(finding.message, finding.limit_ns))

    def _make_bounds(self, entry: ExpectEntry, requests: RequestClassifier | None = None) -> Bounds:
        unit, before = self._measure_unit(resolve_check_name(entry), entry.relative_to), None
        with suppress(Unmeasurable):
            before = self.tally("before")
        return Bounds(entry, unit, requests or self.requests, before, is_service=self.IS_SERVICE)

    def _measure_unit(self, figure: str, baseline: str | None) -> float:
        """Returns the figure of the `baseline` period, of which relative bounds are multiples, or else 1."""
        if baseline is None:
            return 1.0
        tally = self.tally(baseline)
        if tally.total < MIN_REQUESTS:
            raise Unmeasurable(describe_too_few_requests(tally.total, MIN_REQUESTS, baseline))
        unit = measure_figure(figure, tally)[0]
        if not unit:
            raise Unmeasurable(f"it was 0 {describe_period(baseline)}")
        return unit

    def _check_recovered(self, name: str, entry: ExpectEntry) -> CheckRecord:
        """Checks that the service was back to normal within the entry's `atMost`. Raises Unmeasurable."""
        limit = Duration(entry.at_most or "")
        limit_ns, expected = limit.ms * NS_PER_MS, f"at most {limit.seconds:g} s expected"
        worst, last = max(self.recoveries, key=lambda candidate: candidate.after_ns), self.recoveries[-1]
        if worst.after_ns > limit_ns:
            return self._judge_late_recovery(name, expected, worst, limit_ns)
        if last.symptom and not last.is_confirmed:
            advice = "use a longer settle, and a shape that lasts as long"
            raise Unmeasurable(f"{describe_recovery(last)}, and then the load ended: {advice}")
        if not last.is_confirmed or last.requests_since < MIN_REQUESTS:
            healthy_for = format_duration(last.period.length_ns - last.after_ns)
            raise Unmeasurable(
                f"the service was well for the last {healthy_for} and "
                f"{format_count(last.requests_since, 'request')}; "
                f"{format_duration(MIN_HEALTHY_NS)} and {MIN_REQUESTS} are needed: use a longer settle, "
                f"or more users"
            )
        if cut_short := [
            candidate for candidate in self.recoveries if candidate.symptom and not candidate.is_confirmed
        ]:
            clause = describe_recovery(cut_short[0])
            raise Unmeasurable(f"{clause}, and then the next fault began: leave more time between the faults")
        # Until the time for recovering is over, users may still wait.
        window = last.period.windows[0]
        due = Window(min(window.start_ns + round(limit_ns), window.end_ns - MIN_HEALTHY_NS), window.end_ns)
        if idle := self._describe_idle_users(last.period._replace(windows=(due,)), MAX_IDLE_SHARE_AFTER):
            raise Unmeasurable(f"after the fault, {idle}")
        before = self.tally("before")
        if self.starvation.disturbs(before.period.windows):
            # Slow requests before the fault would make slow ones after it look normal.
            strict = Baseline.from_tally(before, constant_load=False, percentile=UNDISTURBED_PERCENTILE)
            if not self._recovers_within(limit_ns, strict):
                raise _StarvedBaseline(
                    f"the service's usual latency is not known, because {self._baseline_starvation_clause}"
                )
        reported = worst if worst.is_confirmed else last
        return CheckRecord(
            name,
            "pass",
            0,
            0.0,
            f"{describe_recovery(reported)}; {expected}",
            held=_describe_recovery_time(reported),
        )

    def _judge_late_recovery(self, name: str, expected: str, worst: Recovery, limit_ns: float) -> CheckRecord:
        """Returns a failure for a late recovery, or `unknown` if something else may explain it."""
        message = f"{describe_recovery(worst)}; {expected}"
        due_ns, baseline = worst.period.windows[0].start_ns + limit_ns, self.baseline
        late = (
            request
            for request in select_recovery_requests(self.requests, worst.period)
            if request.end_ns > due_ns
        )
        evidence = collect_evidence(
            late, lambda request: request.failed or baseline.is_slow(request), self.timeline.faults
        )
        if self._recovers_within(limit_ns, baseline):
            return make_undecided_recovery(name, worst, expected)
        if self._recovers_within(limit_ns, baseline._replace(exempts_new_routes=True)):
            excuse = "the slow ones went to endpoints that nobody asked for before the fault"
            return CheckRecord(name, "unknown", 0, 0.0, f"{message}; but {excuse}", evidence)
        # The damage stems from the fault whose end began this period.
        onset_ns = worst.period.windows[0].start_ns - 1
        damage = Damage(worst.after_ns / NS_PER_MS, "ms", _describe_recovery_time(worst), (onset_ns,))
        record = CheckRecord(name, "fail", 0, 0.0, message, evidence, damage=damage)
        periods = self.timeline.list_recovery_periods()
        if self.starvation.occurred and max(map(self._estimate_unstarved_recovery_ns, periods)) <= limit_ns:
            return self.starvation.excuse(record, worst.period.windows, describe_period("after"))
        return record

    def _recovers_within(self, limit_ns: float, baseline: Baseline) -> bool:
        periods = self.timeline.list_recovery_periods()
        return all(
            measure_recovery(self.requests, period, baseline).after_ns <= limit_ns for period in periods
        )

    def _estimate_unstarved_recovery_ns(self, period: Period) -> int:
        """Returns the shortest time in which the service may have recovered without starvation."""
        unstarved, healed_ns = (
            measure_recovery(self._unstarved, period, self.baseline),
            period.windows[0].start_ns,
        )
        recovering = Window(healed_ns, healed_ns + unstarved.after_ns)
        killed: set[str] = set()
        for fault in self._record.faults:
            if fault.action == "kill":
                killed.update(fault.onsets)
        start_ns = self.starvation.pod_delay_ns(killed, recovering, assume_cpu_bound=unstarved.is_confirmed)
        return (
            unstarved.after_ns
            - start_ns
            - (self.starvation.delay_ns(recovering) if unstarved.is_confirmed else 0)
        )


def make_undecided_recovery(name: str, result: Recovery, expected: str) -> CheckRecord:
    """Returns the result for a recovery that is late only because an endpoint is rarely used, or silent."""
    silent = "that may be the doing of the Locust file, which reported no failure"
    excuse = "too few requests failed to be sure" if result.is_open else silent
    return CheckRecord(name, "unknown", 0, 0.0, f"{describe_recovery(result)}; {expected}; but {excuse}")


def describe_recovery(result: Recovery) -> str:
    """Describes the time after a heal in a clause, with what was wrong in it."""
    if not result.symptom:
        return _describe_recovery_time(result)
    return (
        f"{_describe_recovery_time(result)}{'; until then' if result.is_confirmed else ':'} {result.symptom}"
    )


def _describe_recovery_time(result: Recovery) -> str:
    if not result.symptom:
        return "the service was back to normal as soon as the fault ended"
    state = "was back to normal" if result.is_confirmed else "had not recovered"
    return f"the service {state} {format_duration(result.after_ns)} after the fault ended"
