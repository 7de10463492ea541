"""Patterns of KEYS and SCAN: `*`, `?`, `[a-c]`, `[^a]`, and a backslash as escape."""

import re
from collections.abc import Iterator
from functools import lru_cache

MAX_PATTERN_BYTES = 1024
_ANY, _OPEN, _CLOSE, _NOT, _TO, _ONE, _ESCAPE = b"*[]^-?\\"


@lru_cache(maxsize=64)
def compile_glob(pattern: bytes) -> re.Pattern[bytes]:
    """Compiles a glob for `fullmatch`. The first match between two stars is final, so no pattern is slow."""
    parts: list[list[bytes]] = [[]]
    for element in _elements(pattern):
        if element:
            parts[-1].append(element)
        elif parts[-1] or len(parts) == 1:
            parts.append([])
    first, *rest = (b"".join(part) for part in parts)
    if rest:
        *middle, last = rest
        first += b"".join(b"(?>.*?%b)" % part for part in middle) + b".*" + last
    return re.compile(first, re.DOTALL)


def _elements(pattern: bytes) -> Iterator[bytes]:
    """A regular expression for each element, matching one byte; nothing for a star."""
    at = 0
    while at < len(pattern):
        byte = pattern[at]
        at += 1
        if byte == _ANY:
            yield b""
        elif byte == _ONE:
            yield b"."
        elif byte == _OPEN:
            allowed, at = _class(pattern, at)
            yield b"[%b]" % b"".join(map(_literal, sorted(allowed))) if allowed else b"(?!)"
        else:
            if byte == _ESCAPE and at < len(pattern):
                byte = pattern[at]
                at += 1
            yield _literal(byte)


def _class(pattern: bytes, at: int) -> tuple[set[int], int]:
    """The bytes between brackets, and where it resumes. A bracket need not be closed at the end."""
    inverted = pattern[at : at + 1] == b"^"
    at += inverted
    found: set[int] = set()
    while at < len(pattern) and pattern[at] != _CLOSE:
        if pattern[at] == _ESCAPE and at + 1 < len(pattern):
            at += 1
            found.add(pattern[at])
        elif pattern[at + 1 : at + 2] == b"-" and at + 2 < len(pattern):
            low, high = sorted((pattern[at], pattern[at + 2]))
            found.update(range(low, high + 1))
            at += 2
        else:
            found.add(pattern[at])
        at += 1
    return (set(range(256)) - found if inverted else found), at + 1


def _literal(byte: int) -> bytes:
    return b"\\x%02x" % byte
