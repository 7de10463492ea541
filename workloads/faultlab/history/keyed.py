"""Extracts keys from `[key, value]` tuples, as Jepsen's `independent` and Maelstrom write them."""

from collections.abc import Iterable, Iterator, Sequence
from typing import Any

import msgspec

from faultlab.history.events import HistoryError
from faultlab.history.operations import Operation

_WITHOUT_ARGUMENT = ("read", "get", "acquire", "release", "incr")
"""Operations invoked without an argument, for which `[key, null]` can only be a tuple."""


def extract_keys(operations: Sequence[Operation]) -> Sequence[Operation]:
    """Moves keys from tuple values to `key`; operations without tuples are returned unchanged."""
    return list(split_tuples(operations)) if has_tuples(operations) else operations


def split_tuples(operations: Iterable[Operation]) -> Iterator[Operation]:
    """Moves each operation's key from its tuple to `key`. Raises HistoryError."""
    names: dict[str, Any] = {}
    return (_split_tuple(operation, names) for operation in operations)


def has_tuples(operations: Iterable[Operation]) -> bool:
    """Whether some read is invoked with `[key, null]`, or every cas with `[key, [old, new]]`.

    Iterates several times. Raises HistoryError if only some of the values are tuples.
    """
    if any(operation.key is not None for operation in operations):
        return False
    evidence = next((operation for operation in operations if _must_be_tuple(operation)), None)
    non_tuple = next((operation for operation in operations if not _may_be_tuple(operation)), None)
    if evidence is None:
        return non_tuple is None and any(operation.f == "cas" for operation in operations)
    if non_tuple is not None:
        raise HistoryError(
            f"{non_tuple.describe()}: its value is not [key, value], but {evidence.describe()} has one; "
            'write the key of every operation as "key"',
            non_tuple.index,
        )
    return True


def _must_be_tuple(operation: Operation) -> bool:
    """Returns whether the value can only be `[key, null]`, because the operation takes no argument."""
    return operation.f in _WITHOUT_ARGUMENT and _may_be_tuple(operation) and operation.value[1] is None


def _may_be_tuple(operation: Operation) -> bool:
    """Returns whether the operation's value has the shape of a `[key, value]` tuple."""
    value = operation.value
    if not isinstance(value, list) or len(value) != 2 or isinstance(value[0], list | dict | None):
        return False
    return operation.f != "cas" or (isinstance(value[1], list) and len(value[1]) == 2)


def _split_tuple(operation: Operation, names: dict[str, Any]) -> Operation:
    """Returns the operation with the key moved out of its value and result.

    Raises HistoryError if the result has another key, or a key is written both as text and as a number.
    """
    key, value = operation.value
    name = str(key)
    if type(names.setdefault(name, key)) is not type(key):
        raise HistoryError(
            f"{operation.describe()}: both the text {name!r} and {name} are keys; always write a key "
            "the same way",
            operation.index,
        )
    result = operation.result
    if result is not None:
        if not isinstance(result, list) or len(result) != 2 or result[0] != key:
            raise HistoryError(
                f"{operation.describe()}: was invoked on key {name}, but returned {result!r}", operation.index
            )
        result = result[1]
    return msgspec.structs.replace(operation, key=name, value=value, result=result)
