"""Values and timestamps as a student sees them."""

from collections.abc import Sequence
from datetime import UTC, datetime

_NO_VALUE = "-"


def format_values(values: Sequence[bytes | None], *, empty: str = _NO_VALUE) -> str:
    """Formats the concurrent values of one key like `a | b`, or as `empty` if there is none."""
    return " | ".join(value.decode(errors="replace") for value in values if value is not None) or empty


def format_time_of_day(timestamp_us: int) -> str:
    """Formats microseconds since 1970 as a time of day in UTC, such as `00:12:03.120`."""
    seconds, microseconds = divmod(timestamp_us, 1_000_000)
    return f"{datetime.fromtimestamp(seconds, UTC):%H:%M:%S}.{microseconds // 1000:03}"


def format_caption(values: dict[str, str]) -> str:
    """Returns `x = 1` for one key, and the shorter `x=1 y=2` for several. A key without a value is `no x`."""
    equals = " = " if len(values) == 1 else "="
    parts = [f"no {key}" if value == _NO_VALUE else f"{key}{equals}{value}" for key, value in values.items()]
    return (", " if _NO_VALUE in values.values() else " ").join(parts)
