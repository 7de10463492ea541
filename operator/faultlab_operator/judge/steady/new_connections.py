"""Judges whether a new user could have got in, from the probe in the load's pod. Pure.

Connections that are open stay with their pods, even when the Service has no ready endpoint any more. So a
load can keep its bounds all through an outage for everybody else.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.connections import CONNECTIONS, PATIENCE_MS, Attempts, ConnectionsReport
from faultlab.contract.run import ConnectionFigures, TableRecord
from faultlab.history.operations import NEMESIS
from faultlab.history.table import StoredHistory
from faultlab_operator.common.formatting import counted, duration, percent
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.figures.catalog import Unmeasurable
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.steady.catalog import PERIODS
from faultlab_operator.judge.steady.endpoints import Endpoints
from faultlab_operator.judge.steady.periods import Timeline
from faultlab_operator.judge.steady.requests import KINDS, recorded_timeouts
from faultlab_operator.judge.steady.tally import Tally
from faultlab_operator.judge.steady.users import report_in
from faultlab_operator.judge.windows import history_ns
from faultlab_operator.runs.record import RunRecord

NOTICE_NS: Final = 5 * NS_PER_S
"""How long Kubernetes may take to notice that a pod was killed."""
PROXY_LAG_NS: Final = 2 * NS_PER_S
"""How long kube-proxy may go on sending connections to a pod that has left the Service."""

_PROBLEMS: Final = {
    "refused": ("refused", "connection"),
    "unresolved": ("name not found", "connection"),
    "unanswered": ("no answer", "timeout"),
}
"""For each outcome: its words, and the kind of failure that a request would have had."""
_LABELS: Final = {"before": "before", "fault": "during", "after": "after"}


class Attempt(NamedTuple):
    time_ns: int
    problem: str
    """In a few words; empty if the connection opened in time."""
    counts: bool
    """Whether the problem is held against the service."""


class NewConnections:
    """The probe's attempts and the Service's endpoints. Runs of earlier releases have neither."""

    def __init__(self, run: RecordedRun) -> None:
        self.endpoints = Endpoints(run.record)
        self._report = _report_in(run)
        self._old_connections = report_in(run).old_connections
        self._spec = run.record.scenario_spec
        self._kinds = self._spec.failures or KINDS
        self._timeout_ms = recorded_timeouts(self._spec).request_ms
        self._leaving = list(_leaving(run.record, self.endpoints))
        self._attempts = [each for alike in self._report.attempts for each in self._classified(alike)]

    def within(self, windows: Sequence[Window]) -> list[Attempt]:
        return [each for window in windows for each in _during(window, self._attempts)]

    def failed_share(self, windows: Sequence[Window]) -> float:
        """Of new connections. Without the probe, it is the share of the time in which no pod took any."""
        if attempts := self.within(windows):
            return sum(each.counts for each in attempts) / len(attempts)
        if "connection" not in self._kinds:
            return 0.0
        return self.endpoints.closed_ns(windows) / sum(window.length_ns for window in windows)

    def hidden_outage(self, tally: Tally, tolerated: float) -> str:
        """A clause about new connections that failed more than a bound tolerates; empty if they did not.

        Like a bound on requests, it holds for the whole period and for each fault by itself.
        """
        whole = tally.period.windows
        for windows in (whole, *([window] for window in whole)):
            if self.failed_share(windows) > tolerated and not self._load_was_new(tally, windows):
                return self._describe(windows)
        return ""

    def figures(self, timeline: Timeline, *, has_faults: bool) -> tuple[ConnectionFigures, ...]:
        """For the periods of which anything is known."""
        found = []
        for name in PERIODS if has_faults else PERIODS[:1]:
            with suppress(Unmeasurable):
                windows = timeline.period(name).windows
                attempts, fewest = self.within(windows), self.endpoints.fewest(windows)
                if attempts or fewest is not None:
                    failed = sum(each.counts for each in attempts)
                    excused = sum(bool(each.problem) for each in attempts) - failed
                    closed_s = self.endpoints.below_ns(1, windows) / NS_PER_S
                    found.append(ConnectionFigures(name, len(attempts), failed, excused, fewest, closed_s))
        return tuple(found)

    def _classified(self, alike: Attempts) -> Iterator[Attempt]:
        # An attempt that was cut short by the end of the load may still have opened in time.
        is_late = alike.waited_ms >= min(self._timeout_ms, PATIENCE_MS)
        if alike.outcome == "unanswered" and not is_late:
            return
        problem, kind = _PROBLEMS.get("unanswered" if is_late else alike.outcome, ("", ""))
        for time_ns in alike.times_ns():
            yield Attempt(time_ns, problem, kind in self._kinds and not self._is_excused(time_ns))

    def _is_excused(self, time_ns: int) -> bool:
        """No service can help the connections that Kubernetes sends to a dead pod while others are ready."""
        if not any(window.holds(time_ns) for window in self._leaving):
            return False
        return self.endpoints.fewest([Window(time_ns, time_ns + NS_PER_MS)]) != 0

    def _load_was_new(self, tally: Tally, windows: Sequence[Window]) -> bool:
        """Whether each request opened a connection to the Service, so that they show how new users fare."""
        if self._old_connections is None:
            return False
        for window in windows:
            if any(
                first < window.end_ns and last >= window.start_ns for first, last in self._old_connections
            ):
                return False
            if not any(map(window.holds, tally.traffic.successes)):
                return False
        return True

    def _describe(self, windows: Sequence[Window]) -> str:
        clauses, attempts = [], self.within(windows)
        if closed_ns := self.endpoints.below_ns(1, windows):
            length = f"{duration(closed_ns)} of {duration(sum(window.length_ns for window in windows))}"
            clauses.append(f"the Service {self.endpoints.service} had no ready endpoint for {length}")
        if problems := Counter(each.problem for each in attempts if each.counts):
            failed, how = problems.total(), ", ".join(problem for problem, _ in problems.most_common())
            tried, share = counted(len(attempts), "new connection"), percent(failed / len(attempts))
            clauses.append(f"{failed:,} of {tried} failed ({share}: {how})")
        return ", and ".join(clauses)


def connection_tables(figures: Sequence[ConnectionFigures], *, has_faults: bool) -> tuple[TableRecord, ...]:
    heads = ("period", "new connections", "failed", "not counted", "fewest ready endpoints", "none ready for")
    rows = tuple(
        (
            _LABELS[each.name] if has_faults else "whole run",
            *(f"{count:,}" if each.attempts else "-" for count in (each.attempts, each.failed, each.excused)),
            "-" if each.fewest_endpoints is None else f"{each.fewest_endpoints:,}",
            duration(round(each.no_endpoint_seconds * NS_PER_S)) if each.no_endpoint_seconds else "-",
        )
        for each in figures
    )
    return (TableRecord("New connections by period", heads, rows),) if rows else ()


def _during(window: Window, attempts: Sequence[Attempt]) -> Sequence[Attempt]:
    """`attempts` are in order."""
    first, last = (
        bisect_left(attempts, ns, key=lambda each: each.time_ns) for ns in (window.start_ns, window.end_ns)
    )
    return attempts[first:last]


def _leaving(record: RunRecord, endpoints: Endpoints) -> Iterator[Window]:
    """Yields the times in which the Service may have led to a pod that a fault had killed or removed."""
    for pods, until_ns in _killed(record):
        # A container that is restarted at once may never leave the Service.
        kills_ns = {ns for pod, ns in pods.items() if pod in endpoints.pods or not endpoints.levels}
        yield from (Window(killed_ns, killed_ns + PROXY_LAG_NS) for killed_ns in kills_ns)
        for pod, left_ns in endpoints.departures:
            if pod in pods and pods[pod] - PROXY_LAG_NS <= left_ns <= until_ns:
                yield Window(max(min(pods[pod], left_ns), left_ns - NOTICE_NS), left_ns + PROXY_LAG_NS)


def _killed(record: RunRecord) -> Iterator[tuple[Mapping[str, int], int]]:
    """For each fault: when it first hit each pod that it ends, and until when their leaving is its doing."""
    for fault in record.faults if record.load_started_at else ():
        if fault.onset is None:
            continue
        if fault.replacement is not None:
            moments = {pod.name: pod.removed_at for pod in fault.replacement.removed}
        elif fault.action == "kill":
            moments = {pod: fault.onsets.get(pod, fault.onset) for pod in fault.pods or fault.onsets}
        else:
            continue
        until_ns = history_ns(record, fault.healed_at or fault.onset) + NOTICE_NS
        yield {pod: history_ns(record, moment) for pod, moment in moments.items()}, until_ns


def _report_in(run: RecordedRun) -> ConnectionsReport:
    for event in run.history.nemesis if isinstance(run.history, StoredHistory) else run.history:
        if event.process == NEMESIS and event.f == CONNECTIONS:
            with suppress(msgspec.ValidationError):
                return msgspec.convert(event.value, ConnectionsReport)
    return ConnectionsReport()
