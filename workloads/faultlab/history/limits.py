"""Limits on a history and its events, and scans that enforce them without parsing it."""

import math
import re
from itertools import accumulate, takewhile
from typing import Final

MAX_EVENT_BYTES: Final = 4 << 20
MAX_DEPTH: Final = 100
"""Far below Python's recursion limit, so that every value can be compared and printed."""
MAX_TIME_NS: Final = 10**30
MAX_COMPRESSION_LAYERS: Final = 4
MAX_EVENTS_IN_MEMORY: Final = 2_000_000
"""The limit for a history that is checked for a consistency model or an isolation level."""
MAX_TEXT_TRANSACTIONS: Final = 1_000_000
"""The limit for a Plume or AWDIT file, which is read whole before its first event is known.

Each transaction makes two events.
"""

TOO_LARGE: Final = f"it is larger than the limit of {MAX_EVENT_BYTES >> 20} MiB for one event"
TOO_DEEP: Final = f"it is nested deeper than the limit of {MAX_DEPTH} levels"
TOO_MANY_DIGITS: Final = "a number is past the limit of 4,300 digits (1e308 with a decimal point or exponent)"
"""Python's own limits, which all three parsers inherit."""
TIME_OUT_OF_RANGE: Final = "a time is past the limit of 1e30 nanoseconds"

_STRING_OR_COMMENT: Final = re.compile(rb'"[^"]*"?|;[^\n]*')
_STEPS: Final = bytes.maketrans(b"[{(]})", b"\x01\x01\x01\xff\xff\xff")
_NO_BRACKETS: Final = bytes(set(range(256)) - set(b"[{(]})"))


def parse_finite_float(text: str) -> float:
    """Parses a float. Raises ValueError on overflow, since all such numbers would compare as equal."""
    if math.isinf(value := float(text)):
        raise ValueError(TOO_MANY_DIGITS)
    return value


def is_too_deep(text: bytes, levels: int = MAX_DEPTH) -> bool:
    """Whether the first collection of a JSON or EDN text is nested deeper than `levels`."""
    if len(text.translate(None, _NO_BRACKETS)) <= levels:
        return False
    return max(takewhile(bool, accumulate(_compute_depth_changes(text))), default=0) > levels


def is_closed(text: bytes) -> bool:
    """Whether the first collection of a JSON or EDN text ends within it."""
    return 0 in accumulate(_compute_depth_changes(text))


def _compute_depth_changes(text: bytes) -> memoryview:
    """Returns 1 for each opening bracket and -1 for each closing one.

    It has no Python loop, since the text may be megabytes.
    """
    unescaped = text.replace(b"\\\\", b"").replace(b'\\"', b"")
    return memoryview(_STRING_OR_COMMENT.sub(b"", unescaped).translate(_STEPS, _NO_BRACKETS)).cast("b")
