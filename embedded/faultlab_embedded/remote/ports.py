"""Forwards a client's connections to a pod's ports."""

import asyncio
import contextlib
import os
from collections import deque
from collections.abc import Sequence
from typing import Protocol

import aiohttp
from aiohttp import web

from faultlab_embedded.remote import spdy
from faultlab_embedded.remote.multiplex import Multiplexer
from faultlab_kube.remote.race import race

MAX_CONNECTIONS = 512
"""The limit on one client's concurrent connections. Further ones are refused."""
MAX_BUFFERED_BYTES = 1024 * 1024
"""The limit on bytes that one connection buffers for the pod. A pod that stops reading slows the client
down."""
STALL_TIMEOUT_S = 30.0
"""A connection whose pod reads nothing for this long is dropped, since it blocks the client's others."""
KEEP_ALIVE_S = 2.0
_CHUNK_BYTES = 32 * 1024


class ForwardablePod(Protocol):
    """A pod whose ports can be forwarded."""

    @property
    def name(self) -> str: ...

    async def connect(self, port: int) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Connects to a port inside the pod. Raises OSError."""
        ...

    async def wait_until_gone(self) -> None:
        """Waits until the pod is gone."""
        ...


class _Inbox:
    """A bounded buffer for the data that one connection's client has sent to the pod."""

    def __init__(self) -> None:
        self._chunks: deque[bytes] = deque()
        self._size = 0
        self._changed = asyncio.Condition()
        self._ended = False

    async def put(self, data: bytes, *, last: bool = False) -> None:
        """Appends data, waiting while the buffer is full; `last` ends the inbox after it.

        Data is dropped once the inbox has ended.
        """
        async with self._changed:
            await self._changed.wait_for(lambda: self._size < MAX_BUFFERED_BYTES or self._ended)
            if data and not self._ended:
                self._chunks.append(data)
                self._size += len(data)
            self._ended = self._ended or last
            self._changed.notify_all()

    async def end(self) -> None:
        """Ends the inbox and discards its data, because nothing reads it any more."""
        async with self._changed:
            self._chunks.clear()
            self._size = 0
            self._ended = True
            self._changed.notify_all()

    async def get(self) -> bytes:
        """Waits for the next chunk. Returns b"" at the end."""
        async with self._changed:
            await self._changed.wait_for(lambda: bool(self._chunks) or self._ended)
            if not self._chunks:
                return b""
            chunk = self._chunks.popleft()
            self._size -= len(chunk)
            self._changed.notify_all()
            return chunk


class _ClientSink(Protocol):
    """The return path to the client, for one connection."""

    async def send_data(self, data: bytes) -> None:
        """Sends bytes from the pod to the client."""

    async def send_error(self, text: str) -> None:
        """Tells the client why the connection failed."""

    async def end(self) -> None:
        """Tells the client that the connection has ended without an error."""


async def _forward_connection(pod: ForwardablePod, port: int, inbox: _Inbox, client: _ClientSink) -> None:
    """Connects to a pod's port, and forwards in both directions until the pod or the client ends it.

    A failure to connect is sent to the client instead of being raised.
    """
    writer: asyncio.StreamWriter | None = None
    try:
        reader, writer = await pod.connect(port)
        await race(_copy_to_client(reader, client), _copy_to_pod(inbox, writer))
        await client.end()
    except OSError as error:
        if writer is None:
            reason = os.strerror(error.errno) if error.errno else str(error) or "it does not answer"
            text = f"error forwarding port {port} to pod {pod.name}: localhost:{port} in the pod: {reason}"
            with contextlib.suppress(ConnectionError):
                await client.send_error(text)
    finally:
        await inbox.end()
        if writer is not None:
            writer.close()


async def _copy_to_client(reader: asyncio.StreamReader, client: _ClientSink) -> None:
    """Forwards what the pod sends to the client, until the pod closes the connection."""
    while chunk := await reader.read(_CHUNK_BYTES):
        await client.send_data(chunk)


async def _copy_to_pod(inbox: _Inbox, writer: asyncio.StreamWriter) -> None:
    """Forwards the client's data and its end to the pod, and then waits until cancelled."""
    with contextlib.suppress(ConnectionError):
        while chunk := await inbox.get():
            writer.write(chunk)
            await writer.drain()
        writer.write_eof()
    await asyncio.Event().wait()  # the pod may send more, so it decides when the connection ends


class _StreamPair:
    """The two SPDY streams of one connection: `data` and `error`."""

    def __init__(self, multiplexer: Multiplexer) -> None:
        self._multiplexer = multiplexer
        self.streams: dict[str, int] = {}
        self.inbox = _Inbox()
        self.task: asyncio.Task[None] | None = None

    def cancel(self) -> None:
        """Cancels the task that forwards the connection, if it has started."""
        if self.task is not None:
            self.task.cancel()

    async def send_data(self, data: bytes) -> None:
        """Sends bytes from the pod on the data stream."""
        await self._multiplexer.send(self.streams["data"], data)

    async def send_error(self, text: str) -> None:
        """Sends the text on the error stream, and ends both streams."""
        await self._multiplexer.send(self.streams["error"], text.encode(), last=True)
        await self._multiplexer.send(self.streams["data"], b"", last=True)

    async def end(self) -> None:
        """Ends both streams without an error."""
        await self._multiplexer.send(self.streams["error"], b"", last=True)
        await self._multiplexer.send(self.streams["data"], b"", last=True)


