"""Builds a ShardedStore's status from what was observed. Pure."""

from collections.abc import Iterable, Mapping, Sequence
from datetime import datetime
from math import floor, log10
from typing import Any, Final

from faultlab.contract.run import MemberView
from faultlab.contract.sharding import ShardsStatus
from faultlab.text import join_names, pluralize
from faultlab_operator.children.availability import Needs, require_majority
from faultlab_operator.children.scheduling import INVALID_POD
from faultlab_operator.children.status_types import OVERLOADED, ConditionValue
from faultlab_operator.kube.conditions import set_condition
from faultlab_operator.resources.system import LocatedMember
from faultlab_operator.systems.raft.rollout import describe_pod_error
from faultlab_operator.systems.sharding.children import build_store_selector
from faultlab_operator.systems.sharding.resource import (
    MAX_DECISIONS,
    MAX_HOT_KEYS,
    MAX_KEY_LENGTH,
    MAX_LISTED,
    Decision,
    HotKey,
    MoveStatus,
    NodeStatus,
    RuleInForce,
    ShardedStore,
    ShardedStoreStatus,
    ShardStatus,
)
from faultlab_operator.systems.sharding.settings import get_ordinal, list_node_names

SETTLED: Final = "Settled"
"""The condition that says whether the store matches its spec."""
MAX_TEXT_LENGTH: Final = 1024


def build_store_status(
    store: ShardedStore,
    views: Mapping[str, MemberView],
    leader: ShardsStatus | None,
    settled: ConditionValue,
    pods: Sequence[Mapping[str, Any]],
    wanted_pods: int,
    now: datetime,
) -> ShardedStoreStatus:
    """Returns the store's whole status.

    `leader` is the status of the node that leads the directory. While there is none, the last known map is
    kept.
    """
    before = store.status
    metadata = store.metadata
    desired_nodes = list_node_names(metadata.name, store.spec.nodes)
    serving = _compute_serving_condition(desired_nodes, views, leader, pods)
    nodes = _build_node_entries(list_node_names(metadata.name, wanted_pods), views, leader, before.nodes)
    is_decided_by_spec = settled[1] == INVALID_POD or (serving[0] and not settled[0])
    conditions = before.conditions
    for kind, condition in (
        ("Ready", settled if is_decided_by_spec else serving),
        (SETTLED, settled),
        (OVERLOADED, _compute_overloaded_condition(leader)),
    ):
        conditions = set_condition(conditions, kind, *condition, generation=metadata.generation, now=now)
    ready = sum(_is_ready(views, name) for name in desired_nodes)
    status = before.model_copy(
        update={
            "observed_generation": metadata.generation,
            "conditions": conditions,
            "replicas": wanted_pods,
            "selector": ",".join(
                f"{key}={value}" for key, value in sorted(build_store_selector(store).items())
            ),
            "ready_nodes": f"{ready}/{len(desired_nodes)}",
            "leader": None if leader is None else leader.member,
            "nodes": nodes,
            "members": [LocatedMember(name=node.name) for node in nodes],
        }
    )
    return status if leader is None else status.model_copy(update=_extract_map_fields(leader))


def describe_needs(status: ShardedStoreStatus) -> Needs:
    """Returns what the store needs to serve every key: a majority of the directory, and of each shard."""
    quorums = [require_majority("copies of the directory", status.directory)]
    quorums += [require_majority(f"copies of shard {shard.id}", shard.nodes) for shard in status.shards]
    serving = {node.name for node in status.nodes if node.ready}
    obstacle = None if status.leader else (False, "NoLeader", "no node leads the directory")
    return Needs(quorums, serving, obstacle)


def round_rate(rate: float) -> float:
    """Rounds to two digits; a rate below 0.5 per second becomes zero."""
    return 0.0 if rate < 0.5 else round(rate, 1 - floor(log10(rate)))


def _compute_serving_condition(
    desired_nodes: Sequence[str],
    views: Mapping[str, MemberView],
    leader: ShardsStatus | None,
    pods: Sequence[Mapping[str, Any]],
) -> ConditionValue:
    """Returns a condition that is true if all desired nodes are ready and the directory has a leader."""
    not_ready = [name for name in desired_nodes if not _is_ready(views, name)]
    if not_ready:
        pod_errors = {pod["metadata"]["name"]: describe_pod_error(pod) for pod in pods}
        message = f"{join_names(not_ready, limit=3)} {pluralize(len(not_ready), 'is', 'are')} not ready"
        # One cause is enough. A pod that cannot start comes first, since the others may only wait for it.
        causes = [(name, pod_errors.get(name)) for name in not_ready]
        causes += [(name, _get_not_ready_reason(views, name)) for name in not_ready]
        for name, cause in causes:
            if cause:
                message += f": {cause}" if len(not_ready) == 1 else f" ({name}: {cause})"
                break
        return False, "NodesNotReady", message
    if leader is None:
        return False, "NoLeader", "all nodes are ready, but none leads the directory"
    return True, "AllNodesReady", f"{len(desired_nodes)} of {len(desired_nodes)} nodes are ready"


