"""One group's storage: its own snapshots, and its part of the node's log."""

from collections.abc import Callable
from pathlib import Path
from typing import TypeAlias

from faultlab.runtime.disk import DiskQueue
from faultlab.runtime.files import FileSystem
from faultlab.systems.raft.core.messages import SnapshotMeta
from faultlab.systems.raft.storage.gathering import Gathering
from faultlab.systems.raft.storage.groups import Reset
from faultlab.systems.raft.storage.store import Storage

from ..placement.shard_map import GroupId
from .ledger import Kept, Part

Sync: TypeAlias = Callable[[Part | None, Callable[[], None]], None]
"""Makes a part durable, then calls back."""

_ENTRY_BYTES = 24
"""The approximate overhead of an entry."""


class GroupLog(Gathering):
    """Buffers a group's pending writes; its size is only an estimate."""

    def __init__(self, group: GroupId, kept: Kept, snapshot: SnapshotMeta) -> None:
        super().__init__({})
        self.group = group
        self._kept = kept
        entries = kept.replay.entries
        self._log_bytes = sum(len(entry.data) + _ENTRY_BYTES for entry in entries)
        self.bytes_behind_snapshot = sum(
            len(entry.data) + _ENTRY_BYTES for entry in entries if entry.index > snapshot.index
        )
        """When the log was opened."""

    @property
    def log_bytes(self) -> int:
        """Returns the size of this group's entries."""
        return self._log_bytes

    def begin_behind(self, snapshot: SnapshotMeta) -> None:
        """The log does not reach the latest snapshot: a crash came between the two."""
        self.reset(Reset(snapshot.index, snapshot.term))

    def take_part(self) -> Part | None:
        """All that was gathered; None if nothing was."""
        if not self._gathered:
            return None
        body = self._take_body()
        if body.reset is not None:
            self._log_bytes = 0
        added = sum(len(entry.data) + _ENTRY_BYTES for entry in body.entries)
        self.appended_bytes += added
        self._log_bytes += added
        return Part(self.group, body)

    def take(self) -> Callable[[], None] | None:
        """Never asked: `GroupStorage` gives the part to the node's log."""
        raise NotImplementedError

    def drop_until(self, index: int, disk: DiskQueue, done: Callable[[], None]) -> None:
        """The next snapshot of the node leaves them out."""
        before = self._kept.replay.base
        dropped = self._kept.replay.entries[: max(index + 1 - before, 0)]
        self._log_bytes -= sum(len(entry.data) + _ENTRY_BYTES for entry in dropped)
        self._kept.trim(index)
        disk.run(_nothing, done)

    def close(self) -> None:
        """The node's log is closed as a whole."""


class _NoLock:
    """The node's log holds the directory."""

    def release(self) -> None:
        """Nothing is held."""


class GroupStorage(Storage):
    """Presents one group's part of the shared log as the storage of a RaftNode."""

    def __init__(
        self,
        files: FileSystem,
        folder: Path,
        cluster: str,
        found: list[SnapshotMeta],
        uuid: str,
        log: GroupLog,
        sync: Sync,
    ) -> None:
        super().__init__(files, folder, cluster, _NoLock(), found, uuid, log.bytes_behind_snapshot, log)
        self._log = log
        self._sync = sync

    def start_sync(self, disk: DiskQueue, done: Callable[[], None]) -> None:
        """Starts a sync that also covers the pending writes of the node's other groups."""
        del disk
        self._sync(self._log.take_part(), done)


def _nothing() -> None:
    """A job, or what follows one."""
