"""The model `append`: strings with get, put and append, empty at first (the Raft labs' key-value store).

A get shows everything that was appended since the last put, and so reveals the order. Two optimisations keep
the search small (see `lookahead`):

- All that matters about a string is which get results it is a prefix of, so all strings that no get ever
  showed are one state.
- A state that cannot lead to the next get's result is abandoned, unless a put can come in between.
"""

import math
from bisect import bisect_left
from collections.abc import Hashable, Iterable, Sequence
from typing import Any, cast

from faultlab.checker.models.base import LISTS_NEED_SEQUENTIAL, Search, build_operation_error
from faultlab.checker.models.lookahead import Prefixes, StringLookahead
from faultlab.checker.order import find_process_links
from faultlab.checker.search.states import Call, StateSearch
from faultlab.checker.values import format_json
from faultlab.history.operations import Operation

_GETS = ("get", "read")
_PUTS = ("put", "write")
_MAX_START_STATES = 200


class AppendModel:
    """A string per key: get (or read) returns it, put (or write) replaces it, and append adds to its end."""

    name = "append"

    def keys(self, operation: Operation) -> Sequence[str | None]:
        """Returns the operation's key, or raises HistoryError unless it is a get, put or append.

        Values must be strings; a get may return null for the empty one.
        """
        if operation.f in _GETS:
            if operation.outcome == "ok" and not isinstance(operation.result, str | None):
                why = f"the answer of {operation.f} is a string or null, not {operation.result!r}"
                raise build_operation_error(operation, f"{why}; {LISTS_NEED_SEQUENTIAL}")
        elif operation.f in (*_PUTS, "append"):
            if not isinstance(operation.value, str):
                why = f"the value of {operation.f} is a string, not {operation.value!r}"
                raise build_operation_error(
                    operation, f"{why}; {LISTS_NEED_SEQUENTIAL}" if operation.f == "append" else why
                )
        else:
            raise build_operation_error(
                operation, f"the model append knows get, put, append, not {operation.f}"
            )
        return (operation.key,)

    def is_read_only(self, operation: Operation) -> bool:
        """Returns whether the operation is a get."""
        return operation.f in _GETS

    def search(self, operations: Sequence[Operation]) -> Search:
        """Returns a search for an order of the operations, from the empty string."""
        return self._search_from(operations, "")

    def searches_from_any_state(self, operations: Sequence[Operation]) -> list[Search] | None:
        """Returns a search from each string that appends can extend to some get's result, and one from no
        such string.

        The first get before any put shows the start state and what was appended to it, so no other start
        state can do better. Returns None if there would be more than 200 searches.
        """
        pieces = {operation.value for operation in operations if operation.f == "append" and operation.value}
        starts: set[str] = set()
        for operation in operations:
            if operation.f not in _GETS:
                continue
            pending = [operation.result or ""]
            while pending:
                text = pending.pop()
                if text in starts:
                    continue
                starts.add(text)
                if len(starts) > _MAX_START_STATES:
                    return None
                pending.extend(text[: -len(piece)] for piece in pieces if text.endswith(piece))
        nowhere = "\0" + max((operation.result or "" for operation in operations), key=len, default="")
        return [self._search_from(operations, start) for start in [*sorted(starts), nowhere]]

    def _search_from(self, operations: Sequence[Operation], start: str) -> Search:
        """Returns a search for an order of the operations, with `start` as the key's initial string."""
        prefixes = Prefixes(operation.result or "" for operation in operations if operation.f in _GETS)

        def step(state: Hashable, kind: Hashable) -> Hashable | None:
            prefix = cast(tuple[int, int], state)
            f, text = cast(tuple[str, str], kind)
            if f == "get":
                return prefix if prefix == prefixes.locate(text) else None
            return prefixes.locate(text) if f == "put" else prefixes.append(prefix, text)

        calls = [Call(_to_call_kind(op), op.f in _GETS, op.start, op.end) for op in operations]
        search = StateSearch(calls, prefixes.locate(start), step, find_process_links(operations))
        kinds = [_to_call_kind(operations[number]) for number in search.numbers]
        lost = [
            (bisect_left(search.ends, operation.start), operation.value)
            for operation in operations
            if operation.end is None and operation.f in _PUTS
        ]
        search.doomed = StringLookahead(search.timeline, kinds, lost, prefixes).is_doomed
        return search

    def initial(self) -> Hashable:
        """Returns the empty string."""
        return ""

    def step(self, state: Any, operation: Operation) -> Hashable | None:
        """Applies the operation to a state, which is the string itself; None if a get does not match."""
        f, text = _to_call_kind(operation)
        if f == "get":
            return state if state == text else None
        return text if f == "put" else state + text

    def format_state(self, state: Any) -> str:
        """Formats the string as JSON, leaving out the middle of a long one."""
        text = str(state)
        if len(text) <= 60:
            return format_json(text)
        return f"{format_json(text[:25])}...{format_json(text[-25:])} ({len(text)} characters)"

    def dependencies(self, operations: Sequence[Operation], kept: set[int]) -> set[int]:
        """Returns the appends that a kept get's result contains, and the puts that such a result begins with.

        All states between any other update and the next put are strings that no kept get shows. So no kept
        get comes there, and the next put replaces whatever is there.
        """
        results: list[str] = []
        for text in sorted({operations[k].result or "" for k in kept if operations[k].f in _GETS}, key=len):
            if results and text.startswith(results[-1]):
                results[-1] = text  # the longer result covers the shorter one
            else:
                results.append(text)
        needed: set[int] = set()
        for index, operation in enumerate(operations):
            text = operation.value
            if operation.f == "append" and any(text in result for result in results):
                needed.add(index)
            if operation.f in _PUTS and any(result.startswith(text) for result in results):
                needed.add(index)
        return needed - kept

    def find_phantom_read(self, operations: Sequence[Operation]) -> Operation | None:
        """Finds a get whose result cannot be built from the puts and appends that had begun when it ended."""
        updates = _Updates([operation for operation in operations if operation.f not in _GETS])
        gets = [operation for operation in operations if operation.f in _GETS and operation.end is not None]
        before = ""
        earliest_times = [-math.inf]
        for get in sorted(gets, key=lambda get: (get.result or "", get.index)):
            text: str = get.result or ""
            # The common prefix of two results was checked already.
            earliest_times = earliest_times[: _measure_common_prefix(before, text) + 1]
            updates.extend_earliest_times(earliest_times, text)
            before = text
            if get.end is not None and earliest_times[-1] > get.end:
                return get
        return None


