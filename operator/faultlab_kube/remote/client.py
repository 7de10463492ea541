"""A client for exec, attach and port-forward, over WebSocket channels.

`execute` runs a program in a container, and `listen` forwards a local port to a pod's. Both work in the
embedded world and in clusters (where a program learns of the end of its input from Kubernetes 1.30 on).
`console` connects `execute` to this process's terminal.
"""

import asyncio
import contextlib
import json
import ssl
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from dataclasses import dataclass
from http import HTTPStatus
from typing import Any
from urllib.parse import urlencode

import aiohttp

from faultlab_kube.remote.channels import CLOSE, V4, V5, Channel
from faultlab_kube.remote.race import race

CONNECT_TIMEOUT_S = 15.0
HEARTBEAT_S = 20.0
HALF_CLOSE_IDLE_S = 1.0
"""After a local client half-closes, replies are relayed until they pause for this long, because channels
cannot pass a half-close to the pod."""
_CHUNK_BYTES = 32 * 1024
_HANDSHAKE = {
    "Connection": "Upgrade",
    "Upgrade": "websocket",
    "Sec-WebSocket-Version": "13",
    "Sec-WebSocket-Key": "AAAAAAAAAAAAAAAAAAAAAA==",
}

TerminalSizes = AsyncIterator[tuple[int, int]]
"""Columns and rows of a terminal, at first and whenever they change."""
OutputHandler = Callable[[Channel, bytes], None]
"""Receives what a program writes to STDOUT and STDERR.

If it raises an OSError, as for a closed pipe, the program is ended and the error is raised again.
"""


class RemoteError(Exception):
    """The API server refused, or the connection ended before the program did. The message is for the user."""


@dataclass(frozen=True, slots=True)
class ApiServer:
    """Connection settings for an API server. `headers` is called for each connection, since tokens expire."""

    url: str
    headers: Callable[[], Mapping[str, str]]
    tls: ssl.SSLContext | None = None
    proxy: str | None = None
    fixed_headers: Sequence[tuple[str, str]] = ()
    """Sent with every request; a name may repeat, as Impersonate-Group does."""
    renew: Callable[[], object] | None = None
    """Called when the server has refused the credentials, before one more attempt."""

    @contextlib.asynccontextmanager
    async def open_websocket(
        self, path: str, query: Sequence[tuple[str, str]], protocols: Sequence[str]
    ) -> AsyncIterator[aiohttp.ClientWebSocketResponse]:
        """Yields a WebSocket to a path of the API server, and closes it after the block.

        Raises RemoteError if the server cannot be reached, or with the server's reason if it refuses.
        """
        url = f"{self.url.rstrip('/')}{path}?{urlencode(query)}"
        options: dict[str, Any] = {"ssl": self.tls} if self.tls is not None else {}
        timeout = aiohttp.ClientTimeout(total=CONNECT_TIMEOUT_S)
        # A refused connection is not used again: it would keep its client certificate.
        connector = aiohttp.TCPConnector(force_close=True)
        async with aiohttp.ClientSession(
            connector=connector, timeout=timeout, headers=self.fixed_headers
        ) as http:
            try:
                socket = await self._connect(http, url, protocols, options)
            except aiohttp.WSServerHandshakeError as error:
                raise RemoteError(await self._explain_refusal(http, url, error, options)) from error
            except (aiohttp.ClientError, OSError, TimeoutError) as error:
                reason = str(error) or "no answer in time"
                raise RemoteError(f"the API server at {self.url} cannot be reached: {reason}") from error
            async with socket:
                yield socket

    async def _connect(
        self, http: aiohttp.ClientSession, url: str, protocols: Sequence[str], options: Any
    ) -> aiohttp.ClientWebSocketResponse:
        """Opens the WebSocket. If the credentials are refused, renews them and tries once more."""

        async def attempt() -> aiohttp.ClientWebSocketResponse:
            socket: aiohttp.ClientWebSocketResponse = await http.ws_connect(
                url,
                headers=dict(self.headers()),
                protocols=protocols,
                proxy=self.proxy,
                heartbeat=HEARTBEAT_S,
                max_msg_size=0,
                **options,
            )
            return socket

        try:
            return await attempt()
        except aiohttp.WSServerHandshakeError as error:
            if error.status != HTTPStatus.UNAUTHORIZED or self.renew is None:
                raise
            self.renew()
        return await attempt()

    async def _explain_refusal(
        self, http: aiohttp.ClientSession, url: str, error: aiohttp.WSServerHandshakeError, options: Any
    ) -> str:
        """Returns the reason for a refused handshake.

        The handshake's error has no body, so the request is repeated as a plain one.
        """
        headers = {**self.headers(), **_HANDSHAKE, "Sec-WebSocket-Protocol": f"{V5}, {V4}"}
        with contextlib.suppress(aiohttp.ClientError, OSError, TimeoutError, ValueError, AttributeError):
            async with http.get(url, headers=headers, proxy=self.proxy, **options) as response:
                if response.status == error.status:
                    return str((await response.json()).get("message"))
        return f"the API server at {self.url} refused with {error.status} {error.message}"


