"""The clock interface, injected so that the simulator can replace it."""

import time
from datetime import UTC, datetime
from typing import Protocol


class Clock(Protocol):
    """Reads two clocks that need not agree."""

    def monotonic_ns(self) -> int:
        """Returns CLOCK_MONOTONIC in nanoseconds. It never runs backwards, and all processes share it."""
        ...

    def wall_ms(self) -> int:
        """Returns milliseconds since 1970, UTC. The value may jump in either direction."""
        ...

    def wall_time(self) -> str:
        """Returns the wall time in RFC 3339 format with microseconds: `2026-01-02T03:04:05.000006Z`."""
        ...


class SystemClock:
    """The machine's clocks."""

    def monotonic_ns(self) -> int:
        return time.monotonic_ns()

    def wall_ms(self) -> int:
        """Returns the milliseconds since the Unix epoch."""
        return time.time_ns() // 1_000_000

    def wall_time(self) -> str:
        """Returns the current time in UTC as ISO 8601 text, with microseconds."""
        return datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%S.%fZ")
