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
        """Returns the wall-clock time in UTC."""
        return datetime.now(UTC)

    def monotonic(self) -> float:
        """Returns `time.monotonic()`, in seconds."""
        return time.monotonic()
