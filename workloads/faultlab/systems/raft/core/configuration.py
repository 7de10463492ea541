"""Cluster membership: voters, learners and their addresses (thesis, chapter 4).

A configuration is an entry of the log. A member uses the latest one in its log, committed or not (4.1).
Voters change through joint consensus (4.3): while `outgoing` is not empty, every decision needs a majority of
`voters` and a majority of `outgoing`. Learners receive the log but do not vote (4.2.1).

The id of a member of the first configuration is its name. A member that joins later has the id `name#N`,
where N is the index of the entry that added it. So a member that lost its data comes back under a new id.
"""

from typing import NamedTuple

import msgspec

from faultlab.systems.raft.errors import MalformedMessage

NodeId = str
"""`demo-0` or `demo-0#1234`: identifies one incarnation of a member's data."""


class Address(NamedTuple):
    """Where a member listens."""

    host: str
    client_port: int
    peer_port: int
    admin_port: int


class Configuration(msgspec.Struct, frozen=True, array_like=True):
    """The voters and learners. A member that waits to be added has no voters and can decide nothing."""

    voters: tuple[NodeId, ...] = ()
    outgoing: tuple[NodeId, ...] = ()
    """The previous voters during joint consensus; otherwise empty."""
    learners: tuple[NodeId, ...] = ()
    addresses: dict[NodeId, Address] = {}

    @property
    def joint(self) -> bool:
        """Whether this is a joint configuration (C_old,new), in which decisions need two majorities."""
        return bool(self.outgoing)

    @property
    def members(self) -> tuple[NodeId, ...]:
        """All members without duplicates: voters, then outgoing voters, then learners."""
        return tuple(dict.fromkeys((*self.voters, *self.outgoing, *self.learners)))

    def has_vote(self, node: NodeId) -> bool:
        """Returns whether the member is a voter, in either half of a joint configuration."""
        return node in self.voters or node in self.outgoing

    def step_toward(self, target: Configuration) -> Configuration:
        """Returns the next configuration on the way to `target`.

        That is `target` itself if the voters stay the same, and otherwise the joint configuration.
        """
        if set(target.voters) == set(self.voters) and not self.outgoing:
            return target
        return Configuration(
            target.voters, self.voters, target.learners, {**self.addresses, **target.addresses}
        )

    def leave_joint(self) -> Configuration:
        """Returns the configuration that ends joint consensus (C_new), without the outgoing voters and the
        addresses of those that leave.
        """
        members = {*self.voters, *self.learners}
        addresses = {node: address for node, address in self.addresses.items() if node in members}
        return Configuration(self.voters, (), self.learners, addresses)

    def check(self) -> None:
        """Raises ValueError if there are no voters, or if a member or a member's name occurs twice."""
        if not self.voters:
            raise ValueError("a configuration without voters could never decide anything again; name one")
        for kind in ("voters", "outgoing", "learners"):
            nodes: tuple[NodeId, ...] = getattr(self, kind)
            if len(set(nodes)) != len(nodes):
                raise ValueError(f"{kind} {list(nodes)} name a member twice; name each once")
        both = {*self.voters, *self.outgoing} & {*self.learners}
        if both:
            raise ValueError(f"{sorted(both)} are voters and learners at once; name each in one place")
        names = [name_of(node) for node in self.members]
        if len(set(names)) != len(names):
            raise ValueError(
                f"{list(self.members)} hold two ids of one name; remove the one before adding the other"
            )

    def describe(self) -> str:
        """Returns `voters a,b,c`, followed by `outgoing` and `learners` if there are any."""
        groups = [("voters", self.voters), ("outgoing", self.outgoing), ("learners", self.learners)]
        return " ".join(f"{kind} {','.join(nodes)}" for kind, nodes in groups if nodes) or "nobody"


_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(Configuration)


def encode_configuration(configuration: Configuration) -> bytes:
    """Returns the data of a configuration entry."""
    return _encoder.encode(configuration)


def decode_configuration(data: bytes) -> Configuration:
    """Decodes a configuration entry; raises MalformedMessage for invalid data."""
    try:
        return _decoder.decode(data)
    except (msgspec.MsgspecError, UnicodeDecodeError, RecursionError) as error:
        raise MalformedMessage(f"{len(data)} bytes are not a configuration: {error}") from error


def name_of(node: NodeId) -> str:
    """Returns the member name in an id: `demo-0` for `demo-0#1234`."""
    return node.partition("#")[0]


def make_node_id(name: str, index: int) -> NodeId:
    """Returns the id of a member that the configuration entry at `index` adds."""
    return f"{name}#{index}"
