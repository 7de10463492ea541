"""The shared form of sets, hashes and sorted sets: unique members, each with a value.

A collection is changed in place unless a frozen copy of the store shares it, as a list is (lists.py). Its
members come in the order in which they were first added, which the log decided, so it is the same everywhere;
so is `ranked`, which depends on nothing but the members.
"""

import zlib
from bisect import bisect_left, insort
from typing import Any, Literal, TypeAlias, TypeGuard

import msgspec

from faultlab.runtime.resp.encoder import error_line

ITEM_OVERHEAD_BYTES = 64
MAX_COLLECTION_BYTES = 64 * 1024 * 1024
"""The size limit of a collection: members and values, each counted with ITEM_OVERHEAD_BYTES."""

TOO_LARGE = error_line(f"ERR the collection would be larger than {MAX_COLLECTION_BYTES} bytes")

Kind: TypeAlias = Literal["set", "hash", "zset"]
Item: TypeAlias = bytes | float | None
"""A member's payload: the value in a hash, the score in a sorted set, None in a set."""


class Collection(msgspec.Struct):
    """The value of one key; never empty while the key is there."""

    kind: Kind
    items: dict[bytes, Item]
    size: int
    generation: int
    """The copy-on-write generation; see `ListValue.generation`."""
    _ranked: list[tuple[float, bytes]] | None = None

    @property
    def ranked(self) -> list[tuple[float, bytes]]:
        """Returns the members ordered by score, or by hash if they have none. Cached on first use."""
        if self._ranked is None:
            self._ranked = sorted(self._rank(member, item) for member, item in self.items.items())
        return self._ranked

    def put(self, member: bytes, item: Item) -> bool:
        """Adds or replaces; whether the member is new."""
        new = member not in self.items
        if not new:
            before = self.items[member]
            if before == item:
                return False
            self._forget(member, before)
        self.items[member] = item
        self.size += size_of_item(member, item)
        if self._ranked is not None:
            insort(self._ranked, self._rank(member, item))
        return new

    def remove(self, member: bytes) -> bool:
        """Removes a member; returns whether it existed."""
        if member not in self.items:
            return False
        self._forget(member, self.items.pop(member))
        return True

    def copy(self, generation: int) -> "Collection":
        """Returns an independent copy in the given generation."""
        return Collection(self.kind, self.items.copy(), self.size, generation)

    def _forget(self, member: bytes, item: Item) -> None:
        self.size -= size_of_item(member, item)
        if self._ranked is not None:
            del self._ranked[bisect_left(self._ranked, self._rank(member, item))]

    def _rank(self, member: bytes, item: Item) -> tuple[float, bytes]:
        return (item if isinstance(item, float) else zlib.crc32(member)), member


def size_of_item(member: bytes, item: Item) -> int:
    """Returns the size that a member counts against MAX_COLLECTION_BYTES."""
    return len(member) + ITEM_OVERHEAD_BYTES + (len(item) if isinstance(item, bytes) else 0)


def fits_kind(kind: object, items: dict[Any, Any]) -> TypeGuard[Kind]:
    """Whether a collection of that kind may hold these."""
    wanted = {"set": type(None), "hash": bytes, "zset": float}.get(kind if isinstance(kind, str) else "")
    return wanted is not None and all(type(k) is bytes and type(v) is wanted for k, v in items.items())
