"""Plans moves when nodes join or leave, and when a shard is split.

The directory's leader calls `rebalance` whenever no move is in progress, and starts the first move or the
first few:

    steps = rebalance(map, loads)
    if not steps:
        map = mark_settled(map)   # every node has its share; leaving nodes are empty and can be removed

Each plan continues from the current state, so a new directory leader can resume it.
"""

from collections.abc import Mapping

import msgspec

from ..mitigator.contract import MoveShard, TransferLeadership
from .assign import Placement, assign
from .guess import guess_split_points
from .intervals import Intervals
from .leaders import plan_leader_changes
from .load_weights import LoadWeights
from .shard_map import ShardId, ShardMap
from .space import SLOT_TOKENS


def get_placement(shard_map: ShardMap) -> Placement:
    """Returns the nodes of each shard, leader first."""
    return {shard: record.nodes for shard, record in shard_map.shards.items()}


def rebalance(
    shard_map: ShardMap, loads: Mapping[ShardId, float] | None = None
) -> tuple[TransferLeadership | MoveShard, ...]:
    """Returns the remaining moves for nodes that joined, are leaving or are gone, least loaded shard first.

    Returns nothing while moves are in progress. Leader changes are returned only once no shard has to move,
    because every moved shard gets the best leader anyway.
    """
    nodes = {name: node for name, node in shard_map.nodes.items() if not node.leaving}
    if shard_map.moves or not nodes:
        return ()
    old = get_placement(shard_map)
    new = assign(old, nodes, max(map(len, old.values()), default=0), old, loads)
    moves = [MoveShard(shard, names) for shard, names in new.items() if {*names} != {*old[shard]}]
    if moves or all(node.settled for node in nodes.values()):
        return tuple(sorted(moves, key=lambda move: (loads or {}).get(move.shard, 0.0)))
    leaders = {shard: names[0] for shard, names in old.items()}
    return tuple(
        TransferLeadership(shard, to)
        for shard, to in plan_leader_changes(leaders, old, LoadWeights(nodes, old, loads))
    )


def mark_settled(shard_map: ShardMap) -> ShardMap:
    """Returns the map with all staying nodes marked as settled. Call it when `rebalance` returns nothing."""
    nodes = {
        name: msgspec.structs.replace(node, settled=not node.leaving)
        for name, node in shard_map.nodes.items()
    }
    return msgspec.structs.replace(shard_map, nodes=nodes)


def find_split_token(shard_map: ShardMap, shard: ShardId) -> bytes | None:
    """Returns the token in the middle of a shard, at which it can be split; None if it cannot be split."""
    if shard_map.space.kind == "keys":
        return _guess_middle(shard_map.ranges_of(shard))
    slots = [SLOT_TOKENS[slot] for slot, owner in enumerate(shard_map.list_slot_owners()) if owner == shard]
    return slots[len(slots) // 2] if len(slots) > 1 else None


def _guess_middle(owned: Intervals) -> bytes | None:
    """Returns the start of the middle interval, or a guessed point inside it if their number is odd."""
    middle, odd = divmod(len(owned), 2)
    if not odd:
        return owned[middle].start if owned else None
    return next(iter(guess_split_points(*owned[middle], 2)), None)
