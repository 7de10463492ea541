"""Builds a node's status and, on the directory's leader, the store's."""

from msgspec.structs import replace

from faultlab import __version__
from faultlab.contract.sharding import MoveStatus, NodeStatus, RuleStatus, ShardsStatus, ShardStatus
from faultlab.text import join_names

from .availability import explain_unavailable
from .directory.loads import LoadSamples
from .directory.rebalancer import Rebalancer
from .mitigator.policy import find_objections, list_rules_in_force
from .mitigator.reverter import MIN_IDLE_S
from .node import ShardNode
from .placement.shard_map import DIRECTORY, ShardId, ShardMap


def explain_not_ready(node: ShardNode) -> str | None:
    """Returns why the node cannot serve, or None if it can."""
    if (waiting := node.rejoin.explain_waiting()) is not None:
        return waiting
    if node.maps.current is None:
        return explain_unavailable(node.maps, None)
    leaderless = [member.group for member in node.groups.values() if member.shard and member.leader is None]
    if not leaderless:
        return None
    reason = f"it knows no leader for {len(leaderless)} of its shards"
    unreachable: set[str] = set()
    for group in leaderless:
        unreachable.update(node.maps.list_unreachable(group))
    if unreachable:
        reason += f", and cannot reach {join_names(sorted(unreachable), limit=3)}"
    return reason


def build_status(node: ShardNode, cluster: str, name: str, started_at: str) -> ShardsStatus:
    """Returns the document served at `/status`: the node's readiness and its role in the directory.

    Once the node has a shard map, adds the shards, nodes, moves, hot keys and rules.
    """
    directory = node.groups.get(DIRECTORY)
    current = node.maps.current
    core = None if directory is None else directory.node.core
    leader = node.router.leader_of(DIRECTORY)
    reason = explain_not_ready(node)
    status = ShardsStatus(
        system="shards",
        member=name,
        version=__version__,
        role=None if core is None else core.role,
        term=None if core is None else core.term,
        leader=leader,
        ready=reason is None,
        not_ready_reason=reason,
        rejoining=node.rejoin.explain_waiting() is not None,
        accepts_locations=True,
        started_at=started_at,
        cluster=cluster,
        map_version=node.maps.version,
        applied={str(member.group): member.store.applied_index for member in node.groups.values()},
    )
    if current is None:
        return status
    now_s = node.now_s()
    if node.has_ring and leader == name:
        status.shows["picture"] = {"ring": _build_ring(current, node.loads.get_leaders(now_s))}
    return replace(
        status,
        shards=_build_shard_statuses(current, node.loads, now_s),
        nodes=_build_node_statuses(current, node.loads, now_s),
        moves=tuple(
            MoveStatus(move.id, move.kind, move.source, move.target, move.nodes, move.reason)
            for move in current.moves
        ),
        max_to_mean=node.loads.max_to_mean(now_s),
        hot_keys=node.loads.find_hot_keys(now_s),
        mitigator=current.mitigation.mode,
        decisions=tuple(node.rebalancer.decisions),
        rules=_build_rule_statuses(current, node.rebalancer),
    )


def _build_ring(current: ShardMap, leaders: dict[ShardId, str]) -> dict[str, list[tuple[str, str | None]]]:
    """Returns the ranges in hex that each node leads, or has the only copy of."""
    ring: dict[str, list[tuple[str, str | None]]] = {}
    for shard, placement in current.shards.items():
        if owner := placement.nodes[0] if len(placement.nodes) == 1 else leaders.get(shard):
            ranges = [(start.hex(), end.hex() if end else None) for start, end in current.ranges_of(shard)]
            ring.setdefault(owner, []).extend(ranges)
    return ring


def _build_rule_statuses(current: ShardMap, rebalancer: Rebalancer) -> tuple[RuleStatus, ...]:
    """Returns the rules in force, and when each may be undone. Nothing in them varies with the load."""
    statuses: list[RuleStatus] = []
    for rule in list_rules_in_force(current):
        objections = find_objections(current.mitigation, rule.mitigation, rule.key)
        not_before = None
        if rule.is_permanent:
            undone = "never, because it decides where the keys are stored"
        elif objections or rule.undo is None:
            undone = "now"
        else:
            undone = f"once it has been unnecessary for {MIN_IDLE_S:.0f} s, and no node is hot"
            not_before = rebalancer.get_earliest_revert(rule.undo)
        key = None if rule.key is None else rule.key.decode("utf-8", "replace")
        statuses.append(
            RuleStatus(rule.mitigation, rule.description, undone, key, rule.shard, not_before, (*objections,))
        )
    return tuple(statuses)


def _build_shard_statuses(current: ShardMap, loads: LoadSamples, now_s: float) -> tuple[ShardStatus, ...]:
    """Returns each shard's nodes, leader, ranges, load, key count and costs, in order of shard id."""
    rates = loads.get_shard_rates(now_s)
    keys = loads.get_key_counts(now_s)
    leaders = loads.get_leaders(now_s)
    costs = loads.get_shard_costs(now_s)
    statuses: list[ShardStatus] = []
    for shard, placement in sorted(current.shards.items()):
        data_bytes, cpu = costs.get(shard, (0.0, 0.0))
        statuses.append(
            ShardStatus(
                shard,
                placement.nodes,
                leaders.get(shard),
                describe_ranges(current, shard),
                round(rates.get(shard, 0.0), 1),
                keys.get(shard, 0),
                round(data_bytes, 3),
                round(cpu, 3),
            )
        )
    return tuple(statuses)


def _build_node_statuses(current: ShardMap, loads: LoadSamples, now_s: float) -> tuple[NodeStatus, ...]:
    """Returns each node's shard counts, served and refused rates, capacity, and whether it is leaving."""
    leaders = loads.get_leaders(now_s)
    statuses: list[NodeStatus] = []
    for name, node in current.nodes.items():
        shards_led = sum(leader == name for leader in leaders.values())
        shards_stored = sum(name in placement.nodes for placement in current.shards.values())
        rates = loads.get_last_second(name, now_s)
        served, refused = (round(rate, 1) for rate in rates or (0.0, 0.0))
        silent = rates is None
        statuses.append(
            NodeStatus(name, shards_led, shards_stored, served, refused, node.capacity, node.leaving, silent)
        )
    return tuple(statuses)


def describe_ranges(current: ShardMap, shard: ShardId) -> str:
    """Describes the ranges that a shard owns, such as `slots 0-1023` or `b to before f`."""
    ranges = current.ranges_of(shard)
    if current.space.kind == "keys":
        return ", ".join(
            f"{start.decode('utf-8', 'replace') or 'the first'} to"
            f" {'the last' if end is None else 'before ' + end.decode('utf-8', 'replace')}"
            for start, end in ranges
        )
    slot_ranges = [
        (int.from_bytes(start), (1 << 14 if end is None else int.from_bytes(end)) - 1)
        for start, end in ranges
    ]
    text = ", ".join(f"{first}-{last}" for first, last in slot_ranges[:4])
    return f"slots {text}" + (f" and {len(slot_ranges) - 4} more" if len(slot_ranges) > 4 else "")
