"""Where a sharded store keeps its keys: the ring or the ranges, the keys that have moved, and the load."""

from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import chain, groupby
from string import digits

from msgspec.structs import replace

from faultlab.course.mechanism import Arc, Cell, Panel, Ring, Table, row
from faultlab.systems.sharding.node import ShardNode
from faultlab.systems.sharding.placement.shard_map import DIRECTORY, Cached, GroupId, ShardId, ShardMap
from faultlab.systems.sharding.placement.space import SLOTS
from faultlab.systems.sharding.simulation.world import ShardsSimulation
from faultlab.systems.sharding.store.shard_store import ShardStore

_MAX_ROWS = 6
"""A ring shows more shards than this better than a table does."""
_MOST_NAMES = 4
_Keys = Mapping[ShardId, Sequence[bytes]]
_Requests = Mapping[ShardId, Counter[bytes]]


def shard_state(
    world: ShardsSimulation,
    first: ShardMap,
    now: ShardMap,
    *,
    requests: Mapping[bytes, int],
    load: Mapping[str, float] | None,
) -> tuple[Panel, ...]:
    """Returns the panels that show the current placement, compared with the initial one.

    `requests` counts the latest traffic by key. `load` is what the store has measured of each node; without
    it, a node's load is the requests for the shards that it leads.
    """
    keys = {shard: _keys_of(world, now, shard) for shard in now.shards}
    shard_of, kind = now.make_shard_finder(), world.config.partitioning.type
    shard_requests: dict[ShardId, Counter[bytes]] = {shard: Counter() for shard in now.shards}
    for key, count in requests.items():
        shard_requests[shard_of(key)][key] = count
    nodes = _nodes(world, now, keys, shard_requests, load)
    if kind == "consistentHash" or (kind == "hash" and len(now.shards) > _MAX_ROWS):
        return _ring(first, now, list(chain.from_iterable(keys.values()))), nodes
    shards = _shards(world, now, keys, shard_requests)
    # With one shard on each node, the nodes' table would only repeat the shards'.
    is_one_each = len(now.shards) == len(first.nodes) == len(now.nodes)
    return (shards,) if is_one_each and load is None and kind != "directory" else (shards, nodes)


def nodes_by_slot(shard_map: ShardMap) -> list[str]:
    """Returns the node that is to lead each slot."""
    return [shard_map.shards[shard].nodes[0] for shard in shard_map.list_slot_owners()]


def _keys_of(world: ShardsSimulation, shard_map: ShardMap, shard: ShardId) -> list[bytes]:
    """Returns the keys in the shard's fullest copy, even if its node is down."""
    placed, copies = shard_map.shards[shard], []
    for process in filter(None, map(world.latest_process, placed.nodes)):
        member = process.node.groups.get(placed.group)
        if member is not None and isinstance(member.store, ShardStore):
            copies.append(member.store.list_keys_in(shard_map.ranges_of(shard), None))
    return max(copies, key=len, default=[])


def _ring(first: ShardMap, now: ShardMap, keys: Sequence[bytes]) -> Ring:
    before, after = nodes_by_slot(first), nodes_by_slot(now)
    arcs, start = [], 0
    for (old, new), run in groupby(zip(before, after, strict=True)):
        end = start + len(list(run))
        arcs.append(Arc(start=start / SLOTS, end=end / SLOTS, owner=new, moved=old != new))
        start = end
    slots = sorted(map(now.space.slot, keys))
    note = "A key's hash is its place on the ring."
    nodes_before, nodes_after = len(set(before)), len(set(after))
    if nodes_before != nodes_after:
        by_modulo = sum(slot % nodes_before != slot % nodes_after for slot in slots)
        note += (
            f" With hash mod N, going from {nodes_before} to {nodes_after} nodes"
            f" would have moved {by_modulo} keys."
        )
    return Ring(
        title="Hash ring",
        note=note,
        owners=tuple(sorted({*before, *after})),
        arcs=tuple(arcs),
        keys=tuple(slot / SLOTS for slot in slots),
    )


