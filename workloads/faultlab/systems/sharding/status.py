"""Builds a node's status and, on the directory's leader, the store's."""

from msgspec.structs import replace

from faultlab import __version__
from faultlab.contract.sharding import MoveStatus, NodeStatus, ShardsStatus, ShardStatus

from .availability import why_unavailable
from .directory.loads import Loads
from .node import ShardNode
from .placement.shard_map import DIRECTORY, ShardId, ShardMap


def not_ready(node: ShardNode) -> str | None:
    """Why a node cannot serve; None when it can."""
    if (waiting := node.rejoin.waiting_for()) is not None:
        return waiting
    if node.maps.current is None:
        return why_unavailable(node.maps, None)
    leaderless = [member.group for member in node.groups.values() if member.shard and member.leader is None]
    if leaderless:
        count = f" ({len(leaderless)} shards have no leader)" if len(leaderless) > 1 else ""
        return why_unavailable(node.maps, leaderless[0]) + count
    return None


def status_of(node: ShardNode, cluster: str, name: str, started_at: str) -> ShardsStatus:
    """The document of `/status`."""
    directory, current = node.groups.get(DIRECTORY), node.maps.current
    core = None if directory is None else directory.node.core
    leader = node.router.leader_of(DIRECTORY)
    reason = not_ready(node)
    shown = ShardsStatus(
        system="shards",
        member=name,
        version=__version__,
        role=None if core is None else core.role,
        term=None if core is None else core.term,
        leader=leader,
        ready=reason is None,
        not_ready_reason=reason,
        rejoining=node.rejoin.waiting_for() is not None,
        started_at=started_at,
        cluster=cluster,
        map_version=node.maps.version,
        applied={str(member.group): member.store.applied_index for member in node.groups.values()},
    )
    if current is None:
        return shown
    now_s = node.now_s()
    return replace(
        shown,
        shards=_shards(current, node.loads, now_s),
        nodes=_nodes(current, node.loads, now_s),
        moves=tuple(
            MoveStatus(move.id, move.kind, move.source, move.target, move.nodes, move.reason)
            for move in current.moves
        ),
        max_to_mean=node.loads.max_to_mean(now_s),
        hot_keys=node.loads.hot_keys(now_s),
        decisions=tuple(node.rebalancer.decisions),
    )


def _shards(current: ShardMap, loads: Loads, now_s: float) -> tuple[ShardStatus, ...]:
    rates, keys, leaders = loads.by_shard(now_s), loads.keys(now_s), loads.leaders(now_s)
    costs = loads.costs(now_s)
    return tuple(
        ShardStatus(
            shard,
            where.nodes,
            leaders.get(shard),
            places_in_words(current, shard),
            round(rates.get(shard, 0.0), 1),
            keys.get(shard, 0),
            *(round(cost, 3) for cost in costs.get(shard, (0.0, 0.0))),
        )
        for shard, where in sorted(current.shards.items())
    )


def _nodes(current: ShardMap, loads: Loads, now_s: float) -> tuple[NodeStatus, ...]:
    samples = {sample.node: sample for sample in loads.samples(now_s)}
    return tuple(
        NodeStatus(
            name,
            sum(leader == name for leader in loads.leaders(now_s).values()),
            sum(name in where.nodes for where in current.shards.values()),
            round(samples[name].served, 1) if name in samples else 0.0,
            round(samples[name].refused, 1) if name in samples else 0.0,
            node.capacity,
            node.leaving,
        )
        for name, node in current.nodes.items()
    )


def places_in_words(current: ShardMap, shard: ShardId) -> str:
    """`slots 0-1023`, or `keys from b to f`."""
    places = current.places_of(shard)
    if current.space.kind == "keys":
        return ", ".join(
            f"{start.decode('utf-8', 'replace') or 'the first'} to"
            f" {'the last' if end is None else 'before ' + end.decode('utf-8', 'replace')}"
            for start, end in places
        )
    ends = [
        (int.from_bytes(start), (1 << 14 if end is None else int.from_bytes(end)) - 1)
        for start, end in places
    ]
    shown = ", ".join(f"{first}-{last}" for first, last in ends[:4])
    return f"slots {shown}" + (f" and {len(ends) - 4} more" if len(ends) > 4 else "")
