"""Decodes the JSON files of a run's directory, which may be damaged or come from somebody else."""

from typing import Final, TypeVar

import msgspec

from faultlab.history.limits import is_too_deep

MAX_DEPTH: Final = 128
"""The nesting limit.

A manifest may have 100 levels and a record wraps it. Much more would overflow the stack of any reader.
"""

_Shape = TypeVar("_Shape")


def decode_stored(content: bytes, shape: type[_Shape]) -> _Shape:
    """Decodes JSON into the type `shape`. Raises msgspec.DecodeError, whatever is wrong with the content."""
    if is_too_deep(content, MAX_DEPTH):
        raise msgspec.DecodeError(f"it is nested deeper than the limit of {MAX_DEPTH} levels")
    try:
        return msgspec.json.decode(content, type=shape)
    except UnicodeDecodeError as error:
        raise msgspec.DecodeError("it is not UTF-8") from error
