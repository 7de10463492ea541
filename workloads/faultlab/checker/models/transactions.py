"""The model `txn`: transactions over registers. Their linearizability is strict serializability.

A transaction is a list of steps as Elle writes them: `["r", key, value]` or `["w", key, value]`. The
completion fills in the values read. An operation's own `key`, if it has one, names a group of keys that no
other group shares.
"""

from collections.abc import Hashable, Sequence
from typing import Any, NamedTuple

from faultlab.checker.models.base import (
    LISTS_NEED_SEQUENTIAL,
    Search,
    build_operation_error,
    has_possible_predecessor,
)
from faultlab.checker.order import find_process_links
from faultlab.checker.search.states import Call, StateSearch
from faultlab.checker.values import format_json, freeze, thaw
from faultlab.history.operations import Operation


class Step(NamedTuple):
    """One read or write of a transaction, with its value frozen."""

    f: str
    key: str
    value: Hashable


def parse_steps(operation: Operation, known: Sequence[str] = ("r", "w")) -> list[tuple[str, str, Any]]:
    """Returns a transaction's steps as (f, key, value), including its reads only if it got a reply.

    Raises HistoryError if a step is malformed or its function is not in `known`.
    """
    answered = operation.outcome == "ok" and operation.result is not None
    steps = operation.result if answered else operation.value or []
    if not isinstance(steps, list) or not all(
        isinstance(step, list) and len(step) == 3 and step[0] in known for step in steps
    ):
        why = f"a transaction is a list of [{' or '.join(known)}, key, value], not {steps!r:.80}"
        raise build_operation_error(
            operation, LISTS_NEED_SEQUENTIAL if "append" not in known and _has_append(steps) else why
        )
    return [(f, str(key), value) for f, key, value in steps if answered or f != "r"]


def _has_append(steps: Any) -> bool:
    """Returns whether the value is a list of steps with at least one `append`."""
    return isinstance(steps, list) and any(
        isinstance(step, list) and step[:1] == ["append"] for step in steps
    )


def _freeze_steps(operation: Operation) -> tuple[Step, ...]:
    """Returns a transaction's steps with hashable values. Raises HistoryError for a read of null."""
    if operation.f == "read" and operation.outcome == "ok" and operation.result is None:
        raise build_operation_error(
            operation, "a read among transactions returns a list of [r, key, value], not null"
        )
    return tuple(Step(f, key, freeze(value)) for f, key, value in parse_steps(operation))


class TransactionsModel:
    """Transactions over registers. The state is the set of (key, value) pairs."""

    name = "txn"

    def keys(self, operation: Operation) -> Sequence[str | None]:
        """Returns the group, or else all keys of the steps.

        Raises HistoryError unless the operation is a well-formed read or txn.
        """
        if operation.f not in ("read", "txn"):
            raise build_operation_error(operation, f"the model txn knows read, txn, not {operation.f}")
        keys = [key for _, key, _ in parse_steps(operation)]
        return keys if keys and operation.key is None else (operation.key,)

    def is_read_only(self, operation: Operation) -> bool:
        """Returns whether none of the transaction's steps writes."""
        return all(f == "r" for f, _, _ in parse_steps(operation))

    def search(self, operations: Sequence[Operation]) -> Search:
        """Returns a search for an order of the transactions, from the empty store."""
        calls = [Call(_freeze_steps(op), self.is_read_only(op), op.start, op.end) for op in operations]
        return StateSearch(calls, self.initial(), _step, find_process_links(operations))

    def searches_from_any_state(self, _operations: Sequence[Operation]) -> list[Search] | None:
        """Returns None: windows always start at the initial state."""
        return None

    def initial(self) -> Hashable:
        """Returns the empty store."""
        return frozenset()

    def step(self, state: Any, operation: Operation) -> Hashable | None:
        """Returns the state after all steps are applied at once; None if a read does not fit."""
        return _step(state, _freeze_steps(operation))

    def format_state(self, state: Any) -> str:
        """Formats the keys and values as JSON."""
        return format_json({key: thaw(value) for key, value in sorted(state)})

    def dependencies(self, operations: Sequence[Operation], kept: set[int]) -> set[int]:
        """Returns the writers of the values that kept transactions read, transitively."""
        writers = _index_writers(operations)
        needed = list(kept)
        for index in needed:
            for step in _freeze_steps(operations[index]):
                needed.extend(writers.pop(step, ()))
        return set(needed) - kept

    def find_phantom_read(self, operations: Sequence[Operation]) -> Operation | None:
        """Finds a transaction that read a value which nobody had begun to write."""
        writers = _index_writers(operations)
        for index, operation in enumerate(operations):
            for step in _freeze_steps(operation):
                sources = writers.get(step, ())
                if step.f == "w" or step.value is None or index in sources:
                    continue
                if not has_possible_predecessor(operation, [operations[source] for source in sources]):
                    return operation
        return None


def _index_writers(operations: Sequence[Operation]) -> dict[Step, list[int]]:
    """Maps each possible read to the transactions that wrote its value."""
    writers: dict[Step, list[int]] = {}
    for index, operation in enumerate(operations):
        for step in _freeze_steps(operation):
            if step.f == "w":
                writers.setdefault(step._replace(f="r"), []).append(index)
    return writers


def _step(state: Any, steps: Any) -> Hashable | None:
    """Returns the registers after a transaction, or None if one of its reads contradicts them."""
    values = dict(state)
    for f, key, value in steps:
        if f == "w":
            values[key] = value
        elif values.get(key) != value:
            return None
    return frozenset(values.items())
