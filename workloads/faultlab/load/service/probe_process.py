"""The connection probe: `python -m ... HOST PORT` connects five times a second, until its input closes.

It sends nothing, and closes each connection at once. For each attempt it prints the monotonic time in ns, an
`Outcome`, and the milliseconds that it waited.

It is a process of its own, so that a Locust file which blocks gevent cannot hold it up. Every outcome is the
kernel's: a probe that gets no CPU makes fewer attempts, and none of them fails for that reason.
"""

import errno
import itertools
import os
import resource
import select
import socket
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, suppress
from typing import Any, Final

from faultlab.contract.connections import CONNECT_TIMEOUT_MS, Outcome
from faultlab.contract.probe_ports import PROBE_PORTS, PROBES_PER_S

INTERVAL_S: Final = 1 / PROBES_PER_S
"""The time between attempts, with which each port is reused every 200 s.

That outlasts TIME_WAIT, and the 120 s for which conntrack would send a connection from the same port to the
same pod again, even to one that is gone.
"""
STEP_MS: Final = 250
"""The resolution of the time that an attempt has waited."""
MAX_CONCURRENT_ATTEMPTS: Final = 64

_PORT_IS_BUSY: Final = (errno.EADDRINUSE, errno.EADDRNOTAVAIL)
_LOCAL_ERRORS: Final = (*_PORT_IS_BUSY, errno.ENOBUFS, errno.ENOMEM, errno.EAGAIN)
_ACCEPTED: Final = (0, errno.ECONNRESET, errno.EPIPE)
"""A server may hang up before the probe looks. A reset in place of the handshake would be ECONNREFUSED."""
_PORTS_TO_TRY: Final = 20

Address = tuple[socket.AddressFamily, Any]


def resolve_addresses(host: str, port: int) -> list[Address]:
    """Returns the host's addresses; none if the name has none, like that of a headless Service without ready
    pods.
    """
    for _ in range(2):  # One lookup may fail because /etc/hosts is being rewritten, or a datagram was lost.
        with suppress(socket.gaierror):
            return [(info[0], info[4]) for info in socket.getaddrinfo(host, port, type=socket.SOCK_STREAM)]
    return []


class Probe:
    """Makes connection attempts, several at a time if the service is slow."""

    def __init__(self, resolve: Callable[[], Sequence[Address]], ports: Sequence[int] = PROBE_PORTS) -> None:
        self.stopping = threading.Event()
        self._lock = threading.Lock()
        self._resolve = resolve
        self._ports = itertools.cycle(ports)

    def attempt(self) -> tuple[int, Outcome, int]:
        """Tries to connect once. Returns when the attempt began, how it ended, and how many ms it waited.

        Raises OSError if the cause is local to the pod, such as a lack of ports.
        """
        began_ns = time.monotonic_ns()
        addresses = self._resolve()
        if not addresses:
            return began_ns, "unresolved", 0
        # A slow lookup is not the service's doing.
        began_ns = time.monotonic_ns()
        port = self._next_port()
        with ExitStack() as sockets:
            # A headless Service is open if any address is. One is usually enough to show that.
            pending = list(self._connect(addresses[:1], port, sockets))
            others = addresses[1:]
            waited_ms = 0
            while pending or others:
                errors = _wait_for(pending)
                if any(error in _ACCEPTED for error in errors.values()):
                    return began_ns, "opened", waited_ms
                pending = [connection for connection in pending if connection not in errors]
                if not errors and pending:
                    waited_ms += STEP_MS
                if pending and (waited_ms >= CONNECT_TIMEOUT_MS or self.stopping.is_set()):
                    return began_ns, "unanswered", waited_ms
                pending += self._connect(others, port, sockets)
                others = ()
        return began_ns, "refused", waited_ms

    def _next_port(self) -> int:
        """Returns the next of the probe's local ports, which are used in rotation."""
        with self._lock:
            return next(self._ports)

    def _connect(
        self, addresses: Sequence[Address], port: int, sockets: ExitStack
    ) -> Iterator[socket.socket]:
        """Yields a connecting socket for each address that is not refused on the spot, trying other local
        ports if `port` is busy. Raises OSError for an error of the local machine.
        """
        for family, address in addresses:
            for _ in range(_PORTS_TO_TRY):
                connection = sockets.enter_context(socket.socket(family))
                error = _start_connect(connection, port, address)
                if error not in _PORT_IS_BUSY:
                    break
                port = self._next_port()
            if error in _LOCAL_ERRORS:
                raise OSError(error, os.strerror(error))
            if error in (0, errno.EINPROGRESS):
                yield connection


def _start_connect(connection: socket.socket, port: int, address: Any) -> int:
    """Starts a non-blocking connect from this local port, and returns the error number; EADDRINUSE if the
    port cannot be bound.
    """
    connection.setblocking(False)
    # All addresses of one attempt share a port.
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    try:
        connection.bind(("", port))
    except OSError:
        return errno.EADDRINUSE
    return connection.connect_ex(address)


def _wait_for(pending: Sequence[socket.socket]) -> dict[socket.socket, int]:
    """Waits for up to a step, and returns the error numbers of the sockets that have their answer."""
    poller = select.poll()
    by_number = {connection.fileno(): connection for connection in pending}
    for connection in pending:
        poller.register(connection, select.POLLOUT)
    answered = [by_number[number] for number, _ in poller.poll(STEP_MS if pending else 0)]
    return {connection: connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) for connection in answered}


def _print(*fields: object) -> None:
    """Prints a line with a single write, so that the lines of several threads do not mix."""
    os.write(sys.stdout.fileno(), (" ".join(map(str, fields)) + "\n").encode())


def _print_attempt(probe: Probe) -> None:
    """Makes one connection attempt and prints its result, unless it fails for a cause within the pod."""
    with suppress(OSError):  # Such an attempt says nothing about the service.
        _print(*probe.attempt())


def main(host: str, port: int) -> None:
    """Starts a connection attempt every `INTERVAL_S`, each in a thread, until standard input closes."""
    # A headless Service whose pods are all silent takes a socket for each pod and attempt.
    _, max_files = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (max_files, max_files))
    probe = Probe(lambda: resolve_addresses(host, port))
    threads = list[threading.Thread]()
    while True:
        threads = [thread for thread in threads if thread.is_alive()]
        if len(threads) < MAX_CONCURRENT_ATTEMPTS:
            threads.append(threading.Thread(target=_print_attempt, args=(probe,), daemon=True))
            threads[-1].start()
        if select.select([sys.stdin], [], [], INTERVAL_S)[0]:
            break
    probe.stopping.set()
    give_up = time.monotonic() + 2 * STEP_MS / 1000  # A lookup cannot be interrupted.
    for thread in threads:
        thread.join(max(0.0, give_up - time.monotonic()))


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
