"""Maps a client's key to the names under which it is stored, if it is sub-sharded or scattered.

A name depends only on the key, the number of sub-shards or prefixes, and the partitioning. So all nodes agree
on it, whichever map they have, for as long as the data exists.
"""

import zlib
from functools import lru_cache
from itertools import count

from ..placement.guess import LETTERS
from ..placement.shard_map import Scattered
from ..placement.space import SLOTS, TokenSpace

MARK = b"\xff\xfdpart:"
"""Precedes the client's key in every such name. No client should use it."""
_MAX_PREFIX_BYTES = 12


@lru_cache(maxsize=256)
def make_prefix(space: TokenSpace, index: int, prefix_count: int) -> bytes:
    """Returns prefix number `index` of `prefix_count`, which are spread evenly over the token space.

    With slots the prefix is a hash tag that lands in the right range of slots. Otherwise it is a letter.
    """
    if space.kind == "keys":
        return LETTERS[index * len(LETTERS) // prefix_count :][:1] + MARK
    first = index * SLOTS // prefix_count
    end = (index + 1) * SLOTS // prefix_count
    tags = (b"{%d}" % number for number in count())
    return next(tag for tag in tags if first <= space.slot(tag) < end) + MARK


@lru_cache(maxsize=64)
def list_part_names(space: TokenSpace, key: bytes, parts: int) -> tuple[bytes, ...]:
    """Returns the names of a counter's parts, except for the first, which is the key itself."""
    return tuple(make_prefix(space, index, parts) + key for index in range(1, parts))


def make_scattered_name(space: TokenSpace, rule: Scattered, key: bytes) -> bytes:
    """Returns the name under which a scattered key is stored."""
    return make_prefix(space, zlib.crc32(key) % rule.parts, rule.parts) + key


def is_derived_name(name: bytes) -> bool:
    """Returns whether a key rule produced this name."""
    return name.find(MARK, 0, _MAX_PREFIX_BYTES + len(MARK)) >= 0


def to_client_key(name: bytes) -> bytes:
    """Returns the client's key for a stored name. A name that no rule produced is returned unchanged."""
    offset = name.find(MARK, 0, _MAX_PREFIX_BYTES + len(MARK))
    return name if offset < 0 else name[offset + len(MARK) :]
