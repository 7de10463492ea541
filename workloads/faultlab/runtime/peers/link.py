"""One outgoing connection to one peer, dialled again whenever it is lost or falls silent.

A partition drops packets silently, and TCP then waits longer and longer before it retransmits: after a cut of
ten seconds an old connection may stay mute for several more. So a connection on which nothing was
acknowledged for `silence_s` plus two round trips is dropped and dialled anew (see `connector`). A link that
suddenly gets much slower therefore reconnects once, and then knows its new round trip.

Frames that cannot be sent are dropped, because protocols tolerate loss and stale frames only delay new ones.
Droppable frames give way to newer ones. `send_request` refuses instead, so that the caller can say that
nothing happened.
"""

import asyncio
import contextlib
import logging
import random
import socket
from collections import deque
from collections.abc import Callable
from typing import Protocol, cast

import msgspec

from faultlab.contract.addresses import format_host_port
from faultlab.text import format_error

from ..errors import ProtocolError
from ..logical_clocks import LogicalClocks, encode_clocks
from .connector import Connector
from .frames import CLOCKS, MAX_HANDSHAKE_BYTES, FrameReader, encode_frame
from .handshake import DiallingHandshake
from .sockets import SilenceDetector

log = logging.getLogger("faultlab.peers")

MAX_QUEUED_BYTES = 32 * 1024 * 1024
"""The limit for droppable frames (the oldest is dropped) and for requests (the newest is refused)."""
MAX_BUFFERED_BYTES = 4 * 1024 * 1024
"""The limit on bytes that the kernel has not taken yet. Beyond it even urgent frames are dropped."""
_HIGH_WATER_BYTES = 256 * 1024
WELCOME_TIMEOUT_S = 1.0
_RESOLVE_TIMEOUT_S = 1.0
_DNS_CACHE_S = 1.0
"""A cut link is dialled many times a second, and on a cluster each lookup is six queries to its DNS."""

_ResolvedAddress = tuple[
    socket.AddressFamily, tuple[str, int] | tuple[str, int, int, int] | tuple[int, bytes]
]
"""A resolved socket address, including the scope of a link-local one."""


class LinkTimes(msgspec.Struct, frozen=True):
    """How quickly a link gives up and tries again, in seconds."""

    connect_s: float
    """How long to wait for the peer's kernel to answer before starting a further attempt."""
    silence_s: float
    """How long data may stay unacknowledged before the connection is dropped."""
    check_s: float
    """The interval between checks."""
    retry_min_s: float = 0.02
    """The initial retry delay. It is jittered between half and full, and doubles up to the maximum."""
    retry_max_s: float = 0.2
    welcome_s: float = WELCOME_TIMEOUT_S
    """The time for the handshake, which takes up to two round trips."""

    @classmethod
    def for_heartbeat(cls, heartbeat_s: float) -> LinkTimes:
        """Derives the timeouts for a protocol that sends at least every `heartbeat_s`."""
        return cls(
            connect_s=min(max(2 * heartbeat_s, 0.1), 1.0),
            silence_s=min(max(2 * heartbeat_s, 0.1), 1.0),
            check_s=min(max(heartbeat_s / 2, 0.025), 0.25),
        )


class LinkCallbacks(Protocol):
    """The callbacks from a link to its owner."""

    def create_handshake(self, peer: str) -> DiallingHandshake:
        """Returns the handshake for a new connection to `peer`."""
        ...

    def on_refused(self, error: ProtocolError, peer: str) -> None:
        """Called when the handshake failed, whichever side caused it."""
        ...

    def on_link_up(self, peer: str, uuid: str, language: int) -> None:
        """Called when the handshake succeeded. `language` is the command version that the peer announced."""
        ...

    def on_link_down(self, peer: str) -> None:
        """Called when the link goes down. Messages that were already sent may be lost."""
        ...


