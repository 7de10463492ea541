"""Containers' output on disk: one file per start of a container, bounded, the previous one kept.

A line is stored as the container runtimes do: `TIME STREAM F TEXT` (`P` for a piece of an overlong line). A
file over 10 MiB becomes `FILE.old` (replacing an older one) and a new one is begun, so each start keeps
between 10 and 20 MiB of its latest output.
"""

import asyncio
import mmap
import os
from collections import deque
from collections.abc import AsyncIterator, Iterator
from contextlib import closing, suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import BinaryIO

from faultlab_embedded.schema.times import format_micro_time

MAX_FILE_BYTES = 10 * 1024 * 1024
MAX_LINE_BYTES = 16 * 1024
READ_BYTES = 64 * 1024
BATCH_INTERVAL_S = 0.25
"""A busy log is sent this often, since sending each line by itself would cost more than writing it."""
MAX_TERMINATION_LINES = 80
MAX_TERMINATION_BYTES = 2048
"""The kubelet's limits on a termination message that is taken from the log."""


class ContainerLog:
    """Writes the output of one run of a container to its log file. Readers may follow it meanwhile."""

    def __init__(self, path: Path) -> None:
        path.parent.mkdir(parents=True, exist_ok=True)
        self.path = path
        self._file = path.open("ab", buffering=0)
        self._size = self._file.tell()
        self._partial: dict[str, bytearray] = {}
        self._open_streams = {"stdout", "stderr"}
        self._grown = asyncio.Event()
        self._file_ended = asyncio.Event()
        self.closed = False

    def feed(self, stream: str, data: bytes) -> None:
        """Appends data from a stream. Empty data ends the stream, and the log closes when both have ended."""
        pending = self._partial.setdefault(stream, bytearray())
        pending += data
        now = _format_timestamp(datetime.now(UTC))
        out = bytearray()
        head = now + b" " + stream.encode()
        *lines, rest = bytes(pending).split(b"\n")
        for line in lines:
            _append(out, head, line)
        while len(rest) > MAX_LINE_BYTES:
            out += head + b" P " + rest[:MAX_LINE_BYTES] + b"\n"
            rest = rest[MAX_LINE_BYTES:]
        if not data:
            if rest:
                _append(out, head, rest)
            rest = b""
            self._open_streams.discard(stream)
        self._partial[stream] = bytearray(rest)
        self._write(bytes(out))
        if not self._open_streams:
            self.close()

    def close(self) -> None:
        """Marks the end of the log, and wakes the readers that wait for more. Idempotent."""
        if not self.closed:
            self.closed = True
            self._end_file()
            self._wake()

    async def wait_for_more(self) -> None:
        """Waits until more is written or the log is closed."""
        await self._grown.wait()

    async def wait_for_batch(self) -> None:
        """Waits for BATCH_INTERVAL_S, or until the log is rotated or closed."""
        with suppress(TimeoutError):
            async with asyncio.timeout(BATCH_INTERVAL_S):
                await self._file_ended.wait()

    def _end_file(self) -> None:
        """Closes the current file, and wakes the readers that wait for the file to end."""
        self._file.close()
        self._file_ended.set()
        self._file_ended = asyncio.Event()

    def _wake(self) -> None:
        """Wakes the readers that wait for the log to grow."""
        self._grown.set()
        self._grown = asyncio.Event()

    def _write(self, data: bytes) -> None:
        """Appends the data and wakes the readers, first rotating the file if it would exceed its limit."""
        if not data or self.closed:
            return
        if self._size + len(data) > MAX_FILE_BYTES:
            self._end_file()
            os.replace(self.path, _get_rotated_path(self.path))
            self._file = self.path.open("ab", buffering=0)
            self._size = 0
        self._file.write(data)
        self._size += len(data)
        self._wake()


def _format_timestamp(time: datetime) -> bytes:
    """Formats a UTC time as the prefix of a log line. Prefixes sort chronologically."""
    return format_micro_time(time).encode()


def _append(out: bytearray, head: bytes, line: bytes) -> None:
    """Appends a line in the CRI log format, split into partial records if it exceeds MAX_LINE_BYTES."""
    while len(line) > MAX_LINE_BYTES:
        out += head + b" P " + line[:MAX_LINE_BYTES] + b"\n"
        line = line[MAX_LINE_BYTES:]
    out += head + b" F " + line + b"\n"


def _get_rotated_path(path: Path) -> Path:
    """Returns the path to which a full log file is renamed: the same name with ".old" appended."""
    return path.with_name(path.name + ".old")


