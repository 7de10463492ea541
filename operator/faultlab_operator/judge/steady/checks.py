"""Checks expectations on the steady state, such as `{check: p99, during: fault, atMost: 500ms}`. Pure.

A broken bound is held against the system only if nothing else explains it, such as its health before the
fault or a busy machine. These rules hold for any load. `service.py` adds those about a service's users.
"""

from collections.abc import Sequence
from contextlib import suppress
from functools import cached_property
from typing import ClassVar, Final, Literal

from msgspec.structs import replace

from faultlab.contract.lesson import Damage
from faultlab.contract.load import LoadChange
from faultlab.contract.run import CheckRecord
from faultlab_operator.common.formatting import format_count, format_duration, join_names
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.figures.catalog import Unmeasurable
from faultlab_operator.judge.figures.stated import Stated
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.replaced_pods import check_successors
from faultlab_operator.judge.starvation import Starvation
from faultlab_operator.judge.steady.bounds import LATENCIES, Bounds, Finding, measure, too_few
from faultlab_operator.judge.steady.catalog import FEWEST, PERIODS, RECOVERED, STEADY, check_of
from faultlab_operator.judge.steady.evidence import MAX_ROWS, evidence_of
from faultlab_operator.judge.steady.periods import Period, Timeline, in_words
from faultlab_operator.judge.steady.recovery import (
    SHORTEST_HOLD_NS,
    Baseline,
    Recovery,
    recovery,
    requests_after,
)
from faultlab_operator.judge.steady.requests import Requests, printable
from faultlab_operator.judge.steady.tally import Tally
from faultlab_operator.judge.steady.unstarved import UnstarvedRequests
from faultlab_operator.judge.windows import FaultWindow
from faultlab_operator.resources.duration import Duration
from faultlab_operator.runs.scenario_spec import ExpectEntry

UNHEALTHY: Final = 0.1
"""A service with a higher error rate before the fault has no steady state to return to."""
UNDISTURBED_PERCENTILE: Final = 25
"""On a busy machine the faster requests show what a service's latency would be."""
IDLE_AFTER: Final = 0.05
"""The share of the users' time that may be idle once a service has recovered."""
_BEFORE: Final = ("before", "warmUp")
_OF_SPEED: Final = (*LATENCIES, "throughput")


class _Starved(Unmeasurable):
    """A busy machine spoilt the baseline."""


