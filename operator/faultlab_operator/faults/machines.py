"""Groups each system's members by machine, and notices when a machine is lost, whatever caused that.

The lab's page, Locust's Faults tab and a run's events all get their facts from here. Reads only caches.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple

from faultlab.contract.facts.common import Machine, NodeLoss
from faultlab.contract.member import Weight
from faultlab.text import join_names
from faultlab_kube.objects import get_status
from faultlab_operator.common.readiness import get_condition, is_pod_ready
from faultlab_operator.common.workloads import MAX_NAMED
from faultlab_operator.core import Cache, Key
from faultlab_operator.core.keys import get_object_key
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.state import parse_fault
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS

Machines = Mapping[str, Machine]
"""The machine of each of a system's members, by the member's name."""

_NEWS: Final = {
    "silent": "may be lost: none of its members answers",
    "notReady": "is lost: Kubernetes says NotReady",
    None: "is back",
}


class MachineEvent(NamedTuple):
    """A change of a machine or of the members on it."""

    type: str
    message: str
    weight: Weight
    machine: Machine


def find_machines(services: Services) -> dict[Key, Machines]:
    """Returns the machines of every system, as its status names them. Empty in a cluster of one node."""
    if len(services.cache.list("Node")) == 1:
        return {}
    located = {
        get_object_key(obj): _group_by_node(get_status(obj))
        for kind in SYSTEMS
        for obj in services.cache.list(kind)
    }
    silent = _find_silent_nodes(services, located)
    return {key: _build_machines(services, key, nodes, silent) for key, nodes in located.items()}


def _group_by_node(status: Mapping[str, Any]) -> dict[str, list[Any]]:
    """Returns the entries of a system's `status.members` by their node, without those that have none."""
    nodes = defaultdict(list)
    for member in status.get("members") or ():
        if member.get("node"):
            nodes[member["node"]].append(member)
    return nodes


def _find_silent_nodes(services: Services, located: Mapping[Key, Mapping[str, list[Any]]]) -> set[str]:
    """Returns the nodes on which no member of any system answers, and nothing else explains that."""
    answering: set[str] = set()
    suspects: dict[str, str] = {}
    for key, nodes in located.items():
        node_of = {member["name"]: node for node, members in nodes.items() for member in members}
        for name, view in services.members.get_views(key).items():
            if name not in node_of:
                continue
            if view.reachable:
                answering.add(node_of[name])
            elif view.status is not None and _seems_to_run(services.cache.get("Pod", key.namespace, name)):
                suspects[name] = node_of[name]
    # A paused member is as silent as one on a lost machine.
    hit = set(_iter_hit_pods(services.cache)) if suspects else ()
    return {node for name, node in suspects.items() if name not in hit} - answering


def _seems_to_run(pod: Mapping[str, Any] | None) -> bool:
    """Returns whether the kubelet last reported the pod as ready. A working one soon reports a crash."""
    if pod is None or pod["metadata"].get("deletionTimestamp"):
        return False
    # Not `Ready`, which Kubernetes also resets by itself once it gives up on the node.
    return get_condition(pod, "ContainersReady").get("status") == "True"


def _iter_hit_pods(cache: Cache) -> Iterator[str]:
    """Yields the pods of the faults that have begun, and whose heal is not proven yet."""
    for name, kind in FAULTS.items():
        for obj in cache.list(name):
            status = get_status(obj)
            if status.get("injectedAt") and not status.get("healVerifiedAt") and (fault := parse_fault(obj)):
                yield from kind.touches(fault)


def _build_machines(
    services: Services, key: Key, nodes: Mapping[str, list[Any]], silent: set[str]
) -> Machines:
    views = services.members.get_views(key)
    machines: dict[str, Machine] = {}
    for node, members in nodes.items():
        loss: NodeLoss | None = "silent" if node in silent else None
        if members[0].get("nodeReady") is False:
            loss = "notReady"
        names = tuple(member["name"] for member in members)
        absent = []
        for name in names:
            # Of a member that nobody polls there is only its pod's status, which a lost node leaves stale.
            is_up = not loss and is_pod_ready(services.cache.get("Pod", key.namespace, name))
            if not (views[name].reachable if name in views else is_up):
                absent.append(name)
        machines |= dict.fromkeys(names, Machine(node, members[0].get("zone"), names, tuple(absent), loss))
    return machines


def iter_machine_events(before: Machines, after: Machines) -> Iterator[MachineEvent]:
    """Yields an event for each machine that changed. It is news if the machine is lost or back."""
    known = {machine.node: machine for machine in before.values()}
    for node, machine in {machine.node: machine for machine in after.values()}.items():
        old = known.get(node) or Machine(node)
        members = join_names(machine.members, limit=MAX_NAMED)
        # A machine that returns is Ready a moment before its members answer, which is no second loss.
        if machine.loss != old.loss and (old.loss, machine.loss) != ("notReady", "silent"):
            message = f"the machine {node}, with {members}, {_NEWS[machine.loss]}"
            yield MachineEvent("NodeLost" if machine.loss else "NodeBack", message, "news", machine)
        elif machine != old:
            yield MachineEvent("NodeSeen", f"the machine {node} has {members}", "checkpoint", machine)
