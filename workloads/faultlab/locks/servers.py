"""Sends each command to several Redis servers in parallel, so that a slow or dead one delays nothing.

Uses plain sockets instead of a client library, to connect concurrently under one deadline and to skip
abandoned replies when they arrive. That is safe because a server replies in order.
"""

import errno
import os
import select
import socket
import struct
import time
from collections.abc import Sequence
from types import TracebackType
from typing import Any, Final, Self

import hiredis

from faultlab.contract.addresses import format_host_port

_INCOMPLETE_REPLY: Final = object()
_RECEIVE_BYTES: Final = 4096
_MAX_UNREAD_REPLIES: Final = 8
"""Abandoned replies are read in batches of this size."""
IDLE_S: Final = 0.01
"""A connection used this recently is assumed to be open; if it is not, one attempt fails."""


class NoAnswer(Exception):
    """The server did not reply, so the outcome is unknown."""


class Refused(Exception):
    """The server replied with an error and did not execute the command."""


class Servers:
    """Connections to several Redis servers, opened on demand. No command is sent twice."""

    def __init__(
        self,
        addresses: Sequence[tuple[str, int]],
        timeout_s: float,
        user: str | None = None,
        password: str | None = None,
        greeting: Sequence[str] = (),
        databases: Sequence[int] = (),
    ) -> None:
        """`timeout_s` covers one command to all servers. `greeting` is sent first on each new connection, and
        `greetings` holds the replies. `databases` has one number per address."""
        self._timeout_s = timeout_s
        self._last_sent_at = 0.0
        login = () if password is None else ("AUTH", *([user] if user else []), password)
        self._poll = select.poll()
        self.names = [format_host_port(*address) for address in addresses]
        self._connections: list[_ServerConnection] = []
        for address, database in zip(addresses, databases or [0] * len(addresses), strict=True):
            select_database = ("SELECT", str(database)) if database else ()
            setup = [command for command in (login, select_database) if command]
            self._connections.append(
                _ServerConnection(address, timeout_s, setup, tuple(greeting), self._poll)
            )

    def __len__(self) -> int:
        return len(self._connections)

    @property
    def greetings(self) -> list[Any]:
        """Returns each server's reply to the greeting; None before it is connected."""
        return [connection.greeting_reply for connection in self._connections]

    def send(self, *command: str | int, quorum: int = 0) -> list[Any]:
        """Sends a command to all servers, and returns their replies in the servers' order.

        An error reply is returned as `Refused`, and a reply that did not come in time as `NoAnswer`.

        With `quorum`, it returns once that many servers have succeeded, or once that many have replied and
        success is out of reach. Servers that have yet to reply then have NOT_AWAITED.
        """
        packed = hiredis.pack_command(command)
        now = time.monotonic()
        if now - self._last_sent_at > IDLE_S:
            for connection in self._wait_for_ready(0.0):  # late replies and closed connections
                connection.handle_ready()
        self._last_sent_at = now
        pending = successes = replied = 0
        for connection in self._connections:
            connection.send_command(packed, now)
            pending += connection.pending_replies > 0
        # The first servers have probably replied by now. A single server gets a blocking read.
        ready = [connection for connection in self._connections if connection.connected]
        flags = 0 if len(ready) == len(self._connections) == 1 else socket.MSG_DONTWAIT
        while True:
            for connection in ready:
                was_due = connection.pending_replies
                connection.handle_ready(flags)
                if was_due and not connection.pending_replies:
                    pending -= 1
                    successes += is_success(connection.reply)
                    replied += not isinstance(connection.reply, Exception)
                    if quorum and successes == quorum:
                        break
            # With a quorum, stop when it has succeeded, or when the pending replies cannot make it succeed.
            if not pending or (0 < quorum <= replied and not quorum - pending <= successes < quorum):
                break
            left_s = now + self._timeout_s - time.monotonic()
            if left_s <= 0:
                self._time_out_pending()
                break
            ready = self._wait_for_ready(left_s)
        return [
            NOT_AWAITED if connection.pending_replies else connection.reply
            for connection in self._connections
        ]

    def close(self) -> None:
        for connection in self._connections:
            connection.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def _wait_for_ready(self, wait_s: float) -> list[_ServerConnection]:
        """Waits up to `wait_s` until a connection is ready, and returns all that are; an empty list if none
        is.
        """
        ready = dict(self._poll.poll(wait_s * 1000))
        return [connection for connection in self._connections if connection.fd in ready]

    def _time_out_pending(self) -> None:
        """Fails each connection that still waits for a reply, with a timeout as the reason."""
        for connection in self._connections:
            if connection.pending_replies:
                connection.fail(f"no answer within {self._timeout_s:g} s")


def is_success(reply: Any) -> bool:
    """Returns whether a reply says that the command succeeded: OK, or a number above 0."""
    return reply == b"OK" or (isinstance(reply, int) and reply > 0)


NOT_AWAITED: Final = NoAnswer("was not waited for")


