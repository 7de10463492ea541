"""Writes, receives, verifies and reads snapshot files.

A file contains the state machine's bytes, followed by a footer that describes them:

    payload   the state machine's bytes; offsets in messages between members refer to the payload
    footer    MessagePack, `Footer`
    end       uint32 length of the footer, uint32 CRC32C of the footer, 8 bytes b"FLSNAP01"

The checksum in `SnapshotMeta` is the CRC32C of the payload. A file gets its final name only once it is fully
synced, so a file with that name and a wrong checksum is damaged. Everything here does blocking I/O. Writing
must run in disk jobs; opening and reading may be done anywhere.
"""

import errno
import struct
from collections.abc import Iterator
from pathlib import Path

import msgspec

from faultlab.runtime.files import File, FileSystem
from faultlab.systems.raft.core.messages import SnapshotMeta

from ..checksum import crc32c, extend_crc32c
from .directories import SNAPSHOTS, UNFINISHED_SUFFIX, snapshot_name
from .errors import DamagedLog, ForeignLog

MAGIC = b"FLSNAP01"
BLOCK_BYTES = 1024 * 1024
MAX_FOOTER_BYTES = 1024 * 1024

_END = struct.Struct("<II8s")

_SYNC_BYTES = 4 * 1024 * 1024
"""A snapshot is synced after this many bytes, so that its last sync does not delay the log for long."""

_WRITING = f"writing{UNFINISHED_SUFFIX}"
_INCOMING = f"incoming{UNFINISHED_SUFFIX}"


class Footer(msgspec.Struct, frozen=True, array_like=True):
    """Identifies a snapshot file and its contents."""

    cluster: str
    meta: SnapshotMeta


class SnapshotWriter:
    """Writes one snapshot file. Run each call as a disk job; after an OSError the member must exit."""

    def __init__(self, files: FileSystem, member_dir: Path, cluster: str, name: str = _WRITING) -> None:
        """Does no I/O yet: the first write creates the file."""
        self._files = files
        self._folder = member_dir / SNAPSHOTS
        self._path = self._folder / name
        self._cluster = cluster
        self._file: File | None = None
        self._exists = False
        self.size = 0
        self._synced = 0
        self._checksum = 0

    def write(self, data: bytes) -> None:
        """Appends `data` to the payload and its checksum, and syncs the file after every `_SYNC_BYTES`."""
        file = self._ensure_open()
        file.write_at(self.size, data)
        self.size += len(data)
        if self.size - self._synced >= _SYNC_BYTES:
            file.sync()
            self._synced = self.size
        self._checksum = extend_crc32c(self._checksum, data)

    def finish(self, meta: SnapshotMeta) -> SnapshotMeta:
        """Syncs and renames the file, and returns `meta` with the payload's actual size and checksum."""
        meta = msgspec.structs.replace(meta, size=self.size, checksum=self._checksum)
        self._complete(meta)
        return meta

    def finish_received(self, meta: SnapshotMeta) -> None:
        """Finishes the file if it matches `meta`; otherwise removes it and raises OSError.

        The core has verified the received bytes, so a mismatch means that this member wrote them wrongly.
        """
        if (self.size, self._checksum) != (meta.size, meta.checksum):
            self.discard()
            raise OSError(
                errno.EIO,
                f"the snapshot of index {meta.index} that was received has {self.size} bytes and checksum"
                f" {self._checksum:08x}; its leader announced {meta.size} and {meta.checksum:08x}",
                str(self._path),
            )
        self._complete(meta)

    def discard(self) -> None:
        """Removes the file, even if it was finished."""
        if self._file is not None:
            self._file.close()
            self._file = None
        if self._exists:
            self._exists = False
            self._files.remove(self._path)

    def _ensure_open(self) -> File:
        """Returns the open file, which the first call creates or truncates."""
        if self._file is None:
            self._file = self._files.open(self._path, create=True)
            self._exists = True
            self._file.truncate(0)
        return self._file

    def _complete(self, meta: SnapshotMeta) -> None:
        """Appends the footer, syncs the file, and durably renames it to its final name."""
        footer = msgspec.msgpack.encode(Footer(self._cluster, meta))
        file = self._ensure_open()
        file.write_at(self.size, footer + _END.pack(len(footer), crc32c(footer), MAGIC))
        file.sync()
        file.close()
        self._file = None
        unfinished = self._path
        self._path = self._folder / snapshot_name(meta.index, meta.term)
        self._files.rename(unfinished, self._path)
        self._files.sync_directory(self._folder)


