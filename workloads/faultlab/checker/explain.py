"""Explains where a small window's orders fail, using Wing and Gong's search with its path recorded."""

from collections.abc import Hashable, Iterator, Mapping, Sequence
from typing import NamedTuple

from faultlab.checker.models.base import Model
from faultlab.checker.order import find_process_links
from faultlab.checker.values import format_json
from faultlab.history.operations import Operation
from faultlab.text import format_count, pluralize

_MAX_OPERATIONS = 60
_MAX_LOCK_OPERATIONS = 1_000
"""A lock's window keeps every tenure before the conflict, but these have hardly more than one order."""
_MAX_CONFIGURATIONS = 20_000


class PartialOrder(NamedTuple):
    """The longest order found, the state it leads to, and the operation that must follow and cannot."""

    order: tuple[Operation, ...]
    state: Hashable
    stuck: Operation | None


def find_longest_order(model: Model, window: Sequence[Operation]) -> PartialOrder | None:
    """Returns the order from the initial state that places the most completed operations of a window, as far
    as a bounded search finds; None if the window is too large to try.
    """
    is_lock = all(operation.f in ("acquire", "release") for operation in window)
    if len(window) > (_MAX_LOCK_OPERATIONS if is_lock else _MAX_OPERATIONS):
        return None
    budget = _MAX_CONFIGURATIONS * _MAX_OPERATIONS // max(len(window), _MAX_OPERATIONS)
    initial = model.initial()
    predecessors = find_process_links(window)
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
        certain = sum(window[index].end is not None for index in order)
        if certain > most_certain:
            most_certain = certain
            best = (order, state)
        for index in _iter_candidates(window, placed, predecessors):
            after = model.step(state, window[index])
            if after is not None:
                stack.append(((*order, index), after))
    if stack and len(window) > _MAX_OPERATIONS:
        return None
    return _build_partial_order(window, *best)


def _iter_candidates(
    window: Sequence[Operation], placed: frozenset[int], predecessors: Mapping[int, int]
) -> Iterator[int]:
    """Yields the indexes of the operations that real time and their processes allow next, the last first."""
    remaining = [index for index in range(len(window)) if index not in placed]
    first_end = min((end for index in remaining if (end := window[index].end) is not None), default=None)
    for index in reversed(remaining):
        if first_end is not None and window[index].start > first_end:
            continue
        predecessor = predecessors.get(index, index)
        if predecessor == index or predecessor in placed:
            yield index


def _build_partial_order(
    window: Sequence[Operation], order: tuple[int, ...], state: Hashable
) -> PartialOrder:
    """Builds the result for an order.

    The stuck operation is the first to end among those that it leaves out.
    """
    left_out = [op for index, op in enumerate(window) if index not in order and op.end is not None]
    stuck = min(left_out, key=lambda op: op.end or 0, default=None)
    return PartialOrder(tuple(window[index] for index in order), state, stuck)


def format_operation(operation: Operation) -> str:
    """Summarizes a request and its response: `write 3`, `read -> null`, `cas 1 -> 2`."""
    value = operation.value
    result = operation.result
    if operation.f == "cas" and isinstance(value, list) and len(value) == 2:
        return f"cas {format_json(value[0])} -> {format_json(value[1])}"
    text = operation.f if value is None else f"{operation.f} {format_json(value)}"
    if (
        operation.outcome == "ok"
        and (value is None or result not in (value, None))
        and operation.f not in _WITHOUT_RESULT
    ):
        text += f" -> {format_json(result)}"
    return text


_WITHOUT_RESULT = ("write", "put", "append", "delete", "acquire", "release")


def explain(
    model: Model, name: str, window: Sequence[Operation], *, from_start: bool
) -> tuple[str, PartialOrder | None]:
    """Returns one sentence on why the window has no order, and the partial order described, if any."""
    verb = pluralize(len(window), "is", "are")
    headline = f"{format_count(len(window), 'operation')} on {name} {verb} not linearizable"
    if not from_start:
        return f"{headline}, whatever the state before them was", None
    attempt = find_longest_order(model, window)
    if attempt is None:
        return headline, None
    if attempt.stuck is None:
        reads = ", ".join(f"{format_operation(op)} (event {op.index})" for op in window if op.f == "read")
        return f"{headline}: a read returned a value that had not been written yet: {reads}", attempt
    stuck = (
        f"{format_operation(attempt.stuck)} (process {attempt.stuck.process}, event {attempt.stuck.index})"
    )
    if not attempt.order and len(window) == 1 and model.is_read_only(attempt.stuck):
        return f"{headline}: {stuck} returned a value whose write had not begun yet", attempt
    if not attempt.order:
        return (
            f"{headline}: {stuck} cannot happen from the initial state, {model.format_state(attempt.state)}",
            attempt,
        )
    labels = [format_operation(operation) for operation in attempt.order]
    if len(labels) > 6:
        labels = [*labels[:2], "...", *labels[-3:]]
    prefix = f"after {', '.join(labels)} the state is {model.format_state(attempt.state)}"
    return f"{headline}: {prefix}, where {stuck} cannot follow", attempt
