"""Writes the log: each batch becomes a group, and groups are appended to segments.

The event loop decides where each group goes, and a disk job writes it. Jobs run one at a time in order, so
the loop's view of the log is always ahead of the disk. That view is wrong only if a job failed, and then the
member exits.

A segment is allocated as zeros at its full size before it is renamed to its final name. On ext4 and xfs the
first write to a preallocated block still changes metadata, which fdatasync then has to wait for. So the
writer periodically writes zeros ahead, together with a group, and the following groups only overwrite.
"""

from collections.abc import Callable
from functools import partial
from pathlib import Path

import msgspec

from faultlab.runtime.disk import DiskQueue
from faultlab.runtime.files import File, FileSystem
from faultlab.systems.raft.core.messages import HardState, NodeId

from ..rules import Rule
from .batching import BatchingLog
from .directories import UNFINISHED_SUFFIX, WAL, segment_name
from .groups import (
    HEADER_BYTES,
    GroupBody,
    Owner,
    WritePosition,
    compute_salt,
    encode_body,
    encode_group,
    pad_to_sectors,
)
from .recovery import Segment


class StorageSettings(msgspec.Struct, frozen=True):
    """The tunable parameters of the log."""

    segment_bytes: int = 64 * 1024 * 1024
    """The size of a segment file. A group that does not fit gets a larger segment."""
    fill_bytes: int = 256 * 1024
    """How many bytes of zeros are written ahead of the groups at a time; 0 turns this off."""


class LogWriter(BatchingLog):
    """Writes each batch of records as one group of the write-ahead log."""

    def __init__(
        self,
        files: FileSystem,
        member_dir: Path,
        owner: Owner,
        settings: StorageSettings,
        break_rule: Rule | None = None,
    ) -> None:
        """Creates a writer that is not ready for use until `resume` is called."""
        super().__init__({})
        self._files = files
        self._folder = member_dir / WAL
        self._owner = owner
        self._settings = settings
        self._break_rule = break_rule
        self._segments: list[Segment] = []
        self._position = WritePosition(0, 0, 1, 0, 0)
        self._file: File | None = None
        self._zeroed_until = 0
        self._hard_state: HardState | None = None

    def resume(
        self,
        segments: list[Segment],
        position: WritePosition,
        file: File,
        hard_state: HardState | None,
        peers: dict[NodeId, str],
    ) -> None:
        """Continues a recovered log at `position`. `file` is the open last segment."""
        self._segments = segments
        self._position = position
        self._file = file
        self._zeroed_until = position.offset
        self._hard_state = hard_state
        self.peers = peers

    @property
    def log_bytes(self) -> int:
        """The size of the log, excluding the unused part of the last segment."""
        return sum(segment.size for segment in self._segments[:-1]) + self._position.offset

    def take_write_job(self) -> Callable[[], None] | None:
        """Empties the buffer, and returns the disk job that writes and syncs it as one group; None if it was
        empty. Advances the write position at once, into a new segment if the group does not fit.
        """
        if not self._has_batch:
            return None
        new_max_index = self._new_max_index
        new_peers = self._new_peers
        batch = self._take_body()
        body = encode_body(batch)
        new_segment = None
        if self._position.offset + pad_to_sectors(HEADER_BYTES + len(body)) > self._segments[-1].size:
            new_segment = self._start_segment(pad_to_sectors(HEADER_BYTES + len(body)), new_peers)
        offset = self._position.offset
        data, header = encode_group(self._position, body)
        self._position = self._position.after(header)
        self.appended_bytes += len(data)
        if self._position.offset > self._zeroed_until:
            data += self._take_zero_fill()
        if batch.entries:
            segment = self._segments[-1]
            segment.max_index = max(segment.max_index, new_max_index)
        if batch.hard_state is not None:
            self._hard_state = batch.hard_state
        return partial(self._write, new_segment, offset, data)

    def drop_until(self, index: int, disk: DiskQueue, done: Callable[[], None]) -> None:
        """Removes the oldest segments if they contain only entries up to `index`, and then calls `done`."""
        dropped: list[Path] = []
        while len(self._segments) > 1 and self._segments[0].max_index <= index:
            dropped.append(self._segments.pop(0).path)
        disk.run(partial(self._remove, dropped), done)

    def close(self) -> None:
        """Writes the buffered records and closes the file. No disk job may be in progress."""
        job = self.take_write_job()
        if job is not None:
            job()
        if self._file is not None:
            self._file.close()

    def _start_segment(self, group_bytes: int, new_peers: dict[NodeId, str]) -> tuple[Segment, bytes]:
        """Plans the next segment, and returns it with the bytes of its first group.

        That group omits `new_peers`, because the group after it contains them.
        """
        position = WritePosition(
            self._position.segment + 1, 0, self._position.number, self._position.previous, 0
        )
        peers = {peer: uuid for peer, uuid in self.peers.items() if peer not in new_peers}
        segment, data, self._position = plan_segment(
            self._folder, position, self._owner, self._settings, self._hard_state, peers, group_bytes
        )
        self._segments.append(segment)
        self._zeroed_until = 0
        return segment, data

    def _take_zero_fill(self) -> bytes:
        """Returns the zeros to write after the current group, and records that they are written."""
        end = min(self._position.offset + self._settings.fill_bytes, self._segments[-1].size)
        self._zeroed_until = end
        return bytes(end - self._position.offset)

    def _write(self, new_segment: tuple[Segment, bytes] | None, offset: int, data: bytes) -> None:
        """Runs as a disk job: creates the new segment, if any, and writes and syncs one group."""
        if new_segment is not None:
            segment, first_group = new_segment
            if self._file is not None:
                self._file.close()
            self._file = create_segment(self._files, segment, first_group, self._break_rule)
        assert self._file is not None
        if self._break_rule == "retryFailedSync":
            self._file.write_at(offset, data)
            sync(self._file, self._break_rule)
        else:
            self._file.write_synced(offset, data)

    def _remove(self, paths: list[Path]) -> None:
        """Deletes the files, if any, and then syncs the log's directory."""
        for path in paths:
            self._files.remove(path)
        if paths:
            self._files.sync_directory(self._folder)


