"""Patterns of KEYS and SCAN: `*`, `?`, `[a-c]`, `[^a]`, and a backslash as escape."""

import re
from collections.abc import Iterator
from functools import lru_cache

MAX_PATTERN_BYTES = 1024
_ANY, _OPEN, _CLOSE, _NOT, _TO, _ONE, _ESCAPE = b"*[]^-?\\"


@lru_cache(maxsize=64)
def compile_glob(pattern: bytes) -> re.Pattern[bytes]:
    """Compiles a glob for `fullmatch`. The first match between two stars is final, so no pattern is slow."""
    segments: list[list[bytes]] = [[]]
    for element in _elements(pattern):
        if element:
            segments[-1].append(element)
        elif segments[-1] or len(segments) == 1:
            segments.append([])
    first, *rest = (b"".join(segment) for segment in segments)
    if rest:
        *middle, last = rest
        first += b"".join(b"(?>.*?%b)" % segment for segment in middle) + b".*" + last
    return re.compile(first, re.DOTALL)


def _elements(pattern: bytes) -> Iterator[bytes]:
    """Yields a regular expression for each single-byte element of the glob, and b"" for a star."""
    position = 0
    while position < len(pattern):
        byte = pattern[position]
        position += 1
        if byte == _ANY:
            yield b""
        elif byte == _ONE:
            yield b"."
        elif byte == _OPEN:
            allowed, position = _class(pattern, position)
            yield b"[%b]" % b"".join(map(_literal, sorted(allowed))) if allowed else b"(?!)"
        else:
            if byte == _ESCAPE and position < len(pattern):
                byte = pattern[position]
                position += 1
            yield _literal(byte)


def _class(pattern: bytes, at: int) -> tuple[set[int], int]:
    """Returns the bytes that a bracket class matches, and the position after it. A final `]` is optional."""
    inverted = pattern[at : at + 1] == b"^"
    at += inverted
    listed: set[int] = set()
    while at < len(pattern) and pattern[at] != _CLOSE:
        if pattern[at] == _ESCAPE and at + 1 < len(pattern):
            at += 1
            listed.add(pattern[at])
        elif pattern[at + 1 : at + 2] == b"-" and at + 2 < len(pattern):
            low, high = sorted((pattern[at], pattern[at + 2]))
            listed.update(range(low, high + 1))
            at += 2
        else:
            listed.add(pattern[at])
        at += 1
    return (set(range(256)) - listed if inverted else listed), at + 1


def _literal(byte: int) -> bytes:
    return b"\\x%02x" % byte
