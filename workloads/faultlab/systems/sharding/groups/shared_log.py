"""One write-ahead log for all groups of a node, with group commit across them.

    log = open_shared_log(...)           # reads back what is there
    storage, recovered = log.open(group) # one group's storage, as a RaftNode wants it

Each group gathers for itself (raft/storage/gathering.py). When one asks for a sync, its part goes into the
next batch with those of all others that ask by then; the batch is one entry of the node's log. What was asked
for while a batch is being synced makes the next one.

When the log has grown by `snapshot_bytes`, what the groups still need of it is written as a snapshot of the
node, and the segments before it are dropped.
"""

from collections.abc import Callable
from functools import partial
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
    list_if_there,
)
from faultlab.systems.raft.storage.log_writer import StorageSettings
from faultlab.systems.raft.storage.recovery import read_snapshots
from faultlab.systems.raft.storage.store import Recovered, Storage, open_storage, random_uuid

from ..placement.shard_map import GroupId
from .group_storage import GroupLog, GroupStorage
from .ledger import Founding, Ledger, Part, decode_batch, encode_batch, frame, read_frames

GROUPS = "groups"
"""In the node's directory: a folder for each group's snapshots."""
_TERM = 1
"""The term of all entries of the node's log: nobody votes on it."""


class SharedLogSettings(msgspec.Struct, frozen=True):
    """Tunable settings of the shared log."""

    segment_bytes: int = 16 * 1024 * 1024
    snapshot_bytes: int = 64 * 1024 * 1024


