"""The admin port: health, status, events and metrics of one member over HTTP, and its admin commands.

`/events` is a stream of server-sent events, resumable by the `Last-Event-ID` header or `?after=`. An id
beyond the newest event is from an earlier process (ids begin again at 1): the stream then starts over, as
it does when `?incarnation=` names another process than this.
"""

import asyncio
import contextlib
import hmac
import time
from collections.abc import Awaitable, Callable, Mapping
from typing import Any, Protocol

import msgspec
from aiohttp import web

from faultlab.contract.addresses import format_host_port, listen_host
from faultlab.contract.member import EXPIRED_HEADER, KEY_HEADER

from .errors import ListenError
from .events import EventRing

MAX_WATCHERS = 64
"""The limit on open `/events` streams. Further requests get status 503."""
KEEP_DELIVERED_S = 600.0
"""How long an event stays at least, once a stream has delivered it. A member may run for days."""
_KEEP_ALIVE_S = 5.0
MAX_BODY_BYTES = 64 * 1024
_EVENTS_PER_WRITE = 500
_SHUTDOWN_S = 0.2

Action = Callable[[bytes], Awaitable[tuple[int, msgspec.Struct]]]
"""A POST handler: takes the body, and returns a status and a document. Raises ValueError for a bad body."""

_RequestHandler = Callable[[web.Request], Awaitable[web.StreamResponse]]


class ObservableMember[EventT: msgspec.Struct](Protocol):
    """The interface that a member exposes on its admin port."""

    incarnation: str
    events: EventRing[EventT]
    actions: Mapping[str, Action]
    """The POST handlers by path."""
    proof: str | None
    """The value that a POST must carry in KEY_HEADER; None if none is required."""

    def status(self) -> msgspec.Struct:
        """Returns the document served at `/status`."""
        ...

    def not_ready(self) -> str | None:
        """Returns why this member is not ready, or None if it is."""
        ...

    async def metrics(self) -> bytes:
        """Returns the text served at `/metrics`, in Prometheus' format."""
        ...


