"""Records who changed a running load and when, inside the load so that no poll can miss a change.

A history says what clients did, but not that there should have been more of them. So every change is recorded
where it happens, with its time, and goes into the status and into the history.
"""

from collections.abc import Callable, Iterable, Iterator
from datetime import UTC, datetime, timedelta
from typing import Any, Final

import msgspec

from faultlab.contract.load import Blocker, LoadChange
from faultlab.history.events import Event
from faultlab.load.progress import read_progress

MAX_CHANGES: Final = 100
"""Further changes are dropped: the first ones say all that a verdict needs."""

MIN_STALL_NS: Final = 1_000_000_000
"""A process stalled for this long counts as offering no load."""

CAUSE_PHRASES: Final = {
    "page": "on Locust's page",
    "locust": "by Locust itself",
    "spec": "by a change of its LoadTest",
    "lab": "because this machine could not keep up",
    "machine": "by its machine",
    "plan": "according to its spec",
    "file": "at the request of its locustfile",
    "scenario": "as the scenario says",
}

_Rates = tuple[float | None, float | None]
"""The operations per second before and after a change."""


class ChangeLog:
    """Records the changes of one load.

    `clock` is the history's clock, in nanoseconds, and `start_ns` is its zero.
    """

    def __init__(
        self, start_ns: int, clock: Callable[[], int], now: Callable[[], datetime] = lambda: datetime.now(UTC)
    ) -> None:
        self.changes: list[LoadChange] = []
        self.start_ns = start_ns
        self._clock = clock
        self._now = now
        self._origin = "last restart" if read_progress().restarts else "start"

    def check_for_stall(self, due_ns: int) -> None:
        """Records a stall if the process woke much later than `due_ns`. Called regularly."""
        now_ns = self._clock()
        if now_ns - due_ns >= MIN_STALL_NS:
            self.record_stall(due_ns, now_ns, None)

    def record_stall(self, start_ns: int, end_ns: int, blocker: Blocker | None) -> None:
        """Records a stall, unless the log is already half full.

        The stall is attributed to the machine, unless `blocker` names a line of the Locust file.
        """
        if len(self.changes) >= MAX_CHANGES // 2:
            return
        lasted_ns = end_ns - start_ns
        if blocker is None:
            description = f"was held up for {lasted_ns / 1e9:.1f} s {CAUSE_PHRASES['machine']}"
        else:
            location = f"{blocker.file}, line {blocker.line}"
            description = f"was held up for {blocker.blocked_ns / 1e9:.1f} s by {location}"
        self._add("heldUp", "file" if blocker else "machine", description, start_ns, lasted_ns, blocker)

    def merge_stalls(self, stalls: Iterable[LoadChange]) -> None:
        """Records the stalls of another process, each once, while the log is less than half full."""
        for stall in stalls:
            if stall not in self.changes and len(self.changes) < MAX_CHANGES // 2:
                self.changes.append(stall)

    def record(self, what: Any, by: Any, description: str, rates: _Rates = (None, None)) -> None:
        """Records a LoadChange at the current time, unless the log is full; a shape may fill only half of the
        log. `description` continues "the load", as in `was stopped`.
        """
        # A shape may go on for ever, and must leave room for what others do.
        limit = MAX_CHANGES // 2 if by == "plan" and what != "ended" else MAX_CHANGES
        # A Scenario has few phases, and its checks need the time of each.
        if len(self.changes) < limit or what == "phase":
            self._add(what, by, f"{description} {CAUSE_PHRASES[by]}", self._clock(), rates=rates)

    def _add(
        self,
        what: Any,
        by: Any,
        text: str,
        at_ns: int,
        lasted_ns: int = 0,
        blocker: Blocker | None = None,
        rates: _Rates = (None, None),
    ) -> None:
        """Appends a change with the message "the load `text`", followed by the time of the change."""
        time_ns = at_ns - self.start_ns
        then = self._now() - timedelta(microseconds=(self._clock() - at_ns) // 1000)
        wall_time = then.isoformat(timespec="microseconds").replace("+00:00", "Z")
        message = f"the load {text}, {time_ns / 1e9:.1f} s after its {self._origin} (at {then:%H:%M:%S} UTC)"
        self.changes.append(LoadChange(what, by, time_ns, wall_time, message, lasted_ns, blocker, *rates))

    def events(self) -> Iterator[Event]:
        """Yields the changes as history events, in the order of time."""
        for change in sorted(self.changes, key=lambda change: change.time_ns):
            yield Event("nemesis", "info", "load", None, msgspec.to_builtins(change), change.time_ns)
