"""The event loop in virtual time.

Nothing here waits. Time is an integer count of nanoseconds since the run began, and jumps from one event to
the next. Events at the same instant run in the order in which they were scheduled.
"""

from collections.abc import Callable
from heapq import heappop, heappush
from typing import Any

MS = 1_000_000
"""Nanoseconds in a millisecond."""


class Loop:
    """The event queue of one simulation."""

    __slots__ = ("_agenda", "_order", "now", "steps", "stopped")

    def __init__(self) -> None:
        self.now = 0
        """Nanoseconds since the beginning."""
        self.steps = 0
        """The number of events that have run."""
        self.stopped = False
        """When set, `run` returns after the current event."""
        self._agenda: list[tuple[int, int, Callable[..., object], tuple[Any, ...]]] = []
        self._order = 0

    def at(self, when_ns: int, action: Callable[..., object], *args: Any) -> None:
        """Schedules `action(*args)` at `when_ns`, or as the next event if that time has passed.

        There is no cancellation: an action must check whether it is still needed.
        """
        self._order += 1
        heappush(self._agenda, (when_ns, self._order, action, args))

    def after(self, delay_ns: int, action: Callable[..., object], *args: Any) -> None:
        """Schedules an action after a delay."""
        self._order += 1
        heappush(self._agenda, (self.now + delay_ns, self._order, action, args))

    def next_ns(self, at_most_ns: int) -> int:
        """Returns when the next event is due, capped at `at_most_ns`. A real-time host sleeps until then."""
        return min(self._agenda[0][0], at_most_ns) if self._agenda else at_most_ns

    def run(self, until_ns: int) -> None:
        """Runs the events up to and including `until_ns`, and advances the time to it.

        Returns early if an event sets `stopped`.
        """
        agenda = self._agenda
        while agenda and agenda[0][0] <= until_ns:
            when, _, action, args = heappop(agenda)
            if when > self.now:
                self.now = when
            self.steps += 1
            action(*args)
            if self.stopped:
                return
        self.now = max(self.now, until_ns)
