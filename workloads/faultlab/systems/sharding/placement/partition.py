"""Builds the first shard map of a store, by one of four partitioning schemes.

    make_initial_map(config.partitioning, config.shards, config.replicas, config.settings.nodes)

Shards and their groups are numbered from 1. `range` keeps neighbouring keys together, `hash` and
`consistentHash` spread them, and `directory` is a table in which any slot may be in any shard. Impossible
settings raise a `PlacementError` that says what to write instead.
"""

from collections.abc import Sequence
from functools import lru_cache

from faultlab.contract.sharding import NodeSettings, Partitioning

from .assign import assign
from .guess import DIGITS, LETTERS, common_prefix, guess_split_points
from .ring import RING_BITS, build_ring
from .shard_map import MAX_GROUPS, Node, Region, Shard, ShardId, ShardMap
from .space import SLOT_TOKENS, SLOTS, TokenSpace

MAX_VIRTUAL_NODES = 1000
"""The limit per shard: more would not even out the shares, which consist of whole slots."""
RANGES_PER_SHARD = 16
"""The number of ranges per shard in a new `directory` table. More would only make the map longer."""


class PlacementError(ValueError):
    """A store cannot be divided like this; the message says what to write instead."""


def make_initial_map(
    partitioning: Partitioning, shards: int, replicas: int, nodes: Sequence[NodeSettings]
) -> ShardMap:
    """Returns the map of an empty store; raises PlacementError for impossible settings."""
    if not 1 <= shards <= MAX_GROUPS:
        raise PlacementError(f"shards: {shards}: a store has from 1 to {MAX_GROUPS}; write one of these")
    names = [node.address.name for node in nodes]
    if len(set(names)) < len(names):
        raise PlacementError(f"nodes: {', '.join(names)}: write each name once")
    if not 1 <= replicas <= len(names):
        raise PlacementError(
            f"replicas: {replicas}: each needs a node of its own, and there are {len(names)} nodes; "
            + (f"write from 1 to {len(names)}, or add nodes" if names else "add nodes")
        )
    node_records = {node.address.name: Node(node.address, node.capacity, settled=True) for node in nodes}
    placement = assign(range(1, shards + 1), node_records, replicas)
    return ShardMap(
        version=1,
        space=make_token_space(partitioning),
        regions=make_initial_regions(partitioning, shards),
        shards={shard: Shard(group=shard, nodes=members) for shard, members in placement.items()},
        nodes=node_records,
        last_shard=shards,
        last_group=shards,
    )


def make_token_space(partitioning: Partitioning) -> TokenSpace:
    """Returns the mapping from keys to tokens that this partitioning uses."""
    return (
        TokenSpace("keys")
        if partitioning.type == "range"
        else TokenSpace("slots", partitioning.hash_function)
    )


def make_initial_regions(partitioning: Partitioning, shards: int) -> tuple[Region, ...]:
    """Returns the initial regions of shards 1 to `shards`; raises PlacementError for invalid settings."""
    if partitioning.type != "range" and partitioning.split_points:
        raise PlacementError(
            f"splitPoints: they are for `type: range`, not {partitioning.type}; leave them out, or write that"
        )
    match partitioning.type:
        case "range":
            points = _choose_split_points(partitioning.split_points, shards)
            return tuple(Region(start, shard) for shard, start in enumerate((b"", *points), 1))
        case "hash":
            return _make_regions([slot * shards // SLOTS + 1 for slot in range(SLOTS)])
        case "consistentHash":
            return _make_ring_regions(shards, partitioning.virtual_nodes)
        case "directory":
            slots_per_range = max(1, SLOTS // (RANGES_PER_SHARD * shards))
            return _make_regions([slot // slots_per_range % shards + 1 for slot in range(SLOTS)])


def _make_regions(owners: Sequence[ShardId]) -> tuple[Region, ...]:
    """Builds regions from the owner of each slot, one for each run of slots with the same owner."""
    first_slots = [slot for slot in range(SLOTS) if slot == 0 or owners[slot] != owners[slot - 1]]
    return tuple(Region(SLOT_TOKENS[slot] if slot else b"", owners[slot]) for slot in first_slots)


@lru_cache(maxsize=16)
def _make_ring_regions(shards: int, virtual_nodes: int) -> tuple[Region, ...]:
    """Returns regions in which each slot belongs to the shard with the next virtual node on the ring.

    Raises PlacementError if `virtual_nodes` is out of range.
    """
    if not 1 <= virtual_nodes <= MAX_VIRTUAL_NODES:
        raise PlacementError(
            f"virtualNodes: {virtual_nodes}: each shard needs from 1 to {MAX_VIRTUAL_NODES} points on the "
            "ring; write 64, or leave it out"
        )
    points = build_ring((str(shard) for shard in range(1, shards + 1)), virtual_nodes)
    width = 2**RING_BITS // SLOTS
    return _make_regions([int(points.find_owner(slot * width)) for slot in range(SLOTS)])


def _choose_split_points(given: Sequence[str], shards: int) -> list[bytes]:
    """Returns the split points for `shards` shards: the given ones, and guessed ones as needed.

    Raises PlacementError if the given points are unsorted, repeated, too many or too near each other.
    """
    points = [point.encode() for point in given]
    in_order = sorted({*points} - {b""})
    if points != in_order:
        suggestion = ", ".join(f'"{point.decode()}"' for point in in_order)
        raise PlacementError(
            "splitPoints: shards would overlap or own nothing; write each point once, in order:"
            f" [{suggestion}]"
        )
    if len(points) >= shards:
        raise PlacementError(
            f"splitPoints: {len(points)} of them make {len(points) + 1} shards, not {shards}; write "
            f"`shards: {len(points) + 1}`, or fewer points"
        )
    all_points = _subdivide(points, shards)
    if len(all_points) < shards - 1:
        raise PlacementError(
            f"splitPoints: there is no room for {shards} shards between points that are so near each other; "
            f"write {shards - 1} points, or fewer shards"
        )
    return all_points


def _subdivide(points: Sequence[bytes], shards: int) -> list[bytes]:
    """Returns `points` with guessed points in between, so that the ranges get similar numbers of shards.

    Assumes that the given points divide the keys evenly, and that a prefix common to all points is common to
    all keys.
    """
    common = common_prefix(points[0], points[-1]) if len(points) > 1 else b""
    if points and points[0] == common:
        common = b""
    ends = [*(point[len(common) :] for point in points), None]
    alphabet = DIGITS if points and all(end is None or end.isdigit() for end in ends) else LETTERS
    all_points: list[bytes] = []
    start = b""
    for number, end in enumerate(ends):
        parts = shards // len(ends) + (number < shards % len(ends))
        all_points += guess_split_points(start, end, parts, alphabet)
        if end is not None:
            all_points.append(end)
            start = end
    return [common + point for point in all_points]
