"""Samples request latencies, since timing every request would cost too much."""

import time
from typing import Final

from ..durations import DurationHistogram
from .encoder import Result
from .handler import Slot

TIMING_INTERVAL: Final = 17
"""One in this many requests of a connection is timed. Prime, so that alternating patterns are covered."""


class TimedSlot:
    """A reply slot that measures the time from the complete request to its result."""

    __slots__ = ("_began_s", "_durations", "_slot")

    def __init__(self, slot: Slot, durations: DurationHistogram) -> None:
        self._slot = slot
        self._durations = durations
        self._began_s = time.perf_counter()

    def resolve(self, result: Result, member: str | None, term: int | None) -> None:
        """Records the request's duration and passes the result on."""
        self._durations.observe(time.perf_counter() - self._began_s)
        self._slot.resolve(result, member, term)
