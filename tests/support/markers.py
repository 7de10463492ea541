"""Searches outputs for planted secrets, also where they are packed or encoded.

A marker is `Mk7` and a word, such as Mk7Index. This file shares no code with the lab's masking.
"""

import base64
import re
import zlib
from collections.abc import Iterator
from contextlib import suppress
from urllib.parse import unquote_to_bytes

_MARKER = re.compile(rb"Mk7[A-Z][a-z]{3,}")
_BASE64 = re.compile(rb"[A-Za-z0-9+/_-]{12,}")
_ZSTD = b"\x28\xb5\x2f\xfd"


def markers_in(content: bytes | str, depth: int = 4) -> set[str]:
    """The markers in the content, and in all that can be decoded from it."""
    data = content.encode() if isinstance(content, str) else content
    assert not data.startswith(_ZSTD), "the lab has begun to use zstd: unpack it here"
    found = {marker.decode() for marker in _MARKER.findall(data)}
    for decoded in _decodings(data) if depth else ():
        found |= markers_in(decoded, depth - 1)
    return found


def _decodings(data: bytes) -> Iterator[bytes]:
    for window in (31, 15, -15):  # gzip, zlib, and deflate without a header
        with suppress(zlib.error):
            yield zlib.decompress(data, window)
    if data.startswith(b"\xff\xfe"):
        yield data.decode("utf-16", errors="replace").encode()
    for run in set(_BASE64.findall(unquote_to_bytes(data))):
        text = run.replace(b"-", b"+").replace(b"_", b"/")
        for start in range(4):
            part = text[start:]
            yield base64.b64decode(part + b"A" * (-len(part) % 4))
    yield from map(unquote_to_bytes, set(re.findall(rb"\b\w*+(?:%\w++)+", data)) if b"%" in data else ())
