"""The listening socket of the client port and the connections behind it."""

import asyncio
import os
import struct
import time

from faultlab.contract.addresses import format_host_port, listen_host
from faultlab.runtime.resp.local_commands import LOCAL_COMMANDS

from ..durations import DurationHistogram
from ..errors import ListenError
from .acl import AccessControl
from .connection import RespConnection
from .handler import CommandSpec, Handler, Kind

MAX_CONNECTIONS = 1000
"""Further connections get an error and are closed."""

REDIS_VERSION = "7.0.0"
"""The Redis version that the server reports; clients use it to choose their commands."""

_BACKLOG = 512


class RespServer:
    """Serves one `Handler` to up to MAX_CONNECTIONS clients."""

    def __init__(
        self,
        handler: Handler,
        *,
        software: str,
        version: str,
        max_connections: int = MAX_CONNECTIONS,
        access: AccessControl | None = None,
    ) -> None:
        """`access` holds the access rules; None allows everything."""
        self.handler = handler
        self.access = access
        self.commands: dict[bytes, CommandSpec] = {}
        """The commands by their name as clients send it, in upper and in lower case."""
        for name, spec in {**LOCAL_COMMANDS, **handler.commands}.items():
            self.commands[name.encode()] = spec
            self.commands[name.lower().encode()] = spec
        self.software = software
        self.version = version
        self.max_connections = max_connections
        self._connections: set[RespConnection] = set()
        self._dirty: list[RespConnection] = []
        self.durations = {Kind.READ: DurationHistogram(), Kind.WRITE: DurationHistogram()}
        """The latencies of the requests that were sampled (see `timing`)."""
        self._last_id = 0
        self._server: asyncio.Server | None = None
        self._port = 0
        self._began_s = time.monotonic()

    @property
    def connections(self) -> int:
        """How many clients are connected."""
        return len(self._connections)

    async def start(self, host: str, port: int) -> None:
        """Starts listening. Raises ListenError if the port cannot be opened."""
        loop = asyncio.get_running_loop()
        try:
            self._server = await loop.create_server(
                lambda: RespConnection(self), listen_host(host), port, backlog=_BACKLOG
            )
        except OSError as error:
            raise ListenError(
                f"cannot listen for clients on {format_host_port(host, port)}: {error.strerror}"
            ) from error
        self._port = self._server.sockets[0].getsockname()[1]

    def stop(self) -> None:
        """Stops listening and closes every connection after what was written to it."""
        if self._server is not None:
            self._server.close()
        for connection in list(self._connections):
            connection.close()

    def admit(self, connection: RespConnection) -> bool:
        """Registers a new connection, gives its client an id, and returns True.

        At the connection limit, does nothing and returns False.
        """
        if len(self._connections) >= self.max_connections:
            return False
        self._last_id += 1
        connection.client.id = self._last_id
        self._connections.add(connection)
        return True

    def forget(self, connection: RespConnection) -> None:
        """Unregisters a closed connection."""
        self._connections.discard(connection)

    def flush_soon(self, connection: RespConnection) -> None:
        """Flushes a connection in the loop's next iteration, together with all others that have replies."""
        if not self._dirty:
            asyncio.get_running_loop().call_soon(self._flush)
        self._dirty.append(connection)

    def info(self) -> dict[str, dict[str, object]]:
        """Returns the sections of INFO that do not depend on the system: `Server` and `Clients`."""
        uptime_s = int(time.monotonic() - self._began_s)
        return {
            "Server": {
                "redis_version": REDIS_VERSION,
                "server_name": self.software,
                "server_version": self.version,
                "redis_mode": "standalone",
                "os": " ".join((os.uname().sysname, os.uname().release, os.uname().machine)),
                "arch_bits": 8 * struct.calcsize("P"),
                "process_id": os.getpid(),
                "tcp_port": self._port,
                "uptime_in_seconds": uptime_s,
                "uptime_in_days": uptime_s // 86400,
            },
            "Clients": {"connected_clients": self.connections, "maxclients": self.max_connections},
        }

    def _flush(self) -> None:
        """Writes the pending replies of each connection that was marked since the last flush."""
        dirty = self._dirty
        self._dirty = []
        for connection in dirty:
            connection.flush()
