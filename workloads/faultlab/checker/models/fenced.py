"""The model `fenced-mutex`: a lock whose holders get tokens, each greater than all before.

| f | value | result |
|---|---|---|
| acquire | | TOKEN, or [HOLD, TOKEN]: needs the lock free, and a token above the last |
| release | that same | needs this hold to have the lock |

A token of null is compared with nothing, so holds of [HOLD, null] make this `mutex` with owners.
"""

from collections.abc import Hashable, Sequence
from typing import Any, Final, NamedTuple

from faultlab.checker.models.base import Search, lock_keys, refuse
from faultlab.checker.order import links
from faultlab.checker.search.states import Call, StateSearch
from faultlab.checker.values import freeze, in_json, thaw
from faultlab.history.operations import Operation

_SOMEBODY: Final = "somebody"
"""The holder after an acquire whose reply was lost."""


class _State(NamedTuple):
    holder: Hashable | None = None
    token: int | None = None
    """The highest token issued so far."""


class _Kind(NamedTuple):
    """A lock operation without its times."""

    acquires: bool
    hold: Hashable | None
    """The identity of the tenure that is acquired or released; None if it is not known."""
    token: int | None


class FencedMutexModel:
    """One lock per key, initially free."""

    name = "fenced-mutex"

    def keys(self, operation: Operation) -> Sequence[str | None]:
        """Validates the operation and returns the lock's key, which is null if there is only one lock."""
        keys = lock_keys(self.name, operation)
        hold = operation.result if operation.f == "acquire" else operation.value
        token = hold[-1] if isinstance(hold, list) and len(hold) == 2 else hold
        if not (token is None or isinstance(token, int)):
            raise refuse(operation, f"a hold is TOKEN or [HOLD, TOKEN] with a whole number, not {hold!r}")
        return keys

    def reads_only(self, operation: Operation) -> bool:
        """Returns False: no lock operation is read-only."""
        del operation
        return False

    def search(self, operations: Sequence[Operation]) -> Search:
        """Searches from the free lock."""
        calls = [Call(_kind(op), False, op.start, op.end) for op in operations]
        return StateSearch(calls, _State(), _step, links(operations))

    def searches_from_any(self, _operations: Sequence[Operation]) -> list[Search] | None:
        """Returns None, since the earlier holder and token are unknown."""
        return None

    def initial(self) -> Hashable:
        """Returns the state of a free lock for which no token has been issued."""
        return _State()

    def step(self, state: Any, operation: Operation) -> Hashable | None:
        """Applies the operation to a state, which consists of the holder and the greatest token."""
        return _step(state, _kind(operation))

    def show(self, state: Any) -> str:
        """Describes the lock as free or held, with the last token or the holder."""
        if state.holder is None:
            return "free" if state.token is None else f"free after token {state.token}"
        return "held" if state.holder == _SOMEBODY else f"held by {in_json(thaw(state.holder))}"

    def dependencies(self, operations: Sequence[Operation], kept: set[int]) -> set[int]:
        """Returns all other operations: without its release an acquisition blocks the later ones, and vice
        versa.
        """
        return set(range(len(operations))) - kept

    def phantom_read(self, _operations: Sequence[Operation]) -> Operation | None:
        """Returns None: no single lock operation proves a violation."""
        return None


def _kind(operation: Operation) -> _Kind:
    acquires = operation.f == "acquire"
    hold = operation.result if acquires else operation.value
    if hold is None:
        return _Kind(acquires, None, None)
    return _Kind(acquires, freeze(hold), hold[-1] if isinstance(hold, list) else hold)


def _step(state: Any, kind: Any) -> Hashable | None:
    if kind.acquires:
        is_token_higher = state.token is None or kind.token is None or kind.token > state.token
        if state.holder is not None or not is_token_higher:
            return None
        return _State(
            _SOMEBODY if kind.hold is None else kind.hold, state.token if kind.token is None else kind.token
        )
    known = state.holder != _SOMEBODY and kind.hold is not None
    if state.holder is None or (known and kind.hold != state.holder):
        return None
    return _State(None, state.token)
