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
    """An index, by one-second slot, of the operations that are stored in some `Buckets`."""

    def __init__(self, stored: Buckets) -> None:
        self.sizes: Counter[int] = Counter()
        self.spans: dict[int, tuple[int, int]] = {}
        """Maps each slot to the earliest time that its operations were due and the latest that they
        completed.
        """
        self._first_batch: dict[int, tuple[Extent, ...]] = {}
        self._late = Buckets()
        self._read_batch = functools.lru_cache(1)(lambda extents: _group_by_slot(stored.read(extents)))

    def add(self, batch: Sequence[Operation], extents: Iterable[Extent]) -> None:
        """Indexes a batch that was written to these extents, and updates each slot's size and time span.

        Operations of a slot that an earlier batch began are copied to disk, which raises OSError if the disk
        is full.
        """
        batch_extents = tuple(extents)
        for slot, slot_operations in _group_by_slot(batch).items():
            if slot in self._first_batch:
                self._late.append(slot, slot_operations)
            else:
                self._first_batch[slot] = batch_extents
            self.sizes[slot] += len(slot_operations)
            first, last = self.spans.get(slot, (slot * SLOT_NS, (slot + 1) * SLOT_NS))
            first = min([first, *[op.intended for op in slot_operations if op.intended is not None]])
            self.spans[slot] = first, max(last, *[op.end or op.given_up or 0 for op in slot_operations])

    def load(self, slot: int) -> list[Operation]:
        """Returns the slot's operations in the order of their invocations."""
        late = self._late.stream(slot) if slot in self._late.sizes else ()
        return sorted([*self._read_batch(self._first_batch[slot])[slot], *late], key=attrgetter("index"))


def _group_by_slot(operations: Iterable[Operation]) -> dict[int, list[Operation]]:
    """Groups operations by the second in which they started."""
    slots: defaultdict[int, list[Operation]] = defaultdict(list)
    for operation in operations:
        slots[operation.start // SLOT_NS].append(operation)
    return slots
