"""Adds answered operations to Locust's statistics in batches.

Firing an event for each operation costs more than the operation does. Locust's own workers send their master
entries that it adds to its own, and this module does the same. Errors are rare, and still come as events.
"""

from collections import Counter
from collections.abc import Callable
from typing import Final

from locust.stats import RequestStats, StatsEntry

FLUSH_INTERVAL_S: Final = 0.25


class SuccessBuffer:
    """Buffers one process's successes. `clock` returns Unix time in seconds."""

    def __init__(self, stats: RequestStats, protocol: str, clock: Callable[[], float]) -> None:
        self._stats = stats
        self._protocol = protocol
        self._clock = clock
        self._latencies: dict[str, list[float]] = {}

    def add(self, name: str, latency_ms: float) -> None:
        """Buffers the latency of one successful operation with this name."""
        latencies = self._latencies.get(name)
        if latencies is None:
            latencies = self._latencies[name] = []
        latencies.append(latency_ms)

    def flush(self) -> None:
        """Passes the buffered latencies to Locust; to be called every `FLUSH_INTERVAL_S`, and at the end."""
        batch = self._latencies
        self._latencies = {}
        for name, latencies in batch.items():
            entry = self._build_entry(name, latencies)
            self._stats.total.extend(entry)
            self._stats.get(name, self._protocol).extend(entry)

    def _build_entry(self, name: str, latencies: list[float]) -> StatsEntry:
        """Returns a Locust statistics entry that counts the latencies as requests of this second."""
        entry = StatsEntry(self._stats, name, self._protocol)
        now = self._clock()
        entry.start_time = entry.last_request_timestamp = now
        entry.num_requests = len(latencies)
        entry.num_reqs_per_sec = {int(now): len(latencies)}
        entry.total_response_time = sum(latencies)
        entry.min_response_time, entry.max_response_time = min(latencies), max(latencies)
        entry.response_times = _build_histogram(latencies)
        return entry


def _build_histogram(latencies: list[float]) -> dict[int, int]:
    """Builds a histogram with two significant digits, as Locust does."""
    histogram: dict[int, int] = {}
    for latency_ms, count in Counter(map(round, latencies)).items():
        digits = max(0, len(str(latency_ms)) - 2)
        rounded = round(latency_ms, -digits)
        histogram[rounded] = histogram.get(rounded, 0) + count
    return histogram
