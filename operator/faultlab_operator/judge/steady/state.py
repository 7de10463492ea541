"""Measures the periods of a run, its baseline and its recoveries, each once. Pure.

`checks.py` and `service.py` judge these measurements.
"""

from dataclasses import replace
from functools import cached_property
from typing import Final

from faultlab.text import format_count, join_names
from faultlab_operator.judge.figures.catalog import Unmeasurable
from faultlab_operator.judge.measurements import Measurements
from faultlab_operator.judge.starvation import Starvation
from faultlab_operator.judge.steady.bounds import Bounds, describe_too_few_requests, measure_figure
from faultlab_operator.judge.steady.catalog import MIN_REQUESTS, resolve_check_name
from faultlab_operator.judge.steady.evidence import MAX_ROWS
from faultlab_operator.judge.steady.new_connections import NewConnections
from faultlab_operator.judge.steady.periods import Timeline, describe_period
from faultlab_operator.judge.steady.recovery import Baseline, Recovery, measure_recovery
from faultlab_operator.judge.steady.requests import RequestClassifier
from faultlab_operator.judge.steady.silence import Silences
from faultlab_operator.judge.steady.still_failing import FailingEndpoints
from faultlab_operator.judge.steady.tally import MAX_HEALTHY_ERROR_RATE, Tally
from faultlab_operator.judge.steady.timeouts import TOO_LATE, LateResponses
from faultlab_operator.judge.steady.unstarved import UnstarvedClassifier
from faultlab_operator.judge.steady.users import LoadUsers
from faultlab_operator.runs.scenario_spec import ExpectEntry

UNDISTURBED_PERCENTILE: Final = 25
"""On a busy machine the faster requests show what a service's latency would be."""


class StarvedBaseline(Unmeasurable):
    """A busy machine spoilt the baseline."""


