"""A set of integers, stored as ranges: a million consecutive values take two numbers."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise


class Intervals:
    """The ranges are in order, include both ends, and neither overlap nor touch."""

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
    def of(cls, values: Iterable[int]) -> "Intervals":
        """Takes values in any order, with repetitions."""
        ordered = sorted(values)
        gaps = [(before, after) for before, after in pairwise(ordered) if after - before > 1]
        firsts = ordered[:1] + [after for _, after in gaps]
        lasts = [before for before, _ in gaps] + ordered[-1:]
        return cls(zip(firsts, lasts, strict=True))

    def add(self, value: int) -> None:
        firsts, lasts = self._firsts, self._lasts
        place = bisect_right(firsts, value)
        if place and value <= lasts[place - 1]:
            return
        joins_left = place > 0 and lasts[place - 1] == value - 1
        joins_right = place < len(firsts) and firsts[place] == value + 1
        if joins_left and joins_right:
            del firsts[place], lasts[place - 1]
        elif joins_left:
            lasts[place - 1] = value
        elif joins_right:
            firsts[place] = value
        else:
            firsts.insert(place, value)
            lasts.insert(place, value)

    def ranges(self) -> list[list[int]]:
        """In the form that the constructor takes and JSON keeps."""
        return [[first, last] for first, last in zip(self._firsts, self._lasts, strict=True)]

    def __contains__(self, value: int) -> bool:
        place = bisect_right(self._firsts, value)
        return place > 0 and value <= self._lasts[place - 1]

    def __bool__(self) -> bool:
        return bool(self._firsts)

    def __len__(self) -> int:
        return sum(self._lasts) - sum(self._firsts) + len(self._firsts)

    def __iter__(self) -> Iterator[int]:
        for first, last in zip(self._firsts, self._lasts, strict=True):
            yield from range(first, last + 1)

    def __or__(self, other: "Intervals") -> "Intervals":
        return Intervals(sorted(self.ranges() + other.ranges()))

    def __and__(self, other: "Intervals") -> "Intervals":
        return self - (self - other)

    def __sub__(self, other: "Intervals") -> "Intervals":
        left = []
        for first, last in zip(self._firsts, self._lasts, strict=True):
            rest = first
            for place in range(bisect_left(other._lasts, first), bisect_right(other._firsts, last)):
                if other._firsts[place] > rest:
                    left.append((rest, other._firsts[place] - 1))
                rest = other._lasts[place] + 1
            if rest <= last:
                left.append((rest, last))
        return Intervals(left)
