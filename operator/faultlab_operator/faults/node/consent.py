"""Decides which nodes a fault may hit. A node carries other people's pods, and what heals and judges."""

from typing import TYPE_CHECKING, Final

from faultlab.contract.labels import CHAOS, SCENARIO, SYSTEM_KIND, SYSTEM_NAME
from faultlab_kube.objects import get_labels
from faultlab_operator.common.load_pods import is_worker_pod_name
from faultlab_operator.core.cache import Cache, Object
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.node.resource import HitPod, NodeFault
from faultlab_operator.faults.scope import check_namespace
from faultlab_operator.systems import SYSTEMS

if TYPE_CHECKING:
    from faultlab_operator.services import Services

OBSTACLES: Final = frozenset({"NodeFaultsOff", "NodeNotEnabled", "CarriesLoad"})
_CONTROL_PLANE_LABELS: Final = {"node-role.kubernetes.io/control-plane", "node-role.kubernetes.io/master"}


def check_installation(services: Services) -> None:
    """Raises Refusal unless this installation may fault nodes at all."""
    if len(services.cache.keys("Node")) == 1:
        raise Refusal(
            "OnlyNode",
            "there is only one node, and the lab itself runs on it: use a cluster of several nodes, such as "
            "that of `make kind-up`",
        )
    if not services.settings.node_faults:
        raise Refusal(
            "NodeFaultsOff",
            "faults on nodes are off: to allow them, upgrade the chart with nodeFaults.enabled=true",
        )
    if services.settings.watch_namespaces:
        raise Refusal(
            "NodeFaultsOff",
            "the operator serves only some namespaces, so it cannot see whose pods a node carries: upgrade "
            "the chart without operator.watchNamespaces",
        )


def check_consent(services: Services, fault: NodeFault) -> None:
    """Raises Refusal unless the fault is allowed, with the nodes and pods that its status has so far."""
    cache = services.cache
    check_installation(services)
    check_namespace(fault.metadata.namespace, cache)
    for name in fault.status.node_names:
        _check_node(name, services)
    for pod in fault.status.pods:
        _check_pod(pod, fault, cache)


def _check_node(name: str, services: Services) -> None:
    """Raises Refusal for a control plane, for the operator's node, and for a node without consent."""
    labels = get_labels(services.cache.get("Node", "", name) or {})
    if _CONTROL_PLANE_LABELS & labels.keys():
        raise Refusal(
            "Protected", f"node {name} is a control plane, which no fault may affect: aim at a worker"
        )
    if name == services.settings.node_name:
        raise Refusal(
            "Protected",
            f"node {name} runs the operator, which has to prove the fault and its heal: aim at another node, "
            "or move the operator with the chart's value operator.nodeSelector",
        )
    if labels.get(CHAOS) != "enabled":
        raise Refusal(
            "NodeNotEnabled",
            f"faults are not allowed on node {name}: to allow them, "
            f"`kubectl label node {name} {CHAOS}=enabled`",
        )


def _check_pod(pod: HitPod, fault: NodeFault, cache: Cache) -> None:
    """Raises Refusal for a pod whose namespace allows no faults, or that holds a run's history."""
    runs = f"node {pod.node} runs pod {pod.namespace}/{pod.name}"
    try:
        check_namespace(pod.namespace, cache)
    except Refusal as error:
        raise Refusal(error.reason, f"{runs}, and {error}, or move the pod to another node") from error
    cached = cache.get("Pod", pod.namespace, pod.name)
    if cached is not None and cached["metadata"]["uid"] == pod.uid and _holds_history(cached, fault, cache):
        raise Refusal(
            "CarriesLoad",
            f"{runs}, with which a run would lose its history: aim at another node, or keep that pod off the "
            "node with a nodeSelector",
        )


def _holds_history(pod: Object, fault: NodeFault, cache: Cache) -> bool:
    """Returns whether the pod is a run's load, or a member that stands in for one.

    A worker pod is not: its master collects its history while it runs.
    """
    metadata = pod["metadata"]
    for owner in metadata.get("ownerReferences") or ():
        if owner["kind"] == "LoadTest" and not is_worker_pod_name(metadata["name"]):
            return SCENARIO in get_labels(cache.get("LoadTest", metadata["namespace"], owner["name"]) or {})
    labels = get_labels(pod)
    system = cache.get(labels.get(SYSTEM_KIND, ""), metadata["namespace"], labels.get(SYSTEM_NAME, ""))
    if system is None or not (fault.scenario or SCENARIO in get_labels(system)):
        return False
    clients = SYSTEMS[system["kind"]].clients
    writers = clients.histories(system) if clients.histories else ()
    return metadata["name"] in (*writers, *clients.witnesses(system))
