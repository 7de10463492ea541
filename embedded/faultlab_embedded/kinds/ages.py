"""Formats ages as kubectl does."""

from datetime import UTC, datetime
from typing import Any


def format_duration(seconds: float) -> str:
    """Formats a duration like apimachinery's `duration.HumanDuration`: `45s`, `3m12s`, `5h`, `2d3h`."""
    total = int(seconds)
    if total < -1:
        return "<invalid>"
    if total < 0:
        return "0s"
    if total < 120:
        return f"{total}s"
    minutes = total // 60
    hours = total // 3600
    days = total // 86400
    if minutes < 10:
        return f"{minutes}m{rest}s" if (rest := total % 60) else f"{minutes}m"
    if minutes < 180:
        return f"{minutes}m"
    if hours < 8:
        return f"{hours}h{rest}m" if (rest := minutes % 60) else f"{hours}h"
    if hours < 48:
        return f"{hours}h"
    if days < 8:
        return f"{days}d{rest}h" if (rest := hours % 24) else f"{days}d"
    if days < 365 * 2:
        return f"{days}d"
    years = days // 365
    if years < 8:
        return f"{years}y{rest}d" if (rest := days % 365) else f"{years}y"
    return f"{years}y"


def format_age(timestamp: Any) -> str:
    """Formats the time since a timestamp, or returns `<unknown>` if there is no timestamp."""
    if not timestamp:
        return "<unknown>"
    then = datetime.fromisoformat(str(timestamp))
    return format_duration((datetime.now(UTC) - then).total_seconds())
