"""Finds, measures and ends the connections to a server that bypass the relay. See sock_diag(7)."""

import struct
from collections.abc import Iterator
from dataclasses import dataclass
from ipaddress import IPv4Address, IPv6Address
from typing import Final, NamedTuple

from faultlab_chaos import sock_diag
from faultlab_chaos.contract.traffic import is_probe_port
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.contract import ALLOW_PTRACE
from faultlab_chaos.injectors.disconnect import Descriptor, disconnect, find_descriptors
from faultlab_chaos.netlink import Netlink
from faultlab_chaos.sock_diag import ESTABLISHED, LISTEN, SOCK_DIAG, TcpSocket
from faultlab_chaos.tracing.processes import read_network_inode

GRACE_S: Final = 1.0
"""How long a busy connection may take to become idle. After that it is ended anyway."""
MAX_SEARCH_S: Final = 5.0
"""How long the agent looks for the process that holds a connection before it refuses the fault."""
_QUIET_MS: Final = 50
"""After this much silence, an answer is taken to be complete."""
_QUIET_IF_UNSURE_MS: Final = 500
_KEEP_ADVICE: Final = "write openConnections: keep to leave older connections alone"

_TCP_INFO: Final = struct.Struct("=44xI4xI64xQQ")
"""Unpacks from `tcp_info` the milliseconds since data was last sent and received, and the bytes sent and
received.
"""


class _Connection(NamedTuple):
    socket: TcpSocket
    is_local: bool
    is_idle: bool
    received_bytes: int


@dataclass
class _TrackedConnection:
    since_s: float
    received_bytes: int
    unowned_since_s: float | None = None
    """When the search for its process first failed."""