class IncomingSnapshot:
    """Writes the snapshot that a leader is sending. Run each call as a disk job."""

    def __init__(self, files: FileSystem, member_dir: Path, cluster: str) -> None:
        self._files = files
        self._member_dir = member_dir
        self._cluster = cluster
        self._current_identity: tuple[int, int, int, int] | None = None
        self._writer: SnapshotWriter | None = None

    def write(self, meta: SnapshotMeta, offset: int, data: bytes) -> None:
        """Appends a chunk.

        Offset 0 or another snapshot begins a new file. Raises ValueError if the chunk does not continue the
        file.
        """
        if offset == 0 or self._writer is None or self._current_identity != _identify(meta):
            self._begin(meta)
        assert self._writer is not None
        if offset != self._writer.size:
            raise ValueError(f"a snapshot chunk begins at byte {offset}; expected {self._writer.size}")
        self._writer.write(data)

    def finish(self, meta: SnapshotMeta) -> None:
        """Syncs and renames the file; raises OSError if it does not match `meta`."""
        if self._writer is None or self._current_identity != _identify(meta):
            self._begin(meta)
        assert self._writer is not None
        self._writer.finish_received(meta)
        self._current_identity = self._writer = None

    def _begin(self, meta: SnapshotMeta) -> None:
        """Discards any unfinished file, and starts one for the snapshot `meta`."""
        if self._writer is not None:
            self._writer.discard()
        self._current_identity = _identify(meta)
        self._writer = SnapshotWriter(self._files, self._member_dir, self._cluster, _INCOMING)


def _identify(meta: SnapshotMeta) -> tuple[int, int, int, int]:
    """Returns a key that is equal for snapshots with the same bytes, whichever leader sends them."""
    return (meta.index, meta.term, meta.size, meta.checksum)


def read_meta(files: FileSystem, path: Path, cluster: str | None = None) -> SnapshotMeta:
    """Reads a snapshot's metadata without checking its payload. Raises DamagedLog, or ForeignLog if it does
    not belong to `cluster`."""
    file = files.open(path)
    try:
        size = file.size()
        end = file.read_at(max(0, size - _END.size), _END.size)
        if len(end) < _END.size:
            raise DamagedLog(path, 0, f"{size} bytes are not a snapshot")
        length, crc, magic = _END.unpack(end)
        footer_offset = size - _END.size - length
        if magic != MAGIC or length > MAX_FOOTER_BYTES or footer_offset < 0:
            raise DamagedLog(path, size - _END.size, "the end of the snapshot is not what was written")
        data = file.read_at(footer_offset, length)
    finally:
        file.close()
    if crc32c(data) != crc:
        raise DamagedLog(path, footer_offset, "the footer of the snapshot is not what was written")
    footer = msgspec.msgpack.decode(data, type=Footer)
    if footer.meta.size != footer_offset or path.name != snapshot_name(footer.meta.index, footer.meta.term):
        raise DamagedLog(
            path, footer_offset, f"a footer of a snapshot of {footer.meta.size} bytes under another name"
        )
    if cluster is not None and footer.cluster != cluster:
        raise ForeignLog(f"{path} is of cluster {footer.cluster!r}; this is {cluster!r}. Remove it")
    return footer.meta


def verify(files: FileSystem, path: Path, meta: SnapshotMeta) -> None:
    """Reads the whole payload; raises DamagedLog unless its size and checksum match `meta`."""
    for _ in read_payload(files, path, meta):
        pass


def read_payload(files: FileSystem, path: Path, meta: SnapshotMeta) -> Iterator[bytes]:
    """Yields the payload in blocks; raises DamagedLog after the last block if it does not match `meta`."""
    file = files.open(path)
    try:
        checksum = offset = 0
        while offset < meta.size:
            block = file.read_at(offset, min(BLOCK_BYTES, meta.size - offset))
            if not block:
                break
            checksum = extend_crc32c(checksum, block)
            offset += len(block)
            yield block
    finally:
        file.close()
    if (offset, checksum) != (meta.size, meta.checksum):
        raise DamagedLog(path, 0, f"the first {meta.size} bytes of the snapshot are not what was written")


def read_chunk(files: FileSystem, path: Path, meta: SnapshotMeta, offset: int, count: int) -> bytes | None:
    """Returns at most `count` bytes of the payload from `offset`; None if the file is gone."""
    try:
        file = files.open(path)
    except FileNotFoundError:
        return None
    try:
        return file.read_at(offset, min(count, meta.size - offset))
    finally:
        file.close()
