"""Explains where a small window's orders fail, using Wing and Gong's search with its path recorded."""

from collections.abc import Hashable, Iterator, Mapping, Sequence
from typing import NamedTuple

from faultlab.checker.models.base import Model
from faultlab.checker.order import links
from faultlab.checker.values import in_json
from faultlab.history.operations import Operation

_MOST_OPERATIONS = 60
_MOST_LOCK_OPERATIONS = 1_000
"""A lock's window keeps every hold before the clash, but they have hardly more than one order."""
_MOST_CONFIGURATIONS = 20_000


class Attempt(NamedTuple):
    """The longest order found, the state it leads to, and the operation that must follow and cannot."""

    order: tuple[Operation, ...]
    state: Hashable
    stuck: Operation | None


def longest_order(model: Model, window: Sequence[Operation]) -> Attempt | None:
    """Returns a window's longest order from the initial state; None if the window is too large to try."""
    of_lock = all(operation.f in ("acquire", "release") for operation in window)
    if len(window) > (_MOST_LOCK_OPERATIONS if of_lock else _MOST_OPERATIONS):
        return None
    budget = _MOST_CONFIGURATIONS * _MOST_OPERATIONS // max(len(window), _MOST_OPERATIONS)
    initial = model.initial()
    predecessors = links(window)
    best: tuple[tuple[int, ...], Hashable] = ((), initial)
    most_certain = -1
    seen: set[tuple[frozenset[int], Hashable]] = set()
    stack: list[tuple[tuple[int, ...], Hashable]] = [((), initial)]
    while stack and len(seen) < budget:
        order, state = stack.pop()
        placed = frozenset(order)
        if (placed, state) in seen:
            continue
        seen.add((placed, state))
        certain = sum(window[place].end is not None for place in order)
        if certain > most_certain:
            most_certain, best = certain, (order, state)
        for place in _may_come_next(window, placed, predecessors):
            after = model.step(state, window[place])
            if after is not None:
                stack.append(((*order, place), after))
    if stack and len(window) > _MOST_OPERATIONS:
        return None
    return _attempt(window, *best)


def _may_come_next(
    window: Sequence[Operation], placed: frozenset[int], predecessors: Mapping[int, int]
) -> Iterator[int]:
    """Yields the places of the operations that real time and their processes allow next, the last first."""
    left = [place for place in range(len(window)) if place not in placed]
    first_end = min((end for place in left if (end := window[place].end) is not None), default=None)
    for place in reversed(left):
        if first_end is not None and window[place].start > first_end:
            continue
        predecessor = predecessors.get(place, place)
        if predecessor == place or predecessor in placed:
            yield place


def _attempt(window: Sequence[Operation], order: tuple[int, ...], state: Hashable) -> Attempt:
    """Of the completed operations that the order leaves out, the one that ended first is stuck."""
    left_out = [op for place, op in enumerate(window) if place not in order and op.end is not None]
    stuck = min(left_out, key=lambda op: op.end or 0, default=None)
    return Attempt(tuple(window[place] for place in order), state, stuck)


def in_words(operation: Operation) -> str:
    """Summarizes a request and its response: `write 3`, `read -> null`, `cas 1 -> 2`."""
    value, result = operation.value, operation.result
    if operation.f == "cas" and isinstance(value, list) and len(value) == 2:
        return f"cas {in_json(value[0])} -> {in_json(value[1])}"
    words = operation.f if value is None else f"{operation.f} {in_json(value)}"
    if (
        operation.outcome == "ok"
        and (value is None or result not in (value, None))
        and operation.f not in _SILENT
    ):
        words += f" -> {in_json(result)}"
    return words


_SILENT = ("write", "put", "append", "delete", "acquire", "release")


def operations_of(count: int) -> str:
    """`1 operation`, `2 operations`."""
    return f"{count:,} operation{'s' * (count != 1)}"


def explain(
    model: Model, name: str, window: Sequence[Operation], *, from_start: bool
) -> tuple[str, Attempt | None]:
    """Returns one sentence on why the window has no order, and the attempt that it describes."""
    first = f"{operations_of(len(window))} on {name} {'has' if len(window) == 1 else 'have'} no order"
    if not from_start:
        return f"{first}, whatever the state before them was", None
    attempt = longest_order(model, window)
    if attempt is None:
        return first, None
    if attempt.stuck is None:
        reads = ", ".join(f"{in_words(op)} (event {op.index})" for op in window if op.f == "read")
        return f"{first}: a read returned what had never been there by then: {reads}", attempt
    what = f"{in_words(attempt.stuck)} (process {attempt.stuck.process}, event {attempt.stuck.index})"
    if not attempt.order and len(window) == 1 and model.reads_only(attempt.stuck):
        return f"{first}: {what} returned what nobody had begun to write by then", attempt
    if not attempt.order:
        return f"{first}: {what} cannot happen from the initial state, {model.show(attempt.state)}", attempt
    shown = [in_words(operation) for operation in attempt.order]
    if len(shown) > 6:
        shown = [*shown[:2], "...", *shown[-3:]]
    led = f"after {', '.join(shown)} the state is {model.show(attempt.state)}"
    return f"{first}: {led}, where {what} cannot follow", attempt
