"""Reads and forges IPv4 and IPv6 packets. Does no I/O."""

import struct
from typing import Final, NamedTuple

TCP: Final = 6
UDP: Final = 17
_PORTS: Final = struct.Struct("!HH")
_IPV4_HEADER_BYTES: Final = 20
_IPV6_HEADER_BYTES: Final = 40
_TCP_HEADER_BYTES: Final = 20
_UDP_HEADER_BYTES: Final = 8
_RST_ACK: Final = 0x14


class Layout(NamedTuple):
    """The transport protocol of a packet, and the offsets of its sections."""

    protocol: int
    """TCP or UDP; 0 for other protocols, and for a packet without a whole transport header."""
    transport: int
    """The offset after the IP header."""
    payload: int
    end: int
    """The offset at which the packet ends, and any Ethernet padding begins."""


def is_ipv4(packet: bytes) -> bool:
    return packet[0] >> 4 == 4


def get_source(packet: bytes) -> bytes:
    """Returns the packet's source IP address as 4 or 16 bytes."""
    return packet[12:16] if is_ipv4(packet) else packet[8:24]


def get_destination(packet: bytes) -> bytes:
    """Returns the packet's destination IP address as 4 or 16 bytes."""
    return packet[16:20] if is_ipv4(packet) else packet[24:40]


def parse_layout(packet: bytes) -> Layout:
    """Returns the packet's protocol and the offsets of its transport header, payload and end.

    The protocol is 0 unless a TCP or UDP header is present.
    """
    if len(packet) < _IPV4_HEADER_BYTES:
        return Layout(0, len(packet), len(packet), len(packet))
    if is_ipv4(packet):
        later_fragment = packet[6] & 0x1F or packet[7]
        protocol = 0 if later_fragment else packet[9]
        start, end = max((packet[0] & 0xF) * 4, _IPV4_HEADER_BYTES), packet[2] << 8 | packet[3]
    else:
        protocol = packet[6]
        start = _IPV6_HEADER_BYTES
        end = _IPV6_HEADER_BYTES + (packet[4] << 8 | packet[5])
    end = min(end, len(packet))
    if protocol == UDP and end >= start + _UDP_HEADER_BYTES:
        return Layout(UDP, start, start + _UDP_HEADER_BYTES, end)
    if protocol == TCP and end >= start + _TCP_HEADER_BYTES:
        return Layout(TCP, start, start + (packet[start + 12] >> 4) * 4, end)
    return Layout(0, start, start, end)


def get_ports(packet: bytes, layout: Layout) -> tuple[int, ...]:
    """Returns the source and the destination port, if the packet has any."""
    return _PORTS.unpack_from(packet, layout.transport) if layout.protocol else ()


def make_reset(segment: bytes, layout: Layout) -> bytes:
    """Returns the TCP reset that the segment's sender could have sent instead of the segment."""
    ports_and_numbers = segment[layout.transport : layout.transport + 12]
    header = ports_and_numbers + struct.pack("!BBHHH", _TCP_HEADER_BYTES << 2, _RST_ACK, 0, 0, 0)
    return _with_transport(segment, layout, header, checksum_at=16)


def with_udp_payload(datagram: bytes, layout: Layout, payload: bytes) -> bytes:
    """Returns a copy of a UDP packet with another payload, and with lengths and checksums to match."""
    header = struct.pack("!4H", *get_ports(datagram, layout), _UDP_HEADER_BYTES + len(payload), 0)
    return _with_transport(datagram, layout, header + payload, checksum_at=6)


def _with_transport(packet: bytes, layout: Layout, transport: bytes, checksum_at: int) -> bytes:
    """Returns the packet with a new transport header and payload, and corrected lengths and checksums."""
    header = bytearray(packet[: layout.transport])
    if is_ipv4(packet):
        header[2:4] = (len(header) + len(transport)).to_bytes(2)
        header[6:8] = header[10:12] = bytes(2)  # No fragments follow; the checksum is computed anew.
        header[10:12] = _compute_checksum(bytes(header))
    else:
        header[4:6] = len(transport).to_bytes(2)
    addresses = packet[12:20] if is_ipv4(packet) else packet[8:40]
    checksum = _compute_checksum(addresses + struct.pack("!HH", layout.protocol, len(transport)) + transport)
    return bytes(header) + transport[:checksum_at] + checksum + transport[checksum_at + 2 :]


def _compute_checksum(data: bytes) -> bytes:
    """Computes the checksum of RFC 1071.

    The ones' complement sum of 16-bit words is the number modulo 65,535.
    """
    return (0xFFFF - int.from_bytes(data + bytes(len(data) % 2)) % 0xFFFF).to_bytes(2)
