"""One group's storage: its own snapshots, and its share of the node's log."""

from collections.abc import Callable
from pathlib import Path

from faultlab.runtime.disk import DiskQueue
from faultlab.runtime.files import FileSystem
from faultlab.systems.raft.core.messages import SnapshotMeta
from faultlab.systems.raft.storage.batching import BatchingLog
from faultlab.systems.raft.storage.groups import Reset
from faultlab.systems.raft.storage.store import Storage

from ..placement.shard_map import GroupId
from .ledger import GroupState, GroupWrite

type Sync = Callable[[GroupWrite | None, Callable[[], None]], None]
"""Makes a group's writes durable, and then calls the callback."""

_ENTRY_BYTES = 24
"""The approximate overhead of an entry."""


class GroupLog(BatchingLog):
    """Buffers a group's pending writes; its size is only an estimate."""

    def __init__(self, group: GroupId, state: GroupState, snapshot: SnapshotMeta) -> None:
        super().__init__({})
        self.group = group
        self._state = state
        entries = state.replay.entries
        self._log_bytes = sum(len(entry.data) + _ENTRY_BYTES for entry in entries)
        self.bytes_behind_snapshot = sum(
            len(entry.data) + _ENTRY_BYTES for entry in entries if entry.index > snapshot.index
        )
        """The size of the entries after the snapshot at the time when the log was opened."""

    @property
    def log_bytes(self) -> int:
        """The estimated size of this group's entries."""
        return self._log_bytes

    def restart_after(self, snapshot: SnapshotMeta) -> None:
        """Restarts the log after a snapshot that it does not reach, because a crash came between the two."""
        self.reset(Reset(snapshot.index, snapshot.term))

    def take_write(self) -> GroupWrite | None:
        """Empties the buffer, and returns its contents as one write; None if it was empty."""
        if not self._has_batch:
            return None
        body = self._take_body()
        if body.reset is not None:
            self._log_bytes = 0
        added = sum(len(entry.data) + _ENTRY_BYTES for entry in body.entries)
        self.appended_bytes += added
        self._log_bytes += added
        return GroupWrite(self.group, body)

    def take_write_job(self) -> Callable[[], None] | None:
        """Is never called, because `GroupStorage` passes the writes to the node's log instead."""
        raise NotImplementedError

    def drop_until(self, index: int, disk: DiskQueue, done: Callable[[], None]) -> None:
        """Forgets the entries up to `index`, so that the node's next snapshot leaves them out.

        Calls `done` after the disk jobs queued so far.
        """
        first_index = self._state.replay.base
        dropped = self._state.replay.entries[: max(index + 1 - first_index, 0)]
        self._log_bytes -= sum(len(entry.data) + _ENTRY_BYTES for entry in dropped)
        self._state.replay.trim(index)
        disk.run(_do_nothing, done)

    def close(self) -> None:
        """Does nothing, because the node's log is closed as a whole."""


class _NoLock:
    """A lock that does nothing, because the node's log has locked the directory."""

    def release(self) -> None: ...


class GroupStorage(Storage):
    """Presents one group's share of the node's log as the storage of a RaftNode."""

    def __init__(
        self,
        files: FileSystem,
        folder: Path,
        cluster: str,
        existing_snapshots: list[SnapshotMeta],
        uuid: str,
        log: GroupLog,
        sync: Sync,
    ) -> None:
        super().__init__(
            files, folder, cluster, _NoLock(), existing_snapshots, uuid, log.bytes_behind_snapshot, log
        )
        self._log = log
        self._sync = sync

    def start_sync(self, disk: DiskQueue, done: Callable[[], None]) -> None:
        """Starts a sync that also covers the pending writes of the node's other groups."""
        del disk
        self._sync(self._log.take_write(), done)


def _do_nothing() -> None:
    """Serves as an empty disk job or callback."""
