"""Intervals of the ordered key space, which shards own and transfer.

`Intervals` are in order, do not overlap, and do not touch: so two that hold the same places are equal.
"""

from bisect import bisect_right
from collections.abc import Iterable
from typing import NamedTuple, TypeAlias


class Interval(NamedTuple):
    """The half-open interval from `start` to `end`; an `end` of None is unbounded."""

    start: bytes = b""
    end: bytes | None = None

    def holds(self, place: bytes) -> bool:
        """Whether the place lies in it."""
        return self.start <= place and (self.end is None or place < self.end)


Intervals: TypeAlias = tuple[Interval, ...]

NOTHING: Intervals = ()
EVERYTHING: Intervals = (Interval(),)


def holds(intervals: Intervals, place: bytes) -> bool:
    """Whether the place lies in one of them."""
    at = bisect_right(intervals, place, key=_start) - 1
    return at >= 0 and intervals[at].holds(place)


def union(*many: Iterable[Interval]) -> Intervals:
    """Returns the places in any of the intervals."""
    merged: list[Interval] = []
    for start, end in sorted((each for intervals in many for each in intervals), key=_start):
        if end is not None and start >= end:
            continue
        if merged and (merged[-1].end is None or start <= merged[-1].end):
            last = merged[-1]
            merged[-1] = Interval(last.start, None if last.end is None or end is None else max(last.end, end))
        else:
            merged.append(Interval(start, end))
    return tuple(merged)


def intersection(one: Intervals, other: Intervals) -> Intervals:
    """Returns the places in both."""
    common, a, b = [], 0, 0
    while a < len(one) and b < len(other):
        start = max(one[a].start, other[b].start)
        if _ends_first(one[a], other[b]):
            end, a = one[a].end, a + 1
        else:
            end, b = other[b].end, b + 1
        if end is None or start < end:
            common.append(Interval(start, end))
    return tuple(common)


def difference(one: Intervals, other: Intervals) -> Intervals:
    """Returns the places in `one` but not in `other`."""
    starts = [b"", *(piece.end for piece in other if piece.end is not None)]
    ends = [*(piece.start for piece in other), None][: len(starts)]
    gaps = (Interval(start, end) for start, end in zip(starts, ends, strict=True))
    return intersection(one, tuple(gap for gap in gaps if gap.end != b""))


def _ends_first(one: Interval, other: Interval) -> bool:
    return one.end is not None and (other.end is None or one.end < other.end)


def _start(interval: Interval) -> bytes:
    return interval.start
