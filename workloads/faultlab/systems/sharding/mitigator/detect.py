"""Finds hot spots and their cause: one key, sequential new keys, one shard, or the overall load.

A node is too hot on the whole; the kind says what most of its load has in common, and so which cures come
into question (cures/).
"""

from . import words
from .contract import HotSpot
from .picture import Picture

MOST = 0.4
"""The share of a node's load that makes one thing its cause."""


def hot_spots(picture: Picture, hot_at: float) -> list[HotSpot]:
    """One for each node that is too hot, the hottest first."""
    hot = [node for node, load in picture.seen.items() if picture.is_hot(node, load, hot_at)]
    return [explain(picture, node) for node in sorted(hot, key=picture.seen_heat, reverse=True)]


def explain(picture: Picture, node: str) -> HotSpot:
    """Finds the cause of this node's high load."""
    heat, shards = picture.seen_heat(node), picture.led_by(node)
    most = MOST * picture.seen[node]
    keys = [(key.reads + key.writes, key.key, shard) for shard in shards for key in picture.hot_keys(shard)]
    load, key, shard = max(keys, key=lambda each: each[0], default=(0.0, b"", None))
    if shard is not None and load >= most:
        return HotSpot("key", f"key {words.key(key)}", heat, node, shard.shard, key)
    if picture.map.space.kind == "keys":
        for shard in shards:
            if shard.frontier and shard.writes * shard.ahead >= most:
                return HotSpot("frontier", words.shard(shard.shard), heat, node, shard.shard, shard.frontier)
    if shards and picture.with_leader(shards[0]) >= most:
        return HotSpot("range", words.shard(shards[0].shard), heat, node, shards[0].shard)
    return HotSpot("node", node, heat, node)
