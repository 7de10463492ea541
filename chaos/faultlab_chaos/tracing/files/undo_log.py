"""Records the writes that a power failure could still lose, each with the bytes that it replaced.

Keeping a write is always safe, since a disk may write back at any time. So whatever cannot be recorded
exactly is kept. Writes are undone newest first: if the worker dies half way, a prefix of them remains.
"""

import os
from collections import deque
from contextlib import suppress
from typing import NamedTuple

from faultlab_chaos.tracing.files.file_systems import syncs_every_write
from faultlab_chaos.tracing.files.requests import Write
from faultlab_chaos.tracing.syscalls import Inode, OpenFile, read_inode

MAX_FILES = 64
"""The files whose writes are recorded. Beyond them, the oldest writes count as written back."""
MAX_BYTES = 8 * 2**20
"""The memory for entries; beyond it the oldest writes count as written back."""
_ENTRY_BYTES = 200
_MAX_PROMISES = 1024


class Entry:
    """One unsynced write, with the bytes that it replaced and the file's size before it."""

    __slots__ = ("inode", "length", "number", "offset", "replaced", "size_before")

    def __init__(
        self, inode: Inode, number: int, byte_range: range, replaced: bytes, size_before: int
    ) -> None:
        self.inode = inode
        self.number = number
        self.offset = byte_range.start
        self.length = byte_range.stop - byte_range.start
        self.replaced = replaced
        self.size_before = size_before

    @property
    def end(self) -> int:
        """The file offset just past the last written byte."""
        return self.offset + self.length


class Loss(NamedTuple):
    """What was undone in one file."""

    path: str
    offset: int
    writes: int
    length: int


class _File:
    def __init__(self, file: OpenFile) -> None:
        self.path = file.path
        self.descriptor = os.open(file.link, os.O_RDWR | os.O_NONBLOCK)
        self.entries: deque[Entry] = deque()
        self.max_size = self.size
        """The largest size that the traced calls explain."""

    @property
    def size(self) -> int:
        """The file's current size in bytes, read from the kernel."""
        return os.fstat(self.descriptor).st_size

    @property
    def extended_by_others(self) -> bool:
        """Whether an untraced process, such as a sidecar, has added data that truncating would destroy."""
        return self.size > self.max_size


