"""The store as Redis Cluster would show it: which node has which slots, for clients that cache a slot map.

Such clients use a separate port, CLUSTER_PORT_OFFSET above the normal client port, and CLUSTER SLOTS and
similar commands name that port. So a node knows which clients it may redirect (endpoints.py). A client that
does not know Redis Cluster would take `-MOVED` for a failure.
"""

import hashlib
from collections.abc import Iterator
from typing import NamedTuple

from faultlab.contract.member import PeerAddress

from ..directory.maps import MapCache
from ..placement.shard_map import GroupId, Shard, ShardMap
from ..placement.space import SLOTS
from .router import Router

CLUSTER_PORT_OFFSET = 10_000
"""The offset from the client port, the same as that of the Redis cluster bus."""
_FIRST_EPHEMERAL_PORT = 32_768
"""The kernel assigns ports from here on to outgoing connections."""


def compute_cluster_port(address: PeerAddress) -> int:
    """Returns the port on which a node serves Redis Cluster clients: CLUSTER_PORT_OFFSET above its client
    port, or below it if that would be an ephemeral port.
    """
    port = address.client_port
    return (
        port + CLUSTER_PORT_OFFSET
        if port + CLUSTER_PORT_OFFSET < _FIRST_EPHEMERAL_PORT
        else port - CLUSTER_PORT_OFFSET
    )


class ShardSlots(NamedTuple):
    """One shard's slots and nodes."""

    slots: tuple[tuple[int, int], ...]
    """The first and the last slot of each range."""
    nodes: tuple[str, ...]
    """The leader, followed by the read replicas."""


class Topology:
    """One node's view of the cluster, in the terms of Redis Cluster."""

    def __init__(self, node: str, router: Router, maps: MapCache) -> None:
        self.node = node
        self._router = router
        self._maps = maps

    @property
    def uses_redis_slots(self) -> bool:
        """Whether keys map to the slots that clients of Redis Cluster compute."""
        current = self._maps.current
        return current is not None and current.space.kind == "slots" and current.space.hash == "crc16"

    def nodes_of(self, placement: Shard) -> tuple[str, ...]:
        """Returns the nodes that serve a shard: its presumed leader, and then the reachable read replicas."""
        leader = self._guess_leader(placement)
        readers = placement.nodes[: placement.readers + 1]
        return leader, *(name for name in readers if name != leader and self._router.can_reach(name))

    def _guess_leader(self, placement: Shard) -> str:
        """Returns the shard's leader, or if that is unknown a replica, which can redirect further."""
        self._router.refresh_leader(placement.group)
        leader = self._router.leader_of(placement.group)
        return leader or next(filter(self._router.can_reach, placement.nodes), placement.nodes[0])

    def list_shards(self) -> Iterator[ShardSlots]:
        """Yields the slots and nodes of each shard that has slots."""
        current = self._maps.current
        if current is None:
            return
        for shard, placement in sorted(current.shards.items()):
            slots = tuple(
                (int.from_bytes(start.ljust(2, b"\0")), (SLOTS if end is None else int.from_bytes(end)) - 1)
                for start, end in current.ranges_of(shard)
            )
            if slots:
                yield ShardSlots(slots, self.nodes_of(placement))

    def address(self, name: str) -> tuple[str, int] | None:
        """Returns the host and cluster port of a node; None if the map does not name it."""
        current = self._maps.current
        node = None if current is None else current.nodes.get(name)
        return None if node is None else (node.address.host, compute_cluster_port(node.address))

    def find_redirect(self, key: bytes, *, replica_read: bool) -> str | None:
        """Returns the error reply that redirects a client to the key's leader; None if this node serves it.

        The reply is `-MOVED`, or `-ASK` while the map does not show a finished move yet. With `replica_read`,
        a read replica serves the key too.
        """
        current = self._maps.current
        group = self._maps.group_of(key)
        if current is None or group is None or self._router.rule_book.has_rule(key):
            return None
        redirect = "-MOVED"
        leader = self._router.leader_of(group)
        placement = current.shards[self._maps.shard_of(key)]
        # A replica that knows no leader keeps the request: replicas that guess would redirect in circles.
        if self.node not in placement.nodes:
            leader = self._guess_leader(placement)
        if current.moves:
            token = current.space.token_of(key)
            if any(self._router.is_serving(move.target_group, token) for move in current.moves):
                return None
            if leader == self.node:
                redirect = "-ASK"
                leader = self._find_new_leader(current, group, token)
        if leader is None or leader == self.node or (replica_read and self._is_read_replica(group)):
            return None
        address = self.address(leader) if self._router.can_reach(leader) else None
        # Without brackets around IPv6, as Redis has it: clients cut at the last colon and dial the rest.
        return None if address is None else f"{redirect} {current.space.slot(key)} {address[0]}:{address[1]}"

    def _find_new_leader(self, current: ShardMap, group: GroupId, token: bytes) -> str | None:
        """Returns the leader of the group that already owns a token which the map still assigns to `group`.

        Returns None if that node leads no shard yet. Clients would not find it in their slot map, and some
        fail then.
        """
        new_group = self._router.find_new_owner(group, token)
        leader = None if new_group is None else self._router.leader_of(new_group)
        known_leaders = {self._router.leader_of(placement.group) for placement in current.shards.values()}
        return leader if leader in known_leaders else None

    def is_responsible_for(self, group: GroupId) -> bool:
        """Returns whether this node lists the group's keys.

        During an election every replica does, so that a listing waits for the outcome or fails, and is never
        silently incomplete.
        """
        leader = self._router.leader_of(group)
        return leader == self.node or (leader is None and self.node in self._maps.members_of(group))

    def _is_read_replica(self, group: GroupId) -> bool:
        """Returns whether the map lists this node among the followers that serve the group's reads."""
        current = self._maps.current
        return current is not None and any(
            placement.group == group and self.node in placement.nodes[1 : placement.readers + 1]
            for placement in current.shards.values()
        )


def make_cluster_node_id(name: str) -> bytes:
    """Returns a node's id for clients: a hash of its name, in 40 hex digits."""
    return hashlib.blake2b(name.encode(), digest_size=20).hexdigest().encode()
