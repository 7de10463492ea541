"""Opens a file as a stream of bytes without compression and without UTF-8's byte order mark."""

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
    """Returns the stream without a byte order mark, after removing any gzip, zstd, xz or bzip2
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
    return _chunks_to_stream(_read_chunks(head.removeprefix(codecs.BOM_UTF8), stream))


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


def _read_chunks(head: bytes, stream: BinaryIO) -> Iterator[bytes]:
    """Yields `head`, which was already read from the stream, and then the rest of the stream."""
    piece = head
    while piece:
        yield piece
        piece = stream.read(_CHUNK_BYTES)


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
