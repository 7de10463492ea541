"""Plans moves: between two maps, when nodes join or leave, and when a shard is split.

The directory's leader calls `rebalance` whenever no move is in progress, and starts the first move or the
first few:

    steps = rebalance(map, loads)
    if not steps:
        map = settle(map)       # every node has had its share; nodes that leave are empty and may go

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
    """Which nodes hold which shard, the leader first."""
    return {shard: where.nodes for shard, where in shard_map.shards.items()}


def plan(old: ShardMap | Placement, new: ShardMap | Placement) -> tuple[Step, ...]:
    """All that is different, the least first: leaders, then nodes, then who owns which places. A shard of the
    new one alone begins with a MoveShard; one of the old one alone ends when it owns nothing."""
    before = placement_of(old) if isinstance(old, ShardMap) else old
    after = placement_of(new) if isinstance(new, ShardMap) else new
    leads: list[Step] = []
    moves: list[Step] = []
    for shard, nodes in after.items():
        had = before.get(shard, ())
        if {*had} != {*nodes}:
            moves.append(MoveShard(shard, nodes))
        elif had[:1] != nodes[:1]:
            leads.append(LeadElsewhere(shard, nodes[0]))
    if isinstance(old, ShardMap) and isinstance(new, ShardMap):
        moves += passages(old.regions, new.regions)
    return (*leads, *moves)


def rebalance(
    shard_map: ShardMap, loads: Mapping[ShardId, float] | None = None, replicas: int | None = None
) -> tuple[LeadElsewhere | MoveShard, ...]:
    """Returns the remaining moves for nodes that joined, are leaving or are gone, smallest first. Empty while
    moves are in progress. `replicas` defaults to the current number.

    Leaders are changed once all shards are where they shall be, as each that moves gets the best leader."""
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
    """The same, with all nodes marked that have had their share; to be called when there is nothing to do."""
    nodes = {
        name: msgspec.structs.replace(node, settled=not node.leaving)
        for name, node in shard_map.nodes.items()
    }
    return msgspec.structs.replace(shard_map, nodes=nodes)


def split_place(shard_map: ShardMap, shard: ShardId, sample: Iterable[bytes] = ()) -> bytes | None:
    """The place in the middle of what a shard owns: from there on it may become a shard of its own. With a
    sample of keys, each as often as it was used, it halves these. None where there is but one place."""
    find = shard_map.finder()
    places = sorted(shard_map.space.place(key) for key in sample if find(key) == shard)
    if places and places[0] != places[-1]:
        return _halving(places, shorten=shard_map.space.kind == "keys")
    if shard_map.space.kind == "keys":
        return _guessed_middle(shard_map.places_of(shard))
    slots = [PLACES[slot] for slot, owner in enumerate(shard_map.slot_owners()) if owner == shard]
    return slots[len(slots) // 2] if len(slots) > 1 else None


def _halving(places: list[bytes], shorten: bool) -> bytes:
    """The border between two of these that has most nearly as many before as behind."""
    borders = (at for at in range(1, len(places)) if places[at - 1] != places[at])
    at = min(borders, key=lambda at: abs(2 * at - len(places)))
    return places[at][: len(beginning(places[at - 1], places[at])) + 1] if shorten else places[at]


def _guessed_middle(owned: Intervals) -> bytes | None:
    middle, odd = divmod(len(owned), 2)
    if not odd:
        return owned[middle].start if owned else None
    return next(iter(cuts(*owned[middle], 2)), None)
