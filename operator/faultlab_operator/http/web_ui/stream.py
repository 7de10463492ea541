"""Serves the journal to browsers, as one snapshot or as server-sent events.

A reader that is too slow gets a fresh snapshot instead of the events that it missed. A reader that stops
reading is disconnected; its browser reconnects and resumes.
"""

import asyncio
import contextlib
import time
from typing import Final

from aiohttp import web

from faultlab_operator.http.access import get_refusal
from faultlab_operator.http.web_ui.journal import RETENTION_MS, Journal
from faultlab_operator.http.web_ui.watcher import LabWatcher

MAX_VIEWERS: Final = 200
KEEP_ALIVE_S: Final = 10.0
"""The idle time before a keep-alive."""
WRITE_TIMEOUT_S: Final = 20.0
"""A connection that reads nothing for this long is closed."""
MAX_LAG_MS: Final = 10_000
"""A reader that had caught up and falls this far behind restarts from a snapshot."""
RETRY: Final = b"retry: 1000\n\n"
KEEP_ALIVE: Final = b"event: alive\ndata:\n\n"
"""An event, because a page's script does not see comments, and takes silence for a lost operator."""


class LabStream:
    """Serves the lab's state and its event stream."""

    def __init__(self, journal: Journal, watcher: LabWatcher) -> None:
        self._journal = journal
        self._watcher = watcher
        self._viewers = 0

    def routes(self) -> list[web.RouteDef]:
        """Returns the routes of `/v1/lab` and `/v1/lab/stream`."""
        return [web.get("/v1/lab", self.get_snapshot), web.get("/v1/lab/stream", self.stream)]

    async def get_snapshot(self, request: web.Request) -> web.Response:
        """Serves the lab's current state as one JSON document."""
        data, _ = self._journal.encode_lab(_now_ms(), restricted=bool(get_refusal(request)))
        return web.Response(body=data, content_type="application/json")

    async def stream(self, request: web.Request) -> web.StreamResponse:
        """Streams the lab's changes as server-sent events, beginning `back` seconds ago.

        Raises HTTPBadRequest for a bad `back`, and HTTPServiceUnavailable if `MAX_VIEWERS` are already
        watching.
        """
        back = request.query.get("back", "0")
        if not back.isdecimal() or len(back) > 6 or int(back) * 1000 > RETENTION_MS:
            raise web.HTTPBadRequest(
                text=(
                    "back is how many seconds ago to begin: "
                    f"write a number from 0 to {RETENTION_MS // 1000}\n"
                )
            )
        if self._viewers >= MAX_VIEWERS:
            raise web.HTTPServiceUnavailable(
                text=f"{MAX_VIEWERS} browsers are already watching: close a page and try again\n",
                headers={"Retry-After": "10"},
            )
        response = web.StreamResponse(
            headers={"Content-Type": "text/event-stream; charset=utf-8", "X-Accel-Buffering": "no"}
        )
        self._viewers += 1
        try:
            with self._watcher.track_viewer():
                await response.prepare(request)
                await self._write_events(request, response, int(back) * 1000)
        except ConnectionError, TimeoutError:
            if request.transport is not None:
                request.transport.abort()
        finally:
            self._viewers -= 1
        return response

    async def _write_events(self, request: web.Request, response: web.StreamResponse, back_ms: int) -> None:
        """Streams the journal's changes until it closes, resuming after `Last-Event-ID` if possible.

        A new or lagging viewer first gets the whole state, and an idle viewer gets keep-alives.
        """
        journal = self._journal
        restricted = bool(get_refusal(request))
        last_event_id = request.headers.get("Last-Event-ID", "")
        first = journal.find_entry_after(last_event_id)
        await _write(response, RETRY)
        if first is None:
            # A viewer from before an operator restart already has more history than this operator.
            event, first = journal.encode_lab_event(
                _now_ms(), 0 if last_event_id else back_ms, restricted=restricted
            )
            await _write(response, event)
        caught_up = False
        written_at = time.monotonic()
        while not journal.closed:
            batch = journal.read(first, restricted=restricted)
            if batch is None or (caught_up and journal.age_ms(first, _now_ms()) > MAX_LAG_MS):
                event, first = journal.encode_lab_event(_now_ms(), restricted=restricted)
                await _write(response, event)
                continue
            events, first = batch
            if events:
                await _write(response, events)
                written_at = time.monotonic()
                continue
            if request.query.get("follow") == "false":
                return
            caught_up = True
            with contextlib.suppress(TimeoutError):
                # Changes that a restricted viewer does not get must not put off its keep-alive.
                async with asyncio.timeout(written_at + KEEP_ALIVE_S - time.monotonic()):
                    await journal.wait(first)
                    continue
            await _write(response, KEEP_ALIVE)
            written_at = time.monotonic()


async def _write(response: web.StreamResponse, data: bytes) -> None:
    """Writes to the stream. Raises TimeoutError if the client stops reading."""
    async with asyncio.timeout(WRITE_TIMEOUT_S):
        await response.write(data)


def _now_ms() -> int:
    """Returns the wall time in milliseconds since the epoch."""
    return time.time_ns() // 1_000_000
