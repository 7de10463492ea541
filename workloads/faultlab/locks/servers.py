"""Sends each command to several Redis servers through redis-py, so that a slow or dead one delays nothing.

The caller's thread writes to all servers, and then reads their replies against one deadline. A thread for
each server would be simpler, but with many clients in a process those threads reach the servers so far apart
that every attempt splits the votes. Only connecting, which blocks in redis-py, has a thread.
"""

import threading
import time
from collections.abc import Sequence
from typing import Any, Final, Self

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from faultlab.contract.addresses import format_host_port

POLL_S: Final = 0.005
"""How long to wait for one server before checking whether the others have replied."""
IDLE_S: Final = 1.0
"""A connection used this recently is assumed to be open; if it is not, one command to that server fails.
Checking before each of a waiting client's attempts would make them much more expensive."""
_READ_BUFFER_BYTES: Final = 4096
"""Smaller than redis-py's default, since a process may have thousands of connections."""


class NoAnswer(Exception):
    """The server did not reply, so the outcome is unknown."""


class Refused(Exception):
    """The server replied with an error and did not execute the command."""


NOT_AWAITED: Final = NoAnswer("was not waited for")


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
        self.names = [format_host_port(*address) for address in addresses]
        self._timeout_s = timeout_s
        self._servers = [
            _Server(address, timeout_s, greeting, username=user, password=password, db=database)
            for address, database in zip(addresses, databases or [0] * len(addresses), strict=True)
        ]

    def __len__(self) -> int:
        return len(self._servers)

    @property
    def greetings(self) -> list[Any]:
        """Returns each server's reply to the greeting; None before it is connected."""
        return [server.greeting_reply for server in self._servers]

    def send(self, *command: str | int, quorum: int = 0) -> list[Any]:
        """Sends a command to all servers, and returns their replies in the servers' order.

        An error reply is returned as `Refused`, and a reply that did not come in time as `NoAnswer`.

        With `quorum`, it returns once that many servers have succeeded, or once that many have replied and
        success is out of reach. Servers that have yet to reply then have NOT_AWAITED.
        """
        packed = self._servers[0].connection.pack_command(*command)
        for server in self._servers:
            server.drop_if_stale()
        deadline = time.monotonic() + self._timeout_s
        for server in self._servers:
            server.send(packed)
        while pending := [server for server in self._servers if server.reply is NOT_AWAITED]:
            left_s = deadline - time.monotonic()
            # A server that still owes earlier replies is the least likely to send the next one.
            pending.sort(key=lambda server: server.unanswered)
            wait_s = max(0.0, left_s if len(pending) == 1 else min(left_s, POLL_S))
            # Read all that have come, even beyond a quorum: Redlock sends no release if all have refused.
            for server in pending:
                server.receive(wait_s)
                wait_s = 0.0
            replies = [server.reply for server in self._servers]
            if quorum and _is_decided(replies, quorum):
                return replies
            if left_s <= 0:
                for server in pending:
                    server.time_out()
        return [server.reply for server in self._servers]

    def close(self) -> None:
        for server in self._servers:
            server.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_error: object) -> None:
        self.close()


def is_success(reply: Any) -> bool:
    """Returns whether a reply says that the command succeeded: OK, or a number above 0."""
    return reply == b"OK" or (isinstance(reply, int) and reply > 0)


def _is_decided(replies: list[Any], quorum: int) -> bool:
    """Returns whether a quorum has succeeded, or has replied while the remaining servers cannot help."""
    if sum(not isinstance(reply, Exception) for reply in replies) < quorum:
        return False
    successes = sum(map(is_success, replies))
    return successes >= quorum or successes + replies.count(NOT_AWAITED) < quorum


