"""Opens a file as a stream of bytes without compression and without UTF-8's byte order mark."""

import bz2
import codecs
import gzip
import io
import lzma
import sys
import zlib
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager
from pathlib import Path
from typing import Any

from faultlab.history.events import HistoryError
from faultlab.history.limits import MAX_COMPRESSION_LAYERS

_CHUNK_BYTES = 1 << 16
DECOMPRESSION_ERRORS = (EOFError, zlib.error, lzma.LZMAError, gzip.BadGzipFile)
"""The errors raised for a truncated or corrupt compressed file."""


@contextmanager
def open_plain(path: Path | None) -> Iterator[io.BufferedReader]:
    """Opens a file, or standard input if `path` is None, and removes any gzip, zstd, xz or bzip2 compression.

    Raises OSError, and HistoryError for too many layers of compression.
    """
    with ExitStack() as stack:
        source: Any = sys.stdin.buffer if path is None else stack.enter_context(path.open("rb"))
        for _ in range(MAX_COMPRESSION_LAYERS + 1):
            # With this second buffer, `peek` gives a whole chunk even if a pipe delivers it in pieces.
            stream = io.BufferedReader(source, _CHUNK_BYTES)
            stack.callback(stream.detach)  # It would close standard input.
            head = stream.peek()
            decompress = next((opener for magic, opener in _OPENERS.items() if head.startswith(magic)), None)
            if decompress is None:
                if head.startswith(codecs.BOM_UTF8):
                    stream.read(len(codecs.BOM_UTF8))
                yield stream
                return
            source = stack.enter_context(decompress(stream))
    raise HistoryError(f"it has more layers of compression than the limit of {MAX_COMPRESSION_LAYERS}")


@contextmanager
def _open_zstd(stream: io.BufferedReader) -> Iterator[io.BufferedIOBase]:
    """Opens the decompressed bytes. Raises HistoryError if they are damaged."""
    from compression import zstd  # Imported late: the browser's Python lacks it.

    try:
        with zstd.open(stream) as unpacked:
            yield unpacked
    except zstd.ZstdError as error:
        raise HistoryError(f"the compressed file is cut off or damaged: {error}") from error


_OPENERS: dict[bytes, Callable[[io.BufferedReader], AbstractContextManager[Any]]] = {
    b"\x1f\x8b": gzip.open,
    b"\x28\xb5\x2f\xfd": _open_zstd,
    b"\xfd7zXZ\x00": lzma.open,
    b"BZh": bz2.open,
}
"""How to decompress a stream, by its first bytes."""
