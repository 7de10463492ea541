"""Traces a key's possible values through a window, up to the operation that none of them explains.

The trace is for people who are shown a non-linearizable history. The search is Lowe's just-in-time
linearization ("Testing for Linearizability", 2017, section 3), without its optimisations. A configuration is
a state and the set of open operations that have led to it. Each response keeps the configurations in which
its operation can have taken effect by then. The response that keeps none proves the history invalid.
"""

from collections.abc import Hashable, Iterable, Mapping, Sequence
from typing import Any, Final, NamedTuple

import msgspec

from faultlab.checker.models.base import Model
from faultlab.checker.order import find_process_links
from faultlab.history.operations import Operation

MAX_OPERATIONS: Final = 60
MAX_CONFIGURATIONS: Final = 20_000
"""The limit on configurations explored in total."""
ANY: Final = "anything"
"""Represents every state that no operation of the window makes or needs."""
_REGISTER: Final = frozenset({"read", "write", "cas"})

_Configuration = tuple[Hashable, frozenset[int]]
"""A state, and the indexes of the open operations that have taken effect."""


class ValueInterval(NamedTuple):
    """An interval, in the history's nanoseconds, during which the key held one of `states`."""

    start: int
    end: int
    states: tuple[str, ...]
    """The states, formatted by the model."""


class ValueTrace(NamedTuple):
    """Consecutive intervals up to the time `at`, when the operation `stuck` got a response that no state
    allows.
    """

    stretches: tuple[ValueInterval, ...]
    stuck: Operation
    at: int


class _TooManyConfigurations(Exception):
    """There are too many configurations to display."""


def trace_possible_values(
    model: Model, window: Sequence[Operation], *, from_start: bool
) -> ValueTrace | None:
    """Traces the possible values of an invalid window; None if it is too large or the trace finds no
    conflict.

    `from_start` is `CheckResult.window_from_start`. If the initial state is unknown, only registers can be
    traced.
    """
    if not window or len(window) > MAX_OPERATIONS:
        return None
    if from_start:
        return _trace_from_states(model, window, [model.initial()])
    if not {operation.f for operation in window} <= _REGISTER:
        return None
    states = [
        model.step(model.initial(), _make_write(value)) for value in (ANY, *_iter_observed_values(window))
    ]
    # Whatever was open at the beginning may have taken effect before it.
    first = min((operation.end for operation in window if operation.end is not None), default=0)
    open_then = [
        msgspec.structs.replace(op, end=None) if op.is_write and op.start <= first else op for op in window
    ]
    return _trace_from_states(model, open_then, states) or _trace_from_states(model, window, states)


def _make_write(value: Any) -> Operation:
    """Returns a made-up successful write of the value at time zero."""
    return Operation(0, 0, "write", None, value, None, "ok", 0, 0)


def _iter_observed_values(window: Iterable[Operation]) -> Iterable[Any]:
    """Yields the values that the window's completed reads returned and its `cas` operations expected."""
    for operation in window:
        if operation.f == "read" and operation.end is not None:
            yield operation.result
        elif operation.f == "cas":
            yield operation.value[0]


def _trace_from_states(
    model: Model, window: Sequence[Operation], states: Iterable[Hashable]
) -> ValueTrace | None:
    """Returns the possible values over time from the given initial states, up to the first operation that no
    value explains. Returns None if there is no such operation, or there are too many possibilities.
    """
    predecessors = find_process_links(window)
    endpoints = sorted(
        [(op.start, 0, index) for index, op in enumerate(window)]
        + [(op.end, 1, index) for index, op in enumerate(window) if op.end is not None]
    )
    known: set[_Configuration] = {(state, frozenset()) for state in states}
    reached = known
    open_now: set[int] = set()
    answered: set[int] = set()
    stretches: list[ValueInterval] = []
    explored = 0
    for number, (time_ns, is_response, index) in enumerate(endpoints):
        if is_response:
            kept = {(state, done - {index}) for state, done in reached if index in done}
            open_now.discard(index)
            answered.add(index)
            if not kept:
                return ValueTrace(tuple(stretches), window[index], time_ns)
            known = kept
        else:
            open_now.add(index)
        try:
            reached = _expand_configurations(model, window, known, open_now, answered, predecessors, explored)
        except _TooManyConfigurations:
            return None
        explored += len(reached)
        until = endpoints[number + 1][0] if number + 1 < len(endpoints) else time_ns
        if until > time_ns:
            labels = tuple(sorted({model.format_state(state) for state, _ in reached}))
            if stretches and stretches[-1].states == labels:
                stretches[-1] = stretches[-1]._replace(end=until)
            else:
                stretches.append(ValueInterval(time_ns, until, labels))
    return None


def _expand_configurations(
    model: Model,
    window: Sequence[Operation],
    known: Iterable[_Configuration],
    open_now: Iterable[int],
    answered: set[int],
    predecessors: Mapping[int, int],
    explored: int,
) -> set[_Configuration]:
    """Returns `known` and the configurations reachable from it by applying open operations.

    Raises `_TooManyConfigurations` if they and `explored` together exceed `MAX_CONFIGURATIONS`.
    """
    reached = set(known)
    left = list(reached)
    while left:
        state, done = left.pop()
        for index in open_now:
            before = predecessors.get(index)
            if index in done or not (before is None or before in done or before in answered):
                continue
            after = model.step(state, window[index])
            if after is None:
                continue
            configuration = (after, done | {index})
            if configuration not in reached:
                reached.add(configuration)
                left.append(configuration)
                if len(reached) + explored > MAX_CONFIGURATIONS:
                    raise _TooManyConfigurations
    return reached
