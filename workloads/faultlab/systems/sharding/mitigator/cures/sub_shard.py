"""Splits a hot counter into parts that reads add up. Only for keys that the settings name, because INCR then
returns a partial sum."""

from collections.abc import Iterator

from faultlab.contract.sharding import Mitigation

from ...placement.shard_map import SubSharded
from .. import words
from ..contract import HotSpot, SetRule
from ..picture import Picture
from .contract import MAX_PARTS, MAX_RULES, Proposal, begins_with

PARTS_PER_NODE = 4
"""Parts go to shards by chance: with one for each node some would have several and some none."""
TO_ADD_UP = 5


def sub_shard(spot: HotSpot, picture: Picture, settings: Mitigation) -> Iterator[Proposal]:
    """Proposes sub-sharding the most-written counter. One that was in parts before gets as many as it had."""
    earlier = {rule.key: rule for rule in picture.rules if isinstance(rule, SubSharded)}
    counters = [
        key
        for shard in picture.led_by(spot.node)
        for key in picture.hot_keys(shard)
        if key.writes and begins_with(key.key, settings.sub_shardable_keys)
    ]
    if not counters:
        return
    hot = max(counters, key=lambda key: key.writes)
    if hot.key in earlier:
        parts = earlier[hot.key].parts
    elif len(picture.rules) < MAX_RULES:
        parts = min(MAX_PARTS, PARTS_PER_NODE * len(picture.seen))
    else:
        return
    shift = picture.spread(spot.node, hot.writes)
    if hot.key not in earlier:
        # Each read asks for all parts.
        for node in shift:
            shift[node] += hot.reads * parts / len(shift) - (hot.reads if node == spot.node else 0.0)
    yield Proposal(
        "subShard",
        SetRule(SubSharded(hot.key, parts)),
        shift,
        TO_ADD_UP,
        f"{words.part(hot.writes / picture.seen[spot.node])} of it is writes to the counter"
        f" {words.key(hot.key)}, so it is counted in {parts} places and added up when it is read",
    )
