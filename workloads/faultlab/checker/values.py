"""Makes any JSON value hashable and assigns it a number."""

import json
from collections.abc import Hashable
from typing import Any

import msgspec

_canonical = msgspec.json.Encoder(order="deterministic")


def freeze(value: Any) -> Hashable:
    """Returns a hashable form that is equal exactly if the JSON values are: 1 equals 1.0, but not true or
    "1".
    """
    if value is None or type(value) is int or isinstance(value, str):
        return value
    if isinstance(value, bool):
        return ("bool", value)
    if isinstance(value, int):
        return value
    if isinstance(value, float) and value.is_integer():
        return int(value)
    return ("json", _canonical.encode(value))


def are_equal(one: Any, other: Any) -> bool:
    """Returns whether two values are equal as `freeze` defines it. It is fast for the common types."""
    kind = type(one)
    if kind is type(other):
        if kind is str or kind is int:
            return bool(one == other)
        if kind is list:
            return _canonical.encode(one) == _canonical.encode(other)
    return freeze(one) == freeze(other)


def format_json(value: Any) -> str:
    """Formats a value as JSON, which distinguishes 1, "1" and true."""
    return json.dumps(value, ensure_ascii=False, default=str)


def thaw(frozen: Any) -> Any:
    """Returns the JSON value that `freeze` turned into this hashable form."""
    if isinstance(frozen, tuple):
        kind, value = frozen
        return value if kind == "bool" else msgspec.json.decode(value)
    return frozen


class ValueNumbering:
    """Numbers values from 1 in order of appearance, null first. The search reserves 0 for itself."""

    def __init__(self) -> None:
        self._numbers: dict[Hashable, int] = {None: 1}

    def number(self, value: Any) -> int:
        """Returns the value's number, and assigns a new one if the value is seen for the first time."""
        return self._numbers.setdefault(freeze(value), len(self._numbers) + 1)

    def __len__(self) -> int:
        return len(self._numbers)
