"""Moves a shard's leadership to another node, copying the shard there first if it has no replica."""

from collections.abc import Iterator

from faultlab.contract.sharding import Mitigation

from ...placement.shard_map import make_spread
from .. import formatting
from ..contract import HotSpot, MoveShard, ShardSample, TransferLeadership
from ..load_snapshot import LoadSnapshot
from .contract import KEYS_COPIED_PER_COST_UNIT, Proposal

NEW_GROUP_COST = 3
"""The cost of starting a Raft group on other nodes, without the cost of copying the keys."""


def propose_moves(spot: HotSpot, snapshot: LoadSnapshot, _settings: Mitigation) -> Iterator[Proposal]:
    """Proposes two new leaders for each shard that the hot node leads.

    One is the coolest node that already has a replica, and the other is the coolest node that has none.
    """
    for shard in snapshot.get_available_shards(spot.node):
        placement = snapshot.map.shards[shard.shard]
        load = snapshot.get_leader_load(shard)
        if load <= 0:
            continue
        share = formatting.format_share(load / snapshot.measured[spot.node])
        followers = [node for node in placement.nodes if node != spot.node]
        if 0 < len(followers) <= placement.readers:
            load = shard.writes  # All replicas serve reads already, so only the writes would move.
        for node in snapshot.sort_coolest_first(followers)[:1]:
            yield Proposal(
                mitigation="move",
                action=TransferLeadership(shard.shard, node),
                shift={spot.node: -load, node: load},
                cost=1,
                reason=f"{share} of it is {formatting.format_shard(shard.shard)}, "
                f"so {_describe_node(snapshot, node)} leads it"
                " from now on",
            )
        yield from _propose_copy(spot, snapshot, shard, share)


def _propose_copy(
    spot: HotSpot, snapshot: LoadSnapshot, shard: ShardSample, share: str
) -> Iterator[Proposal]:
    """Proposes moving the shard from the hot node to the coolest node without a replica, if there is one.

    The hot node gives up its copy, unless the spread over zones and machines needs that of a follower to go
    instead. `share` is the shard's formatted load share.
    """
    members = snapshot.map.shards[shard.shard].nodes
    outside = snapshot.sort_coolest_first(snapshot.measured.keys() - set(members))
    if not outside:
        return
    node = outside[0]
    load = snapshot.get_leader_load(shard)
    followers = [member for member in members if member != spot.node]
    nodes = make_spread(snapshot.map.nodes).choose(len(members), [*followers, spot.node], [node])
    remark = ""
    if spot.node in nodes:
        remark = f"; {spot.node} keeps its copy, or else more copies would share a zone or a machine"
    yield Proposal(
        mitigation="move",
        action=MoveShard(shard.shard, nodes),
        shift={spot.node: -load, node: load},
        cost=NEW_GROUP_COST + shard.keys / KEYS_COPIED_PER_COST_UNIT,
        reason=f"{share} of it is {formatting.format_shard(shard.shard)}, "
        f"so it moves to {_describe_node(snapshot, node)}, with its"
        f" {shard.keys} keys{remark}",
    )


def _describe_node(snapshot: LoadSnapshot, node: str) -> str:
    """Returns the node's name and its expected heat, such as "a (at 0.8 times the mean)"."""
    return f"{node} (at {formatting.format_heat(snapshot.expected_heat(node))})"
