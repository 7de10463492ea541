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

from faultlab.contract.addresses import host_port

_NOTHING: Final = object()
_RECEIVED: Final = 4096
_BEHIND: Final = 8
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
        self._asked_at = 0.0
        login = () if password is None else ("AUTH", *([user] if user else []), password)
        self._poll = select.poll()
        self.names = [host_port(*address) for address in addresses]
        self._lines: list[_Line] = []
        for address, database in zip(addresses, databases or [0] * len(addresses), strict=True):
            select_database = ("SELECT", str(database)) if database else ()
            setup = [command for command in (login, select_database) if command]
            self._lines.append(_Line(address, timeout_s, setup, tuple(greeting), self._poll))

    def __len__(self) -> int:
        return len(self._lines)

    @property
    def greetings(self) -> list[Any]:
        """Returns each server's reply to the greeting; None before it is connected."""
        return [connection.greeted for connection in self._lines]

    def ask(self, *command: str | int, quorum: int = 0) -> list[Any]:
        """Sends a command to all servers, and returns their replies in the servers' order.

        An error reply is returned as `Refused`, and a reply that did not come in time as `NoAnswer`.

        With `quorum`, it returns once that many servers have succeeded, or once that many have replied and
        success is out of reach. Servers that have yet to reply then have NOT_AWAITED.
        """
        packed = hiredis.pack_command(command)
        now = time.monotonic()
        if now - self._asked_at > IDLE_S:
            for connection in self._with_news(0.0):  # late replies and closed connections
                connection.go_on()
        self._asked_at = now
        pending = successes = replied = 0
        for connection in self._lines:
            connection.ask(packed, now)
            pending += connection.due > 0
        # The first servers have probably replied by now. A single server gets a blocking read.
        ready = [connection for connection in self._lines if connection.connected]
        flags = 0 if len(ready) == len(self._lines) == 1 else socket.MSG_DONTWAIT
        while True:
            for connection in ready:
                was_due = connection.due
                connection.go_on(flags)
                if was_due and not connection.due:
                    pending -= 1
                    successes += agrees(connection.answer)
                    replied += not isinstance(connection.answer, Exception)
                    if quorum and successes == quorum:
                        break
            # With a quorum, stop when it has succeeded, or when the pending replies cannot make it succeed.
            if not pending or (0 < quorum <= replied and not quorum - pending <= successes < quorum):
                break
            left_s = now + self._timeout_s - time.monotonic()
            if left_s <= 0:
                self._give_up()
                break
            ready = self._with_news(left_s)
        return [NOT_AWAITED if connection.due else connection.answer for connection in self._lines]

    def close(self) -> None:
        for connection in self._lines:
            connection.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.close()

    def _with_news(self, wait_s: float) -> list["_Line"]:
        """Waits until a connection is ready, and returns all that are."""
        ready = dict(self._poll.poll(wait_s * 1000))
        return [connection for connection in self._lines if connection.number in ready]

    def _give_up(self) -> None:
        for connection in self._lines:
            if connection.due:
                connection.lose(f"no answer within {self._timeout_s:g} s")


def agrees(answer: Any) -> bool:
    """Returns whether a reply says that the command succeeded: OK, or a number above 0."""
    return answer == b"OK" or (isinstance(answer, int) and answer > 0)


NOT_AWAITED: Final = NoAnswer("was not waited for")