class _Updates:
    """The texts that were put or appended, each with the start of its first operation."""

    def __init__(self, updates: Sequence[Operation]) -> None:
        self._appends = _find_earliest_starts(operation for operation in updates if operation.f == "append")
        self._puts = _find_earliest_starts(operation for operation in updates if operation.f != "append")
        self._append_lengths = sorted({len(text) for text in self._appends if text})
        self._put_lengths = {len(text) for text in self._puts}

    def extend_earliest_times(self, earliest_times: list[float], text: str) -> None:
        """Extends `earliest_times` to cover the whole text.

        `earliest_times[n]` is the earliest time at which the key can have held `text[:n]`, or infinity for
        never.
        """
        for end in range(len(earliest_times), len(text) + 1):
            earliest = math.inf
            for length in self._append_lengths:
                start = end - length
                if start >= 0 and earliest_times[start] < math.inf:
                    appended = self._appends.get(text[start:end], math.inf)
                    earliest = min(earliest, max(earliest_times[start], appended))
            if end in self._put_lengths:
                earliest = min(earliest, self._puts.get(text[:end], math.inf))
            earliest_times.append(earliest)


def _measure_common_prefix(one: str, other: str) -> int:
    """Returns the length of the longest common prefix of two strings, by binary search."""
    low, high = 0, min(len(one), len(other))
    while low < high:
        middle = (low + high + 1) // 2
        if one[low:middle] == other[low:middle]:
            low = middle
        else:
            high = middle - 1
    return low


def _find_earliest_starts(operations: Iterable[Operation]) -> dict[str, float]:
    """Returns the start of the first operation with each text."""
    starts: dict[str, float] = {}
    for operation in operations:
        starts[operation.value] = min(operation.start, starts.get(operation.value, math.inf))
    return starts


def _to_call_kind(operation: Operation) -> tuple[str, str]:
    """Returns "get" with the string that was read, or "put" or "append" with the string written."""
    if operation.f in _GETS:
        return "get", operation.result or ""
    return ("append" if operation.f == "append" else "put"), operation.value
