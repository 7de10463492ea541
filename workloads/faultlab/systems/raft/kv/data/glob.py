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
    for element in _translate_elements(pattern):
        if element:
            segments[-1].append(element)
        elif segments[-1] or len(segments) == 1:
            segments.append([])
    first, *rest = (b"".join(segment) for segment in segments)
    if rest:
        *middle, last = rest
        first += b"".join(b"(?>.*?%b)" % segment for segment in middle) + b".*" + last
    return re.compile(first, re.DOTALL)


def _translate_elements(pattern: bytes) -> Iterator[bytes]:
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
            allowed, position = _parse_bracket_class(pattern, position)
            yield b"[%b]" % b"".join(map(_escape_byte, sorted(allowed))) if allowed else b"(?!)"
        else:
            if byte == _ESCAPE and position < len(pattern):
                byte = pattern[position]
                position += 1
            yield _escape_byte(byte)


def _parse_bracket_class(pattern: bytes, position: int) -> tuple[set[int], int]:
    """Returns the bytes that a bracket class matches, and the position after it. A final `]` is optional."""
    inverted = pattern[position : position + 1] == b"^"
    position += inverted
    listed: set[int] = set()
    while position < len(pattern) and pattern[position] != _CLOSE:
        if pattern[position] == _ESCAPE and position + 1 < len(pattern):
            position += 1
            listed.add(pattern[position])
        elif pattern[position + 1 : position + 2] == b"-" and position + 2 < len(pattern):
            low, high = sorted((pattern[position], pattern[position + 2]))
            listed.update(range(low, high + 1))
            position += 2
        else:
            listed.add(pattern[position])
        position += 1
    return (set(range(256)) - listed if inverted else listed), position + 1


def _escape_byte(byte: int) -> bytes:
    """Returns the hexadecimal escape that matches the byte literally in a regular expression."""
    return b"\\x%02x" % byte
