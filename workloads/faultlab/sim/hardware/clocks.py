"""The two clocks of a machine: a monotonic one that drifts, and a wall clock that jumps as well."""

from datetime import UTC, datetime, timedelta

from faultlab.sim.loop import MS, Loop

_EPOCH = datetime(2026, 1, 1, tzinfo=UTC)
_EPOCH_MS = int(_EPOCH.timestamp() * 1000)


class MachineClock:
    """A `Clock` (runtime/clock.py) in virtual time, which also provides a scheduler's `time`."""

    __slots__ = ("_loop", "_offset_ns", "_since_ns", "_then_ns", "rate")

    def __init__(self, loop: Loop, rate: float, started_ns: int, offset_ns: int) -> None:
        """Creates a clock that runs at `rate` times simulation time, and initially reads `started_ns`.

        `offset_ns` is how far the wall clock is ahead of the monotonic one.
        """
        self._loop = loop
        self._since_ns = loop.now
        self._then_ns = started_ns
        self._offset_ns = offset_ns
        self.rate = rate

    def monotonic_ns(self) -> int:
        """Returns the monotonic time, which never runs backwards, whatever the drift."""
        return self._then_ns + int((self._loop.now - self._since_ns) * self.rate)

    def wall_ms(self) -> int:
        """Returns this machine's wall time in milliseconds since 1970."""
        return _EPOCH_MS + (self.monotonic_ns() + self._offset_ns) // MS

    def wall_us(self) -> int:
        """Returns this machine's wall time in microseconds since 1970."""
        return _EPOCH_MS * 1000 + (self.monotonic_ns() + self._offset_ns) // 1000

    def wall_time(self) -> str:
        """Returns this machine's wall time in RFC 3339, UTC."""
        time = _EPOCH + timedelta(microseconds=(self.monotonic_ns() + self._offset_ns) // 1000)
        return time.strftime("%Y-%m-%dT%H:%M:%S.%fZ")

    def drift(self, rate: float) -> None:
        """Makes the clock run at `rate` times the simulation's speed from now on, without a jump."""
        self._then_ns = self.monotonic_ns()
        self._since_ns = self._loop.now
        self.rate = rate

    def jump(self, by_ns: int) -> None:
        """Moves the wall clock by `by_ns`. The monotonic clock is unaffected."""
        self._offset_ns += by_ns

    def to_simulation_ns(self, local_ns: float) -> int:
        """Converts a duration on this clock to simulation time."""
        return int(local_ns / self.rate)
