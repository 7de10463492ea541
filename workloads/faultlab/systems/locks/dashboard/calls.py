"""Counts the reported calls by pod and by time, for the Faults tab."""

from collections import Counter, defaultdict, deque
from typing import Final

from faultlab.contract.load import LoadWindow, round_percentile
from faultlab.contract.load_timeline import ErrorCount
from faultlab.contract.lock_reports import REPORT_INTERVAL_S, Call, CallOutcome
from faultlab.contract.web_ui import TICK_MS
from faultlab.load.stats import errors
from faultlab.load.stats.ticks import NS_PER_MS, Tick

TICK_DELAY_MS: Final = int(REPORT_INTERVAL_S * 1000) + TICK_MS
"""How long after its end a tick waits for reports."""
WINDOW_MS: Final = 1000
MAX_WINDOW_CALLS: Final = 5000


class CallCounts:
    """The totals, errors and ticks of all pods."""

    def __init__(self) -> None:
        self.totals: Counter[CallOutcome] = Counter()
        self._errors: defaultdict[str, errors.ErrorCounter] = defaultdict(errors.ErrorCounter)
        """The errors of each backend. Each has its own limit, so that none crowds out another's."""
        self._open_ticks: defaultdict[int, list[tuple[str, Call]]] = defaultdict(list)
        self._closed_until_ms = 0
        self._recent: deque[tuple[float, Call]] = deque(maxlen=MAX_WINDOW_CALLS)
        """The latest calls, with the Unix time in ms of their report."""

    def add(self, pod: str, backend: str, call: Call, now_s: float) -> str | None:
        """Counts a call that was reported at the Unix time `now_s`.

        Returns its error without the details that vary, or None if it succeeded.
        """
        ended_ms = int(now_s * 1000 - call.age_ms)
        tick_end_ms = ended_ms - ended_ms % TICK_MS + TICK_MS
        # A backlog is left out of the ticks: drawn now, it would look like a burst of calls.
        if tick_end_ms > self._closed_until_ms:
            self._open_ticks[tick_end_ms].append((pod, call))
            self._recent.append((now_s * 1000, call))
        self.totals[call.outcome] += 1
        if call.outcome == "ok":
            return None
        prefix = f"{backend} {call.name}: "
        error = self._errors[backend].add(call.outcome, prefix + call.error, ended_ms * NS_PER_MS)
        return error.removeprefix(prefix)

    def close_ticks(self, now_ms: int) -> list[Tick]:
        """Returns, once and in order, the ticks for which no more reports are awaited."""
        self._closed_until_ms = now_ms - TICK_DELAY_MS
        due = sorted(end_ms for end_ms in self._open_ticks if end_ms <= self._closed_until_ms)
        return [_build_tick(end_ms, self._open_ticks.pop(end_ms)) for end_ms in due]

    def build_window(self, now_ms: int) -> LoadWindow:
        """Returns the outcomes and latencies of the calls that were reported in the last second."""
        calls = [call for reported_ms, call in self._recent if reported_ms > now_ms - WINDOW_MS]
        counts = Counter(call.outcome for call in calls)
        latencies = sorted(call.latency_ms for call in calls if call.outcome == "ok")
        p50_ms = round_percentile(latencies, 50)
        p99_ms = round_percentile(latencies, 99)
        return LoadWindow(len(calls), 0.0, counts["ok"], counts["fail"], counts["info"], p50_ms, p99_ms)

    def errors(self) -> list[ErrorCount]:
        """Returns the errors of all backends, most frequent first."""
        return errors.merge_errors((counted.totals() for counted in self._errors.values()), 0)


def _build_tick(end_ms: int, calls: list[tuple[str, Call]]) -> Tick:
    """Returns one interval's outcomes by pod, with the p50 and p99 latency of its successful calls."""
    counts = Counter((pod, call.outcome) for pod, call in calls)
    latencies = sorted(call.latency_ms for _, call in calls if call.outcome == "ok")
    return Tick(
        end_ms,
        {pod: (counts[pod, "ok"], counts[pod, "fail"], counts[pod, "info"]) for pod, _ in counts},
        round_percentile(latencies, 50),
        round_percentile(latencies, 99),
    )
