"""Schedules the start of operations.

At a constant rate, arrivals follow a schedule that replies do not slow down (an open system). Each arrival
goes to the next user that is free, so a user that is stuck behind a partition delays no other operation.
Latency counts from the scheduled time, so a stall is not hidden by the operations that it kept from starting
(coordinated omission).
"""

from collections import deque
from math import floor

from faultlab.contract.load import Arrival

MISSED_AFTER_NS = 1_000_000_000
"""A scheduled operation that nobody was free to start this long after its time is given up."""


class ArrivalSchedule:
    """Hands out intended start times, in nanoseconds on the caller's clock.

    The schedule begins with the first call of `take`, not when the process started, and again after
    `reset_rate`.
    """

    def __init__(self, arrival: Arrival, *, workers: int) -> None:
        self.workers = workers
        """The number of processes that share a rate. A change applies from the next rate on."""
        self._interval_ns = self._interval_ns_at(arrival.rate)
        self._start_ns: int | None = None
        self._next = 0
        self._overdue: deque[int] = deque()
        """The arrivals from before the last `adjust_rate` that no user was free to start yet."""
        self.missed = 0
        """The number of arrivals that were given up."""
        self.generation = 0
        """The number of rate changes so far. A time that was taken before a change is invalid."""

    def reset_rate(self, rate: float | None, now_ns: int) -> None:
        """Restarts the schedule with these arrivals per second over all workers; None selects a closed loop.

        Overdue arrivals are given up, since they were due at a rate that no longer applies.
        """
        interval_ns = self._interval_ns_at(rate)
        if interval_ns == self._interval_ns:
            return
        if self._interval_ns is not None and self._start_ns is not None:
            self.missed += max(0, int((now_ns - self._start_ns) / self._interval_ns) - self._next)
        self._interval_ns = interval_ns
        self._start_ns = None
        self._next = 0
        self.missed += len(self._overdue)
        self._overdue.clear()
        self.generation += 1

    def adjust_rate(self, rate: float, now_ns: int) -> None:
        """Changes to another constant rate without a break.

        Overdue arrivals stay due, and the same fraction of the wait for the next arrival is left. So however
        often the rate changes, the number of arrivals is its integral.
        """
        before_ns = self._interval_ns
        interval_ns = self._interval_ns_at(rate)
        if interval_ns == before_ns or interval_ns is None:
            return
        self._interval_ns = interval_ns
        if before_ns is None or self._start_ns is None:
            return
        passed = (now_ns - self._start_ns) / before_ns
        due = floor(passed) + 1
        first = max(self._next, due - int(MISSED_AFTER_NS / before_ns))
        self.missed += max(0, min(first, due) - self._next)
        self._overdue.extend(self._start_ns + int(number * before_ns) for number in range(first, due))
        self._start_ns = now_ns + int((due - passed) * interval_ns)
        self._next = 0
        self.generation += 1

    def take(self, now_ns: int) -> int | None:
        """Hands out the intended time of the next operation; None in a closed loop, where it starts at once.

        Times that are more than `MISSED_AFTER_NS` overdue are skipped and counted in `missed`.
        """
        if self._interval_ns is None:
            return None
        self.give_up_overdue(now_ns)
        if self._overdue:
            return self._overdue.popleft()
        if self._start_ns is None:
            self._start_ns = now_ns
        intended = self._start_ns + int(self._next * self._interval_ns)
        self._next += 1
        return intended

    def give_up_overdue(self, now_ns: int) -> None:
        """Skips the times that are more than `MISSED_AFTER_NS` overdue, and counts them in `missed`."""
        while self._overdue and self._overdue[0] < now_ns - MISSED_AFTER_NS:
            self._overdue.popleft()
            self.missed += 1
        if self._interval_ns is not None and self._start_ns is not None:
            overdue = int((now_ns - MISSED_AFTER_NS - self._start_ns) / self._interval_ns)
            if overdue > self._next:
                self.missed += overdue - self._next
                self._next = overdue

    def pause(self) -> None:
        """Lets nothing be due, and so nothing be missed, until the next call of `take`."""
        self._start_ns = None
        self._next = 0
        self._overdue.clear()

    def _interval_ns_at(self, rate: float | None) -> float | None:
        """Returns the time between one worker's starts at the whole load's rate, or None without a rate."""
        return 1e9 * self.workers / rate if rate else None
