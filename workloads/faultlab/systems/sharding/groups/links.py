"""Multiplexes a node's groups onto its links, with one frame per peer in each iteration of the event loop.

A frame is a MessagePack array `[group, payload, group, payload, ...]` of the payloads that the groups would
otherwise have sent one by one. Negative numbers are not groups, and versions that do not know such a number
ignore its payload.
"""

from collections.abc import Callable, Iterator, Mapping
from functools import partial

import msgspec

from faultlab.runtime.errors import ProtocolError
from faultlab.runtime.host import Link, Peers, Scheduler
from faultlab.runtime.peers.frames import FIRST_CHANNEL
from faultlab.systems.raft.core.configuration import NodeId, name_of

from ..placement.shard_map import GroupId

GROUPS_CHANNEL = FIRST_CHANNEL
"""The channel for Raft messages, which may safely be lost or duplicated."""

CONTROL = -1
"""The pseudo-group of messages between nodes (replacement/rejoin.py)."""
MEMORY = -3
"""The pseudo-group of the nodes' reports of their memory (memory.py)."""
ADDRESSED = -2
"""The pseudo-group of `[group, sender, recipient, payload]`, used if a Raft id differs from its node's name.
"""

MAX_FRAME_BYTES = 4 * 1024 * 1024
"""Messages that would make a frame longer go into the next one."""

_encode = msgspec.msgpack.Encoder().encode
_decode = msgspec.msgpack.Decoder(list[int | bytes]).decode
_addressed_decoder = msgspec.msgpack.Decoder(tuple[GroupId, NodeId, NodeId, bytes])


class _Outbox:
    """Messages queued for one peer in this iteration of the event loop."""

    __slots__ = ("bulk", "urgent")

    def __init__(self) -> None:
        self.urgent: list[int | bytes] = []
        self.bulk: list[int | bytes] = []


class GroupLinks:
    """The node's links to its peers, shared by all its groups."""

    def __init__(self, peers: Peers, scheduler: Scheduler) -> None:
        self._links = peers.links
        self._scheduler = scheduler
        self._outboxes: dict[str, _Outbox] = {}

    def peers_for(self, group: GroupId, sender: NodeId) -> GroupPeers:
        """Returns a group's view of its peers."""
        return GroupPeers(_LinksById(partial(GroupLink, self, group, sender)))

    def link(self, peer: str) -> Link | None:
        """Returns the node's own link to `peer`, or None."""
        return self._links.get(peer)

    def get_outbox(self, peer: str) -> _Outbox:
        """Returns the peer's queue, creating it if necessary, and has it sent at the end of this iteration of
        the event loop.
        """
        outbox = self._outboxes.get(peer)
        if outbox is None:
            if not self._outboxes:
                self._scheduler.call_soon(self._flush)
            outbox = self._outboxes[peer] = _Outbox()
        return outbox

    def _flush(self) -> None:
        """Sends the queued messages of all groups to each peer, and drops those for a peer without a link."""
        outboxes = self._outboxes
        self._outboxes = {}
        for peer, outbox in outboxes.items():
            link = self._links.get(peer)
            if link is None:
                continue
            if outbox.urgent:
                for frame in _encode_frames(outbox.urgent):
                    link.send_urgent(GROUPS_CHANNEL, frame)
            if outbox.bulk:
                for frame in _encode_frames(outbox.bulk):
                    link.send_bulk(GROUPS_CHANNEL, frame)


class GroupLink:
    """A `Link` between two members of one group."""

    __slots__ = ("_group", "_ids", "_links", "_peer")

    def __init__(self, links: GroupLinks, group: GroupId, sender: NodeId, to: NodeId) -> None:
        self._links = links
        self._group = group
        self._peer = name_of(to)
        self._ids = None if (sender, to) == (name_of(sender), self._peer) else (sender, to)

    @property
    def connected(self) -> bool:
        """Whether the link to the peer's node is up."""
        link = self._links.link(self._peer)
        return link is not None and link.connected

    def send_urgent(self, channel: int, payload: bytes) -> None:
        """Queues an urgent message. The channel is ignored, because groups send only Raft messages."""
        del channel
        self._links.get_outbox(self._peer).urgent += self._add_address(payload)

    def send_bulk(self, channel: int, payload: bytes) -> None:
        """Queues a bulk message."""
        del channel
        self._links.get_outbox(self._peer).bulk += self._add_address(payload)

    def send_request(self, channel: int, payload: bytes) -> bool:
        """Returns False and sends nothing, because the router forwards requests (router/)."""
        del channel, payload
        return False

    def _add_address(self, payload: bytes) -> tuple[int, bytes]:
        """Returns the (group, payload) pair for the frame, with the Raft ids if they are needed."""
        if self._ids is None:
            return self._group, payload
        return ADDRESSED, _encode((self._group, *self._ids, payload))


class _LinksById(Mapping[NodeId, Link]):
    """Creates links on demand, because a member must respond to ids that its configuration does not
    list yet."""

    def __init__(self, make: Callable[[NodeId], Link]) -> None:
        self._make = make
        self._made: dict[NodeId, Link] = {}

    def __getitem__(self, to: NodeId) -> Link:
        link = self._made.get(to)
        if link is None:
            link = self._made[to] = self._make(to)
        return link

    def __iter__(self) -> Iterator[NodeId]:
        return iter(self._made)

    def __len__(self) -> int:
        return len(self._made)


class GroupPeers:
    """The `Peers` of one group, whose nodes never change."""

    def __init__(self, links: Mapping[str, Link]) -> None:
        self.links = links

    def update_peers(self, peers: Mapping[str, tuple[str, int]]) -> None:
        """Does nothing, because the node manages the connections according to its map."""


def read_group_payloads(payload: bytes) -> Iterator[tuple[GroupId, bytes]]:
    """Yields (group, payload) for each message in a frame; raises ProtocolError if it is malformed."""
    try:
        fields = _decode(payload)
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise ProtocolError(f"{len(payload)} bytes are not a frame of groups' messages: {error}") from error
    if len(fields) % 2:
        raise ProtocolError("a frame of groups' messages ends with a group that has no messages")
    for index in range(0, len(fields), 2):
        group = fields[index]
        data = fields[index + 1]
        if type(group) is not int or type(data) is not bytes:
            raise ProtocolError("a frame of groups' messages has them in the wrong order")
        yield group, data


def read_addressed(data: bytes) -> tuple[GroupId, NodeId, NodeId, bytes]:
    """Decodes an ADDRESSED payload into (group, sender, recipient, payload); raises ProtocolError."""
    try:
        return _addressed_decoder.decode(data)
    except (msgspec.MsgspecError, UnicodeDecodeError) as error:
        raise ProtocolError(f"malformed message for a group: {error}") from error


def _encode_frames(fields: list[int | bytes]) -> list[bytes]:
    """Encodes messages into as few frames as possible, which is nearly always one."""
    whole = _encode(fields)
    return (
        [whole] if len(whole) <= MAX_FRAME_BYTES else [_encode(batch) for batch in _split_into_frames(fields)]
    )


def _split_into_frames(fields: list[int | bytes]) -> Iterator[list[int | bytes]]:
    """Splits messages into frames of about MAX_FRAME_BYTES; a longer message gets its own frame."""
    begin = size = 0
    for index in range(1, len(fields), 2):
        length = len(fields[index])  # type: ignore[arg-type]
        if size and size + length > MAX_FRAME_BYTES:
            yield fields[begin : index - 1]
            begin = index - 1
            size = 0
        size += length
    yield fields[begin:]
