"""An in-memory implementation of runtime/files.py that loses unsynced data in a power cut.

What is durable differs from what the operating system shows. Writes, truncations, new names and renames are
visible immediately, but survive a power cut only after `sync` (of the file) or `sync_directory` (of its
name). A power cut keeps an arbitrary subset of the rest: all writes, the first few, or single sectors. A
process that merely dies loses nothing.
"""

import errno
import os
from collections.abc import Callable
from pathlib import Path
from random import Random

from faultlab.runtime.files import File, InUse, Lock

SECTOR_BYTES = 512


class PowerCut(Exception):
    """Raised inside a disk job by the first sync after a power cut."""


class Inode:
    """A file's contents as read, its durable contents, and the unsynced writes in between."""

    __slots__ = ("data", "durable", "pending", "synced_writes")

    def __init__(self) -> None:
        self.data = bytearray()
        self.durable = bytearray()
        self.pending: list[tuple[int, bytes | None]] = []
        """The unsynced changes: (offset, bytes) for a write, and (size, None) for a resize."""
        self.synced_writes: list[tuple[tuple[int, int], ...]] = []
        """The (offset, length) of the writes of each sync, which is where damage would matter."""

    def write(self, offset: int, data: bytes) -> None:
        """Reads see the data at once, but a power cut may lose it until `sync`."""
        _put(self.data, offset, data)
        self.pending.append((offset, data))

    def resize(self, size: int) -> None:
        """Reads see the new size at once, but a power cut may undo it until `sync`."""
        _resize(self.data, size)
        self.pending.append((size, None))

    def sync(self) -> None:
        """Makes everything written so far durable."""
        durable = self.durable
        writes: list[tuple[int, int]] = []
        for offset, data in self.pending:
            if data is None:
                _resize(durable, offset)
            else:
                _put(durable, offset, data)
                writes.append((offset, len(data)))
        if writes:
            self.synced_writes.append(tuple(writes))
        self.pending.clear()

    def lose_power(self, rng: Random) -> None:
        """Makes a random part of the unsynced writes durable, sector by sector, and discards the rest."""
        keep = _draw_survival_policy(rng)
        durable = self.durable
        for offset, data in self.pending:
            if data is None:
                if keep():
                    _resize(durable, offset)
                continue
            start = 0
            while start < len(data):
                stop = min(len(data), start + SECTOR_BYTES - (offset + start) % SECTOR_BYTES)
                if keep():
                    _put(durable, offset + start, data[start:stop])
                start = stop
        self.pending.clear()
        self.data = bytearray(durable)


def _draw_survival_policy(rng: Random) -> Callable[[], bool]:
    """Returns a function that decides, sector by sector, whether an unsynced write survives.

    The policy is drawn once: all sectors, none, the first few, or each by chance.
    """
    kind = rng.randrange(8)
    if kind < 2:
        return lambda: False
    if kind == 2:
        return lambda: True
    if kind < 5:
        remaining = [rng.randrange(6)]

        def keep_first_few() -> bool:
            remaining[0] -= 1
            return remaining[0] >= 0

        return keep_first_few
    return lambda: rng.random() < 0.5


def _put(target: bytearray, offset: int, data: bytes) -> None:
    """Writes the data into the buffer at the offset, filling any gap before the offset with zeros."""
    if offset > len(target):
        target.extend(bytes(offset - len(target)))
    target[offset : offset + len(data)] = data


def _resize(target: bytearray, size: int) -> None:
    """Truncates the buffer to the size, or pads the buffer with zeros."""
    if size < len(target):
        del target[size:]
    else:
        target.extend(bytes(size - len(target)))


