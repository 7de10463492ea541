"""Opens a file as plain UTF-8, handling compression, byte-order marks and UTF-16."""

import bz2
import codecs
import gzip
import io
import lzma
import sys
import zlib
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, BinaryIO, cast

from faultlab.history.events import HistoryError
from faultlab.history.limits import MAX_COMPRESSION_LAYERS

_CHUNK_BYTES = 1 << 16
_BYTE_ORDER_MARKS = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF32_LE, "utf-32-le"),
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)
DECOMPRESSION_ERRORS = (EOFError, zlib.error, lzma.LZMAError, gzip.BadGzipFile)
"""The errors raised for a truncated or corrupt compressed file."""


@contextmanager
def open_plain(path: Path | None) -> Iterator[io.BufferedReader]:
    """Opens a file as a stream of uncompressed UTF-8, or standard input if `path` is None. Raises OSError."""
    if path is None:
        yield _decode_stream(sys.stdin.buffer)
        return
    with path.open("rb") as file:
        yield _decode_stream(file)


def _decode_stream(stream: BinaryIO, layers: int = 0) -> io.BufferedReader:
    """Returns the stream as UTF-8 without a byte-order mark, after removing any gzip, zstd, xz or bzip2
    compression. `layers` counts the compression layers removed so far; too many raise HistoryError.
    """
    if layers > MAX_COMPRESSION_LAYERS:
        raise HistoryError(f"it has more layers of compression than the limit of {MAX_COMPRESSION_LAYERS}")
    head = stream.read(_CHUNK_BYTES)
    whole = _chunks_to_stream(_read_chunks(head, stream))
    if head.startswith(b"\x1f\x8b"):
        return _decode_stream(cast(BinaryIO, gzip.GzipFile(fileobj=whole)), layers + 1)
    if head.startswith(b"\x28\xb5\x2f\xfd"):
        return _decode_stream(_decompress_zstd(whole), layers + 1)
    if head.startswith(b"\xfd7zXZ\x00"):
        return _decode_stream(cast(BinaryIO, lzma.open(whole)), layers + 1)
    if head.startswith(b"BZh"):
        return _decode_stream(cast(BinaryIO, bz2.open(whole)), layers + 1)
    encoding, mark = _detect_encoding(head)
    if encoding == "utf-8":
        whole.read(mark)
        return whole
    return _chunks_to_stream(_transcode_to_utf8(_read_chunks(head[mark:], stream), encoding))


def _chunks_to_stream(pieces: Iterator[bytes]) -> io.BufferedReader:
    """Returns a buffered binary stream that reads from an iterator of chunks."""
    return io.BufferedReader(cast(io.RawIOBase, _ChunkStream(pieces)), _CHUNK_BYTES)


def _decompress_zstd(stream: io.BufferedReader) -> BinaryIO:
    """Returns a stream of the decompressed bytes. Raises HistoryError if Python has no zstd module."""
    try:
        # Imported late: the package may be missing, and few histories need it.
        if sys.version_info >= (3, 14):
            from compression import zstd
        else:
            from backports import zstd
    except ImportError as error:
        raise HistoryError(
            "it is compressed with zstd, which this Python cannot read; run zstd -d, or before Python 3.14"
            " install backports.zstd"
        ) from error

    def iter_chunks() -> Iterator[bytes]:
        try:
            with zstd.open(stream) as unpacked:
                while piece := unpacked.read(_CHUNK_BYTES):
                    yield piece
        except zstd.ZstdError as error:
            raise HistoryError(f"the compressed file is cut off or damaged: {error}") from error

    return _chunks_to_stream(iter_chunks())


def _detect_encoding(head: bytes) -> tuple[str, int]:
    """Returns the text's encoding and the length of its byte-order mark.

    UTF-16 without a mark is recognised by the zero bytes beside its first letters.
    """
    for mark, encoding in _BYTE_ORDER_MARKS:
        if head.startswith(mark):
            return encoding, len(mark)
    if len(head) >= 4 and head[0] and not head[1] and head[2] and not head[3]:
        return "utf-16-le", 0
    if len(head) >= 4 and not head[0] and head[1] and not head[2] and head[3]:
        return "utf-16-be", 0
    return "utf-8", 0


def _read_chunks(head: bytes, stream: BinaryIO) -> Iterator[bytes]:
    """Yields `head`, which was already read from the stream, and then the rest of the stream."""
    piece = head
    while piece:
        yield piece
        piece = stream.read(_CHUNK_BYTES)


def _transcode_to_utf8(pieces: Iterator[bytes], encoding: str) -> Iterator[bytes]:
    """Yields the chunks converted from `encoding` to UTF-8, with invalid bytes replaced."""
    decoder = codecs.getincrementaldecoder(encoding)("replace")
    for piece in pieces:
        yield decoder.decode(piece).encode()
    yield decoder.decode(b"", final=True).encode()


class _ChunkStream(io.RawIOBase):
    """A readable raw stream over an iterator of byte chunks."""

    def __init__(self, pieces: Iterator[bytes]) -> None:
        self._pieces = pieces
        self._rest = b""

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        """Copies bytes of the current chunk into the buffer, and returns their count; 0 at the end."""
        while not self._rest:
            piece = next(self._pieces, None)
            if piece is None:
                return 0
            self._rest = piece
        view = memoryview(buffer)
        count = min(len(view), len(self._rest))
        view[:count] = self._rest[:count]
        self._rest = self._rest[count:]
        return count
