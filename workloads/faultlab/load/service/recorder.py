"""Writes requests as a history in the order of time.

Locust reports a request only once it is over: its name, and for a custom client even its start. So both
events are created then, and are buffered briefly to be sorted. An event that comes even later, such as the
start of a slow request, goes into a second file, which is sorted when the history is served.
"""

import sys
from bisect import bisect_left
from collections.abc import Callable
from operator import attrgetter
from pathlib import Path
from typing import Any, Final

import msgspec

from faultlab.contract.load import START_UP_NS
from faultlab.contract.timeouts import Timeouts
from faultlab.history.events import Event, EventType
from faultlab.load.recorder import Completion, HistoryRecorder
from faultlab.load.service.long_requests import LongRequests
from faultlab.masking.load import SECRETS

REORDER_WINDOW_NS: Final = 500_000_000
"""How long events wait for earlier ones."""
ROUNDING_NS: Final = 100_000_000
"""A verdict rounds the end of the start-up up to a tenth of a second."""
MAX_KEY_LENGTH: Final = 200
MAX_MEMBER_LENGTH: Final = 63
_TIME: Final = attrgetter("time")
_encode_lines: Final = msgspec.json.Encoder().encode_lines


class Lane(msgspec.Struct, gc=False):
    """A process of the history, which has one request at a time.

    A user with concurrent requests has several.
    """

    process: int
    session: int
    """The user's first process."""
    free_ns: int = 0
    """When its last request ended."""


EndedRequest = tuple[
    list[Lane], Any, Any, int, int, int | None, EventType, int | None, Any, str | None, str | None
]
"""A request: its user's lanes, Locust's type and name, begin, end, intended begin, outcome, status, member,
error, fingerprint."""


class RequestRecorder(HistoryRecorder):
    """The history and statistics of one process's requests. Times are on `clock`."""

    def __init__(
        self,
        paths: tuple[Path, Path] | None,
        *,
        service: str,
        worker: int,
        start_ns: int,
        clock: Callable[[], int],
        long_requests: LongRequests | None = None,
    ) -> None:
        """`paths` are the files for events in order and for late ones. The statistics count a request for
        `service` if its answer names no member."""
        super().__init__(paths[0] if paths else None, worker=worker, start_ns=start_ns, clock=clock)
        self._late_path = paths[1] if paths else None
        self._service = service
        self._long_requests = long_requests or LongRequests(Timeouts())
        self.ended: list[EndedRequest] = []
        """The queue to which requests are added as they end. Processing many at once costs much less."""
        self._counted_ns = 0
        self._first_begin_ns = sys.maxsize
        self.setup_ended_ns = 0
        """Requests that began before this time belong to the start-up, however long that took."""
        self._buffered_events: list[Event] = []
        self._written_until = 0

    def reject(self, request: EndedRequest, error: str) -> bool:
        """Turns the latest request into a failure. False if it has been counted, or others have ended since.

        Neither happens unless its user has paused in between.
        """
        if not self.ended or self.ended[-1] is not request:
            return False
        lanes, method, name, begin_ns, end_ns, intended_ns, _, status, member, _, digest = request
        self.ended[-1] = (
            lanes, method, name, begin_ns, end_ns, intended_ns, "fail", status, member, error, digest,
        )  # fmt: skip
        return True

    def _process_ended(self) -> None:
        """Empties `ended`: adds each request to the statistics and, if a history is recorded, buffers its
        invocation and completion, with masked names.
        """
        ended = self.ended
        self.ended = []
        zero = self._start_ns
        buffered = self._buffered_events
        is_recording = self._file is not None
        mask = SECRETS.mask_name
        long_requests = self._long_requests
        for request in ended:
            lanes, method, name, begin_ns, end_ns, intended_ns, outcome, status, member, error, digest = (
                request
            )
            member = mask(str(member))[:MAX_MEMBER_LENGTH] if member else None
            latency_ms = (end_ns - (intended_ns or begin_ns)) / 1e6
            # The statistics need their completions in order; a `with` block may have ended late.
            self._counted_ns = max(self._counted_ns, end_ns)
            is_long = long_requests.exist and long_requests.is_in_time(method, name, latency_ms)
            served_by = member or self._service
            self.count(outcome, self._counted_ns, latency_ms, served_by, error, waits_by_design=is_long)
            self._first_begin_ns = min(self._first_begin_ns, begin_ns)
            judged_from_ns = max(self._first_begin_ns + START_UP_NS, self.setup_ended_ns) + ROUNDING_NS
            self.past_start_up += begin_ns >= judged_from_ns
            if not is_recording:
                continue
            lane = (
                lanes[0] if lanes and lanes[0].free_ns < begin_ns else self._find_free_lane(lanes, begin_ns)
            )
            lane.free_ns = end_ns
            process = lane.process
            key = mask(f"{method} {name}")[:MAX_KEY_LENGTH]
            if outcome == "info":
                lane.process = self.allocate_process()
            invoke = Event(process, "invoke", "request", key, digest, begin_ns - zero)
            if intended_ns is not None:
                invoke.intended = intended_ns - zero
            if process != lane.session:
                invoke.session = lane.session
            buffered.append(invoke)
            buffered.append(
                Event(
                    process,
                    outcome,
                    "request",
                    key,
                    status,
                    end_ns - zero,
                    None,
                    0,
                    None,
                    member,
                    None,
                    error,
                )
            )

    def _find_free_lane(self, lanes: list[Lane], begin_ns: int) -> Lane:
        """Returns a lane that is free before `begin_ns`, or adds a lane with a new process number."""
        for lane in lanes:
            if lane.free_ns < begin_ns:
                return lane
        process = self.allocate_process()
        lanes.append(Lane(process, lanes[0].session if lanes else process))
        return lanes[-1]

    def _list_completed_since(self, from_ns: int) -> list[Completion]:
        """Processes the ended requests, and returns the completions since `from_ns`, newest first."""
        self._process_ended()
        return super()._list_completed_since(from_ns)

    def flush(self) -> None:
        """Writes the events that are older than `REORDER_WINDOW_NS`, and flushes the file.

        Newer events stay buffered.
        """
        self._write(self._clock() - self._start_ns - REORDER_WINDOW_NS)
        super().flush()

    def close(self) -> None:
        """Writes all events that are still held back, and closes the file."""
        self._write(sys.maxsize)
        super().close()

    def _write(self, until: int) -> None:
        """Processes the requests that have ended, and writes the buffered events before `until` in the order
        of time. Those that are too late for their position go to the late file.
        """
        self._process_ended()
        if self._file is None or self._late_path is None:
            return
        buffered = self._buffered_events
        buffered.sort(key=_TIME)
        late = bisect_left(buffered, self._written_until, key=_TIME)
        due = bisect_left(buffered, until, late, key=_TIME)
        if late:
            with self._late_path.open("ab") as file:
                file.write(_encode_lines(buffered[:late]))
        self._file.write(_encode_lines(buffered[late:due]))
        del buffered[:due]
        self._written_until = until
