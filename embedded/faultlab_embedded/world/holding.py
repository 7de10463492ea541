"""Keeps a non-persistent world alive, by holding a connection to it.

The protocol on HOME/hold.sock is lines of text. A holder sends `hold` and receives `held`. It leaves by
closing the connection (or dying), or by sending `bye` and receiving `ending` (it was the last, so the world
ends) or `staying`. The reply to `persist` is `persistent`.
"""

import os
import socket
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from faultlab_embedded.world.errors import NotRunning
from faultlab_embedded.world.home import WorldHome, WorldInfo

_TIMEOUT_S = 5.0
_END_TIMEOUT_S = 8.0


@contextmanager
def hold(home: Path) -> Iterator[WorldInfo]:
    """Keeps the world in `home` alive for the duration of the block. Raises NotRunning.

    When the last holder of a non-persistent world leaves the block, it waits until the world and its state
    are gone.
    """
    world_home = WorldHome(home.resolve())
    info = world_home.read_info()
    if info is None or not world_home.is_alive():
        raise NotRunning(f"no world runs in {world_home.path}; start one with `faultlab up`")
    with _connect(world_home) as connection:
        if _send_command(connection, "hold") != "held":
            raise NotRunning(f"the world in {world_home.path} is about to end, or has too many holders")
        try:
            yield info
        finally:
            reply = "ending"
            with suppress(OSError):
                reply = _send_command(connection, "bye")
    if reply != "staying":
        world_home.wait_dead(_END_TIMEOUT_S)
        with world_home.lock_start_stop(_END_TIMEOUT_S):
            if not world_home.is_alive():
                world_home.tidy()  # the supervisor has done it, unless it was killed


def request_persist(home: WorldHome) -> None:
    """Makes a running world persistent. Raises NotRunning."""
    with _connect(home) as connection:
        _send_command(connection, "persist")


def open_short_path(path: Path) -> tuple[str, int]:
    """Returns (a path to the socket that fits into 107 bytes, the descriptor that must stay open for it)."""
    fd = os.open(path.parent, os.O_PATH | os.O_CLOEXEC)
    return f"/proc/self/fd/{fd}/{path.name}", fd


def _connect(home: WorldHome) -> socket.socket:
    """Connects to the Unix socket through which clients keep a non-persistent world alive.

    Raises NotRunning if the world does not answer.
    """
    connection = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM | socket.SOCK_CLOEXEC)
    connection.settimeout(_TIMEOUT_S)
    name, fd = open_short_path(home.hold_socket)
    try:
        connection.connect(name)
    except OSError as error:
        connection.close()
        raise NotRunning(f"the world in {home.path} does not answer ({error.strerror})") from error
    finally:
        os.close(fd)
    return connection


def _send_command(connection: socket.socket, command: str) -> str:
    """Sends one line and returns the world's one-line reply, or "" if it closes without replying."""
    connection.sendall(f"{command}\n".encode())
    reply = b""
    while not reply.endswith(b"\n"):
        chunk = connection.recv(64)
        if not chunk:
            break
        reply += chunk
    return reply.decode().strip()
