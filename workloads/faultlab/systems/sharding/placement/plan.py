"""Plans moves: between two maps, when nodes join or leave, and when a shard is split.

The directory's leader calls `rebalance` whenever no move is in progress, and starts the first move or the
first few:

    steps = rebalance(map, loads)
    if not steps:
        map = mark_settled(map)   # every node has its share; leaving nodes are empty and can be removed

Each plan continues from the current state, so a new directory leader can resume it.
"""

from collections.abc import Iterable, Mapping
from typing import TypeAlias

import msgspec

from ..mitigator.contract import LeadElsewhere, MoveShard
from .assign import Placement, assign
from .guess import beginning, cuts
from .intervals import Intervals
from .leads import changes_of_leader
from .regions import PassPlaces, passages
from .scale import Scale
from .shard_map import ShardId, ShardMap
from .space import PLACES

Step: TypeAlias = LeadElsewhere | MoveShard | PassPlaces


def placement_of(shard_map: ShardMap) -> Placement:
    """Returns the nodes of each shard, leader first."""
    return {shard: record.nodes for shard, record in shard_map.shards.items()}


def plan(old: ShardMap | Placement, new: ShardMap | Placement) -> tuple[Step, ...]:
    """Returns the steps from `old` to `new`, cheapest first: leader changes, moves, then range transfers.

    A shard that exists only in `new` begins with a MoveShard. A shard that exists only in `old` ends when it
    owns nothing.
    """
    before = placement_of(old) if isinstance(old, ShardMap) else old
    after = placement_of(new) if isinstance(new, ShardMap) else new
    leader_changes: list[Step] = []
    moves: list[Step] = []
    for shard, nodes in after.items():
        old_nodes = before.get(shard, ())
        if {*old_nodes} != {*nodes}:
            moves.append(MoveShard(shard, nodes))
        elif old_nodes[:1] != nodes[:1]:
            leader_changes.append(LeadElsewhere(shard, nodes[0]))
    if isinstance(old, ShardMap) and isinstance(new, ShardMap):
        moves += passages(old.regions, new.regions)
    return (*leader_changes, *moves)


def rebalance(
    shard_map: ShardMap, loads: Mapping[ShardId, float] | None = None, replicas: int | None = None
) -> tuple[LeadElsewhere | MoveShard, ...]:
    """Returns the remaining moves for nodes that joined, are leaving or are gone, least loaded shard first.

    Returns nothing while moves are in progress. `replicas` defaults to the current number. Leader changes are
    returned only once no shard has to move, because every moved shard gets the best leader anyway.
    """
    nodes = {name: node for name, node in shard_map.nodes.items() if not node.leaving}
    if shard_map.moves or not nodes:
        return ()
    old = placement_of(shard_map)
    new = assign(old, nodes, replicas or max(map(len, old.values()), default=0), old, loads)
    moves = [MoveShard(shard, names) for shard, names in new.items() if {*names} != {*old[shard]}]
    if moves or all(node.settled for node in nodes.values()):
        return tuple(sorted(moves, key=lambda move: (loads or {}).get(move.shard, 0.0)))
    leaders = {shard: names[0] for shard, names in old.items()}
    return tuple(
        LeadElsewhere(shard, to) for shard, to in changes_of_leader(leaders, old, Scale(nodes, old, loads))
    )


def settle(shard_map: ShardMap) -> ShardMap:
    """Returns the map with all staying nodes marked as settled. Call it when `rebalance` returns nothing."""
    nodes = {
        name: msgspec.structs.replace(node, settled=not node.leaving)
        for name, node in shard_map.nodes.items()
    }
    return msgspec.structs.replace(shard_map, nodes=nodes)


def split_place(shard_map: ShardMap, shard: ShardId, sample: Iterable[bytes] = ()) -> bytes | None:
    """Returns the token in the middle of a shard, at which it can be split; None if it cannot be split.

    With a `sample` of keys, in which each key occurs as often as it was used, the token halves the sample.
    """
    find = shard_map.finder()
    tokens = sorted(shard_map.space.place(key) for key in sample if find(key) == shard)
    if tokens and tokens[0] != tokens[-1]:
        return _halving(tokens, shorten=shard_map.space.kind == "keys")
    if shard_map.space.kind == "keys":
        return _guessed_middle(shard_map.places_of(shard))
    slots = [PLACES[slot] for slot, owner in enumerate(shard_map.slot_owners()) if owner == shard]
    return slots[len(slots) // 2] if len(slots) > 1 else None


def _halving(places: list[bytes], shorten: bool) -> bytes:
    """Returns the boundary between two different tokens that divides the sorted `tokens` most evenly.

    With `shorten`, returns the shortest key that is such a boundary.
    """
    borders = (index for index in range(1, len(places)) if places[index - 1] != places[index])
    index = min(borders, key=lambda index: abs(2 * index - len(places)))
    return places[index][: len(beginning(places[index - 1], places[index])) + 1] if shorten else places[index]


def _guessed_middle(owned: Intervals) -> bytes | None:
    """Returns the start of the middle interval, or a guessed point inside it if their number is odd."""
    middle, odd = divmod(len(owned), 2)
    if not odd:
        return owned[middle].start if owned else None
    return next(iter(cuts(*owned[middle], 2)), None)
