"""The model `write-once`: a group agrees on one value, and always returns that value.

| f | value | result | |
|---|---|---|---|
| propose | a value | the chosen one | chooses its own value where none is chosen yet |
| read | | the chosen one, or null | null only while nothing is chosen |

So the value once chosen never changes, and somebody had proposed it.
"""

from collections.abc import Hashable, Sequence
from typing import Any, NamedTuple

from faultlab.checker.models.base import Search, build_operation_error, has_possible_predecessor
from faultlab.checker.order import find_process_links
from faultlab.checker.search.states import Call, StateSearch
from faultlab.checker.values import format_json, freeze, thaw
from faultlab.history.operations import Operation

_UNDECIDED: tuple[Hashable, ...] = ()
"""The state in which nothing is chosen. Every other state is the chosen value, frozen, in a tuple."""
_ANY = "any"
"""An unknown state, which the first operation determines."""


class _DecisionCall(NamedTuple):
    proposed: tuple[Hashable, ...]
    """The proposed value in a tuple; empty for a read."""
    observed: tuple[Hashable, ...] | None
    """The state that the reply revealed; None without a reply."""


class WriteOnceModel:
    """One consensus decision per key."""

    name = "write-once"

    def keys(self, operation: Operation) -> Sequence[str | None]:
        """Returns the operation's key.

        Raises HistoryError unless it is a read, or a proposal whose value and, if it is ok, whose result are
        not null.
        """
        if operation.f not in ("read", "propose"):
            raise build_operation_error(
                operation, f"the model write-once knows read, propose, not {operation.f}"
            )
        if operation.f == "propose" and operation.value is None:
            raise build_operation_error(operation, "null cannot be proposed: it says that nothing is chosen")
        if operation.f == "propose" and operation.outcome == "ok" and operation.result is None:
            raise build_operation_error(operation, "its ok must say which value is chosen")
        return (operation.key,)

    def is_read_only(self, operation: Operation) -> bool:
        """Returns whether the operation is a read."""
        return operation.f == "read"

    def search(self, operations: Sequence[Operation]) -> Search:
        """Returns a search for an order of the operations, from the state in which nothing is chosen."""
        return _build_search(operations, _UNDECIDED)

    def searches_from_any_state(self, operations: Sequence[Operation]) -> list[Search] | None:
        """Returns a single search, from an unknown state that the first operation determines."""
        return [_build_search(operations, _ANY)]

    def initial(self) -> Hashable:
        """Returns the state in which nothing is chosen."""
        return _UNDECIDED

    def step(self, state: Any, operation: Operation) -> Hashable | None:
        """Applies the operation to a state: the chosen value, frozen, in a tuple that is empty if none is
        chosen.
        """
        return _step(state, _to_decision_call(operation))

    def format_state(self, state: Any) -> str:
        """Formats the chosen value as JSON."""
        return format_json(thaw(state[0])) if state else "that nothing is chosen"

    def dependencies(self, operations: Sequence[Operation], kept: set[int]) -> set[int]:
        """Returns all proposals of values that kept operations returned: any of them may have won."""
        returned = {_to_decision_call(operations[index]).observed for index in kept}
        return {
            index
            for index, operation in enumerate(operations)
            if index not in kept
            and operation.f == "propose"
            and _to_decision_call(operation).proposed in returned
        }

    def find_phantom_read(self, operations: Sequence[Operation]) -> Operation | None:
        """Finds an operation that returned a value not yet proposed."""
        proposers: dict[tuple[Hashable, ...], list[Operation]] = {}
        for operation in operations:
            if operation.f == "propose":
                proposers.setdefault(_to_decision_call(operation).proposed, []).append(operation)
        for operation in operations:
            proposed, observed = _to_decision_call(operation)
            if (
                observed
                and observed != proposed
                and not has_possible_predecessor(operation, proposers.get(observed, ()))
            ):
                return operation
        return None


def _to_decision_call(operation: Operation) -> _DecisionCall:
    """Returns the value that the operation proposed and, if it succeeded, the decision that it saw."""
    proposed = (freeze(operation.value),) if operation.f == "propose" else ()
    if operation.outcome != "ok":
        return _DecisionCall(proposed, None)
    return _DecisionCall(proposed, _UNDECIDED if operation.result is None else (freeze(operation.result),))


def _step(state: Any, kind: Any) -> Hashable | None:
    """Returns the decided value after a call, or None if the call saw another. The first proposal wins."""
    proposed, observed = kind
    if state == _ANY:
        return _ANY if observed is None else observed
    after = state or proposed
    return after if observed in (None, after) else None


def _build_search(operations: Sequence[Operation], start: Hashable) -> Search:
    """Returns a search for an order from the state `start`. Proposals that nobody saw count as one value."""
    kinds = [_to_decision_call(operation) for operation in operations]
    seen = {kind.observed for kind in kinds}
    calls: list[Call] = []
    for kind, operation in zip(kinds, operations, strict=True):
        proposed, observed = kind
        # A proposal that returned another value only read the chosen one.
        reads = not proposed or (observed is not None and observed != proposed)
        if reads:
            kind = _DecisionCall((), observed)
        elif proposed not in seen:
            kind = _DecisionCall(("unseen",), observed)
        calls.append(Call(kind, reads, operation.start, operation.end))
    return StateSearch(calls, start, _step, find_process_links(operations))
