"""Connects this process's terminal to a program in a pod, like `kubectl exec -it`."""

import asyncio
import contextlib
import os
import signal
import sys
import threading
from collections.abc import AsyncIterator, Iterator, Sequence
from typing import IO

from faultlab_kube.remote.channels import Channel
from faultlab_kube.remote.client import ApiServer, PodName, execute

_CHUNK_BYTES = 32 * 1024


async def interact(
    server: ApiServer,
    pod: PodName,
    command: Sequence[str],
    *,
    stdin: bool = True,
    terminal: bool | None = None,
) -> int:
    """Runs `command` in the pod with this process's input and output, and returns its exit code.

    The program gets a terminal if `terminal` says so, by default if both input and output are terminals.
    Every key then goes to the program, even Ctrl-C. Raises RemoteError.
    """
    if terminal is None:
        terminal = stdin and sys.stdin.isatty() and sys.stdout.isatty()
    outputs = {Channel.STDOUT: sys.stdout.buffer, Channel.STDERR: sys.stderr.buffer}

    def show(channel: Channel, data: bytes) -> None:
        outputs[channel].write(data)
        outputs[channel].flush()

    with _enter_raw_mode(sys.stdin) if terminal and stdin else contextlib.nullcontext():
        return await execute(
            server,
            pod,
            command,
            show,
            stdin=_read_input(sys.stdin.fileno()) if stdin else None,
            terminal=_watch_terminal_size(sys.stdout.fileno()) if terminal else None,
        )


@contextlib.contextmanager
def _enter_raw_mode(stream: IO[str]) -> Iterator[None]:
    """Puts the terminal into raw mode during the block.

    Raw mode passes keys on as they are pressed, without echo.
    """
    import termios  # Not available on Windows.
    import tty

    saved_attributes = termios.tcgetattr(stream)
    try:
        tty.setraw(stream)
        yield
    finally:
        termios.tcsetattr(stream, termios.TCSADRAIN, saved_attributes)


async def _read_input(fd: int) -> AsyncIterator[bytes]:
    """Yields this process's input until its end.

    A thread reads it, since not all files and terminals can be polled. The thread does not delay the end of
    the process.
    """
    loop = asyncio.get_running_loop()
    while True:
        data: asyncio.Future[bytes] = loop.create_future()
        _read_in_thread(loop, fd, data)
        if not (chunk := await data):
            return
        yield chunk


def _read_in_thread(loop: asyncio.AbstractEventLoop, fd: int, data: asyncio.Future[bytes]) -> None:
    """Starts a thread that reads once from `fd` and resolves `data`, with no bytes if the read fails."""

    def settle(piece: bytes) -> None:
        if not data.done():
            data.set_result(piece)

    def read() -> None:
        try:
            piece = os.read(fd, _CHUNK_BYTES)
        except OSError:  # the terminal is gone
            piece = b""
        with contextlib.suppress(RuntimeError):  # the loop has ended meanwhile
            loop.call_soon_threadsafe(settle, piece)

    threading.Thread(target=read, name="typed", daemon=True).start()


async def _watch_terminal_size(fd: int) -> AsyncIterator[tuple[int, int]]:
    """Yields the terminal's columns and lines at once, and again after every resize."""
    changed = asyncio.Event()
    changed.set()
    loop = asyncio.get_running_loop()
    with contextlib.suppress(NotImplementedError, AttributeError):  # Windows
        loop.add_signal_handler(signal.SIGWINCH, changed.set)
    while True:
        await changed.wait()
        changed.clear()
        size = os.get_terminal_size(fd)
        if size.columns and size.lines:
            yield size.columns, size.lines