class SteadyState:
    """The measurements of one run, under one classification of its requests."""

    def __init__(self, measured: Measurements, requests: RequestClassifier | None = None) -> None:
        """Without `requests`, all requests count, as the scenario classifies them."""
        self._measured = measured
        self.record = measured.record
        self.requests = requests or RequestClassifier(measured.run.operations, self.record.scenario_spec)
        self.is_service = self.record.is_request_load
        """Whether the load is users who can wait, back off, leave or die. A store's clients do not."""
        self.timeline = Timeline(measured.run, measured.faults, measured.load_changes)
        self.starvation = Starvation(self.record, measured.load_changes)
        self._tallies: dict[str, Tally] = {}
        self._by_endpoint = {self.requests.endpoint: self}

    def reclassify(self, requests: RequestClassifier) -> SteadyState:
        """Returns the state of the same run under another classification of its requests."""
        return SteadyState(self._measured, requests)

    def select_endpoint(self, endpoint: str | None) -> SteadyState:
        """Returns the state of one endpoint, or of all requests for None.

        Raises Unmeasurable if the endpoint got no request, as after a typo.
        """
        endpoint = endpoint or ""
        if endpoint not in self._by_endpoint:
            requests = replace(self.requests, endpoint=endpoint)
            if requests.operations and not requests.has_any():
                requested = [name for name, _ in self.tally("before").sent.most_common(MAX_ROWS)]
                others = f"; the load asked for {join_names(requested)}" if requested else ""
                raise Unmeasurable(f"no request went to this endpoint{others}")
            self._by_endpoint[endpoint] = self.reclassify(requests)
        return self._by_endpoint[endpoint]

    def tally(self, period: str) -> Tally:
        """Returns the counts and latencies of the named period. Raises Unmeasurable."""
        if period not in self._tallies:
            self._tallies[period] = Tally(self.timeline.get_period(period), self.requests)
        return self._tallies[period]

    @cached_property
    def before(self) -> Tally | None:
        """The tally of the time before the first fault, if that was long enough."""
        return self.tally("before") if self.timeline.list_periods(["before"]) else None

    @cached_property
    def unstarved(self) -> UnstarvedClassifier:
        """The same requests as they would have been at best on a machine that was not busy."""
        usual_ns = self.before.prompt_percentile_ns(UNDISTURBED_PERCENTILE) if self.before else None
        return UnstarvedClassifier(self.requests, self.starvation, usual_ns or 0)

    @cached_property
    def baseline(self) -> Baseline:
        """The service's normal behaviour before the first fault.

        Raises Unmeasurable if the service was already unhealthy then, or got too few requests.
        """
        before = self.tally("before")
        if before.is_unhealthy:
            if self.unstarved.tally(before.period).failed <= MAX_HEALTHY_ERROR_RATE * before.total:
                raise self.blame_baseline(f"{format_count(before.failed, 'request')} timed out while")
            raise Unmeasurable(self.describe_early_failures(measure_figure("errorRate", before)[1]))
        if before.total < MIN_REQUESTS:
            raise Unmeasurable(describe_too_few_requests(before.total, MIN_REQUESTS, "before"))
        shaped = self.record.load_shaped or self.record.scenario_spec.load.shape
        changed = any(
            change.what in ("users", "rate") and change.time_ns > self.timeline.start_ns
            for change in self._measured.load_changes
        )
        dwindled = self.is_service and self.users.has_dwindled
        return Baseline.from_tally(before, constant_load=not (shaped or changed or dwindled))

    @cached_property
    def recoveries(self) -> list[Recovery]:
        """The recovery after each heal that left no fault active.

        A service's silent or still failing endpoints prolong it. Raises Unmeasurable if the run lacks a
        fault, a settling period or a baseline.
        """
        # Both calls raise if the run lacks that period.
        self.timeline.get_period("fault")
        self.timeline.get_period("settle")
        recoveries = self.measure_recoveries(self.requests, self.baseline)
        if self.is_service:
            recoveries = [self.silences.extend_recovery(recovery) for recovery in recoveries]
            recoveries = [self.still_failing.extend_recovery(recovery) for recovery in recoveries]
        return recoveries

    def measure_recoveries(self, requests: RequestClassifier, baseline: Baseline) -> list[Recovery]:
        """Measures each recovery by errors, latency and throughput alone."""
        periods = self.timeline.list_recovery_periods()
        return [measure_recovery(requests, period, baseline) for period in periods]

    def make_bounds(self, entry: ExpectEntry) -> Bounds:
        """Returns the entry's bounds. Raises Unmeasurable if they are relative to an unusable figure."""
        unit = 1.0 if entry.relative_to is None else self._measure_unit(entry, entry.relative_to)
        return Bounds(entry, unit, self.before, is_service=self.is_service)

    def _measure_unit(self, entry: ExpectEntry, period: str) -> float:
        """Returns the figure's value in the period that a relative bound refers to.

        Raises Unmeasurable if the period has too few requests or the value is 0.
        """
        tally = self.tally(period)
        if tally.total < MIN_REQUESTS:
            raise Unmeasurable(describe_too_few_requests(tally.total, MIN_REQUESTS, period))
        if unit := measure_figure(resolve_check_name(entry), tally)[0]:
            return unit
        raise Unmeasurable(f"it was 0 {describe_period(period)}")

    def blame_baseline(self, consequence: str) -> StarvedBaseline:
        """Returns an error whose message is `consequence`, followed by how busy the machine was before."""
        cause = self.starvation.describe(self.timeline.get_period("before").windows, "before the fault")
        return StarvedBaseline(f"{consequence} {cause}")

    @property
    def unhealthy_clause(self) -> str:
        """The clause that says that the system failed requests before the fault."""
        if self.is_service and self.users.find_broken_load_doubts():
            return "requests failed before the fault too"
        return "the service was already unhealthy before the fault"

    def describe_early_failures(self, figures: str) -> str:
        """Describes failures before the fault, with advice if a service's timeouts are too short."""
        if self.is_service and (advice := self.late_responses.format_advice()):
            if self.late_responses.are_all_only_late:
                return f"{TOO_LATE}: {advice}"
            figures = f"{figures}; {advice}"
        return f"{self.unhealthy_clause}: {figures}"

    # Only a service has the measurements below.

    @cached_property
    def users(self) -> LoadUsers:
        """What the load reported about its users and their exceptions."""
        return LoadUsers(self._measured.run, self.timeline, self._measured.load_changes)

    @cached_property
    def new_connections(self) -> NewConnections:
        """The connection probe's attempts and the Service's ready endpoints."""
        return NewConnections(self._measured.run)

    @cached_property
    def silences(self) -> Silences:
        """The endpoints that were in steady use until a fault, and then got no requests."""
        return Silences(self.requests, self.timeline, self.users.may_have_left)

    @cached_property
    def still_failing(self) -> FailingEndpoints:
        """The endpoints that failed after a fault had ended, and did not succeed again."""
        return FailingEndpoints(self.requests, self.timeline)

    @cached_property
    def late_responses(self) -> LateResponses:
        """The endpoints that were late before the fault. Raises Unmeasurable."""
        return LateResponses(self.requests, self.timeline.get_period("before"), self.unstarved)