class SimFile:
    """An open file."""

    __slots__ = ("_disk", "_name", "inode")

    def __init__(self, disk: SimFiles, name: str, inode: Inode) -> None:
        self._disk = disk
        self._name = name
        self.inode = inode

    def write_at(self, offset: int, data: bytes) -> None:
        """Writes all of `data`; OSError when the disk is full or fails."""
        self._disk.check_write(self._name)
        self.inode.write(offset, bytes(data))

    def write_synced(self, offset: int, data: bytes) -> None:
        """Writes and syncs. Syncing the whole file is fine, since the log syncs all that it writes."""
        self.write_at(offset, data)
        self.sync()

    def read_at(self, offset: int, count: int) -> bytes:
        """Reads `count` bytes, or fewer at the end of the file."""
        return bytes(self.inode.data[offset : offset + count])

    def sync(self) -> None:
        """Makes the written data durable. After a failed sync, the next one finds nothing left to write."""
        self._disk.check_sync(self._name, self.inode)
        self.inode.sync()

    def truncate(self, size: int) -> None:
        """Shrinks the file, or extends it with zeros."""
        self.inode.resize(size)

    def preallocate(self, size: int) -> None:
        """Extends the file to `size` if it is smaller."""
        self._disk.check_write(self._name)
        if size > len(self.inode.data):
            self.inode.resize(size)

    def size(self) -> int:
        """Returns the file size in bytes."""
        return len(self.inode.data)

    def close(self) -> None:
        """Closes the file without syncing."""


class SimLock:
    """A lock held by the process that runs on the machine."""

    __slots__ = ("_held", "_name")

    def __init__(self, held: dict[str, None], name: str) -> None:
        self._held = held
        self._name = name

    def release(self) -> None:
        """Releases the lock."""
        self._held.pop(self._name, None)


