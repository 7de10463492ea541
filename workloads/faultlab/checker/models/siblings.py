"""The model `siblings`: a multi-value register, as in Dynamo.

| f | value | result |
|---|---|---|
| read | | all current values, in any order |
| update | `{"value": new, "replaces": [values that the writer had read]}` | |

An update removes the values that its writer had seen. Concurrent values stay, as siblings.
"""

from collections.abc import Hashable, Sequence
from typing import Any

from faultlab.checker.models.base import Search, build_operation_error, has_possible_predecessor
from faultlab.checker.order import find_process_links
from faultlab.checker.search.states import Call, StateSearch
from faultlab.checker.values import format_json, freeze, thaw
from faultlab.history.operations import Operation

Values = frozenset[Hashable]


class SiblingsModel:
    """A multi-value register per key. The state of a key is the set of its values."""

    name = "siblings"

    def keys(self, operation: Operation) -> Sequence[str | None]:
        """Returns the operation's key. Raises HistoryError unless it is a well-formed read or update."""
        value = operation.value
        if operation.f == "read":
            if not isinstance(operation.result, list | None):
                raise build_operation_error(
                    operation, f"a read returns a list of values, not {operation.result!r}"
                )
        elif operation.f != "update":
            raise build_operation_error(
                operation, f"the model siblings knows read, update, not {operation.f}"
            )
        elif not (isinstance(value, dict) and "value" in value and isinstance(value.get("replaces"), list)):
            raise build_operation_error(
                operation, f'an update is {{"value": new, "replaces": [...]}}, not {value!r}'
            )
        return (operation.key,)

    def is_read_only(self, operation: Operation) -> bool:
        """Returns whether the operation is a read."""
        return operation.f == "read"

    def search(self, operations: Sequence[Operation]) -> Search:
        """Returns a search for an order of the operations, from the empty set."""
        calls = [Call(_get_effect(op), op.f == "read", op.start, op.end) for op in operations]
        return StateSearch(calls, self.initial(), _step, find_process_links(operations))

    def searches_from_any_state(self, _operations: Sequence[Operation]) -> list[Search] | None:
        """Returns None: windows always start at the initial state."""
        return None

    def initial(self) -> Hashable:
        """Returns the empty set of values."""
        return frozenset()

    def step(self, state: Any, operation: Operation) -> Hashable | None:
        """Returns the set of values after an update or a read; None if a read returned other values than the
        state has.
        """
        return _step(state, _get_effect(operation))

    def format_state(self, state: Any) -> str:
        """Formats the values as a JSON list."""
        return format_json(sorted(map(thaw, state), key=str))

    def dependencies(self, operations: Sequence[Operation], kept: set[int]) -> set[int]:
        """Returns the updates that add a value which a kept read saw, or remove a kept update's value."""
        adds: dict[Hashable, list[int]] = {}
        removes: dict[Hashable, list[int]] = {}
        effects = [_get_effect(operation) for operation in operations]
        for index, (seen, added) in enumerate(effects):
            for value in added:
                adds.setdefault(value, []).append(index)
            if added:
                for value in seen:
                    removes.setdefault(value, []).append(index)
        needed = list(kept)
        for index in needed:
            seen, added = effects[index]
            for value in added or seen:
                needed.extend((removes if added else adds).pop(value, ()))
        return set(needed) - kept

    def find_phantom_read(self, operations: Sequence[Operation]) -> Operation | None:
        """Finds a read of a value that nobody had begun to write."""
        writers: dict[Hashable, list[Operation]] = {}
        for operation in operations:
            for value in _get_effect(operation)[1]:
                writers.setdefault(value, []).append(operation)
        for read in filter(self.is_read_only, operations):
            if not all(
                has_possible_predecessor(read, writers.get(value, ())) for value in _get_effect(read)[0]
            ):
                return read
        return None


def _get_effect(operation: Operation) -> tuple[Values, Values]:
    """Returns two sets: the values that the operation saw, and the value that it added (empty for a read)."""
    if operation.f == "read":
        return frozenset(map(freeze, operation.result or ())), frozenset()
    return frozenset(map(freeze, operation.value["replaces"])), frozenset({freeze(operation.value["value"])})


def _step(state: Any, effect: Any) -> Hashable | None:
    """Returns the siblings after a write replaces those it saw. A read must match them, or gives None."""
    seen, added = effect
    if added:
        return frozenset((state - seen) | added)
    return state if state == seen else None
