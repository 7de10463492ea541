"""Formats times as Kubernetes writes them: RFC 3339, in UTC."""

from datetime import UTC, datetime, timedelta


def format_time(time: datetime) -> str:
    """Formats a UTC time with whole seconds, as apimachinery's `Time` does."""
    return time.strftime("%Y-%m-%dT%H:%M:%SZ")


def format_micro_time(time: datetime) -> str:
    """Formats a UTC time with microseconds, as apimachinery's `MicroTime` does."""
    return time.strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def now_rfc3339(plus_seconds: int = 0) -> str:
    """Returns the current time plus `plus_seconds`, with whole seconds."""
    return format_time(datetime.now(UTC) + timedelta(seconds=plus_seconds))
