"""Turns a pod's packets into counts of messages, by peer, port, direction and size. Does no I/O.

It keeps no payload, and inspects a payload only to see whether it begins a request for metrics or an HTTP
response.
"""

import re
import socket
import struct
from collections import Counter, defaultdict
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from faultlab_chaos.contract import traffic
from faultlab_chaos.contract.metering import CONNECT, MAX_SIZES, OTHER_SIZE, SCRAPE
from faultlab_chaos.metering.tap import SYN, Packet

MESSAGE_WINDOW_S: Final = 0.1
"""Segments within this time are one message, unless the other side speaks in between. Headers and body often
travel apart, by as much as a delayed acknowledgement."""
MAX_CONNECTIONS: Final = 1024
"""The maximum number of tracked connections. Beyond it, the one that has been silent longest is forgotten."""
_EPHEMERAL: Final = range(32_768, 65_536)
_DNS: Final = 53
_ACK: Final = 0x10
_SCRAPE_REQUEST: Final = re.compile(rb"GET (/[\w.-]+)*/(metrics|prometheus)[ /?]")
_PORTS: Final = struct.Struct("!HH")
_TCP: Final = struct.Struct("!4xI4xBB")


class FlowKey(NamedTuple):
    """See `contract.metering.Flow`."""

    address: bytes
    port: int
    is_client: bool
    protocol: str


@dataclass
class FlowCounts:
    sizes: Counter[tuple[bool, int]] = field(default_factory=Counter)
    """Messages by whether the pod sent them, and by size."""
    connections: set[_Connection] = field(default_factory=set)
    payload_bytes: int = 0


@dataclass(slots=True, eq=False)
class _Connection:
    flow: FlowKey
    next_sequence: dict[bool, int] = field(default_factory=dict)
    """The sequence number after the last counted byte, by whether the pod sent it."""
    sent: bool = False
    began_s: float = 0.0
    size: int = 0
    """The size of the current message, which may still grow.

    `sent` and `began_s` describe the same message.
    """
    scraper: bool | None = None
    """Whether the pod sent the request of the current metrics scrape. None outside a scrape."""


