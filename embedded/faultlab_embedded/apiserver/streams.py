"""Streaming responses that tolerate clients disconnecting or stalling."""

import asyncio
import contextlib
from collections.abc import AsyncIterator

from aiohttp import web

WRITE_TIMEOUT_S = 30.0
"""A client that reads nothing for this long is disconnected."""
HEADERS_AFTER_S = 1.0
LIVENESS_CHECK_S = 5.0
"""The interval at which an idle stream checks that its client is still connected."""


def is_disconnected(request: web.Request) -> bool:
    """Returns whether the client's connection is closed or closing."""
    transport = request.transport
    return transport is None or transport.is_closing()


async def send(response: web.StreamResponse, data: bytes) -> None:
    """Writes data, waiting for the client to read it.

    Raises TimeoutError or ConnectionError if it does not.
    """
    async with asyncio.timeout(WRITE_TIMEOUT_S):
        await response.write(data)


async def stream_chunks(
    request: web.Request, response: web.StreamResponse, chunks: AsyncIterator[bytes]
) -> None:
    """Streams chunks to the client until they end or the client disconnects, then closes the iterator.

    The headers are delayed for up to HEADERS_AFTER_S, so that an error in place of the first chunk is raised
    while the response can still become a Status.
    """
    next_chunk = asyncio.ensure_future(anext(chunks, None))
    try:
        if not response.prepared:
            await asyncio.wait((next_chunk,), timeout=HEADERS_AFTER_S)
            if next_chunk.done():
                next_chunk.result()
            await response.prepare(request)
        while True:
            while not next_chunk.done():
                await asyncio.wait((next_chunk,), timeout=LIVENESS_CHECK_S)
                if not next_chunk.done() and is_disconnected(request):
                    return
            chunk = next_chunk.result()
            if chunk is None:
                break
            await send(response, chunk)
            next_chunk = asyncio.ensure_future(anext(chunks, None))
        await response.write_eof()
    except ConnectionError, TimeoutError:
        pass  # the client has disconnected, or stopped reading
    finally:
        await _close(next_chunk, chunks)


async def _close(next_chunk: asyncio.Future[bytes | None], chunks: AsyncIterator[bytes]) -> None:
    """Cancels the pending read of the next chunk, and closes the iterator if it has `aclose`."""
    if not next_chunk.done():
        next_chunk.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await next_chunk
    close = getattr(chunks, "aclose", None)
    if close is not None:
        await close()
