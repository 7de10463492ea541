"""Formats times, lists and users' values for use in a sentence."""

from collections.abc import Sequence
from typing import Any, Final

import msgspec

from faultlab.text import join_names

SECOND: Final = 1_000_000_000
"""One second in nanoseconds, the unit of every time in this package."""
_MAX_LISTED: Final = 5


def format_seconds(at_ns: int, digits: int = 1) -> str:
    """Formats nanoseconds as seconds, such as "1.5 s"."""
    return f"{at_ns / SECOND:.{digits}f} s"


def format_times(count: int) -> str:
    """Formats how often something happened: `once`, `twice`, `3 times`."""
    return {1: "once", 2: "twice"}.get(count, f"{count:,} times")


def format_list(names: Sequence[object]) -> str:
    """Joins names like `n1, n2 and n3`. A long list is cut to its first few and the number of the rest."""
    return join_names(names, limit=_MAX_LISTED)


def excerpt(text: bytes, limit: int = 120) -> str:
    """Returns the beginning of a node's output as text, whatever its encoding."""
    return text[:limit].decode(errors="replace") + "..." * (len(text) > limit)


def format_value(value: Any, limit: int = 120) -> str:
    """Formats a value as JSON, cut to `limit` bytes."""
    return excerpt(msgspec.json.encode(value), limit)