class PeerLink:
    """Keeps a connection to one peer, and sends frames while the connection is up."""

    def __init__(
        self,
        peer: str,
        address: tuple[str, int],
        times: LinkTimes,
        rng: random.Random,
        callbacks: LinkCallbacks,
        clocks: LogicalClocks | None = None,
    ) -> None:
        self.peer = peer
        self._address = address
        self._times = times
        self._rng = rng
        self._callbacks = callbacks
        self._clocks = clocks
        self._frame: Callable[[int, bytes], bytes] = encode_frame
        self._resolved: list[_ResolvedAddress] = []
        self._resolved_at_s = 0.0
        self._address_index = 0
        """The index of the address to dial; advanced when connecting fails."""
        self._transport: asyncio.Transport | None = None
        self._connection: _OutgoingConnection | None = None
        self._writable = True
        self._droppable: deque[bytes] = deque()
        self._requests: deque[bytes] = deque()
        self._droppable_bytes = 0
        self._request_bytes = 0
        self._task: asyncio.Task[None] | None = None
        self._last_failure = ""
        self.dropped_frames = 0
        self.reconnects = 0

    @property
    def connected(self) -> bool:
        """Whether the peer has welcomed this connection and it has not been lost since."""
        return self._get_open_transport() is not None

    @property
    def address(self) -> tuple[str, int]:
        """The host and port that are dialled."""
        return self._address

    def set_address(self, address: tuple[str, int]) -> None:
        """Dials another address from now on, and drops a connection to the previous address."""
        if address != self._address:
            self._address = address
            self._resolved = []
            if self._connection is not None:
                self._connection.transport.abort()

    def start(self) -> None:
        """Starts connecting, and reconnects until stopped."""
        self._task = asyncio.get_running_loop().create_task(self._run(), name=f"link to {self.peer}")

    async def stop(self) -> None:
        """Closes the connection and stops reconnecting."""
        if self._task is not None:
            self._task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await self._task

    def send_urgent(self, channel: int, payload: bytes) -> None:
        """Sends ahead of all queued frames.

        Drops the frame if there is no connection or its buffer is full.
        """
        transport = self._get_open_transport()
        if transport is None or transport.get_write_buffer_size() > MAX_BUFFERED_BYTES:
            self.dropped_frames += 1
        else:
            transport.write(self._frame(channel, payload))

    def send_bulk(self, channel: int, payload: bytes) -> None:
        """Sends a frame in order behind other bulk frames, or drops it if there is no connection.

        The frame is queued while the socket's buffer is full. If the queue is full, its oldest frames are
        dropped.
        """
        transport = self._get_open_transport()
        if transport is None:
            self.dropped_frames += 1
        elif self._writable and not self._droppable:
            transport.write(self._frame(channel, payload))
        else:
            data = self._frame(channel, payload)
            self._droppable.append(data)
            self._droppable_bytes += len(data)
            while self._droppable_bytes > MAX_QUEUED_BYTES:
                self._droppable_bytes -= len(self._droppable.popleft())
                self.dropped_frames += 1

    def send_request(self, channel: int, payload: bytes) -> bool:
        """Sends or queues a frame, ahead of queued bulk frames, and returns True.

        Returns False if the frame certainly was not sent, because there is no connection or the queue is
        full. A later loss is reported by `on_down`.
        """
        transport = self._get_open_transport()
        if transport is None:
            return False
        if self._writable and not self._requests:
            transport.write(self._frame(channel, payload))
            return True
        if self._request_bytes + len(payload) > MAX_QUEUED_BYTES:
            return False
        data = self._frame(channel, payload)
        self._requests.append(data)
        self._request_bytes += len(data)
        return True

    def check(self, now_s: float) -> None:
        """Drops the connection if it has been silent for too long. Called every `check_s`."""
        if self._connection is not None:
            self._connection.drop_if_silent(now_s, self._times.silence_s)

    def set_writable(self, writable: bool) -> None:
        """Records whether the socket's buffer has room, and if so writes queued frames, requests first."""
        self._writable = writable
        while (
            self._writable
            and (transport := self._get_open_transport())
            and (self._requests or self._droppable)
        ):
            if self._requests:
                data = self._requests.popleft()
                self._request_bytes -= len(data)
            else:
                data = self._droppable.popleft()
                self._droppable_bytes -= len(data)
            transport.write(data)

    def _frame_with_clocks(self, channel: int, payload: bytes) -> bytes:
        """Encodes a CLOCKS frame and the frame together, so that both are queued or dropped as one."""
        assert self._clocks is not None
        return encode_frame(CLOCKS, encode_clocks(self._clocks.tick())) + encode_frame(channel, payload)

    def _get_open_transport(self) -> asyncio.Transport | None:
        """Returns the transport to write to, or None if it is not open.

        A connection that was just dropped remains for a few iterations of the loop, and uvloop raises
        RuntimeError at a write to it.
        """
        transport = self._transport
        return None if transport is None or transport.is_closing() else transport

    async def _run(self) -> None:
        """Keeps the link connected until the task is cancelled, and then closes the connector."""
        with contextlib.closing(Connector()) as connector:
            await self._keep_connected(connector)

    async def _keep_connected(self, connector: Connector) -> None:
        """Dials the peer and uses the connection, forever. Backs off with jitter after a failed attempt."""
        delay_s = self._times.retry_min_s
        while True:
            try:
                connection = await self._connect(connector)
            except (OSError, ProtocolError, TimeoutError) as error:
                self._log_failure(error)
                if isinstance(error, ProtocolError):
                    self._callbacks.on_refused(error, self.peer)
                if isinstance(error, TimeoutError):  # a timeout has already waited
                    delay_s = self._times.retry_min_s
                await asyncio.sleep(delay_s * self._rng.uniform(0.5, 1.0))
                delay_s = min(2 * delay_s, self._times.retry_max_s)
                continue
            delay_s = self._times.retry_min_s
            self._last_failure = ""
            await self._use_connection(connection)
            self.reconnects += 1

    async def _connect(self, connector: Connector) -> _OutgoingConnection:
        """Connects to the peer, completes the handshake, and returns the connection.

        Raises OSError, TimeoutError or the handshake's error. If connecting fails, the next attempt uses the
        next address.
        """
        loop = asyncio.get_running_loop()
        addresses = await self._resolve()
        family, address = addresses[self._address_index % len(addresses)]
        try:
            sock = await connector.connect(family, address, self._times.connect_s)
        except OSError:
            self._address_index += 1
            raise
        connection: _OutgoingConnection | None = None
        try:
            async with asyncio.timeout(self._times.welcome_s):
                detector = SilenceDetector(sock)
                dialling = self._callbacks.create_handshake(self.peer)
                _, connection = await loop.create_connection(
                    lambda: _OutgoingConnection(self, detector, dialling), sock=sock
                )
                if connection.transport.is_closing():
                    raise ConnectionResetError(connection.reason)
                connection.transport.write(dialling.encode_opening())
                await connection.welcome
        except BaseException:
            if connection is not None:
                connection.transport.abort()
            else:
                sock.close()
            raise
        return connection

    async def _resolve(self) -> list[_ResolvedAddress]:
        """Resolves the peer's name at most once a second, because a restarted pod has a new address.

        If a lookup fails, the last result is used. A name may have an address in each family, and the peer
        may listen on only one of them.
        """
        loop = asyncio.get_running_loop()
        if self._resolved and loop.time() - self._resolved_at_s < _DNS_CACHE_S:
            return self._resolved
        self._resolved_at_s = loop.time()
        host, port = self._address
        try:
            async with asyncio.timeout(_RESOLVE_TIMEOUT_S):
                address_infos = await loop.getaddrinfo(host, port, type=socket.SOCK_STREAM)
        except OSError, TimeoutError:
            if not self._resolved:
                raise
        else:
            self._resolved = [(family, address) for family, _, _, _, address in address_infos]
        return self._resolved

    async def _use_connection(self, connection: _OutgoingConnection) -> None:
        """Reports the link as up, and keeps the connection in use until it is lost or silent.

        Then drops all queued frames, and reports the link as down.
        """
        transport = connection.transport
        transport.set_write_buffer_limits(high=_HIGH_WATER_BYTES)
        self._writable = True
        self._frame = (
            self._frame_with_clocks if self._clocks and connection.dialling.wants_clocks else encode_frame
        )
        self._transport = transport
        log.info("connected to %s", self.peer)
        self._callbacks.on_link_up(self.peer, connection.dialling.uuid, connection.dialling.language)
        self._connection = connection
        try:
            await connection.lost
        finally:
            self._transport = self._connection = None
            transport.abort()
            self._droppable.clear()
            self._requests.clear()
            self._droppable_bytes = self._request_bytes = 0
            log.info("connection to %s lost: %s", self.peer, connection.reason)
            self._callbacks.on_link_down(self.peer)

    def _log_failure(self, error: Exception) -> None:
        """Logs why dialling failed, unless the reason is the same as last time."""
        reason = format_error(error)
        if reason != self._last_failure:
            self._last_failure = reason
            log.info("cannot reach %s at %s: %s", self.peer, format_host_port(*self._address), reason)


