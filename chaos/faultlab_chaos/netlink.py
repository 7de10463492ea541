"""A minimal netlink client, for what the agent sends to every pod every second.

pyroute2 does not encode nftables' `fwd`, and it holds the interpreter for milliseconds per message. Every
packet in the shaper would feel that, and the leases of a few hundred pods could not be renewed in time.
"""

import errno
import itertools
import os
import socket
import struct
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

ROUTE: Final = 0
NETFILTER: Final = 12
ACK: Final = 0x4
CREATE: Final = 0x400
APPEND: Final = 0x800
_REQUEST: Final = 0x1
_DUMP: Final = 0x300
_ERROR: Final = 2
_DONE: Final = 3
_NESTED: Final = 0x8000
_NUMBER_MASK: Final = 0x3FFF
_HEADER: Final = struct.Struct("=IHHII")
_ATTRIBUTE: Final = struct.Struct("=HH")
_MAX_CHUNK_BYTES: Final = 32_768
"""The kernel sends a dump in chunks of at most this size."""


class Message(NamedTuple):
    type: int
    body: bytes
    flags: int = ACK


def attribute(number: int, value: bytes | str) -> bytes:
    """Encodes one netlink attribute, padded to four bytes. A string is terminated with a zero byte."""
    data = value.encode() + b"\0" if isinstance(value, str) else value
    return _ATTRIBUTE.pack(4 + len(data), number) + data + bytes(-len(data) % 4)


def nested(number: int, *attributes: bytes) -> bytes:
    """Encodes an attribute that contains other attributes."""
    return attribute(number | _NESTED, b"".join(attributes))


def parse_attributes(data: bytes) -> Iterator[tuple[int, bytes]]:
    """Yields the number and the value of each attribute in the data."""
    offset = 0
    while offset < len(data):
        length, number = _ATTRIBUTE.unpack_from(data, offset)
        yield number & _NUMBER_MASK, data[offset + _ATTRIBUTE.size : offset + length]
        offset += length + -length % 4


class Netlink:
    """A socket in the network namespace of the thread that opens it."""

    def __init__(self, protocol: int) -> None:
        self._socket = socket.socket(socket.AF_NETLINK, socket.SOCK_RAW | socket.SOCK_NONBLOCK, protocol)
        self._numbers = itertools.count(1)

    def request(self, messages: Sequence[Message]) -> None:
        """Sends the messages, and raises OSError for the first one that the kernel refuses.

        The kernel has replied by the time `send` returns, so this never waits.
        """
        self._send(messages)
        codes: list[int] = []
        for _ in messages:
            try:
                reply = self._socket.recv(4096)
            except BlockingIOError:
                break
            if _HEADER.unpack_from(reply)[1] == _ERROR:
                codes.append(-struct.unpack_from("=i", reply, _HEADER.size)[0])
        if not codes:
            raise OSError(errno.EPROTO, os.strerror(errno.EPROTO))
        for code in codes:
            if code:  # 0 is an acknowledgement.
                raise OSError(code, os.strerror(code))

    def get(self, kind: int, body: bytes) -> bytes:
        """Requests one entry, and returns its body. Raises OSError."""
        self._send([Message(kind, body, 0)])
        reply = self._socket.recv(_MAX_CHUNK_BYTES)
        length, reply_kind = _HEADER.unpack_from(reply)[:2]
        if reply_kind == _ERROR:
            code = -struct.unpack_from("=i", reply, _HEADER.size)[0]
            raise OSError(code, os.strerror(code))
        return reply[_HEADER.size : length]

    def dump(self, kind: int, body: bytes) -> list[bytes]:
        """Returns the body of each entry that the kernel lists. Raises OSError."""
        self._send([Message(kind, body, _DUMP)])
        entries: list[bytes] = []
        while True:
            # Reading one chunk queues the next.
            chunk = self._socket.recv(_MAX_CHUNK_BYTES)
            offset = 0
            while offset < len(chunk):
                length, reply_kind = _HEADER.unpack_from(chunk, offset)[:2]
                entry = chunk[offset + _HEADER.size : offset + length]
                if reply_kind in (_DONE, _ERROR):
                    if code := -struct.unpack_from("=i", entry)[0]:
                        raise OSError(code, os.strerror(code))
                    return entries
                entries.append(entry)
                offset += length + -length % 4

    def close(self) -> None:
        self._socket.close()

    def _send(self, messages: Sequence[Message]) -> None:
        """Sends the messages as numbered requests in one datagram, without waiting for replies."""
        self._socket.send(
            b"".join(
                _HEADER.pack(_HEADER.size + len(body), kind, _REQUEST | flags, next(self._numbers), 0) + body
                for kind, body, flags in messages
            )
        )
