"""Finds the writes that last-writer-wins acknowledged but dropped, because another clock was ahead."""

from collections.abc import Sequence
from typing import NamedTuple

from faultlab.history.operations import Operation
from faultlab.history.table import map_keys


class OverruledWrites(NamedTuple):
    """Acknowledged writes with a lower timestamp than a write that had ended before they began."""

    writes: list[Operation]
    """The overruled writes, ordered by start."""
    last_effective_ns: int
    """The start of the last acknowledged write that was not overruled."""

    @property
    def starts_ns(self) -> list[int]:
        """The start time of each overruled write."""
        return [write.start for write in self.writes]


def find_overruled_writes(operations: Sequence[Operation]) -> OverruledWrites:
    """Returns the writes that were acknowledged but dropped because another clock was ahead, by start.

    There are none with vector clocks, whose replies have no timestamp.
    """
    results = map_keys(_find_overruled_in, operations, "comparing timestamps")
    writes: list[Operation] = []
    for result in results:
        writes += result.writes
    writes.sort(key=lambda write: write.start)
    return OverruledWrites(writes, max((result.last_effective_ns for result in results), default=0))


def _find_overruled_in(operations: Sequence[Operation]) -> OverruledWrites:
    """Returns the acknowledged writes whose version is below that of an earlier, completed write to their
    key, and when the last effective write began.
    """
    writes = [op for op in operations if op.is_write and op.outcome == "ok" and op.version is not None]
    unfinished = sorted(writes, key=lambda write: write.end or 0, reverse=True)
    highest: dict[str | None, int] = {}
    dropped = []
    last_effective_ns = 0
    for write in sorted(writes, key=lambda write: write.start):
        while (unfinished[-1].end or 0) < write.start:
            done = unfinished.pop()
            highest[done.key] = max(highest.get(done.key, 0), done.version or 0)
        if (write.version or 0) < highest.get(write.key, 0):
            dropped.append(write)
        else:
            last_effective_ns = write.start
    return OverruledWrites(dropped, last_effective_ns)
