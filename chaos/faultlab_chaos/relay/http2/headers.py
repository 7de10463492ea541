"""Fast paths for header blocks (HPACK, RFC 7541), which would otherwise take half of a gRPC call's relay
time.
"""

from typing import Final, cast

import hpack
from hpack.hpack import encode_integer

from faultlab_chaos.relay.link import MAX_HEAD_BYTES
from faultlab_chaos.relay.matching import Headers

NO_TABLE: Final = b"\x20"
"""Begins the first block, and sets the table's size to 0. No setting of the peer can then be lower."""
_LITERAL: Final = b"\x00"
_NEVER_INDEXED: Final = b"\x10"
_SHORT_LENGTHS: Final = [bytes([length]) for length in range(127)]
_REFERENCES: Final = bytes(range(0x80, 0xFF))
"""Each of these bytes stands for a header in the table."""
_MAX_CACHED: Final = 32


def encode(headers: Headers) -> bytes:
    """Returns an HPACK block with each header written out in full, which needs no table."""
    pieces: list[bytes] = []
    for header in headers:
        name, value = header
        kind = _NEVER_INDEXED if isinstance(header, hpack.NeverIndexedHeaderTuple) else _LITERAL
        pieces += (kind, _encode_length(name), name, _encode_length(value), value)
    return b"".join(pieces)


def _encode_length(text: bytes) -> bytes:
    """Returns the length of `text` as an HPACK integer with a 7-bit prefix."""
    return _SHORT_LENGTHS[len(text)] if len(text) < 127 else bytes(encode_integer(len(text), 7))


class Decoder:
    """An HPACK decoder that caches blocks which only refer to the table, until another block changes the
    table.
    """

    def __init__(self) -> None:
        self._decoder = hpack.Decoder(MAX_HEAD_BYTES)
        # After an upgrade from HTTP/1, the server starts with the caller's settings, not with the relay's.
        self._decoder.max_allowed_table_size = 65_536
        self._cache: dict[bytes, Headers] = {}

    def decode(self, block: bytes) -> Headers:
        """Returns a block's headers, as a shared list that must not be changed. Raises hpack's errors."""
        headers = self._cache.get(block)
        if headers is None:
            headers = cast(Headers, self._decoder.decode(block, raw=True))
            if block.lstrip(_REFERENCES):
                self._cache.clear()
            elif len(self._cache) < _MAX_CACHED and len(block) <= _MAX_CACHED:
                self._cache[block] = headers
        return headers
