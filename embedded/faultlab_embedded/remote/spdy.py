"""Encodes and decodes the subset of SPDY/3.1 that Kubernetes' clients use. No I/O.

Streams are opened, accepted, written, half-closed and reset. There is no flow control and there are no
priorities: neither Kubernetes' clients nor its servers heed them. Draft: "SPDY Protocol - Draft 3.1".
"""

import struct
import zlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

MAX_FRAME_BYTES = 1024 * 1024
"""The limit on a frame's size. Clients write chunks of 32 KiB."""
MAX_HEADER_BYTES = 64 * 1024
CANCEL = 5
"""A reset's reason: the stream is not needed any more."""

_VERSION = 3
_SYN_STREAM = 1
_SYN_REPLY = 2
_RST_STREAM = 3
_PING = 6
_GOAWAY = 7
_FLAG_FIN = 0x01
_WORDS = (
    "options|head|post|put|delete|trace|accept|accept-charset|accept-encoding|accept-language|accept-ranges|"
    "age|allow|authorization|cache-control|connection|content-base|content-encoding|content-language|"
    "content-length|content-location|content-md5|content-range|content-type|date|etag|expect|expires|from|"
    "host|if-match|if-modified-since|if-none-match|if-range|if-unmodified-since|last-modified|location|"
    "max-forwards|pragma|proxy-authenticate|proxy-authorization|range|referer|retry-after|server|te|trailer|"
    "transfer-encoding|upgrade|user-agent|vary|via|warning|www-authenticate|method|get|status|200 OK|version|"
    "HTTP/1.1|url|public|set-cookie|keep-alive|origin"
)
_TEXT = (
    "100101201202205206300302303304305306307402405406407408409410411412413414415416417502504505"
    "203 Non-Authoritative Information204 No Content301 Moved Permanently400 Bad Request401 Unauthorized"
    "403 Forbidden404 Not Found500 Internal Server Error501 Not Implemented503 Service Unavailable"
    "Jan Feb Mar Apr May Jun Jul Aug Sept Oct Nov Dec 00:00:00 Mon, Tue, Wed, Thu, Fri, Sat, Sun, GMT"
    "chunked,text/html,image/png,image/jpg,image/gif,application/xml,application/xhtml+xml,text/plain,"
    "text/javascript,publicprivatemax-age=gzip,deflate,sdchcharset=utf-8charset=iso-8859-1,utf-,*,enq=0."
)
DICTIONARY = (
    b"".join(struct.pack(">I", len(word)) + word.encode() for word in _WORDS.split("|")) + _TEXT.encode()
)
"""The initial dictionary for header compression (section 2.6.10.1 of the draft)."""


class SpdyError(Exception):
    """The peer sent invalid SPDY/3.1, or exceeded a size limit."""


@dataclass(frozen=True, slots=True)
class StreamOpened:
    """The peer opened a stream, and waits for `Codec.reply`."""

    stream: int
    headers: Mapping[str, str]
    last: bool


@dataclass(frozen=True, slots=True)
class Data:
    """Data on a stream, possibly empty. `last` means that the peer has half-closed the stream."""

    stream: int
    data: bytes
    last: bool


@dataclass(frozen=True, slots=True)
class Reset:
    """A stream was closed."""

    stream: int


@dataclass(frozen=True, slots=True)
class Ping:
    """A ping frame, echoed unchanged if its id belongs to the peer."""

    number: int


@dataclass(frozen=True, slots=True)
class GoAway:
    """The peer will open no more streams."""


Frame = StreamOpened | Data | Reset | Ping | GoAway


