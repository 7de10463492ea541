"""Splits a hot counter into sub-shards, which reads add up.

Applies only to keys that the settings name, because INCR then returns a partial sum.
"""

from collections.abc import Iterator

from faultlab.contract.sharding import Mitigation

from ...placement.shard_map import SubSharded
from .. import words
from ..contract import HotSpot, SetRule
from ..picture import Picture
from .contract import MAX_PARTS, MAX_RULES, Proposal, begins_with

PARTS_PER_NODE = 4
"""Sub-shards land on random shards. With only one per node, some nodes would get several and others none."""
TO_ADD_UP = 5


def sub_shard(spot: HotSpot, picture: Picture, settings: Mitigation) -> Iterator[Proposal]:
    """Proposes sub-sharding the hot node's most-written counter.

    A counter that was sub-sharded before gets the same number of sub-shards again.
    """
    earlier_rules = {rule.key: rule for rule in picture.rules if isinstance(rule, SubSharded)}
    counters = [
        key
        for key in picture.hot_keys_on(spot.node)
        if key.writes and begins_with(key.key, settings.sub_shardable_keys)
    ]
    if not counters:
        return
    hot = max(counters, key=lambda key: key.writes)
    if hot.key in earlier_rules:
        parts = earlier_rules[hot.key].parts
    elif len(picture.rules) < MAX_RULES:
        parts = min(MAX_PARTS, PARTS_PER_NODE * len(picture.seen))
    else:
        return
    shift = picture.spread(spot.node, hot.writes)
    if hot.key not in earlier_rules:
        # Each read now queries all sub-shards, which adds load to every node.
        for node in shift:
            shift[node] += hot.reads * parts / len(shift) - (hot.reads if node == spot.node else 0.0)
    yield Proposal(
        cure="subShard",
        action=SetRule(SubSharded(hot.key, parts)),
        shift=shift,
        cost=TO_ADD_UP,
        because=f"{words.part(hot.writes / picture.seen[spot.node])} of it is writes to the counter"
        f" {words.key(hot.key)}, so it is counted in {parts} places and added up when it is read",
    )
