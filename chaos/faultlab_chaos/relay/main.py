"""The relay process. Its arguments are descriptors of listening sockets, and its stdin leads to the agent.

The agent sends `Settings`, and then `Request`s. Once the agent is gone, the relay ends its rules, stops
listening, lets the requests that it carries finish, and exits.
"""

import asyncio
import gc
import os
import signal
import socket
import sys
from contextlib import suppress
from typing import Final

import msgspec
from msgspec.structs import replace

from faultlab_chaos.relay.messages import Reply, Request, Settings
from faultlab_chaos.relay.privileges import allow_descriptors, drop_privileges
from faultlab_chaos.relay.server import Relay

_LAST_DRAIN_S: Final = 5.0
_MAX_REQUEST: Final = 32 << 20
_SPARE_DESCRIPTORS: Final = 32


async def _serve(listeners: list[socket.socket]) -> None:
    """Reads the settings from the agent, drops privileges, runs the relay, and answers the agent's requests
    until its input ends. Then ends all rules, and lets the open connections drain.
    """
    loop = asyncio.get_running_loop()
    requests, replies = await asyncio.open_unix_connection(sock=socket.socket(fileno=0), limit=_MAX_REQUEST)
    if not (line := await requests.readline()):
        return
    settings = msgspec.json.decode(line, type=Settings)
    descriptors = allow_descriptors(2 * settings.max_connections + _SPARE_DESCRIPTORS)
    settings = replace(settings, max_connections=(descriptors - _SPARE_DESCRIPTORS) // 2)
    try:
        drop_privileges()
    except OSError as error:
        sys.exit(f"the HTTP relay cannot drop its privileges: {error.strerror}")
    gc.freeze()
    relay = Relay(loop, listeners, settings)
    with suppress(ConnectionError):
        while (line := await requests.readline()).endswith(b"\n"):
            request = msgspec.json.decode(line, type=Request)
            replies.write(msgspec.json.encode(Reply(request.number, relay.handle_request(request))) + b"\n")
            await replies.drain()
    relay.handle_request(Request(leases=(), drain_until=loop.time() + _LAST_DRAIN_S))
    await relay.drained


def main() -> None:
    """Runs the relay on the inherited listening sockets, at a raised priority and ignoring SIGINT."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C is for the agent, which then closes the socket.
    with suppress(PermissionError):
        os.nice(-10)  # Each request waits for the relay twice.
    asyncio.run(_serve([socket.socket(fileno=int(argument)) for argument in sys.argv[1:]]))


if __name__ == "__main__":
    main()
