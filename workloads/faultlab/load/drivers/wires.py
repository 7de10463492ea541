"""Socket I/O, either blocking or yielding to other greenlets.

Once gevent has patched sockets, each call on a socket creates a timer, makes the system call twice and passes
through half a dozen functions. That costs a client more than the operation itself. So under gevent a
connection keeps one watcher and one timer for its whole life. The watcher stays active between replies,
because each start of it costs a system call.

Deadlines are values of `time.monotonic()`. Sending and receiving raise OSError. They raise TimeoutError once
the deadline has passed, after which the wire is unusable.
"""

import contextlib
import socket
import time
from collections.abc import Callable
from functools import partial
from typing import Any, Final, Protocol

MIN_TIMEOUT_S: Final = 0.001


class Wire(Protocol):
    """A byte stream to a member."""

    def send(self, data: bytes, deadline: float) -> None:
        """Sends all of `data`. Raises TimeoutError at the deadline, a value of `time.monotonic()`."""

    def receive(self, max_bytes: int, deadline: float) -> bytes:
        """Receives the next bytes; empty if the peer has closed."""
        ...

    def close(self) -> None: ...


def wrap_socket(connected: socket.socket) -> Wire:
    """Wraps the socket in the fastest available wire: a `HubWire` for a gevent socket, and otherwise a
    `BlockingWire`.
    """
    if type(connected).__module__.startswith("gevent"):
        return HubWire(connected)
    return BlockingWire(connected)


class BlockingWire:
    """A wire that blocks its thread."""

    def __init__(self, connected: socket.socket) -> None:
        self._socket = connected

    def send(self, data: bytes, deadline: float) -> None:
        """Sends all of `data`, blocking the thread. Raises TimeoutError at the deadline."""
        self._socket.settimeout(max(deadline - time.monotonic(), MIN_TIMEOUT_S))
        self._socket.sendall(data)

    def receive(self, max_bytes: int, deadline: float) -> bytes:
        """Returns the next bytes, or no bytes if the peer has closed. Raises TimeoutError at the deadline."""
        self._socket.settimeout(max(deadline - time.monotonic(), MIN_TIMEOUT_S))
        return self._socket.recv(max_bytes)

    def close(self) -> None:
        self._socket.close()


class HubWire:
    """A wire that yields to the gevent hub while it waits."""

    def __init__(self, connected: socket.socket) -> None:
        # Imported late to save start-up time where sockets are not patched.
        from gevent import get_hub, getcurrent
        from gevent.monkey import get_original

        self._hub: Any = get_hub()
        self._socket: socket.socket = get_original("socket", "socket")(fileno=connected.detach())
        self._socket.setblocking(False)
        self._readable: Any = self._hub.loop.io(self._socket.fileno(), 1)
        self._get_greenlet = getcurrent
        self._receiver: Any = None
        """The greenlet that waits for bytes."""
        self._timer: Any = None
        self._timer_fires_at = float("inf")
        """When the timer fires."""
        self._deadline = 0.0
        """The deadline of the current wait; infinite between waits."""
        self._timed_out = False
        self._closed = False

    def send(self, data: bytes, deadline: float) -> None:
        """Sends all of `data`, and lets other greenlets run while the socket's buffer is full."""
        sent = 0
        while sent < len(data):
            try:
                sent += self._socket.send(data[sent:] if sent else data)
            except BlockingIOError:
                writable = self._hub.loop.io(self._socket.fileno(), 2)
                self._wait(partial(self._hub.wait, writable), deadline)

    def receive(self, max_bytes: int, deadline: float) -> bytes:
        """Returns the next bytes, or no bytes if the peer has closed. Other greenlets run meanwhile."""
        while True:
            if not self._readable.active:
                self._readable.start(self._on_readable)
            self._receiver = self._get_greenlet()
            try:
                self._wait(self._hub.switch, deadline)
                return self._socket.recv(max_bytes)
            except BlockingIOError:
                continue
            finally:
                self._receiver = None

    def close(self) -> None:
        """Closes the socket, its watcher and the timer. Does nothing the second time."""
        if self._closed:
            return
        self._closed = True
        self._readable.close()
        if self._timer is not None:
            self._timer.close()
        self._socket.close()

    def _on_readable(self) -> None:
        """Resumes the greenlet that waits for bytes. Runs in the hub."""
        if self._receiver is None:
            self._readable.stop()  # Or it would fire again and again, until somebody receives.
        else:
            self._receiver.switch()

    def _wait(self, block: Callable[[], object], deadline: float) -> None:
        """Calls `block`, which waits for the socket. Raises TimeoutError at the deadline."""
        self._deadline = deadline
        if self._timer is None or deadline < self._timer_fires_at:
            self._set_timer()
        block()
        self._deadline = float("inf")
        if self._timed_out:
            raise TimeoutError

    def _set_timer(self) -> None:
        """Starts a timer that rechecks the deadline when it fires, since most replies arrive much earlier."""
        if self._timer is not None:
            self._timer.close()
        self._timer_fires_at = self._deadline
        self._timer = self._hub.loop.timer(max(self._deadline - time.monotonic(), MIN_TIMEOUT_S))
        self._timer.start(self._on_timer)

    def _on_timer(self) -> None:
        """Shuts the socket down and marks the wire as timed out if the deadline has passed, or sets the timer
        again for a later deadline. Runs in the hub, so it must not block.
        """
        self._timer.close()
        self._timer = None
        if self._deadline == float("inf"):
            return
        if self._deadline > time.monotonic():
            self._set_timer()
            return
        self._timed_out = True
        # Wakes any task that waits for the socket.
        with contextlib.suppress(OSError):
            self._socket.shutdown(socket.SHUT_RDWR)