@dataclass(frozen=True, slots=True)
class PodName:
    """A pod, and one of its containers where it has several."""

    namespace: str
    name: str
    container: str | None = None

    def build_path(self, subresource: str) -> str:
        """Returns the API path of one of the pod's subresources, such as `exec`."""
        return f"/api/v1/namespaces/{self.namespace}/pods/{self.name}/{subresource}"


async def execute(
    server: ApiServer,
    pod: PodName,
    command: Sequence[str],
    output: OutputHandler,
    *,
    stdin: AsyncIterator[bytes] | None = None,
    terminal: TerminalSizes | None = None,
) -> int:
    """Runs `command` in the pod and returns its exit code. Raises RemoteError.

    With `terminal`, the program gets a terminal of those sizes, and all its output arrives on STDOUT.
    """
    query = [("command", word) for word in command]
    return await _run_session(server, pod, "exec", query, output, stdin, terminal)


async def attach(
    server: ApiServer,
    pod: PodName,
    output: OutputHandler,
    *,
    stdin: AsyncIterator[bytes] | None = None,
    terminal: TerminalSizes | None = None,
) -> None:
    """Attaches to a container's main program until it ends. Raises RemoteError."""
    await _run_session(server, pod, "attach", [], output, stdin, terminal)


async def _run_session(
    server: ApiServer,
    pod: PodName,
    subresource: str,
    query: list[tuple[str, str]],
    output: OutputHandler,
    stdin: AsyncIterator[bytes] | None,
    terminal: TerminalSizes | None,
) -> int:
    """Runs an exec or attach session to its end, and returns the program's exit code.

    Relays input and terminal sizes to the pod, and the program's output to `output`. Raises RemoteError if
    the session fails, or an OSError that `output` raised.
    """
    query += [("stdout", "true"), ("stderr", "true") if terminal is None else ("tty", "true")]
    query += [("container", pod.container)] if pod.container else []
    query += [("stdin", "true")] if stdin is not None else []
    async with server.open_websocket(pod.build_path(subresource), query, (V5, V4)) as socket:
        status_bytes = bytearray()
        output_errors: list[OSError] = []

        async def receive() -> None:
            async for message in socket:
                if message.type is aiohttp.WSMsgType.BINARY and message.data:
                    channel = message.data[0]
                    data = message.data[1:]
                    if channel == Channel.ERROR:
                        status_bytes.extend(data)
                    elif data:
                        try:
                            output(Channel(channel), data)
                        except OSError as error:
                            output_errors.append(error)
                            return

        await race(receive(), _send_input(socket, stdin), _send_sizes(socket, terminal))
    if output_errors:
        raise output_errors[0]
    return _parse_exit_code(bytes(status_bytes))


async def _send_input(socket: aiohttp.ClientWebSocketResponse, stdin: AsyncIterator[bytes] | None) -> None:
    """Forwards the input to the stdin channel, closes the channel if the protocol can, and then waits until
    cancelled.
    """
    if stdin is not None:
        with contextlib.suppress(ConnectionError):  # the program has exited; its status is still to come
            async for data in stdin:
                await socket.send_bytes(bytes((Channel.STDIN,)) + data)
            if socket.protocol == V5:
                await socket.send_bytes(bytes((CLOSE, Channel.STDIN)))
    await asyncio.Event().wait()  # Never returns: the session ends when the program does.


