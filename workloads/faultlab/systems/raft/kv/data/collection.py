"""The common representation of sets, hashes and sorted sets: unique members, each with a value.

Like a list (lists.py), a collection is changed in place unless a frozen copy of the store shares it. Its
members are in insertion order, which the log determines, so the order is the same on every replica. The same
is true of `ranked`, which depends only on the contents.
"""

import zlib
from bisect import bisect_left, insort
from typing import Any, Literal, TypeGuard

import msgspec

from faultlab.runtime.resp.encoder import error_line

ITEM_OVERHEAD_BYTES = 64
MAX_COLLECTION_BYTES = 64 * 1024 * 1024
"""The size limit of a collection: members and values, each counted with ITEM_OVERHEAD_BYTES."""

TOO_LARGE = error_line(f"ERR the collection would be larger than {MAX_COLLECTION_BYTES} bytes")

type Kind = Literal["set", "hash", "zset"]
type Item = bytes | float | None
"""A member's payload: the value in a hash, the score in a sorted set, None in a set."""


class Collection(msgspec.Struct):
    """A set, hash or sorted set. It is never empty while its key exists."""

    kind: Kind
    items: dict[bytes, Item]
    size: int
    generation: int
    """The copy-on-write generation; see `ListValue.generation`."""
    counted_bytes: int = 0
    """See `ListValue.counted_bytes`."""
    _ranked: list[tuple[float, bytes]] | None = None

    @property
    def ranked(self) -> list[tuple[float, bytes]]:
        """The (rank, member) pairs in order. The rank is the score, or else the member's hash. Cached."""
        if self._ranked is None:
            self._ranked = sorted(self._rank(member, payload) for member, payload in self.items.items())
        return self._ranked

    def put(self, member: bytes, item: Item) -> bool:
        """Adds a member or replaces its payload; returns whether the member is new."""
        is_new = member not in self.items
        if not is_new:
            old_item = self.items[member]
            if old_item == item:
                return False
            self._subtract_member(member, old_item)
        self.items[member] = item
        self.size += size_of_item(member, item)
        if self._ranked is not None:
            insort(self._ranked, self._rank(member, item))
        return is_new

    def remove(self, member: bytes) -> bool:
        """Removes a member; returns whether it existed."""
        if member not in self.items:
            return False
        self._subtract_member(member, self.items.pop(member))
        return True

    def copy(self, generation: int) -> Collection:
        """Returns an independent copy in the given generation."""
        return Collection(self.kind, self.items.copy(), self.size, generation)

    def _subtract_member(self, member: bytes, item: Item) -> None:
        """Removes a member from `size` and from the cached ranking."""
        self.size -= size_of_item(member, item)
        if self._ranked is not None:
            del self._ranked[bisect_left(self._ranked, self._rank(member, item))]

    def _rank(self, member: bytes, item: Item) -> tuple[float, bytes]:
        """Returns a member's sort key: its score, or else its CRC-32, followed by the member."""
        return (item if isinstance(item, float) else zlib.crc32(member)), member


def size_of_item(member: bytes, item: Item) -> int:
    """Returns the size that a member counts against MAX_COLLECTION_BYTES."""
    return len(member) + ITEM_OVERHEAD_BYTES + (len(item) if isinstance(item, bytes) else 0)


def is_valid_collection(kind: object, items: dict[Any, Any]) -> TypeGuard[Kind]:
    """Returns whether `kind` is a kind of collection, and all `items` have the types that it requires."""
    item_type = {"set": type(None), "hash": bytes, "zset": float}.get(kind if isinstance(kind, str) else "")
    if item_type is None:
        return False
    return all(type(member) is bytes and type(payload) is item_type for member, payload in items.items())
