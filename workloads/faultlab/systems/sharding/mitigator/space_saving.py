"""The heaviest items of a stream, in a fixed number of counters.

Space-Saving (Metwally, Agrawal, El Abbadi: Efficient Computation of Frequent and Top-k Elements in Data
Streams, 2005). With `counters` counters and a stream of weight N, the count of an item that is held is never
too low and at most N / `counters` too high, and every item that is heavier than that is held.
"""

from collections.abc import Hashable, Sequence
from heapq import heappush, heapreplace
from typing import Generic, TypeVar

Item = TypeVar("Item", bound=Hashable)


class SpaceSaving(Generic[Item]):
    """One stream, or one piece of it."""

    def __init__(self, counters: int) -> None:
        self._counters = counters
        self._counts: dict[Item, float] = {}
        self._lightest: list[tuple[float, int, Item]] = []
        """A heap of lazily updated counts, each a lower bound of the item's current count."""
        self._seen = 0

    def add(self, item: Item, weight: float = 1) -> None:
        """Counts an item with a weight, in amortized O(log `counters`) time."""
        counts = self._counts
        count = counts.get(item)
        if count is not None:
            counts[item] = count + weight
            return
        self._seen += 1
        if len(counts) < self._counters:
            counts[item] = weight
            heappush(self._lightest, (weight, self._seen, item))
            return
        least = self.floor
        del counts[self._lightest[0][2]]
        counts[item] = least + weight
        heapreplace(self._lightest, (least + weight, self._seen, item))

    @property
    def floor(self) -> float:
        """Returns an upper bound for the weight of any untracked item."""
        if len(self._counts) < self._counters:
            return 0
        while True:
            recorded, seen, item = self._lightest[0]
            count = self._counts[item]
            if count == recorded:
                return count
            heapreplace(self._lightest, (count, seen, item))

    def counts(self) -> dict[Item, float]:
        """The items that are held, in no order."""
        return dict(self._counts)


def merged(pieces: Sequence[SpaceSaving[Item]]) -> dict[Item, float]:
    """The counts over all pieces of a stream, with the bound of one: N / `counters` of the whole."""
    floors = [piece.floor for piece in pieces]
    total: dict[Item, float] = {}
    for piece, floor in zip(pieces, floors, strict=True):
        for item, count in piece.counts().items():
            total[item] = total.get(item, 0.0) + count - floor
    base = sum(floors)
    return {item: count + base for item, count in total.items()}
