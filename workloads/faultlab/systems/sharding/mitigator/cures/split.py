"""A hot range is cut where half of its load lies on either side, and a cooler node leads one half."""

from collections import Counter
from collections.abc import Iterator

from faultlab.contract.sharding import Mitigation

from ...placement.intervals import holds
from ...placement.shard_map import MAX_GROUPS
from .. import words
from ..contract import HotSpot, SplitShard
from ..picture import Picture
from .contract import KEYS_LIKE_A_LEADER, Proposal

TO_KEEP_A_GROUP = 6
"""The cost of creating and maintaining one more group."""


def split(spot: HotSpot, picture: Picture, _settings: Mitigation) -> Iterator[Proposal]:
    """Proposes splitting the node's heaviest shard. Nothing for new keys that come in order: all of them
    would lie behind the cut."""
    shard_map = picture.map
    cool = [node for node in picture.coolest() if node != spot.node]
    if spot.kind == "frontier" or not cool or len(shard_map.shards) + len(shard_map.moves) >= MAX_GROUPS:
        return
    for shard in picture.free(spot.node)[:1]:
        at = shard.balance
        if at is None or not holds(shard_map.places_of(shard.shard), at):
            continue
        half = picture.with_leader(shard) / 2
        where = words.key(at) if shard_map.space.kind == "keys" else f"slot {int.from_bytes(at)}"
        yield Proposal(
            "split",
            SplitShard(shard.shard, at, _members(picture, cool[0], len(shard_map.shards[shard.shard].nodes))),
            {spot.node: -half, cool[0]: half},
            TO_KEEP_A_GROUP + shard.keys / 2 / KEYS_LIKE_A_LEADER,
            f"{words.part(2 * half / picture.seen[spot.node])} of it is {words.shard(shard.shard)}, so the"
            f" half from {where} on becomes a shard that {cool[0]} leads",
        )


def _members(picture: Picture, leader: str, replicas: int) -> tuple[str, ...]:
    """Beside the leader those that hold fewest shards; silent ones only where there are no others."""
    held = Counter(node for shard in picture.map.shards.values() for node in shard.nodes)
    staying = [name for name, node in picture.map.nodes.items() if not node.leaving and name != leader]
    staying.sort(key=lambda name: (name not in picture.seen, held[name], name))
    return (leader, *staying[: replicas - 1])
