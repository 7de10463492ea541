"""Indexes the steps of transactions by key, in one pass.

Transactions are numbered from 0 as they are added. Of a read of a list only the length is kept, as long as it
is a prefix of the longest read, so memory grows with the number of steps and not with the size of the file.
"""

from collections.abc import Callable, Hashable, Iterable, Sequence
from itertools import chain
from typing import Any, Final, NamedTuple

from faultlab.checker.consistency.steps import Step, get_session, is_transaction, list_steps
from faultlab.checker.models.base import build_operation_error
from faultlab.checker.values import freeze
from faultlab.history.events import HistoryError
from faultlab.history.operations import Operation

_UNREAD: Final = object()
_PLAIN: Final = frozenset({int, str})


class Finding(NamedTuple):
    """An anomaly that needs no search for a cycle. Transactions are numbers and values are frozen."""

    name: str
    key: Key
    transactions: tuple[int, ...]
    values: tuple[Any, ...] = ()


class Key:
    """All steps on one list or register."""

    __slots__ = (
        "failed", "function", "lengths", "longest", "longest_reader", "name", "own", "previous", "readers",
        "repeated", "scalars", "seen", "strays", "updates", "user", "writer",
    )  # fmt: skip

    def __init__(self, name: str) -> None:
        self.name = name
        self.function = ""
        """`append`, `w`, or empty if nobody tried to write."""
        self.writer: dict[Hashable, int] = {}
        """Maps each value to the first transaction that wrote it, among those that did not fail."""
        self.failed: dict[Hashable, int] = {}
        self.repeated: dict[Hashable, list[int]] = {}
        """The further writers of values that are not unique."""
        self.previous: list[tuple[int, Hashable, Hashable]] = []
        """Triples of a transaction and two values that it wrote one after the other."""
        self.updates: list[tuple[int, Hashable]] = []
        """The transactions that read and then wrote, with the value or last element that they read."""
        self.longest: list[Hashable] = []
        self.longest_reader = -1
        self.readers: list[int] = []
        self.lengths: list[int] = []
        """How much of `longest` each of `readers` saw, not counting its own appends."""
        self.strays: list[tuple[int, list[Hashable]]] = []
        """The reads of lists that disagree with `longest`."""
        self.scalars: list[tuple[int, Hashable]] = []
        """The reads that returned no list."""
        self.user = -1
        """The last transaction that used the key. `own` are its writes so far, `seen` its first read."""
        self.own: list[Hashable] | None = None
        self.seen: Any = _UNREAD


class _Keys(dict[int | str, Key]):
    def __missing__(self, name: int | str) -> Key:
        key = self[name] = Key(str(name))
        return key


class Transactions:
    """A history, as columns with one entry for each transaction."""

    def __init__(self, operation: Callable[[int], Operation]) -> None:
        self.operation = operation
        """Returns a transaction by its number. Only proofs and errors call it."""
        self.outcomes: list[str] = []
        self.sessions: list[int | str] = []
        self.starts: list[int] = []
        self.ends: list[int] = []
        """The end times in nanoseconds, like `starts`. A transaction without a response ends at its start."""
        self.invocations: list[int] = []
        self.completions: list[int] = []
        """The completions' event numbers, as `invocations` has the invocations'. They order equal times."""
        self.widened: dict[int, tuple[int, int]] = {}
        """See `Operation.widened`; only where the clocks were uncertain."""
        self.internal: Finding | None = None
        """The first read that contradicts its own transaction."""
        self._keys = _Keys()

    def __len__(self) -> int:
        return len(self.outcomes)

    @property
    def keys(self) -> list[Key]:
        """The keys, in the order of their first use."""
        return list(self._keys.values())

    def add(self, outcome: str, transaction_steps: Iterable[tuple[str, Any, Any]]) -> None:
        """Gives a transaction the next number, and indexes its steps by key; its reads count only if it is
        `ok`. Values and elements must be frozen, and the caller fills the other columns.
        """
        number = len(self.outcomes)
        keys = self._keys
        self.outcomes.append(outcome)
        for f, name, value in transaction_steps:
            key = keys[name]
            if f == "r":
                if outcome != "ok":
                    continue
                if key.user == number:
                    self._read_again(key, number, value)
                    continue
                key.user = number
                key.own = None
                key.seen = value
                if (
                    type(value) is list and value == key.longest
                ):  # the common case of `_record_read`, for speed
                    key.readers.append(number)
                    key.lengths.append(len(value))
                else:
                    _record_read(key, number, value, 0)
                continue
            if f != key.function:
                self._set_write_function(key, number, f)
            if outcome == "fail":
                key.failed[value] = number
                continue
            if key.user != number:
                key.user = number
                key.own = [value]
                key.seen = _UNREAD
            elif key.own is None:
                key.own = [value]
                seen = key.seen
                key.updates.append((number, (seen[-1] if seen else None) if type(seen) is list else seen))
            else:
                key.previous.append((number, key.own[-1], value))
                key.own.append(value)
            if value in key.writer:
                key.repeated.setdefault(value, []).append(number)
            else:
                key.writer[value] = number

    def _set_write_function(self, key: Key, number: int, f: str) -> None:
        """Notes whether the key is a register or a list.

        Raises HistoryError if it was already used as the other.
        """
        if key.function:
            why = f"{key.name} is both written and appended to; use each key as a register or as a list"
            raise build_operation_error(self.operation(number), why)
        key.function = f

    def _read_again(self, key: Key, number: int, value: Any) -> None:
        """Records a read of a key that its transaction has already read or written, and a contradiction if
        the read does not fit those earlier steps.
        """
        own = key.own or []
        seen = key.seen
        if key.function == "append" or type(value) is list or type(seen) is list:
            value = [] if value is None else value
            if type(value) is not list:
                key.scalars.append((number, value))
                return
            own_count = len(own)
            if own and value[-own_count:] != own:
                self._record_contradiction(key, number, value, own)
                appended = set(own)
                own_count = next(
                    (n for n, element in enumerate(reversed(value)) if element not in appended), len(value)
                )
            elif seen is _UNREAD:
                key.seen = value[:-own_count]
            elif type(seen := seen or []) is list and value != seen + own:
                self._record_contradiction(key, number, value, seen + own)
            _record_read(key, number, value, own_count)
        elif value != (expected := own[-1] if own else seen):
            self._record_contradiction(key, number, value, expected)
            if value not in own:
                key.scalars.append((number, value))

    def _record_contradiction(self, key: Key, number: int, value: Any, expected: Any) -> None:
        """Keeps the first read that contradicts its own transaction, as the finding `internal`."""
        if self.internal is None:
            expected = list(expected) if type(expected) is list else expected
            self.internal = Finding("internal", key, (number,), (value, expected))


