"""The model interface and the single-register models: register, cas-register, mutex.

A model defines which operations it knows, which of them only read, and how a partition's operations become a
search. It is given only operations that matter: no `fail`, which certainly did not happen, and no `info` that
only reads, since nobody saw its result.
"""

from collections.abc import Hashable, Sequence
from typing import Any, Protocol

from faultlab.checker.order import find_process_links
from faultlab.checker.search.registers import NOTHING, RegisterSearch, Step
from faultlab.checker.values import ValueNumbering, are_equal, format_json, freeze, thaw
from faultlab.history.events import HistoryError
from faultlab.history.operations import Operation

LISTS_NEED_SEQUENTIAL = (
    "linearizability is checked for registers and strings, not for lists; for lists use "
    "--consistency sequential, or --consistency strictSerializable, which includes real time"
)


class Search(Protocol):
    """A search for an order, which can be continued."""

    explored: int
    furthest: int
    """The largest number of returns that some order was found to explain."""

    @property
    def memory_bytes(self) -> int:
        """A generous estimate of the search's memory use."""

    def run(self, budget: int, deadline: float) -> bool | None:
        """Continues the search for up to `budget` configurations, or until `time.monotonic()` passes
        `deadline`.

        Returns True if there is an order, False if there is none, and None if that is not known yet.
        """


class Model(Protocol):
    """One object's sequential behaviour. `name` is what `--model` takes."""

    name: str

    def keys(self, operation: Operation) -> Sequence[str | None]:
        """Returns the keys that the operation touches, which are checked together.

        Raises HistoryError if the model does not know the operation, or its value has the wrong shape.
        """

    def is_read_only(self, operation: Operation) -> bool:
        """Returns whether the operation leaves every state unchanged."""

    def search(self, operations: Sequence[Operation]) -> Search:
        """Returns a search for an order from the initial state."""

    def searches_from_any_state(self, operations: Sequence[Operation]) -> list[Search] | None:
        """Returns searches of which one finds an order exactly if there is an order from some arbitrary
        state.

        Returns None if this model, or this many operations, cannot be searched that way.
        """

    def initial(self) -> Hashable:
        """Returns the initial state."""

    def step(self, state: Any, operation: Operation) -> Hashable | None:
        """Returns the state after the operation, or None if it cannot happen.

        This is the sequential specification.
        """

    def format_state(self, state: Any) -> str:
        """Formats a state for display."""

    def dependencies(self, operations: Sequence[Operation], kept: set[int]) -> set[int]:
        """Returns the indexes of the operations that must be kept beside `kept` for dropping the rest to be
        sound.

        Sound means that a history that has an order still has one when the rest is dropped.
        """

    def find_phantom_read(self, operations: Sequence[Operation]) -> Operation | None:
        """Finds an operation that observed a value which no operation started by then could have written.

        Returns None if none is found. It checks each operation alone, where a search might try all orders.
        """


def has_possible_predecessor(operation: Operation, others: Sequence[Operation]) -> bool:
    """Returns whether one of `others` began early enough to have taken effect before the operation."""
    return any(
        other is not operation
        and (operation.end is None or other.start <= operation.end)
        and (other.process != operation.process or other.index < operation.index)
        for other in others
    )


def build_operation_error(operation: Operation, reason: str) -> HistoryError:
    """Returns the error for an operation that a model cannot accept."""
    return HistoryError(f"{operation.describe()}: {reason}", operation.index)


def lock_keys(model: str, operation: Operation) -> Sequence[str | None]:
    """Implements `Model.keys` for a lock: returns its key, which is null if there is only one lock."""
    if operation.f not in ("acquire", "release"):
        raise build_operation_error(operation, f"the model {model} knows acquire, release, not {operation.f}")
    return (operation.key,)


