"""Encodes results as bytes, in RESP2 or RESP3."""

from decimal import Decimal
from math import isinf

type Result = int | float | bytes | str | list[Result] | dict[bytes | str, Result] | None
"""A command's reply: null, integer, score, bulk string, array or map. A `str` is a status line (`+OK`) or an
error line (`-ERR ...`) without its line end. MessagePack can carry all of them.

A map with None values is a set; one with scores is a sorted set, which RESP3 encodes as pairs.
"""


class Versioned(list[Result]):
    """A pair of a result and the version that it shows. Only clients in META mode get the version."""


def error_line(message: str) -> str:
    """Builds an error `Result`; `message` starts with its code. Removes line breaks, which would break
    framing."""
    return "-" + message.replace("\r", " ").replace("\n", " ")


def is_result(value: object, depth: int = 8) -> bool:
    """Returns whether a value from another process is a valid `Result`, nested at most `depth` deep."""
    kind = type(value)
    if kind is bytes or value is None:
        return True
    if isinstance(value, int):
        return kind is int and -(2**63) <= value < 2**63
    if isinstance(value, float):
        return value == value
    if isinstance(value, str):
        return value[:1] in ("+", "-") and "\r" not in value and "\n" not in value
    if depth and isinstance(value, list):
        return all(is_result(element, depth - 1) for element in value)
    if depth and isinstance(value, dict):
        return all(
            type(key) in (str, bytes) and is_result(element, depth - 1) for key, element in value.items()
        )
    return False


def encode(result: Result, resp3: bool) -> bytes:
    """Encodes a result for the wire, in RESP3 or else RESP2.

    Bytes become a bulk string, and a `str` is a ready line such as `+OK` or `-ERR`. In RESP2, a map is
    flattened to an array and a float is a bulk string.
    """
    if result == "+OK":
        return b"+OK\r\n"
    if isinstance(result, bytes):
        return b"$%d\r\n%b\r\n" % (len(result), result)
    if result is None:
        return b"_\r\n" if resp3 else b"$-1\r\n"
    if isinstance(result, str):
        return result.encode() + b"\r\n"
    if isinstance(result, int):
        return b":%d\r\n" % result
    if isinstance(result, list):
        # Most are long lists of texts: a call for each would take twice the time.
        elements = [
            b"$%d\r\n%b\r\n" % (len(element), element) if type(element) is bytes else encode(element, resp3)
            for element in result
        ]
        return b"*%d\r\n%b" % (len(result), b"".join(elements))
    if isinstance(result, float):
        text = _format_score(result)
        return b",%b\r\n" % text if resp3 else b"$%d\r\n%b\r\n" % (len(text), text)
    return _encode_map(result, resp3)


def _encode_map(result: dict[bytes | str, Result], resp3: bool) -> bytes:
    """Encodes a dict as a RESP3 map, or as a set if its values are None, or as pairs if they are floats.

    In RESP2, each of these is a flat array.
    """
    keys = [encode(key.encode() if isinstance(key, str) else key, resp3) for key in result]
    first = next(iter(result.values()), b"")
    if first is None:
        return (b"~%d\r\n" if resp3 else b"*%d\r\n") % len(keys) + b"".join(keys)
    values = [encode(value, resp3) for value in result.values()]
    if not resp3:
        head = b"*%d\r\n" % (2 * len(keys))
        pair = b""
    elif isinstance(first, float):
        head = b"*%d\r\n" % len(keys)
        pair = b"*2\r\n"
    else:
        head = b"%%%d\r\n" % len(keys)
        pair = b""
    return head + b"".join([pair + key + value for key, value in zip(keys, values, strict=True)])


def _format_score(value: float) -> bytes:
    """Formats a score with the shortest exact digits, in the notation that Redis 8 chooses."""
    if isinf(value):
        return repr(value).encode()
    if abs(value) <= 2**62 and value == int(value):
        return b"%d" % int(value)
    number = Decimal(repr(value)).normalize()
    exponent = int(number.as_tuple().exponent)
    plain = exponent < 8 if exponent >= 0 else exponent > -7 or abs(number.adjusted()) < 4
    return format(number, "f" if plain else "e").encode()


def encode_meta(member: str | None, term: int | None, resp3: bool, version: Result = None) -> bytes:
    """Encodes the second half of a reply under `CLIENT META ON`: `[member, term]`, and the version if any."""
    origin = encode(member.encode() if member else None, resp3) + encode(term, resp3)
    return b"*2\r\n" + origin if version is None else b"*3\r\n" + origin + encode(version, resp3)
