"""Lists the TCP sockets of a network namespace. See sock_diag(7). Raises OSError throughout."""

import errno
import socket
import struct
from collections.abc import Iterable, Iterator
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import Final, NamedTuple

from faultlab_chaos.netlink import Netlink, parse_attributes

SOCK_DIAG: Final = 4
"""The protocol of the `Netlink` that these functions take."""
ESTABLISHED = 1
SYN_SENT = 2
LISTEN = 10

_BY_FAMILY: Final = 20
_TCP_INFO = 2
_V6_ONLY = 11
_SOCKET_OPTIONS = 22
_TRANSPARENT = 0x20
_GONE: Final = (errno.ENOENT, errno.ESTALE)
_REQUEST: Final = struct.Struct("=BBBxI48s")
"""`inet_diag_req_v2`: family, protocol, extensions, states, and the socket's id."""
_ENTRY: Final = struct.Struct("=BB2x48s4xII4xI")
"""`inet_diag_msg`: family, state, the socket's id, the lengths of its two queues, and its inode."""
_ID: Final = struct.Struct("!HH16s16s12x")
"""`inet_diag_sockid`: the own and the peer's port, then their addresses."""


class TcpSocket(NamedTuple):
    family: int
    state: int
    id: bytes
    """The kernel's id, which differs even between two sockets with the same addresses and ports."""
    own_port: int
    peer_port: int
    own_address: bytes
    peer_address: bytes
    unread_bytes: int
    unsent_bytes: int
    is_transparent: bool
    tcp_info: bytes
    """The raw `tcp_info`, which may be empty while the connection is being made."""
    inode: int = 0
    """The socket's inode, or 0 until a process has accepted the connection."""
    is_v6_only: bool = False
    """Whether IPV6_V6ONLY is set. Known only for listeners."""

    @property
    def peer(self) -> IPv4Address | IPv6Address:
        """The remote IP address; an IPv4-mapped address is given as IPv4."""
        return self._decode(self.peer_address)

    @property
    def own(self) -> IPv4Address | IPv6Address:
        """The local IP address; an IPv4-mapped address is given as IPv4."""
        return self._decode(self.own_address)

    def _decode(self, packed: bytes) -> IPv4Address | IPv6Address:
        """Converts a packed address of this socket's family, turning an IPv4-mapped address into IPv4."""
        address = ip_address(packed[:4] if self.family == socket.AF_INET else packed)
        mapped = address.ipv4_mapped if isinstance(address, IPv6Address) else None
        return mapped or address


def iter_tcp_sockets(netlink: Netlink, states: Iterable[int], own_port: int = 0) -> Iterator[TcpSocket]:
    """Yields the TCP sockets that are in one of these states on `own_port`, or on any port if that is 0."""
    mask = sum(1 << state for state in states)
    socket_id = _ID.pack(own_port, 0, b"", b"")
    for family in (socket.AF_INET, socket.AF_INET6):
        yield from map(_parse, netlink.dump(_BY_FAMILY, _encode_request(family, socket_id, mask)))


def refresh_socket(netlink: Netlink, earlier: TcpSocket) -> TcpSocket | None:
    """Returns the current state of a socket that was listed earlier, or None if it is gone."""
    try:
        return _parse(netlink.get(_BY_FAMILY, _encode_request(earlier.family, earlier.id)))
    except OSError as error:
        if error.errno in _GONE:
            return None
        raise


def _encode_request(family: int, socket_id: bytes, states: int = 0) -> bytes:
    """Encodes a sock_diag request for TCP sockets that also asks for their `tcp_info`."""
    return _REQUEST.pack(family, socket.IPPROTO_TCP, 1 << (_TCP_INFO - 1), states, socket_id)


def _parse(entry: bytes) -> TcpSocket:
    """Decodes one socket's entry in a sock_diag reply."""
    family, state, socket_id, unread, unsent, inode = _ENTRY.unpack_from(entry)
    own_port, peer_port, own, peer = _ID.unpack(socket_id)
    attributes = dict(parse_attributes(entry[_ENTRY.size :]))
    return TcpSocket(
        family,
        state,
        socket_id,
        own_port,
        peer_port,
        own,
        peer,
        unread,
        unsent,
        is_transparent=bool(attributes.get(_SOCKET_OPTIONS, b"\0")[0] & _TRANSPARENT),
        tcp_info=attributes.get(_TCP_INFO, b""),
        inode=inode,
        is_v6_only=bool(attributes.get(_V6_ONLY, b"\0")[0]),
    )
