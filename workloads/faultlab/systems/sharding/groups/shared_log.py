"""One write-ahead log for all groups of a node, with group commit across them.

    log = open_shared_log(...)           # recovers the existing groups
    storage, recovered = log.open(group) # one group's storage, as a RaftNode needs it

Each group buffers its own records (raft/storage/batching.py). When a group requests a sync, its write goes
into the next batch, together with those of all other groups that request one by then. The batch is one entry
of the node's log. Requests that arrive while a batch is being synced form the next batch.

When the log has grown by `snapshot_bytes`, whatever the groups still need of it is written as a snapshot of
the node, and the segments before that are dropped.
"""

from collections.abc import Callable
from functools import cache, partial
from pathlib import Path

import msgspec

from faultlab.runtime.disk import DiskQueue
from faultlab.runtime.files import FileSystem
from faultlab.runtime.host import Scheduler
from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.core.messages import Entry, SnapshotMeta
from faultlab.systems.raft.storage.directories import (
    SNAPSHOTS,
    UNFINISHED_SUFFIX,
    list_if_exists,
    list_snapshots,
)
from faultlab.systems.raft.storage.log_writer import StorageSettings
from faultlab.systems.raft.storage.recovery import read_snapshots
from faultlab.systems.raft.storage.store import Recovered, Storage, open_storage, random_uuid

from ..placement.shard_map import GroupId
from .group_storage import GroupLog, GroupStorage
from .ledger import Founding, GroupWrite, Ledger, decode_batch, encode_batch, encode_frame, read_frames

GROUPS = "groups"
"""The folder in the node's directory that contains a folder of snapshots for each group."""
_TERM = 1
"""The term of all entries of the node's log, which is local and has no elections."""


class SharedLogSettings(msgspec.Struct, frozen=True):
    """Tunable settings of the shared log."""

    segment_bytes: int = 16 * 1024 * 1024
    snapshot_bytes: int = 64 * 1024 * 1024


class SharedLog:
    """The write-ahead log that all groups of a node share. Call its methods on the event loop."""

    def __init__(
        self,
        files: FileSystem,
        directory: Path,
        cluster: str,
        storage: Storage,
        ledger: Ledger,
        last_index: int,
        scheduler: Scheduler,
        disk: DiskQueue,
        settings: SharedLogSettings,
    ) -> None:
        """Use `open_shared_log` instead of calling this directly."""
        self._files = files
        self._directory = directory
        self._cluster = cluster
        self._storage = storage
        self._ledger = ledger
        self._last_index = last_index
        self._scheduler = scheduler
        self._disk = disk
        self._limit_bytes = settings.snapshot_bytes
        self._writes: list[GroupWrite] = []
        self._waiting: list[Callable[[], None]] = []
        self._scheduled = self._syncing = self._snapshotting = False
        self._open: dict[GroupId, GroupLog] = {}
        self.syncs = 0

    @property
    def uuid(self) -> str:
        """The uuid that distinguishes this node's data from all other data."""
        return self._storage.uuid

    @property
    def known_peers(self) -> dict[str, str]:
        """The uuids of other nodes' data."""
        return self._storage.known_peers

    @property
    def log_bytes(self) -> int:
        """The size of the log in bytes."""
        return self._storage.log_bytes

    @property
    def groups(self) -> dict[GroupId, Founding]:
        """The groups that this node is a member of."""
        return {group: state.founding for group, state in self._ledger.items()}

    def add_peer(self, peer: str, uuid: str) -> None:
        """Records a peer's identity; the next sync, which follows soon, persists it."""
        self._storage.add_peer(peer, uuid)
        self.sync(None, _do_nothing)

    def create_group(self, group: GroupId, founding: Founding) -> None:
        """Adds a new group, which becomes durable with the next sync."""
        self._add(GroupWrite(group, founding=founding))

    def open(self, group: GroupId) -> tuple[GroupStorage, Recovered]:
        """Returns the storage of an existing group, and its recovered state.

        Removes unfinished snapshots, and restarts the group's log if it does not continue the latest
        snapshot. Raises StorageError.
        """
        state = self._ledger[group]
        folder = self._directory / GROUPS / str(group)
        snapshots = folder / SNAPSHOTS
        self._files.make_directories(snapshots)
        for name in list_if_exists(self._files, snapshots):
            if name.endswith(UNFINISHED_SUFFIX):
                self._files.remove(snapshots / name)
        metas = read_snapshots(self._files, folder, self._cluster)
        snapshot = metas[-1] if metas else SnapshotMeta(configuration=state.founding.members)
        entries = state.replay.get_entries_after(snapshot)
        log = GroupLog(group, state, snapshot)
        storage = GroupStorage(self._files, folder, self._cluster, metas, self._storage.uuid, log, self.sync)
        if entries is None:
            log.restart_after(snapshot)
        self._open[group] = log
        return storage, Recovered(
            state.replay.derive_hard_state(snapshot), snapshot, entries or [], 0, self._storage.uuid, {}
        )

    @property
    def min_map_version(self) -> int:
        """The oldest map version from which this node may create groups.

        An older map may name a group that this node has left, and whose votes it has therefore forgotten.
        """
        last = self._ledger.last_end
        return 0 if last is None else last.version

    def end(self, group: GroupId, version: int) -> None:
        """Ends this node's membership of a group, as of map `version`, and deletes the group's data."""
        self._open.pop(group, None)
        self._add(GroupWrite(group, ended=True, version=version))
        self.sync(None, partial(self._disk.run, partial(self._remove, group), _do_nothing))

    def sync(self, write_record: GroupWrite | None, done: Callable[[], None]) -> None:
        """Adds a group's write to the next batch, and calls `done` once that and all earlier jobs are
        durable.
        """
        if write_record is not None:
            self._add(write_record)
        self._waiting.append(done)
        if not self._scheduled and not self._syncing:
            self._scheduled = True
            self._scheduler.call_soon(self._flush)

    def close(self) -> None:
        """Writes the buffered records and unlocks the directory. The disk queue must have stopped."""
        for log in self._open.values():
            write_record = log.take_write()
            if write_record is not None:
                self._add(write_record)
        self._append_batch()
        self._storage.close()

    def abandon(self) -> None:
        """Unlocks the directory without writing anything."""
        self._storage.abandon()

    def _add(self, write_record: GroupWrite) -> None:
        """Applies a group's write to the in-memory ledger, and buffers the write for the next batch."""
        self._ledger.apply_batch([write_record])
        self._writes.append(write_record)

    def _append_batch(self) -> None:
        """Passes the collected writes to the storage as one entry."""
        if self._writes:
            writes = self._writes
            self._writes = []
            self._last_index += 1
            self._storage.add_entries([Entry(self._last_index, _TERM, encode_batch(writes))])

    def _flush(self) -> None:
        """Writes and syncs the collected writes of all groups as one batch, unless a sync is in progress."""
        self._scheduled = False
        if self._syncing:
            return
        waiting = self._waiting
        self._waiting = []
        self._append_batch()
        self._syncing = True
        self._storage.start_sync(self._disk, partial(self._on_synced, waiting))

    def _on_synced(self, waiting: list[Callable[[], None]]) -> None:
        """Calls the callbacks that waited for a sync, then starts the next sync or a snapshot if due."""
        self._syncing = False
        self.syncs += 1
        for done in waiting:
            done()
        if self._waiting and not self._scheduled and not self._syncing:
            self._flush()
        if self._storage.bytes_behind_snapshot >= self._limit_bytes and not self._snapshotting:
            self._take_snapshot()

    def _take_snapshot(self) -> None:
        """Writes the node's snapshot, one group per disk job, so that it does not stall the log.

        Compacts the log afterwards.
        """
        self._snapshotting = True
        self._append_batch()
        meta = SnapshotMeta(self._last_index, _TERM, Configuration())
        writes = iter(self._ledger.freeze())
        writer = self._storage.open_snapshot_writer()
        finished: list[SnapshotMeta] = []

        def write() -> None:
            write_record = next(writes, None)
            if write_record is not None:
                writer.write(encode_frame(write_record))
            else:
                finished.append(writer.finish(meta))

        def on_written() -> None:
            if finished:
                self._storage.compact(finished[0], meta.index, self._disk, _do_nothing)
                self._snapshotting = False
            else:
                self._disk.run(write, on_written)

        self._disk.run(write, on_written)

    def _remove(self, group: GroupId) -> None:
        """Deletes a group's snapshots from the node's data directory."""
        remove_group(self._files, self._directory, str(group))


