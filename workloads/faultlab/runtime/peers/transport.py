"""All of a member's peer connections: a link to each peer, and the port where theirs arrive."""

import asyncio
import logging
import random
from collections.abc import Callable, Mapping

from faultlab.contract.addresses import format_host_port, listen_host
from faultlab.runtime.peers.authentication import PeerAuthenticator

from ..errors import ListenError, ProtocolError
from ..logical_clocks import CarriedClocks, LogicalClocks, decode_clocks
from .frames import CLOCKS
from .handshake import (
    AnsweringHandshake,
    DiallingHandshake,
    Hello,
    Identity,
    IdentityRefused,
    Refusal,
    RefusalReason,
    RefusedByPeer,
)
from .incoming import IncomingConnection
from .link import LinkTimes, PeerLink

log = logging.getLogger("faultlab.peers")

MAX_PENDING_HANDSHAKES = 64
"""The limit on connections still in their handshake. The oldest is dropped, since real peers are quick."""
MAX_UNLISTED_PEERS = 16
"""The limit on links to authenticated peers that are not listed.

Messages of further such peers are received but not answered.
"""

FrameHandler = Callable[[str, int, bytes], None]
"""(peer, channel, payload). Raises ProtocolError for what no correct peer sends."""


def _ignore(*_: object) -> None:
    """Does nothing; the default for optional callbacks."""


