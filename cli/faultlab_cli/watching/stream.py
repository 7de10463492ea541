"""Follows the operator's stream of changes, and resumes it after a disconnect."""

import queue
import threading
import time
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

import httpx
import msgspec

from faultlab.contract.web_ui import Change
from faultlab_cli.cluster.kube import Unreachable
from faultlab_cli.cluster.operator_pod import OperatorPod, OperatorUnavailable
from faultlab_cli.errors import CliError

STREAM_PATH: Final = "/v1/lab/stream"
OPERATOR_HISTORY_S: Final = 3600
"""The length of the operator's history."""
MARGIN_S: Final = 5
"""How much more than the missed time is requested on a reconnect. A new operator's clock may differ."""
RECONNECT_DELAY_S: Final = 1.0
TIMEOUT: Final = httpx.Timeout(10.0, read=25.0)
"""The read timeout is safe, because an idle stream sends a comment every 10 s."""
MAX_QUEUED: Final = 10_000
"""The limit on received changes that are not yet taken.

Beyond it the operator waits, and later drops some.
"""
MAX_WAIT_S: Final = 10.0
BACKLOG_SILENCE_S: Final = 1.0
"""The past changes arrive at once, so after this much silence all of them have arrived."""


class ConnectionChange(NamedTuple):
    """The stream was interrupted, or has resumed."""

    error: str
    """Describes the interruption; empty once it resumes."""


type StreamEvent = Change | ConnectionChange


def follow(operator: OperatorPod, back_s: int) -> Iterator[StreamEvent]:
    """Yields the lab's state `back_s` ago, and then its changes forever. Reconnects after a disconnect.

    Raises CliError if retrying cannot help: the operator refuses the request, or its world has ended.
    """
    last_event_id = ""
    is_broken = False
    last_contact = time.monotonic()
    while True:
        missed_s = int(time.monotonic() - last_contact) + MARGIN_S if last_event_id else back_s
        path = f"{STREAM_PATH}?back={min(missed_s, OPERATOR_HISTORY_S)}"
        reason = "the operator has ended the stream"
        try:
            with operator.stream(path, headers={"Last-Event-ID": last_event_id}, timeout=TIMEOUT) as response:
                for event_id, change in parse_events(response.iter_lines()):
                    last_event_id = event_id
                    if is_broken:
                        yield ConnectionChange("")
                    is_broken = False
                    last_contact = time.monotonic()
                    yield change
        except (OperatorUnavailable, Unreachable) as error:
            reason = str(error)
        operator.check_not_ended()
        if not is_broken:
            yield ConnectionChange(reason)
        is_broken = True
        time.sleep(RECONNECT_DELAY_S)


def parse_events(lines: Iterable[str]) -> Iterator[tuple[str, Change]]:
    """Parses server-sent events into changes, each with its id. Event types of later versions are skipped."""
    decode = msgspec.json.Decoder(Change).decode
    event_id = ""
    for line in lines:
        field, _, value = line.partition(": ")
        if field == "id":
            event_id = value
        elif field == "data":
            try:
                change: Change = decode(value)
            except msgspec.ValidationError:
                continue
            yield event_id, change


class Feed:
    """Follows the stream in a thread, for callers that must not block. The thread ends with the process."""

    def __init__(self, events: Iterator[StreamEvent]) -> None:
        self._queue: queue.Queue[StreamEvent | BaseException] = queue.Queue(MAX_QUEUED)
        threading.Thread(target=self._run, args=(events,), name="lab's stream", daemon=True).start()

    def take(self, wait_s: float) -> list[StreamEvent]:
        """Removes and returns the queued events, waiting up to `wait_s` for the first; empty if none came.

        Raises the error that ended the stream.
        """
        received: list[StreamEvent] = []
        try:
            event = self._queue.get(timeout=wait_s)
            while True:
                if isinstance(event, BaseException):
                    raise event
                received.append(event)
                if len(received) >= MAX_QUEUED:
                    return received
                event = self._queue.get_nowait()
        except queue.Empty:
            return received

    def _run(self, events: Iterator[StreamEvent]) -> None:
        """Puts each event on the queue, and finally the exception if the stream raises one."""
        try:
            for event in events:
                self._queue.put(event)
        except BaseException as error:
            self._queue.put(error)


def read_until_now(feed: Feed, back_s: int) -> Iterator[Change]:
    """Yields the changes of a feed that began `back_s` ago, up to the present.

    Also ends when the feed falls silent, or after MAX_WAIT_S. Raises CliError if the stream breaks off.
    """
    now_ms: int | None = None
    deadline = time.monotonic() + MAX_WAIT_S
    while time.monotonic() < deadline:
        received = feed.take(BACKLOG_SILENCE_S if now_ms is not None else MAX_WAIT_S)
        for event in received:
            if isinstance(event, ConnectionChange):
                raise CliError(event.error)
            if now_ms is None:
                now_ms = event.at_ms + back_s * 1000
            yield event
            if event.at_ms >= now_ms and back_s:
                return
        if not received:
            return
