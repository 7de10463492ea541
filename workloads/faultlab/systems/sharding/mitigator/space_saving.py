"""Finds the heaviest items of a stream with a fixed number of counters.

The algorithm is Space-Saving (Metwally, Agrawal, El Abbadi: Efficient Computation of Frequent and Top-k
Elements in Data Streams, 2005). With `counters` counters and a stream of total weight N, a tracked item's
count is never too low, and at most N / `counters` too high. Every item heavier than N / `counters` is
tracked.
"""

from collections.abc import Hashable, Sequence
from heapq import heappush, heapreplace


class SpaceSaving[Item: Hashable]:
    """Approximate counts of the heaviest items of a stream, or of one segment of a stream."""

    def __init__(self, counters: int) -> None:
        self._counters = counters
        self._counts: dict[Item, float] = {}
        self._lightest: list[tuple[float, int, Item]] = []
        """A heap of lazily updated counts, each a lower bound of the item's current count."""
        self._insertions = 0
        """The number of insertions so far, which breaks ties in the heap."""

    def add(self, item: Item, weight: float = 1) -> None:
        """Counts an item with a weight, in amortized O(log `counters`) time.

        If all counters are in use, a new item replaces the lightest one and inherits its count.
        """
        counts = self._counts
        count = counts.get(item)
        if count is not None:
            counts[item] = count + weight
            return
        self._insertions += 1
        if len(counts) < self._counters:
            counts[item] = weight
            heappush(self._lightest, (weight, self._insertions, item))
            return
        min_count = self.floor
        del counts[self._lightest[0][2]]
        counts[item] = min_count + weight
        heapreplace(self._lightest, (min_count + weight, self._insertions, item))

    @property
    def floor(self) -> float:
        """An upper bound for the weight of any untracked item: the smallest count, or 0 while a counter is
        free.
        """
        if len(self._counts) < self._counters:
            return 0
        while True:
            recorded, insertion, item = self._lightest[0]
            count = self._counts[item]
            if count == recorded:
                return count
            heapreplace(self._lightest, (count, insertion, item))

    def counts(self) -> dict[Item, float]:
        """Returns a copy of the tracked items' counts."""
        return dict(self._counts)


def merge_counts[Item: Hashable](segments: Sequence[SpaceSaving[Item]]) -> dict[Item, float]:
    """Returns the counts over all segments of a stream, each at most N / `counters` too high."""
    floors = [segment.floor for segment in segments]
    total: dict[Item, float] = {}
    for segment, floor in zip(segments, floors, strict=True):
        for element, count in segment.counts().items():
            total[element] = total.get(element, 0.0) + count - floor
    base = sum(floors)
    return {element: count + base for element, count in total.items()}
