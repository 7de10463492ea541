"""One store's keys, values and deadlines, which this package's functions change in log order.

`advance_time` removes a key when log time reaches its deadline, at the same entry on every member. Until then
the key exists, whatever any clock says.
"""

import heapq
from collections.abc import Iterable, Mapping
from itertools import count
from typing import TypeAlias

import msgspec

from faultlab.runtime.resp.encoder import error_line
from faultlab.systems.raft.kv.data.collection import Collection
from faultlab.systems.raft.kv.data.key_index import KeyIndex

GENERATIONS = count(1)
"""Process-wide unique generation numbers; a store takes one at creation and at each freeze."""

MAX_EXPIRED_AT_ONCE = 10_000
"""Keys expired by one entry, about 10 ms of work. The leader adds entries while more are due."""
_SPARE_DEADLINES = 1000
_SPARE_KEYS = 10_000

WRONG_TYPE = error_line("WRONGTYPE Operation against a key holding the wrong kind of value")


class ListValue(msgspec.Struct):
    """A list value. `size` is the number of bytes that count against MAX_LIST_BYTES."""

    items: list[bytes]
    size: int
    generation: int
    """The generation in which this object was created. Older objects are shared with a frozen copy."""


Value: TypeAlias = bytes | ListValue | Collection
Data: TypeAlias = dict[bytes, Value]


def type_name(value: Value | None) -> str:
    """Returns the name that TYPE reports for a value."""
    if value is None:
        return "none"
    if isinstance(value, Collection):
        return value.kind
    return "list" if isinstance(value, ListValue) else "string"


class Keyspace(dict[bytes, Value]):
    """The map from keys to values, with the keys' deadlines.

    To change a value and keep its deadline (INCR, RPUSH), use `data[key] = value`. To replace a value and
    clear its deadline (SET), use `put`. To delete a key, use `remove`.
    """

    __slots__ = ("_queue", "expires", "generation", "index", "now_ms")

    def __init__(
        self, data: Data | None = None, expires: Mapping[bytes, int] | None = None, now_ms: int = 0
    ) -> None:
        super().__init__(data or {})
        self.generation = next(GENERATIONS)
        """The copy-on-write generation, which changes at each freeze."""
        self.now_ms = now_ms
        """Log time: the latest timestamp of any entry so far (sessions.py)."""
        self.expires: dict[bytes, int] = dict(expires or {})
        """Each key's deadline in log time."""
        self._queue = [(deadline_ms, key) for key, deadline_ms in self.expires.items()]
        """A heap of all deadlines in `expires`, plus outdated ones."""
        heapq.heapify(self._queue)
        self.index: KeyIndex | None = None
        """The index for SCAN, which the first scan builds."""

    def put(self, key: bytes, value: Value) -> None:
        """Sets a value and clears the key's deadline."""
        self[key] = value
        if self.expires:
            self.expires.pop(key, None)

    def remove(self, key: bytes) -> Value | None:
        """Removes a key; returns its value, or None if it was missing."""
        if self.expires:
            self.expires.pop(key, None)
        return self.pop(key, None)

    def expire_at(self, key: bytes, deadline_ms: int) -> None:
        """Sets an existing key's deadline in log time; a past deadline removes it at once."""
        if deadline_ms <= self.now_ms:
            self.remove(key)
            return
        self.expires[key] = deadline_ms
        heapq.heappush(self._queue, (deadline_ms, key))
        if len(self._queue) > 2 * len(self.expires) + _SPARE_DEADLINES:
            self._queue = [(deadline_ms, key) for key, deadline_ms in self.expires.items()]
            heapq.heapify(self._queue)

    def advance_time(self, now_ms: int) -> list[bytes]:
        """Advances log time to `now_ms` if that is later; expires and returns up to MAX_EXPIRED_AT_ONCE
        keys."""
        self.now_ms = now_ms = max(now_ms, self.now_ms)
        expired: list[bytes] = []
        while self.is_due(now_ms) and len(expired) < MAX_EXPIRED_AT_ONCE:
            _, key = heapq.heappop(self._queue)
            del self[key], self.expires[key]
            expired.append(key)
        return expired

    def is_due(self, now_ms: int) -> bool:
        """Returns whether a key would expire at log time `now_ms`, and drops outdated deadlines from the
        front of the queue.
        """
        queue = self._queue
        expires = self.expires
        while queue and queue[0][0] <= now_ms:
            deadline_ms, key = queue[0]
            if expires.get(key) == deadline_ms:
                return True
            heapq.heappop(queue)
        return False


class IndexedKeyspace(Keyspace):
    """A keyspace that has been scanned, and so adds new keys to its index."""

    __slots__ = ()

    def __setitem__(self, key: bytes, value: Value) -> None:
        if key not in self and self.index is not None:
            self.index.add(key)
            if self.index.size > 2 * len(self) + _SPARE_KEYS:
                self.index = None
        super().__setitem__(key, value)

    def update(self, pairs: Iterable[tuple[bytes, Value]]) -> None:  # type: ignore[override]
        """Sets and indexes several keys, for MSET."""
        for key, value in pairs:
            self[key] = value


def ensure_index(data: Keyspace) -> KeyIndex:
    """Returns the keyspace's index, creating it if there is none. A new index still has to be built."""
    if data.index is None:
        data.index = KeyIndex(data)
        # Change the class in place, since the map is shared. Until the first scan, writes pay nothing for it.
        data.__class__ = IndexedKeyspace
    return data.index
