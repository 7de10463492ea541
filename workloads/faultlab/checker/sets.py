"""Finds values that a set or a queue returned although nobody had put them there. Pure."""

import heapq
import math
from collections.abc import Callable, Iterable, Iterator

from faultlab.history.operations import Operation
from faultlab.intervals import Intervals


def find_unexpected_values(
    operations: Iterable[Operation], add: str, values_of: Callable[[Operation], Intervals]
) -> Iterator[tuple[Operation, Intervals]]:
    """Yields (read, values) for each read that returned values nobody had added, in the order in which reads
    ended.

    `operations` are ordered by start. Those whose `f` is `add` store their value, unless they failed. The
    others are reads, and `values_of` returns what a successful read showed. It makes one pass, in little
    memory.
    """
    added = Intervals()
    open_reads: list[tuple[int, int, Operation]] = []

    def check_reads_ended_by(time_ns: float) -> Iterator[tuple[Operation, Intervals]]:
        while open_reads and open_reads[0][0] <= time_ns:
            read = heapq.heappop(open_reads)[2]
            if values := values_of(read) - added:
                yield read, values

    for operation in operations:
        if open_reads:
            yield from check_reads_ended_by(operation.start)
        if operation.f == add:
            if operation.outcome != "fail":
                added.add(operation.value)
        elif operation.outcome == "ok":
            heapq.heappush(open_reads, (operation.end or 0, operation.index, operation))
    yield from check_reads_ended_by(math.inf)
