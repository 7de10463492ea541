"""Opens a TCP connection with attempts that overlap.

A fresh SYN at short intervals finds the end of a partition quickly. Keeping the earlier attempts open lets
one of them succeed on a link whose round trip is longer than that interval.
"""

import asyncio
import socket
from typing import Any

from .sockets import prepare_peer_socket

ATTEMPT_TIMEOUT_S = 0.9
"""An attempt ends just before the kernel would repeat the SYN."""


class Connector:
    """Keeps the overlapping connection attempts to one peer."""

    def __init__(self) -> None:
        self._attempts: set[asyncio.Task[socket.socket | OSError | None]] = set()

    async def connect(self, family: socket.AddressFamily, address: Any, wait_s: float) -> socket.socket:
        """Starts another attempt, and returns the socket of the first attempt, new or earlier, that succeeds.
        Raises the OSError of an attempt that fails, or TimeoutError after `wait_s`. Unfinished attempts then
        go on for the next call.
        """
        self._attempts.add(asyncio.create_task(_try_connect(family, address, max(wait_s, ATTEMPT_TIMEOUT_S))))
        async with asyncio.timeout(wait_s):
            while self._attempts:
                done, _ = await asyncio.wait(self._attempts, return_when=asyncio.FIRST_COMPLETED)
                finished = max(done, key=lambda attempt: isinstance(attempt.result(), socket.socket))
                self._attempts.remove(finished)
                if isinstance(result := finished.result(), socket.socket):
                    self.close()
                    return result
                if result is not None:
                    self._attempts -= done
                    raise result
        raise TimeoutError

    def close(self) -> None:
        """Cancels all attempts, and closes the sockets of those that have already connected."""
        while self._attempts:
            attempt = self._attempts.pop()
            if attempt.cancel() or attempt.cancelled():
                continue
            if isinstance(result := attempt.result(), socket.socket):
                result.close()


async def _try_connect(
    family: socket.AddressFamily, address: Any, timeout_s: float
) -> socket.socket | OSError | None:
    """Makes one attempt. Returns the connected socket, the error, or None after the timeout."""
    try:
        sock = socket.socket(family, socket.SOCK_STREAM)
        try:
            sock.setblocking(False)
            prepare_peer_socket(sock)
            async with asyncio.timeout(timeout_s):
                await asyncio.get_running_loop().sock_connect(sock, address)
        except BaseException:
            sock.close()
            raise
    except OSError as error:
        return None if isinstance(error, TimeoutError) else error
    return sock
