"""Writes the story and the tables of a run on a service, which has no leader, keys or writes. Pure.

`tests/e2e/recount/service.py` computes each number of these sentences a second time.
"""

from collections.abc import Container, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import chain
from typing import Final, NamedTuple

from faultlab.contract.run import FaultRecord, PeriodCpu, PeriodFigures, RunEvent, ServiceRecord, TableRecord
from faultlab.contract.timeouts import route_of
from faultlab.text import format_count, join_names
from faultlab_operator.common.formatting import format_duration, format_history_time, format_percent
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.figures.catalog import Unmeasurable
from faultlab_operator.judge.replaced_pods import find_unrecovered_faults
from faultlab_operator.judge.steady.catalog import MIN_REQUESTS, PERIODS, RECOVERED
from faultlab_operator.judge.steady.evidence import MAX_ROWS, describe_problems
from faultlab_operator.judge.steady.periods import MIN_PERIOD_NS, PERIOD_LABELS, Period
from faultlab_operator.judge.steady.recovery import Recovery
from faultlab_operator.judge.steady.requests import MAX_NAMED, make_printable
from faultlab_operator.judge.steady.state import SteadyState
from faultlab_operator.judge.steady.tally import Tally
from faultlab_operator.judge.story.faults import describe_fault, describe_restarts
from faultlab_operator.judge.story.narrative import (
    MAX_SENTENCES,
    Remark,
    Story,
    describe_existing,
    order_sentences,
)
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.systems.contract import Sentence

MIN_OUTAGE_NS: Final = NS_PER_S
"""A shorter time without a success is not reported as an outage."""


class _Chapter(NamedTuple):
    """One fault and its consequences."""

    fault: str
    sentences: list[Sentence]
    """The sentences about the fault. The first describes the fault itself."""
    result: str
    severity: float
    """The share of the fault's time in which the service was unavailable."""