def _compute_overloaded_condition(leader: ShardsStatus | None) -> tuple[bool | None, str, str]:
    """Returns a condition that is true if a node refuses at least one operation a second.

    It is false only if every node's load is known.
    """
    if leader is None or not leader.nodes:
        return None, "LoadUnknown", "no leader of the directory reports the nodes' loads"
    nodes = sorted(leader.nodes, key=lambda node: get_ordinal(node.name))
    overloaded = [node.name for node in nodes if round_rate(node.refused_per_second) >= 1]
    if not overloaded:
        if silent := [node.name for node in nodes if node.silent]:
            return None, "LoadUnknown", f"there is no load report from {join_names(silent, limit=3)}"
        return False, "WithinCapacity", "every node is within its capacity"
    verb = pluralize(len(overloaded), "refuses", "refuse")
    return (
        True,
        "CapacityExceeded",
        f"{join_names(overloaded, limit=3)} {verb} operations for lack of capacity",
    )


def _get_not_ready_reason(views: Mapping[str, MemberView], name: str) -> str | None:
    """Returns the reason that a node itself gives for not being ready, or None."""
    view = views.get(name)
    if view is None or not view.reachable or not isinstance(view.status, ShardsStatus):
        return None
    return view.status.not_ready_reason


def _is_ready(views: Mapping[str, MemberView], name: str) -> bool:
    """Returns whether the named node is reachable and reports that it is ready."""
    view = views.get(name)
    return view is not None and view.reachable and view.status is not None and view.status.ready


def _build_node_entries(
    pods: Iterable[str],
    views: Mapping[str, MemberView],
    leader: ShardsStatus | None,
    before: Sequence[NodeStatus],
) -> list[NodeStatus]:
    """Lists the nodes that have a pod or are in the map. Without a leader, their last known state is kept."""
    known = {node.name: node for node in before}
    if leader is not None:
        known = {
            node.name: NodeStatus(
                name=node.name,
                reachable=False,
                leads=node.leads,
                holds=node.holds,
                operations_per_second=round_rate(node.operations_per_second),
                refused_per_second=round_rate(node.refused_per_second),
                capacity=node.capacity,
                leaving=node.leaving or None,
            )
            for node in leader.nodes
        }
    names = sorted({*pods, *known}, key=get_ordinal)
    return [
        known.get(name, NodeStatus(name=name, reachable=False)).model_copy(
            update={"reachable": name in views and views[name].reachable, "ready": _is_ready(views, name)}
        )
        for name in names
    ]


def _extract_map_fields(leader: ShardsStatus) -> dict[str, object]:
    """Returns the status fields for the shard map, as the directory's leader reports it.

    They include shards, moves, hot keys, decisions and rules, with long lists and texts truncated.
    """
    return {
        "term": leader.term,
        "map_version": leader.map_version,
        "max_to_mean": None if leader.max_to_mean is None else round(leader.max_to_mean, 2),
        "shard_count": len(leader.shards),
        "move_count": len(leader.moves),
        "shards": [
            ShardStatus(
                id=shard.id,
                leader=shard.leader,
                nodes=list(shard.nodes),
                places=shard.places[:MAX_TEXT_LENGTH],
                operations_per_second=round_rate(shard.operations_per_second),
            )
            for shard in leader.shards[:MAX_LISTED]
        ],
        "moves": [
            MoveStatus(
                id=move.id,
                kind=move.kind,
                source=move.source,
                target=move.target,
                nodes=list(move.nodes),
                reason=move.reason[:MAX_TEXT_LENGTH],
            )
            for move in leader.moves[:MAX_LISTED]
        ],
        "hot_keys": [
            HotKey(key=hot.key[:MAX_KEY_LENGTH], share=round(hot.share, 2))
            for hot in leader.hot_keys[:MAX_HOT_KEYS]
        ],
        "decisions": [
            Decision(
                at=decision.at, cure=decision.cure, what=decision.what[:MAX_TEXT_LENGTH], acted=decision.acted
            )
            for decision in leader.decisions[-MAX_DECISIONS:]
        ],
        "rules_in_force": [
            RuleInForce(
                cure=rule.cure,
                key=None if rule.key is None else rule.key[:MAX_KEY_LENGTH],
                shard=rule.shard,
                what=rule.what[:MAX_TEXT_LENGTH],
                undone=rule.undone,
                not_before=rule.not_before,
                forbidden_by=list(rule.forbidden_by) or None,
            )
            for rule in leader.rules[:MAX_LISTED]
        ],
    }
