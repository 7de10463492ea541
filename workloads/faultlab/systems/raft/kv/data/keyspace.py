"""One store's keys, values and deadlines, which this package's functions change in log order.

`advance_time` removes a key when log time reaches its deadline, at the same entry on every member. Until then
the key exists, whatever any clock says.
"""

import heapq
from collections.abc import Mapping
from itertools import count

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

# The memory that CPython takes besides the contents, with hash tables of average fullness.
_KEY_BYTES = 160
_DEADLINE_BYTES = 160
_CONTAINER_BYTES = 256
_LIST_ITEM_BYTES = 40
_MEMBER_BYTES = 128
"""Besides the overhead in `Collection.size`. Includes the ranking, which a read may build at any time."""

WRONG_TYPE = error_line("WRONGTYPE Operation against a key holding the wrong kind of value")


class ListValue(msgspec.Struct):
    """A list value. `size` is the number of bytes that count against MAX_LIST_BYTES."""

    items: list[bytes]
    size: int
    generation: int
    """The generation in which this object was created. Older objects are shared with a frozen copy."""
    counted_bytes: int = 0
    """The memory with which its keyspace has counted the value."""


type Value = bytes | ListValue | Collection
type Data = dict[bytes, Value]


def type_name(value: Value | None) -> str:
    """Returns the name that TYPE reports for a value."""
    if value is None:
        return "none"
    if isinstance(value, Collection):
        return value.kind
    return "list" if isinstance(value, ListValue) else "string"


class Keyspace(dict[bytes, Value]):
    """The map from keys to values, with the keys' deadlines.

    To change a value and keep its deadline (INCR, RPUSH), use `assign`, also after a change in place. To
    replace a value and clear its deadline (SET), use `put`. To delete a key, use `remove`. Only these keep
    `used_bytes` and the index up to date.
    """

    __slots__ = ("_keys_bytes", "_queue", "expires", "generation", "index", "now_ms")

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
        self._keys_bytes = (
            _KEY_BYTES * len(self) + sum(map(len, self)) + sum(map(_estimate_bytes, self.values()))
        )

    @property
    def used_bytes(self) -> int:
        """The estimated memory of the keys, values and deadlines. It depends only on the contents."""
        return self._keys_bytes + _DEADLINE_BYTES * len(self.expires)

    def assign(self, key: bytes, value: Value) -> None:
        """Sets a value and keeps the key's deadline."""
        old = self.get(key)
        self[key] = value
        if type(old) is bytes and type(value) is bytes:
            self._keys_bytes += len(value) - len(old)
        elif old is None:
            self._keys_bytes += _KEY_BYTES + len(key) + _estimate_bytes(value)
            if self.index is not None:
                self.index.add(key)
                if self.index.size > 2 * len(self) + _SPARE_KEYS:
                    self.index = None
        else:
            self._keys_bytes -= len(old) if isinstance(old, bytes) else old.counted_bytes
            self._keys_bytes += _estimate_bytes(value)

    def put(self, key: bytes, value: Value) -> None:
        """Sets a value and clears the key's deadline."""
        self.assign(key, value)
        if self.expires:
            self.expires.pop(key, None)

    def remove(self, key: bytes) -> Value | None:
        """Removes a key; returns its value, or None if it was missing."""
        if self.expires:
            self.expires.pop(key, None)
        old = self.pop(key, None)
        if old is not None:
            self._keys_bytes -= (
                _KEY_BYTES + len(key) + (len(old) if isinstance(old, bytes) else old.counted_bytes)
            )
        return old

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
            self.remove(key)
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


def _estimate_bytes(value: Value) -> int:
    """Returns a value's memory. A list or collection remembers it, since it is changed in place."""
    if isinstance(value, bytes):
        return len(value)
    item_bytes = _LIST_ITEM_BYTES if isinstance(value, ListValue) else _MEMBER_BYTES
    value.counted_bytes = _CONTAINER_BYTES + value.size + item_bytes * len(value.items)
    return value.counted_bytes