class PeerTransport:
    """Sends frames to the peers of one cluster and receives theirs, by peer id.

    `links` is always the same dict. It has a link to each listed peer (`update_peers`), and to each unlisted
    peer that has completed a handshake, such as a member that joined or left while this one was behind
    (thesis, 4.1). The link to an unlisted peer lives as long as that peer's own connection to this member.
    """

    def __init__(
        self,
        cluster: str,
        member: str,
        peers: Mapping[str, tuple[str, int]],
        times: LinkTimes,
        rng: random.Random,
        on_frame: FrameHandler,
        on_up: Callable[[str], None],
        on_down: Callable[[str], None],
        *,
        key: bytes | None = None,
        uuid: str = "",
        known: Mapping[str, str] | None = None,
        address: tuple[str, int] | None = None,
        on_incoming_lost: Callable[[str], None] = _ignore,
        on_refused_identity: Callable[[str], None] = _ignore,
        on_learned: Callable[[str, str], None] = _ignore,
        check_uuid: Callable[[str, str], str | None] | None = None,
        language: int = 0,
        on_language: Callable[[str, int], None] = _ignore,
        clocks: LogicalClocks | None = None,
    ) -> None:
        """`peers` gives the host and port of each other member, and `address` is where they reach this one.

        - `on_up(peer)` and `on_down(peer)` report the state of the link to that peer.
        - `on_incoming_lost(peer)` reports that the peer closed or reset its connection to this member, and
          that no newer one has replaced it. Most likely its process is gone.
        - `on_refused_identity(message)` reports that an authenticated peer knows this member under another
          uuid.
        - `on_learned(peer, uuid)` reports a uuid that should be stored, and passed as `known` after a
          restart.
        - `check_uuid(peer, uuid)` replaces the rule that an id keeps its first uuid. It returns why to
          refuse.
        - `language` is announced to peers, and `on_language(peer, language)` reports theirs at each
          handshake.
        - `clocks` travel with every frame to and from peers that keep clocks too.
        """
        loop = asyncio.get_running_loop()
        self._identity = Identity(cluster, member, uuid, key, address, language, clocks is not None)
        self._clocks = clocks
        self._carried: dict[str, CarriedClocks] = {}
        """The clocks that belong to each peer's next frame."""
        self._on_language = on_language
        self._authenticator = PeerAuthenticator(key is not None, known or {}, on_learned, loop.time)
        self._check_uuid = check_uuid or self._authenticator.check_uuid
        self._times = times
        self._rng = rng
        self._on_frame = on_frame
        self._on_up = on_up
        self._on_down = on_down
        self._on_incoming_lost = on_incoming_lost
        self._on_refused_identity = on_refused_identity
        self.received_bytes = 0
        self.links: dict[str, PeerLink] = {}
        self._incoming: dict[str, IncomingConnection] = {}
        self._pending_handshakes: dict[IncomingConnection, None] = {}
        self._server: asyncio.Server | None = None
        self._closing: set[asyncio.Task[None]] = set()
        self._next_check: asyncio.TimerHandle | None = None
        self._running = False
        self.update_peers(peers)

    @property
    def refusals(self) -> Mapping[RefusalReason, int]:
        """Counts rejected handshakes, incoming and outgoing, by reason."""
        return self._authenticator.refusals

    async def start(self, host: str, port: int) -> None:
        """Opens the peer port, starts dialling every peer, and begins the periodic check of the links.

        Warns if there is no peer key. Raises ListenError if the port cannot be opened.
        """
        loop = asyncio.get_running_loop()
        if self._identity.key is None:
            log.warning(
                "no peer key: anyone who reaches the peer port can claim to be a member of %s",
                self._identity.cluster,
            )
        try:
            self._server = await loop.create_server(lambda: IncomingConnection(self), listen_host(host), port)
        except OSError as error:
            raise ListenError(
                f"cannot listen for peers on {format_host_port(host, port)}: {error.strerror}"
            ) from error
        self._running = True
        for link in self.links.values():
            link.start()
        self._check_links(loop)

    async def stop(self) -> None:
        """Closes the port and all connections, and stops dialling the peers."""
        self._running = False
        if self._next_check is not None:
            self._next_check.cancel()
        if self._server is not None:
            self._server.close()
        for connection in [*self._pending_handshakes, *self._incoming.values()]:
            connection.abort()
        for link in list(self.links.values()):
            await link.stop()
        if self._closing:
            await asyncio.wait(self._closing)

    def update_peers(self, peers: Mapping[str, tuple[str, int]]) -> None:
        """Replaces the list of peers: dials new ones, and redials those whose address has changed.

        Stops dialling a removed peer, unless it is still connected to us.
        """
        listed = {peer: address for peer, address in peers.items() if peer != self._identity.member}
        self._authenticator.listed = frozenset(listed)
        for peer, address in listed.items():
            if peer in self.links:
                self.links[peer].set_address(address)
            else:
                self._add_link(peer, address)
        for peer in [peer for peer in self.links if peer not in listed and peer not in self._incoming]:
            self._remove_link(peer)

    # LinkCallbacks.

    def create_handshake(self, peer: str) -> DiallingHandshake:
        """Returns a new handshake for an outgoing connection to `peer`."""
        return DiallingHandshake(self._identity, peer, self._check_uuid)

    def on_link_up(self, peer: str, uuid: str, language: int) -> None:
        """Remembers a peer's uuid, and tells the member the peer's format version and that the link is up."""
        self._authenticator.learn(peer, uuid)
        self._on_language(peer, language)
        self._on_up(peer)

    def on_link_down(self, peer: str) -> None:
        """Tells the member that the link to `peer` has gone down."""
        self._on_down(peer)

    def on_refused(self, error: ProtocolError, peer: str) -> None:
        """Counts and logs a handshake that this side refused, outgoing or incoming.

        If the peer refused this member's identity, tells the member instead. Other refusals by the peer are
        ignored.
        """
        if isinstance(error, IdentityRefused):
            self._on_refused_identity(str(error))
        elif not isinstance(error, RefusedByPeer):  # the peer counts those
            self._authenticator.record_refusal(error, peer)

    # IncomingHandler: the callbacks of incoming connections.

    def on_connected(self, connection: IncomingConnection) -> AnsweringHandshake:
        """Registers an incoming connection as pending, and returns its handshake.

        If `MAX_PENDING_HANDSHAKES` are already pending, the oldest is refused and dropped.
        """
        if len(self._pending_handshakes) >= MAX_PENDING_HANDSHAKES:
            oldest = next(iter(self._pending_handshakes))
            del self._pending_handshakes[oldest]
            self.on_refused(
                Refusal("crowded", f"{MAX_PENDING_HANDSHAKES} others had not shaken hands"),
                oldest.describe_peer(),
            )
            oldest.abort()
        self._pending_handshakes[connection] = None
        return AnsweringHandshake(self._identity, self._authenticator.check_sender, self._check_uuid)

    def on_admitted(self, connection: IncomingConnection, hello: Hello) -> None:
        """Registers an authenticated connection, and drops the peer's earlier one.

        Also remembers the peer's uuid. An unlisted peer that gave its address is dialled back, up to
        `MAX_UNLISTED_PEERS` of them.
        """
        peer = hello.sender
        self._authenticator.learn(peer, hello.uuid)
        self._pending_handshakes.pop(connection, None)
        previous = self._incoming.get(peer)
        self._incoming[peer] = connection
        self._carried.pop(peer, None)
        if previous is not None:
            previous.abort()
        if peer not in self.links and hello.address is not None:
            if len(self.links) - len(self._authenticator.listed) < MAX_UNLISTED_PEERS:
                self._add_link(peer, hello.address)
            else:
                log.warning(
                    "not answering %s: %d unlisted peers are already connected", peer, MAX_UNLISTED_PEERS
                )

    def deliver(self, peer: str, channel: int, payload: bytes) -> None:
        """Delivers a peer's frame to the member.

        With logical clocks, a CLOCKS frame is kept instead, and merged into the member's clocks when the
        peer's next frame arrives.
        """
        if self._clocks is not None:
            if channel == CLOCKS:
                self._carried[peer] = decode_clocks(payload)
                return
            if (carried := self._carried.pop(peer, None)) is not None:
                self._clocks.receive(carried)
        self.received_bytes += len(payload)
        self._on_frame(peer, channel, payload)

    def on_closed(self, connection: IncomingConnection, by_peer: bool) -> None:
        """Unregisters a closed incoming connection, and tells the member if the peer closed it.

        Also stops dialling a peer that is not listed. A connection that was replaced or never admitted has
        neither effect.
        """
        self._pending_handshakes.pop(connection, None)
        peer = connection.peer
        if peer is None or self._incoming.get(peer) is not connection:
            return
        del self._incoming[peer]
        self._carried.pop(peer, None)
        if peer not in self._authenticator.listed:
            self._remove_link(peer)
        if by_peer and self._running:
            self._on_incoming_lost(peer)

    def _add_link(self, peer: str, address: tuple[str, int]) -> None:
        """Creates the outgoing link to a peer, and starts the link if the transport is running."""
        link = self.links[peer] = PeerLink(peer, address, self._times, self._rng, self, self._clocks)
        if self._running:
            link.start()

    def _remove_link(self, peer: str) -> None:
        """Forgets the link to a peer, and stops the link in the background if the transport is running."""
        link = self.links.pop(peer, None)
        if link is not None and self._running:
            task = asyncio.get_running_loop().create_task(link.stop(), name=f"close the link to {peer}")
            self._closing.add(task)
            task.add_done_callback(self._closing.discard)

    def _check_links(self, loop: asyncio.AbstractEventLoop) -> None:
        """Runs each link's periodic check, and schedules the next round of checks."""
        now_s = loop.time()
        for link in self.links.values():
            link.check(now_s)
        self._next_check = loop.call_later(self._times.check_s, self._check_links, loop)
