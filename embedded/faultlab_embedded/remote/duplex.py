"""A raw bidirectional stream over an upgraded HTTP connection, which carries SPDY."""

import asyncio
import contextlib
from typing import Protocol

import aiohttp
from aiohttp import web

CHUNK_BYTES = 64 * 1024


class Duplex(Protocol):
    """A byte stream to and from a client that may disconnect at any time."""

    async def receive(self) -> bytes:
        """Returns the next chunk of any size, or b"" once the client has disconnected."""
        ...

    async def send(self, data: bytes) -> None:
        """Sends data, waiting for a slow client. Raises ConnectionError if it has disconnected."""
        ...

    async def close(self) -> None:
        """Closes the connection as its protocol requires. Idempotent."""
        ...


class WebSocketDuplex:
    """A byte stream carried in binary WebSocket messages, whose boundaries have no meaning."""

    def __init__(self, socket: web.WebSocketResponse) -> None:
        self._socket = socket

    async def receive(self) -> bytes:
        """Returns the next non-empty binary message, or b"" on any other message, such as a close."""
        while True:
            message = await self._socket.receive()
            if message.type is not aiohttp.WSMsgType.BINARY:
                return b""
            if message.data:
                return bytes(message.data)

    async def send(self, data: bytes) -> None:
        """Sends the data as one binary WebSocket message."""
        await self._socket.send_bytes(data)

    async def close(self) -> None:
        await self._socket.close()


class UpgradedDuplex:
    """The raw connection of a request after a 101 response; see `take_over`."""

    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        self._reader = reader
        self._writer = writer

    async def receive(self) -> bytes:
        """Returns the next bytes from the client, or b"" once the connection has ended."""
        try:
            return await self._reader.read(CHUNK_BYTES)
        except ConnectionError:
            return b""

    async def send(self, data: bytes) -> None:
        """Writes the data and waits for it to drain. Raises ConnectionResetError if the client is gone."""
        if self._writer.is_closing():
            raise ConnectionResetError("the client is gone")
        self._writer.write(data)
        await self._writer.drain()

    async def close(self) -> None:
        self._writer.close()
        with contextlib.suppress(ConnectionError):
            await self._writer.wait_closed()


class _TakeoverProtocol(asyncio.StreamReaderProtocol):
    """Replaces aiohttp's protocol on a transport, and notifies it when the connection is lost."""

    def __init__(self, reader: asyncio.StreamReader, former: asyncio.BaseProtocol) -> None:
        super().__init__(reader)
        self._former = former

    def connection_lost(self, exc: Exception | None) -> None:
        """Ends the stream, and also tells aiohttp's former protocol that the connection is lost."""
        super().connection_lost(exc)
        self._former.connection_lost(exc)


async def take_over(request: web.Request, response: web.StreamResponse) -> UpgradedDuplex:
    """Sends the 101 `response`, and returns the raw connection as a byte stream.

    aiohttp itself upgrades only to WebSocket. Return `response` from the request's handler afterwards.
    """
    transport = request.transport
    if transport is None:
        raise ConnectionResetError("the client is gone")
    reader = asyncio.StreamReader(limit=CHUNK_BYTES)
    successor = _TakeoverProtocol(reader, transport.get_protocol())
    transport.set_protocol(successor)  # before the response, after which the client may send at once
    successor.connection_made(transport)
    response.force_close()
    await response.prepare(request)
    writer = asyncio.StreamWriter(transport, successor, reader, asyncio.get_running_loop())
    return UpgradedDuplex(reader, writer)
