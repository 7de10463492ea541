"""Encodes keys and values for transfer between stores."""

from typing import Any

from faultlab.systems.raft.kv.data.collection import Collection, size_of_item
from faultlab.systems.raft.kv.data.keyspace import Keyspace, ListValue, Value
from faultlab.systems.raft.kv.data.lists import size_of

from .steps import Item


def export_item(data: Keyspace, key: bytes) -> Item:
    """Returns the key with its current value and deadline, in the form in which it is sent."""
    return key, _to_plain(data.get(key)), data.expires.get(key, 0)


def estimate_bytes(item: Item) -> int:
    """Returns the approximate size of a key and its value in bytes.

    A deleted key counts with its name only.
    """
    key, plain, _ = item
    if plain is None or isinstance(plain, bytes):
        return len(key) + len(plain or b"")
    return len(key) + sum(map(len, plain[1] if _is_collection(plain) else plain))


def import_item(data: Keyspace, item: Item) -> None:
    """Sets the key's value and deadline from an item, or removes the key if the item has no value."""
    key, plain, deadline_ms = item
    if plain is None:
        data.remove(key)
        return
    data.put(key, _from_plain(plain, data.generation))
    if deadline_ms:
        data.expire_at(key, deadline_ms)


def _to_plain(value: Value | None) -> Any:
    """Converts a stored value into types that MessagePack can encode."""
    if value is None or isinstance(value, bytes):
        return value
    if isinstance(value, ListValue):
        return value.items
    return [value.kind, value.items]


def _from_plain(plain: Any, generation: int) -> Value:
    """Rebuilds a stored string, collection or list from the plain types that `_to_plain` produces."""
    if isinstance(plain, bytes):
        return plain
    if _is_collection(plain):
        kind, items = plain
        size = sum(size_of_item(member, payload) for member, payload in items.items())
        return Collection(kind, items, size, generation)
    return ListValue(plain, size_of(plain), generation)


def _is_collection(plain: Any) -> bool:
    """Returns whether a plain value is a collection's `[kind, items]` pair rather than a list."""
    return len(plain) == 2 and isinstance(plain[1], dict)
