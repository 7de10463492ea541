"""Keys that clients watch before a transaction (WATCH), as part of the replicated state.

WATCH is an entry of the log, and the client's member remembers its index. A transaction lists its watched
keys with these indexes, and runs only if no later entry has changed any of the keys. The watched keys and
their last changes are replicated, so watches survive leader changes.

A watch ends with its transaction, or when its client unwatches or disconnects. If the client's member dies,
the watch stays until newer ones exceed MAX_WATCHED_KEYS or MAX_WATCHED_BYTES. It is then evicted, and its
transaction aborts if it still arrives. That is safe, because clients retry optimistic transactions anyway.
"""

from collections.abc import Iterable, Mapping, Sequence

from faultlab.systems.raft.errors import BadState

MAX_WATCHED_KEYS = 10_000
MAX_WATCHED_BYTES = 16 * 1024 * 1024


class WatchedKeys:
    """Tracks each watched key's number of watchers and the index of its last change, initially that of the
    watch. The most recently watched key comes last."""

    def __init__(self, keys: Mapping[bytes, tuple[int, int]] | None = None) -> None:
        self._keys: dict[bytes, tuple[int, int]] = dict(keys or {})
        self._bytes = sum(map(len, self._keys))

    def __len__(self) -> int:
        return len(self._keys)

    def __contains__(self, key: bytes) -> bool:
        return key in self._keys

    def watch(self, keys: Iterable[bytes], index: int) -> None:
        """Adds a watcher to each key, for the WATCH entry at `index`.

        Beyond the limits, evicts the least recently watched keys.
        """
        for key in dict.fromkeys(keys):
            watchers, changed = self._forget(key) or (0, index)
            self._keys[key] = watchers + 1, changed
            self._bytes += len(key)
        while len(self._keys) > MAX_WATCHED_KEYS or self._bytes > MAX_WATCHED_BYTES:
            self._forget(next(iter(self._keys)))

    def mark_changed(self, key: bytes, index: int) -> None:
        """Records that the entry at `index` changed a watched key."""
        self._keys[key] = self._keys[key][0], index

    def release(self, watches: Sequence[tuple[bytes, int]]) -> bool:
        """Ends watches, each given as (key, index of its WATCH); returns whether all keys are unchanged.

        An evicted key counts as changed.
        """
        unchanged = True
        for key, index in watches:
            if key not in self._keys:
                unchanged = False  # The watch was evicted, so a change may have been missed.
                continue
            watchers, changed_at = self._keys[key]
            if changed_at > index:
                unchanged = False
            if watchers > 1:
                self._keys[key] = watchers - 1, changed_at
            else:
                self._forget(key)
        return unchanged

    def freeze(self) -> dict[bytes, tuple[int, int]]:
        """Returns a copy for a snapshot: each key's number of watchers and the index of its last change."""
        return self._keys.copy()

    def _forget(self, key: bytes) -> tuple[int, int] | None:
        """Stops tracking a key for all its watchers; returns its record, or None if it was not watched."""
        found = self._keys.pop(key, None)
        if found is not None:
            self._bytes -= len(key)
        return found


def read_watches(fields: Sequence[object]) -> dict[bytes, tuple[int, int]]:
    """Parses a snapshot's flat list of (key, watchers, index); raises BadState."""
    keys = fields[::3]
    watchers = fields[1::3]
    indexes = fields[2::3]
    if len(keys) != len(indexes):
        raise BadState("the snapshot has watched keys without their numbers; it is damaged")
    watches: dict[bytes, tuple[int, int]] = {}
    for key, count, index in zip(keys, watchers, indexes, strict=True):
        if type(key) is not bytes or type(count) is not int or type(index) is not int:
            raise BadState("the snapshot has watched keys that cannot be read; it is damaged")
        watches[key] = count, index
    return watches