class SteadyState:
    """Measures a run's periods, each once, and checks expectations against them."""

    OF_USERS: ClassVar[bool] = False
    """Whether the requests come from a service's users. See `Bounds`."""
    REQUESTS: ClassVar[type[Requests]] = Requests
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
        self._of_endpoints: dict[str, SteadyState] = {endpoint: self}
        self.timeline = Timeline(run, faults, changes)
        self.requests = self.REQUESTS(run.operations, run.record.scenario_spec, endpoint)
        self.starvation = Starvation(run.record, changes)

    def handles(self, entry: ExpectEntry) -> bool:
        """Returns whether this class decides the entry.

        A store's figures over `warmUp`, `settle` and `timeline.N` are left to `FigureChecks`.
        """
        name = check_of(entry)
        return name in STEADY and bool(
            name in ("p99", "availability", RECOVERED)
            or entry.anomaly
            or set(entry.periods).intersection(PERIODS)
        )

    def tally(self, period: str) -> Tally:
        """Returns the counts and latencies of the named period. Raises Unmeasurable."""
        if period not in self._tallies:
            resolved = self.timeline.period(period)
            self._tallies[period] = Tally(resolved, self.requests.of(resolved))
        return self._tallies[period]

    def check(self, entry: ExpectEntry) -> CheckRecord:
        """Decides an entry of `expect`. The result is unknown if the run lacks the data for it."""
        figure, during, endpoint = check_of(entry), entry.during, entry.endpoint or ""
        name = f"{figure} of {printable(endpoint)}" if endpoint else figure
        name += f" during {during}" if during else ""
        if figure == RECOVERED and (unready := check_successors(name, self._record, self.starvation)):
            return unready
        try:
            state = self._of_endpoint(endpoint)
            record = state._recovered(name, entry) if figure == RECOVERED else state._bounded(name, entry)
        except Unmeasurable as error:
            cause = "the run was aborted" if self._record.aborted and during != "before" else error
            is_busy = isinstance(cause, _Starved)
            return CheckRecord(name, "unknown", 0, 0.0, f"cannot be stated: {cause}", busy_machine=is_busy)
        if record.result == "pass" and self._record.aborted and during not in _BEFORE:
            message = f"the run was aborted; until then {record.message}"
            return CheckRecord(name, "unknown", record.operations, 0.0, message)
        return record

    @cached_property
    def baseline(self) -> Baseline:
        """The service's normal behaviour before the first fault. Raises Unmeasurable."""
        before = self.tally("before")
        if before.failed > UNHEALTHY * before.total:
            if self._tally_unstarved(before.period).failed <= UNHEALTHY * before.total:
                raise _Starved(
                    f"{format_count(before.failed, 'request')} timed out while {self._starved_before}"
                )
            raise Unmeasurable(self._unhealthy(measure("errorRate", before)[1]))
        if before.total < FEWEST:
            raise Unmeasurable(too_few(before.total, FEWEST, "before"))
        shaped = self._record.load_shaped or self._record.scenario_spec.load.shape
        changed = any(
            change.what in ("users", "rate") and change.time_ns > self.timeline.start_ns
            for change in self._changes
        )
        return Baseline.of(before, constant_load=not (shaped or changed or self._load_dwindled))

    @cached_property
    def recoveries(self) -> list[Recovery]:
        """The recovery after each heal that left no fault active. Raises Unmeasurable."""
        # Both calls raise if the run lacks that period.
        self.timeline.period("fault")
        self.timeline.period("settle")
        return [self._recovery(period) for period in self.timeline.rests()]

    def _recovery(self, rest: Period) -> Recovery:
        return recovery(self.requests, rest, self.baseline)

    @cached_property
    def _usual_ns(self) -> int:
        with suppress(Unmeasurable):
            return self.tally("before").prompt_percentile_ns(UNDISTURBED_PERCENTILE) or 0
        return 0

    @cached_property
    def _unstarved(self) -> UnstarvedRequests:
        return UnstarvedRequests(self._run, self._endpoint, self.starvation, self._usual_ns)

    def _tally_unstarved(self, period: Period) -> Tally:
        """Tallies a period as it would have been at best on a machine that was not busy."""
        gaps = Tally(period, self.requests.of(period)).gaps()
        delay_ns = sum(self.starvation.delay_ns(gap, self._usual_ns) for gap in gaps)
        lost_ns = min(delay_ns, sum(map(self.starvation.lost_ns, period.windows)))
        return Tally(period, self._unstarved.of(period), lost_ns)

    @property
    def _starved_before(self) -> str:
        return self.starvation.describe(self.timeline.period("before").windows, in_words("before"))

    @property
    def _already(self) -> str:
        """The clause that says that the system failed requests before the fault."""
        return "the service was already unhealthy before the fault"

    def _unhealthy(self, figures: str, _limit_ns: float | None = None) -> str:
        """Describes figures that were already bad before the fault. `_limit_ns` is the bound of a latency."""
        return f"{self._already}: {figures}"

    @property
    def _load_dwindled(self) -> bool:
        """Whether the load lost users that nobody took away. A store's clients never end."""
        return False

    def _of_endpoint(self, endpoint: str) -> "SteadyState":
        """Returns the state of one endpoint. Raises Unmeasurable if it got no request, as after a typo."""
        if endpoint not in self._of_endpoints:
            state = type(self)(self._run, self.timeline.faults, self._changes, endpoint)
            if self._run.operations and not state.requests.exist():
                requested = [name for name, _ in self.tally("before").sent.most_common(MAX_ROWS)]
                others = f"; the load asked for {join_names(requested)}" if requested else ""
                raise Unmeasurable(f"no request went to this endpoint{others}")
            self._of_endpoints[endpoint] = state
        return self._of_endpoints[endpoint]

    def _bounded(self, name: str, entry: ExpectEntry) -> CheckRecord:
        """Checks a bound on a figure, and whether the machine or the baseline explains a violation."""
        during = entry.during or ""
        whole, bounds = self.tally(during), self._bounds(entry)
        tally, finding = self._compare(whole, bounds, during)
        record = CheckRecord(name, finding.result, tally.total, 0.0, finding.message)
        if finding.result == "pass" and entry.relative_to and check_of(entry) in _OF_SPEED:
            # A slow service can look good beside a period in which the machine was slow.
            windows = self.tally(entry.relative_to).period.windows
            if self.starvation.disturbs(windows):
                return self.starvation.excuse(record, windows, in_words(entry.relative_to))
        if reason := self._why_unproven(entry, bounds, tally.period, finding):
            return replace(record, result="unknown", message=f"{finding.message}; but {reason}")
        if finding.result == "fail":
            if self._is_broken_by_machine(entry, whole.period, during):
                record = self.starvation.excuse(record, tally.period.windows, in_words(during))
            elif (earlier := self._broken_before(entry)) is not None:
                result: Literal["fail", "unknown"] = "fail" if during in _BEFORE else "unknown"
                finding, tally, during = earlier, self.tally("before"), "before"
                record = CheckRecord(name, result, tally.total, 0.0, finding.message)
            evidence = evidence_of(self.requests.of(tally.period), finding.offends, self.timeline.faults)
            record = replace(record, evidence=evidence)
        return self._stated(record, check_of(entry), during, tally, finding)

    def _stated(
        self, record: CheckRecord, figure: str, during: str, tally: Tally, found: Finding
    ) -> CheckRecord:
        """Returns the record with the measured value added, as its damage or as its `held` clause."""
        value, start_ns = measure(figure, tally)[0], tally.period.windows[0].start_ns
        if value is None:
            return record
        onsets_ns: list[int] = []
        if record.result == "fail":
            offending = filter(found.offends, self.requests.of(tally.period))
            onsets_ns = [max(start_ns, request.operation.start) for request in offending] or [start_ns]
        caveat = (
            "users went without a good answer for longer than the bound allows" if found.is_hidden else ""
        )
        figure_value = Stated(
            self._record, figure, during, value, printable(self._endpoint), tally is self.tally(during)
        )
        return figure_value.added_to(record, onsets_ns, caveat)

    def _compare(self, tally: Tally, bounds: Bounds, during: str) -> tuple[Tally, Finding]:
        """Returns the requests that decide a bound, and how they compare with it."""
        return tally, bounds.compare(tally, during)

    def _why_unproven(self, _entry: ExpectEntry, _bounds: Bounds, _period: Period, _finding: Finding) -> str:
        """Returns why the load leaves a finding unproven; empty if it does not."""
        return ""

    def _idle(self, _period: Period, _tolerated: float | None) -> str:
        """Returns a clause about users who sent too little. `client_coverage.py` does this for a store."""
        return ""

    def _is_broken_by_machine(self, entry: ExpectEntry, period: Period, during: str) -> bool:
        """Returns whether a broken bound may have held without starvation, overall and in each fault."""
        if not any(map(self.starvation.lost_ns, period.windows)):
            return False
        bounds = self._bounds(entry, self._unstarved)
        periods = {
            period,
            *(period._replace(windows=(window,)) for window in period.windows if self.OF_USERS),
        }
        return all(
            bounds.compare(self._tally_unstarved(candidate), during).result != "fail" for candidate in periods
        )

    def _broken_before(self, entry: ExpectEntry) -> Finding | None:
        """Returns the failing result if the bound was already broken before the fault, and None otherwise.

        A fault is not to blame for a bound that the service did not keep without it.
        """
        figure = check_of(entry)
        healthy = STEADY[figure].by.healthy
        if entry.relative_to or not entry.bound(healthy) or not self._record.faults:
            return None
        entry = entry.with_only(healthy)
        try:
            finding = self._bounds(entry).compare(self.tally("before"), "before")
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
        return finding._replace(message=self._unhealthy(finding.message, finding.limit_ns))

    def _bounds(self, entry: ExpectEntry, requests: Requests | None = None) -> Bounds:
        unit, before = self._unit(check_of(entry), entry.relative_to), None
        with suppress(Unmeasurable):
            before = self.tally("before")
        return Bounds(entry, unit, requests or self.requests, before, of_users=self.OF_USERS)

    def _unit(self, figure: str, baseline: str | None) -> float:
        """Returns the figure of the `baseline` period, of which relative bounds are multiples, or else 1."""
        if baseline is None:
            return 1.0
        tally = self.tally(baseline)
        if tally.total < FEWEST:
            raise Unmeasurable(too_few(tally.total, FEWEST, baseline))
        unit = measure(figure, tally)[0]
        if not unit:
            raise Unmeasurable(f"it was 0 {in_words(baseline)}")
        return unit

    def _recovered(self, name: str, entry: ExpectEntry) -> CheckRecord:
        """Checks that the service was back to normal within the entry's `atMost`. Raises Unmeasurable."""
        limit = Duration(entry.at_most or "")
        limit_ns, expected = limit.ms * NS_PER_MS, f"at most {limit.seconds:g} s expected"
        worst, last = max(self.recoveries, key=lambda candidate: candidate.after_ns), self.recoveries[-1]
        if worst.after_ns > limit_ns:
            return self._not_recovered(name, expected, worst, limit_ns)
        if last.symptom and not last.lasted:
            advice = "use a longer settle, and a shape that lasts as long"
            raise Unmeasurable(f"{describe_recovery(last)}, and then the load ended: {advice}")
        if not last.lasted or last.requests_since < FEWEST:
            healthy_for = format_duration(last.period.length_ns - last.after_ns)
            raise Unmeasurable(
                f"the service was well for the last {healthy_for} and "
                f"{format_count(last.requests_since, 'request')}; "
                f"{format_duration(SHORTEST_HOLD_NS)} and {FEWEST} are needed: use a longer settle, or more users"
            )
        if cut_short := [
            candidate for candidate in self.recoveries if candidate.symptom and not candidate.lasted
        ]:
            clause = describe_recovery(cut_short[0])
            raise Unmeasurable(f"{clause}, and then the next fault began: leave more time between the faults")
        # Until the time for recovering is over, users may still wait.
        window = last.period.windows[0]
        due = Window(min(window.start_ns + round(limit_ns), window.end_ns - SHORTEST_HOLD_NS), window.end_ns)
        if idle := self._idle(last.period._replace(windows=(due,)), IDLE_AFTER):
            raise Unmeasurable(f"after the fault, {idle}")
        before = self.tally("before")
        if self.starvation.disturbs(before.period.windows):
            # Slow requests before the fault would make slow ones after it look normal.
            strict = Baseline.of(before, constant_load=False, percentile=UNDISTURBED_PERCENTILE)
            if not self._recovers_within(limit_ns, strict):
                raise _Starved(f"the service's usual latency is not known, because {self._starved_before}")
        reported = worst if worst.lasted else last
        return CheckRecord(
            name, "pass", 0, 0.0, f"{describe_recovery(reported)}; {expected}", held=_recovery_time(reported)
        )

    def _not_recovered(self, name: str, expected: str, worst: Recovery, limit_ns: float) -> CheckRecord:
        """Returns a failure for a late recovery, or `unknown` if something else may explain it."""
        message = f"{describe_recovery(worst)}; {expected}"
        due_ns, baseline = worst.period.windows[0].start_ns + limit_ns, self.baseline
        late = (request for request in requests_after(self.requests, worst.period) if request.end_ns > due_ns)
        evidence = evidence_of(
            late, lambda request: request.failed or baseline.is_slow(request), self.timeline.faults
        )
        if self._recovers_within(limit_ns, baseline):
            return undecided_recovery(name, worst, expected)
        if self._recovers_within(limit_ns, baseline._replace(spares_newcomers=True)):
            excuse = "the slow ones went to endpoints that nobody asked for before the fault"
            return CheckRecord(name, "unknown", 0, 0.0, f"{message}; but {excuse}", evidence)
        # The damage stems from the fault whose end began this period.
        onset_ns = worst.period.windows[0].start_ns - 1
        damage = Damage(worst.after_ns / NS_PER_MS, "ms", _recovery_time(worst), (onset_ns,))
        record = CheckRecord(name, "fail", 0, 0.0, message, evidence, damage=damage)
        periods = self.timeline.rests()
        if self.starvation.occurred and max(map(self._recover_unstarved_ns, periods)) <= limit_ns:
            return self.starvation.excuse(record, worst.period.windows, in_words("after"))
        return record

    def _recovers_within(self, limit_ns: float, baseline: Baseline) -> bool:
        periods = self.timeline.rests()
        return all(recovery(self.requests, period, baseline).after_ns <= limit_ns for period in periods)

    def _recover_unstarved_ns(self, rest: Period) -> int:
        """Returns the shortest time in which the service may have recovered without starvation."""
        unstarved, healed_ns = recovery(self._unstarved, rest, self.baseline), rest.windows[0].start_ns
        recovering = Window(healed_ns, healed_ns + unstarved.after_ns)
        killed: set[str] = set()
        for fault in self._record.faults:
            if fault.action == "kill":
                killed.update(fault.onsets)
        start_ns = self.starvation.pod_delay_ns(killed, recovering, assume_cpu_bound=unstarved.lasted)
        return (
            unstarved.after_ns - start_ns - (self.starvation.delay_ns(recovering) if unstarved.lasted else 0)
        )


def undecided_recovery(name: str, result: Recovery, expected: str) -> CheckRecord:
    """Returns the result for a recovery that is late only because an endpoint is rarely used, or silent."""
    silent = "that may be the doing of the Locust file, which reported no failure"
    excuse = "too few requests failed to be sure" if result.is_open else silent
    return CheckRecord(name, "unknown", 0, 0.0, f"{describe_recovery(result)}; {expected}; but {excuse}")


def describe_recovery(result: Recovery) -> str:
    """Describes the time after a heal in a clause, with what was wrong in it."""
    if not result.symptom:
        return _recovery_time(result)
    return f"{_recovery_time(result)}{'; until then' if result.lasted else ':'} {result.symptom}"


def _recovery_time(result: Recovery) -> str:
    if not result.symptom:
        return "the service was back to normal as soon as the fault ended"
    state = "was back to normal" if result.lasted else "had not recovered"
    return f"the service {state} {format_duration(result.after_ns)} after the fault ended"
