"""Two precedence orders of operations: the certain one, and the one implied by line order.

*Certain order*: an operation precedes another if it ended before the other began, clock uncertainty included,
or if one process did them one after the other. If times are equal or uncertain, this leaves open which of two
processes was first. A history that has no linearization in this order is invalid, whichever was first.

*Line order*: every event happened at its recorded time, and equal times are in the order of the history's
lines. This assumes more, and perhaps too much. A history that has a linearization even in this order is
valid.

Between the two lie histories of two kinds. If the times are merely too coarse, a better clock would decide,
so the history is undecidable. If they state their uncertainty, as those of several machines do, it is valid:
it has a linearization that the clocks allow, and no recording can show more. With several keys some of these
histories are invalid after all: one key may have an order only if a process was first, and another only if it
was not. Keys are checked one by one, so this is not detected.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Mapping, Sequence

import msgspec

from faultlab.history.operations import Operation


def tighten_uncertain_times(operations: Sequence[Operation]) -> Sequence[Operation]:
    """Returns the operations with times that never go back within a process, as uncertain times may.

    Each start is raised to the process's previous start, and each end lowered to its next end. That assumes
    only that the operations came one after the other. `operations` are in the order of their invocations.
    """
    if not is_uncertain(operations):
        return operations
    result = list(operations)
    starts: dict[int | str, int] = {}
    for position, operation in enumerate(operations):
        start = max(operation.start, starts.get(operation.process, operation.start))
        starts[operation.process] = start
        if start != operation.start:
            back, forward = operation.widened
            widened = (back - start + operation.start, forward)
            result[position] = msgspec.structs.replace(operation, start=start, widened=widened)
    ends: dict[int | str, int] = {}
    for position in range(len(result) - 1, -1, -1):
        operation = result[position]
        if operation.end is None:
            continue
        end = min(operation.end, ends.get(operation.process, operation.end))
        ends[operation.process] = end
        if end != operation.end:
            back, forward = operation.widened
            widened = (back, forward - operation.end + end)
            result[position] = msgspec.structs.replace(operation, end=end, widened=widened)
    return result


def has_ambiguous_times(operations: Sequence[Operation]) -> bool:
    """Returns whether times are equal or uncertain, so that line order may imply more than is certain."""
    starts = {operation.start for operation in operations}
    return not starts.isdisjoint([operation.end for operation in operations]) or is_uncertain(operations)


def is_uncertain(operations: Sequence[Operation]) -> bool:
    """Returns whether any operation's times were widened by an uncertainty."""
    return [operation.widened for operation in operations].count((0, 0)) < len(operations)


def count_overlaps(operations: Sequence[Operation]) -> int:
    """Counts the pairs of completed operations whose order their times leave open."""
    ends = sorted(operation.end for operation in operations if operation.end is not None)
    return sum(
        bisect_right(ends, operation.end) - bisect_left(ends, operation.start)
        for operation in operations
        if operation.end is not None
    )


def rank_by_line_order(operations: Sequence[Operation]) -> list[Operation]:
    """Returns the operations with each time replaced by its rank among all events, so no two are equal."""
    endpoints: list[tuple[int, int, int, bool]] = []
    for position, operation in enumerate(operations):
        endpoints.append((operation.start + operation.widened[0], operation.index, position, False))
        if operation.end is not None:
            endpoints.append(
                (operation.end - operation.widened[1], operation.completion or 0, position, True)
            )
    endpoints.sort()
    starts = [0] * len(operations)
    ends: list[int | None] = [None] * len(operations)
    for rank, (_, _, position, is_end) in enumerate(endpoints):
        if is_end:
            ends[position] = rank
        else:
            starts[position] = rank
    return [
        msgspec.structs.replace(operation, start=start, end=end, widened=(0, 0))
        for operation, start, end in zip(operations, starts, ends, strict=True)
    ]


def find_process_links(operations: Sequence[Operation]) -> Mapping[int, int]:
    """Maps an operation's index to that of its process's previous operation, where times do not already order
    them.

    Each process's operations must be in order. An operation that may never have happened precedes nothing.
    """
    last: dict[int | str, int] = {}
    result: dict[int, int] = {}
    for position, operation in enumerate(operations):
        before = last.get(operation.process)
        if before is not None and operations[before].end >= operation.start:  # type: ignore[operator]
            result[position] = before
        if operation.end is not None:
            last[operation.process] = position
    return result
