"""Proves a history of plain operations sequential key by key, without the graph.

The graph takes over a kilobyte for each operation, so a long history outgrows the processor's caches and each
operation gets slower. But a linearizable history is sequential, and linearizability can be proven for each
key alone (Herlihy and Wing, 1990). Any clock will do that puts each session's operations in their order; this
one is the order of lines. On anything unusual it gives up, and the graph decides or reports the error.
"""

from array import array
from collections import defaultdict
from collections.abc import Hashable, Sequence
from math import inf
from typing import Any

from faultlab.checker.consistency.history import BYTES_PER_STEP, find_separator, overlaps, split_joined
from faultlab.checker.consistency.result import Budget
from faultlab.checker.consistency.steps import get_session, is_transaction, list_steps
from faultlab.checker.search.zones import NO_VALUE, zones_have_order
from faultlab.checker.values import freeze
from faultlab.history.events import HistoryError
from faultlab.history.operations import Operation

_Access = tuple[Any, float, Any, Hashable]
"""Like `zones.Access`, but the value that was read is not frozen yet, since it may be a list."""


def prove_sequential(operations: Sequence[Operation], budget: Budget) -> int | None:
    """Tries to prove the history sequential. Returns its number of reads on success, and None if not proven.

    Raises Undecided at the same limits as `ResolvedHistory`, so that the path taken does not change the
    verdict.
    """
    history = _AccessesByKey()
    try:
        for operation in operations:
            if not history.add(operation):
                return None
            budget.check(history.graph_bytes)
    except HistoryError:
        return None
    reads = 0
    while history.keys:
        _, key = history.keys.popitem()  # It is freed while it is still in the cache.
        budget.check()
        accesses = key.unpack()
        if key.functions == {"append"}:
            proven = _prove_list(accesses)
        elif not key.functions and all(need in (None, "", []) for _, _, need, _ in accesses):
            proven = len(accesses)  # It may be a list that nobody appended to.
        elif key.functions <= {"w"}:
            proven = _prove_register(accesses)
        else:
            return None
        if proven is None:
            return None
        reads += proven
        history.graph_bytes += sum(access[3] is not NO_VALUE for access in accesses) ** 2 // 8
    budget.check(history.graph_bytes)
    return reads


class _KeyAccesses:
    """The accesses of one key, by start. As tuples they would be five times as large, and scattered."""

    __slots__ = ("functions", "times", "values")

    def __init__(self) -> None:
        self.functions: set[str] = set()
        """The functions that change the key, such as `w` or `append`."""
        self.times = array("d")
        """Start and end of each access. Starts are even and ends are odd, so that none are equal."""
        self.values: list[Any] = []
        """The value read and the value written, for each access in turn."""

    def unpack(self) -> list[_Access]:
        """Returns the accesses as tuples of start, end, the value read and the value written."""
        return list(zip(self.times[::2], self.times[1::2], self.values[::2], self.values[1::2], strict=True))


class _AccessesByKey:
    """Groups the reads and writes of a history by key."""

    def __init__(self) -> None:
        self.keys: defaultdict[str, _KeyAccesses] = defaultdict(_KeyAccesses)
        self.graph_bytes = 0
        self._index = -1
        self._acknowledged: dict[int | str, tuple[Operation, float]] = {}
        """Each session's last ok operation, and its end."""

    def add(self, operation: Operation) -> bool:
        """Records an operation. Returns False if the direct proof cannot handle it.

        That is the case for a transaction, and if the order of lines differs from the order of the session.
        """
        if operation.index <= self._index or is_transaction(operation):
            return False
        self._index = operation.index
        operation_steps = list_steps(operation)
        self.graph_bytes += len(operation_steps) * BYTES_PER_STEP
        if operation.outcome == "fail":
            for f, name, value in operation_steps:
                if f == "w" and value is not None:
                    self.keys[name].functions.add(f)  # It shows that the key is a register.
            return True
        if not operation_steps:
            return True
        start = 2 * operation.index
        end = inf
        session = get_session(operation)
        before = self._acknowledged.get(session)
        if before is not None and (before[1] > start or overlaps(before[0], operation)):
            return False
        if operation.outcome == "ok":
            if operation.completion is None or operation.completion < operation.index:
                return False
            end = 2 * operation.completion + 1
            self._acknowledged[session] = (operation, end)
        read_value: Any = NO_VALUE
        written_value: Hashable = NO_VALUE
        key = self.keys[operation_steps[0][1]]
        for f, _, value in operation_steps:
            if f == "r":
                read_value = value
            else:
                written_value = freeze(value)
                key.functions.add(f)
        key.times.fromlist([start, end])
        key.values += (read_value, written_value)
        return True


def _prove_register(accesses: list[_Access]) -> int | None:
    """Returns the number of reads, including those of swaps that took effect; None unless the register is
    linearizable.
    """
    frozen = [
        (start, end, need if need is NO_VALUE else freeze(need), make) for start, end, need, make in accesses
    ]
    if not zones_have_order(frozen):
        return None
    unobserved = {make: need for _, end, need, make in frozen if end == inf}
    observed = [need for _, end, need, _ in frozen if end != inf and need is not NO_VALUE]
    for value in observed:
        need = unobserved.pop(value, NO_VALUE)
        if need is not NO_VALUE:
            observed.append(need)
    return len(observed)


def _prove_list(accesses: list[_Access]) -> int | None:
    """Returns the number of reads; None unless the list is linearizable with its appends ordered as in the
    longest read.
    """
    appends = {access[3]: access for access in accesses if access[3] is not NO_VALUE}
    reads = [access for access in accesses if access[3] is NO_VALUE]
    if len(appends) + len(reads) < len(accesses):  # A value was appended twice.
        return None
    delimiter = find_separator(appends)
    longest: list[Hashable] = []
    by_length: defaultdict[int, list[_Access]] = defaultdict(list)
    for read in reads:
        elements = _split_elements(read[2], delimiter)
        if elements is None or elements[: len(longest)] != longest[: len(elements)]:
            return None
        if len(elements) > len(longest):
            longest = elements
        by_length[len(elements)].append(read)

    order = by_length[0]
    for length, element in enumerate(longest, 1):
        if element not in appends:
            return None
        order.append(appends.pop(element))
        order += by_length[length]
    order += appends.values()
    latest_start = -1
    for start, end, _, _ in order:
        if end < latest_start:
            return None
        latest_start = max(latest_start, start)
    return len(reads)


def _split_elements(value: Any, delimiter: str | int | None) -> list[Hashable] | None:
    """Returns the elements of a list that was read; None if the value cannot be split."""
    if value is None or isinstance(value, list):
        return [freeze(element) for element in value or ()]
    return split_joined(value, delimiter) if isinstance(value, str) and delimiter is not None else None