def _record_read(key: Key, number: int, value: Any, own_count: int) -> None:
    """Records a read in the key: as a scalar, as a prefix or an extension of the longest list, or else as a
    stray. The read's last `own_count` elements were appended by its own transaction.
    """
    if type(value) is not list:
        key.scalars.append((number, value))
        return
    length = len(value)
    longest = key.longest
    if length > len(longest) and value[: len(longest)] == longest:
        key.longest = value
        key.longest_reader = number
    elif value != longest[:length]:
        key.strays.append((number, value))
        return
    key.readers.append(number)
    key.lengths.append(length - own_count)


def from_operations(operations: Iterable[Operation]) -> Transactions:
    """Indexes operations in the order of their ends; a plain read, write or append is a transaction of one
    step. Raises HistoryError if isolation levels cannot be checked on them.
    """
    ordered = sorted(operations, key=lambda op: op.start if op.end is None else op.end)
    transactions = Transactions(ordered.__getitem__)
    all_steps = [_validate_steps(operation) for operation in ordered]
    registers = {name for f, name, _ in chain.from_iterable(all_steps) if f == "w"}
    for number, (operation, operation_steps) in enumerate(zip(ordered, all_steps, strict=True)):
        frozen = [
            (f, name, _freeze_value(value, f == "r" and name not in registers))
            for f, name, value in operation_steps
        ]
        transactions.add(operation.outcome, frozen)
        transactions.sessions.append(get_session(operation))
        transactions.starts.append(operation.start)
        transactions.ends.append(operation.start if operation.end is None else operation.end)
        transactions.invocations.append(operation.index)
        transactions.completions.append(operation.completion or operation.index)
        if any(operation.widened):
            transactions.widened[number] = operation.widened
    return transactions


def _validate_steps(operation: Operation) -> Sequence[Step]:
    """Returns an operation's steps. Raises HistoryError if isolation levels cannot be checked on them."""
    operation_steps = list_steps(operation)
    if (
        operation.outcome == "ok"
        and operation.result is None
        and operation.value
        and is_transaction(operation)
    ):
        why = "it succeeded, but its completion has no value; repeat the steps there, with what each read saw"
        raise HistoryError(f"{operation.describe()}: {why}", operation.completion)
    if operation.f == "cas" or any(f not in ("r", "w", "append") for f, _, _ in operation_steps):
        why = f"isolation levels are about reads, writes and appends, not {operation.f}"
        raise build_operation_error(operation, f"{why}; check sequential or linearizable")
    return operation_steps


def _freeze_value(value: Any, may_be_list: bool) -> Any:
    """Returns the value in hashable form. If `may_be_list`, a list stays a list of hashable elements."""
    if may_be_list and type(value) is list:
        return value if _PLAIN.issuperset(map(type, value)) else [freeze(element) for element in value]
    return freeze(value)
