"""Splits a hot shard at the token that halves its load, and lets a cooler node lead the upper half."""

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
    """Proposes splitting the hot node's busiest shard.

    Proposes nothing for sequential new keys, because all of them would land in the upper half.
    """
    shard_map = picture.map
    others = [node for node in picture.coolest() if node != spot.node]
    if spot.kind == "frontier" or not others or len(shard_map.shards) + len(shard_map.moves) >= MAX_GROUPS:
        return
    for shard in picture.free(spot.node)[:1]:
        at = shard.balance
        if at is None or not holds(shard_map.places_of(shard.shard), at):
            continue
        new_leader = others[0]
        members = _members(picture, new_leader, len(shard_map.shards[shard.shard].nodes))
        half = picture.with_leader(shard) / 2
        share = words.part(2 * half / picture.seen[spot.node])
        boundary = words.key(at) if shard_map.space.kind == "keys" else f"slot {int.from_bytes(at)}"
        yield Proposal(
            cure="split",
            action=SplitShard(shard.shard, at, members),
            shift={spot.node: -half, new_leader: half},
            cost=TO_KEEP_A_GROUP + shard.keys / 2 / KEYS_LIKE_A_LEADER,
            because=f"{share} of it is {words.shard(shard.shard)}, so the"
            f" half from {boundary} on becomes a shard that {new_leader} leads",
        )


def _members(picture: Picture, leader: str, replicas: int) -> tuple[str, ...]:
    """Returns the nodes for a new shard: `leader`, followed by the nodes with the fewest shards.

    Nodes that have sent no sample are chosen only if there are no others.
    """
    shard_counts: Counter[str] = Counter()
    for shard in picture.map.shards.values():
        shard_counts.update(shard.nodes)
    staying = [name for name, node in picture.map.nodes.items() if not node.leaving and name != leader]
    staying.sort(key=lambda name: (name not in picture.seen, shard_counts[name], name))
    return (leader, *staying[: replicas - 1])