def _shards(world: ShardsSimulation, now: ShardMap, keys: _Keys, asked: _Requests) -> Table:
    total, rows = sum(counts.total() for counts in asked.values()), []
    for number, shard in now.shards.items():
        share = _share(asked[number].total(), total)
        for key, count in asked[number].most_common(1):
            if count > total / 2:
                share = replace(share, detail=f"mostly {key.decode(errors='replace')}", tone="warn")
        served = _served_by(world, shard.group, shard.nodes)
        rows.append(row(f"shard {number}", _range(now, number), served, _named(keys[number]), share))
    if world.config.partitioning.type == "directory":
        directory_leader = _served_by(world, DIRECTORY, world.options.names[: world.options.directory])
        rows.append(row("directory", "the map", directory_leader, "", ""))
    return Table(
        title="Shards",
        columns=("shard", "owns", "leader", "keys", "latest requests"),
        rows=tuple(rows),
    )


def _range(shard_map: ShardMap, shard: ShardId) -> Cell:
    first, *others = shard_map.ranges_of(shard)
    if others:
        return Cell(text=f"{1 + len(others)} ranges", detail="of hashes")
    start, end = first
    if shard_map.space.kind == "slots":
        last = SLOTS if end is None else int.from_bytes(end)
        return Cell(text="hashes", detail=f"{int.from_bytes(start)} to {last - 1}")
    below = "" if end is None else f"below {end.decode(errors='replace')}"
    if not start:
        return Cell(text=below or "all keys")
    return Cell(text=f"from {start.decode(errors='replace')}", detail=below)


def _served_by(world: ShardsSimulation, group: GroupId, nodes: Sequence[str]) -> Cell:
    running = [process for process in world.processes() if process.machine.name in nodes]
    leaders = [
        process.machine.name
        for process in running
        if group in process.node.groups and process.node.groups[group].is_leader
    ]
    copies = f"{len(running)} of {len(nodes)} copies up" if len(nodes) > 1 else ""
    if leaders:
        return Cell(text=", ".join(leaders), detail=copies)
    return Cell(text="none", detail=copies or ("" if running else f"{nodes[0]} is down"), tone="bad")


def _named(keys: Sequence[bytes]) -> str:
    """Counts keys by their names without the numbers: `3 jan, 9 may`."""
    names = Counter(key.decode(errors="replace").rstrip(digits) for key in sorted(keys))
    counts = [f"{count} {name}" for name, count in names.items()]
    if len(counts) > _MOST_NAMES:
        counts[_MOST_NAMES:] = ["…"]
    return ", ".join(counts) or "none"


def _share(part: float, whole: float) -> Cell:
    return Cell(text=f"{part / whole:.0%}", share=round(part / whole, 2)) if whole else Cell()


def _nodes(
    world: ShardsSimulation, now: ShardMap, keys: _Keys, asked: _Requests, load: Mapping[str, float] | None
) -> Table:
    led = {process.machine.name: _led_by(process.node, now) for process in world.processes()}
    if load is None:
        totals = {number: counts.total() for number, counts in asked.items()}
        load = {name: sum(map(totals.__getitem__, shards)) for name, shards in led.items()}
    columns = ["node", "leads the shards", "their keys", "load"]
    shows_maps = world.config.partitioning.type == "directory"
    if shows_maps:
        columns.append("its copy of the map")
    rows = []
    for name in filter(world.latest_process, world.machines):
        process = world.machines[name].process
        if process is None:
            rows.append(row(name, Cell(text="down", tone="bad"), *[""] * (len(columns) - 2)))
            continue
        arriving = [f"{move.source} is on its way here" for move in now.moves if name in move.nodes]
        cells = [
            Cell(text=", ".join(map(str, led[name])) or "none", detail=", ".join(arriving)),
            Cell(text=str(sum(len(keys[number]) for number in led[name]))),
            _share(load.get(name, 0), sum(load.values())),
        ]
        if shows_maps:
            cells.append(Cell(text=f"version {process.node.maps.version}"))
        rows.append(row(name, *cells))
    cached = [rule.key.decode(errors="replace") for rule in now.rules if isinstance(rule, Cached)]
    note = f"Every node answers reads of {', '.join(cached)} from its cache." if cached else ""
    return Table(title="Nodes", note=note, columns=tuple(columns), rows=tuple(rows))


def _led_by(node: ShardNode, shard_map: ShardMap) -> list[ShardId]:
    leading = {group for group, member in node.groups.items() if member.is_leader}
    return [number for number, shard in shard_map.shards.items() if shard.group in leading]
