"""The store as Redis Cluster would show it: which node has which slots, for clients that keep a map.

Such clients find their way through a port of their own, MAP_PORT beyond the one for everybody, and it is this
one that CLUSTER SLOTS and its kin name. So a node knows whom it may redirect (endpoints.py): a client that
knows nothing of maps would take `-MOVED` for a failure.
"""

import hashlib
from collections.abc import Iterator
from typing import NamedTuple

from faultlab.contract.member import PeerAddress

from ..directory.maps import Maps
from ..placement.shard_map import GroupId, Shard, ShardMap
from ..placement.space import SLOTS
from .router import Router

MAP_PORT = 10_000
"""The offset from the client port, the same as that of the Redis cluster bus."""
_BELOW = 32_768
"""From here on the kernel gives ports to outgoing connections."""


def map_port(address: PeerAddress) -> int:
    """Returns the port on which a node serves Redis Cluster clients."""
    port = address.client_port
    return port + MAP_PORT if port + MAP_PORT < _BELOW else port - MAP_PORT


class Part(NamedTuple):
    """One shard."""

    slots: tuple[tuple[int, int], ...]
    """First and last of each piece."""
    nodes: tuple[str, ...]
    """The leader, followed by the read replicas."""


class Topology:
    """One node's view of the cluster, in the terms of Redis Cluster."""

    def __init__(self, node: str, router: Router, maps: Maps) -> None:
        self.node = node
        self._router = router
        self._maps = maps

    @property
    def speaks_slots(self) -> bool:
        """Whether keys have the slots that clients of Redis Cluster reckon with."""
        current = self._maps.current
        return current is not None and current.space.kind == "slots" and current.space.hash == "crc16"

    def nodes_of(self, where: Shard) -> tuple[str, ...]:
        """Returns the nodes that serve a shard, leader first."""
        leader = self._leader(where)
        readers = where.nodes[: where.readers + 1]
        return leader, *(name for name in readers if name != leader and self._router.reaches(name))

    def _leader(self, where: Shard) -> str:
        """The shard's leader, or else a replica, which will know better."""
        self._router.refresh_leader(where.group)
        leader = self._router.leader_of(where.group)
        return leader or next(filter(self._router.reaches, where.nodes), where.nodes[0])

    def parts(self) -> Iterator[Part]:
        """All shards that have slots."""
        current = self._maps.current
        if current is None:
            return
        for shard, where in sorted(current.shards.items()):
            slots = tuple(
                (int.from_bytes(start.ljust(2, b"\0")), (SLOTS if end is None else int.from_bytes(end)) - 1)
                for start, end in current.places_of(shard)
            )
            if slots:
                yield Part(slots, self.nodes_of(where))

    def address(self, name: str) -> tuple[str, int] | None:
        """Host and port of a node, for clients that keep a map."""
        current = self._maps.current
        node = None if current is None else current.nodes.get(name)
        return None if node is None else (node.address.host, map_port(node.address))

    def elsewhere(self, key: bytes, *, reads: bool) -> str | None:
        """The error line that sends a client to the leader of the key's shard: `-MOVED`, or `-ASK` while the
        map does not say so yet. None if this node serves it."""
        current = self._maps.current
        group = self._maps.group_of(key)
        if current is None or group is None or self._router.book.has(key):
            return None
        redirect, leader = "-MOVED", self._router.leader_of(group)
        where = current.shards[self._maps.shard_of(key)]
        # A replica that knows no leader keeps the request: replicas that guess would redirect in circles.
        if self.node not in where.nodes:
            leader = self._leader(where)
        if current.moves:
            place = current.space.place(key)
            if any(self._router.serves(move.target_group, place) for move in current.moves):
                return None
            if leader == self.node:
                redirect, leader = "-ASK", self._who_took(current, group, place)
        if leader is None or leader == self.node or (reads and self._answers_reads(group)):
            return None
        address = self.address(leader) if self._router.reaches(leader) else None
        # Without brackets around IPv6, as Redis has it: clients cut at the last colon and dial the rest.
        return None if address is None else f"{redirect} {current.space.slot(key)} {address[0]}:{address[1]}"

    def _who_took(self, current: ShardMap, group: GroupId, place: bytes) -> str | None:
        """Returns the leader of the group that already owns a place which the map still assigns here. None
        for a node that leads no shard yet: clients do not find it in their map, and some fail then."""
        taken_by = self._router.went_to(group, place)
        leader = None if taken_by is None else self._router.leader_of(taken_by)
        known = {self._router.leader_of(where.group) for where in current.shards.values()}
        return leader if leader in known else None

    def leads(self, group: GroupId) -> bool:
        """Whether this node answers for the group's keys. During an election every replica does, so that a
        listing waits for the outcome or fails, and is never silently incomplete."""
        leader = self._router.leader_of(group)
        return leader == self.node or (leader is None and self.node in self._maps.members_of(group))

    def _answers_reads(self, group: GroupId) -> bool:
        current = self._maps.current
        return current is not None and any(
            where.group == group and self.node in where.nodes[1 : where.readers + 1]
            for where in current.shards.values()
        )


def id_of(name: str) -> bytes:
    """Returns a node's id for clients: 40 hex digits."""
    return hashlib.blake2b(name.encode(), digest_size=20).hexdigest().encode()
