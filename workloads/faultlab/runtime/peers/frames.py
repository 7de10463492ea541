"""Frames on a peer connection.

A frame is `uint32 length, uint8 channel, payload` (little endian; `length` counts the payload). The first
channels belong to the handshake (handshake.py); from FIRST_CHANNEL on they belong to the system. After the
handshake only the dialling side sends. If both sides keep logical clocks, it sends a CLOCKS frame before
each of the system's.
"""

import struct

from ..errors import ProtocolError

HELLO = 1
WELCOME = 2
REFUSED = 3
CHALLENGE = 4
PROOF = 5
REFUSED_IDENTITY = 6
CLOCKS = 7
FIRST_CHANNEL = 16

MAX_FRAME_BYTES = 16 * 1024 * 1024
MAX_HANDSHAKE_BYTES = 4096
"""The bound on frames until the handshake is done."""

_HEADER = struct.Struct("<IB")


def encode_frame(channel: int, payload: bytes) -> bytes:
    """Returns the payload behind a header with its length and channel.

    Raises ValueError if `payload` is longer than MAX_FRAME_BYTES.
    """
    if len(payload) > MAX_FRAME_BYTES:
        raise ValueError(f"a frame of {len(payload)} bytes; at most {MAX_FRAME_BYTES} are allowed")
    return _HEADER.pack(len(payload), channel) + payload


class FrameReader:
    """Splits a stream into frames. Buffers at most one frame, and nothing of a frame that is too long."""

    def __init__(self, max_frame_bytes: int = MAX_FRAME_BYTES) -> None:
        self.max_frame_bytes = max_frame_bytes
        self._header = b""
        self._channel = 0
        self._missing = 0
        self._payload = bytearray()
        """The bytes of the frame that is under way; `_missing` bytes of it are still to come."""

    @property
    def buffered_bytes(self) -> int:
        """The number of buffered bytes of the incomplete frame."""
        return len(self._header) + len(self._payload)

    def feed(self, data: bytes) -> list[tuple[int, bytes]]:
        """Returns the (channel, payload) frames that `data` completes, and buffers the rest.

        Raises ProtocolError if a frame is too large.
        """
        frames: list[tuple[int, bytes]] = []
        offset = 0
        end = len(data)
        if self._missing:
            offset = min(self._missing, end)
            self._payload += data[:offset]
            self._missing -= offset
            if self._missing:
                return frames
            frames.append((self._channel, bytes(self._payload)))
            self._payload = bytearray()
        elif self._header:
            data = self._header + data
            self._header = b""
            end = len(data)
        while end - offset >= _HEADER.size:
            length, channel = _HEADER.unpack_from(data, offset)
            if length > self.max_frame_bytes:
                raise ProtocolError(f"a frame of {length} bytes; at most {self.max_frame_bytes} are allowed")
            offset += _HEADER.size
            if length > end - offset:
                self._channel = channel
                self._missing = length - (end - offset)
                self._payload += data[offset:]
                return frames
            frames.append((channel, data[offset : offset + length]))
            offset += length
        self._header = data[offset:]
        return frames