def remove(path: Path) -> None:
    """Deletes a run's log file and its rotated file, if they exist."""
    for file in (path, _get_rotated_path(path)):
        with suppress(FileNotFoundError):
            file.unlink()


def render(line: bytes, timestamps: bool) -> bytes:
    """Converts a stored line to the form that `kubectl logs` shows."""
    time, _, rest = line.partition(b" ")
    _, _, rest = rest.partition(b" ")
    tag, _, text = rest.partition(b" ")
    head = time + b" " if timestamps else b""
    return head + text + (b"\n" if tag == b"F" else b"")


def _iter_stored_lines(path: Path) -> Iterator[bytes]:
    """Yields the lines of the rotated file and then of the current file, without newlines."""
    for file in (_get_rotated_path(path), path):
        with suppress(FileNotFoundError), file.open("rb") as source:
            for line in source:
                yield line.rstrip(b"\n")


def read_termination_message(path: Path) -> str:
    """Returns the end of the log for a termination message: at most 80 lines and 2048 bytes."""
    lines = deque(_iter_stored_lines(path), maxlen=MAX_TERMINATION_LINES)
    text = b"".join(render(line, timestamps=False) for line in lines)
    return text[-MAX_TERMINATION_BYTES:].decode(errors="replace")


async def read(
    path: Path,
    log: ContainerLog | None,
    *,
    follow: bool,
    tail_lines: int | None,
    timestamps: bool,
    since: datetime | None = None,
) -> AsyncIterator[bytes]:
    """Yields the log so far, limited by `since` and `tail_lines` if given.

    With `follow`, it continues with new output until `log` is closed.
    """
    with closing(_LogReader(path, timestamps, since)) as reader:
        if tail_lines is not None:
            reader.seek_to_tail(tail_lines)
        is_batching = False
        while True:
            if (chunk := reader.read()) is not None:
                is_batching = True
                if chunk:
                    yield chunk
                else:
                    await asyncio.sleep(0)
                if not follow and reader.has_read_backlog:
                    return
            elif not follow or log is None or log.closed:
                return
            elif is_batching:
                is_batching = False
                await log.wait_for_batch()
            else:
                await log.wait_for_more()


class _LogReader:
    """Reads a log in bounded chunks, across rotations, and even after its files are deleted."""

    def __init__(self, path: Path, timestamps: bool, since: datetime | None) -> None:
        self._path = path
        self._timestamps = timestamps
        self._oldest = _format_timestamp(since) if since else b""
        self._starts_line = True
        self._files: list[BinaryIO] = []
        for file in (_get_rotated_path(path), path):
            with suppress(FileNotFoundError):
                self._files.append(file.open("rb"))
        self._backlog_bytes = sum(os.fstat(file.fileno()).st_size for file in self._files)

    @property
    def has_read_backlog(self) -> bool:
        """Whether everything that the log contained when it was opened has been read."""
        return self._backlog_bytes <= 0

    def close(self) -> None:
        for file in self._files:
            file.close()

    def seek_to_tail(self, lines: int) -> None:
        """Positions the open files so that only the last `lines` stored lines remain to be read."""
        for file in reversed(self._files):
            position = file.seek(0, os.SEEK_END)
            if position:
                with mmap.mmap(file.fileno(), 0, access=mmap.ACCESS_READ) as content:
                    while lines and position:
                        position = content.rfind(b"\n", 0, position - 1) + 1
                        lines -= 1
            self._backlog_bytes -= file.seek(position)

    def read(self) -> bytes | None:
        """Returns the next lines as `kubectl logs` shows them, or None at the present end of the log."""
        while self._files:
            if lines := self._files[0].readlines(READ_BYTES):
                self._backlog_bytes -= sum(map(len, lines))
                return self._render(lines)
            if len(self._files) == 1 and not self._open_successor():
                break
            self._files.pop(0).close()
        return None

    def _render(self, lines: list[bytes]) -> bytes:
        """Returns the stored lines as the client sees them, without those that are older than requested."""
        chunks: list[bytes] = []
        for line in lines:
            if line >= self._oldest:
                # As with a kubelet, only the first piece of an overlong line has a timestamp.
                chunks.append(render(line.rstrip(b"\n"), self._timestamps and self._starts_line))
                self._starts_line = chunks[-1].endswith(b"\n")
        return b"".join(chunks)

    def _open_successor(self) -> bool:
        """Opens the new file if the log was rotated, and returns whether a later file is there to read."""
        with suppress(FileNotFoundError):
            if os.fstat(self._files[0].fileno()).st_ino != self._path.stat().st_ino:
                self._files.append(self._path.open("rb"))
        return len(self._files) > 1
