"""Standard streams of a container's processes, seen from the node: pipes, or a terminal."""

import asyncio
import contextlib
import fcntl
import os
import struct
import termios
from collections.abc import AsyncIterator
from dataclasses import dataclass

from faultlab_kube.remote.channels import Channel

CHUNK_BYTES = 32 * 1024
_PIPE_BYTES = 64 * 1024
_END_OF_INPUT = b"\x04"


@dataclass(frozen=True, slots=True)
class Stdio:
    """A process's descriptors 0, 1 and 2."""

    stdin: int
    stdout: int
    stderr: int


class ProcessInput:
    """The standard input of a process. Owns its descriptor."""

    def __init__(self, fd: int, *, terminal: bool) -> None:
        os.set_blocking(fd, False)
        self._fd: int | None = fd
        self._terminal = terminal

    async def write(self, data: bytes) -> None:
        """Writes data, waiting until the process accepts it.

        Data is dropped if the process closed its stdin.
        """
        rest = memoryview(data)
        while rest and self._fd is not None:
            try:
                rest = rest[os.write(self._fd, rest) :]
            except BlockingIOError:
                await wait_until_ready(self._fd, writing=True)
            except OSError:
                return

    async def end(self) -> None:
        """Ends the input: closes a pipe, or sends Ctrl-D to a terminal."""
        if self._terminal:
            await self.write(_END_OF_INPUT)
        else:
            self.close()

    def resize(self, columns: int, rows: int) -> None:
        """Sets the terminal's size, which sends SIGWINCH to its process. Does nothing for a pipe."""
        if self._terminal and self._fd is not None:
            with contextlib.suppress(OSError):
                fcntl.ioctl(self._fd, termios.TIOCSWINSZ, struct.pack("HHHH", rows, columns, 0, 0))

    def close(self) -> None:
        """Closes the descriptor. Idempotent."""
        if self._fd is not None:
            os.close(self._fd)
            self._fd = None


@dataclass(frozen=True, slots=True)
class StreamEnds:
    """The node's and the child's ends of a process's standard streams, before it starts."""

    child: Stdio
    stdin: int | None
    outputs: dict[Channel, int]
    """Non-blocking descriptors, by channel."""
    is_terminal: bool = False

    def __post_init__(self) -> None:
        for fd in self.outputs.values():
            os.set_blocking(fd, False)

    @staticmethod
    def open_terminal() -> StreamEnds:
        """Opens a pseudo-terminal, which has a single output. Raises OSError if none is available."""
        controller, terminal = os.openpty()
        outputs = {Channel.STDOUT: os.dup(controller)}
        return StreamEnds(Stdio(terminal, terminal, terminal), controller, outputs, is_terminal=True)

    @staticmethod
    def open_pipes(*, stdin: bool) -> StreamEnds:
        """Opens pipes for stdout and stderr, and for stdin if requested (otherwise it is /dev/null)."""
        ours: int | None = None
        if stdin:
            theirs, ours = os.pipe()
        else:
            theirs = os.open(os.devnull, os.O_RDONLY | os.O_CLOEXEC)
        (out, out_end) = os.pipe()
        (err, err_end) = os.pipe()
        return StreamEnds(Stdio(theirs, out_end, err_end), ours, {Channel.STDOUT: out, Channel.STDERR: err})

    def take_input(self) -> ProcessInput | None:
        """Returns the node's end of stdin, which takes ownership of the descriptor, or None."""
        return None if self.stdin is None else ProcessInput(self.stdin, terminal=self.is_terminal)

    def close_child_ends(self) -> None:
        for fd in {self.child.stdin, self.child.stdout, self.child.stderr}:
            os.close(fd)

    def close_node_ends(self) -> None:
        for fd in (*self.outputs.values(), *(() if self.stdin is None else (self.stdin,))):
            os.close(fd)


async def read(fd: int, stop_waiting: asyncio.Event) -> AsyncIterator[bytes]:
    """Yields the data of a pipe or terminal until it ends.

    Once `stop_waiting` is set, only the buffered data is drained. Nothing is read ahead, so a slow reader
    slows the writer.
    """
    drain_bytes = _PIPE_BYTES  # bounds the drain to one pipe buffer, since others may keep writing
    while drain_bytes > 0:
        is_draining = stop_waiting.is_set()
        try:
            chunk = os.read(fd, CHUNK_BYTES)
        except BlockingIOError:
            if is_draining:
                return
            await _wait_readable_or(fd, stop_waiting)
            continue
        except OSError:  # EIO: nobody has the terminal open any more
            return
        if not chunk:
            return
        drain_bytes -= len(chunk) if is_draining else 0
        yield chunk


async def _wait_readable_or(fd: int, stop_waiting: asyncio.Event) -> None:
    """Waits until the descriptor is readable or `stop_waiting` is set, whichever comes first."""
    waits = [
        asyncio.ensure_future(wait_until_ready(fd, writing=False)),
        asyncio.ensure_future(stop_waiting.wait()),
    ]
    try:
        await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
    finally:
        for wait in waits:
            wait.cancel()
        await asyncio.gather(*waits, return_exceptions=True)


async def wait_until_ready(fd: int, *, writing: bool) -> None:
    """Waits until a descriptor is readable, or writable if `writing`."""
    loop = asyncio.get_running_loop()
    add, remove = (loop.add_writer, loop.remove_writer) if writing else (loop.add_reader, loop.remove_reader)
    happened = asyncio.Event()
    add(fd, happened.set)
    try:
        await happened.wait()
    finally:
        remove(fd)
