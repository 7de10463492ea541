"""Multiplexes SPDY streams over a connection, and carries the channels of exec and attach on them."""

import asyncio
import json
from collections.abc import AsyncIterator, Collection
from typing import Any

from faultlab_embedded.remote import spdy
from faultlab_embedded.remote.duplex import Duplex
from faultlab_kube.remote.channels import Channel, Chunk

STREAM_CREATION_TIMEOUT_S = 30.0
"""The time within which a client must open the streams of its request."""

MAX_EARLY_CHUNKS = 64
"""The limit on chunks that are buffered until all streams are open."""


class Multiplexer:
    """The server's end of SPDY over `duplex`. Several tasks may write, but only one may read."""

    def __init__(self, duplex: Duplex) -> None:
        self._duplex = duplex
        self._codec = spdy.Codec()

    async def frames(self) -> AsyncIterator[spdy.StreamOpened | spdy.Data | spdy.Reset]:
        """Yields the client's stream frames until it disconnects, sends GOAWAY or sends an invalid frame.

        Answers pings itself.
        """
        while chunk := await self._duplex.receive():
            try:
                for frame in self._codec.feed(chunk):
                    if isinstance(frame, spdy.Ping):
                        if frame.number % 2:  # an even id is the reply to one of our pings
                            await self._duplex.send(spdy.encode_ping(frame.number))
                    elif isinstance(frame, spdy.GoAway):
                        return
                    else:
                        yield frame
            except spdy.SpdyError, ConnectionError:
                return

    async def accept(self, stream: int) -> None:
        """Sends the reply frame that accepts a stream that the client opened."""
        await self._duplex.send(self._codec.reply(stream))

    async def send(self, stream: int, data: bytes, *, last: bool = False) -> None:
        """Sends data on a stream; `last` half-closes it. Raises ConnectionError if the client is gone."""
        await self._duplex.send(spdy.encode_data(stream, data, last=last))

    async def reset(self, stream: int) -> None:
        """Sends the RST_STREAM frame that refuses or aborts a stream."""
        await self._duplex.send(spdy.encode_reset(stream))

    async def keep_alive(self) -> None:
        """Sends one SPDY ping."""
        await self._duplex.send(spdy.encode_ping(2))

    async def close(self) -> None:
        """Sends a GOAWAY frame and closes the connection."""
        await self._duplex.send(spdy.encode_go_away())
        await self._duplex.close()


_CHANNELS_BY_NAME = {channel.name.lower(): channel for channel in Channel}


class SpdyWire:
    """Carries each channel of exec or attach on its own SPDY stream; see `channels.Wire`."""

    def __init__(self, multiplexer: Multiplexer) -> None:
        self._multiplexer = multiplexer
        self._frames = multiplexer.frames()
        self._channels: dict[int, Channel] = {}
        self._early: list[Chunk] = []

    async def open(self, required: Collection[Channel]) -> bool:
        """Waits until the client has opened the `required` streams, and buffers the data that arrives
        meanwhile. Returns False if the client disconnects, sends too much or takes too long.
        """
        try:
            async with asyncio.timeout(STREAM_CREATION_TIMEOUT_S):
                while not set(required) <= set(self._channels.values()):
                    incoming = await self._next()
                    if incoming is None or len(self._early) > MAX_EARLY_CHUNKS:
                        return False
                    self._early.append(incoming)
        except TimeoutError:
            return False
        return True

    async def receive(self) -> Chunk | None:
        """Returns the client's next chunk, beginning with any that arrived early, or None at the end."""
        return self._early.pop(0) if self._early else await self._next()

    async def _next(self) -> Chunk | None:
        """Returns the next chunk from any stream, or None once the connection has ended.

        A new stream is accepted and gives an empty chunk; one for an unknown or duplicate channel is reset.
        """
        async for frame in self._frames:
            if isinstance(frame, spdy.StreamOpened):
                channel = _CHANNELS_BY_NAME.get(frame.headers.get("streamtype", ""))
                if channel is None or channel in self._channels.values():
                    await self._multiplexer.reset(frame.stream)
                    continue
                self._channels[frame.stream] = channel
                await self._multiplexer.accept(frame.stream)
                return Chunk(channel, b"", last=frame.last)
            channel = self._channels.get(frame.stream)
            if channel is not None:
                if isinstance(frame, spdy.Reset):
                    return Chunk(channel, b"", last=True)
                return Chunk(channel, frame.data, frame.last)
        return None

    async def send(self, channel: Channel, data: bytes) -> None:
        """Sends the data on the channel's stream, or drops the data if the client has no such stream."""
        await self._send_data(channel, data)

    async def finish(self, status: dict[str, Any]) -> None:
        """Ends the standard streams, sends the status on the error stream, and closes the connection."""
        for channel in (Channel.STDIN, Channel.STDOUT, Channel.STDERR):
            await self._send_data(channel, b"", last=True)
        await self._send_data(Channel.ERROR, json.dumps(status).encode(), last=True)
        await self._multiplexer.close()

    async def keep_alive(self) -> None:
        """Sends one SPDY ping."""
        await self._multiplexer.keep_alive()

    async def _send_data(self, channel: Channel, data: bytes, *, last: bool = False) -> None:
        """Sends the data on the channel's stream, if there is one. `last` also ends the stream."""
        for stream, stream_channel in self._channels.items():
            if stream_channel is channel:
                await self._multiplexer.send(stream, data, last=last)
