"""Splits a hot counter into sub-shards, which reads add up.

Applies only to keys that the settings name, because INCR then returns a partial sum.
"""

from collections.abc import Iterator

from faultlab.contract.sharding import Mitigation

from ...placement.shard_map import SubSharded
from .. import formatting
from ..contract import HotSpot, SetRule
from ..load_snapshot import LoadSnapshot
from .contract import MAX_PARTS, MAX_RULES, Proposal, has_any_prefix

SUB_SHARDS_PER_NODE = 4
"""Sub-shards land on random shards. With only one per node, some nodes would get several and others none."""
SUB_SHARD_COST = 5


def propose_sub_shards(spot: HotSpot, snapshot: LoadSnapshot, settings: Mitigation) -> Iterator[Proposal]:
    """Proposes sub-sharding the hot node's most-written counter, unless that is still being folded."""
    taken = {rule.key for rule in snapshot.rules if isinstance(rule, SubSharded)}
    counters = [
        key
        for key in snapshot.get_node_hot_keys(spot.node)
        if key.writes and key.key not in taken and has_any_prefix(key.key, settings.sub_shardable_keys)
    ]
    if not counters or len(snapshot.rules) >= MAX_RULES:
        return
    hot = max(counters, key=lambda key: key.writes)
    parts = min(MAX_PARTS, SUB_SHARDS_PER_NODE * len(snapshot.measured))
    shift = snapshot.shift_to_all(spot.node, hot.writes)
    # Each read now queries all sub-shards, which adds load to every node.
    for node in shift:
        shift[node] += hot.reads * parts / len(shift) - (hot.reads if node == spot.node else 0.0)
    yield Proposal(
        mitigation="subShard",
        action=SetRule(SubSharded(hot.key, parts)),
        shift=shift,
        cost=SUB_SHARD_COST,
        reason=f"{formatting.format_share(hot.writes / snapshot.measured[spot.node])} of it is writes to the "
        "counter"
        f" {formatting.format_key(hot.key)}, so it is split into {parts} sub-counters, which a read adds up",
    )
