"""Applies planned moves and the mitigator's actions to the map."""

from collections.abc import Mapping

from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.mitigator.contract import (
    Action,
    DropRule,
    MergeShard,
    MoveShard,
    SetReaders,
    SetRule,
    SplitShard,
    TransferLeadership,
)
from faultlab.systems.sharding.placement.plan import rebalance
from faultlab.systems.sharding.placement.shard_map import ShardId, ShardMap

MAX_CONCURRENT_MOVES = 3
"""More concurrent moves would each take longer, and leave less capacity for clients."""


def apply_action(old: ShardMap, action: Action, reason: str) -> ShardMap:
    """Returns the next map, in which the action is done, or started if it has to copy data.

    Raises ChangeRefused if the map does not allow the action.
    """
    match action:
        case TransferLeadership(shard, to):
            return changes.set_preferred_leader(old, shard, to)
        case MoveShard(shard, nodes):
            return changes.begin_move(old, shard, nodes, reason)
        case SplitShard(shard, at, nodes):
            return changes.begin_split(old, shard, at, nodes, reason)
        case MergeShard(shard, into):
            return changes.begin_merge(old, shard, into, reason)
        case SetReaders(shard, readers):
            return changes.set_readers(old, [shard], readers)
        case SetRule(rule):
            return changes.set_rule(old, rule)
        case DropRule(rule):
            return changes.drop_rule(old, rule)


def needs_rebalancing(shard_map: ShardMap) -> bool:
    """Returns whether a node is joining or leaving, and no move is in progress."""
    return not shard_map.moves and any(node.leaving or not node.settled for node in shard_map.nodes.values())


def apply_rebalancing(old: ShardMap, loads: Mapping[ShardId, float] | None) -> ShardMap:
    """Returns the map with the next steps for joining or leaving nodes, up to MAX_CONCURRENT_MOVES moves.

    Finishes the rebalancing if no steps are left, and returns the same map if none is needed.
    """
    if not needs_rebalancing(old):
        return old
    leaving = [name for name, node in old.nodes.items() if node.leaving]
    joining = [name for name, node in old.nodes.items() if not node.settled and not node.leaving]
    reason = f"draining {', '.join(leaving)}" if leaving else f"{', '.join(joining)} has joined"
    steps = rebalance(old, loads)
    if not steps:
        return changes.finish_rebalancing(old)
    planned = old
    moves = 0
    for step in steps:
        if isinstance(step, MoveShard):
            moves += 1
            if moves > MAX_CONCURRENT_MOVES:
                break
        planned = apply_action(planned, step, reason)
    return planned
