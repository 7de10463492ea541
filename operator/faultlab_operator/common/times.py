"""RFC 3339 timestamps (UTC, microseconds), and conversion from wall time to the history's clock."""

from datetime import UTC, datetime, timedelta

import msgspec

from faultlab.contract.load import LoadStatus

NS_PER_MS = 1_000_000
NS_PER_S = 1_000_000_000

_EPOCH = datetime(1970, 1, 1, tzinfo=UTC)
_MICROSECOND = timedelta(microseconds=1)
_EXPECTED = "expected RFC 3339 such as 2026-01-31T12:00:00.000000Z"


def format_time(timestamp: datetime) -> str:
    """Formats a time for the wire: `2026-01-31T12:00:00.000001Z`. The microseconds are always written."""
    return timestamp.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def parse_time(text: str) -> datetime:
    """Parses an RFC 3339 time into UTC. Raises ValueError if the text is not a time with a zone."""
    try:
        timestamp = msgspec.convert(text, datetime)
    except msgspec.ValidationError as error:  # Not a ValueError in older versions of msgspec.
        raise ValueError(f"{text!r} is not a time: {_EXPECTED}") from error
    if timestamp.tzinfo is None:
        raise ValueError(f"{text!r} has no zone: {_EXPECTED}")
    return timestamp.astimezone(UTC)


def parse_wall_ns(text: str) -> int:
    """Parses an RFC 3339 time into nanoseconds since the epoch, exact to the microsecond."""
    return (parse_time(text) - _EPOCH) // _MICROSECOND * 1000


def parse_unix_ms(text: str | None) -> int | None:
    """Converts an RFC 3339 time to Unix milliseconds; returns None for a missing time."""
    return parse_wall_ns(text) // NS_PER_MS if text else None


def format_wall_ns(nanoseconds: int) -> str:
    """Formats nanoseconds since the epoch as an RFC 3339 time with microseconds."""
    return format_time(_EPOCH + timedelta(microseconds=nanoseconds // 1000))


def compute_load_start_ns(load: LoadStatus) -> int:
    """Returns when the history's `time` was 0, in nanoseconds since the epoch on the load's wall clock."""
    return parse_wall_ns(load.wall_time) - (load.monotonic_ns - load.started_at_monotonic_ns)
