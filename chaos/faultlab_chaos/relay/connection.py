"""Runs a session between two sockets, and ends them as the session or the peers demand."""

import asyncio
import errno
import socket
import sys
import traceback
from collections.abc import Callable
from typing import Any, Final

from faultlab_chaos.contract.http import RELAY_HOP_LIMIT
from faultlab_chaos.relay.endpoint import Endpoint
from faultlab_chaos.relay.link import MAX_HOLDBACK_S, Close, Link, Reset, Session, Timer
from faultlab_chaos.relay.opening import ProtocolDetector
from faultlab_chaos.relay.rules import Rules

MAX_BUFFERED_BYTES: Final = 256 * 1024 * 1024
"""The maximum that all connections may buffer together. A connection that needs more is reset."""
_MAX_LOGGED_ERRORS: Final = 10


class SharedState:
    """The state that all connections of a relay share."""

    def __init__(self, loop: asyncio.AbstractEventLoop, rules: Rules) -> None:
        self.loop = loop
        self.rules = rules
        self.open: set[Connection] = set()
        self.buffered = 0


class Connection(Link):
    """Connects a caller's socket to a new socket to the server, and runs a `Session` between the two."""

    def __init__(self, shared: SharedState, accepted: socket.socket, address: str, destination: Any) -> None:
        """Raises OSError if the relay lacks the descriptors or ports to connect to `destination`."""
        super().__init__(shared.rules, address)
        self._shared = shared
        self._loop = shared.loop
        self._destination = destination
        self._caller_end = Endpoint(self._loop, accepted, self.caller, self.step)
        self._server_end = self._connect()
        self._session: Session | None = ProtocolDetector(self)
        """None once the session has asked for the end."""
        self._reset_by: float | None = None
        self._buffered = 0
        self._last_event = self.now()
        shared.open.add(self)

    def now(self) -> float:
        """Returns the event loop's monotonic time in seconds."""
        return self._loop.time()

    def call_at(self, when: float, callback: Callable[[], None]) -> Timer:
        """Schedules `callback` for the loop time `when`, followed by a step of the connection."""
        return self._loop.call_at(when, self._on_timer, callback)

    def reconnect(self) -> None:
        """Replaces the socket to the server and drops its unread bytes. Raises Reset if that fails."""
        try:
            replacement = self._connect()
        except OSError:
            self.rules.counts.refused_connections += 1
            raise Reset from None
        self._server_end.close()
        self._server_end = replacement
        self.server.inbox = b""
        self.server.ended = False

    def step(self) -> None:
        """Lets the session process new data or timers, sends its output, and then closes the connection or
        waits for more. Does nothing once the connection is closed. An unexpected error is logged and resets
        the connection.
        """
        if self not in self._shared.open:
            return
        try:
            self._last_event = self.now()
            self._advance()
            self._close_or_watch()
        except Exception as error:
            self.abort()
            self._log_error(error)

    def close_if_idle(self, quiet_s: float) -> None:
        """Closes the connection if it is idle and has had no event for `quiet_s`.

        A caller that has just used the connection may already be sending its next request.
        """
        if self.now() - self._last_event >= quiet_s and self.is_idle():
            self._end_session()
            self._caller_end.flush()
            self._release(with_reset=False)

    def is_idle(self) -> bool:
        """Returns whether closing the connection would interrupt nothing."""
        if self.caller.outbox or self._reset_by is not None:
            return False
        return self._session is None or self._session.is_idle()

    def abort(self) -> None:
        """Closes both sockets at once, and sends the caller a TCP reset."""
        self._release(with_reset=True)

    def _connect(self) -> Endpoint:
        """Begins a non-blocking connection to the server, marked by the relay's hop limit.

        A refusal is stored in the endpoint; other failures raise OSError.
        """
        server_socket = socket.socket(self._caller_end.socket.family)
        endpoint = Endpoint(self._loop, server_socket, self.server, self.step)
        server_socket.setsockopt(socket.IPPROTO_IP, socket.IP_TTL, RELAY_HOP_LIMIT)
        if server_socket.family == socket.AF_INET6:
            server_socket.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_UNICAST_HOPS, RELAY_HOP_LIMIT)
        # A refusal shows at the first read or write, like a reset.
        if (code := server_socket.connect_ex(self._destination)) not in (0, errno.EINPROGRESS):
            if code != errno.ECONNREFUSED:
                server_socket.close()
                raise OSError(code, errno.errorcode[code])
            endpoint.error = code
        return endpoint

    def _on_timer(self, callback: Callable[[], None]) -> None:
        """Runs a timer's callback, and then steps the connection."""
        callback()
        self.step()

    def _advance(self) -> None:
        """Steps the session and sends its output, for as long as sending makes room for more.

        Switches to the successor that a session returns, and begins the close or reset that it raises.
        Without a session, drops all input.
        """
        while True:
            if self._session is None:
                self.caller.inbox = self.server.inbox = b""
            else:
                try:
                    if successor := self._session.step():
                        self._session.close()
                        self._session = successor
                        continue
                except Close:
                    self._end_session()
                    self.caller.finished = self.server.finished = True
                    continue
                except Reset:
                    self._begin_reset()
            if not self._server_end.flush() | self._caller_end.flush():
                return

    def _close_or_watch(self) -> None:
        """Resets or closes the connection if that is due, and otherwise waits for the next socket events.

        Also resets the connection if its buffers grow while the relay holds more than `MAX_BUFFERED_BYTES`.
        """
        caller = self._caller_end
        server = self._server_end
        if caller.error and not (self._session is not None and self._session.has_delayed_request()):
            self._begin_reset()
        # A server that has closed rejects further bytes with a reset, and the caller must learn of that.
        if server.error and caller.shut_down and self._session is not None:
            self._begin_reset()
        if self._reset_by is not None:
            if self.now() >= self._reset_by or not caller.has_unsent():
                self.abort()
                return
            self._loop.call_later(0.01, self.step)
            caller.pause()
            server.pause()
            return
        if caller.shut_down and self.caller.ended and (server.shut_down or self._session is None):
            self._release(with_reset=False)
            return
        buffered = len(self.caller.inbox) + len(self.caller.outbox)
        buffered += len(self.server.inbox) + len(self.server.outbox)
        if self._session is not None:
            buffered += self._session.buffered
        growth = buffered - self._buffered
        self._buffered = buffered
        self._shared.buffered += growth
        if growth > 0 and self._shared.buffered > MAX_BUFFERED_BYTES:
            self.rules.counts.refused_connections += 1
            self.abort()
            return
        caller.watch()
        server.watch()

    def _begin_reset(self) -> None:
        """Ends the session and schedules a reset, waiting briefly because a reset discards unsent bytes."""
        self._end_session()
        if self._reset_by is None:
            self._reset_by = self.now() + MAX_HOLDBACK_S

    def _end_session(self) -> None:
        """Closes and forgets the current session, if there is one. The sockets stay open."""
        session = self._session
        self._session = None
        if session is not None:
            session.close()

    def _release(self, *, with_reset: bool) -> None:
        """Closes both sockets, ends the session and frees the buffers, unless that has been done already.

        Counts the connection as unreachable if the server refused it.
        """
        if self not in self._shared.open:
            return
        self._shared.open.remove(self)
        self._shared.buffered -= self._buffered
        if self._server_end.error == errno.ECONNREFUSED:
            self.rules.counts.unreachable_connections += 1
        self._caller_end.close(with_reset=with_reset)
        self._server_end.close(with_reset=with_reset)
        self._end_session()
        self.caller.inbox = self.server.inbox = b""
        self.caller.outbox.clear()
        self.server.outbox.clear()

    def _log_error(self, error: Exception) -> None:
        """Counts and logs an error, without its message, which might quote a body or a header."""
        self.rules.counts.errors += 1
        if self.rules.counts.errors <= _MAX_LOGGED_ERRORS:
            stack_trace = "".join(traceback.format_tb(error.__traceback__))
            print(f"HTTP relay: {type(error).__name__} ended a connection\n{stack_trace}", file=sys.stderr)
