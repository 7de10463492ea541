"""Splits a hot counter into sub-shards, which reads add up.

The settings permit it only for keys that they name, because INCR then returns a partial sum.
"""

from collections.abc import Iterator

from faultlab.contract.sharding import Mitigation

from ...placement.shard_map import SubSharded
from .. import formatting
from ..contract import HotSpot, SetRule
from ..load_snapshot import LoadSnapshot
from .contract import MAX_PARTS, MAX_RULES, Proposal

SUB_SHARDS_PER_NODE = 4
"""Sub-shards land on random shards. With only one per node, some nodes would get several and others none."""
SUB_SHARD_COST = 5


def propose_sub_shards(spot: HotSpot, snapshot: LoadSnapshot, _settings: Mitigation) -> Iterator[Proposal]:
    """Proposes sub-sharding each key that is written on the hot node, unless it is still being folded."""
    if len(snapshot.rules) >= MAX_RULES:
        return
    taken = {rule.key for rule in snapshot.rules if isinstance(rule, SubSharded)}
    parts = min(MAX_PARTS, SUB_SHARDS_PER_NODE * len(snapshot.measured))
    for hot in sorted(snapshot.get_node_hot_keys(spot.node), key=lambda key: -key.writes):
        if not hot.writes or hot.key in taken:
            continue
        shift = snapshot.shift_to_all(spot.node, hot.writes)
        # Each read now queries all sub-shards, which adds load to every node.
        for node in shift:
            shift[node] += hot.reads * parts / len(shift) - (hot.reads if node == spot.node else 0.0)
        share = formatting.format_share(hot.writes / snapshot.measured[spot.node])
        yield Proposal(
            mitigation="subShard",
            action=SetRule(SubSharded(hot.key, parts)),
            shift=shift,
            cost=SUB_SHARD_COST,
            reason=f"{share} of it is writes to the counter {formatting.format_key(hot.key)}, "
            f"so it is split into {parts} sub-counters, which a read adds up",
        )
