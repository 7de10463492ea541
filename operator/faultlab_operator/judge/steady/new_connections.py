"""Judges whether a new user could have got in, from the probe in the load's pod. Pure.

Connections that are open stay with their pods, even when the Service has no ready endpoint any more. So a
load can keep its bounds all through an outage for everybody else.
"""

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import Final, NamedTuple

import msgspec

from faultlab.contract.connections import CONNECT_TIMEOUT_MS, CONNECTIONS, Attempts, ConnectionsReport
from faultlab.contract.run import ConnectionFigures, TableRecord
from faultlab.text import format_count
from faultlab_operator.common.formatting import format_duration, format_percent
from faultlab_operator.common.times import NS_PER_MS, NS_PER_S
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.loaded_run import RecordedRun
from faultlab_operator.judge.steady.catalog import PERIODS
from faultlab_operator.judge.steady.endpoints import ServiceEndpoints
from faultlab_operator.judge.steady.periods import PERIOD_LABELS, Timeline, read_users_report
from faultlab_operator.judge.steady.requests import FAILURE_KINDS, read_timeouts
from faultlab_operator.judge.steady.tally import Tally
from faultlab_operator.judge.windows import iter_notes, to_history_ns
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
"""Maps each outcome to its description, and to the kind of failure that a request would have had."""


class ConnectionAttempt(NamedTuple):
    """One attempt of the probe to open a connection to the Service."""

    time_ns: int
    problem: str
    """What went wrong, in a few words. Empty if the connection opened in time."""
    is_failure: bool
    """Whether the problem is held against the service."""


class NewConnections:
    """The probe's attempts and the Service's endpoints. Both are empty if not measured."""

    def __init__(self, run: RecordedRun) -> None:
        self.endpoints = ServiceEndpoints(run.record)
        self._old_connections = read_users_report(run).old_connections
        self._kinds = run.record.scenario_spec.failures or FAILURE_KINDS
        self._timeout_ms = read_timeouts(run.record.scenario_spec).request_ms
        self._leaving_windows = list(_find_leaving_windows(run.record, self.endpoints))
        self._attempts: list[ConnectionAttempt] = []
        for batch in _read_connections_report(run).attempts:
            self._attempts.extend(self._classify(batch))

    def select_attempts(self, windows: Sequence[Window]) -> list[ConnectionAttempt]:
        """Returns the probe's attempts to connect whose times lie within the windows."""
        attempts: list[ConnectionAttempt] = []
        for window in windows:
            first = bisect_left(self._attempts, window.start_ns, key=lambda attempt: attempt.time_ns)
            last = bisect_left(self._attempts, window.end_ns, key=lambda attempt: attempt.time_ns)
            attempts += self._attempts[first:last]
        return attempts

    def compute_failed_share(self, windows: Sequence[Window]) -> float:
        """Returns the share of new connections that failed.

        Without the probe, returns the share of the time in which no pod accepted any.
        """
        if attempts := self.select_attempts(windows):
            return sum(attempt.is_failure for attempt in attempts) / len(attempts)
        if "connection" not in self._kinds:
            return 0.0
        return self.endpoints.time_closed_ns(windows) / sum(window.length_ns for window in windows)

    def describe_hidden_outage(self, tally: Tally, tolerated: float) -> str:
        """Describes new connections that failed more often than `tolerated`, or returns an empty string.

        Like a bound on requests, the limit applies to the whole period and to each fault by itself.
        """
        for period in (tally.period, *tally.period.split()):
            windows = period.windows
            if self.compute_failed_share(windows) > tolerated and not self._used_only_new_connections(
                tally, windows
            ):
                return self._describe(windows)
        return ""

    def build_figures(self, timeline: Timeline, *, has_faults: bool) -> tuple[ConnectionFigures, ...]:
        """Returns the probe's attempts and failures, and the fewest ready endpoints, by period.

        Periods about which nothing is known are left out.
        """
        by_period: list[ConnectionFigures] = []
        for name, period in timeline.list_periods(PERIODS if has_faults else PERIODS[:1]).items():
            windows = period.windows
            attempts = self.select_attempts(windows)
            fewest = self.endpoints.find_min_ready(windows)
            if attempts or fewest is not None:
                failed = sum(attempt.is_failure for attempt in attempts)
                excused = sum(bool(attempt.problem) for attempt in attempts) - failed
                closed_s = self.endpoints.time_below_ns(1, windows) / NS_PER_S
                by_period.append(ConnectionFigures(name, len(attempts), failed, excused, fewest, closed_s))
        return tuple(by_period)

    def _classify(self, batch: Attempts) -> Iterator[ConnectionAttempt]:
        """Yields each attempt of the batch with its problem, and whether it counts as failed.

        Yields nothing for attempts that were cut short before their timeout.
        """
        # An attempt that was cut short by the end of the load may still have opened in time.
        is_late = batch.waited_ms >= min(self._timeout_ms, CONNECT_TIMEOUT_MS)
        if batch.outcome == "unanswered" and not is_late:
            return
        problem, kind = _PROBLEMS.get("unanswered" if is_late else batch.outcome, ("", ""))
        for time_ns in batch.times_ns():
            yield ConnectionAttempt(time_ns, problem, kind in self._kinds and not self._is_excused(time_ns))

    def _is_excused(self, time_ns: int) -> bool:
        """Returns whether Kubernetes may have sent the connection to a dead pod while others were ready.

        No service can prevent that.
        """
        if not any(window.contains(time_ns) for window in self._leaving_windows):
            return False
        return self.endpoints.find_min_ready([Window(time_ns, time_ns + NS_PER_MS)]) != 0

    def _used_only_new_connections(self, tally: Tally, windows: Sequence[Window]) -> bool:
        """Returns whether each request opened its own connection, as a new user does.

        Returns False if the run did not record its connections, or if a window has no successful request.
        """
        if self._old_connections is None:
            return False
        for window in windows:
            if any(
                first < window.end_ns and last >= window.start_ns for first, last in self._old_connections
            ):
                return False
            if not any(map(window.contains, tally.traffic.successes)):
                return False
        return True

    def _describe(self, windows: Sequence[Window]) -> str:
        """Says how long the Service had no ready endpoint, and how many new connections failed.

        Returns an empty string if neither happened in the windows.
        """
        clauses: list[str] = []
        attempts = self.select_attempts(windows)
        if closed_ns := self.endpoints.time_below_ns(1, windows):
            length = (
                f"{format_duration(closed_ns)} of "
                f"{format_duration(sum(window.length_ns for window in windows))}"
            )
            clauses.append(f"the Service {self.endpoints.service} had no ready endpoint for {length}")
        if problems := Counter(attempt.problem for attempt in attempts if attempt.is_failure):
            failed = problems.total()
            kinds = ", ".join(problem for problem, _ in problems.most_common())
            tried = format_count(len(attempts), "new connection")
            share = format_percent(failed / len(attempts))
            clauses.append(f"{failed:,} of {tried} failed ({share}: {kinds})")
        return ", and ".join(clauses)


