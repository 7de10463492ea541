"""Intervals of tokens, which shards own and transfer.

An `Intervals` value is sorted, and its intervals neither overlap nor touch. So two values that contain the
same tokens are equal.
"""

from bisect import bisect_right
from collections.abc import Iterable
from itertools import chain
from typing import NamedTuple


class Interval(NamedTuple):
    """The half-open interval from `start` to `end`; an `end` of None is unbounded."""

    start: bytes = b""
    end: bytes | None = None

    def contains(self, token: bytes) -> bool:
        """Returns whether the token lies in this interval."""
        return self.start <= token and (self.end is None or token < self.end)


Intervals = tuple[Interval, ...]

NOTHING: Intervals = ()
EVERYTHING: Intervals = (Interval(),)


def contains(intervals: Intervals, token: bytes) -> bool:
    """Returns whether the token lies in one of the intervals."""
    index = bisect_right(intervals, token, key=_start) - 1
    return index >= 0 and intervals[index].contains(token)


def union(*interval_sets: Iterable[Interval]) -> Intervals:
    """Returns the tokens in any of the intervals, in normal form."""
    merged: list[Interval] = []
    for start, end in sorted(chain.from_iterable(interval_sets), key=_start):
        if end is not None and start >= end:
            continue
        if merged and (merged[-1].end is None or start <= merged[-1].end):
            last = merged[-1]
            merged[-1] = Interval(last.start, None if last.end is None or end is None else max(last.end, end))
        else:
            merged.append(Interval(start, end))
    return tuple(merged)


def intersection(first: Intervals, second: Intervals) -> Intervals:
    """Returns the tokens that are in both sets."""
    common: list[Interval] = []
    first_index = second_index = 0
    while first_index < len(first) and second_index < len(second):
        start = max(first[first_index].start, second[second_index].start)
        if _ends_first(first[first_index], second[second_index]):
            end = first[first_index].end
            first_index = first_index + 1
        else:
            end = second[second_index].end
            second_index = second_index + 1
        if end is None or start < end:
            common.append(Interval(start, end))
    return tuple(common)


def difference(first: Intervals, second: Intervals) -> Intervals:
    """Returns the tokens in `first` but not in `second`."""
    # Intersect with the complement of `second`, which consists of the gaps between its intervals.
    starts = [b"", *(piece.end for piece in second if piece.end is not None)]
    ends = [*(piece.start for piece in second), None][: len(starts)]
    gaps = (Interval(start, end) for start, end in zip(starts, ends, strict=True))
    return intersection(first, tuple(gap for gap in gaps if gap.end != b""))


def _ends_first(first: Interval, second: Interval) -> bool:
    """Returns whether `first` ends strictly before `second`. An end of None is unbounded."""
    return first.end is not None and (second.end is None or first.end < second.end)


def _start(interval: Interval) -> bytes:
    return interval.start