class _Server:
    """One server's connection. Commands are pipelined: the server replies in order, so replies that nobody
    waited for are skipped, and a release never overtakes its acquisition."""

    def __init__(
        self, address: tuple[str, int], timeout_s: float, greeting: Sequence[str], **login: Any
    ) -> None:
        self.connection: Any = redis.Connection(  # type: ignore[no-untyped-call]
            *address,
            socket_timeout=timeout_s,
            socket_connect_timeout=timeout_s,
            retry=Retry(NoBackoff(), 0),
            protocol=2,  # RESP3 and the driver's name would each cost a round trip when connecting
            driver_info=None,
            socket_read_size=_READ_BUFFER_BYTES,
            **login,
        )
        self.reply: Any = None
        """The reply to the latest command, or NOT_AWAITED until it is known."""
        self.greeting_reply: Any = None
        self.unanswered = 0
        """The number of commands without a reply; the last is the latest command."""
        self._name = format_host_port(*address)
        self._timeout_s = timeout_s
        self._greeting = greeting
        self._progress_at = 0.0
        """When the last reply came, or the wait for the next one began."""
        self._closed = False
        self._unsent: list[bytes] = []
        self._settled = threading.Event()
        """Cleared while a thread is connecting. Only that thread may use the connection meanwhile."""
        self._settled.set()
        self._mutex = threading.Lock()

    def drop_if_stale(self) -> None:
        """Skips late replies, and drops a connection that the server has closed or has stopped serving."""
        if self.unanswered:
            self.receive(0.0)
        idle_s = time.monotonic() - self._progress_at
        if self.unanswered:
            if idle_s > self._timeout_s:
                self.time_out()
        elif idle_s > IDLE_S and self._settled.is_set() and self.connection.is_connected:
            try:
                self.connection.can_read()
            except redis.RedisError:
                self.connection.disconnect()

    def send(self, packed: list[bytes]) -> None:
        """Sends a command without blocking: now, or as soon as a connection is open."""
        with self._mutex:
            if not self.unanswered:
                self._progress_at = time.monotonic()
            self._closed = False
            self.reply = NOT_AWAITED
            self.unanswered += 1
            self._unsent += packed
            if not self._settled.is_set():
                return
            if self.connection.is_connected:
                self._flush()
            else:
                self._settled.clear()
                threading.Thread(target=self._connect, name=f"connect {self._name}", daemon=True).start()

    def receive(self, wait_s: float) -> None:
        """Waits up to `wait_s` for the connection or for a reply, and reads the replies that have come."""
        if not self._settled.is_set():
            self._settled.wait(wait_s)
            return
        while self.unanswered:
            try:
                reply = self.connection.read_response(timeout=wait_s, disconnect_on_error=False)
            except redis.TimeoutError:
                return
            except redis.RedisError as error:
                reply = self._translate(error)
                if isinstance(reply, NoAnswer):
                    self._fail(reply)
                    return
            wait_s = 0.0
            self._progress_at = time.monotonic()
            self.unanswered -= 1
            if not self.unanswered:
                self.reply = reply

    def time_out(self) -> None:
        """Gives up the unanswered commands. Connecting goes on, since a login takes several round trips."""
        with self._mutex:
            if self.unanswered:
                self._fail(NoAnswer(f"{self._name}: no answer within {self._timeout_s:g} s"))

    def close(self) -> None:
        with self._mutex:
            self._closed = True
            self._fail(NoAnswer(f"{self._name}: the client was closed"))

    def _connect(self) -> None:
        """Connects, logs in and greets, and then sends the commands that have queued up meanwhile."""
        failure = None
        try:
            self.connection.connect()
            if self._greeting:
                self.connection.send_command(*self._greeting)
                try:
                    self.greeting_reply = self.connection.read_response()
                except redis.ResponseError as error:
                    self.greeting_reply = self._translate(error)
            # From now on, a write to a server that has stopped reading fails instead of blocking.
            self.connection.update_current_socket_timeout(0)
        except (redis.RedisError, UnicodeError) as error:  # the latter for an invalid host name
            failure = self._translate(error)
        with self._mutex:
            if failure or self._closed:
                self.connection.disconnect()
            if failure:
                self._fail(failure)
            elif self._unsent:
                self._flush()
            self._settled.set()

    def _flush(self) -> None:
        """Writes the queued commands."""
        unsent = self._unsent
        self._unsent = []
        try:
            self.connection.send_packed_command(unsent)
        except redis.RedisError as error:
            self._fail(self._translate(error))

    def _fail(self, reason: Exception) -> None:
        """Fails the latest command and drops the connection, whose late replies would pass for newer ones."""
        if self._settled.is_set():
            self.connection.disconnect()
        self._unsent = []
        self.unanswered = 0
        self.reply = reason

    def _translate(self, error: Exception) -> NoAnswer | Refused:
        """Returns `Refused` for an error that the server sent, and `NoAnswer` for any other."""
        # redis-py strips the code from some messages, and counts WRONGPASS and LOADING as connection errors.
        if code := getattr(error, "status_code", None):
            return Refused(f"{code} {str(error).removeprefix(f'{code} ')}")
        if isinstance(error, redis.ResponseError):
            return Refused(str(error))
        cause = error.__cause__
        return NoAnswer(f"{self._name}: {getattr(cause, 'strerror', None) or error}")
