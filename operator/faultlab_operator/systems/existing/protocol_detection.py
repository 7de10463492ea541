"""Detects the protocol behind a port with a few harmless requests.

Redis logs an HTTP request as an attack, so a Redis PING is tried first.
"""

import asyncio
import ssl
from typing import Final, Literal

import aiohttp

from faultlab.contract.addresses import format_host_port, format_url_host
from faultlab_operator.systems.existing.etcd import read_limited
from faultlab_operator.systems.existing.problem import Reason, Unsuitable
from faultlab_operator.systems.existing.resource import ClientProtocol

DetectedProtocol = Literal["redis", "etcd", "postgres", "http", "tls", "unknown"]

PROBE_TIMEOUT_S: Final = 0.5
"""How long to wait for the response to one probe."""
_SSL_REQUEST: Final = bytes.fromhex("00000008 04d2162f")
"""A PostgreSQL client's first message, which the server answers with S or N."""

_ADVICE: Final[dict[DetectedProtocol, str]] = {
    "redis": "belongs to a Redis server: write speaks: redis, or another port",
    "etcd": "belongs to an etcd server: write speaks: etcd, or another port",
    "postgres": "belongs to a PostgreSQL server: write speaks: postgres, or another port",
    "http": "belongs to another HTTP server: set spec.port to the port that clients of {speaks} use",
    "tls": "takes TLS only: write spec.tls: {{caSecret: {{name: NAME}}}}, a Secret with its CA's certificate "
    "in the key ca.crt",
    "unknown": "does not answer as {speaks} does: set spec.port to the port that clients of {speaks} use",
}


async def check_port(
    http: aiohttp.ClientSession, speaks: ClientProtocol, name: str, address: str, port: int
) -> None:
    """Raises Unsuitable where the port speaks something else, OSError where nobody answers at all."""
    if speaks == "postgres" and await _answers_as_postgres(address, port):
        return
    detected = await detect_protocol(http, address, port)
    if detected != speaks:
        reason: Reason = "TLS" if detected == "tls" else "NotSpoken"
        advice = _ADVICE[detected].format(speaks=speaks)
        raise Unsuitable(reason, f"{name}: port {format_host_port(address, port)} {advice}")


async def detect_protocol(http: aiohttp.ClientSession, address: str, port: int) -> DetectedProtocol:
    """Probes the port for Redis, etcd or other HTTP, PostgreSQL and TLS, and returns the first match.

    Returns `unknown` if there is none. Raises OSError if it cannot connect.
    """
    if await _answers_as_redis(address, port):
        return "redis"
    http_kind = await _detect_http_server(http, address, port)
    if http_kind is not None:
        return http_kind
    if await _answers_as_postgres(address, port):
        return "postgres"
    return "tls" if await answers_as_tls(address, port) else "unknown"


async def _answers_as_redis(address: str, port: int) -> bool:
    """Returns whether the server answers PING with a Redis status or error reply."""
    # An error counts too, such as a missing password or data that is still being loaded.
    return (await _exchange_greeting(address, port, b"PING\r\n"))[:1] in (b"+", b"-")


async def _answers_as_postgres(address: str, port: int) -> bool:
    """Returns whether the server answers PostgreSQL's SSLRequest with `S` or `N`."""
    return await _exchange_greeting(address, port, _SSL_REQUEST) in (b"S", b"N")


async def _exchange_greeting(address: str, port: int, greeting: bytes) -> bytes:
    """Sends the greeting on a new connection, and returns up to five bytes of the response.

    The result is empty if none came. Raises OSError if it cannot connect.
    """
    async with asyncio.timeout(PROBE_TIMEOUT_S):
        reader, writer = await asyncio.open_connection(address, port)
    try:
        async with asyncio.timeout(PROBE_TIMEOUT_S):
            writer.write(greeting)
            return await reader.read(5)
    except OSError, TimeoutError:
        return b""
    finally:
        writer.close()


async def _detect_http_server(
    http: aiohttp.ClientSession, address: str, port: int
) -> DetectedProtocol | None:
    """Returns `etcd`, `http` or `tls` from the response to `GET /version`; None without a response."""
    url = f"http://{format_url_host(address)}:{port}/version"
    try:
        timeout = aiohttp.ClientTimeout(total=PROBE_TIMEOUT_S)
        async with http.get(url, allow_redirects=False, timeout=timeout) as response:
            body = await read_limited(response, 1024)
    except aiohttp.ClientError, OSError, TimeoutError:
        return None
    if b"etcdserver" in body:
        return "etcd"
    return "tls" if response.status == 400 and b"HTTPS" in body else "http"


async def answers_as_tls(address: str, port: int) -> bool:
    """Returns whether the server completes a TLS handshake, or refuses it with a TLS alert."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # No secrets are sent to this server, so its certificate is not verified.
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    try:
        async with asyncio.timeout(2 * PROBE_TIMEOUT_S):
            _, writer = await asyncio.open_connection(address, port, ssl=context)
        writer.close()
    except ssl.SSLError as error:
        # A server that demands a client certificate fails the handshake with an alert, which is TLS too.
        return "ALERT" in (error.reason or "")
    except OSError, TimeoutError:
        return False
    return True
