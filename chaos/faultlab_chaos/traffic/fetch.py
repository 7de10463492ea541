"""Sends one HTTP request that changes nothing, and reports what came back."""

import asyncio
import socket
import time
from contextlib import closing, suppress
from http.client import HTTPConnection, HTTPException
from typing import Final

from msgspec.structs import replace

from faultlab_chaos.contract.traffic import MAX_FETCHED_BYTES, Fetch, Fetched
from faultlab_chaos.errors import RequestRefused

_MAX_HEADER_CHARACTERS: Final = 4096


async def fetch(client: socket.socket, request: Fetch) -> Fetched:
    """Sends the HTTP request over `client`, a new TCP socket in the sending pod, and returns the timed
    response.

    Raises RequestRefused if the request cannot be encoded.
    """
    wait_s = request.wait_ms / 1000
    began = time.monotonic()
    client.settimeout(wait_s)
    exchange = asyncio.ensure_future(asyncio.to_thread(_exchange, client, request))
    # The socket's own timeout is for each read, so a server that trickles would never reach it.
    done, _ = await asyncio.wait([exchange], timeout=wait_s)
    took_ms = (time.monotonic() - began) * 1000
    if done:
        return replace(exchange.result(), took_ms=took_ms)
    with suppress(OSError):
        client.shutdown(socket.SHUT_RDWR)
    await exchange
    return Fetched("timeout", took_ms)


def _exchange(client: socket.socket, request: Fetch) -> Fetched:
    """Connects `client`, sends one HTTP request, and returns the response or the kind of failure.

    Raises RequestRefused if the path or a header cannot be sent.
    """
    try:
        client.connect((request.address, request.port))
    except OSError:
        return Fetched("unreachable")
    with closing(HTTPConnection(request.address, request.port)) as connection:
        connection.sock = client.dup()
        try:
            connection.request(request.method, request.path, headers=request.headers)
        except (ValueError, HTTPException) as error:
            raise RequestRefused("its path or one of its headers cannot be sent") from error
        except OSError:
            return Fetched("aborted")
        try:
            with connection.getresponse() as response:
                body = response.read(MAX_FETCHED_BYTES)
        except TimeoutError:
            return Fetched("timeout")
        except OSError:
            return Fetched("aborted")
        except ValueError, HTTPException:
            return Fetched("notHttp")
    headers = tuple((name, value[:_MAX_HEADER_CHARACTERS]) for name, value in response.getheaders())
    return Fetched("ok", status=response.status, headers=headers, body=body)