class UndoLog:
    """The unsynced writes to all files of a container. To *keep* a write means to treat it as durable."""

    def __init__(self) -> None:
        self.latest = 0
        """The number of the newest entry."""
        self._files: dict[Inode, _File] = {}
        self._bytes = 0
        self._promised_sizes: dict[Inode, int] = {}

    def __bool__(self) -> bool:
        return bool(self._files)

    def list_files(self) -> list[tuple[Inode, str, str]]:
        """Returns each file with entries as (inode, path in the container, path for the tracer)."""
        return [(inode, file.path, f"/proc/self/fd/{file.descriptor}") for inode, file in self._files.items()]

    def record(self, inode: Inode, write: Write) -> Entry | None:
        """Records a write just before it happens, and returns its entry, or None if the write is kept at
        once.

        Raises OSError, after which the caller must `keep` the file.
        """
        if inode in self._files and self._files[inode].extended_by_others:
            self.keep(inode)
        is_new = inode not in self._files
        if is_new:
            self._files[inode] = _File(write.file)
        file = self._files[inode]
        if read_inode(file.descriptor) != inode:
            raise OSError("another thread has replaced the descriptor")

        size = file.size
        offset = size if write.offset is None else write.offset
        overwritten = max(0, min(write.length, size - offset))
        is_durable = is_new and syncs_every_write(file.descriptor)
        if is_durable or overwritten > MAX_BYTES or size < self._promised_sizes.get(inode, 0):
            self.keep(inode)
            return None
        self._promised_sizes.pop(inode, None)

        if write.offset is None:
            file.max_size += write.length  # Another thread's append may still be under way.
        file.max_size = max(file.max_size, offset + write.length)
        replaced = os.pread(file.descriptor, overwritten, offset) if overwritten else b""
        self.latest += 1
        entry = Entry(inode, self.latest, range(offset, offset + write.length), replaced, size)
        file.entries.append(entry)
        self._bytes += len(replaced) + _ENTRY_BYTES

        while self._bytes > MAX_BYTES or len(self._files) > MAX_FILES:
            number, oldest = min((logged.entries[0].number, key) for key, logged in self._files.items())
            self.keep(oldest, number)
        return entry

    def shorten(self, entry: Entry, written: int) -> None:
        """Records that a call wrote fewer bytes than it requested, as most copies do. Raises OSError."""
        entry.length = written
        if file := self._files.get(entry.inode):
            file.max_size = min(file.max_size, file.size)

    def allow_size(self, inode: Inode, size: int) -> None:
        """Records that the file is about to grow without a write.

        Undoing an earlier write undoes the growth too.
        """
        if file := self._files.get(inode):
            file.max_size = max(file.max_size, size)

    def keep_future_write(self, inode: Inode, write: Write) -> None:
        """Keeps a synchronous write that happens at some time after its call has returned. Raises OSError.

        Until the file has grown to the end of that write, later writes are kept too, because undoing them
        would cut it off.
        """
        self.keep(inode)
        promised = self._promised_sizes.pop(inode, 0)
        offset = max(promised, os.stat(write.file.link).st_size) if write.offset is None else write.offset
        self._promised_sizes[inode] = max(promised, offset + write.length)
        if len(self._promised_sizes) > _MAX_PROMISES:
            del self._promised_sizes[next(iter(self._promised_sizes))]

    def start_over(self, inode: Inode) -> None:
        """Forgets a file's entries, because they no longer fit after a truncation or a similar change."""
        self.keep(inode)
        self._promised_sizes.pop(inode, None)

    def keep(self, inode: Inode, up_to: int | None = None) -> None:
        """Treats the file's writes as durable by dropping them from the log: all of them, or those up to this
        number. Closes the file once it has no writes left.
        """
        file = self._files.get(inode)
        if file is None:
            return
        while file.entries and (up_to is None or file.entries[0].number <= up_to):
            self._bytes -= len(file.entries.popleft().replaced) + _ENTRY_BYTES
        if not file.entries:
            os.close(self._files.pop(inode).descriptor)

    def keep_range(self, inode: Inode, byte_range: range) -> None:
        """Treats these bytes as durable: drops from the log every write whose undoing would reach them, and
        keeps the others from truncating them. Raises OSError.
        """
        file = self._files.get(inode)
        if file is None:
            return
        start, stop = byte_range.start, byte_range.stop
        remaining: deque[Entry] = deque()
        for entry in reversed(file.entries):
            overlaps = entry.offset < stop and start < entry.end
            extends_to_it = entry.size_before < min(entry.end, stop)
            if overlaps or extends_to_it:
                start, stop = min(start, entry.offset), max(stop, entry.end)
                self._bytes -= len(entry.replaced) + _ENTRY_BYTES
            else:
                remaining.appendleft(entry)
        file.entries = remaining

        durable_size = min(stop, file.size)
        for entry in remaining:
            entry.size_before = max(entry.size_before, durable_size)
        if not remaining:
            self.keep(inode)

    def keep_all(self) -> None:
        """Treats the recorded writes of all files as durable."""
        for inode in list(self._files):
            self.keep(inode)

    def undo(self) -> list[Loss]:
        """Undoes all recorded writes, empties the log, and returns what each file lost."""
        losses: list[Loss] = []
        for file in self._files.values():
            with suppress(OSError):
                if lost := _undo_file(file):
                    offset = min(entry.offset for entry in lost)
                    losses.append(Loss(file.path, offset, len(lost), sum(entry.length for entry in lost)))
        self.keep_all()
        return losses


def _undo_file(file: _File) -> list[Entry]:
    """Undoes one file's entries, newest first, by restoring the old bytes and size, and returns the entries
    that had changed something. Leaves a file alone if it is deleted or others have extended it.
    """
    if not os.fstat(file.descriptor).st_nlink or file.extended_by_others:
        return []
    lost: list[Entry] = []
    final_size = file.size
    for entry in reversed(file.entries):
        # A call that the crash interrupted has not said how much it wrote.
        entry.length = max(0, min(entry.length, final_size - entry.offset))
        replaced = entry.replaced[: entry.length]
        overwrote = bool(replaced) and os.pread(file.descriptor, len(replaced), entry.offset) != replaced
        if overwrote:
            os.pwrite(file.descriptor, replaced, entry.offset)
        if file.size > entry.size_before:
            os.ftruncate(file.descriptor, entry.size_before)
        if overwrote or (entry.length and entry.end > entry.size_before):
            lost.append(entry)
    return lost
