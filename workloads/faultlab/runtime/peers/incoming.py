"""The answering side of one peer connection."""

import asyncio
from typing import Protocol, cast

from faultlab.contract.addresses import format_host_port

from ..errors import ProtocolError
from .frames import MAX_FRAME_BYTES, MAX_HANDSHAKE_BYTES, FrameReader
from .handshake import AnsweringHandshake, Hello, Refusal
from .sockets import prepare_peer_socket

HANDSHAKE_TIMEOUT_S = 2.0
"""The time limit from connecting to the end of the handshake."""


class IncomingHandler(Protocol):
    """The callbacks of an incoming connection."""

    def on_connected(self, connection: IncomingConnection) -> AnsweringHandshake:
        """Registers a new connection and returns its handshake."""
        ...

    def on_admitted(self, connection: IncomingConnection, hello: Hello) -> None:
        """Called when the handshake has succeeded."""
        ...

    def deliver(self, peer: str, channel: int, payload: bytes) -> None:
        """Handles a frame from an authenticated peer. Raises ProtocolError for a bad frame."""
        ...

    def on_refused(self, error: ProtocolError, peer: str) -> None:
        """Called when the connection is closed for what the other side sent or failed to send."""
        ...

    def on_closed(self, connection: IncomingConnection, by_peer: bool) -> None:
        """Called when the connection has ended. `by_peer` says whether the other side closed or reset it."""
        ...


class IncomingConnection(asyncio.Protocol):
    """A connection from a peer, which performs the handshake and then delivers frames."""

    def __init__(self, handler: IncomingHandler) -> None:
        self._handler = handler
        self._reader = FrameReader(MAX_HANDSHAKE_BYTES)
        self._transport: asyncio.Transport | None = None
        self._handshake: AnsweringHandshake | None = None
        self._deadline: asyncio.TimerHandle | None = None
        self._ended_here = False
        self._eof = False
        self.peer: str | None = None
        """The peer's id, set after the handshake."""

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Configures the socket, and begins the handshake with a deadline."""
        self._transport = transport = cast(asyncio.Transport, transport)
        sock = transport.get_extra_info("socket")
        if sock is not None:
            prepare_peer_socket(sock)
        self._deadline = asyncio.get_running_loop().call_later(
            HANDSHAKE_TIMEOUT_S, self._on_handshake_timeout
        )
        self._handshake = self._handler.on_connected(self)

    def data_received(self, data: bytes) -> None:
        """Passes each frame to the handshake or, after it, to the handler. Refuses on a protocol error."""
        if self._ended_here:
            return
        try:
            for channel, payload in self._reader.feed(data):
                if self.peer is not None:
                    self._handler.deliver(self.peer, channel, payload)
                else:
                    self._continue_handshake(channel, payload)
                if self._ended_here:
                    return
        except ProtocolError as error:
            self._refuse(error)

    def eof_received(self) -> bool:
        """Records that the peer has closed its side, and returns False to close the connection."""
        self._eof = True
        return False

    def connection_lost(self, exc: Exception | None) -> None:
        """Cancels the handshake's deadline, and tells the handler whether the peer ended the connection."""
        if self._deadline is not None:
            self._deadline.cancel()
        by_peer = not self._ended_here and (self._eof or isinstance(exc, ConnectionResetError))
        self._ended_here = True
        self._handler.on_closed(self, by_peer)

    def abort(self) -> None:
        """Closes the connection at once, discarding unsent data, and records that this side ended it."""
        self._ended_here = True
        if self._transport is not None:
            self._transport.abort()

    def describe_peer(self) -> str:
        """Returns the peer's id, or its address if the handshake has not finished."""
        if self.peer is not None:
            return self.peer
        name = self._transport.get_extra_info("peername") if self._transport is not None else None
        return format_host_port(name[0], name[1]) if name else "unknown"

    def _continue_handshake(self, channel: int, payload: bytes) -> None:
        """Answers one frame of the handshake, and admits the peer once the handshake is complete."""
        assert self._handshake is not None and self._transport is not None  # noqa: PT018
        reply = self._handshake.received(channel, payload)
        hello = self._handshake.peer
        if hello is not None:
            self.peer = hello.sender
            self._reader.max_frame_bytes = MAX_FRAME_BYTES
            if self._deadline is not None:
                self._deadline.cancel()
            self._handler.on_admitted(self, hello)
        self._transport.write(reply)

    def _refuse(self, error: ProtocolError) -> None:
        """Reports a protocol error to the handler, sends the refusal and closes the connection."""
        self._handler.on_refused(error, self.describe_peer())
        self._ended_here = True
        if self._transport is not None and self._handshake is not None:
            self._transport.write(self._handshake.encode_refusal(error))
            self._transport.close()

    def _on_handshake_timeout(self) -> None:
        """Aborts the connection, and reports a refusal if it was still waiting for the handshake."""
        if self.peer is None and not self._ended_here:
            self._handler.on_refused(
                Refusal("timeout", f"no handshake within {HANDSHAKE_TIMEOUT_S:.0f} s"), self.describe_peer()
            )
        self.abort()
