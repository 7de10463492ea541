"""Maps a key to its place in an ordered space, of which each shard owns ranges.

Places are bytes, compared as bytes. With range partitioning the place of a key is the key itself, so that
neighbours stay together. With all others it is the number of one of 16,384 slots, two bytes long, that a hash
of the key says; `crc16` is what Redis Cluster uses, so that its clients find their way.
"""

import hashlib
import zlib
from binascii import crc_hqx
from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Literal, TypeAlias

import msgspec

SLOTS = 16_384
"""The number of slots in Redis Cluster. A power of two."""

HashName: TypeAlias = Literal["crc16", "crc32", "blake2b"]

_MASK = SLOTS - 1


def _crc16(data: bytes) -> int:
    return crc_hqx(data, 0) & _MASK


def _crc32(data: bytes) -> int:
    return zlib.crc32(data) & _MASK


def _blake2b(data: bytes) -> int:
    return int.from_bytes(hashlib.blake2b(data, digest_size=2).digest()) & _MASK


HASHES: Mapping[HashName, Callable[[bytes], int]] = MappingProxyType(
    {"crc16": _crc16, "crc32": _crc32, "blake2b": _blake2b}
)
"""From bytes to a slot."""

PLACES = tuple(slot.to_bytes(2) for slot in range(SLOTS))
"""The place of each slot."""


class Space(msgspec.Struct, frozen=True, array_like=True):
    """How keys become places. It never changes while a store has data."""

    kind: Literal["keys", "slots"] = "slots"
    hash: HashName = "crc16"
    """Applies to `slots`."""

    def slot(self, key: bytes) -> int:
        """The slot of a key; of `slots` only."""
        return HASHES[self.hash](hashed_part(key))

    def place(self, key: bytes) -> bytes:
        """Returns the key's place."""
        return key if self.kind == "keys" else PLACES[self.slot(key)]


def hashed_part(key: bytes) -> bytes:
    """Returns the key's hash tag (the contents of its first braces, if any), or else the whole key. So
    clients can keep keys together, as with Redis Cluster."""
    start = key.find(b"{")
    if start < 0:
        return key
    end = key.find(b"}", start + 1)
    return key if end <= start + 1 else key[start + 1 : end]


def behind_all(prefix: bytes) -> bytes | None:
    """The first key behind all that begin with it; None where there is none."""
    stem = prefix.rstrip(b"\xff")
    return stem[:-1] + bytes((stem[-1] + 1,)) if stem else None
