"""Reads the server-sent events of a member's `/events` endpoint."""

from collections.abc import AsyncIterator, Callable
from typing import Final

import aiohttp
import msgspec

from faultlab.contract.member import EXPIRED_HEADER, MemberEvent
from faultlab.text import format_error
from faultlab_operator.errors import MemberUnreachable

MAX_LINE_BYTES: Final = 256 * 1024
"""A longer line cannot come from a member, so the connection is dropped."""

IDLE_TIMEOUT_S: Final = 15.0
"""Reconnect a stream that is idle this long: it is indistinguishable from a lost peer."""

_decode = msgspec.json.Decoder(MemberEvent).decode


async def stream_member_events(
    http: aiohttp.ClientSession,
    url: str,
    after: int | None,
    on_expired: Callable[[int], None] = lambda _: None,
) -> AsyncIterator[MemberEvent]:
    """Yields the events from `url` that follow the id `after`, until the connection ends.

    First calls `on_expired` with the highest id that the member has dropped long after delivering it.
    Raises MemberUnreachable if the URL cannot be read, or does not serve a valid event stream.
    """
    headers = {"Accept": "text/event-stream"}
    if after is not None:
        headers["Last-Event-ID"] = str(after)
    timeout = aiohttp.ClientTimeout(total=None, sock_connect=2.0, sock_read=IDLE_TIMEOUT_S)
    try:
        async with http.get(url, headers=headers, timeout=timeout) as response:
            if response.status != 200:
                raise MemberUnreachable(f"{url} answered {response.status}, expected a stream of events")
            on_expired(int(response.headers.get(EXPIRED_HEADER, 0)))
            async for data in _iter_data_lines(response.content):
                yield _decode(data)
    except (aiohttp.ClientError, OSError, TimeoutError, msgspec.DecodeError, ValueError) as error:
        raise MemberUnreachable(f"{url}: {format_error(error)}") from error


async def _iter_data_lines(content: aiohttp.StreamReader) -> AsyncIterator[bytes]:
    """Yields the `data:` field of each event.

    A member writes each on a single line. Raises ValueError for a line of more than `MAX_LINE_BYTES`.
    """
    async for line in content:
        if len(line) > MAX_LINE_BYTES:
            raise ValueError(f"a line of more than {MAX_LINE_BYTES} bytes")
        if line.startswith(b"data:"):
            yield line[5:].strip()