def plan_segment(
    folder: Path,
    position: WritePosition,
    owner: Owner,
    settings: StorageSettings,
    hard_state: HardState | None = None,
    peers: dict[NodeId, str] | None = None,
    group_bytes: int = 0,
) -> tuple[Segment, bytes, WritePosition]:
    """Plans a segment at `position` with room for a group of `group_bytes`.

    Returns the segment, the bytes of its first group, and the position after that group. The first group
    repeats the hard state and the peers, which would otherwise be lost when older segments are dropped.
    """
    size = pad_to_sectors(settings.segment_bytes)
    while True:
        body = GroupBody(
            hard_state=hard_state,
            peers=peers or {},
            owner=msgspec.structs.replace(owner, segment_bytes=size),
        )
        data, header = encode_group(position, encode_body(body))
        if len(data) + group_bytes <= size:
            break
        size = pad_to_sectors(len(data) + group_bytes + HEADER_BYTES)
    segment = Segment(position.segment, folder / segment_name(position.segment), size)
    return segment, data, position.after(header)._replace(salt=compute_salt(owner.uuid))


def create_segment(
    files: FileSystem, segment: Segment, first_group: bytes, break_rule: Rule | None = None
) -> File:
    """Writes and syncs a segment under a temporary name, renames it, and returns it as an open file."""
    unfinished = segment.path.with_suffix(UNFINISHED_SUFFIX)
    file = files.open(unfinished, create=True)
    file.preallocate(segment.size)
    file.write_at(0, first_group)
    sync(file, break_rule)
    file.close()
    files.rename(unfinished, segment.path)
    files.sync_directory(segment.path.parent)
    return files.open(segment.path)


def sync(file: File, break_rule: Rule | None) -> None:
    """Syncs without retrying, because after a failure the pages may be marked clean and the data lost.

    Only the deliberate bug retryFailedSync retries.
    """
    try:
        file.sync()
    except OSError:
        if break_rule != "retryFailedSync":
            raise
        file.sync()
