"""A voter's promise not to vote for a while, on which leader leases rely (lease.py).

Each heartbeat response states how long the member will refuse votes after receiving the heartbeat: its own
election timeout with leases on, zero with leases off. Members need not agree on the duration, so settings can
change in a rolling update.

A promise must outlive the process that made it, so the longest one that may still be in force is part of the
hard state. It is synced before the first response that carries it, and a restarted member does not vote for
that long, whatever its current settings. After that the stored value drops to the current duration.
"""

from collections.abc import Callable

from faultlab.systems.raft.core.config import CoreConfig


class Promise:
    """One member's promise, on its monotonic clock. Reads no clock if leases are and were off."""

    __slots__ = ("_clock_ns", "_startup_until_ns", "_until_ns", "length_ns", "longest_ns", "synced")

    def __init__(self, config: CoreConfig, stored_ns: int, clock_ns: Callable[[], int]) -> None:
        """Initialises the promise at start-up. `stored_ns` is the longest promise made before the restart."""
        self._clock_ns = clock_ns
        self.length_ns = config.election_ticks * config.tick_ns if config.reads == "lease" else 0
        """The duration of new promises; 0 if it makes none."""
        self.longest_ns = max(stored_ns, self.length_ns)
        """The longest promise that may still be in force, which is kept in the hard state."""
        self.synced = stored_ns >= self.length_ns
        """Whether the hard state on disk covers `length_ns`."""
        self._until_ns = clock_ns() + self.longest_ns if self.longest_ns else 0
        self._startup_until_ns = self._until_ns

    @property
    def is_in_force(self) -> bool:
        """Whether a promise currently forbids voting."""
        return self._until_ns > 0 and self._clock_ns() < self._until_ns

    def renew(self) -> None:
        """Extends the promise not to vote to `length_ns` from now, on contact with the leader.

        Never shortens the promise, and does nothing if `length_ns` is 0.
        """
        if self.length_ns:
            self._until_ns = max(self._until_ns, self._clock_ns() + self.length_ns)

    def expire_stored_promise(self) -> None:
        """Forgets the promise made before the restart, once it has expired."""
        if self.longest_ns > self.length_ns and self._clock_ns() >= self._startup_until_ns:
            self.longest_ns = self.length_ns
