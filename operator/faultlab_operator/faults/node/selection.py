"""Resolves a NodeFault's aim to nodes, and finds the pods on them."""

import random
from typing import TYPE_CHECKING, Final

from faultlab_kube.objects import format_labels, get_labels, has_ended
from faultlab_operator.common.containers import list_container_statuses
from faultlab_operator.core.cache import Object
from faultlab_operator.core.nodes import ZONE_LABEL, is_not_ready
from faultlab_operator.errors import KubeError
from faultlab_operator.faults.contract import Members, Scope
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.node.consent import check_consent
from faultlab_operator.faults.node.resource import MAX_NODES, MAX_PODS, HitNode, HitPod, NodeFault
from faultlab_operator.faults.resource import Side
from faultlab_operator.faults.roles import check_member_limit, members_of

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents
    from faultlab_operator.services import Services

OBSTACLES: Final = frozenset({"AlreadyHit", "NoPod", "NodeNotReady"})


def choose(fault: NodeFault, scope: Scope, others: tuple[NodeFault, ...]) -> None:
    """Writes the nodes, and the selected members on them, into the status. Raises Refusal and NotYet."""
    names = _choose_nodes(fault, scope)
    if len(names) > MAX_NODES:
        raise Refusal(
            "TooManyAffected",
            f"{len(names)} nodes match, and a fault takes {MAX_NODES} at most: choose fewer with mode",
        )
    for name in names:
        for other in others:
            if name not in other.status.node_names:
                continue
            if other.status.healed_at:
                raise NotYet("HealNotProven", f"it is not proven yet that {other.metadata.name} has healed")
            # Neither could prove its own effect or its own heal.
            raise Refusal(
                "AlreadyHit",
                f"{other.metadata.namespace}/{other.metadata.name} already affects node {name} until "
                f"{other.status.heals_at or 'it ends'}",
            )
        if is_not_ready(scope.nodes[name]):
            raise Refusal("NodeNotReady", f"node {name} is NotReady already, so no effect could be proven")
    status = fault.status
    status.nodes = [HitNode(name=name, zone=get_labels(scope.nodes[name]).get(ZONE_LABEL)) for name in names]
    status.targets = [name for name in scope.members if name in scope.pods and scope.pods[name].node in names]
    check_member_limit(fault.spec, len(status.targets))


def _choose_nodes(fault: NodeFault, scope: Scope) -> list[str]:
    """Returns the nodes that the spec aims at, narrowed by `sharedWith` and `mode`, and then widened by
    `topologyKey`.
    """
    spec = fault.spec
    rng = random.Random(fault.status.seed)
    labels = {name: get_labels(node) for name, node in scope.nodes.items()}
    if spec.target is not None:
        names = _find_nodes_of(spec.target, scope, rng)
    elif spec.node_labels is not None:
        names = {name for name in labels if spec.node_labels.items() <= labels[name].items()}
        if not names:
            raise Refusal(
                "NothingSelected",
                f"no node has the labels {format_labels(spec.node_labels)}: see `kubectl get nodes "
                "--show-labels`",
            )
    else:
        names = set(spec.nodes or ())
    if unknown := sorted(names - labels.keys()):
        raise Refusal("NothingSelected", f"there is no node {unknown[0]}: see `kubectl get nodes`")
    if spec.shared_with is not None:
        names &= _find_nodes_of(spec.shared_with, scope, rng)
        if not names:
            raise Refusal(
                "NothingSelected",
                "none of these nodes runs a member of sharedWith: see `kubectl get pods -o wide`",
            )
    chosen = members_of(spec.aim(None), Members(tuple(sorted(names)), None), rng) or sorted(names)
    key = spec.topology_key
    if key is None:
        return chosen
    if unlabelled := [name for name in chosen if key not in labels[name]]:
        raise Refusal(
            "NothingSelected", f"node {unlabelled[0]} has no label {key}: label it, or leave topologyKey out"
        )
    values = {labels[name][key] for name in chosen}
    return [name for name in labels if labels[name].get(key) in values]


def _find_nodes_of(side: Side, scope: Scope, rng: random.Random) -> set[str]:
    """Returns the nodes of the side's members. Raises NotYet while one of them has no running pod."""
    members = members_of(side, scope.roster, rng)
    if missing := [name for name in members if name not in scope.pods]:
        raise NotYet("NoPod", f"{missing[0]} is not running, so its node is not known")
    return {scope.pods[name].node for name in members}


async def find_pods(services: "Services", _agents: "Agents", fault: NodeFault, _scope: Scope) -> None:
    """Adds the pods on the chosen nodes to the status, and checks that all of them may be hit.

    The cache lacks other people's pods, so this asks the API server. It is repeated during the fault, because
    the scheduler still uses a node until it is NotReady. Raises Refusal and NotYet.
    """
    status = fault.status
    found = {pod.uid: pod for pod in status.pods}
    for node in status.node_names:
        try:
            pods = await services.kube.list("Pod", fields=f"spec.nodeName={node}")
        except KubeError as error:
            raise NotYet("NodeCannot", f"the pods of node {node} cannot be read: {error}") from error
        for pod in pods:
            metadata = pod["metadata"]
            is_member = metadata["name"] in status.targets and metadata["namespace"] == fault.target_namespace
            if is_member or not (has_ended(pod) or is_system_pod(pod)):
                found.setdefault(metadata["uid"], _describe_pod(fault, pod))
    if len(found) > MAX_PODS:
        raise Refusal(
            "TooManyAffected",
            f"the nodes have {len(found)} pods, and a fault takes {MAX_PODS} at most: choose fewer nodes",
        )
    status.pods = list(found.values())
    check_consent(services, fault)


def is_system_pod(pod: Object) -> bool:
    """Returns whether the pod belongs to the node or the cluster rather than to a workload: a DaemonSet's
    pod, a static pod, or one with a system priority. It needs no consent, and is neither killed nor evicted.
    """
    owners = {owner["kind"] for owner in pod["metadata"].get("ownerReferences") or ()}
    priority = pod["spec"].get("priorityClassName") or ""
    return bool(owners & {"DaemonSet", "Node"}) or priority.startswith("system-")


def _describe_pod(fault: NodeFault, pod: Object) -> HitPod:
    """Returns the pod's entry in the status."""
    metadata = pod["metadata"]
    ids = [found["containerID"] for found in list_container_statuses(pod) if found.get("containerID")]
    return HitPod(
        namespace=metadata["namespace"],
        name=metadata["name"],
        uid=metadata["uid"],
        node=pod["spec"]["nodeName"],
        containers=ids[:32] if fault.spec.action == "powerOff" else [],
    )
