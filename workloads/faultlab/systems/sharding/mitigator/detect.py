"""Finds hot spots and their cause: one key, sequential new keys, one shard, or the overall load.

Whether a node is hot depends on its total load. The hot spot's kind names the cause, and so decides which
strategies apply (strategies/).
"""

from typing import NamedTuple

from ..placement.shard_map import ShardId
from . import formatting
from .contract import HotSpot
from .load_snapshot import LoadSnapshot

MIN_CAUSE_SHARE = 0.4
"""The share of a node's load that a key, a series of keys or a shard must carry to count as the cause."""


class _KeyLoad(NamedTuple):
    """The reads and writes per second of one key."""

    load: float
    key: bytes
    shard: ShardId


def find_hot_spots(snapshot: LoadSnapshot, hot_at: float) -> list[HotSpot]:
    """Returns a hot spot for each node whose measured heat is at least `hot_at`, hottest first."""
    hot = [node for node, load in snapshot.measured.items() if snapshot.is_hot(node, load, hot_at)]
    return [diagnose(snapshot, node) for node in sorted(hot, key=snapshot.measured_heat, reverse=True)]


def diagnose(snapshot: LoadSnapshot, node: str) -> HotSpot:
    """Returns the node's hot spot with the most specific cause that explains enough of its load.

    Tries one key, ascending writes and one shard in that order, and otherwise blames the whole node.
    """
    heat = snapshot.measured_heat(node)
    shards = snapshot.get_shards_led_by(node)
    min_load = MIN_CAUSE_SHARE * snapshot.measured[node]
    key_loads: list[_KeyLoad] = []
    for shard in shards:
        key_loads += [
            _KeyLoad(key.reads + key.writes, key.key, shard.shard) for key in snapshot.get_hot_keys(shard)
        ]
    busiest = max(key_loads, key=lambda key_load: key_load.load, default=None)
    if busiest is not None and busiest.load >= min_load:
        return HotSpot(
            "key", f"key {formatting.format_key(busiest.key)}", heat, node, busiest.shard, busiest.key
        )
    if snapshot.map.space.kind == "keys":
        for shard in shards:
            if shard.frontier and shard.writes * shard.ahead >= min_load:
                return HotSpot(
                    "frontier", formatting.format_shard(shard.shard), heat, node, shard.shard, shard.frontier
                )
    if shards and snapshot.get_leader_load(shards[0]) >= min_load:
        return HotSpot("range", formatting.format_shard(shards[0].shard), heat, node, shards[0].shard)
    return HotSpot("node", node, heat, node)
