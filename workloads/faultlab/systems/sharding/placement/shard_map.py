"""The map of a store: who owns which places, which nodes hold which shard, and what is under way.

There is one map. The directory, a Raft group of its own, keeps it and gives it a new version with each
change; nodes and clients have copies, which may be old. Safety does not depend on these: a shard itself
refuses what it does not own (store/ownership.py), and the sender then asks for a newer map.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable
from functools import partial
from typing import Literal, TypeAlias

import msgspec

from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import Mitigation

from .intervals import Interval, Intervals, union
from .space import HASHES, PLACES, SLOTS, Space, hashed_part

MAX_GROUPS = 64
"""Shards of one store, with those that are just being made."""

ShardId: TypeAlias = int
"""A shard's public number, which it keeps when it moves."""
GroupId: TypeAlias = int
"""One Raft group: its nodes never change, and no number is used twice. 0 is the directory's. A shard that
moves to other nodes continues in another group."""

DIRECTORY: GroupId = 0


class Node(msgspec.Struct, frozen=True):
    """One node of the store."""

    address: PeerAddress
    capacity: float | None = None
    """Operations a second that it serves; None: as many as it can."""
    leaving: bool = False
    """Whether the node is being drained and gets no new shards."""
    settled: bool = False
    """It has got its share of the shards once. From then on only load, or a hand, brings it more. A node that
    is to leave loses the mark, so that it gets its share again if it stays after all."""


class Replacement(msgspec.Struct, frozen=True):
    """A node has lost its disk and was admitted with a new one (replacement/)."""

    disk: str
    """The uuid of the new one."""
    version: int
    """The version of the map that admitted it."""
    last_group: GroupId
    """An earlier disk may have voted in groups up to this one."""


class Shard(msgspec.Struct, frozen=True):
    """The placement of one shard."""

    group: GroupId
    nodes: tuple[str, ...]
    """The names of the group's members. The first is to lead."""
    readers: int = 0
    """How many of the others answer reads as well."""


class Region(msgspec.Struct, frozen=True, array_like=True):
    """Assigns the places from `start` up to the next region to `shard`."""

    start: bytes
    shard: ShardId


class Move(msgspec.Struct, frozen=True):
    """Places on their way from one group to another. Until it is over the map says who had them before."""

    id: int
    kind: Literal["move", "split", "merge"]
    """`move`: all of a shard, to other nodes. `split`: a part of it, to a new shard. `merge`: all of it, to a
    shard that is there."""
    source: ShardId
    target: ShardId
    """The receiving shard; for `move`, the same as the source."""
    source_group: GroupId
    target_group: GroupId
    nodes: tuple[str, ...]
    """The nodes of the target group."""
    places: tuple[Interval, ...]
    reason: str = ""
    """In a sentence."""
    cancelled: bool = False
    """Its cancellation was requested."""


class SubSharded(msgspec.Struct, frozen=True, tag="subSharded"):
    """A hot counter is counted in several places: each write goes to one of `parts`, a read adds them up."""

    key: bytes
    parts: int
    written: bool = True
    """False once the heat has gone: writes go to the key itself again, reads still add up."""


class Cached(msgspec.Struct, frozen=True, tag="cached"):
    """Any node answers reads of a hot key from a cache that is at most `for_ms` old."""

    key: bytes
    for_ms: int


class Scattered(msgspec.Struct, frozen=True, tag="scattered"):
    """New keys that would all go to the end of a range get a hash in front: those that begin with `prefix`
    and are not before `first`."""

    prefix: bytes
    first: bytes
    parts: int


KeyRule: TypeAlias = SubSharded | Cached | Scattered
"""A rule that changes how nodes handle some keys."""


class ShardMap(msgspec.Struct, frozen=True):
    """One version of it. Immutable: `msgspec.structs.replace` makes the next."""

    version: int
    space: Space
    regions: tuple[Region, ...]
    """In order; the first starts with b""."""
    shards: dict[ShardId, Shard]
    nodes: dict[str, Node]
    moves: tuple[Move, ...] = ()
    rules: tuple[KeyRule, ...] = ()
    counted_since: dict[bytes, int] = {}
    """By the key of each counter in parts: the version that brought the rule. Its shard's leader must know
    that version (store/ownership.py)."""
    last_shard: ShardId = 0
    """The highest number that a shard has ever had."""
    last_group: GroupId = 0
    last_move: int = 0
    mitigation: Mitigation = Mitigation()
    """The settings for hot-spot mitigation."""
    readers: int = 0
    """How many followers of every shard answer reads, whether it is hot or not."""
    replacements: dict[str, Replacement] | msgspec.UnsetType = msgspec.UNSET
    """The latest of each node. Not encoded until there is one: older versions compare maps by their bytes."""

    @property
    def replaced(self) -> dict[str, Replacement]:
        """`replacements`, empty if there never was one."""
        return {} if self.replacements is msgspec.UNSET else self.replacements

    def places_of(self, shard: ShardId) -> Intervals:
        """Returns the places that a shard owns."""
        ends = [*(region.start for region in self.regions[1:]), None]
        return union(
            Interval(region.start, end)
            for region, end in zip(self.regions, ends, strict=True)
            if region.shard == shard
        )

    def groups_of(self, node: str) -> dict[GroupId, tuple[str, ...]]:
        """The groups that a node is a member of, and all their members; without the directory."""
        groups = {shard.group: shard.nodes for shard in self.shards.values()}
        groups |= {move.target_group: move.nodes for move in self.moves}
        return {group: nodes for group, nodes in groups.items() if node in nodes}

    def finder(self) -> Callable[[bytes], ShardId]:
        """Builds the key-to-shard lookup; made once per version, because every request uses it."""
        if self.space.kind == "slots":
            return partial(_by_slot, HASHES[self.space.hash], self.slot_owners())
        starts = [region.start for region in self.regions]
        owners = [region.shard for region in self.regions]
        return lambda key: owners[bisect_right(starts, key) - 1]

    def slot_owners(self) -> list[ShardId]:
        """The shard of each slot."""
        owners: list[ShardId] = []
        borders = [bisect_left(PLACES, region.start) for region in self.regions]
        for region, start, end in zip(self.regions, borders, [*borders[1:], SLOTS], strict=True):
            owners += [region.shard] * (end - start)
        return owners


def _by_slot(slot_of: Callable[[bytes], int], owners: list[ShardId], key: bytes) -> ShardId:
    return owners[slot_of(hashed_part(key) if b"{" in key else key)]