class AdminServer[EventT: msgspec.Struct]:
    """The HTTP server of one member's admin port."""

    def __init__(self, member: ObservableMember[EventT]) -> None:
        self._member = member
        self._watchers = 0
        self._stopping = asyncio.Event()
        self._runner: web.AppRunner | None = None

    async def start(self, host: str, port: int) -> None:
        """Starts listening. Raises ListenError if the port cannot be opened."""
        app = web.Application(middlewares=[_json_error_middleware], client_max_size=MAX_BODY_BYTES)
        app.router.add_get("/healthz", self._handle_healthz)
        app.router.add_get("/readyz", self._handle_readyz)
        app.router.add_get("/status", self._handle_status)
        app.router.add_get("/events", self._handle_events)
        app.router.add_get("/metrics", self._handle_metrics)
        for path, action in self._member.actions.items():
            app.router.add_post(path, self._make_action_handler(action))
        self._runner = web.AppRunner(app, access_log=None, handle_signals=False, shutdown_timeout=_SHUTDOWN_S)
        await self._runner.setup()
        try:
            await web.TCPSite(self._runner, listen_host(host), port).start()
        except OSError as error:
            raise ListenError(
                f"cannot listen for the lab on {format_host_port(host, port)}: {error.strerror}"
            ) from error

    async def stop(self) -> None:
        """Ends the streams and closes the port."""
        self._stopping.set()
        if self._runner is not None:
            await self._runner.cleanup()

    async def _handle_healthz(self, _request: web.Request) -> web.Response:
        """Answers `ok` whenever the process can serve a request, ready or not."""
        return web.Response(text="ok\n")

    async def _handle_readyz(self, _request: web.Request) -> web.Response:
        """Answers `ok` if the member is ready, and otherwise 503 with the reason."""
        reason = self._member.not_ready()
        return web.Response(text="ok\n") if reason is None else web.Response(status=503, text=f"{reason}\n")

    async def _handle_status(self, _request: web.Request) -> web.Response:
        """Answers with the member's status as JSON."""
        return _json_response(self._member.status())

    async def _handle_metrics(self, _request: web.Request) -> web.Response:
        """Answers with the member's metrics in Prometheus's text format."""
        return web.Response(
            body=await self._member.metrics(),
            headers={"Content-Type": "text/plain; version=0.0.4; charset=utf-8"},
        )

    def _make_action_handler(self, action: Action) -> _RequestHandler:
        """Wraps an action in a handler that passes it the request's body and returns its result as JSON.

        The handler answers 403 if the member has a key that the request does not prove, and 400 for a
        ValueError.
        """

        async def act(request: web.Request) -> web.Response:
            proof = self._member.proof
            given_proof = request.headers.get(KEY_HEADER, "")
            if proof is not None and not hmac.compare_digest(
                proof.encode(), given_proof.encode("utf-8", "surrogateescape")
            ):
                raise web.HTTPForbidden(
                    text=f"{KEY_HEADER} does not prove the cluster's peer key; it has to be the hex digits of"
                    " HMAC-SHA256(key, 'admin ' + cluster)"
                )
            try:
                status, document = await action(await request.read())
            except ValueError as error:
                raise web.HTTPBadRequest(text=str(error)) from error
            return _json_response(document, status)

        return act

    async def _handle_events(self, request: web.Request) -> web.StreamResponse:
        """Streams the member's events as server-sent events, or answers 503 if too many streams are open."""
        after = self._parse_resume_id(request)
        if self._watchers >= MAX_WATCHERS:
            raise web.HTTPServiceUnavailable(text=f"{MAX_WATCHERS} streams are open; close one first")
        self._watchers += 1
        try:
            response = web.StreamResponse(
                headers={"Content-Type": "text/event-stream", "Cache-Control": "no-cache"}
            )
            response.headers[EXPIRED_HEADER] = str(self._member.events.expired_id)
            await response.prepare(request)
            with contextlib.suppress(ConnectionError):
                await self._stream(response, after)
            return response
        finally:
            self._watchers -= 1

    def _parse_resume_id(self, request: web.Request) -> int:
        """Returns the id of the last event that the client has, or 0 if its stream has to start over.

        That is so if the id is from another incarnation or does not exist yet. Raises HTTPBadRequest for a
        malformed id.
        """
        id_text = request.query.get("after") or request.headers.get("Last-Event-ID") or "0"
        if not (id_text.isascii() and id_text.isdigit() and len(id_text) < 20):
            raise web.HTTPBadRequest(
                text=f"after={id_text[:32]!r} is not an event id; give the last id seen, or 0"
            )
        after = int(id_text)
        incarnation = request.query.get("incarnation", self._member.incarnation)
        if incarnation != self._member.incarnation or after > self._member.events.last_id:
            return 0
        return after

    async def _stream(self, response: web.StreamResponse, after: int) -> None:
        """Sends the events with an id above `after` as server-sent events, until the server stops.

        Lets the events expire that it has delivered more than `KEEP_DELIVERED_S` ago.
        """
        events = self._member.events
        delivered_id = 0
        expires_at_s = time.monotonic()
        encode = msgspec.json.Encoder().encode
        stopping: asyncio.Future[Any] = asyncio.ensure_future(self._stopping.wait())
        try:
            with events.watch() as added:
                while not self._stopping.is_set():
                    added.clear()
                    batch = events.after(after, _EVENTS_PER_WRITE)
                    if batch:
                        after = batch[-1][0]
                        await response.write(
                            b"".join(
                                [
                                    b"id: %d\ndata: %b\n\n" % (event_id, encode(event))
                                    for event_id, event in batch
                                ]
                            )
                        )
                        continue
                    if time.monotonic() >= expires_at_s:
                        events.expire(delivered_id)
                        delivered_id = after
                        expires_at_s = time.monotonic() + KEEP_DELIVERED_S
                    await self._wait(added, stopping, response)
        finally:
            stopping.cancel()

    @staticmethod
    async def _wait(
        added: asyncio.Event, stopping: asyncio.Future[Any], response: web.StreamResponse
    ) -> None:
        """Waits for a new event or for shutdown. Writes a keep-alive comment if neither comes in time."""
        waiting: asyncio.Future[Any] = asyncio.ensure_future(added.wait())
        try:
            done, _ = await asyncio.wait(
                [waiting, stopping], timeout=_KEEP_ALIVE_S, return_when=asyncio.FIRST_COMPLETED
            )
        finally:
            waiting.cancel()
        if not done:
            await response.write(b": still here\n\n")


def _json_response(document: object, status: int = 200) -> web.Response:
    return web.Response(status=status, body=msgspec.json.encode(document), content_type="application/json")


@web.middleware
async def _json_error_middleware(request: web.Request, handler: _RequestHandler) -> web.StreamResponse:
    """Turns HTTP errors into JSON documents with a message, in place of aiohttp's error pages."""
    try:
        return await handler(request)
    except web.HTTPException as error:
        if error.status < 400:
            raise
        return _json_response({"error": error.text or error.reason}, error.status)
