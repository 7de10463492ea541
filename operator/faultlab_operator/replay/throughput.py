"""Interpolates throughput per tick from the totals that loads report.

A load is asked several times a second at best, and never at the end of a tick. Its totals in between are
taken to grow evenly, so that ticks add up to what it has counted, and stand where it happened. Pure.
"""

from collections import deque
from typing import Final, NamedTuple

from faultlab.contract.load import LoadStatus
from faultlab.contract.observatory import TICK_MS, Slice
from faultlab_operator.replay.view_model import unix_ms

KNOWN: Final = 16
"""Answers of one load that are kept."""
WRONG_MS: Final = 5000
"""A load's clock that is off by more says nothing of when it answered."""


class _Said(NamedTuple):
    at_ms: int
    totals: tuple[int, int, int]
    """ok, fail, info."""
    p50_ms: float | None
    p99_ms: float | None


class Pace:
    """Converts one load's totals into ticks."""

    def __init__(self) -> None:
        self._said: deque[_Said] = deque(maxlen=KNOWN)
        self._told = (0, 0, 0)
        """The sum of all ticks emitted so far."""
        self._heard_ns = -1

    def hear(self, status: LoadStatus, now_ms: int) -> None:
        """Records a status, ignoring duplicates."""
        if status.monotonic_ns == self._heard_ns:
            return
        self._heard_ns = status.monotonic_ns
        at_ms = unix_ms(status.wall_time) or now_ms
        if abs(at_ms - now_ms) > WRONG_MS:
            at_ms = now_ms
        totals = (status.ok, status.fail, status.info)
        if self._said and (at_ms <= self._said[-1].at_ms or totals < self._said[-1].totals):
            self._said.clear()  # another process, or another clock
        if not self._said:
            self._told = totals
        self._said.append(_Said(at_ms, totals, status.window.p50_ms, status.window.p99_ms))

    def knows(self, end_ms: int) -> bool:
        """Whether all is known of the tick that ends then."""
        return bool(self._said) and self._said[-1].at_ms >= end_ms

    def slice(self, end_ms: int) -> Slice:
        """Returns the counts between the previous slice and `end_ms`."""
        until = self._until(end_ms)
        ok, fail, info = (max(now - before, 0) for now, before in zip(until, self._told, strict=True))
        self._told = until
        window = next((said for said in self._said if said.at_ms >= end_ms), None)
        if window is None or not ok:
            return Slice(ok, fail, info)
        return Slice(ok, fail, info, window.p50_ms, window.p99_ms)

    def _until(self, moment_ms: int) -> tuple[int, int, int]:
        before: _Said | None = None
        for said in self._said:
            if said.at_ms >= moment_ms:
                if before is None:
                    return self._told
                part = (moment_ms - before.at_ms) / (said.at_ms - before.at_ms)
                ok, fail, info = (
                    was + round((now - was) * part)
                    for was, now in zip(before.totals, said.totals, strict=True)
                )
                return ok, fail, info
            before = said
        return self._told if before is None else before.totals


def tick_before(now_ms: int) -> int:
    """The end of the last tick that is over."""
    return now_ms - now_ms % TICK_MS