async def _send_sizes(socket: aiohttp.ClientWebSocketResponse, sizes: TerminalSizes | None) -> None:
    """Sends each terminal size on the resize channel, and then waits until cancelled."""
    if sizes is not None:
        with contextlib.suppress(ConnectionError):
            async for columns, rows in sizes:
                size = json.dumps({"Width": columns, "Height": rows}).encode()
                await socket.send_bytes(bytes((Channel.RESIZE,)) + size)
    await asyncio.Event().wait()


def _parse_exit_code(status_bytes: bytes) -> int:
    """Extracts the exit code from the error channel's final status.

    Raises RemoteError if the status is missing or malformed, or reports another failure.
    """
    if not status_bytes:
        raise RemoteError("the connection to the pod was lost before the program ended")
    try:
        status = json.loads(status_bytes)
        if status["status"] == "Success":
            return 0
        if status.get("reason") == "NonZeroExitCode":
            causes = status["details"]["causes"]
            return int(next(cause["message"] for cause in causes if cause["reason"] == "ExitCode"))
        raise RemoteError(str(status.get("message") or status))
    except (ValueError, KeyError, TypeError, StopIteration) as error:
        raise RemoteError(
            f"the API server reported the program's exit in an unknown format: {status_bytes!r}"
        ) from error


@contextlib.asynccontextmanager
async def listen(
    server: ApiServer,
    pod: PodName,
    port: int,
    *,
    host: str = "127.0.0.1",
    local_port: int = 0,
    on_failure: Callable[[str], None] = lambda _: None,
) -> AsyncIterator[int]:
    """Forwards a local port to a pod's port for as long as the context lasts.

    Yields the local port's number, which is `local_port` or else a free one. `on_failure` receives the reason
    when a connection fails.
    """

    connections: set[asyncio.Task[Any]] = set()

    async def handle_connection(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        task = asyncio.current_task()
        assert task is not None
        connections.add(task)
        try:
            async with server.open_websocket(
                pod.build_path("portforward"), [("ports", str(port))], (V4,)
            ) as socket:
                await _forward_connection(socket, reader, writer, on_failure)
        except RemoteError as error:
            on_failure(str(error))
        except ConnectionError:
            pass  # either end is gone
        finally:
            writer.close()
            connections.discard(task)

    listener = await asyncio.start_server(handle_connection, host, local_port)
    async with listener:
        try:
            yield listener.sockets[0].getsockname()[1]
        finally:
            listener.close()
            for task in connections:
                task.cancel()
            await asyncio.gather(*connections, return_exceptions=True)


async def _forward_connection(
    socket: aiohttp.ClientWebSocketResponse,
    reader: asyncio.StreamReader,
    writer: asyncio.StreamWriter,
    on_failure: Callable[[str], None],
) -> None:
    """Relays data between a local connection and a port-forward's WebSocket until either side ends.

    After the local side has stopped sending, replies are relayed until the pod is idle for HALF_CLOSE_IDLE_S.
    An error from the pod goes to `on_failure`.
    """
    activity = asyncio.Event()

    async def to_pod() -> None:
        while data := await reader.read(_CHUNK_BYTES):
            await socket.send_bytes(b"\x00" + data)
        while True:
            activity.clear()
            try:
                async with asyncio.timeout(HALF_CLOSE_IDLE_S):
                    await activity.wait()
            except TimeoutError:
                return

    async def from_pod() -> None:
        started_channels: set[int] = set()
        async for message in socket:
            if message.type is not aiohttp.WSMsgType.BINARY or not message.data:
                continue
            channel = message.data[0]
            data = message.data[1:]
            if channel not in started_channels:
                started_channels.add(channel)
                data = data[2:]  # the port's number comes first
            if channel == 0 and data:
                activity.set()
                writer.write(data)
                await writer.drain()
            elif channel == 1 and data:
                on_failure(data.decode(errors="replace"))
                return

    await race(to_pod(), from_pod())
