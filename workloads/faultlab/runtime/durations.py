"""A duration histogram that is cheap enough for hot paths."""

from bisect import bisect_left
from typing import Final

BOUNDS_S: Final = (
    0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 10.0,
)  # fmt: skip
"""Bucket bounds, ranging from a fast disk sync to waiting out an election."""


class DurationHistogram:
    """A histogram with fixed bounds. Written by one thread; others may read, a step behind at most."""

    __slots__ = ("counts", "sum_s")

    def __init__(self) -> None:
        self.counts = [0] * (len(BOUNDS_S) + 1)
        """The count per bucket, not cumulative; the last bucket exceeds all bounds."""
        self.sum_s = 0.0

    def observe(self, seconds: float) -> None:
        """Counts a duration in its bucket, and adds it to the sum."""
        self.counts[bisect_left(BOUNDS_S, seconds)] += 1
        self.sum_s += seconds
