"""The history of a process' clients, and statistics of their attempts."""

import threading
import time
from collections import deque
from pathlib import Path
from typing import Any, BinaryIO, Final

import msgspec

from faultlab.contract.load import LoadWindow, round_percentile
from faultlab.contract.locks import KILLED, LOST
from faultlab.history.collection import EXCERPT_BYTES
from faultlab.history.events import Event, EventType, encode_event
from faultlab.runtime.durations import DurationHistogram

MAX_EVENTS: Final = 1_000_000
"""Further events are counted as missed; a comparison has a few thousand."""
LOCK_OPERATIONS: Final = ("acquire", "release")
MAX_RECENT_OPERATIONS: Final = 5000
"""The maximum number of operations in the last second's statistics."""
MAX_RECENT_ACQUISITIONS: Final = 1000
"""The number of recent acquisitions kept for percentiles."""


class Recorder:
    """Records the history and statistics of all threads of the process. The history's time is 0 at `start_ns`
    of CLOCK_MONOTONIC. Without `keeps_history`, only the statistics are kept."""

    def __init__(self, backend: str, member: str, start_ns: int, *, keeps_history: bool = True) -> None:
        self.start_ns = start_ns
        self.totals: dict[EventType, int] = {"ok": 0, "fail": 0, "info": 0}
        self.holds = self.refused = self.unsure = self.lost = self.missed = 0
        self.first_completion_ns: int | None = None
        self.recent: deque[tuple[int, EventType]] = deque(maxlen=MAX_RECENT_OPERATIONS)
        """The end time and outcome of recent operations."""
        self.acquired_ms: deque[float] = deque(maxlen=MAX_RECENT_ACQUISITIONS)
        self.acquisitions = DurationHistogram()
        """The durations of all acquisitions."""
        self._backend = backend
        self._member = member
        self._keeps_history = keeps_history
        self._lines = bytearray()
        self._events = 0
        self._processes: dict[tuple[int, str], int] = {}
        """Process numbers by client and lane; see `_get_lane`."""
        self._next_process = 0
        self._ended = 0
        self._lock = threading.Lock()
        self._file: BinaryIO | None = None

    def continue_in(self, file: Path) -> None:
        """Writes the history to this file too, and continues what a killed process has left in it.

        Call it before any operation. The file's first line is the history's `start_ns`. Raises OSError.
        """
        self._file = file.open("ab", buffering=0)
        content = file.read_bytes()
        whole_lines = content[: content.rfind(b"\n") + 1]
        self._file.truncate(len(whole_lines))
        if not whole_lines:
            self._file.write(b"%d\n" % self.start_ns)
            return
        start_ns, _, lines = whole_lines.partition(b"\n")
        self.start_ns = int(start_ns)
        self._lines += lines
        self._close_predecessor(msgspec.json.Decoder(Event).decode_lines(lines))

    def _close_predecessor(self, events: list[Event]) -> None:
        """Counts a killed process's events, and ends its open operations and tenures at its last event."""
        self._events = len(events)
        self._next_process = len({event.process for event in events})
        killed_ns = self.start_ns + max((event.time for event in events), default=0)
        for event in events:
            if event.type != "invoke":
                self.totals[event.type] += 1
                self.holds += event.f == "release"
        for process, event in {event.process: event for event in events}.items():
            if (event.f, event.type) == ("acquire", "ok"):
                self._add(process, "invoke", "release", event.value, killed_ns, None)
            elif event.type != "invoke":
                continue
            if event.f == "release" or event.type == "ok":
                self._add(process, "ok", "release", event.value, killed_ns, KILLED)
                self.holds += 1
            else:
                self._add(process, "info", event.f, event.value, killed_ns, KILLED)

    def begin(self, client: int, f: str, value: Any = None, at: float | None = None) -> Attempt:
        """Records an invocation, and returns the attempt whose `end` records the outcome.

        The time is now, or the earlier `time.monotonic()` value `at`.
        """
        with self._lock:
            process = self._processes.get((client, _get_lane(f)))
            if process is None:
                process = self._processes[client, _get_lane(f)] = self._next_process
                self._next_process += 1
            attempt = Attempt(self, client, process, f, value, _to_monotonic_ns(at))
            self._add(process, "invoke", f, value, attempt.began_ns, None)
        return attempt

    def end(self, attempt: Attempt, outcome: EventType, value: Any, at_ns: int, error: str | None) -> None:
        """Records an attempt's outcome and updates the statistics.

        Called by `Attempt.end`. After an unknown outcome, the client continues as a new process of the
        history.
        """
        with self._lock:
            at_ns = max(at_ns, attempt.began_ns)
            self.totals[outcome] += 1
            self.recent.append((time.monotonic_ns(), outcome))
            self.first_completion_ns = self.first_completion_ns or at_ns
            if attempt.f == "acquire":
                self.refused += outcome == "fail"
                self.unsure += outcome == "info"
                if outcome == "ok":
                    self.acquired_ms.append((at_ns - attempt.began_ns) / 1e6)
                    self.acquisitions.observe((at_ns - attempt.began_ns) / 1e9)
            self.holds += attempt.f == "release"
            recorded_value = value if outcome == "ok" else attempt.value
            self._add(attempt.process, outcome, attempt.f, recorded_value, at_ns, error)
            if outcome == "info":
                # The operation may still be pending, so the client continues as a new process.
                del self._processes[attempt.client, _get_lane(attempt.f)]

    def count_lost(self) -> None:
        """Counts a lock that was found to be lost when its client released it."""
        with self._lock:
            self.lost += 1

    def mark_ready(self) -> None:
        """Marks a client as ready, so that a run need not wait for its turn and first operation."""
        with self._lock:
            self.first_completion_ns = self.first_completion_ns or time.monotonic_ns()

    def mark_finished(self) -> int:
        """Counts one more client as finished, and returns how many have finished."""
        with self._lock:
            self._ended += 1
            return self._ended

    def read_lines(self, offset: int) -> bytes:
        """Returns the history's lines for an excerpt from this byte on.

        They are in the order of recording, which is not that of time: some events are dated back.
        """
        with self._lock:
            end = self._lines.find(b"\n", offset + EXCERPT_BYTES) + 1
            return bytes(self._lines[offset : end or None])

    def window(self) -> LoadWindow:
        """Counts the outcomes of the last second, and adds the percentiles of recent acquisitions."""
        with self._lock:
            since_ns = time.monotonic_ns() - 1_000_000_000
            ended = [outcome for at_ns, outcome in self.recent if at_ns >= since_ns]
        counts = {outcome: ended.count(outcome) for outcome in self.totals}
        p50 = self.percentile_ms(50)
        p99 = self.percentile_ms(99)
        return LoadWindow(len(ended), 0.0, counts["ok"], counts["fail"], counts["info"], p50, p99)

    def percentile_ms(self, percent: int) -> float | None:
        """Returns a percentile of the recent times to acquire the lock, or None if there are none."""
        with self._lock:
            acquired_ms = list(self.acquired_ms)
        return round_percentile(sorted(acquired_ms), percent)

    def _add(self, process: int | str, type_: Any, f: str, value: Any, at_ns: int, error: str | None) -> None:
        """Appends an event to the history, or counts it as missed if the history is full."""
        if not self._keeps_history:
            return
        if self._events >= MAX_EVENTS:
            self.missed += 1
            return
        event = Event(process, type_, f, self._backend, value, at_ns - self.start_ns)
        event.member = self._member
        event.error = error
        line = encode_event(event) + b"\n"
        if self._file is not None:
            self._file.write(line)
        self._lines += line
        self._events += 1


def _get_lane(f: str) -> str:
    """Returns the lane of an operation; concurrent lanes of a client are recorded as separate processes."""
    if f in LOCK_OPERATIONS:
        return "lock"
    return f if f == LOST else "guard"


class Attempt:
    """An operation that was invoked and has not completed."""

    def __init__(
        self, recorder: Recorder, client: int, process: int, f: str, value: Any, began_ns: int
    ) -> None:
        self.client = client
        self.process = process
        self.f = f
        self.value = value
        self.began_ns = began_ns
        self._recorder = recorder

    def end(
        self, outcome: EventType, value: Any = None, at: float | None = None, error: str | None = None
    ) -> None:
        """Records the outcome, now or at an earlier time."""
        self._recorder.end(self, outcome, value, _to_monotonic_ns(at), error)


def _to_monotonic_ns(at: float | None) -> int:
    """Converts a monotonic time from seconds to nanoseconds. None means now."""
    return time.monotonic_ns() if at is None else int(at * 1e9)
