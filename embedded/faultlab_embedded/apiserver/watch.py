"""Watch requests: a stream of events, with one JSON document per line."""

import asyncio
from collections.abc import Callable

import msgspec
from aiohttp import web

from faultlab_embedded.apiserver.formats import JSON, Object, add_warnings
from faultlab_embedded.apiserver.streams import LIVENESS_CHECK_S, is_disconnected, send
from faultlab_embedded.apiserver.target import Target, parse_flag, parse_resource_version, parse_selection
from faultlab_embedded.store.errors import ApiError, FieldError, Invalid, Unclassified
from faultlab_embedded.store.log import Record
from faultlab_embedded.store.registry import Registry, Watcher

INITIAL_EVENTS_END = "k8s.io/initial-events-end"

Encode = Callable[[Record], bytes]


class WatchStream:
    """One client's watch. It buffers nothing, but reads the log from its position (see `store.log`)."""

    def __init__(
        self, registry: Registry, target: Target, request: web.Request, encode: Encode, bookmark_s: float
    ) -> None:
        query = request.query
        self._registry = registry
        self._target = target
        self._request = request
        self._encode = encode
        self._bookmark_s = bookmark_s
        self._allows_bookmarks = parse_flag(query, "allowWatchBookmarks")
        self._initial_events = _parse_send_initial_events(request)
        try:
            self._since = parse_resource_version(query) or 0
        except ValueError as error:
            raise Unclassified(str(error)) from None
        self._selection = parse_selection(target, query)
        self._stopped = False
        self._idle_timeout: asyncio.Timeout | None = None

    async def run(self, timeout_s: float) -> web.StreamResponse:
        """Streams events until the timeout, or until the client disconnects or falls too far behind.

        A client that falls behind gets a 410 error as its last event.
        """
        response = web.StreamResponse()
        response.content_type = JSON
        response.headers["Cache-Control"] = "no-cache, private"
        if self._target.resource.warning:
            add_warnings(response, [self._target.resource.warning])
        initial = self._build_initial_events()
        try:
            since = self._registry.version if initial is not None else self._since
            watcher = self._registry.follow(self._storage_key, since, self._selection)
        except ApiError as error:
            await response.prepare(self._request)
            await self._send(response, [_encode_event(b"ERROR", msgspec.json.encode(error.to_status()))])
            return response
        try:
            await response.prepare(self._request)
            if initial is not None:
                await self._send(response, initial)
            await self._follow(response, watcher, timeout_s)
        except ConnectionError, TimeoutError:
            pass  # the client has disconnected, or stopped reading
        finally:
            watcher.close()
        return response

    @property
    def _storage_key(self) -> str:
        """The key under which the registry stores the watched resource, which may be another resource's."""
        return self._target.resource.stored_as or self._target.resource.key

    def _build_initial_events(self) -> list[bytes] | None:
        """Returns the events that replay the current state, or None if the watch resumes from a version.

        The list is empty if the client declined initial events.
        """
        if self._since and not self._initial_events:
            return None
        if self._initial_events is False:
            return []
        records = self._registry.iter_records(self._storage_key, self._selection)
        events = [_encode_event(b"ADDED", self._encode(record)) for record in records]
        if self._initial_events and self._allows_bookmarks:
            events.append(self._encode_bookmark(self._registry.version, initial_end=True))
        return events

    def stop(self) -> None:
        """Ends the stream for a server shutdown, as a timeout would. An idle stream ends immediately."""
        self._stopped = True
        if self._idle_timeout is not None:
            self._idle_timeout.reschedule(asyncio.get_running_loop().time())

    async def _follow(self, response: web.StreamResponse, watcher: Watcher, timeout_s: float) -> None:
        """Streams changes and bookmarks until the timeout, an error, a stop or the client's disconnect."""
        loop = asyncio.get_running_loop()
        end = loop.time() + timeout_s
        next_bookmark = loop.time() + self._bookmark_s
        while (now := loop.time()) < end and not self._stopped:
            try:
                async with asyncio.timeout_at(
                    min(end, next_bookmark, now + LIVENESS_CHECK_S)
                ) as self._idle_timeout:
                    changes = await watcher.next()
            except TimeoutError:
                if is_disconnected(self._request):
                    return
                if self._allows_bookmarks and loop.time() >= min(next_bookmark, end):
                    await self._send(response, [self._encode_bookmark(self._registry.version)])
                    next_bookmark = loop.time() + self._bookmark_s
                elif not self._allows_bookmarks:
                    next_bookmark = loop.time() + self._bookmark_s
                continue
            except ApiError as error:
                await self._send(response, [_encode_event(b"ERROR", msgspec.json.encode(error.to_status()))])
                return
            finally:
                self._idle_timeout = None
            await self._send(
                response, [_encode_event(kind.encode(), self._encode(record)) for kind, record in changes]
            )
            next_bookmark = loop.time() + self._bookmark_s

    @staticmethod
    async def _send(response: web.StreamResponse, events: list[bytes]) -> None:
        """Sends the encoded events in one write, or nothing if there are none."""
        if events:
            await send(response, b"".join(events))

    def _encode_bookmark(self, version: int, *, initial_end: bool = False) -> bytes:
        """Returns a BOOKMARK event at the version. `initial_end` marks the end of the initial events."""
        meta: Object = {"resourceVersion": str(version)}
        if initial_end:
            meta["annotations"] = {INITIAL_EVENTS_END: "true"}
        resource = self._target.resource
        obj = {
            "kind": resource.kind,
            "apiVersion": resource.api_version(self._target.version),
            "metadata": meta,
        }
        return _encode_event(b"BOOKMARK", msgspec.json.encode(obj))


def _parse_send_initial_events(request: web.Request) -> bool | None:
    """Parses sendInitialEvents; None if absent. Raises Invalid if it breaks the rules of KEP-3157."""
    query = request.query
    if "sendInitialEvents" not in query:
        if "resourceVersionMatch" in query:
            detail = "resourceVersionMatch is forbidden for watch unless sendInitialEvents is provided"
            raise _make_options_error(FieldError.forbidden("resourceVersionMatch", detail))
        return None
    match = query.get("resourceVersionMatch", "")
    if match != "NotOlderThan":
        detail = "sendInitialEvents requires setting resourceVersionMatch to NotOlderThan"
        errors = [FieldError.forbidden("resourceVersionMatch", detail)]
        if match:
            errors.append(FieldError.not_supported("resourceVersionMatch", match, ["NotOlderThan"]))
        raise _make_options_error(*errors)
    return parse_flag(query, "sendInitialEvents")


def _make_options_error(*errors: FieldError) -> Invalid:
    """Returns the Invalid error that reports the field errors as errors of a request's ListOptions."""
    return Invalid.of("ListOptions", "meta.k8s.io", "", errors)


def _encode_event(kind: bytes, obj: bytes) -> bytes:
    """Returns one line of a watch stream, given the event's type and the object's JSON."""
    return b'{"type":"' + kind + b'","object":' + obj + b"}\n"
