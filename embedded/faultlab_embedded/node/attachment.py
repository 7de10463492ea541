"""Distributes a container's output to its log and to `kubectl attach` clients."""

import asyncio
from collections import deque
from collections.abc import AsyncIterator

from faultlab_embedded.node.logs import ContainerLog
from faultlab_embedded.node.runtime.launch import Process
from faultlab_kube.remote.channels import Channel

MAX_BEHIND_BYTES = 4 * 1024 * 1024
"""A reader that is further behind is disconnected, since a container does not wait for its readers."""


class OutputBroadcaster:
    """Distributes the output of one run of a container to its log and to attached clients."""

    def __init__(self, log: ContainerLog) -> None:
        self._log = log
        self._tails: set[_Tail] = set()

    def feed(self, stream: str, data: bytes) -> None:
        """Passes a stream's data to the log and to the stream's subscribers.

        Empty data marks the end of the stream.
        """
        self._log.feed(stream, data)
        for tail in list(self._tails):
            if tail.stream == stream:
                tail.put(data)

    def tail(self, channel: Channel) -> _Tail:
        """Subscribes to a stream's output from now on."""
        tail = _Tail(channel.name.lower())
        if self._log.closed:
            tail.put(b"")
        self._tails.add(tail)
        return tail

    def drop(self, tail: _Tail) -> None:
        """Stops sending output to an attached client's buffer."""
        self._tails.discard(tail)


class _Tail:
    def __init__(self, stream: str) -> None:
        self.stream = stream
        self._chunks: deque[bytes] = deque()
        self._size = 0
        self._has_data = asyncio.Event()

    def put(self, data: bytes) -> None:
        """Buffers output for the client, or discards the output if the client is too far behind."""
        if self._size <= MAX_BEHIND_BYTES:
            self._chunks.append(data)
            self._size += len(data)
            self._has_data.set()

    async def read(self) -> AsyncIterator[bytes]:
        """Yields the stream's chunks until it ends. Raises ConnectionError if the reader fell behind."""
        while True:
            while not self._chunks:
                self._has_data.clear()
                await self._has_data.wait()
            if self._size > MAX_BEHIND_BYTES:
                raise ConnectionError(f"more than {MAX_BEHIND_BYTES} bytes behind the container")
            chunk = self._chunks.popleft()
            self._size -= len(chunk)
            if not chunk:
                return
            yield chunk


class Attachment:
    """One client's attachment to a container's main process, as a `remote.sessions.Program`.

    With `once`, the process's stdin is closed when the client's is, as with `stdinOnce`.
    """

    def __init__(
        self, process: Process, broadcaster: OutputBroadcaster, *, terminal: bool, once: bool
    ) -> None:
        self._input = process.input
        self._broadcaster = broadcaster
        self._once = once and not terminal
        channels = (Channel.STDOUT,) if terminal else (Channel.STDOUT, Channel.STDERR)
        self._tails = {channel: broadcaster.tail(channel) for channel in channels}
        self._exited: asyncio.Future[int] = asyncio.get_running_loop().create_future()
        self._process = process
        process.exited.add_done_callback(self._end)

    def _end(self, _: object) -> None:
        """Completes the attachment with code 0, however the container ended. Its status has the exit code."""
        if not self._exited.done():
            self._exited.set_result(0)

    @property
    def exited(self) -> asyncio.Future[int]:
        """The future that completes with 0 when the container exits, whatever its exit code."""
        return self._exited

    def outputs(self) -> dict[Channel, AsyncIterator[bytes]]:
        """Returns, for each output channel, the stream of what the container writes while attached."""
        return {channel: tail.read() for channel, tail in self._tails.items()}

    async def write(self, data: bytes) -> None:
        """Writes to the container's stdin, or discards the data if the attachment has no input."""
        if self._input is not None:
            await self._input.write(data)

    async def end_input(self) -> None:
        """Closes the container's stdin, but only with `stdinOnce` and without a terminal."""
        if self._input is not None and self._once:
            await self._input.end()

    def resize(self, columns: int, rows: int) -> None:
        """Passes a new terminal size to the container's input, if the attachment has one."""
        if self._input is not None:
            self._input.resize(columns, rows)

    async def hang_up(self) -> None:
        """Handles the client's disconnect. The container keeps running."""
        await self.end_input()

    def close(self) -> None:
        """Detaches from the container's output and exit, and leaves the container running."""
        self._process.exited.remove_done_callback(self._end)
        for tail in self._tails.values():
            self._broadcaster.drop(tail)