def remove_group(files: FileSystem, directory: Path, group: str) -> None:
    """Removes a group's snapshots and its directory, if they exist."""
    folder = directory / GROUPS / group
    for name in list_if_exists(files, folder / SNAPSHOTS):
        files.remove(folder / SNAPSHOTS / name)
    for emptied in (folder / SNAPSHOTS, folder):
        if files.exists(emptied):
            files.remove_directory(emptied)


def open_shared_log(
    files: FileSystem,
    data_dir: Path,
    cluster: str,
    node: str,
    scheduler: Scheduler,
    disk: DiskQueue,
    settings: SharedLogSettings | None = None,
    make_uuid: Callable[[], str] = random_uuid,
) -> SharedLog:
    """Locks the data directory, recovers all groups, and removes the snapshots of groups that are not in the
    log. Raises StorageError, like `open_storage`.
    """
    settings = settings or SharedLogSettings()
    storage, recovered = open_storage(
        files,
        data_dir,
        cluster,
        node,
        settings=StorageSettings(segment_bytes=settings.segment_bytes),
        make_uuid=make_uuid,
    )
    ledger = Ledger()
    if recovered.snapshot.index:
        ledger.apply_batch(read_frames(storage.read_snapshot(recovered.snapshot)))
    last_index = recovered.entries[-1].index if recovered.entries else recovered.snapshot.index
    _replay_batches(files, data_dir / node, recovered.entries, ledger)
    for name in list_if_exists(files, data_dir / node / GROUPS):
        if name not in map(str, ledger):
            remove_group(files, data_dir / node, name)
    return SharedLog(files, data_dir / node, cluster, storage, ledger, last_index, scheduler, disk, settings)


def _replay_batches(files: FileSystem, directory: Path, batches: list[Entry], ledger: Ledger) -> None:
    """Applies the node's log to the ledger, and empties `batches` meanwhile.

    Drops the entries that the groups' snapshots cover as it goes, because they may not all fit into memory.
    """

    @cache
    def find_snapshot_index(group: GroupId) -> int:
        return max((index for index, _ in list_snapshots(files, directory / GROUPS / str(group))), default=0)

    batches.reverse()
    while batches:
        writes = decode_batch(batches.pop().data)
        ledger.apply_batch(writes)
        for write in writes:
            if write.group in ledger:
                ledger[write.group].replay.trim(find_snapshot_index(write.group) - 1)


def _do_nothing() -> None:
    """Serves as an empty disk job or callback."""