class ServiceNarrator:
    """Describes what happened to a service in one run, whatever the scenario expected."""

    def __init__(self, record: RunRecord, steady: SteadyState, events: Sequence[RunEvent]) -> None:
        self._record = record
        self._steady = steady
        self._events = events
        periods = steady.timeline.list_periods(PERIODS if steady.timeline.is_disturbed else PERIODS[:1])
        self._tallies = {name: steady.tally(name) for name in periods}
        self._recoveries: list[Recovery] = []
        with suppress(Unmeasurable):
            # A recovery without a symptom says nothing if there were too few requests, or too little time.
            self._recoveries = [
                recovery
                for recovery in steady.recoveries
                if (recovery.requests_since >= MIN_REQUESTS if recovery.is_confirmed else recovery.symptom)
                and not steady.late_responses.explains_failures_in(recovery.period)
            ]
        self._lacks_pods = bool(find_unrecovered_faults(record))
        if self._lacks_pods:  # Nothing is back to normal then, however well the other pods serve.
            self._recoveries = [recovery for recovery in self._recoveries if not recovery.is_confirmed]

    def build_record(self) -> ServiceRecord:
        """Returns the service's figures for verdict.json: its periods, worst recovery and users."""
        worst = max(
            self._recoveries, key=lambda recovery: (recovery.is_open, recovery.after_ns), default=None
        )
        recovered = worst is not None and worst.is_confirmed
        can_tell = self._lacks_pods or (worst is not None and not worst.is_too_short_to_tell)
        return ServiceRecord(
            periods=tuple(_build_period_figures(name, tally) for name, tally in self._tallies.items()),
            recovered=recovered if can_tell else None,
            recovery_ms=worst.after_ns / NS_PER_MS if worst is not None and recovered else None,
            users=self._steady.users.counts,
            exceptions=self._steady.users.exceptions,
        )

    def build_tables(self) -> tuple[TableRecord, ...]:
        """Returns the tables of requests by period and by endpoint, and of the Locust file's exceptions."""
        exceptions = self._steady.users.build_tables()
        if not self._tallies:
            return exceptions
        is_disturbed = self._steady.timeline.is_disturbed
        labels = {name: PERIOD_LABELS[name] if is_disturbed else "whole run" for name in self._tallies}
        columns = {labels[name]: tally for name, tally in self._tallies.items() if name != "after"}
        if (recovering := self._tally_while_recovering()) is not None and recovering.failed:
            columns["while recovering"] = recovering
        if "after" in self._tallies:
            columns[labels["after"]] = self._tallies["after"]
        failing = {endpoint.name for endpoint in self._steady.still_failing.at_the_end}
        return (
            _build_period_table(self._tallies, labels),
            _build_endpoint_table(columns, failing),
            *exceptions,
        )

    def _tally_while_recovering(self) -> Tally | None:
        """Tallies the time that no period covers: from each heal until the next fault, or until `after`.

        Returns None if every such stretch is too short.
        """
        timeline = self._steady.timeline
        after = self._tallies.get("after")
        until_ns = timeline.end_ns if after is None else after.period.windows[0].start_ns
        healed_windows = (healed.windows[0] for healed in timeline.list_recovery_periods())
        windows = (Window(healed.start_ns, min(healed.end_ns, until_ns)) for healed in healed_windows)
        period = Period(
            tuple(window for window in windows if window.length_ns >= MIN_PERIOD_NS), timeline.end_ns
        )
        return Tally(period, self._steady.requests) if period.windows else None

    def build_story(self) -> Story:
        """Narrates the baseline, faults and recoveries in order. The worst fault provides the headline."""
        record = self._record
        before = self._steady.before
        opening = [] if before is None else self._describe_baseline(before)
        chapters = list(self._build_chapters())
        timed = list(chain.from_iterable(chapter.sentences for chapter in chapters))
        recoveries = [
            Sentence(recovery.period.windows[0].start_ns + 1, self._describe_recovery(recovery))
            for recovery in self._recoveries
        ]
        rollouts = self._describe_rollouts()
        phases = [Sentence(phase.window.start_ns, phase.describe()) for phase in self._steady.timeline.phases]
        timeline = order_sentences([*phases, *timed, *recoveries, *rollouts])
        if (after := self._tallies.get("after")) is not None:
            timeline.append(
                f"From {format_history_time(after.period.windows[0].start_ns)} on, "
                f"{_describe_outcomes(after)}."
            )
        sentences = (*describe_existing(record), *opening, *timeline, *self._steady.users.describe())
        if rollouts and not chapters and not (before is not None and before.is_unhealthy):
            told = tuple(sentence.text for sentence in rollouts)
            return Story(told[:1], sentences, tuple(map(Remark, told)))
        if not chapters or (before is not None and before.is_unhealthy):
            return Story(tuple(opening), sentences, tuple(map(Remark, opening)))
        worst = max(reversed(chapters), key=lambda chapter: chapter.severity)
        result = worst.result
        remarks = [Remark(chapter.result, fault=chapter.fault) for chapter in chapters if chapter.result]
        if self._recoveries and self._is_unrecovered(self._recoveries[-1]):
            result = recoveries[-1].text
            remarks.append(Remark(result, repeats=RECOVERED))
        remarks += [Remark(sentence.text) for sentence in rollouts]
        headline = tuple(filter(None, (worst.sentences[0].text, result)))
        return Story(headline, sentences, tuple(remarks), worst.fault)

    def _describe_rollouts(self) -> list[Sentence]:
        """Returns, for each rollout, what was changed, how long that took, and how requests fared.

        Those with the most failed requests come first, because the summary has room for only a few.
        """
        timeline = self._steady.timeline
        failures: dict[Sentence, int] = {}
        for rollout in timeline.rollouts:
            text = rollout.describe()
            failed = 0
            period = timeline.merge_fault_windows([timeline.get_rollout_window(rollout)])
            if period.windows:
                tally = Tally(period, self._steady.requests)
                text += (
                    f" Until {format_history_time(period.windows[0].end_ns)}, {_describe_outcomes(tally)}."
                )
                failed = tally.failed
            failures[Sentence(rollout.start_ns, text)] = failed
        return sorted(failures, key=lambda sentence: -failures[sentence])

    def _is_unrecovered(self, recovery: Recovery) -> bool:
        """Returns whether recovery is unconfirmed, and either pods are missing or there was time to tell."""
        return not recovery.is_confirmed and (self._lacks_pods or not recovery.is_too_short_to_tell)

    def _describe_recovery(self, recovery: Recovery) -> str:
        """Returns whether and when the service recovered, or that the time left was too short to tell."""
        if recovery.is_confirmed or self._is_unrecovered(recovery):
            return f"T{recovery.describe()[1:]}."
        return (
            f"The service looked normal {format_duration(recovery.after_ns)} after the fault ended; "
            "until then "
            f"{recovery.symptom}. The time that followed is too short to tell whether it had recovered."
        )

    def _describe_baseline(self, tally: Tally) -> list[str]:
        """Returns sentences about the requests before the first fault, and why they were unhealthy, if so."""
        since = f"From {format_history_time(tally.period.windows[0].start_ns)}"
        has_faults = any(fault.onset for fault in self._record.faults)
        until = "until the first fault" if has_faults else "on"
        if any(
            rollout.start_ns == self._steady.timeline.onset_ns for rollout in self._steady.timeline.rollouts
        ):
            until = "until the first change"
        sentences = [f"{since} {until}, {_describe_outcomes(tally)}."]
        if tally.is_unhealthy and self._steady.late_responses.are_all_only_late:
            sentences.append("These answers were good, but later than requestTimeout or their own timeout.")
        elif tally.is_unhealthy:
            error = (
                f' The first error was "{make_printable(tally.first_error)}".' if tally.first_error else ""
            )
            problem = (
                "The load was broken"
                if self._steady.users.find_broken_load_doubts()
                else "The service was unhealthy"
            )
            sentences.append(f"{problem} without any fault.{error}")
        return sentences

    def _build_chapters(self) -> Iterator[_Chapter]:
        """Yields a chapter for each fault: what it did, how requests fared, and what restarted."""
        timeline = self._steady.timeline
        records = {fault.name: fault for fault in self._record.faults}
        for fault in timeline.faults[:MAX_SENTENCES]:
            window = fault.window
            period = timeline.merge_fault_windows([fault.window])
            sentences = describe_fault(records[fault.name], self._record, window)
            severity = 0.0
            result = ""
            if period.windows:
                tally = Tally(period, self._steady.requests)
                which = "the fault" if len(timeline.faults) == 1 else fault.name
                result = f"During {which}, {_describe_outcomes(tally)}."
                sentences += [
                    Sentence(window.end_ns, text) for text in (result, *self._describe_failures(tally))
                ]
                severity = 1 - (1.0 if tally.availability is None else tally.availability)
            sentences += [Sentence(window.end_ns, text) for text in describe_restarts(records[fault.name])]
            sentences += self._describe_late_restarts(records[fault.name], window)
            yield _Chapter(fault.name, sentences, result, severity)

    def _describe_late_restarts(self, fault: FaultRecord, window: Window) -> Iterator[Sentence]:
        """Yields a sentence for each killed member that the kubelet's back-off kept down after the fault.

        The service is not to blame for that time.
        """
        if fault.action == "kill":
            for member in sorted(fault.onsets):
                starts = (
                    event.time_ns or 0
                    for event in self._events
                    if (event.type, event.subject) == ("Started", member)
                )
                # Kubernetes gives a container's start in whole seconds.
                first_ns = min(
                    (start_ns for start_ns in starts if start_ns > window.start_ns - NS_PER_S), default=0
                )
                if first_ns > window.end_ns + NS_PER_S:
                    yield Sentence(
                        window.end_ns,
                        f"Kubernetes had not yet restarted {member} when the fault ended, which delays the "
                        "recovery: it waits longer after each restart of a container, until the pod is "
                        "replaced.",
                    )

    def _describe_failures(self, tally: Tally) -> Iterator[str]:
        """Yields sentences if only a few endpoints failed, or if nothing succeeded for unusually long."""
        if not tally.failed:
            return
        spared = len(tally.sent) > len(tally.failures)
        if spared and len(tally.failures) <= MAX_NAMED:
            yield f"Only {join_names(sorted(tally.failures))} failed."
        gap = tally.longest_gap
        before = self._steady.before
        usual_ns = 0 if before is None else before.longest_gap.length_ns
        if gap.length_ns >= max(MIN_OUTAGE_NS, 2 * usual_ns):
            yield (
                f"No request succeeded from {format_history_time(gap.start_ns)} to "
                f"{format_history_time(gap.end_ns)}."
            )
            # A period counts the requests that began in it, but a gap lies between the ends of requests.
            # So a gap may seem to fill a period in which some requests succeeded.
            if tally.failed < tally.total and gap.length_ns >= 0.9 * tally.period.length_ns:
                yield "The requests that did not fail got their answers before or after that time."


