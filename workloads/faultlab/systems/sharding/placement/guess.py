"""Guesses split points for unseen keys, assuming that they consist of digits and lower-case letters.

Later splits, by load or by a sample of keys, correct a wrong guess.
"""

from itertools import takewhile

DIGITS = b"0123456789"
LETTERS = DIGITS + b"abcdefghijklmnopqrstuvwxyz"
_BYTES = bytes(range(256))
_DEPTH = 16
"""The number of bytes considered after the common prefix of both ends."""


def guess_split_points(
    start: bytes, end: bytes | None, parts: int, alphabet: bytes = LETTERS
) -> tuple[bytes, ...]:
    """Returns sorted keys that split the range from `start` to `end` into `parts` similar pieces.

    An `end` of None is unbounded. Returns fewer keys if the range is too narrow.
    """
    points = _interpolate(start, end, parts, alphabet)
    return (
        points if len(points) == parts - 1 else max(points, _interpolate(start, end, parts, _BYTES), key=len)
    )


def common_prefix(first: bytes, second: bytes) -> bytes:
    """Returns the common prefix of two keys."""
    equal_pairs = takewhile(lambda pair: pair[0] == pair[1], zip(first, second, strict=False))
    return first[: sum(1 for _ in equal_pairs)]


def _interpolate(start: bytes, end: bytes | None, parts: int, alphabet: bytes) -> tuple[bytes, ...]:
    """Returns up to `parts` - 1 evenly spaced keys strictly between `start` and `end`.

    A key is treated as a fraction whose digits are letters of the alphabet. An `end` of None is unbounded.
    """
    common = b"" if end is None else common_prefix(start, end)
    base = len(alphabet)
    low = _key_to_number(start[len(common) :], alphabet)
    high = base**_DEPTH if end is None else _key_to_number(end[len(common) :], alphabet)
    # Round to keep the keys short, but by no more than an eighth of a piece.
    granularity = 1
    while granularity * base * 8 * parts <= high - low:
        granularity *= base
    points: list[bytes] = []
    for part in range(1, parts):
        number = low + (high - low) * part // parts
        key = common + _number_to_key(number - number % granularity, alphabet)
        if key > (points[-1] if points else start) and (end is None or key < end):
            points.append(key)
    return tuple(points)


def _key_to_number(key: bytes, alphabet: bytes) -> int:
    """Converts a key's first `_DEPTH` bytes into a number, with the alphabet as its digits.

    A byte that is not in the alphabet counts as the next higher letter, and ends the key.
    """
    base = len(alphabet)
    number = 0
    digits_left = _DEPTH
    for byte in key[:_DEPTH]:
        digit = sum(letter < byte for letter in alphabet)
        number = number * base + digit
        digits_left = digits_left - 1
        if digit == base or alphabet[digit] != byte:
            break
    return number * int(base**digits_left)


def _number_to_key(number: int, alphabet: bytes) -> bytes:
    """Writes a number as `_DEPTH` digits of the alphabet, and strips the trailing zero digits."""
    digits = bytearray()
    for _ in range(_DEPTH):
        number, digit = divmod(number, len(alphabet))
        digits.append(alphabet[digit])
    digits.reverse()
    return bytes(digits).rstrip(alphabet[:1])