class _Line:
    """The connection to one server."""

    def __init__(
        self,
        address: tuple[str, int],
        timeout_s: float,
        setup: Sequence[tuple[str, ...]],
        greeting: tuple[str, ...],
        poll: "select.poll",
    ) -> None:
        self.number = -1
        """The descriptor of the socket; -1 while there is none."""
        self.due = 0
        """The number of outstanding replies; the last belongs to the current command."""
        self.answer: Any = None
        self.greeted: Any = None
        self._address = address
        self._timeout_s = timeout_s
        self._socket_timeout = struct.pack("ll", int(timeout_s), int(timeout_s % 1 * 1e6) or 1)
        self._opening = [hiredis.pack_command(command) for command in (*setup, greeting) if command]
        self._setup_commands, self._has_greeting = len(setup), bool(greeting)
        self._poll = poll
        self._socket: socket.socket | None = None
        self._others: list[Any] = []
        self._unsent: list[bytes] | None = None
        """The data to send once the connection is established."""
        self._opened = 0
        self._since = 0.0

    def ask(self, packed: bytes, now: float) -> None:
        """Sends the command now, or once connected."""
        self.answer = None
        if not self.due:
            self._since = now
        elif self.due >= _BEHIND or now - self._since > self._timeout_s:
            if self.connected:
                self.go_on()  # it may have answered long ago
            if self.due and now - self._since > self._timeout_s:
                self.close()
        if self._socket is None:
            self._since = now
            self._open()
            if self._socket is None:
                return
        self.due += 1
        if self._unsent is not None:
            self._unsent.append(packed)
        else:
            self._send(packed)

    @property
    def connected(self) -> bool:
        return self._socket is not None and self._unsent is None

    def go_on(self, flags: int = socket.MSG_DONTWAIT) -> None:
        """Handles a socket that has connected, become readable or closed. Blocks if `flags` is 0."""
        assert self._socket is not None
        if self._unsent is not None:
            problem = self._socket.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
            if problem:
                self._connect_next(os.strerror(problem))
            else:
                unsent, self._unsent = b"".join(self._unsent), None
                self._poll.modify(self.number, select.POLLIN)
                self._socket.setblocking(True)
                self._send(unsent)
            return
        try:
            received = self._socket.recv(_RECEIVED, flags)
        except BlockingIOError:
            return
        except OSError as error:
            self.lose(error.strerror or str(error))
            return
        if not received:
            self.lose("it closed the connection")
            return
        self._since = time.monotonic()
        self._reader.feed(received)
        try:
            while self.connected and (reply := self._reader.gets()) is not _NOTHING:
                self._take(reply)
        except hiredis.ProtocolError as error:
            self.lose(str(error))

    def lose(self, why: str) -> None:
        """Drops the connection, since its late replies could be mistaken for newer ones."""
        if self.due:
            self.answer = NoAnswer(f"{host_port(*self._address)}: {why}")
        self.close()

    def close(self) -> None:
        self.due, self._unsent = 0, None
        if self._socket is not None:
            self._poll.unregister(self.number)
            self._socket.close()
            self._socket, self.number = None, -1

    def _take(self, answer: Any) -> None:
        self.due -= 1
        reply_index, self._opened = self._opened, self._opened + 1
        if reply_index < len(self._opening):
            if reply_index < self._setup_commands and isinstance(answer, Refused):
                self.close()
                self.answer = answer
            elif self._has_greeting and reply_index == len(self._opening) - 1:
                self.greeted = answer
        elif not self.due:
            self.answer = answer

    def _open(self) -> None:
        try:
            self._others = socket.getaddrinfo(*self._address, type=socket.SOCK_STREAM)
        except OSError as error:
            self.answer = NoAnswer(f"{self._address[0]}: {error.strerror}")
            return
        self.greeted = None
        self._opened, self.due = 0, len(self._opening)
        self._unsent = list(self._opening)
        self._connect_next("it has no address")

    def _connect_next(self, why: str) -> None:
        """Connects to the next address that the server's name resolves to.

        If none is left, fails with `reason`.
        """
        if self._socket is not None:
            self._poll.unregister(self.number)
            self._socket.close()
            self._socket = None
        while self._others:
            family, kind, protocol, _, address = self._others.pop(0)
            self._socket = socket.socket(family, kind, protocol)
            self._socket.setblocking(False)
            self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            self._socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVTIMEO, self._socket_timeout)
            self._reader = hiredis.Reader(replyError=Refused, notEnoughData=_NOTHING)
            problem = self._socket.connect_ex(address)
            if problem in (0, errno.EINPROGRESS):
                self.number = self._socket.fileno()
                self._poll.register(self.number, select.POLLOUT)
                return
            self._socket.close()
            self._socket, why = None, os.strerror(problem)
        self.due = max(self.due, 1)
        self.lose(why)

    def _send(self, packed: bytes) -> None:
        assert self._socket is not None
        try:
            if self._socket.send(packed, socket.MSG_DONTWAIT) < len(packed):
                self.lose("it has stopped reading")
        except OSError as error:
            self.lose(error.strerror or str(error))
