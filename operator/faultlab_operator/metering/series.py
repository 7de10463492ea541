"""Counts over time, in bounded memory. Times are wall times in seconds. No I/O."""

from array import array
from bisect import bisect_right
from typing import Final, NamedTuple

MAX_READINGS: Final = 512
_KEPT_EXACT: Final = 128
"""The number of readings at each end of a series that are never merged. The load begins and ends there."""


class Span(NamedTuple):
    """The time after `start_s`, up to and including `end_s`."""

    start_s: float
    end_s: float

    @property
    def length_s(self) -> float:
        """The span's length, or 0 if it ends before it starts."""
        return max(self.end_s - self.start_s, 0.0)


class Series:
    """The readings at which a counter had grown. A long series merges neighbours in its middle."""

    def __init__(self) -> None:
        self.times_s = array("d")
        self._totals = array("q", [0])

    def add(self, time_s: float, count: int) -> None:
        """Adds `count` to the counter at this time.

        Times must not decrease. Beyond MAX_READINGS, neighbours in the middle of the series are merged.
        """
        if self.times_s and self.times_s[-1] >= time_s:
            self._totals[-1] += count
            return
        self.times_s.append(time_s)
        self._totals.append(self._totals[-1] + count)
        if len(self.times_s) > MAX_READINGS:
            del self.times_s[_KEPT_EXACT:-_KEPT_EXACT:2]
            del self._totals[_KEPT_EXACT + 1 : -_KEPT_EXACT : 2]

    def count(self, span: Span) -> int:
        """Returns how much the counter grew within the span."""
        first, last = self._find_index_range(span)
        return self._totals[last] - self._totals[first]

    def list_growth_times(self, span: Span) -> list[float]:
        """Returns the times within the span at which the counter grew."""
        first, last = self._find_index_range(span)
        return self.times_s[first:last].tolist()

    def max_increment(self, span: Span) -> int:
        """Returns the most that the counter grew from one reading to the next within the span."""
        growth = (
            self._totals[index + 1] - self._totals[index] for index in range(*self._find_index_range(span))
        )
        return max(growth, default=0)

    def _find_index_range(self, span: Span) -> tuple[int, int]:
        """Returns the start and the exclusive end of the indexes of the readings within the span."""
        first = bisect_right(self.times_s, span.start_s)
        return first, max(bisect_right(self.times_s, span.end_s), first)
