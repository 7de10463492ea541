"""Finds operations that are stored by key by their *slot*, the second in which they started.

Operations arrive in batches, nearly in the order of time. A slot is read back from the first batch that had
any of its operations. Only those that came in a later batch are written a second time, so that a slot costs
one batch to read however late its operations completed.
"""

import functools
from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from operator import attrgetter

from faultlab.history.buckets import Buckets, Extent
from faultlab.history.operations import Operation

SLOT_NS = 1_000_000_000


class TimeIndex:
    """An index of the operations in `stored`."""

    def __init__(self, stored: Buckets) -> None:
        self.sizes: Counter[int] = Counter()
        self.spans: dict[int, tuple[int, int]] = {}
        """For each slot, bounds on when its operations were due and when they completed."""
        self._first_batch: dict[int, tuple[Extent, ...]] = {}
        self._late = Buckets()
        self._read_batch = functools.lru_cache(1)(lambda at: _by_slot(stored.read(at)))

    def add(self, batch: Sequence[Operation], extents: Iterable[Extent]) -> None:
        """Indexes a batch that was written to these extents. Raises OSError if the disk is full."""
        where = tuple(extents)
        for slot, own in _by_slot(batch).items():
            if slot in self._first_batch:
                self._late.append(slot, own)
            else:
                self._first_batch[slot] = where
            self.sizes[slot] += len(own)
            first, last = self.spans.get(slot, (slot * SLOT_NS, (slot + 1) * SLOT_NS))
            first = min([first, *[op.intended for op in own if op.intended is not None]])
            self.spans[slot] = first, max(last, *[op.end or op.given_up or 0 for op in own])

    def load(self, slot: int) -> list[Operation]:
        """The slot's operations in the order of their invocations."""
        late = self._late.stream(slot) if slot in self._late.sizes else ()
        return sorted([*self._read_batch(self._first_batch[slot])[slot], *late], key=attrgetter("index"))


def _by_slot(operations: Iterable[Operation]) -> dict[int, list[Operation]]:
    slots: defaultdict[int, list[Operation]] = defaultdict(list)
    for operation in operations:
        slots[operation.start // SLOT_NS].append(operation)
    return slots
