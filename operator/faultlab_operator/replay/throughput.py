"""Interpolates throughput per tick from the totals that loads report. Pure.

A load is polled several times a second at best, and never exactly at the end of a tick. Its totals are
assumed to grow evenly in between, so that the ticks add up to its counts and fall at the right time.
"""

from collections import deque
from itertools import pairwise
from typing import Final, NamedTuple

from faultlab.contract.load import LoadStatus
from faultlab.contract.web_ui import TICK_MS, Slice
from faultlab_operator.common.times import parse_unix_ms

MAX_SAMPLES: Final = 16
"""How many statuses of one load are kept."""
MAX_CLOCK_SKEW_MS: Final = 5000
"""If a load's clock is off by more than this, the operator's clock dates its status instead."""


class _Sample(NamedTuple):
    at_ms: int
    totals: tuple[int, int, int]
    """The numbers of ok, fail and info operations so far."""
    p50_ms: float | None
    p99_ms: float | None


class Throughput:
    """Converts one load's totals into ticks."""

    def __init__(self) -> None:
        self._samples: deque[_Sample] = deque(maxlen=MAX_SAMPLES)
        self._sampled_ns = -1
        self._name: str | None = None

    def add_status(self, status: LoadStatus, now_ms: int) -> None:
        """Adds a status's totals as a sample, unless the status repeats the last one.

        Starts afresh if the time or the totals go back, or if they come under another name.
        """
        if status.monotonic_ns == self._sampled_ns:
            return
        self._sampled_ns = status.monotonic_ns
        at_ms = parse_unix_ms(status.wall_time) or now_ms
        if abs(at_ms - now_ms) > MAX_CLOCK_SKEW_MS:
            at_ms = now_ms
        totals = (status.ok, status.fail, status.info)
        if self._samples and (at_ms <= self._samples[-1].at_ms or totals < self._samples[-1].totals):
            self._samples.clear()  # another process, or another clock
        if status.name != self._name:
            self._name = status.name
            self._samples.clear()
        self._samples.append(_Sample(at_ms, totals, status.window.p50_ms, status.window.p99_ms))

    def has_data_until(self, end_ms: int) -> bool:
        """Returns whether the samples cover the whole tick that ends at `end_ms`."""
        return bool(self._samples) and self._samples[-1].at_ms >= end_ms

    def compute_slice(self, end_ms: int) -> Slice | None:
        """Returns the counts of the tick that ends at `end_ms`, or None unless the samples cover all of it.

        The slice has latencies only if some operation succeeded.
        """
        start = self._interpolate(end_ms - TICK_MS)
        end = self._interpolate(end_ms)
        if start is None or end is None:
            return None
        ok, fail, info = (max(now - before, 0) for now, before in zip(end.totals, start.totals, strict=True))
        return Slice(ok, fail, info, end.p50_ms, end.p99_ms) if ok else Slice(ok, fail, info)

    def _interpolate(self, at_ms: int) -> _Sample | None:
        """Returns the totals at a time between two samples, with the latencies of the later; else None."""
        for before, after in pairwise(self._samples):
            if before.at_ms <= at_ms <= after.at_ms:
                fraction = (at_ms - before.at_ms) / (after.at_ms - before.at_ms)
                ok, fail, info = (
                    start + round((end - start) * fraction)
                    for start, end in zip(before.totals, after.totals, strict=True)
                )
                return after._replace(at_ms=at_ms, totals=(ok, fail, info))
        return None


def get_last_tick_end(now_ms: int) -> int:
    """Returns the end of the last complete tick."""
    return now_ms - now_ms % TICK_MS
