"""The streams of exec and attach as channels of a WebSocket: one byte for the channel, then the data.

Subprotocols: `v5.channel.k8s.io` can also end a channel (byte 255, then its number), which is how a program
learns that its input is over; `v4.channel.k8s.io` cannot. Both report how a program ended as a Status on the
error channel. In the earlier ones (`channel.k8s.io`, or none) that channel has plain text.
"""

import json
from collections.abc import Collection
from dataclasses import dataclass
from enum import IntEnum
from typing import Any, Protocol

import aiohttp
from aiohttp import web

V5 = "v5.channel.k8s.io"
V4 = "v4.channel.k8s.io"
V1 = "channel.k8s.io"
CLOSE = 255


class Channel(IntEnum):
    """The numbers of the streams."""

    STDIN = 0
    STDOUT = 1
    STDERR = 2
    ERROR = 3
    RESIZE = 4


@dataclass(frozen=True, slots=True)
class Chunk:
    """Data that a client sent on a channel. `last` means that nothing more will come on that channel."""

    channel: int
    data: bytes
    last: bool = False


class ClientConnection(Protocol):
    """The server's connection to a client of exec or attach, over any transport."""

    async def receive(self) -> Chunk | None:
        """Returns the client's next chunk, or None once the client is gone."""
        ...

    async def send(self, channel: Channel, data: bytes) -> None:
        """Sends output, and waits if the client is slow. Raises ConnectionError if the client is gone."""
        ...

    async def finish(self, status: dict[str, Any]) -> None:
        """Reports how the program ended, and closes the connection."""
        ...

    async def keep_alive(self) -> None:
        """Sends a message that needs no reply. Raises ConnectionError if the client is gone."""
        ...


class WebSocketConnection:
    """A `ClientConnection` over WebSocket channels.

    Output on a channel that is not in `channels` is dropped.
    """

    def __init__(self, socket: web.WebSocketResponse, channels: Collection[Channel]) -> None:
        self._socket = socket
        self._channels = channels
        self._has_plain_errors = socket.ws_protocol not in (V5, V4)

    async def receive(self) -> Chunk | None:
        """Returns the next chunk, or None once the socket closes or a message is not binary."""
        while True:
            message = await self._socket.receive()
            if message.type is not aiohttp.WSMsgType.BINARY:
                return None
            chunk = parse_chunk(message.data, can_close=self._socket.ws_protocol == V5)
            if chunk is not None:
                return chunk

    async def send(self, channel: Channel, data: bytes) -> None:
        """Sends data behind the channel's byte, or drops the data if the channel is not in use."""
        if channel in self._channels:
            await self._socket.send_bytes(bytes((channel,)) + data)

    async def finish(self, status: dict[str, Any]) -> None:
        """Sends the final status on the error channel, and closes the socket.

        A protocol with plain errors gets only a failure's message.
        """
        if not self._has_plain_errors:
            await self.send(Channel.ERROR, json.dumps(status).encode())
        elif status["status"] != "Success":
            await self.send(Channel.ERROR, str(status.get("message", "")).encode())
        await self._socket.close()

    async def keep_alive(self) -> None:
        """Sends an unsolicited pong, so that the client does not time out."""
        # An unsolicited pong also shows kubectl, which gives up after 31 s without one, that the server is
        # alive while it waits for a program to take its input.
        await self._socket.pong()


def parse_chunk(message: bytes, *, can_close: bool) -> Chunk | None:
    """Splits a WebSocket message into its channel number (the first byte) and data; None if it is empty.

    With `can_close`, a first byte of 255 ends the channel that the second byte names, and gives None if that
    byte is missing.
    """
    if not message:
        return None
    if can_close and message[0] == CLOSE:
        return Chunk(message[1], b"", last=True) if len(message) > 1 else None
    return Chunk(message[0], message[1:])
