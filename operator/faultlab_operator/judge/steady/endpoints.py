"""Places the ready endpoints of the load's Service on the history's clock. Pure."""

from bisect import bisect_right
from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple

from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.judge.availability import Window
from faultlab_operator.runs.record import RunRecord


class EndpointCounts(NamedTuple):
    """A time in which the endpoints stayed the same."""

    window: Window
    ready: int
    draining: int


class ServiceEndpoints:
    """The ready endpoints of the load's Service over time.

    Nothing is known if they were not measured, as in a simulation.
    """

    def __init__(self, record: RunRecord) -> None:
        self.service = record.endpoints.service if record.endpoints else ""
        self.levels: list[EndpointCounts] = []
        """The counts in order of time. In a gap between them, the endpoints are not known."""
        self.pods: set[str] = set()
        """All pods that were ready endpoints at some time."""
        self.departures: list[tuple[str, int]] = []
        """Each pod that stopped being a ready endpoint, and when."""
        if record.endpoints is not None and record.load_started_at is not None:
            zero_ns = parse_wall_ns(record.load_started_at)
            for change, following in pairwise(record.endpoints.changes):
                window = Window(change.time_ns - zero_ns, following.time_ns - zero_ns)
                self.pods.update(change.joined)
                self.departures += [(pod, window.start_ns) for pod in change.left]
                if change.ready is not None:
                    self.levels.append(EndpointCounts(window, change.ready, change.draining))
        self._starts_ns = [level.window.start_ns for level in self.levels]

    def clip_to(self, windows: Sequence[Window]) -> Iterator[EndpointCounts]:
        """Yields the counts of endpoints that held in these windows, each with its own window cut to fit."""
        for window in windows:
            first = max(0, bisect_right(self._starts_ns, window.start_ns) - 1)
            for level in self.levels[first : bisect_right(self._starts_ns, window.end_ns)]:
                start_ns = max(level.window.start_ns, window.start_ns)
                if length_ns := level.window.overlap_ns(window):
                    yield level._replace(window=Window(start_ns, start_ns + length_ns))

    def find_min_ready(self, windows: Sequence[Window]) -> int | None:
        """Returns the lowest number of ready endpoints in these windows, or None if nothing is known."""
        return min((level.ready for level in self.clip_to(windows)), default=None)

    def time_below_ns(self, count: float, windows: Sequence[Window]) -> int:
        """Returns for how long fewer than `count` endpoints were ready in these windows."""
        return sum(level.window.length_ns for level in self.clip_to(windows) if level.ready < count)

    def time_closed_ns(self, windows: Sequence[Window]) -> int:
        """Returns for how long a new connection had no pod to go to in these windows."""
        return sum(
            level.window.length_ns for level in self.clip_to(windows) if not level.ready + level.draining
        )

    def time_unknown_ns(self, windows: Sequence[Window]) -> int:
        """Returns for how long within the windows the number of ready endpoints was not recorded."""
        known_ns = sum(level.window.length_ns for level in self.clip_to(windows))
        return sum(window.length_ns for window in windows) - known_ns
