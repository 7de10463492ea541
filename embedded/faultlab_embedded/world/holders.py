"""The server side of `holding`: counts the clients that keep the world alive.

Several runs may share a world, and a pid file or a counter would be wrong as soon as one of them died.
"""

import asyncio
import os
from collections.abc import Callable
from contextlib import suppress

from faultlab_embedded.world.holding import open_short_path
from faultlab_embedded.world.home import WorldHome

FIRST_HOLDER_TIMEOUT_S = 15.0
_MAX_HOLDERS = 64


class HolderServer:
    """Serves HOME/hold.sock.

    `on_last_gone` is called at most once, and never while the world is persistent.
    """

    def __init__(
        self, home: WorldHome, persist: bool, on_last_gone: Callable[[], None], on_persist: Callable[[], None]
    ) -> None:
        self._home = home
        self._on_last_gone = on_last_gone
        self._on_persist = on_persist
        self._count = 0
        self.persist = persist
        self._ended = False

    async def serve(self) -> None:
        """Starts listening. A world that is not persistent ends if no holder connects within 15 s."""
        name, fd = open_short_path(self._home.hold_socket)
        try:
            with suppress(FileNotFoundError):
                self._home.hold_socket.unlink()
            await asyncio.start_unix_server(self._handle_client, name)
        finally:
            os.close(fd)
        asyncio.get_running_loop().call_later(FIRST_HOLDER_TIMEOUT_S, self._end_if_unheld)

    async def _handle_client(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Answers one client's `hold`, `persist` and `bye` commands, and releases its hold when it leaves."""
        holding = False
        try:
            while line := (await reader.readline()).decode(errors="replace").strip():
                if line == "hold" and not (holding or self._ended) and self._count < _MAX_HOLDERS:
                    holding = True
                    self._count += 1
                    reply = "held"
                elif line == "bye":
                    last = holding and self._count == 1 and not self.persist
                    reply = "ending" if last else "staying"
                elif line == "persist":
                    self.persist = True
                    self._on_persist()
                    reply = "persistent"
                else:
                    reply = "refused"
                writer.write(f"{reply}\n".encode())
                await writer.drain()
                if line == "bye":
                    break
        except ConnectionError, ValueError:
            pass
        finally:
            writer.close()
            if holding:
                self._count -= 1
                self._end_if_unheld()

    def _end_if_unheld(self) -> None:
        """Reports once that the last holder is gone, if none remains and the world is not persistent."""
        if not self._count and not self.persist and not self._ended:
            self._ended = True
            self._on_last_gone()
