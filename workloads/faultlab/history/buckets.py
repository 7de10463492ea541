"""Operations in numbered buckets on disk, so that only one bucket at a time has to be in memory.

The file is in the temporary directory (TMPDIR) and has no name: it disappears however the process ends.

It holds `marshal` blocks, and forked workers inherit it. SQLite would need each value encoded separately, and
a connection for each worker.
"""

import marshal
import os
import tempfile
import weakref
from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Sequence
from itertools import chain, islice, starmap
from operator import attrgetter

from msgspec.structs import astuple

from faultlab.history.operations import Operation
from faultlab.history.parallel import parallel_map
from faultlab.history.progress import report_progress

Extent = tuple[int, int]
"""The offset and length of a block of operations in the file."""

BATCH_SIZE = 20_000
"""The number of operations that are sorted into buckets at once."""
MAX_GROUP_BUCKETS = 256
MAX_WORKERS_BYTES = 700 << 20
"""The memory for all workers together. Large buckets get fewer workers."""
_WORKER_BYTES = 30 << 20
_OPERATION_BYTES = 1_400
"""The memory that one operation takes, including its share of a search."""


def split_into_batches(operations: Iterable[Operation]) -> Iterator[list[Operation]]:
    """Splits a stream into lists of `BATCH_SIZE` operations, and reports progress."""
    stream = iter(operations)
    count = 0
    while batch := list(islice(stream, BATCH_SIZE)):
        yield batch
        count += len(batch)
        report_progress(f"{count:,} operations read")


class Buckets:
    """An append-only temporary file of operations in numbered buckets.

    Forked processes may read it at once.
    """

    def __init__(self) -> None:
        self.sizes: Counter[int] = Counter()
        self._file = tempfile.TemporaryFile(prefix="faultlab-", buffering=0)  # noqa: SIM115
        weakref.finalize(self, self._file.close)
        self._extents: dict[int, list[Extent]] = {}

    def append(self, bucket: int, operations: Sequence[Operation]) -> Extent:
        """Adds the operations to a bucket, and returns where they were written.

        Raises OSError if the disk is full.
        """
        data = marshal.dumps(list(map(astuple, operations)))
        extent = self._file.seek(0, os.SEEK_END), len(data)
        self._extents.setdefault(bucket, []).append(extent)
        self.sizes[bucket] += len(operations)
        try:
            while data:
                data = data[self._file.write(data) :]
        except OSError as error:
            where = f"in {tempfile.gettempdir()}, where long histories are sorted; set TMPDIR"
            raise OSError(error.errno, f"{error.strerror} {where}") from error
        return extent

    def load(self, bucket: int) -> list[Operation]:
        """Returns the bucket's operations in the order of their invocations."""
        return sorted(self.stream(bucket), key=attrgetter("index"))

    def stream(self, bucket: int) -> Iterator[Operation]:
        """Yields the bucket's operations in the order in which they were added, without loading them all."""
        return self.read(self._extents[bucket])

    def read(self, extents: Iterable[Extent]) -> Iterator[Operation]:
        """Yields the operations in these blocks of the file, whatever their buckets."""
        return chain.from_iterable(starmap(self._read, extents))

    def __iter__(self) -> Iterator[Operation]:
        return chain.from_iterable(map(self.stream, self._extents))

    def _read(self, offset: int, length: int) -> Iterator[Operation]:
        """Returns the operations of the block at `offset` in the file."""
        if hasattr(os, "pread"):
            data = os.pread(self._file.fileno(), length, offset)
        else:  # Windows, where no forked process shares the file's position
            self._file.seek(offset)
            data = self._file.read(length)
        return starmap(Operation, marshal.loads(data))


class GroupedBuckets(Buckets):
    """Keeps the operations of each key, or of another kind of group, together in one bucket."""

    def __init__(
        self, operations: Iterable[Operation] = (), by: Callable[[Operation], Hashable] = attrgetter("key")
    ) -> None:
        super().__init__()
        self.bucket_of: dict[Hashable, int] = {}
        self.uncertain = False
        """Whether the times of any operation were widened."""
        self._by = by
        for batch in split_into_batches(operations):
            self.add(batch)

    def add(self, batch: Sequence[Operation]) -> list[Extent]:
        """Adds each operation to its group's bucket, and returns where the batch was written.

        Raises OSError if the disk is full.
        """
        split: defaultdict[int, list[Operation]] = defaultdict(list)
        bucket_of = self.bucket_of
        for group, operation in zip(map(self._by, batch), batch, strict=True):
            if group not in bucket_of:
                bucket_of[group] = len(bucket_of) % MAX_GROUP_BUCKETS
            split[bucket_of[group]].append(operation)
        self.uncertain |= not {operation.widened for operation in batch} <= {(0, 0)}
        return [self.append(bucket, operations) for bucket, operations in split.items()]

    def count_workers(self, cores: int) -> int:
        """Returns how many of the largest buckets fit in memory at once; between 1 and `cores`."""
        needs = [_WORKER_BYTES + _OPERATION_BYTES * size for _, size in self.sizes.most_common(cores)]
        while sum(needs) > MAX_WORKERS_BYTES:
            needs.pop()
        return max(1, len(needs))

    def map[T](
        self, function: Callable[[list[Operation]], T], buckets: Iterable[int], cores: int, label: str
    ) -> dict[int, T]:
        """Applies `function` to the buckets in parallel, largest first, and returns the results by bucket.

        `label` names the work in progress messages.
        """
        order = sorted(buckets, key=lambda bucket: -self.sizes[bucket])
        total = sum(self.sizes[bucket] for bucket in order)
        done = 0
        results = {}
        for bucket, result in parallel_map(
            lambda number: function(self.load(number)), order, self.count_workers(cores)
        ):
            results[bucket] = result
            done += self.sizes[bucket]
            report_progress(f"{label}: {done:,} of {total:,} operations")
        return dict(sorted(results.items()))
