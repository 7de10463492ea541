"""A long run's operations on disk, as a sequence ordered by start time that can also be read key by key.

The functions at the end take any sequence in that order, so their callers work on short and long runs alike.
Iterate over a table; do not copy it into a list.
"""

import copy
import functools
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import accumulate, chain, islice
from operator import attrgetter
from pathlib import Path
from typing import Any, cast, overload

from faultlab.history.buckets import GroupedBuckets, split_into_batches
from faultlab.history.events import Event, HistoryError
from faultlab.history.gaps import collect_nemesis_events
from faultlab.history.operations import Operation, stream_operations
from faultlab.history.parallel import count_usable_cores
from faultlab.history.progress import report_progress
from faultlab.history.reading import read_events
from faultlab.history.time_index import SLOT_NS, TimeIndex

_START = attrgetter("start")
_CALLBACK_CHUNK_SIZE = 250
"""Few enough operations to be still in the processor's cache."""


class OperationList(list[Operation]):
    """A short run's operations. It caches summaries as a table does, so it must not be changed."""

    def __init__(self, operations: Iterable[Operation]) -> None:
        super().__init__(operations)
        self.summaries: dict[object, Any] = {}


class OperationTable(Sequence[Operation]):
    """Stores the operations by key, with an index by the second in which they started."""

    def __init__(
        self, operations: Iterable[Operation], on_batch: Callable[[list[Operation]], None] | None = None
    ) -> None:
        """`on_batch` sees the operations while they are in memory anyway, in the order given."""
        self.keyed = GroupedBuckets()
        self.hidden: frozenset[int] = frozenset()
        """The indexes of operations that are stored, but not part of the sequence."""
        self.summaries: dict[object, Any] = {}
        self._timed = TimeIndex(self.keyed)
        if on_batch is not None:
            operations = chain.from_iterable(_pass_chunks_to_callback(iter(operations), on_batch))
        for batch in split_into_batches(operations):
            self._timed.add(batch, self.keyed.add(batch))
        self._sizes = dict(sorted(self._timed.sizes.items()))

    def without(self, operations: Sequence[Operation]) -> OperationTable:
        """Returns a view of the same files that leaves out some of this table's operations."""
        view = copy.copy(self)
        view.hidden = self.hidden | {operation.index for operation in operations}
        view.summaries = {}
        view._sizes = dict(self._sizes)
        for operation in operations:
            view._sizes[operation.start // SLOT_NS] -= 1
        return view

    def sort_and_filter(self, operations: list[Operation]) -> list[Operation]:
        """Sorts the operations by start time, in place, and returns those that are not hidden."""
        operations.sort(key=_START)
        return [op for op in operations if op.index not in self.hidden] if self.hidden else operations

    def load_slots(self, start_ns: int, end_ns: int) -> Iterator[list[Operation]]:
        """Yields the operations of each one-second slot in which one may have been due or open between these
        times.
        """
        spans = self._timed.spans
        return self._load(
            [slot for slot in self._sizes if spans[slot][0] <= end_ns and spans[slot][1] >= start_ns]
        )

    def _load(self, slots: Iterable[int]) -> Iterator[list[Operation]]:
        """Yields the sorted operations of each given second of the run, and reports the progress."""
        for slot in slots:
            report_progress(f"measuring, at second {slot:,} of the run")
            yield self.sort_and_filter(self._timed.load(slot))

    def __len__(self) -> int:
        return sum(self._sizes.values())

    def __iter__(self) -> Iterator[Operation]:
        return chain.from_iterable(self._load(self._sizes))

    def __reversed__(self) -> Iterator[Operation]:
        return chain.from_iterable(map(reversed, self._load(reversed(self._sizes))))

    @overload
    def __getitem__(self, index: int) -> Operation: ...
    @overload
    def __getitem__(self, index: slice) -> list[Operation]: ...
    def __getitem__(self, index: int | slice) -> Operation | list[Operation]:
        slots = list(self._sizes)
        ends = list(accumulate(self._sizes.values()))
        load = functools.lru_cache(1)(lambda number: next(self._load([slots[number]])))

        def operation_at(position: int) -> Operation:
            number = bisect_right(ends, position)
            return load(number)[position - ends[number]]

        positions = range(len(self))
        return (
            list(map(operation_at, positions[index]))
            if isinstance(index, slice)
            else operation_at(positions[index])
        )


def _pass_chunks_to_callback(
    operations: Iterator[Operation], on_chunk: Callable[[list[Operation]], None]
) -> Iterator[list[Operation]]:
    """Yields the operations in chunks, and calls `on_chunk` with each chunk first."""
    while chunk := list(islice(operations, _CALLBACK_CHUNK_SIZE)):
        on_chunk(chunk)
        yield chunk


class StoredHistory:
    """A history file with its operations in a table. Iterating over it reads the events again."""

    def __init__(
        self,
        path: Path,
        on_batch: Callable[[list[Operation]], None] | None = None,
        events: Iterable[Event] | None = None,
    ) -> None:
        """Reads the history. Raises HistoryError if a line is not an event, and OSError.

        `on_batch` is passed to OperationTable. A caller that reads the file anyway can pass its `events`.
        """
        self._path = path
        self.nemesis: list[Event] = []
        self.malformed: HistoryError | None = None
        """The first event that could not be paired; the table has the operations before it."""
        self.operations = OperationTable(
            self._pair_until_malformed(self if events is None else events), on_batch
        )

    def __iter__(self) -> Iterator[Event]:
        return read_events(self._path)

    def _pair_until_malformed(self, events: Iterable[Event]) -> Iterator[Operation]:
        """Yields operations until an event cannot be paired, and keeps that error in `malformed`."""
        try:
            yield from stream_operations(collect_nemesis_events(events, self.nemesis))
        except HistoryError as error:
            if error.event is None:
                raise
            self.malformed = error


def select_started_between(
    operations: Sequence[Operation], start_ns: int, end_ns: int
) -> Iterator[Operation]:
    """Yields the operations that started at or after `start_ns` and before `end_ns`.

    `operations` must be ordered by start time.
    """
    chunks = (
        operations.load_slots(start_ns, end_ns) if isinstance(operations, OperationTable) else [operations]
    )
    return chain.from_iterable(
        chunk[bisect_left(chunk, start_ns, key=_START) : bisect_left(chunk, end_ns, key=_START)]
        for chunk in chunks
    )


def select_active_between(operations: Sequence[Operation], start_ns: int, end_ns: int) -> Iterable[Operation]:
    """Returns the operations that were due, started or completed between these times, and possibly others."""
    if isinstance(operations, OperationTable):
        return chain.from_iterable(operations.load_slots(start_ns, end_ns))
    return operations


def exclude_operations(operations: Sequence[Operation], excluded: Sequence[Operation]) -> Sequence[Operation]:
    """Returns the operations that are not in `excluded`."""
    if not excluded:
        return operations
    if isinstance(operations, OperationTable):
        return operations.without(excluded)
    indexes = {operation.index for operation in excluded}
    return OperationList(operation for operation in operations if operation.index not in indexes)


def group_by_key(operations: Iterable[Operation]) -> Iterator[tuple[str | None, list[Operation]]]:
    """Yields each key with its operations, in their given order, which for a table is by start time."""
    if isinstance(operations, OperationTable):
        for bucket in operations.keyed.sizes:
            yield from group_by_key(operations.sort_and_filter(operations.keyed.load(bucket)))
        return
    keys: defaultdict[str | None, list[Operation]] = defaultdict(list)
    for operation in operations:
        keys[operation.key].append(operation)
    yield from keys.items()


def map_keys[T](
    function: Callable[[Sequence[Operation]], T],
    operations: Sequence[Operation],
    label: str,
    keyed: GroupedBuckets | None = None,
) -> list[T]:
    """Applies `function` to chunks of operations that each contain whole keys, and returns the results.

    A table's chunks are processed on all cores; any other sequence is one chunk. `label` names the work in
    progress messages, and `keyed` is a view to read in place of the table's own buckets.
    """
    if not isinstance(operations, OperationTable):
        return [function(operations)]
    table = operations
    keyed = keyed or operations.keyed
    results = keyed.map(
        lambda chunk: function(table.sort_and_filter(chunk)), keyed.sizes, count_usable_cores(), label
    )
    return list(results.values())


def once_per_run[T](function: Callable[[Sequence[Operation]], T]) -> Callable[[Sequence[Operation]], T]:
    """Decorates a summary of all operations, so that it is computed only once.

    The result is kept in `summaries` under the decorated function. A caller may also put it there itself.
    """

    @functools.wraps(function)
    def cached(operations: Sequence[Operation]) -> T:
        if not isinstance(operations, OperationTable | OperationList):
            return function(operations)
        if cached not in operations.summaries:
            operations.summaries[cached] = function(operations)
        return cast(T, operations.summaries[cached])

    return cached