def summarize_cpu_by_period(steady: SteadyState) -> tuple[PeriodCpu, ...]:
    """Returns the machine's CPU figures for each period that the run has, on a service or a store."""
    periods = steady.timeline.list_periods(PERIODS)
    summaries = (steady.starvation.summarize(name, period.windows) for name, period in periods.items())
    return tuple(filter(None, summaries))


def build_cpu_tables(periods: Sequence[PeriodCpu], steady: SteadyState) -> tuple[TableRecord, ...]:
    """Returns the table of CPU use by period, which is folded unless the machine was busy.

    The result is empty without periods.
    """
    heads = (
        "period",
        "CPU pressure",
        "cores used by the run",
        "cores used by others",
        "time under CPU contention",
    )
    rows = tuple(
        (
            PERIOD_LABELS[period.name],
            f"{period.pressure:.0%}",
            f"{period.own_cores:.1f}",
            f"{period.outside_cores:.1f}",
            f"{period.busy_seconds:.1f} s",
        )
        for period in periods
    )
    is_calm = not any(
        steady.starvation.disturbs(steady.timeline.get_period(cpu.name).windows) for cpu in periods
    )
    return (TableRecord("The machine by period", heads, rows, folded=is_calm),) if rows else ()


def _describe_outcomes(tally: Tally) -> str:
    """Returns a clause with how many of the requests failed, in which ways, and their p99."""
    requests = format_count(tally.total, "request")
    p99_ns = tally.percentile_ns(99)
    if not tally.total:
        text = "no request was counted"
    elif tally.failed:
        text = f"{tally.failed:,} of {requests} failed: {describe_problems(tally.problems)}"
    else:
        text = f"none of {requests} failed"
    if tally.unlisted:
        text += f"; {tally.unlisted.total():,} more were not served, in ways that `failures` does not list"
    return text if p99_ns is None else f"{text}; p99 was {format_duration(p99_ns)}"