class _ServerConnection:
    """The connection to one server."""

    def __init__(
        self,
        address: tuple[str, int],
        timeout_s: float,
        setup: Sequence[tuple[str, ...]],
        greeting: tuple[str, ...],
        poll: select.poll,
    ) -> None:
        self.fd = -1
        """The descriptor of the socket; -1 while there is none."""
        self.pending_replies = 0
        """The number of outstanding replies; the last belongs to the current command."""
        self.reply: Any = None
        self.greeting_reply: Any = None
        self._address = address
        self._timeout_s = timeout_s
        self._socket_timeout = struct.pack("ll", int(timeout_s), int(timeout_s % 1 * 1e6) or 1)
        self._opening_commands = [hiredis.pack_command(command) for command in (*setup, greeting) if command]
        self._setup_commands = len(setup)
        self._has_greeting = bool(greeting)
        self._poll = poll
        self._socket: socket.socket | None = None
        self._untried_addresses: list[Any] = []
        self._unsent: list[bytes] | None = None
        """The data to send once the connection is established."""
        self._replies_received = 0
        self._waiting_since = 0.0

    def send_command(self, packed: bytes, now: float) -> None:
        """Clears `reply`, and sends the command now or once connected, opening the connection if needed.

        First drops a connection whose earlier replies are overdue.
        """
        self.reply = None
        if not self.pending_replies:
            self._waiting_since = now
        elif self.pending_replies >= _MAX_UNREAD_REPLIES or now - self._waiting_since > self._timeout_s:
            if self.connected:
                self.handle_ready()  # it may have answered long ago
            if self.pending_replies and now - self._waiting_since > self._timeout_s:
                self.close()
        if self._socket is None:
            self._waiting_since = now
            self._open()
            if self._socket is None:
                return
        self.pending_replies += 1
        if self._unsent is not None:
            self._unsent.append(packed)
        else:
            self._send(packed)

    @property
    def connected(self) -> bool:
        """Whether the socket has finished connecting."""
        return self._socket is not None and self._unsent is None

    def handle_ready(self, flags: int = socket.MSG_DONTWAIT) -> None:
        """Handles a ready socket: once it has connected, sends the queued commands, and later reads and
        handles replies. An error fails the connection or, while connecting, tries the next address. Blocks if
        `flags` is 0.
        """
        assert self._socket is not None
        if self._unsent is not None:
            problem = self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
            if problem:
                self._connect_next(os.strerror(problem))
            else:
                unsent = b"".join(self._unsent)
                self._unsent = None
                self._poll.modify(self.fd, select.POLLIN)
                self._socket.setblocking(True)
                self._send(unsent)
            return
        try:
            received = self._socket.recv(_RECEIVE_BYTES, flags)
        except BlockingIOError:
            return
        except OSError as error:
            self.fail(error.strerror or str(error))
            return
        if not received:
            self.fail("it closed the connection")
            return
        self._waiting_since = time.monotonic()
        self._reader.feed(received)
        try:
            while self.connected and (reply := self._reader.gets()) is not _INCOMPLETE_REPLY:
                self._handle_reply(reply)
        except hiredis.ProtocolError as error:
            self.fail(str(error))

    def fail(self, reason: str) -> None:
        """Drops the connection, since its late replies could be mistaken for newer ones."""
        if self.pending_replies:
            self.reply = NoAnswer(f"{format_host_port(*self._address)}: {reason}")
        self.close()

    def close(self) -> None:
        """Closes the socket, and forgets the unsent commands and pending replies."""
        self.pending_replies = 0
        self._unsent = None
        if self._socket is not None:
            self._poll.unregister(self.fd)
            self._socket.close()
            self._socket = None
            self.fd = -1

    def _handle_reply(self, reply: Any) -> None:
        """Keeps the reply to the greeting or to the latest command. A refused setup closes the connection."""
        self.pending_replies -= 1
        reply_index = self._replies_received
        self._replies_received = self._replies_received + 1
        if reply_index < len(self._opening_commands):
            if reply_index < self._setup_commands and isinstance(reply, Refused):
                self.close()
                self.reply = reply
            elif self._has_greeting and reply_index == len(self._opening_commands) - 1:
                self.greeting_reply = reply
        elif not self.pending_replies:
            self.reply = reply

    def _open(self) -> None:
        """Resolves the host, queues the opening commands and begins to connect.

        A failed lookup sets `reply`.
        """
        try:
            self._untried_addresses = socket.getaddrinfo(*self._address, type=socket.SOCK_STREAM)
        except OSError as error:
            self.reply = NoAnswer(f"{self._address[0]}: {error.strerror}")
            return
        self.greeting_reply = None
        self._replies_received = 0
        self.pending_replies = len(self._opening_commands)
        self._unsent = list(self._opening_commands)
        self._connect_next("it has no address")

    def _connect_next(self, reason: str) -> None:
        """Closes any current socket, and starts to connect to the next address that the server's name
        resolves to. If none is left, fails with the last error, or with `reason`.
        """
        if self._socket is not None:
            self._poll.unregister(self.fd)
            self._socket.close()
            self._socket = None
        while self._untried_addresses:
            family, kind, protocol, _, address = self._untried_addresses.pop(0)
            self._socket = socket.socket(family, kind, protocol)
            self._socket.setblocking(False)
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, self._socket_timeout)
            self._reader = hiredis.Reader(replyError=Refused, notEnoughData=_INCOMPLETE_REPLY)
            problem = self._socket.connect_ex(address)
            if problem in (0, errno.EINPROGRESS):
                self.fd = self._socket.fileno()
                self._poll.register(self.fd, select.POLLOUT)
                return
            self._socket.close()
            self._socket = None
            reason = os.strerror(problem)
        self.pending_replies = max(self.pending_replies, 1)
        self.fail(reason)

    def _send(self, packed: bytes) -> None:
        """Sends without blocking, and fails the connection unless all bytes are accepted at once."""
        assert self._socket is not None
        try:
            if self._socket.send(packed, socket.MSG_DONTWAIT) < len(packed):
                self.fail("it has stopped reading")
        except OSError as error:
            self.fail(error.strerror or str(error))
