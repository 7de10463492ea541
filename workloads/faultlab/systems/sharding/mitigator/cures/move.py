"""Moves a shard's leadership to another node, copying the shard there first if it has no replica."""

from collections.abc import Iterator

from faultlab.contract.sharding import Mitigation

from .. import words
from ..contract import HotSpot, LeadElsewhere, MoveShard, ShardSample
from ..picture import Picture
from .contract import KEYS_LIKE_A_LEADER, Proposal

TO_FOUND_A_GROUP = 3


def move(spot: HotSpot, picture: Picture, _settings: Mitigation) -> Iterator[Proposal]:
    """Proposes two targets for each shard that the node leads: the coolest node with a copy, and without."""
    for shard in picture.free(spot.node):
        place = picture.map.shards[shard.shard]
        load = picture.with_leader(shard)
        if load <= 0:
            continue
        share = words.part(load / picture.seen[spot.node])
        among = [node for node in place.nodes if node != spot.node]
        if 0 < len(among) <= place.readers:
            load = shard.writes  # All of them serve reads, so a leader change would not help.
        for node in picture.coolest(among)[:1]:
            yield Proposal(
                "move",
                LeadElsewhere(shard.shard, node),
                {spot.node: -load, node: load},
                1,
                f"{share} of it is {words.shard(shard.shard)}, so {_who(picture, node)} leads it from now on",
            )
        yield from _copied(spot, picture, shard, share)


def _copied(spot: HotSpot, picture: Picture, shard: ShardSample, share: str) -> Iterator[Proposal]:
    members = picture.map.shards[shard.shard].nodes
    outside = picture.coolest(picture.seen.keys() - set(members))
    if not outside:
        return
    node, load = outside[0], picture.with_leader(shard)
    yield Proposal(
        "move",
        MoveShard(shard.shard, (node, *(member for member in members if member != spot.node))),
        {spot.node: -load, node: load},
        TO_FOUND_A_GROUP + shard.keys / KEYS_LIKE_A_LEADER,
        f"{share} of it is {words.shard(shard.shard)}, so it moves to {_who(picture, node)}, with its"
        f" {shard.keys} keys",
    )


def _who(picture: Picture, node: str) -> str:
    return f"{node} (at {words.heat(picture.heat(node))})"
