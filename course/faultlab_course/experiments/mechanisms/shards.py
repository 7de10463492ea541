"""Where a sharded store keeps its keys: the ring or the ranges, the keys that have moved, and the load."""

from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import chain, groupby
from string import digits

from msgspec.structs import replace

from faultlab.systems.sharding.node import ShardNode
from faultlab.systems.sharding.placement.shard_map import DIRECTORY, Cached, GroupId, ShardId, ShardMap
from faultlab.systems.sharding.placement.space import SLOTS
from faultlab.systems.sharding.simulation.cluster import ShardsSimulation
from faultlab.systems.sharding.store.shard_store import ShardStore
from faultlab_course.mechanism import Arc, Cell, Panel, Ring, Table, make_row

_MAX_ROWS = 6
"""A ring shows more shards than this better than a table does."""
_MAX_NAMES = 4
_Keys = Mapping[ShardId, Sequence[bytes]]
_Requests = Mapping[ShardId, Counter[bytes]]


def build_shard_panels(
    simulation: ShardsSimulation,
    initial_map: ShardMap,
    current_map: ShardMap,
    *,
    requests: Mapping[bytes, int],
    load: Mapping[str, float] | None,
) -> tuple[Panel, ...]:
    """Returns the panels that show the current placement, compared with the initial one.

    `requests` counts the latest traffic by key. `load` is what the store has measured of each node; without
    it, a node's load is the requests for the shards that it leads.
    """
    keys = {shard: _get_shard_keys(simulation, current_map, shard) for shard in current_map.shards}
    shard_of = current_map.make_shard_finder()
    kind = simulation.config.partitioning.type
    shard_requests: dict[ShardId, Counter[bytes]] = {shard: Counter() for shard in current_map.shards}
    for key, count in requests.items():
        shard_requests[shard_of(key)][key] = count
    nodes = _build_nodes_table(simulation, current_map, keys, shard_requests, load)
    if kind == "consistentHash" or (kind == "hash" and len(current_map.shards) > _MAX_ROWS):
        return _build_ring(initial_map, current_map, list(chain.from_iterable(keys.values()))), nodes
    shards = _build_shards_table(simulation, current_map, keys, shard_requests)
    # With one shard on each node, the nodes' table would only repeat the shards'.
    is_one_each = len(current_map.shards) == len(initial_map.nodes) == len(current_map.nodes)
    return (shards,) if is_one_each and load is None and kind != "directory" else (shards, nodes)


def list_nodes_by_slot(shard_map: ShardMap) -> list[str]:
    """Returns the node that is to lead each slot."""
    return [shard_map.shards[shard].nodes[0] for shard in shard_map.list_slot_owners()]


def _get_shard_keys(simulation: ShardsSimulation, shard_map: ShardMap, shard: ShardId) -> list[bytes]:
    """Returns the keys in the shard's fullest copy, even if its node is down."""
    placed = shard_map.shards[shard]
    copies = []
    for process in filter(None, map(simulation.find_latest_process, placed.nodes)):
        member = process.node.groups.get(placed.group)
        if member is not None and isinstance(member.store, ShardStore):
            copies.append(member.store.list_keys_in(shard_map.ranges_of(shard), None))
    return max(copies, key=len, default=[])


def _build_ring(initial_map: ShardMap, current_map: ShardMap, keys: Sequence[bytes]) -> Ring:
    """Returns the hash ring with each arc's owner and the keys, and marks the arcs that have moved."""
    before, after = list_nodes_by_slot(initial_map), list_nodes_by_slot(current_map)
    arcs = []
    start = 0
    for (old, new), run in groupby(zip(before, after, strict=True)):
        end = start + len(list(run))
        arcs.append(Arc(start=start / SLOTS, end=end / SLOTS, owner=new, moved=old != new))
        start = end
    slots = sorted(map(current_map.space.slot, keys))
    note = "A key's hash is its place on the ring. The shards have fixed arcs, and move as a whole."
    nodes_before, nodes_after = len(set(before)), len(set(after))
    if nodes_before != nodes_after:
        by_modulo = sum(slot % nodes_before != slot % nodes_after for slot in slots)
        note += (
            f" With hash mod N, going from {nodes_before} to {nodes_after} nodes"
            f" would have moved {by_modulo} keys."
        )
    return Ring(
        title="The shards on the ring of hashes",
        note=note,
        owners=tuple(sorted({*before, *after})),
        arcs=tuple(arcs),
        keys=tuple(slot / SLOTS for slot in slots),
    )


