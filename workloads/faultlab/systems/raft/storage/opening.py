"""Opens a data directory: locks it, replays the log, classifies its tail and repairs what a crash left."""

import logging
from collections.abc import Callable
from pathlib import Path

import msgspec

from faultlab.runtime.files import File, FileSystem, InUse, Lock
from faultlab.systems.raft.core.configuration import Configuration
from faultlab.systems.raft.core.messages import Entry, HardState, NodeId, SnapshotMeta

from ..rules import Rule
from .directories import (
    LOCK,
    SNAPSHOTS,
    WAL,
    list_segments,
    list_snapshots,
    remove_unfinished,
)
from .errors import DamagedLog, DirectoryInUse, DirectoryUnusable
from .groups import FORMAT, Owner, WritePosition, pad_to_sectors
from .log_writer import StorageSettings, create_segment, plan_segment
from .recovery import LogReader, Replay, Segment, check_owner, read_snapshots

log = logging.getLogger("faultlab.storage")

_ZEROING_BYTES = 1024 * 1024


class OpenedLog(msgspec.Struct, frozen=True):
    """A log that was replayed and repaired. Writing continues at `place` in `file`."""

    owner: Owner
    segments: list[Segment]
    place: WritePosition
    file: File
    snapshots: list[SnapshotMeta]
    snapshot: SnapshotMeta
    entries: list[Entry]
    follows: bool
    """Whether the log continues the snapshot. If not, the next group must record a `Reset`."""
    hard_state: HardState
    written_state: HardState
    peers: dict[NodeId, str]
    truncated_bytes: int
    bytes_behind_snapshot: int


def lock_directory(files: FileSystem, data_dir: Path, member: NodeId) -> Lock:
    """Makes the directories and takes the lock; raises DirectoryInUse, DirectoryUnusable or ForeignLog."""
    try:
        files.make_directories(data_dir)
        lock = files.lock(data_dir / LOCK)
    except InUse as error:
        raise DirectoryInUse(
            f"{data_dir} is {error.strerror}; stop that one first, or give this member a data directory of"
            " its own"
        ) from error
    except OSError as error:
        raise _make_unusable_error(data_dir, error) from error
    try:
        for folder in (WAL, SNAPSHOTS):
            files.make_directories(data_dir / member / folder)
    except OSError as error:
        lock.release()
        raise _make_unusable_error(data_dir, error) from error
    except BaseException:
        lock.release()
        raise
    return lock


def open_log(
    files: FileSystem,
    member_dir: Path,
    cluster: str,
    member: NodeId,
    bootstrap: Configuration | None,
    break_rule: Rule | None,
    settings: StorageSettings,
    make_uuid: Callable[[], str],
) -> OpenedLog:
    """Opens and recovers the log for `store.open_storage`, once the directory is locked.

    Removes unfinished files, and creates a log with the `bootstrap` configuration if there is none. Raises
    DamagedLog, ForeignLog or DirectoryUnusable.
    """
    try:
        remove_unfinished(files, member_dir)
        if not list_segments(files, member_dir):
            if list_snapshots(files, member_dir):
                raise DamagedLog(member_dir / WAL, 0, "there are snapshots, but no segment of the log")
            owner = Owner(FORMAT, cluster, member, make_uuid(), bootstrap or Configuration(), 0)
            _create_log(files, member_dir, owner, settings)
        return _recover(files, member_dir, cluster, member, break_rule)
    except OSError as error:
        raise _make_unusable_error(member_dir, error) from error


def _create_log(files: FileSystem, member_dir: Path, owner: Owner, settings: StorageSettings) -> None:
    """Writes the first segment of a new, empty log in the member's directory, and closes the file."""
    position = WritePosition(1, 0, 1, 0, 0)
    segment, first_group, _ = plan_segment(member_dir / WAL, position, owner, settings)
    create_segment(files, segment, first_group).close()


def _recover(
    files: FileSystem, member_dir: Path, cluster: str, member: NodeId, break_rule: Rule | None
) -> OpenedLog:
    """Replays the log, repairs its tail and opens it; raises DamagedLog or ForeignLog."""
    reader = LogReader(files, member_dir, ignore_damage=break_rule == "ignoreDamage")
    check_owner(reader.segments[0].path, reader.owner, cluster, member)
    snapshots = read_snapshots(files, member_dir, cluster, break_rule)
    snapshot = snapshots[-1] if snapshots else SnapshotMeta(configuration=reader.owner.bootstrap)
    replay = Replay()
    bytes_after_snapshot = 0
    for group in reader.read_groups():
        written = group.body.entries
        if written and written[-1].index > snapshot.index:
            bytes_after_snapshot += group.header.end - group.header.offset
        try:
            replay.apply_group(group.body)
        except ValueError as error:
            raise DamagedLog(group.segment.path, group.header.offset, str(error)) from error
        replay.trim(snapshot.index - 1)  # Covered entries may take more memory than all the others.
    last = reader.segments[-1]
    tail = reader.tail
    if tail.verdict == "damaged":
        raise DamagedLog(last.path, tail.offset, tail.what)
    try:
        entries = replay.get_entries_after(snapshot)
    except ValueError as error:
        raise DamagedLog(reader.segments[0].path, 0, str(error)) from error
    truncated = _repair_tail(files, reader)
    return OpenedLog(
        reader.owner,
        reader.segments,
        reader.position,
        files.open(last.path),
        snapshots,
        snapshot,
        entries or [],
        entries is not None,
        replay.derive_hard_state(snapshot),
        replay.hard_state,
        replay.peers,
        truncated,
        bytes_after_snapshot,
    )


def _repair_tail(files: FileSystem, reader: LogReader) -> int:
    """Zeroes everything after the log's end, syncs the recovered log, and returns the bytes cut off.

    A process that died between a write and its sync leaves groups that exist only in the page cache, and a
    failed sync may have marked their pages as clean. This can affect only the last group, so that group is
    written again.
    """
    segment = reader.segments[-1]
    tail = reader.tail
    last = reader.last_group
    assert last is not None, "a segment that was read has a first group"
    file = files.open(segment.path)
    try:
        if segment.size < reader.last_segment_bytes:
            file.preallocate(reader.last_segment_bytes)
        for start in range(tail.offset, pad_to_sectors(tail.end), _ZEROING_BYTES):
            stop = min(start + _ZEROING_BYTES, pad_to_sectors(tail.end))
            file.write_at(start, bytes(stop - start))
        header = last.header
        file.write_at(header.offset, file.read_at(header.offset, header.end - header.offset))
        file.sync()
    finally:
        file.close()
    segment.size = max(segment.size, reader.last_segment_bytes)
    for path in reader.dropped:
        files.remove(path)
    for folder in (segment.path.parent, segment.path.parent.parent / SNAPSHOTS):
        files.sync_directory(folder)  # A process may have died between a rename and its sync.
    truncated = tail.end - tail.offset
    if truncated:
        log.warning(
            "%s: cut off %d bytes after byte %d, the rest of a write that a crash interrupted: %s",
            segment.path,
            truncated,
            tail.offset,
            tail.what,
        )
    return truncated


def _make_unusable_error(path: Path, error: OSError) -> DirectoryUnusable:
    """Turns an OSError into a DirectoryUnusable that says what the data directory must allow."""
    return DirectoryUnusable(
        f"cannot use {error.filename or path} in the data directory {path}: {error.strerror or error}; it"
        " must exist or be creatable, be writable by this process, and have room"
    )
