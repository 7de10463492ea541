"""Collects the chunks of a step that is too long for one log entry. Part of a shard's replicated state."""

from faultlab.systems.raft.kv.data.instruction import MAX_KEY_BYTES
from faultlab.systems.raft.kv.data.keyspace import Data, Keyspace, ListValue
from faultlab.systems.raft.kv.data.lists import size_of

_SNAPSHOT_KEY = bytes(2 * MAX_KEY_BYTES)
"""A key longer than any client's.

Snapshots store the chunks as a list under it, because lists are written in slices, whereas the shard's own
record has to fit into one frame.
"""


class ChunkBuffer:
    """The chunks of one step that have arrived so far."""

    def __init__(self) -> None:
        self._chunks: list[bytes] = []

    def add(self, position: int, count: int, data: bytes) -> bytes | None:
        """Adds chunk `position` of `count`, and returns the whole step once it is complete, else None.

        Ignores a chunk that is not the next one.
        """
        if position == len(self._chunks):
            self._chunks.append(data)
        if len(self._chunks) < count:
            return None
        chunks = self._chunks
        self._chunks = []
        return b"".join(chunks)

    def clear(self) -> None:
        """Drops an unfinished step."""
        self._chunks = []

    def add_to_snapshot(self, data: Data) -> Data:
        """Returns the data for a snapshot: `data`, plus the pending chunks if there are any."""
        if not self._chunks:
            return data
        return {**data, _SNAPSHOT_KEY: ListValue(self._chunks.copy(), size_of(self._chunks), 0)}

    def restore_from(self, data: Keyspace) -> None:
        """Restores the pending chunks from a snapshot's data, and removes them from it."""
        saved = data.remove(_SNAPSHOT_KEY)
        self._chunks = saved.items.copy() if isinstance(saved, ListValue) else []
