"""Clocks that move only when a test says so."""

from datetime import UTC, datetime, timedelta


class ManualClock:
    """The operator's clock; add to `elapsed_s` to advance it."""

    def __init__(self, elapsed_s: float = 0.0) -> None:
        self._start = datetime.now(UTC)
        self.elapsed_s = elapsed_s

    def now(self) -> datetime:
        return self._start + timedelta(seconds=self.elapsed_s)

    def monotonic(self) -> float:
        return self.elapsed_s


class LoopClock:
    """A member's clock that follows the `now_s` of a fake event loop."""

    def __init__(self, loop) -> None:
        self._loop = loop

    def monotonic_ns(self) -> int:
        return round(self._loop.now_s * 1e9)

    def wall_ms(self) -> int:
        return round(self._loop.now_s * 1000)

    def wall_time(self) -> str:
        return "2026-01-01T00:00:00.000000Z"
