"""A set of integers, stored as ranges: a million consecutive values take two numbers."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise


class Intervals:
    """A set of integers, stored as sorted ranges that include both ends and neither overlap nor touch."""

    def __init__(self, ranges: Iterable[Sequence[int]] = ()) -> None:
        """`ranges` are pairs of a first and a last value, ordered by the first."""
        self._firsts: list[int] = []
        self._lasts: list[int] = []
        for first, last in ranges:
            if self._lasts and first <= self._lasts[-1] + 1:
                self._lasts[-1] = max(last, self._lasts[-1])
            else:
                self._firsts.append(first)
                self._lasts.append(last)

    @classmethod
    def from_values(cls, values: Iterable[int]) -> Intervals:
        """Builds the set from values in any order, which may repeat."""
        ordered = sorted(values)
        gaps = [(before, after) for before, after in pairwise(ordered) if after - before > 1]
        firsts = ordered[:1] + [after for _, after in gaps]
        lasts = [before for before, _ in gaps] + ordered[-1:]
        return cls(zip(firsts, lasts, strict=True))

    def add(self, value: int) -> None:
        """Adds a value, and merges the ranges that it joins."""
        firsts = self._firsts
        lasts = self._lasts
        index = bisect_right(firsts, value)
        if index and value <= lasts[index - 1]:
            return
        joins_left = index > 0 and lasts[index - 1] == value - 1
        joins_right = index < len(firsts) and firsts[index] == value + 1
        if joins_left and joins_right:
            del firsts[index], lasts[index - 1]
        elif joins_left:
            lasts[index - 1] = value
        elif joins_right:
            firsts[index] = value
        else:
            firsts.insert(index, value)
            lasts.insert(index, value)

    def ranges(self) -> list[list[int]]:
        """Returns the `[first, last]` pairs, which can be stored as JSON and passed to the constructor."""
        return [[first, last] for first, last in zip(self._firsts, self._lasts, strict=True)]

    def __contains__(self, value: int) -> bool:
        index = bisect_right(self._firsts, value)
        return index > 0 and value <= self._lasts[index - 1]

    def __bool__(self) -> bool:
        return bool(self._firsts)

    def __len__(self) -> int:
        return sum(self._lasts) - sum(self._firsts) + len(self._firsts)

    def __iter__(self) -> Iterator[int]:
        for first, last in zip(self._firsts, self._lasts, strict=True):
            yield from range(first, last + 1)

    def __or__(self, other: Intervals) -> Intervals:
        return Intervals(sorted(self.ranges() + other.ranges()))

    def __and__(self, other: Intervals) -> Intervals:
        return self - (self - other)

    def __sub__(self, other: Intervals) -> Intervals:
        remaining: list[tuple[int, int]] = []
        for first, last in zip(self._firsts, self._lasts, strict=True):
            next_value = first
            for index in range(bisect_left(other._lasts, first), bisect_right(other._firsts, last)):
                if other._firsts[index] > next_value:
                    remaining.append((next_value, other._firsts[index] - 1))
                next_value = other._lasts[index] + 1
            if next_value <= last:
                remaining.append((next_value, last))
        return Intervals(remaining)