class _OutgoingConnection(asyncio.Protocol):
    """The dialling side of one connection: reads nothing but the answers to its handshake."""

    transport: asyncio.Transport

    def __init__(self, link: PeerLink, detector: SilenceDetector, dialling: DiallingHandshake) -> None:
        loop = asyncio.get_running_loop()
        self._link = link
        self._detector = detector
        self.dialling = dialling
        self._reader = FrameReader(MAX_HANDSHAKE_BYTES)
        self.welcome: asyncio.Future[None] = loop.create_future()
        self.lost: asyncio.Future[None] = loop.create_future()
        self.reason = "closed by the other side"

    def drop_if_silent(self, now_s: float, limit_s: float) -> None:
        """Aborts the connection if nothing in flight was acknowledged for `limit_s` plus two round trips."""
        if self.lost.done():
            return
        silent_s = self._detector.silent_for(now_s)
        if silent_s > limit_s and silent_s > limit_s + 2 * self._detector.round_trip_s():
            self.reason = f"nothing acknowledged for {silent_s * 1000:.0f} ms"
            self.transport.abort()

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        """Answers the peer's handshake frames, and resolves `welcome` when the handshake is complete."""
        if self.transport.is_closing():
            return
        try:
            for channel, payload in self._reader.feed(data):
                reply = self.dialling.received(channel, payload)
                if reply is not None:
                    self.transport.write(reply)
                elif not self.welcome.done():
                    self.welcome.set_result(None)
        except ProtocolError as error:
            self.reason = str(error)
            self._fail(error)

    def connection_lost(self, exc: Exception | None) -> None:
        """Records the reason, fails a handshake that is still open, and resolves `lost`."""
        if exc is not None:
            self.reason = str(exc)
        self._fail(exc or ConnectionResetError(self.reason))
        if not self.lost.done():
            self.lost.set_result(None)

    def pause_writing(self) -> None:
        """Marks the link as not writable, because the socket's send buffer is full."""
        self._link.set_writable(False)

    def resume_writing(self) -> None:
        """Marks the link as writable again, because the socket's send buffer has drained."""
        self._link.set_writable(True)

    def _fail(self, error: Exception) -> None:
        """Aborts the connection, and sets the error on `welcome` if the handshake is still open."""
        if not self.welcome.done():
            self.welcome.set_exception(error)
        self.transport.abort()
