"""Finds the times in which a load's requests do not show how a new user fares.

A request shows that only if it opens a connection to the load's Service itself. Connections to other hosts
do not count, nor do those that are opened outside a recorded request.
"""

import socket
import time
from collections.abc import Callable
from contextlib import suppress
from functools import wraps
from typing import Any, Final
from weakref import WeakKeyDictionary

import gevent

MERGE_GAP_NS: Final = 1_000_000_000
"""Spans that are closer than this become one."""
MAX_SPANS: Final = 1000
"""The limit on spans. Once it is reached, the last span grows."""
LOOKUP_EVERY_NS: Final = 1_000_000_000
REPORT_LAG_NS: Final = 5_000_000
"""A custom client reports a request just after its end, so its start is taken to be a little too late."""


class OldConnections:
    """Follows the connections and requests of one process. Times are values of `time.monotonic_ns()`."""

    def __init__(self, host: str, port: int) -> None:
        self._host, self._port = host, port
        self._addresses = {host}
        self._looked_up_ns = 0
        self._opened: WeakKeyDictionary[Any, int] = WeakKeyDictionary()
        """When each greenlet last connected to the Service."""
        self._failed: WeakKeyDictionary[Any, list[int]] = WeakKeyDictionary()
        """The span of each greenlet's failed attempts since its last request."""
        self._unreported: dict[int, list[int]] = {}
        """The same spans by their identity. They outlast their greenlets."""
        self._spans: list[list[int]] = []

    def install(self) -> None:
        """Patches Python's sockets to see new connections to the service's port, and schedules a name lookup.
        A client in C, such as gRPC's, counts as keeping its own.
        """
        connect: Callable[[Any, Any], None] = socket.socket.connect

        @wraps(connect)
        def watched(connection: Any, address: Any) -> None:
            if not isinstance(address, tuple) or address[1:2] != (self._port,):
                connect(connection, address)
                return
            try:
                connect(connection, address)
            except BaseException:
                self._note_failure()
                raise
            with suppress(OSError):  # The server may have hung up already.
                self._note_success(connection.getpeername()[0])

        socket.socket.connect = watched  # type: ignore[method-assign]
        self._look_up_soon()

    def record_request(self, greenlet: Any, begin_ns: int, end_ns: int, *, succeeded: bool) -> None:
        """Marks the end of this greenlet's request as a time that hides how a new user fares, if it succeeded
        on an old connection. Also marks the greenlet's failed attempts to connect from before the request.
        """
        if self._unreported and (failed := self._failed.pop(greenlet, None)):
            del self._unreported[id(failed)]
            if failed[0] < begin_ns:
                self._add(failed[0], min(failed[1], begin_ns))
        opened_ns = self._opened.pop(greenlet, 0) if self._opened else 0
        if succeeded and opened_ns < begin_ns:
            self._add(end_ns, end_ns)

    def spans(self, zero_ns: int) -> tuple[tuple[int, int], ...]:
        """Returns when requests succeeded without a new connection, or connections failed without a request.

        Each span is a first and a last time, relative to `zero_ns`.
        """
        spans = (*self._spans, *self._unreported.values())
        return tuple((first - zero_ns, last - zero_ns) for first, last in spans)

    def _add(self, first_ns: int, last_ns: int) -> None:
        """Adds a time span, merged into the latest span if the two are close or the list is full."""
        latest = self._spans[-1] if self._spans else None
        if latest is not None and (first_ns - latest[1] < MERGE_GAP_NS or len(self._spans) >= MAX_SPANS):
            latest[:] = min(latest[0], first_ns), max(latest[1], last_ns)
        else:
            self._spans.append([first_ns, last_ns])

    def _note_success(self, address: str) -> None:
        """Notes that this greenlet has connected to the Service. An unknown address causes a new lookup."""
        if address in self._addresses:
            self._opened[gevent.getcurrent()] = time.monotonic_ns()
        else:
            self._look_up_soon()  # It may be a new pod of a headless Service.

    def _note_failure(self) -> None:
        """Begins or extends this greenlet's span of failed attempts to connect."""
        now_ns = time.monotonic_ns()
        greenlet = gevent.getcurrent()
        if greenlet in self._failed:
            self._failed[greenlet][1] = now_ns
        elif len(self._unreported) < MAX_SPANS:
            span = self._failed[greenlet] = [now_ns, now_ns]
            self._unreported[id(span)] = span
        else:
            self._add(now_ns, now_ns)

    def _look_up_soon(self) -> None:
        """Resolves the Service's addresses in the background, so that no request waits for it."""
        if time.monotonic_ns() - self._looked_up_ns > LOOKUP_EVERY_NS:
            self._looked_up_ns = time.monotonic_ns()
            gevent.spawn(self._look_up)

    def _look_up(self) -> None:
        """Resolves the Service's host, and adds the results to the known addresses. Ignores a failure."""
        with suppress(OSError):
            infos = socket.getaddrinfo(self._host, self._port, type=socket.SOCK_STREAM)
            self._addresses.update(str(info[4][0]) for info in infos)