class DirectConnections:
    """Tracks the connections to one server port that bypass the relay.

    Create it in the pod's network namespace, just before new connections are diverted. Raises OSError.
    Connections from inside the pod count only with `with_loopback`, and only if they are already open,
    because later ones are the relay's own.
    """

    def __init__(self, port: int, *, with_loopback: bool) -> None:
        self.listening = False
        """Whether a server has been seen to listen."""
        self.ended = 0
        self.ended_in_use = 0
        self.bypassed_bytes = 0
        self._port = port
        self._with_loopback = with_loopback
        self._known: dict[bytes, _TrackedConnection] = {}
        self._network_inode = read_network_inode("thread-self")
        self._netlink = Netlink(SOCK_DIAG)

    @property
    def open_count(self) -> int:
        """The number of tracked connections that still bypass the relay."""
        return len(self._known)

    def find_listeners(self) -> set[IPv4Address | IPv6Address]:
        """Returns the addresses on which a server listens on the port now, with 0.0.0.0 and :: for all of a
        family. Sets `listening` if there is any.
        """
        addresses: set[IPv4Address | IPv6Address] = set()
        for listener in sock_diag.iter_tcp_sockets(self._netlink, (LISTEN,), self._port):
            addresses.add(listener.own)
            if listener.own.is_unspecified and not listener.is_v6_only:
                addresses.add(IPv4Address(0))
            self.listening = True
        return addresses

    def begin(self, now_s: float) -> None:
        """Starts tracking the connections that are open now, leaving out local ones unless loopback traffic
        is diverted too. Call it before the first connection is diverted.
        """
        self._known = {
            connection.socket.id: _TrackedConnection(now_s, connection.received_bytes)
            for connection in self._iter_connections()
            if self._with_loopback or not connection.is_local
        }

    def update(self, now_s: float, *, end: bool) -> None:
        """Counts what the connections have carried. With `end`, it ends those that are idle or overdue.

        Raises KernelRefused if a connection cannot be ended.
        """
        earlier = self._known
        self._known = {}
        due: list[TcpSocket] = []
        for connection in self._iter_connections():
            if connection.is_local and connection.socket.id not in earlier:
                continue
            known = self._known[connection.socket.id] = earlier.get(
                connection.socket.id
            ) or _TrackedConnection(now_s, 0)
            self._count_new_bytes(connection, known)
            # A connection that the server has not accepted yet has no descriptor, and has to wait.
            if end and connection.socket.inode and _is_due(connection, known, now_s):
                due.append(connection.socket)
        descriptors = find_descriptors([tcp_socket.inode for tcp_socket in due], self._network_inode)
        for tcp_socket in due:
            self._end_if_due(tcp_socket, descriptors.get(tcp_socket.inode), now_s)

    def close(self) -> None:
        self._netlink.close()

    def _count_new_bytes(self, connection: _Connection, known: _TrackedConnection) -> None:
        """Adds to `bypassed_bytes` what the connection has received since the last count."""
        self.bypassed_bytes += connection.received_bytes - known.received_bytes
        known.received_bytes = connection.received_bytes

    def _end_if_due(self, listed: TcpSocket, descriptor: Descriptor | None, now_s: float) -> None:
        """Reads a connection again, counts its new bytes, and resets it if it is still idle or overdue. Stops
        tracking a connection that is closed or reset.

        Raises KernelRefused if the reset fails, or if no process is found to hold the socket for
        `MAX_SEARCH_S`.
        """
        # A request may have arrived since the list was made, above all on a busy machine.
        current = sock_diag.refresh_socket(self._netlink, listed)
        if current is None or current.state != ESTABLISHED:
            del self._known[listed.id]
            return
        connection = _parse_connection(current)
        known = self._known[listed.id]
        self._count_new_bytes(connection, known)
        if not _is_due(connection, known, now_s):
            return
        try:
            is_ended = descriptor is not None and disconnect(descriptor)
        except OSError as error:
            advice = (
                f"{ALLOW_PTRACE}, or {_KEEP_ADVICE}" if isinstance(error, PermissionError) else _KEEP_ADVICE
            )
            raise KernelRefused(f"cannot end an older connection ({error.strerror}): {advice}") from error
        if is_ended:
            del self._known[listed.id]
            self.ended += 1
            self.ended_in_use += not connection.is_idle
        elif known.unowned_since_s is None:
            known.unowned_since_s = now_s  # The server may be passing it to another process.
        elif now_s - known.unowned_since_s >= MAX_SEARCH_S:
            raise KernelRefused(
                "cannot end an older connection, as no process that the agent may inspect holds it: "
                f"{_KEEP_ADVICE}"
            )

    def _iter_connections(self) -> Iterator[_Connection]:
        """Yields the port's established connections, except the relay's and probes that have sent nothing."""
        for tcp_socket in sock_diag.iter_tcp_sockets(self._netlink, (ESTABLISHED,), self._port):
            if not tcp_socket.is_transparent:  # Transparent sockets are the relay's.
                connection = _parse_connection(tcp_socket)
                if connection.received_bytes or not is_probe_port(tcp_socket.peer_port):
                    yield connection


def _is_due(connection: _Connection, known: _TrackedConnection, now_s: float) -> bool:
    """Returns whether the connection should be ended now, because it is idle or its grace period is over."""
    return connection.is_idle or now_s - known.since_s >= GRACE_S


def _parse_connection(tcp_socket: TcpSocket) -> _Connection:
    """Derives from a socket's TCP statistics whether its connection is local and whether it is idle."""
    sent_ms, received_ms, sent_bytes, received_bytes = _TCP_INFO.unpack_from(tcp_socket.tcp_info)
    has_work = tcp_socket.unread_bytes or tcp_socket.unsent_bytes or (received_bytes and not sent_bytes)
    is_idle = not has_work and _has_answered(sent_ms, received_ms)
    is_local = tcp_socket.own_address == tcp_socket.peer_address or tcp_socket.peer.is_loopback
    return _Connection(tcp_socket, is_local, is_idle, received_bytes)


def _has_answered(sent_ms: int, received_ms: int) -> bool:
    """Returns whether the server was the last to send, given the time since it last sent and received.

    The kernel's clock is coarse, so equal times may mean a quick response, or a request right after a
    response.
    """
    if sent_ms == received_ms:
        return sent_ms >= _QUIET_IF_UNSURE_MS
    return _QUIET_MS <= sent_ms < received_ms
