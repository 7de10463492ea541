"""Maps a key to its *token*: its position in an ordered space, of which each shard owns ranges.

Tokens are bytes, and are compared as bytes. With range partitioning a key's token is the key itself, so that
neighbouring keys stay together. Otherwise the token is the two-byte number of one of 16,384 slots, chosen by
a hash of the key. `crc16` is the hash of Redis Cluster, so its clients can compute the slots themselves.
"""

import hashlib
import zlib
from binascii import crc_hqx
from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Literal

import msgspec

SLOTS = 16_384
"""The number of slots in Redis Cluster. A power of two."""

type HashName = Literal["crc16", "crc32", "blake2b"]

_MASK = SLOTS - 1


def _crc16(data: bytes) -> int:
    """Returns the slot of `data` by the CRC-16 that Redis Cluster uses."""
    return crc_hqx(data, 0) & _MASK


def _crc32(data: bytes) -> int:
    """Returns the slot of `data`: the low bits of its CRC-32."""
    return zlib.crc32(data) & _MASK


def _blake2b(data: bytes) -> int:
    """Returns the slot of `data`: the low bits of its two-byte BLAKE2b digest."""
    return int.from_bytes(hashlib.blake2b(data, digest_size=2).digest()) & _MASK


HASHES: Mapping[HashName, Callable[[bytes], int]] = MappingProxyType(
    {"crc16": _crc16, "crc32": _crc32, "blake2b": _blake2b}
)
"""The functions that hash bytes to a slot number, by name."""

SLOT_TOKENS = tuple(slot.to_bytes(2) for slot in range(SLOTS))
"""The token of each slot."""


class TokenSpace(msgspec.Struct, frozen=True, array_like=True):
    """The mapping from keys to tokens. It never changes while a store has data."""

    kind: Literal["keys", "slots"] = "slots"
    hash: HashName = "crc16"
    """The hash function, which is used only if `kind` is `slots`."""

    def slot(self, key: bytes) -> int:
        """Returns the key's slot number. Meaningful only if `kind` is `slots`."""
        return HASHES[self.hash](extract_hash_tag(key))

    def token_of(self, key: bytes) -> bytes:
        """Returns the key's token: the key itself in a space of keys, and otherwise the token of its hash
        slot.
        """
        return key if self.kind == "keys" else SLOT_TOKENS[self.slot(key)]


def extract_hash_tag(key: bytes) -> bytes:
    """Returns the contents of the key's first braces, or the whole key if it has none or they are empty.

    As in Redis Cluster, this lets clients keep related keys in one slot.
    """
    start = key.find(b"{")
    if start < 0:
        return key
    end = key.find(b"}", start + 1)
    return key if end <= start + 1 else key[start + 1 : end]


def prefix_end(prefix: bytes) -> bytes | None:
    """Returns the smallest key after all keys that begin with `prefix`; None if there is no such key."""
    stem = prefix.rstrip(b"\xff")
    return stem[:-1] + bytes((stem[-1] + 1,)) if stem else None
