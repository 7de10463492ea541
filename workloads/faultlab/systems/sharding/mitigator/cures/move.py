"""Moves a shard's leadership to another node, copying the shard there first if it has no replica."""

from collections.abc import Iterator

from faultlab.contract.sharding import Mitigation

from .. import words
from ..contract import HotSpot, LeadElsewhere, MoveShard, ShardSample
from ..picture import Picture
from .contract import KEYS_LIKE_A_LEADER, Proposal

TO_FOUND_A_GROUP = 3
"""The cost of starting a Raft group on other nodes, without the cost of copying the keys."""


def move(spot: HotSpot, picture: Picture, _settings: Mitigation) -> Iterator[Proposal]:
    """Proposes two new leaders for each shard that the hot node leads.

    One is the coolest node that already has a replica, and the other is the coolest node that has none.
    """
    for shard in picture.free(spot.node):
        placement = picture.map.shards[shard.shard]
        load = picture.with_leader(shard)
        if load <= 0:
            continue
        share = words.part(load / picture.seen[spot.node])
        followers = [node for node in placement.nodes if node != spot.node]
        if 0 < len(followers) <= placement.readers:
            load = shard.writes  # All replicas serve reads already, so only the writes would move.
        for node in picture.coolest(followers)[:1]:
            yield Proposal(
                cure="move",
                action=LeadElsewhere(shard.shard, node),
                shift={spot.node: -load, node: load},
                cost=1,
                because=f"{share} of it is {words.shard(shard.shard)}, so {_who(picture, node)} leads it"
                " from now on",
            )
        yield from _copied(spot, picture, shard, share)


def _copied(spot: HotSpot, picture: Picture, shard: ShardSample, share: str) -> Iterator[Proposal]:
    """Proposes moving the shard to the coolest node without a replica.

    `share` is its formatted load share.
    """
    members = picture.map.shards[shard.shard].nodes
    outside = picture.coolest(picture.seen.keys() - set(members))
    if not outside:
        return
    node, load = outside[0], picture.with_leader(shard)
    yield Proposal(
        cure="move",
        action=MoveShard(shard.shard, (node, *(member for member in members if member != spot.node))),
        shift={spot.node: -load, node: load},
        cost=TO_FOUND_A_GROUP + shard.keys / KEYS_LIKE_A_LEADER,
        because=f"{share} of it is {words.shard(shard.shard)}, so it moves to {_who(picture, node)}, with its"
        f" {shard.keys} keys",
    )


def _who(picture: Picture, node: str) -> str:
    return f"{node} (at {words.heat(picture.heat(node))})"