class Codec:
    """The encoder and decoder for one end of a connection.

    Header blocks share a compressor, so every encoded frame must be sent, in the order of encoding.
    """

    def __init__(self) -> None:
        self._buffer = bytearray()
        self._inflate = zlib.decompressobj(zdict=DICTIONARY)
        self._deflate = zlib.compressobj(zdict=DICTIONARY)

    # Decoding

    def feed(self, data: bytes) -> Iterator[Frame]:
        """Consumes received bytes, and yields the frames that they complete. Raises SpdyError."""
        self._buffer += data
        while len(self._buffer) >= 8:
            first, second = struct.unpack_from(">II", self._buffer)
            length = second & 0xFFFFFF
            if length > MAX_FRAME_BYTES:
                raise SpdyError(f"a frame of {length} bytes; at most {MAX_FRAME_BYTES} are taken")
            if len(self._buffer) < 8 + length:
                return
            body = bytes(self._buffer[8 : 8 + length])
            del self._buffer[: 8 + length]
            last = bool(second >> 24 & _FLAG_FIN)
            if not first >> 31:
                yield Data(first, body, last)
            elif (frame := self._decode_control_frame(first, body, last)) is not None:
                yield frame

    def _decode_control_frame(self, first: int, body: bytes, last: bool) -> Frame | None:
        """Returns the decoded control frame, or None for an ignored kind. Raises SpdyError if invalid."""
        if first >> 16 & 0x7FFF != _VERSION:
            raise SpdyError(f"version {first >> 16 & 0x7FFF} of SPDY; this is version {_VERSION}")
        kind = first & 0xFFFF
        if kind == _GOAWAY:
            return GoAway()
        if kind not in (_SYN_STREAM, _RST_STREAM, _PING):
            return None  # settings, windows and later headers: nothing here depends on them
        if len(body) < (10 if kind == _SYN_STREAM else 4):
            raise SpdyError(f"a frame of kind {kind} with {len(body)} bytes is cut short")
        number = int.from_bytes(body[:4]) & 0x7FFFFFFF
        if kind == _PING:
            return Ping(number)
        if kind == _RST_STREAM:
            return Reset(number)
        return StreamOpened(number, self._decode_headers(body[10:]), last)

    def _decode_headers(self, block: bytes) -> dict[str, str]:
        """Decompresses a header block into names and values. Raises SpdyError if invalid or too large."""
        try:
            plain = self._inflate.decompress(block, MAX_HEADER_BYTES)
            if self._inflate.unconsumed_tail:
                raise SpdyError(f"headers of more than {MAX_HEADER_BYTES} bytes")
            (count,) = struct.unpack_from(">I", plain)
            words: list[str] = []
            offset = 4
            for _ in range(min(2 * count, len(plain))):
                (length,) = struct.unpack_from(">I", plain, offset)
                words.append(plain[offset + 4 : offset + 4 + length].decode("latin-1"))
                offset += 4 + length
        except (zlib.error, struct.error) as error:
            raise SpdyError(f"headers that cannot be read: {error}") from error
        return dict(zip(words[::2], words[1::2], strict=False))

    # Encoding

    def open(self, stream: int, headers: Mapping[str, str]) -> bytes:
        """Encodes a SYN_STREAM frame, which opens a stream. A client's stream ids are odd and increasing."""
        return _encode_control_frame(
            _SYN_STREAM, struct.pack(">IIH", stream, 0, 0) + self._encode_headers(headers)
        )

    def reply(self, stream: int) -> bytes:
        """Encodes a SYN_REPLY frame, which accepts a stream that the peer opened."""
        return _encode_control_frame(_SYN_REPLY, struct.pack(">I", stream) + self._encode_headers({}))

    def _encode_headers(self, headers: Mapping[str, str]) -> bytes:
        """Returns the headers as a block that is compressed with the connection's zlib stream."""
        words: list[bytes] = []
        for name, value in headers.items():
            words += (name.encode("latin-1"), value.encode("latin-1"))
        plain = struct.pack(">I", len(headers))
        plain += b"".join(struct.pack(">I", len(word)) + word for word in words)
        return self._deflate.compress(plain) + self._deflate.flush(zlib.Z_SYNC_FLUSH)


def encode_data(stream: int, content: bytes, *, last: bool = False) -> bytes:
    """Encodes a data frame. `last` half-closes this side of the stream."""
    return struct.pack(">II", stream, (_FLAG_FIN if last else 0) << 24 | len(content)) + content


def encode_reset(stream: int) -> bytes:
    """Encodes a RST_STREAM frame, which closes both sides of a stream at once."""
    return _encode_control_frame(_RST_STREAM, struct.pack(">II", stream, CANCEL))


def encode_ping(number: int) -> bytes:
    """Encodes a PING frame. A server's own ids are even."""
    return _encode_control_frame(_PING, struct.pack(">I", number))


def encode_go_away() -> bytes:
    """Encodes a GOAWAY frame, which announces that this side is closing the connection."""
    return _encode_control_frame(_GOAWAY, struct.pack(">II", 0, 0))


def _encode_control_frame(kind: int, body: bytes) -> bytes:
    """Returns a control frame of the given type without flags: the 8-byte header and the body."""
    return struct.pack(">II", 1 << 31 | _VERSION << 16 | kind, len(body)) + body
