"""The shard map: which shard owns which tokens, which nodes store each shard, and the moves in progress.

There is one map. The directory, a Raft group of its own, stores it and increments its version with each
change. Nodes and clients have copies, which may be out of date. Safety does not depend on these copies: a
shard refuses keys that it does not own (store/ownership.py), and the sender then fetches a newer map.
"""

from bisect import bisect_left, bisect_right
from collections.abc import Callable, Mapping
from functools import partial
from typing import Literal

import msgspec

from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import Location, Mitigation
from faultlab.contract.sharding.spread import Spread

from .intervals import Interval, Intervals, union
from .space import HASHES, SLOT_TOKENS, SLOTS, TokenSpace, extract_hash_tag

MAX_GROUPS = 64
"""The limit on a store's shards, including those that are being created."""

type ShardId = int
"""A shard's public number, which it keeps when it moves."""
type GroupId = int
"""The number of a Raft group; 0 is the directory.

A group's nodes never change, and its number is never reused. A shard that moves to other nodes continues in a
new group.
"""

DIRECTORY: GroupId = 0


class Node(msgspec.Struct, frozen=True):
    """One node of the store."""

    address: PeerAddress
    capacity: float | None = None
    """The operations per second that the node can serve; None means unlimited."""
    leaving: bool = False
    """Whether the node is being drained and gets no new shards."""
    settled: bool = False
    """Whether the node has received its share of the shards.

    From then on only load or a manual order gives it more. A leaving node loses this mark, so that it gets
    its share again if it stays after all. All nodes lose it when copies have to be spread anew.
    """
    location: Location | msgspec.UnsetType = msgspec.UNSET
    """Its last known machine and zone. Omitted until then, so that an older map keeps its bytes."""


def make_spread(nodes: Mapping[str, Node]) -> Spread:
    """Returns the rule for placing copies on those of the nodes that stay."""
    return Spread({name: node.location for name, node in nodes.items() if not node.leaving})


class Replacement(msgspec.Struct, frozen=True):
    """Records that a node lost its disk and was admitted with a new one (replacement/)."""

    disk: str
    """The uuid of the new disk."""
    version: int
    """The version of the map that admitted the disk."""
    last_group: GroupId
    """An earlier disk may have voted in groups up to this one."""


class Shard(msgspec.Struct, frozen=True):
    """The placement of one shard."""

    group: GroupId
    nodes: tuple[str, ...]
    """The names of the group's members. The first is the preferred leader."""
    readers: int = 0
    """The number of followers that serve reads too."""


class Region(msgspec.Struct, frozen=True, array_like=True):
    """Assigns the tokens from `start` up to the next region to `shard`."""

    start: bytes
    shard: ShardId


class Move(msgspec.Struct, frozen=True):
    """A transfer of token ranges between groups. Until it is over, the map names the old owner."""

    id: int
    kind: Literal["move", "split", "merge"]
    """`move`: a whole shard goes to other nodes.

    `split`: some of its ranges become a new shard. `merge`: all its ranges go to an existing shard.
    """
    source: ShardId
    target: ShardId
    """The receiving shard; for `move`, the same as the source."""
    source_group: GroupId
    target_group: GroupId
    nodes: tuple[str, ...]
    """The nodes of the target group."""
    places: tuple[Interval, ...]
    """The token ranges that move."""
    reason: str = ""
    """A sentence that explains to users why the move was started."""
    cancelled: bool = False
    """Whether the move's cancellation was requested."""


class SubSharded(msgspec.Struct, frozen=True, tag="subSharded"):
    """The rule that splits a counter: each increment goes to one of `parts` places (store/counters.py)."""

    key: bytes
    parts: int
    written: bool = True
    """False once the rule is dropped. It leaves the map when the counter is folded."""


class Cached(msgspec.Struct, frozen=True, tag="cached"):
    """The rule that lets any node serve reads of a hot key from a cache that is at most `for_ms` old."""

    key: bytes
    for_ms: int


class Scattered(msgspec.Struct, frozen=True, tag="scattered", omit_defaults=True):
    """The rule that spreads sequential keys by giving each one of `parts` hash prefixes.

    It applies to the keys that begin with `prefix` and do not sort before `first`.
    """

    prefix: bytes
    first: bytes
    parts: int
    pending: bool = False
    """Whether the keys are refused until it is certain that none of them exists (directory/scattering.py)."""


type KeyRule = SubSharded | Cached | Scattered
"""A rule that changes how nodes handle some keys."""


class ShardMap(msgspec.Struct, frozen=True):
    """One version of the shard map. It is immutable; directory/changes.py creates the next version."""

    version: int
    space: TokenSpace
    regions: tuple[Region, ...]
    """The regions in ascending order. The first starts at b""."""
    shards: dict[ShardId, Shard]
    nodes: dict[str, Node]
    moves: tuple[Move, ...] = ()
    rules: tuple[KeyRule, ...] = ()
    counted_since: dict[bytes, int] = {}
    """The counters that await directory/counter_migration.py, each with the map version that split it."""
    last_shard: ShardId = 0
    """The highest number that a shard has ever had."""
    last_group: GroupId = 0
    last_move: int = 0
    mitigation: Mitigation = Mitigation()
    """The settings for hot-spot mitigation."""
    readers: int = 0
    """The number of followers of every shard that serve reads, whether the shard is hot or not."""
    replacements: dict[str, Replacement] | msgspec.UnsetType = msgspec.UNSET
    """Each node's latest replacement.

    Omitted while there is none, because the compare-and-set of a stored map encodes it again.
    """

    @property
    def replaced(self) -> dict[str, Replacement]:
        """`replacements`, empty if there never was one."""
        return {} if self.replacements is msgspec.UNSET else self.replacements

    def ranges_of(self, shard: ShardId) -> Intervals:
        """Returns the token ranges that a shard owns."""
        ends = [*(region.start for region in self.regions[1:]), None]
        return union(
            Interval(region.start, end)
            for region, end in zip(self.regions, ends, strict=True)
            if region.shard == shard
        )

    def groups_of(self, node: str) -> dict[GroupId, tuple[str, ...]]:
        """Returns the members of each group that the node belongs to, including move targets but not the
        directory.
        """
        groups = {shard.group: shard.nodes for shard in self.shards.values()}
        groups |= {move.target_group: move.nodes for move in self.moves}
        return {group: nodes for group, nodes in groups.items() if node in nodes}

    def make_shard_finder(self) -> Callable[[bytes], ShardId]:
        """Returns a function from a key to its shard.

        Build it once per version, since every request uses it.
        """
        if self.space.kind == "slots":
            return partial(_find_shard_by_slot, HASHES[self.space.hash], self.list_slot_owners())
        starts = [region.start for region in self.regions]
        owners = [region.shard for region in self.regions]
        return lambda key: owners[bisect_right(starts, key) - 1]

    def list_slot_owners(self) -> list[ShardId]:
        """Returns the shard of each slot, indexed by slot number."""
        owners: list[ShardId] = []
        borders = [bisect_left(SLOT_TOKENS, region.start) for region in self.regions]
        for region, start, end in zip(self.regions, borders, [*borders[1:], SLOTS], strict=True):
            owners += [region.shard] * (end - start)
        return owners


def _find_shard_by_slot(slot_of: Callable[[bytes], int], owners: list[ShardId], key: bytes) -> ShardId:
    """Returns the shard that owns the key's slot, hashing only the hash tag if the key has a tag."""
    return owners[slot_of(extract_hash_tag(key) if b"{" in key else key)]
