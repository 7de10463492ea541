"""A worker's view of its master's clocks, for its reports and ticks, and for keys that move with time."""

from collections.abc import Callable
from typing import Final

from faultlab.load.worker_settings import WorkerSettings

MAX_DRIFT: Final = 0.0005
"""The most by which NTP changes the speed of a clock."""


class MasterClock:
    """Estimates the master's clocks from the times in its messages.

    It is behind by the delay of the fastest recent message. That will do for statistics, which a load without
    a history has too. The order of events needs the proven bounds of `faultlab.history`.
    """

    def __init__(self, clock: Callable[[], int]) -> None:
        self.offset_ns = 0
        """The master's monotonic clock minus this process's."""
        self._clock = clock
        self._observed_ns: int | None = None
        self._wall_offset_ns = 0

    def observe(self, settings: WorkerSettings) -> None:
        """Learns from a message that has just arrived."""
        now_ns = self._clock()
        offset_ns = settings.now_ns - now_ns
        if self._observed_ns is not None:
            offset_ns = max(offset_ns, self.offset_ns - int((now_ns - self._observed_ns) * MAX_DRIFT))
        self.offset_ns = offset_ns
        self._observed_ns = now_ns
        self._wall_offset_ns = settings.wall_ns - settings.now_ns

    def read_wall_ms(self) -> int:
        """Returns the master's Unix time in milliseconds."""
        return (self._clock() + self.offset_ns + self._wall_offset_ns) // 1_000_000
