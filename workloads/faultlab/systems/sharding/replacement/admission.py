"""Decides when the directory admits a node's new disk. Does no I/O."""

from collections.abc import Collection, Mapping

from faultlab.systems.raft.core.quorum import majority

from ..directory.changes import next_version
from ..placement.shard_map import Replacement, ShardId, ShardMap


def check_admission(
    current: ShardMap, node: str, absent: Collection[str], leaders: Mapping[ShardId, str]
) -> str | None:
    """Returns why the other nodes cannot restore all of this node's shards, or None if they can.

    Admission retires the old disk for good, so it waits while that disk may be the only way to recover a
    shard. `absent` are the nodes that are unreachable or have lost their disks too.
    """
    groups = [(shard, placement.nodes) for shard, placement in current.shards.items()]
    move_targets = [(move.target, move.nodes) for move in current.moves]
    for shard, nodes in groups + move_targets:
        if node not in nodes:
            continue
        missing = [name for name in nodes if name == node or name in absent]
        if len(nodes) - len(missing) < majority(len(nodes)):
            return (
                f"shard {shard} has no majority without {', '.join(missing)}; bring a node or its disk back"
            )
    for shard, nodes in groups:
        if node in nodes and leaders.get(shard, node) == node:
            return f"shard {shard} has no leader to copy from"
    return None


def admit(current: ShardMap, node: str, disk: str) -> ShardMap:
    """Returns the next map, in which `disk` has replaced the node's earlier disks."""
    replacement = Replacement(disk, current.version + 1, current.last_group)
    return next_version(current, replacements={**current.replaced, node: replacement})
