"""The model `write-once`: a group agrees on one value, and whoever asks is told the same for ever.

| f | value | result | |
|---|---|---|---|
| propose | a value | the chosen one | chooses its own value where none is chosen yet |
| read | | the chosen one, or null | null only while nothing is chosen |

So the value once chosen never changes, and somebody had proposed it.
"""

from collections.abc import Hashable, Sequence
from typing import Any, NamedTuple

from faultlab.checker.models.base import Search, begun_before, refuse
from faultlab.checker.order import links
from faultlab.checker.search.states import Call, StateSearch
from faultlab.checker.values import freeze, in_json, thaw
from faultlab.history.operations import Operation

_OPEN: tuple[Hashable, ...] = ()
"""The state in which nothing is chosen; else it is the value, frozen, in a tuple."""
_ANY = "any"
"""A state that nobody knows, which what happens first tells."""


class _Kind(NamedTuple):
    proposed: tuple[Hashable, ...]
    """Empty of a read."""
    heard: tuple[Hashable, ...] | None
    """The state that the answer tells; None where there was none."""


class WriteOnceModel:
    """One decision a key."""

    name = "write-once"

    def keys(self, operation: Operation) -> Sequence[str | None]:
        """The one key."""
        if operation.f not in ("read", "propose"):
            raise refuse(operation, f"the model write-once knows read, propose, not {operation.f}")
        if operation.f == "propose" and operation.value is None:
            raise refuse(operation, "null cannot be proposed: it says that nothing is chosen")
        if operation.f == "propose" and operation.outcome == "ok" and operation.result is None:
            raise refuse(operation, "its ok must say which value is chosen")
        return (operation.key,)

    def reads_only(self, operation: Operation) -> bool:
        """Whether it is a read."""
        return operation.f == "read"

    def search(self, operations: Sequence[Operation]) -> Search:
        """From nothing chosen."""
        return _search(operations, _OPEN)

    def searches_from_any(self, operations: Sequence[Operation]) -> list[Search] | None:
        """One search is enough."""
        return [_search(operations, _ANY)]

    def initial(self) -> Hashable:
        """Nothing is chosen."""
        return _OPEN

    def step(self, state: Any, operation: Operation) -> Hashable | None:
        """The value that is chosen, frozen, in a tuple; empty where none is."""
        return _step(state, _kind_of(operation))

    def show(self, state: Any) -> str:
        """The value as JSON."""
        return in_json(thaw(state[0])) if state else "that nothing is chosen"

    def unseen(self, operations: Sequence[Operation], kept: set[int]) -> set[int]:
        """All that proposed what somebody kept was told: any of them may have had it chosen."""
        told = {_kind_of(operations[place]).heard for place in kept}
        return {
            place
            for place, operation in enumerate(operations)
            if place not in kept and operation.f == "propose" and _kind_of(operation).proposed in told
        }

    def made_up(self, operations: Sequence[Operation]) -> Operation | None:
        """One that was told a value which nobody had begun to propose by then."""
        proposers: dict[tuple[Hashable, ...], list[Operation]] = {}
        for operation in operations:
            if operation.f == "propose":
                proposers.setdefault(_kind_of(operation).proposed, []).append(operation)
        for operation in operations:
            proposed, heard = _kind_of(operation)
            if heard and heard != proposed and not begun_before(operation, proposers.get(heard, ())):
                return operation
        return None


def _kind_of(operation: Operation) -> _Kind:
    proposed = (freeze(operation.value),) if operation.f == "propose" else ()
    if operation.outcome != "ok":
        return _Kind(proposed, None)
    return _Kind(proposed, _OPEN if operation.result is None else (freeze(operation.result),))


def _step(state: Any, kind: Any) -> Hashable | None:
    proposed, heard = kind
    if state == _ANY:
        return _ANY if heard is None else heard
    after = state or proposed
    return after if heard in (None, after) else None


def _search(operations: Sequence[Operation], start: Hashable) -> Search:
    kinds = [_kind_of(operation) for operation in operations]
    seen = {kind.heard for kind in kinds}
    calls = []
    for kind, operation in zip(kinds, operations, strict=True):
        proposed, heard = kind
        # Who was told another value than its own has found that one chosen, and changed nothing.
        reads = not proposed or (heard is not None and heard != proposed)
        if reads:
            kind = _Kind((), heard)
        elif proposed not in seen:
            kind = _Kind(("unseen",), heard)
        calls.append(Call(kind, reads, operation.start, operation.end))
    return StateSearch(calls, start, _step, links(operations))
