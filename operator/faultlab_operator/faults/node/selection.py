"""Resolves a NodeFault's aim to nodes, and finds the pods on them.

After the choice only the status counts, because Kubernetes deletes the pods of a node that stays NotReady. A
node has one NodeFault at a time: of two, neither could prove its own effect or its own heal.
"""

import asyncio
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
from faultlab_operator.faults.node.cut import choose_probes
from faultlab_operator.faults.node.resource import (
    MAX_CONTAINERS,
    MAX_NODES,
    MAX_PODS,
    HitNode,
    HitPod,
    NodeFault,
)
from faultlab_operator.faults.pods import get_addresses
from faultlab_operator.faults.resource import Side
from faultlab_operator.faults.roles import check_member_limit, members_of

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents
    from faultlab_operator.services import Services

OBSTACLES: Final = frozenset({"AlreadyHit", "NoPod", "NodeNotReady", "ProbesBlocked"})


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


async def find_pods(services: Services, _agents: Agents, fault: NodeFault, scope: Scope) -> None:
    """Adds the pods on the chosen nodes to the status, checks that all may be hit, and chooses the probes.

    The cache lacks other people's pods, so this asks the API server. It is repeated during the fault, because
    the scheduler still uses a node until it is NotReady. Raises Refusal and NotYet.
    """
    status = fault.status
    found = {pod.uid: pod for pod in status.pods}
    for node in status.nodes:
        addresses = set(node.pod_addresses)
        for pod in await _list_pods(services, node.name):
            if not pod["spec"].get("hostNetwork"):
                addresses.update(get_addresses(pod))
            metadata = pod["metadata"]
            is_member = metadata["name"] in status.targets and metadata["namespace"] == fault.target_namespace
            if is_system_pod(pod) and not is_member:
                continue
            hit = HitPod(
                namespace=metadata["namespace"], name=metadata["name"], uid=metadata["uid"], node=node.name
            )
            hit = found.setdefault(hit.uid, hit)
            if fault.spec.action != "isolate":
                ids = filter(
                    None, (container.get("containerID") for container in list_container_statuses(pod))
                )
                hit.containers = list(dict.fromkeys([*hit.containers, *ids]))[-MAX_CONTAINERS:]
        node.pod_addresses = sorted(addresses)[:MAX_PODS]
    if len(found) > MAX_PODS:
        raise Refusal(
            "TooManyAffected",
            f"the nodes have {len(found)} pods, and a fault takes {MAX_PODS} at most: choose fewer nodes",
        )
    status.pods = list(found.values())
    check_consent(services, fault)
    if fault.spec.action != "drain" and not status.injected_at:
        await asyncio.gather(*(choose_probes(node, scope) for node in status.nodes))


async def _list_pods(services: Services, node: str) -> list[Object]:
    """Returns the node's pods that have not ended, of all namespaces. Raises NotYet."""
    try:
        pods = await services.kube.list("Pod", fields=f"spec.nodeName={node}")
    except KubeError as error:
        raise NotYet("NodeCannot", f"the pods of node {node} cannot be read: {error}") from error
    return [pod for pod in pods if not has_ended(pod)]


def is_system_pod(pod: Object) -> bool:
    """Returns whether the pod belongs to the node or the cluster rather than to a workload: a DaemonSet's
    pod, a static pod, or one with a system priority. It needs no consent, and is neither killed nor evicted.
    """
    owners = {owner["kind"] for owner in pod["metadata"].get("ownerReferences") or ()}
    priority = pod["spec"].get("priorityClassName") or ""
    return bool(owners & {"DaemonSet", "Node"}) or priority.startswith("system-")
