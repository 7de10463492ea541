"""A TCP connection to a member. Failures raise NotSent while connecting and Indefinite afterwards."""

import socket
import time

from faultlab.contract.addresses import format_host_port
from faultlab.load.drivers.addresses import resolve_host
from faultlab.load.drivers.contract import Gone, Indefinite, NotSent
from faultlab.load.drivers.tls import TlsSettings, start_tls
from faultlab.load.drivers.wires import wrap_socket


class TcpConnection:
    """A blocking connection, cooperative if gevent has patched sockets. Not for two users at once.

    Deadlines are values of `time.monotonic()`.
    """

    def __init__(self, host: str, port: int, timeout_s: float, tls: TlsSettings | None = None) -> None:
        deadline = time.monotonic() + timeout_s
        host = resolve_host(host)
        self.address = format_host_port(host, port)
        try:
            connected = socket.create_connection((host, port), timeout=timeout_s)
        except socket.gaierror as error:
            raise Gone(f"connect to {self.address}: {error}") from error
        except OSError as error:
            raise NotSent(f"connect to {self.address}: {error}") from error
        connected.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._wire = wrap_socket(connected)
        if tls is not None:
            self._wire = start_tls(self._wire, tls, host, self.address, deadline)

    def send(self, data: bytes, deadline: float) -> None:
        """Sends all of the data. Raises Indefinite if some of it may not have been sent."""
        try:
            self._wire.send(data, deadline)
        except OSError as error:
            raise _to_indefinite(error) from error

    def receive(self, deadline: float, max_bytes: int = 65536) -> bytes:
        """Receives at least one byte, or raises Indefinite."""
        try:
            received = self._wire.receive(max_bytes, deadline)
        except OSError as error:
            raise _to_indefinite(error) from error
        if not received:
            raise Indefinite("the member closed the connection before it answered")
        return received

    def close(self) -> None:
        self._wire.close()


def _to_indefinite(error: OSError) -> Indefinite:
    """Converts a socket error into the error that says that an operation's outcome is unknown."""
    if isinstance(error, TimeoutError):
        return Indefinite("no answer within the operation's timeout")
    return Indefinite(f"{type(error).__name__}: {error}")
