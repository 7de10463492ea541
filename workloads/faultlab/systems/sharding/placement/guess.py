"""Guesses split points for unseen keys, assuming that they consist of digits and lower-case letters.

Only a guess: later splits, by load or by a key sample, correct it.
"""

from itertools import takewhile

DIGITS = b"0123456789"
LETTERS = DIGITS + b"abcdefghijklmnopqrstuvwxyz"
_BYTES = bytes(range(256))
_DEPTH = 16
"""The number of bytes considered after the common prefix of both ends."""


def cuts(start: bytes, end: bytes | None, parts: int, alphabet: bytes = LETTERS) -> tuple[bytes, ...]:
    """Returns ordered keys after `start` that split the range up to `end` (None: unbounded) into `parts`
    similar parts; fewer if there is no room."""
    found = _cuts(start, end, parts, alphabet)
    return found if len(found) == parts - 1 else max(found, _cuts(start, end, parts, _BYTES), key=len)


def beginning(one: bytes, other: bytes) -> bytes:
    """Returns the common prefix of two keys."""
    alike = takewhile(lambda pair: pair[0] == pair[1], zip(one, other, strict=False))
    return one[: sum(1 for _ in alike)]


def _cuts(start: bytes, end: bytes | None, parts: int, alphabet: bytes) -> tuple[bytes, ...]:
    """Keys are fractions here, each byte a digit in the base of the alphabet's size."""
    common = b"" if end is None else beginning(start, end)
    base = len(alphabet)
    low = _number(start[len(common) :], alphabet)
    high = base**_DEPTH if end is None else _number(end[len(common) :], alphabet)
    coarse = 1  # no more digits than it takes to miss equal parts by an eighth
    while coarse * base * 8 * parts <= high - low:
        coarse *= base
    found: list[bytes] = []
    for part in range(1, parts):
        number = low + (high - low) * part // parts
        key = common + _key(number - number % coarse, alphabet)
        if key > (found[-1] if found else start) and (end is None or key < end):
            found.append(key)
    return tuple(found)


def _number(key: bytes, alphabet: bytes) -> int:
    """The first digits. A byte that is not in the alphabet counts as the next that is, and ends the key."""
    base, number, left = len(alphabet), 0, _DEPTH
    for byte in key[:_DEPTH]:
        digit = sum(each < byte for each in alphabet)
        number, left = number * base + digit, left - 1
        if digit == base or alphabet[digit] != byte:
            break
    return number * int(base**left)


def _key(number: int, alphabet: bytes) -> bytes:
    digits = bytearray()
    for _ in range(_DEPTH):
        number, digit = divmod(number, len(alphabet))
        digits.append(alphabet[digit])
    digits.reverse()
    return bytes(digits).rstrip(alphabet[:1])
