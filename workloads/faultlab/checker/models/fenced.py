"""The model `fenced-mutex`: a lock whose holders get tokens, each greater than all before.

| f | value | result |
|---|---|---|
| acquire | | TOKEN, or [ID, TOKEN]: needs the lock free, and a token above the last |
| release | that same | needs this hold to have the lock |

A token of null is compared with nothing, so holds of [HOLD, null] make this `mutex` with owners.
"""

from collections.abc import Hashable, Sequence
from typing import Any, Final, NamedTuple

from faultlab.checker.models.base import Search, build_operation_error, lock_keys
from faultlab.checker.order import find_process_links
from faultlab.checker.search.states import Call, StateSearch
from faultlab.checker.values import format_json, freeze, thaw
from faultlab.history.operations import Operation

_SOMEBODY: Final = "somebody"
"""The holder after an acquire whose reply was lost."""


class _LockState(NamedTuple):
    holder: Hashable | None = None
    token: int | None = None
    """The highest token issued so far."""


class _LockCall(NamedTuple):
    """A lock operation without its times."""

    acquires: bool
    hold: Hashable | None
    """The identity of the tenure that is acquired or released; None if it is not known."""
    token: int | None


class FencedMutexModel:
    """One lock per key, initially free."""

    name = "fenced-mutex"

    def keys(self, operation: Operation) -> Sequence[str | None]:
        """Returns the lock's key, which is null if there is only one lock.

        Raises HistoryError if the operation is not one of a lock, or its token is not a whole number.
        """
        keys = lock_keys(self.name, operation)
        tenure = operation.result if operation.f == "acquire" else operation.value
        token = tenure[-1] if isinstance(tenure, list) and len(tenure) == 2 else tenure
        if not (token is None or isinstance(token, int)):
            raise build_operation_error(
                operation, f"a tenure is TOKEN or [ID, TOKEN] with a whole number, not {tenure!r}"
            )
        return keys

    def is_read_only(self, operation: Operation) -> bool:
        """Returns False: no lock operation is read-only."""
        del operation
        return False

    def search(self, operations: Sequence[Operation]) -> Search:
        """Returns a search for an order of the operations, from the free lock."""
        calls = [Call(_to_lock_call(op), False, op.start, op.end) for op in operations]
        return StateSearch(calls, _LockState(), _step, find_process_links(operations))

    def searches_from_any_state(self, _operations: Sequence[Operation]) -> list[Search] | None:
        """Returns None, since the earlier holder and token are unknown."""
        return None

    def initial(self) -> Hashable:
        """Returns the state of a free lock for which no token has been issued."""
        return _LockState()

    def step(self, state: Any, operation: Operation) -> Hashable | None:
        """Applies the operation to a state, which consists of the holder and the greatest token."""
        return _step(state, _to_lock_call(operation))

    def format_state(self, state: Any) -> str:
        """Describes the lock as free or held, with the last token or the holder."""
        if state.holder is None:
            return "free" if state.token is None else f"free after token {state.token}"
        return "held" if state.holder == _SOMEBODY else f"held by {format_json(thaw(state.holder))}"

    def dependencies(self, operations: Sequence[Operation], kept: set[int]) -> set[int]:
        """Returns all other operations: without its release an acquisition blocks the later ones, and vice
        versa.
        """
        return set(range(len(operations))) - kept

    def find_phantom_read(self, _operations: Sequence[Operation]) -> Operation | None:
        """Returns None: no single lock operation proves a violation."""
        return None


def _to_lock_call(operation: Operation) -> _LockCall:
    """Returns whether the operation acquires, with its tenure and fencing token if they are known."""
    acquires = operation.f == "acquire"
    tenure = operation.result if acquires else operation.value
    if tenure is None:
        return _LockCall(acquires, None, None)
    return _LockCall(acquires, freeze(tenure), tenure[-1] if isinstance(tenure, list) else tenure)


def _step(state: Any, kind: Any) -> Hashable | None:
    """Returns the lock's state after an acquire or release, or None if the call is impossible.

    An acquire needs a free lock and a higher token; a release needs the holder's tenure.
    """
    if kind.acquires:
        is_token_higher = state.token is None or kind.token is None or kind.token > state.token
        if state.holder is not None or not is_token_higher:
            return None
        return _LockState(
            _SOMEBODY if kind.hold is None else kind.hold, state.token if kind.token is None else kind.token
        )
    known = state.holder != _SOMEBODY and kind.hold is not None
    if state.holder is None or (known and kind.hold != state.holder):
        return None
    return _LockState(None, state.token)
