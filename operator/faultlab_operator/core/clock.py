"""The operator's clock interface, which tests replace."""

import time
from datetime import UTC, datetime
from typing import Protocol


class Clock(Protocol):
    """Gives wall time for people and statuses, and monotonic time for all timeouts and delays."""

    def now(self) -> datetime:
        """Returns the wall time in UTC."""

    def monotonic(self) -> float:
        """Returns the seconds since an arbitrary start. The value never decreases."""


class SystemClock:
    """The machine's own clocks."""

    def now(self) -> datetime:
        return datetime.now(UTC)

    def monotonic(self) -> float:
        return time.monotonic()


def format_rfc3339(timestamp: datetime) -> str:
    """Formats a time in UTC with microseconds, the form that all of the lab's documents use."""
    return timestamp.astimezone(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")


def parse_rfc3339(text: str) -> datetime:
    """Parses the output of `format_rfc3339`, and also Kubernetes' times without a fraction."""
    return datetime.fromisoformat(text.replace("Z", "+00:00"))
