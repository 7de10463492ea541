"""Maps a client's key to its stored names: several for a split counter, a hash-prefixed one for a scattered
key.

A name depends on nothing but the key, the number of parts and the way of partitioning: so all nodes agree on
it, whatever they know of the map, and for as long as the data is there.
"""

import zlib
from functools import lru_cache
from itertools import count

from ..placement.guess import LETTERS
from ..placement.shard_map import Scattered, SubSharded
from ..placement.space import SLOTS, Space

MARK = b"\xff\xfdpart:"
"""Precedes the client's key in every such name. No client should use it."""
_LONGEST_LEAD = 12


@lru_cache(maxsize=256)
def lead(space: Space, part: int, parts: int) -> bytes:
    """Returns the prefix of the names in one part. The parts lie far from each other: in slots as far as they
    can, else as far as the alphabet lets them."""
    if space.kind == "keys":
        return LETTERS[part * len(LETTERS) // parts :][:1] + MARK
    first, behind = part * SLOTS // parts, (part + 1) * SLOTS // parts
    tags = (b"{%d}" % number for number in count())
    return next(tag for tag in tags if first <= space.slot(tag) < behind) + MARK


@lru_cache(maxsize=64)
def counters(space: Space, rule: SubSharded) -> tuple[bytes, ...]:
    """All places of a counter: the key itself, which goes on counting, comes first."""
    return rule.key, *(lead(space, part, rule.parts) + rule.key for part in range(1, rule.parts))


def scattered(space: Space, rule: Scattered, key: bytes) -> bytes:
    """Returns the name under which a new key is stored."""
    return lead(space, zlib.crc32(key) % rule.parts, rule.parts) + key


def is_made(name: bytes) -> bool:
    """Whether a rule has made this name."""
    return name.find(MARK, 0, _LONGEST_LEAD + len(MARK)) >= 0


def original(name: bytes) -> bytes:
    """The client's key, of any name."""
    at = name.find(MARK, 0, _LONGEST_LEAD + len(MARK))
    return name if at < 0 else name[at + len(MARK) :]