def build_connection_tables(
    figures: Sequence[ConnectionFigures], *, has_faults: bool
) -> tuple[TableRecord, ...]:
    """Returns the table "New connections by period", or no table if there are no figures."""
    heads = ("period", "new connections", "failed", "not counted", "fewest ready endpoints", "none ready for")
    rows: list[tuple[str, ...]] = []
    for period in figures:
        counts = (period.attempts, period.failed, period.excused)
        row = (
            PERIOD_LABELS[period.name] if has_faults else "whole run",
            *(f"{count:,}" if period.attempts else "-" for count in counts),
            "-" if period.fewest_endpoints is None else f"{period.fewest_endpoints:,}",
            format_duration(round(period.no_endpoint_seconds * NS_PER_S))
            if period.no_endpoint_seconds
            else "-",
        )
        rows.append(row)
    return (TableRecord("New connections by period", heads, tuple(rows)),) if rows else ()


def _find_leaving_windows(record: RunRecord, endpoints: ServiceEndpoints) -> Iterator[Window]:
    """Yields the times in which the Service may have led to a pod that a fault had killed or removed."""
    if record.load_started_at:
        for fault in record.faults:
            if fault.onset is None:
                continue
            if fault.replacement is not None:
                wall_times = {pod.name: pod.removed_at for pod in fault.replacement.removed}
            elif fault.may_kill:
                wall_times = {pod: fault.onsets.get(pod, fault.onset) for pod in fault.pods or fault.onsets}
            else:
                continue
            hit_ns = {pod: to_history_ns(record, wall_time) for pod, wall_time in wall_times.items()}
            until_ns = to_history_ns(record, fault.healed_at or fault.onset) + NOTICE_NS
            # A container that is restarted at once may never leave the Service.
            kills_ns = {ns for pod, ns in hit_ns.items() if pod in endpoints.pods or not endpoints.levels}
            yield from (Window(killed_ns, killed_ns + PROXY_LAG_NS) for killed_ns in kills_ns)
            for pod, left_ns in endpoints.departures:
                if pod in hit_ns and hit_ns[pod] - PROXY_LAG_NS <= left_ns <= until_ns:
                    yield Window(max(min(hit_ns[pod], left_ns), left_ns - NOTICE_NS), left_ns + PROXY_LAG_NS)


def _read_connections_report(run: RecordedRun) -> ConnectionsReport:
    """Returns the probe's first valid report in the history, or an empty report if there is none."""
    for note in iter_notes(run.history, CONNECTIONS):
        with suppress(msgspec.ValidationError):
            return msgspec.convert(note, ConnectionsReport)
    return ConnectionsReport()
