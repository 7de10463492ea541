"""Moves bytes between a socket and a `Peer`.

asyncio's transports do not suffice: they drop what a peer has sent once a write to it fails, such as the 413
with which a server ends an upload.
"""

import asyncio
import errno
import fcntl
import socket
import struct
import sys
from collections.abc import Callable
from contextlib import suppress
from typing import Final

from faultlab_chaos.relay.link import BUFFER_BYTES, Peer

_SIOCOUTQNSD: Final = 0x894B
_NO_LINGER: Final = struct.pack("ii", 1, 0)


def close_with_reset(connected: socket.socket) -> None:
    """Closes the socket without lingering, so that the peer gets a TCP reset."""
    with suppress(OSError):
        connected.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, _NO_LINGER)
    connected.close()


class Endpoint:
    """One non-blocking socket of a connection, which fills its `Peer`'s inbox and empties the outbox."""

    def __init__(
        self, loop: asyncio.AbstractEventLoop, sock: socket.socket, peer: Peer, on_change: Callable[[], None]
    ) -> None:
        """`sock` may still be connecting.

        `on_change` is called after each read, and when there is room to write.
        """
        self.socket = sock
        self.error = 0
        """The errno of the first call that failed."""
        self.shut_down = False
        self._loop = loop
        self._descriptor = sock.fileno()
        self._peer = peer
        self._changed = on_change
        self._reading = self._writing = False
        sock.setblocking(False)
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)

    def flush(self) -> bool:
        """Sends as much of the outbox as possible, and shuts down the sending side once the peer is finished
        and all is sent. Returns whether that made room in a full outbox.

        A socket error is stored in `error`, and empties the outbox.
        """
        peer = self._peer
        was_full = False
        if self.shut_down:
            peer.outbox.clear()
        if peer.outbox:
            was_full = peer.full
            try:
                del peer.outbox[: self.socket.send(peer.outbox)]
            except BlockingIOError:
                return False
            except OSError as error:
                self.error = self.error or error.errno or errno.EIO
                peer.outbox.clear()
        if peer.finished and not peer.outbox and not self.shut_down:
            self.shut_down = True
            with suppress(OSError):
                self.socket.shutdown(socket.SHUT_WR)
                # Nothing else would reveal a peer that vanishes without closing its side.
                self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
                self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_KEEPIDLE, 60)
        return was_full and not peer.full

    def watch(self) -> None:
        """Registers for reading while the inbox has room, and for writing while the outbox has data."""
        peer = self._peer
        reading = not peer.ended and len(peer.inbox) < BUFFER_BYTES
        if reading != self._reading:
            self._reading = reading
            if reading:
                self._loop.add_reader(self._descriptor, self._read)
            else:
                self._loop.remove_reader(self._descriptor)
        if bool(peer.outbox) != self._writing:
            self._writing = not self._writing
            if self._writing:
                self._loop.add_writer(self._descriptor, self._changed)
            else:
                self._loop.remove_writer(self._descriptor)

    def has_unsent(self) -> bool:
        """Returns whether the outbox or the kernel still has bytes to send. False after an error."""
        if self.error:
            return False
        in_kernel = fcntl.ioctl(self._descriptor, _SIOCOUTQNSD, bytes(4))
        return bool(self._peer.outbox) or int.from_bytes(in_kernel, sys.byteorder) > 0

    def pause(self) -> None:
        """Stops watching the socket for reading and writing, but leaves it open."""
        if self._reading:
            self._loop.remove_reader(self._descriptor)
        if self._writing:
            self._loop.remove_writer(self._descriptor)
        self._reading = self._writing = False

    def close(self, *, with_reset: bool = False) -> None:
        """Removes the socket from the event loop and closes it, with a TCP reset if `with_reset`."""
        self.pause()
        if with_reset:
            close_with_reset(self.socket)
        else:
            self.socket.close()

    def _read(self) -> None:
        """Reads once from the socket into the peer's inbox, records an end of stream or an error, and
        notifies the connection.
        """
        peer = self._peer
        try:
            data = self.socket.recv(BUFFER_BYTES)
        except BlockingIOError:
            return
        except OSError as error:
            self.error = self.error or error.errno or errno.EIO
            data = b""
        if data:
            peer.inbox += data
        else:
            peer.ended = True
            # EPIPE means that the peer closed in the normal way, and only then rejected further bytes.
            peer.broken = self.error not in (0, errno.EPIPE)
        self._changed()
