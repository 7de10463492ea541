"""Inline commands: words on a line, with quotes as in Redis (`sdssplitargs`).

Between double quotes `\\n`, `\\r`, `\\t`, `\\b`, `\\a` and `\\xHH` stand for bytes, and any other character
behind a backslash for itself; between single quotes only `\\'` is special. A closing quote ends its word.
"""

import re

from ..errors import ProtocolError

_WORD = re.compile(
    rb"""
    \s*+ (?P<plain> [^\s"']*+ )
    (?: "(?P<double> (?> (?: [^"\\] | \\. )* ) )" | '(?P<single> (?> (?: \\' | [^'] )* ) )' )?
    (?= \s | \Z )
    """,
    re.VERBOSE | re.DOTALL,
)
_ESCAPE = re.compile(rb"\\(?:x([0-9a-fA-F]{2})|(.))", re.DOTALL)
_ESCAPED_BYTES = {b"n": b"\n", b"r": b"\r", b"t": b"\t", b"b": b"\b", b"a": b"\a"}

_HTTP_FIRST_WORDS = frozenset((b"POST", b"HOST:"))


def split_words(line: bytes) -> list[bytes]:
    """Splits a line into words. Raises ProtocolError if a quote is unclosed or is closed inside a word.

    HTTP raises ProtocolError too: a web page could make a browser write to this port, and its header lines
    would be run as commands.
    """
    words = line.split() if b'"' not in line and b"'" not in line else _split_quoted(line.strip())
    if words and (
        words[0].upper() in _HTTP_FIRST_WORDS or (len(words) == 3 and words[2].startswith(b"HTTP/"))
    ):
        raise ProtocolError("this is HTTP; the port speaks the Redis protocol")
    return words


def _split_quoted(line: bytes) -> list[bytes]:
    """Splits a line into words with quotes and escapes. Raises ProtocolError for unbalanced quotes."""
    words = []
    offset = 0
    while offset < len(line):
        word = _WORD.match(line, offset)
        if word is None:
            raise ProtocolError("unbalanced quotes in request")
        plain, double, single = word.groups()
        if double is not None:
            plain += _ESCAPE.sub(_unescape, double)
        elif single is not None:
            plain += single.replace(rb"\'", b"'")
        words.append(plain)
        offset = word.end()
    return words


def _unescape(escape: re.Match[bytes]) -> bytes:
    """Returns the byte that a matched backslash escape, hexadecimal or not, stands for."""
    digits, character = escape.groups()
    return bytes.fromhex(digits.decode()) if digits else _ESCAPED_BYTES.get(character, character)
