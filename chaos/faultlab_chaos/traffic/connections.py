"""Watches the TCP connections that a pod has opened, in the kernel's own statistics. See sock_diag(7)."""

import asyncio
import struct
import time
from typing import Final, NamedTuple

from faultlab_chaos.contract.traffic import SeenConnection
from faultlab_chaos.netlink import Netlink
from faultlab_chaos.sock_diag import ESTABLISHED, LISTEN, SYN_SENT, iter_tcp_sockets

_TCP_INFO: Final = struct.Struct("=24xI40xI48xQ")
"""Unpacks from `tcp_info` the unacknowledged segments, the smoothed round trip in µs, and the acknowledged
bytes.
"""
_SAMPLE_INTERVAL_S: Final = 0.02
"""The sampling interval. A connection that lives for less may be missed."""
_UNANSWERED_S: Final = 0.5
_MAX_CONNECTIONS: Final = 4096


class _Sample(NamedTuple):
    address: str
    port: int
    at_s: float
    waiting: bool
    round_trip_ms: float
    acknowledged: int
    """The acknowledged bytes. The reply to the handshake counts as one."""


async def watch(diagnostics: Netlink, window_s: float) -> list[SeenConnection]:
    """Samples a pod's outgoing TCP connections for `window_s`, and returns whether each got a reply.

    `diagnostics` is a SOCK_DIAG socket in the pod. Raises OSError.
    """
    deadline = time.monotonic() + window_s
    older = await asyncio.to_thread(_sample_connections, diagnostics)
    latest = dict(older)
    waiting_since = {socket_id: sample.at_s for socket_id, sample in older.items() if sample.waiting}
    while time.monotonic() < deadline:
        await asyncio.sleep(_SAMPLE_INTERVAL_S)
        for socket_id, sample in (await asyncio.to_thread(_sample_connections, diagnostics)).items():
            if socket_id in latest or len(latest) < _MAX_CONNECTIONS:
                latest[socket_id] = sample
                if sample.waiting:
                    waiting_since.setdefault(socket_id, sample.at_s)
    connections: list[SeenConnection] = []
    for socket_id, sample in latest.items():
        acknowledged_before = older[socket_id].acknowledged if socket_id in older else 0
        is_new = not acknowledged_before
        answered = sample.acknowledged > acknowledged_before
        waited_s = sample.at_s - waiting_since.get(socket_id, sample.at_s)
        unanswered = not answered and waited_s >= _UNANSWERED_S
        connections.append(
            SeenConnection(sample.address, sample.port, is_new, answered, unanswered, sample.round_trip_ms)
        )
    return connections


def _sample_connections(diagnostics: Netlink) -> dict[bytes, _Sample]:
    """Returns a sample of each connection that the pod opened, by socket id."""
    sockets = list(iter_tcp_sockets(diagnostics, (ESTABLISHED, SYN_SENT, LISTEN)))
    now = time.monotonic()
    listening = {tcp_socket.own_port for tcp_socket in sockets if tcp_socket.state == LISTEN}
    found: dict[bytes, _Sample] = {}
    for tcp_socket in sockets:
        if (
            tcp_socket.own_port not in listening
            and len(tcp_socket.tcp_info) >= _TCP_INFO.size
            and len(found) < _MAX_CONNECTIONS
        ):
            waiting, round_trip_us, acknowledged = _TCP_INFO.unpack_from(tcp_socket.tcp_info)
            found[tcp_socket.id] = _Sample(
                str(tcp_socket.peer),
                tcp_socket.peer_port,
                now,
                waiting > 0,
                round_trip_us / 1000,
                acknowledged,
            )
    return found