class SharedLog:
    """The log of one node. All calls on the loop."""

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
        """Use `open_shared_log`."""
        self._files = files
        self._directory = directory
        self._cluster = cluster
        self._storage = storage
        self._ledger = ledger
        self._last_index = last_index
        self._scheduler = scheduler
        self._disk = disk
        self._limit_bytes = settings.snapshot_bytes
        self._parts: list[Part] = []
        self._waiting: list[Callable[[], None]] = []
        self._scheduled = self._syncing = self._snapshotting = False
        self._open: dict[GroupId, GroupLog] = {}
        self.syncs = 0

    @property
    def uuid(self) -> str:
        """Distinguishes this node's data from any other's."""
        return self._storage.uuid

    @property
    def known_peers(self) -> dict[str, str]:
        """The uuids of other nodes' data."""
        return self._storage.known_peers

    @property
    def log_bytes(self) -> int:
        """Returns the size of the log."""
        return self._storage.log_bytes

    @property
    def groups(self) -> dict[GroupId, Founding]:
        """The groups that this node is a member of."""
        return {group: kept.founding for group, kept in self._ledger.items()}

    def add_peer(self, peer: str, uuid: str) -> None:
        """Records a peer's identity; the next sync, which follows soon, persists it."""
        self._storage.add_peer(peer, uuid)
        self.sync(None, _nothing)

    def found(self, group: GroupId, founding: Founding) -> None:
        """A new group, durable with the first sync that it asks for."""
        self._add(Part(group, founding=founding))

    def open(self, group: GroupId) -> tuple[GroupStorage, Recovered]:
        """The storage of a group that was founded, and what it holds. Raises StorageError."""
        kept = self._ledger[group]
        folder = self._directory / GROUPS / str(group)
        snapshots = folder / SNAPSHOTS
        self._files.make_directories(snapshots)
        for name in list_if_there(self._files, snapshots):
            if name.endswith(UNFINISHED_SUFFIX):
                self._files.remove(snapshots / name)
        found = read_snapshots(self._files, folder, self._cluster)
        snapshot = found[-1] if found else SnapshotMeta(configuration=kept.founding.members)
        entries = kept.replay.entries_behind(snapshot)
        log = GroupLog(group, kept, snapshot)
        storage = GroupStorage(self._files, folder, self._cluster, found, self._storage.uuid, log, self.sync)
        if entries is None:
            log.begin_behind(snapshot)
        self._open[group] = log
        return storage, Recovered(
            kept.replay.hard_state_with(snapshot), snapshot, entries or [], 0, self._storage.uuid, {}
        )

    @property
    def version(self) -> int:
        """A map older than this may name groups that this node has given up, votes and all: found none by
        it."""
        last = self._ledger.last_end
        return 0 if last is None else last.version

    def end(self, group: GroupId, version: int) -> None:
        """This node is no member of the group any more, by this version of the map: all that it has of it
        goes."""
        self._open.pop(group, None)
        self._add(Part(group, ended=True, version=version))
        self.sync(None, partial(self._disk.run, partial(self._remove, group), _nothing))

    def sync(self, part: Part | None, done: Callable[[], None]) -> None:
        """Makes this part durable, behind all that the disk was given before; then `done`."""
        if part is not None:
            self._add(part)
        self._waiting.append(done)
        if not self._scheduled and not self._syncing:
            self._scheduled = True
            self._scheduler.call_soon(self._flush)

    def close(self) -> None:
        """Writes what was gathered and gives the directory up. The disk queue must have ended."""
        for log in self._open.values():
            part = log.take_part()
            if part is not None:
                self._add(part)
        self._hand_over()
        self._storage.close()

    def abandon(self) -> None:
        """Gives the directory up as it is."""
        self._storage.abandon()

    def _add(self, part: Part) -> None:
        self._ledger.take([part])
        self._parts.append(part)

    def _hand_over(self) -> None:
        if self._parts:
            parts, self._parts = self._parts, []
            self._last_index += 1
            self._storage.add_entries([Entry(self._last_index, _TERM, encode_batch(parts))])

    def _flush(self) -> None:
        self._scheduled = False
        if self._syncing:
            return
        waiting, self._waiting = self._waiting, []
        self._hand_over()
        self._syncing = True
        self._storage.start_sync(self._disk, partial(self._synced, waiting))

    def _synced(self, waiting: list[Callable[[], None]]) -> None:
        self._syncing = False
        self.syncs += 1
        for done in waiting:
            done()
        if self._waiting and not self._scheduled and not self._syncing:
            self._flush()
        if self._storage.bytes_behind_snapshot >= self._limit_bytes and not self._snapshotting:
            self._take_snapshot()

    def _take_snapshot(self) -> None:
        """Slice by slice, each a job, as groups' own snapshots are (raft/node/snapshotting.py)."""
        self._snapshotting = True
        self._hand_over()
        meta = SnapshotMeta(self._last_index, _TERM, Configuration())
        parts = iter(self._ledger.freeze())
        writer = self._storage.open_snapshot_writer()
        finished: list[SnapshotMeta] = []

        def write() -> None:
            part = next(parts, None)
            if part is not None:
                writer.write(frame(part))
            else:
                finished.append(writer.finish(meta))

        def written() -> None:
            if finished:
                self._storage.compact(finished[0], meta.index, self._disk, _nothing)
                self._snapshotting = False
            else:
                self._disk.run(write, written)

        self._disk.run(write, written)

    def _remove(self, group: GroupId) -> None:
        remove_group(self._files, self._directory, str(group))


def remove_group(files: FileSystem, directory: Path, group: str) -> None:
    """Removes the snapshots of a group."""
    folder = directory / GROUPS / group
    for name in list_if_there(files, folder / SNAPSHOTS):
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
    """Takes the data directory and reads back what is there. Raises StorageError, as `open_storage`."""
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
        ledger.take(read_frames(storage.read_snapshot(recovered.snapshot)))
    for entry in recovered.entries:
        ledger.take(decode_batch(entry.data))
    for name in list_if_there(files, data_dir / node / GROUPS):
        if name not in map(str, ledger):
            remove_group(files, data_dir / node, name)
    last_index = recovered.entries[-1].index if recovered.entries else recovered.snapshot.index
    return SharedLog(files, data_dir / node, cluster, storage, ledger, last_index, scheduler, disk, settings)


def _nothing() -> None:
    """A job, or what follows one."""