class SimFiles:
    """One machine's file system."""

    def __init__(self, rng: Random) -> None:
        self._rng = rng
        self._names: dict[str, Inode] = {}
        self._durable_names: dict[str, Inode] = {}
        self._pending_names: list[dict[str, Inode | None]] = []
        """The name changes that no directory sync has made durable yet. None removes the name."""
        self._directories: dict[str, None] = {}
        self._locks: dict[str, None] = {}
        self.full = False
        """Writes fail with ENOSPC."""
        self.write_fails = 0
        """The number of upcoming writes that fail with EIO."""
        self.sync_fails = 0
        """The number of upcoming syncs that fail with EIO and lose their data."""
        self.is_losing_power = False
        """Whether the next sync raises PowerCut."""
        self.failure: str | None = None
        """The coverage mark for the most recent failure that was injected into the running process."""

    # The storage's interface.

    def make_directories(self, path: Path) -> None:
        """Creates a directory and its parents."""
        name = str(path)
        while name not in self._directories and name not in ("/", ".", ""):
            self._directories[name] = None
            name = _dirname(name)

    def listdir(self, path: Path) -> list[str]:
        """Returns the names in a directory, sorted.

        Raises FileNotFoundError if there is no such directory.
        """
        name = str(path)
        if name not in self._directories:
            raise _make_not_found(name)
        children = dict.fromkeys(
            other for other in [*self._names, *self._directories] if _dirname(other) == name
        )
        return sorted(_basename(other) for other in children)

    def exists(self, path: Path) -> bool:
        """Returns whether a file or directory exists at the path."""
        name = str(path)
        return name in self._names or name in self._directories

    def read(self, path: Path) -> bytes:
        """Reads a whole file, including unsynced writes. Raises FileNotFoundError if there is none."""
        return bytes(self._get_inode(str(path)).data)

    def open(self, path: Path, create: bool = False) -> File:
        """Opens a file for reading and writing.

        Raises FileNotFoundError if it is missing, unless `create`.
        """
        name = str(path)
        if create and name not in self._names:
            self.check_write(name)
            if _dirname(name) not in self._directories:
                raise _make_not_found(name)
            inode = self._names[name] = Inode()
            self._pending_names.append({name: inode})
        return SimFile(self, name, self._get_inode(name))

    def rename(self, old: Path, new: Path) -> None:
        """Renames a file, replacing any file that has the new name.

        A power cut may undo the change until `sync_directory`.
        """
        source = str(old)
        target = str(new)
        inode = self._names[target] = self._get_inode(source)
        del self._names[source]
        self._pending_names.append({target: inode, source: None})

    def remove(self, path: Path) -> None:
        """Removes a file; a power cut may bring it back until its directory is synced.

        Raises FileNotFoundError if there is none.
        """
        name = str(path)
        self._get_inode(name)
        del self._names[name]
        self._pending_names.append({name: None})

    def remove_directory(self, path: Path) -> None:
        """Removes an empty directory. Raises OSError if it is missing or not empty."""
        name = str(path)
        if self.listdir(path):
            raise OSError(errno.ENOTEMPTY, os.strerror(errno.ENOTEMPTY), name)
        del self._directories[name]

    def lock(self, path: Path) -> Lock:
        """Takes a lock; raises InUse if it is held."""
        name = str(path)
        if name in self._locks:
            raise InUse(errno.EWOULDBLOCK, "in use by another process", name)
        self._locks[name] = None
        return SimLock(self._locks, name)

    def release_locks(self) -> None:
        """Releases all locks when their process ends."""
        self._locks.clear()

    def sync_directory(self, path: Path) -> None:
        """Makes the name changes in a directory durable.

        Raises PowerCut instead while the machine is losing power.
        """
        directory = str(path)
        if self.is_losing_power:
            raise PowerCut
        still_pending: list[dict[str, Inode | None]] = []
        for change in self._pending_names:
            if any(_dirname(name) == directory for name in change):
                self._make_durable(change)
            else:
                still_pending.append(change)
        self._pending_names = still_pending

    # Fault injection.

    def check_write(self, name: str) -> None:
        """Raises OSError with ENOSPC if the disk is full, or with EIO if a write failure is injected, using
        that up.
        """
        if self.full:
            self.failure = "disk full ended a member"
            raise OSError(errno.ENOSPC, os.strerror(errno.ENOSPC), name)
        if self.write_fails:
            self.write_fails -= 1
            self.failure = "disk error ended a member"
            raise OSError(errno.EIO, os.strerror(errno.EIO), name)

    def check_sync(self, name: str, inode: Inode) -> None:
        """Raises PowerCut while the machine is losing power, or OSError (EIO) if a sync failure is injected.

        A failed sync marks the pages clean and loses a random part of their data.
        """
        if self.is_losing_power:
            raise PowerCut
        if self.sync_fails:
            self.sync_fails -= 1
            self.failure = "failed sync ended a member"
            inode.lose_power(self._rng)
            raise OSError(errno.EIO, os.strerror(errno.EIO), name)

    def lose_power(self) -> None:
        """Simulates a power cut: keeps a random part of the unsynced writes and name changes, and loses the
        rest.
        """
        rng = self._rng
        self.is_losing_power = False
        for change in self._pending_names[: rng.randint(0, len(self._pending_names))]:
            self._make_durable(change)
        self._pending_names.clear()
        inodes = dict.fromkeys([*self._names.values(), *self._durable_names.values()])
        self._names = dict(self._durable_names)
        for inode in inodes:
            inode.lose_power(rng)

    def wipe(self) -> None:
        """Erases all files, synced or not, and all directories and file locks."""
        self._names.clear()
        self._durable_names.clear()
        self._pending_names.clear()
        self._directories.clear()
        self._locks.clear()

    def list_damageable(self, under: Path) -> list[tuple[str, Inode]]:
        """Returns the (name, inode) of the files below a directory that have synced data, sorted by name."""
        prefix = f"{under}/"
        return [
            (name, self._names[name])
            for name in sorted(self._names)
            if name.startswith(prefix) and self._names[name].synced_writes
        ]

    def _make_durable(self, change: dict[str, Inode | None]) -> None:
        """Applies a directory change to the names that survive a power cut. None removes a name."""
        for name, inode in change.items():
            if inode is None:
                self._durable_names.pop(name, None)
            else:
                self._durable_names[name] = inode

    def _get_inode(self, name: str) -> Inode:
        """Returns the inode that the name currently refers to, or raises FileNotFoundError."""
        inode = self._names.get(name)
        if inode is None:
            raise _make_not_found(name)
        return inode


def _make_not_found(name: str) -> FileNotFoundError:
    """Returns the ENOENT error that the operating system would raise for the file name."""
    return FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), name)


def _dirname(name: str) -> str:
    return name.rpartition("/")[0]


def _basename(name: str) -> str:
    return name.rpartition("/")[2]
