"""Counts outcomes by member for each quarter of a second, and sums them over workers.

Ticks end at the same instants of the wall clock everywhere, so those of several workers can be added.
"""

from collections import Counter
from collections.abc import Callable
from typing import Final

import msgspec

from faultlab.contract.load import round_percentile
from faultlab.contract.web_ui import TICK_MS
from faultlab.load.recorder import Completion, HistoryRecorder

TIMEOUT_MS: Final = 1500
"""How long a tick waits for missing workers."""
NS_PER_MS: Final = 1_000_000
MAX_TICKS_AT_ONCE: Final = 12
"""A process that was stalled for longer no longer has the earlier completions."""
_OUTCOME_INDEX: Final = {"ok": 0, "fail": 1, "info": 2}


class Tick(msgspec.Struct):
    """The outcomes in the TICK_MS that end at `end_ms`, as one worker or all of them saw them."""

    end_ms: int
    members: dict[str, tuple[int, int, int]] = {}
    """The answered, failed and unknown counts, by the member contacted last. A cas that lost its race was
    answered."""
    p50_ms: float | None = None
    p99_ms: float | None = None
    """The latency of ok operations; the worst one across workers."""
    missed: int = 0
    """The scheduled operations that were given up."""


class Ticker:
    """Produces one worker's ticks.

    `clock` is its recorder's, in nanoseconds; `wall_ms` returns milliseconds since 1970; `count_missed`
    returns the worker's missed operations so far.
    """

    def __init__(
        self,
        recorder: HistoryRecorder,
        clock: Callable[[], int],
        wall_ms: Callable[[], int],
        count_missed: Callable[[], int],
    ) -> None:
        self._count_missed = count_missed
        self._reported_missed = 0
        self._recorder = recorder
        self._clock = clock
        self._wall_ms = wall_ms
        self._reported_ms = _last_tick_end(wall_ms())

    def take_completed(self) -> list[Tick]:
        """Returns the ticks that have ended since the last call, dropping all but the latest
        `MAX_TICKS_AT_ONCE`.
        """
        now_ms = self._wall_ms()
        now_ns = self._clock()
        last_ms = _last_tick_end(now_ms)
        self._reported_ms = max(self._reported_ms, last_ms - MAX_TICKS_AT_ONCE * TICK_MS)
        missed = self._count_missed()
        ticks: list[Tick] = []
        while self._reported_ms < last_ms:
            # Missed operations have no record, so each tick gets its share of the time since the last one.
            share = round((missed - self._reported_missed) * TICK_MS / (now_ms - self._reported_ms))
            self._reported_missed += share
            end_ns = now_ns - (now_ms - self._reported_ms - TICK_MS) * NS_PER_MS
            self._reported_ms += TICK_MS
            done = self._recorder.list_completed_between(end_ns - TICK_MS * NS_PER_MS, end_ns)
            ticks.append(msgspec.structs.replace(build_tick(self._reported_ms, done), missed=share))
        return ticks


def build_tick(end_ms: int, completions: list[Completion]) -> Tick:
    """Returns the tick that ends at `end_ms`: each member's counts of answered, failed and unknown
    operations, and the latency percentiles of the successful ones.
    """
    counts = Counter(
        (done.member, 0 if done.answered else _OUTCOME_INDEX[done.outcome]) for done in completions
    )
    latencies = sorted(done.latency_ms for done in completions if done.outcome == "ok")
    return Tick(
        end_ms,
        {name: (counts[name, 0], counts[name, 1], counts[name, 2]) for name, _ in counts},
        round_percentile(latencies, 50),
        round_percentile(latencies, 99),
    )


class TickAggregator:
    """Sums the ticks that workers report at different times."""

    def __init__(self, workers: int) -> None:
        self.workers = workers
        """The number of workers that a tick waits for."""
        self._open: dict[int, list[Tick]] = {}
        self._returned_until_ms = 0

    def add(self, ticks: list[Tick]) -> None:
        """Collects a worker's ticks, and drops those of intervals that were already returned."""
        for tick in ticks:
            if tick.end_ms > self._returned_until_ms:
                self._open.setdefault(tick.end_ms, []).append(tick)

    def take_completed(self, now_ms: int) -> list[Tick]:
        """Removes and returns, in order and summed over the workers, the ticks that all workers have reported
        or that have timed out.
        """
        completed: list[Tick] = []
        for end_ms in sorted(self._open):
            if len(self._open[end_ms]) < self.workers and end_ms > now_ms - TIMEOUT_MS:
                break
            completed.append(_sum_ticks(self._open.pop(end_ms)))
            self._returned_until_ms = end_ms
        return completed


def _sum_ticks(ticks: list[Tick]) -> Tick:
    """Merges the workers' ticks of one interval: adds the counts, and takes the highest percentiles."""
    if len(ticks) == 1:
        return ticks[0]
    members: dict[str, tuple[int, int, int]] = {}
    for tick in ticks:
        for name, (ok, fail, info) in tick.members.items():
            before = members.get(name, (0, 0, 0))
            members[name] = (before[0] + ok, before[1] + fail, before[2] + info)
    return Tick(
        ticks[0].end_ms,
        members,
        max((tick.p50_ms for tick in ticks if tick.p50_ms is not None), default=None),
        max((tick.p99_ms for tick in ticks if tick.p99_ms is not None), default=None),
        sum(tick.missed for tick in ticks),
    )


def _last_tick_end(now_ms: int) -> int:
    """Returns the time at which the latest complete tick ended."""
    return now_ms - now_ms % TICK_MS