class SpdyForwarder:
    """Forwards any number of port connections over one SPDY connection, as kubectl uses it."""

    def __init__(self, multiplexer: Multiplexer, pod: ForwardablePod) -> None:
        self._multiplexer = multiplexer
        self._pod = pod
        self._pairs: dict[str, _StreamPair] = {}
        self._by_stream: dict[int, _StreamPair] = {}

    async def run(self) -> None:
        """Forwards until the client disconnects or the pod ends, then ends all connections and closes the
        multiplexer.
        """
        try:
            await race(self._read(), self._pod.wait_until_gone(), self._keep_alive())
        finally:
            tasks = [pair.task for pair in self._pairs.values() if pair.task is not None]
            for task in tasks:
                task.cancel()
            await asyncio.gather(*tasks, return_exceptions=True)
        with contextlib.suppress(ConnectionError):
            await self._multiplexer.close()

    async def _keep_alive(self) -> None:
        """Sends a ping every KEEP_ALIVE_S seconds, until cancelled."""
        while True:
            await asyncio.sleep(KEEP_ALIVE_S)
            await self._multiplexer.keep_alive()

    async def _read(self) -> None:
        """Handles the client's frames: opens streams, passes data to the pod, and cancels on a reset."""
        async for frame in self._multiplexer.frames():
            if isinstance(frame, spdy.StreamOpened):
                await self._on_stream_opened(frame)
                continue
            pair = self._by_stream.get(frame.stream)
            if pair is None or frame.stream != pair.streams.get("data"):
                continue  # a client sends nothing on the error stream
            if isinstance(frame, spdy.Reset) or not await self._pass_to_pod(frame, pair):
                pair.cancel()

    async def _pass_to_pod(self, frame: spdy.Data, pair: _StreamPair) -> bool:
        """Passes data to the pod; returns False if it has stalled too long and would block other streams."""
        try:
            async with asyncio.timeout(STALL_TIMEOUT_S):
                await pair.inbox.put(frame.data, last=frame.last)
        except TimeoutError:
            return False
        return True

    async def _on_stream_opened(self, frame: spdy.StreamOpened) -> None:
        """Accepts a data or error stream, and starts forwarding once its connection has both.

        Resets a stream that is invalid or would exceed MAX_CONNECTIONS.
        """
        headers = frame.headers
        kind = headers.get("streamtype", "")
        port = headers.get("port", "")
        # Clients that predate request ids open a connection's two streams one after the other.
        request_id = headers.get("requestid") or str(frame.stream - (2 if kind == "data" else 0))
        pair = self._pairs.get(request_id)
        if pair is None and len(self._pairs) < MAX_CONNECTIONS:
            pair = _StreamPair(self._multiplexer)
        if pair is None or kind not in ("data", "error") or kind in pair.streams or not is_port(port):
            await self._multiplexer.reset(frame.stream)
            return
        self._pairs[request_id] = self._by_stream[frame.stream] = pair
        pair.streams[kind] = frame.stream
        await self._multiplexer.accept(frame.stream)
        if len(pair.streams) == 2:
            pair.task = asyncio.create_task(_forward_connection(self._pod, int(port), pair.inbox, pair))
            pair.task.add_done_callback(lambda _: self._forget(request_id))

    def _forget(self, request_id: str) -> None:
        """Removes a finished connection and its two streams from the lookup tables."""
        pair = self._pairs.pop(request_id, None)
        if pair:
            for stream in pair.streams.values():
                self._by_stream.pop(stream, None)


class _ChannelPair:
    """The two WebSocket channels of one port: data and error."""

    def __init__(self, socket: web.WebSocketResponse, number: int) -> None:
        self._socket = socket
        self._data = bytes((2 * number,))
        self._error = bytes((2 * number + 1,))

    async def begin(self, port: int) -> None:
        """Sends the port number, as two bytes, as the first message of both channels."""
        for channel in (self._data, self._error):
            await self._socket.send_bytes(channel + port.to_bytes(2, "little"))

    async def send_data(self, data: bytes) -> None:
        """Sends bytes from the pod as one message on the port's data channel."""
        await self._socket.send_bytes(self._data + data)

    async def send_error(self, text: str) -> None:
        """Sends the text as one message on the port's error channel."""
        await self._socket.send_bytes(self._error + text.encode())

    async def end(self) -> None:
        """Does nothing: channels have no end message, and the WebSocket closes with its last port."""


async def forward_channels(socket: web.WebSocketResponse, pod: ForwardablePod, ports: Sequence[int]) -> None:
    """Forwards one connection to each of `ports` over WebSocket channels, for clients without SPDY."""
    port_channels = [_ChannelPair(socket, number) for number in range(len(ports))]
    inboxes = [_Inbox() for _ in ports]

    async def forward_all() -> None:
        for channels, port in zip(port_channels, ports, strict=True):
            await channels.begin(port)
        await asyncio.gather(
            *map(_forward_connection, [pod] * len(ports), ports, inboxes, port_channels, strict=False)
        )

    async def read() -> None:
        while (message := await socket.receive()).type is aiohttp.WSMsgType.BINARY:
            number, for_error = divmod(message.data[0], 2) if message.data else (len(ports), 0)
            if number < len(ports) and not for_error:
                await inboxes[number].put(message.data[1:])

    async def keep_alive() -> None:
        while True:
            await asyncio.sleep(KEEP_ALIVE_S)
            await socket.pong()

    await race(forward_all(), read(), pod.wait_until_gone(), keep_alive())
    await socket.close()


def is_port(text: str) -> bool:
    """Returns whether the text is a decimal number from 1 to 65535."""
    return text.isascii() and text.isdigit() and 0 < int(text) < 65536
