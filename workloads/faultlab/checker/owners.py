"""The model `owner-aware-mutex`: a lock that only the process that acquired it can release.

After `info` a client continues as another process. So once an acquire or a holder's release has ended as
`info`, any process may release that lock.
"""

from collections.abc import Hashable, Sequence
from typing import Any, Final, NamedTuple

from faultlab.checker.models.base import Search, lock_keys
from faultlab.checker.models.fenced import FencedMutexModel
from faultlab.checker.order import find_process_links
from faultlab.checker.search.states import Call, StateSearch
from faultlab.history.operations import Operation

_FREE: Final = "free"
_OWNER_UNKNOWN: Final = "held"
_MAYBE_FREE: Final = "possibly released"


class _LockCall(NamedTuple):
    acquires: bool
    owned: str
    """The state in which the operation's process holds the lock."""
    certain: bool


class OwnerAwareMutexModel(FencedMutexModel):
    """One lock per key; free at first. The process identifies the holder, and values are ignored."""

    name = "owner-aware-mutex"

    def keys(self, operation: Operation) -> Sequence[str | None]:
        """Returns the lock's key. Raises HistoryError if the operation is not one of a lock."""
        return lock_keys(self.name, operation)

    def search(self, operations: Sequence[Operation]) -> Search:
        """Returns a search for an order of the operations, from the free lock."""
        calls = [Call(_to_lock_call(op), False, op.start, op.end) for op in operations]
        return StateSearch(calls, _FREE, _step, find_process_links(operations))

    def initial(self) -> Hashable:
        """Returns the state of a free lock."""
        return _FREE

    def step(self, state: Any, operation: Operation) -> Hashable | None:
        """Applies the operation to a state, which is a string that describes the lock."""
        return _step(state, _to_lock_call(operation))

    def format_state(self, state: Any) -> str:
        """Returns the state itself, which says whether the lock is free or held, and by whom."""
        return str(state)


def find_foreign_release(operations: Sequence[Operation]) -> Operation | None:
    """Returns the first successful release by a process that had not acquired the lock, or None."""
    holders: set[tuple[str | None, int | str]] = set()
    for operation in operations:
        holder = (operation.key, operation.process)
        if operation.outcome == "ok" and operation.f == "acquire":
            holders.add(holder)
        elif operation.outcome == "ok" and operation.f == "release":
            if holder not in holders:
                return operation
            holders.remove(holder)
    return None


def _to_lock_call(operation: Operation) -> _LockCall:
    """Returns whether the operation acquires, its process as the owner, and whether it surely happened."""
    return _LockCall(
        operation.f == "acquire", f"held by process {operation.process!r}", operation.end is not None
    )


def _step(state: Any, kind: Any) -> Hashable | None:
    """Returns the lock's state after an acquire or release, or None if the call is impossible.

    A call with an unknown outcome leaves the state uncertain.
    """
    if kind.acquires:
        if state not in (_FREE, _MAYBE_FREE):
            return None
        return str(kind.owned) if kind.certain else _OWNER_UNKNOWN
    if state not in (kind.owned, _OWNER_UNKNOWN, _MAYBE_FREE):
        return None
    return _FREE if kind.certain else _MAYBE_FREE