class MessageCounter:
    """Counts the messages of one pod, except on the TCP connections of the lab's probes.

    `listening_ports` are the pod's TCP ports that accept connections. They reveal which side opened a
    connection that is older than the counter. If they are None, that is guessed from the port numbers.
    """

    def __init__(self, listening_ports: Iterable[int] | None = None) -> None:
        self._listening_ports = None if listening_ports is None else set(listening_ports)
        self._connections: dict[tuple[bytes, int, int], _Connection] = {}
        self._flows: defaultdict[FlowKey, FlowCounts] = defaultdict(FlowCounts)

    def count(self, packets: Iterable[Packet], now_s: float) -> dict[FlowKey, FlowCounts]:
        """Adds the packets, and returns the counts, by flow, of the messages that have become complete since
        the last call. A message that began more than `MESSAGE_WINDOW_S` ago counts as complete.
        """
        for packet in packets:
            with suppress(struct.error, IndexError):  # A packet that is shorter than its own headers.
                self._add_packet(packet)
        for connection in self._connections.values():
            if connection.size and abs(now_s - connection.began_s) > MESSAGE_WINDOW_S:
                self._finish_message(connection)
        flows = self._flows
        self._flows = defaultdict(FlowCounts)
        return flows

    def _add_packet(self, packet: Packet) -> None:
        """Counts a packet as one message or, for TCP, as a segment of one.

        Ignores DNS lookups, TCP probes and later IPv4 fragments.
        """
        head = packet.head
        if head[0] >> 4 == 6:
            protocol = head[6]
            start = 40
            address = head[24:40] if packet.sent else head[8:24]
        elif int.from_bytes(head[6:8]) & 0x1FFF:
            return  # A later fragment of a datagram that has been counted.
        else:
            protocol = head[9]
            start = (head[0] & 15) * 4
            address = head[16:20] if packet.sent else head[12:16]
        if protocol not in (socket.IPPROTO_TCP, socket.IPPROTO_UDP):
            self._count_message(FlowKey(address, 0, False, ""), packet.sent, max(packet.length - start, 1))
            return
        source, target = _PORTS.unpack_from(head, start)
        own_port, peer_port = (source, target) if packet.sent else (target, source)
        if peer_port == _DNS:
            return  # A lookup only accompanies other traffic.
        if protocol == socket.IPPROTO_UDP:
            flow = _guess_flow_key(address, own_port, peer_port, "udp")
            self._count_message(flow, packet.sent, max(packet.length - start - 8, 1))
        elif not (traffic.is_probe_port(own_port) or traffic.is_probe_port(peer_port)):
            self._add_segment(packet, start, (address, own_port, peer_port))

    def _add_segment(self, packet: Packet, start: int, endpoints: tuple[bytes, int, int]) -> None:
        """Adds a TCP segment to its connection's current message, or begins a new message if the direction
        has changed or `MESSAGE_WINDOW_S` has passed.

        Counts an opening SYN as a connection attempt, and ignores empty segments and retransmissions. `start`
        is the offset of the TCP header.
        """
        sequence, header_words, flags = _TCP.unpack_from(packet.head, start)
        payload_at = start + (header_words >> 4) * 4
        if flags & (SYN | _ACK) == SYN and not packet.sent and self._listening_ports is not None:
            self._listening_ports.add(endpoints[1])  # The server may have started after the counter.
        connection = self._get_connection(endpoints)
        if flags & SYN:
            connection.next_sequence.pop(packet.sent, None)  # The same ports may be used again.
            if not flags & _ACK:
                self._count_message(connection.flow, packet.sent, CONNECT)
            return
        size = packet.length - payload_at
        end = (sequence + size) % 2**32
        new_bytes = (end - connection.next_sequence.get(packet.sent, sequence)) % 2**32
        if size <= 0 or not 0 < new_bytes < 2**31:
            return  # A retransmission.
        connection.next_sequence[packet.sent] = end
        if connection.sent != packet.sent or packet.time_s - connection.began_s > MESSAGE_WINDOW_S:
            self._finish_message(connection)
        if not connection.size:
            connection.sent = packet.sent
            connection.began_s = packet.time_s
            if _SCRAPE_REQUEST.match(packet.head, payload_at):
                connection.scraper = packet.sent
            elif connection.scraper == packet.sent:
                connection.scraper = None
        connection.size += min(size, new_bytes)

    def _make_tcp_flow_key(self, address: bytes, own_port: int, peer_port: int) -> FlowKey:
        """Returns the flow of a TCP connection. The pod is its server if it listens on `own_port`."""
        if self._listening_ports is None:
            return _guess_flow_key(address, own_port, peer_port, "tcp")
        is_client = own_port not in self._listening_ports
        return FlowKey(address, peer_port if is_client else own_port, is_client, "tcp")

    def _get_connection(self, endpoints: tuple[bytes, int, int]) -> _Connection:
        """Returns the connection for a (peer address, own port, peer port), and marks it as recently used."""
        connection = self._connections.pop(endpoints, None) or _Connection(
            self._make_tcp_flow_key(*endpoints)
        )
        self._connections[endpoints] = connection
        if len(self._connections) > MAX_CONNECTIONS:
            self._finish_message(self._connections.pop(next(iter(self._connections))))
        return connection

    def _finish_message(self, connection: _Connection) -> None:
        """Counts the bytes that the connection has accumulated as one message, and resets its size."""
        if connection.size:
            is_scrape = connection.scraper is not None
            self._count_message(connection.flow, connection.sent, connection.size, is_scrape=is_scrape)
            self._flows[connection.flow].connections.add(connection)
            connection.size = 0

    def _count_message(self, flow: FlowKey, sent: bool, size: int, *, is_scrape: bool = False) -> None:
        """Counts one message of a flow by direction and size, or as `OTHER_SIZE` past `MAX_SIZES` sizes."""
        self._flows[flow].payload_bytes += size
        sizes = self._flows[flow].sizes
        size = SCRAPE if is_scrape else size
        has_room = size <= 0 or (sent, size) in sizes or len(sizes) < MAX_SIZES
        sizes[sent, size if has_room else OTHER_SIZE] += 1


def _guess_flow_key(address: bytes, own_port: int, peer_port: int, protocol: str) -> FlowKey:
    """Returns the flow of a packet. The lower port is taken to be the server's, unless both are ephemeral."""
    port = min(own_port, peer_port)
    if port in _EPHEMERAL:
        return FlowKey(address, 0, False, protocol)
    return FlowKey(address, port, port != own_port, protocol)