def _build_period_figures(name: str, tally: Tally) -> PeriodFigures:
    """Returns a period's counts, throughput, availability and latencies in the verdict's format."""
    p50_ns = tally.percentile_ns(50)
    p99_ns = tally.percentile_ns(99)
    return PeriodFigures(
        name=name,
        seconds=tally.period.length_ns / NS_PER_S,
        requests=tally.total,
        failed=tally.failed,
        throughput=tally.per_second,
        availability=tally.availability,
        p50_ms=None if p50_ns is None else p50_ns / NS_PER_MS,
        p99_ms=None if p99_ns is None else p99_ns / NS_PER_MS,
    )


def _build_period_table(tallies: Mapping[str, Tally], labels: Mapping[str, str]) -> TableRecord:
    """Returns the table "Requests by period", with a row of counts and latencies for each tally."""
    rows: list[tuple[str, ...]] = []
    for name, tally in tallies.items():
        p50_ns = tally.percentile_ns(50)
        p99_ns = tally.percentile_ns(99)
        row = (
            labels[name],
            format_duration(tally.period.length_ns),
            f"{tally.total:,}",
            f"{tally.failed:,}",
            f"{tally.per_second:,.1f}",
            "-" if p50_ns is None else format_duration(p50_ns),
            "-" if p99_ns is None else format_duration(p99_ns),
            "-" if tally.availability is None else format_percent(tally.availability),
        )
        rows.append(row)
    heads = ("period", "length", "requests", "failed", "served/s", "p50", "p99", "available")
    return TableRecord("Requests by period", heads, tuple(rows))


def _build_endpoint_table(tallies: Mapping[str, Tally], still_failing: Container[str]) -> TableRecord:
    """Returns the table of failures by endpoint, with a column for each tally, which is keyed by its label.

    The routes that are still failing come first, however rare they are.
    """

    def rank(endpoint: str) -> tuple[bool, int, int, str]:
        failed = sum(tally.failures[endpoint] for tally in tallies.values())
        sent = sum(tally.sent[endpoint] for tally in tallies.values())
        return not (failed and route_of(endpoint) in still_failing), -failed, -sent, endpoint

    endpoints = sorted(set[str]().union(*(tally.sent for tally in tallies.values())), key=rank)
    rows: list[tuple[str, ...]] = []
    for endpoint in endpoints[:MAX_ROWS]:
        cells = [f"{tally.failures[endpoint]:,} of {tally.sent[endpoint]:,}" for tally in tallies.values()]
        rows.append((endpoint, *cells))
    suffix = f", {MAX_ROWS} of {len(endpoints)}" if len(endpoints) > MAX_ROWS else ""
    heads = ("endpoint", *(f"failed {label}" if len(tallies) > 1 else "failed" for label in tallies))
    return TableRecord(f"Requests by endpoint{suffix}", heads, tuple(rows))
