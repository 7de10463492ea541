"""Splits a hot shard at the token that halves its load, and lets a cooler node lead the upper half."""

from collections import Counter
from collections.abc import Iterator

from faultlab.contract.sharding import Mitigation

from ...placement.intervals import contains
from ...placement.shard_map import MAX_GROUPS, make_spread
from .. import formatting
from ..contract import HotSpot, SplitShard
from ..load_snapshot import LoadSnapshot
from .contract import KEYS_COPIED_PER_COST_UNIT, Proposal

EXTRA_GROUP_COST = 6
"""The cost of creating and maintaining one more group."""


def propose_split(spot: HotSpot, snapshot: LoadSnapshot, _settings: Mitigation) -> Iterator[Proposal]:
    """Proposes splitting the hot node's busiest shard.

    Proposes nothing for sequential new keys, because all of them would land in the upper half.
    """
    shard_map = snapshot.map
    others = [node for node in snapshot.sort_coolest_first() if node != spot.node]
    if spot.kind == "frontier" or not others or len(shard_map.shards) + len(shard_map.moves) >= MAX_GROUPS:
        return
    for shard in snapshot.get_available_shards(spot.node)[:1]:
        at = shard.balance
        if at is None or not contains(shard_map.ranges_of(shard.shard), at):
            continue
        new_leader = others[0]
        members = _choose_members(snapshot, new_leader, len(shard_map.shards[shard.shard].nodes))
        half = snapshot.get_leader_load(shard) / 2
        share = formatting.format_share(2 * half / snapshot.measured[spot.node])
        boundary = (
            formatting.format_key(at) if shard_map.space.kind == "keys" else f"slot {int.from_bytes(at)}"
        )
        yield Proposal(
            mitigation="split",
            action=SplitShard(shard.shard, at, members),
            shift={spot.node: -half, new_leader: half},
            cost=EXTRA_GROUP_COST + shard.keys / 2 / KEYS_COPIED_PER_COST_UNIT,
            reason=f"{share} of it is {formatting.format_shard(shard.shard)}, so the"
            f" half from {boundary} on becomes a shard that {new_leader} leads",
        )


def _choose_members(snapshot: LoadSnapshot, leader: str, replicas: int) -> tuple[str, ...]:
    """Returns the nodes for a new shard: `leader`, followed by the emptiest nodes that spread it well.

    Nodes that have sent no sample are chosen only if no others would do.
    """
    shard_counts: Counter[str] = Counter()
    for shard in snapshot.map.shards.values():
        shard_counts.update(shard.nodes)
    staying = [name for name, node in snapshot.map.nodes.items() if not node.leaving and name != leader]
    staying.sort(key=lambda name: (name not in snapshot.measured, shard_counts[name], name))
    return make_spread(snapshot.map.nodes).choose(replicas, staying, [leader])