class RegisterModel:
    """Registers: read (null at first), write, delete, and if `cas` is true also cas of [expected, new]."""

    def __init__(self, name: str, *, cas: bool) -> None:
        self.name = name
        self._known = ("read", "write", "cas", "delete") if cas else ("read", "write", "delete")

    def keys(self, operation: Operation) -> Sequence[str | None]:
        """Returns the operation's key, or raises HistoryError if it is unknown or malformed.

        The result of an ok write or cas must be null or its value.
        """
        if operation.f == "read":
            return (operation.key,)
        if operation.f not in self._known:
            raise build_operation_error(
                operation, f"the model {self.name} knows {', '.join(self._known)}, not {operation.f}"
            )
        if operation.f == "cas" and not (isinstance(operation.value, list) and len(operation.value) == 2):
            raise build_operation_error(
                operation, f"the value of cas is [expected, new], not {operation.value!r}"
            )
        if operation.result is not None and not are_equal(operation.result, operation.value):
            raise build_operation_error(
                operation, f"asked for {operation.value!r}, but its ok says {operation.result!r}"
            )
        return (operation.key,)

    def is_read_only(self, operation: Operation) -> bool:
        """Returns whether the operation is a read."""
        return operation.f == "read"

    def _get_effect(self, operation: Operation) -> tuple[tuple[Any] | None, tuple[Any] | None]:
        """Returns the value that the operation requires and the value that it writes.

        Each is wrapped in a tuple, since null is a value, or is None if there is no such value.
        """
        if operation.f == "read":
            return (operation.result,), None
        if operation.f == "write":
            return None, (operation.value,)
        if operation.f == "delete":
            return None, (None,)
        return (operation.value[0],), (operation.value[1],)

    def _to_steps(self, operations: Sequence[Operation], values: ValueNumbering) -> list[Step]:
        """Converts operations into search steps: the numbers of the values that each requires and writes."""
        steps: list[Step] = []
        for operation in operations:
            need, make = self._get_effect(operation)
            steps.append(
                Step(
                    NOTHING if need is None else values.number(need[0]),
                    NOTHING if make is None else values.number(make[0]),
                    operation.start,
                    operation.end,
                )
            )
        return steps

    def search(self, operations: Sequence[Operation]) -> Search:
        """Returns a search for an order of the operations, from a register that is null."""
        values = ValueNumbering()
        steps = self._to_steps(operations, values)
        return RegisterSearch(steps, values.number(None), len(values), find_process_links(operations))

    def searches_from_any_state(self, operations: Sequence[Operation]) -> list[Search] | None:
        """Returns a single search, which chooses the first state when an operation needs one."""
        values = ValueNumbering()
        return [
            RegisterSearch(
                self._to_steps(operations, values), None, len(values), find_process_links(operations)
            )
        ]

    def initial(self) -> Hashable:
        """Returns None: a register starts as null."""
        return None

    def step(self, state: Any, operation: Operation) -> Hashable | None:
        """Applies the operation to a state, which is a frozen value in a tuple, since null is a state too."""
        need, make = self._get_effect(operation)
        state = state or (freeze(None),)
        if need is not None and (freeze(need[0]),) != state:
            return None
        return state if make is None else (freeze(make[0]),)

    def format_state(self, state: Any) -> str:
        """Formats the value as JSON."""
        return "null" if state is None else format_json(thaw(state[0]))

    def dependencies(self, operations: Sequence[Operation], kept: set[int]) -> set[int]:
        """Returns all writers of values that a kept operation needs, transitively.

        Dropping a read changes no state. Dropping a write whose value no remaining operation needs is sound
        too: the next remaining operation accepts any state, so the rest goes as before.
        """
        writers: dict[Hashable, list[int]] = {}
        needed: dict[int, Hashable] = {}
        for index, operation in enumerate(operations):
            need, make = self._get_effect(operation)
            if make is not None:
                writers.setdefault(freeze(make[0]), []).append(index)
            if need is not None:
                needed[index] = freeze(need[0])
        added: set[int] = set()
        pending = list(kept)
        while pending:
            index = pending.pop()
            if index in needed:
                fresh = [m for m in writers.pop(needed[index], ()) if m not in kept and m not in added]
                added.update(fresh)
                pending.extend(fresh)
        return added

    def find_phantom_read(self, operations: Sequence[Operation]) -> Operation | None:
        """Finds a read or cas that observed a value which was written only later, or never."""
        writers: dict[Hashable, list[Operation]] = {}
        for operation in operations:
            _, make = self._get_effect(operation)
            if make is not None:
                writers.setdefault(freeze(make[0]), []).append(operation)
        for operation in operations:
            need, _ = self._get_effect(operation)
            if operation.end is None or need is None or need[0] is None:
                continue
            if not has_possible_predecessor(operation, writers.get(freeze(need[0]), ())):
                return operation
        return None


class MutexModel(RegisterModel):
    """A lock without owners: `acquire` needs it free, `release` needs it held; free at first."""

    def __init__(self) -> None:
        super().__init__("mutex", cas=False)

    def keys(self, operation: Operation) -> Sequence[str | None]:
        """Returns the lock's key. Raises HistoryError if the operation is not one of a lock."""
        return lock_keys(self.name, operation)

    def _get_effect(self, operation: Operation) -> tuple[tuple[Any] | None, tuple[Any] | None]:
        """Returns the required and the written value: free to held for `acquire`, held to free otherwise."""
        return ((None,), ("held",)) if operation.f == "acquire" else (("held",), (None,))

    def format_state(self, state: Any) -> str:
        """Returns `free` or `held`."""
        return "held" if state is not None and state[0] == "held" else "free"