def _build_shards_table(
    simulation: ShardsSimulation, current_map: ShardMap, keys: _Keys, requests: _Requests
) -> Table:
    """Returns a table with each shard's range, leader, keys and share of the latest requests."""
    total = sum(counts.total() for counts in requests.values())
    rows = []
    for number, shard in current_map.shards.items():
        share = _build_share_cell(requests[number].total(), total)
        for key, count in requests[number].most_common(1):
            if count > total / 2:
                share = replace(share, detail=f"mostly {key.decode(errors='replace')}", tone="warn")
        served = _build_leader_cell(simulation, shard.group, shard.nodes)
        rows.append(
            make_row(
                f"shard {number}",
                _build_range_cell(current_map, number),
                served,
                _summarize_keys(keys[number]),
                share,
            )
        )
    if simulation.config.partitioning.type == "directory":
        directory_leader = _build_leader_cell(
            simulation, DIRECTORY, simulation.options.names[: simulation.options.directory]
        )
        rows.append(make_row("directory", "the map", directory_leader, "", ""))
    return Table(
        title="Shards",
        columns=("shard", "owns", "leader", "keys by prefix", "latest requests"),
        rows=tuple(rows),
    )


def _build_range_cell(shard_map: ShardMap, shard: ShardId) -> Cell:
    """Returns a cell with the range of keys or hashes that a shard owns, or its number of ranges."""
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


def _build_leader_cell(simulation: ShardsSimulation, group: GroupId, nodes: Sequence[str]) -> Cell:
    """Returns a cell with the running leaders of a Raft group, and how many of its copies are up."""
    running = [process for process in simulation.list_processes() if process.machine.name in nodes]
    leaders = [
        process.machine.name
        for process in running
        if group in process.node.groups and process.node.groups[group].is_leader
    ]
    copies = f"{len(running)} of {len(nodes)} copies up" if len(nodes) > 1 else ""
    if leaders:
        return Cell(text=", ".join(leaders), detail=copies)
    return Cell(text="none", detail=copies or ("" if running else f"{nodes[0]} is down"), tone="bad")


def _summarize_keys(keys: Sequence[bytes]) -> str:
    """Counts keys by their names without the numbers: `3 “jan”, 9 “may”`."""
    names = Counter(key.decode(errors="replace").rstrip(digits) for key in sorted(keys))
    counts = [f"{count} “{name}”" for name, count in names.items()]
    if len(counts) > _MAX_NAMES:
        counts[_MAX_NAMES:] = ["…"]
    return ", ".join(counts) or "none"


def _build_share_cell(amount: float, total: float) -> Cell:
    """Returns a cell with `amount` as a percentage of `total`, or an empty cell if the total is 0."""
    return Cell(text=f"{amount / total:.0%}", share=round(amount / total, 2)) if total else Cell()


def _build_nodes_table(
    simulation: ShardsSimulation,
    current_map: ShardMap,
    keys: _Keys,
    requests: _Requests,
    load: Mapping[str, float] | None,
) -> Table:
    """Returns a table of each node's shards, keys and load. Without `load`, it counts the requests."""
    led = {
        process.machine.name: _get_led_shards(process.node, current_map)
        for process in simulation.list_processes()
    }
    load_heading = "latest requests" if load is None else "load"
    if load is None:
        totals = {number: counts.total() for number, counts in requests.items()}
        load = {name: sum(map(totals.__getitem__, shards)) for name, shards in led.items()}
    columns = ["node", "leads the shards", "their keys", load_heading]
    shows_maps = simulation.config.partitioning.type == "directory"
    if shows_maps:
        columns.append("its copy of the map")
    rows = []
    for name in filter(simulation.find_latest_process, simulation.machines):
        process = simulation.machines[name].process
        if process is None:
            rows.append(make_row(name, Cell(text="down", tone="bad"), *[""] * (len(columns) - 2)))
            continue
        arriving = [f"{move.source} is on its way here" for move in current_map.moves if name in move.nodes]
        cells = [
            Cell(text=", ".join(map(str, led[name])) or "none", detail=", ".join(arriving)),
            Cell(text=str(sum(len(keys[number]) for number in led[name]))),
            _build_share_cell(load.get(name, 0), sum(load.values())),
        ]
        if shows_maps:
            cells.append(Cell(text=f"version {process.node.maps.version}"))
        rows.append(make_row(name, *cells))
    cached = [rule.key.decode(errors="replace") for rule in current_map.rules if isinstance(rule, Cached)]
    note = f"Every node answers reads of {', '.join(cached)} from its cache." if cached else ""
    return Table(title="Nodes", note=note, columns=tuple(columns), rows=tuple(rows))


def _get_led_shards(node: ShardNode, shard_map: ShardMap) -> list[ShardId]:
    """Returns the shards of the map whose Raft groups the node leads."""
    leading = {group for group, member in node.groups.items() if member.is_leader}
    return [number for number, shard in shard_map.shards.items() if shard.group in leading]
