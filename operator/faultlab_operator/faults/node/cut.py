"""The actions `isolate` and `powerOff`: what the nodes' agents get, and how the operator proves it.

The operator runs on another node, and probes from there by TCP. A cut node answers neither at its kubelet's
port nor for its pods, while its agent still does. Only addresses that answered before the fault are probed,
since silence proves nothing about the others.
"""

import asyncio
from collections.abc import Mapping
from typing import TYPE_CHECKING

from faultlab_chaos.contract.wire import AnyInjection, InjectionState, NodeInjection
from faultlab_kube.objects import get_status
from faultlab_operator.common.handshake import is_answering
from faultlab_operator.core.nodes import is_not_ready
from faultlab_operator.faults.contract import LEASE_MS, Proof, Scope
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.node.resource import MAX_PROBED, HitNode, NodeFault
from faultlab_operator.faults.pods import PodLocation

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents


def build_injections(fault: NodeFault, _pods: Mapping[str, PodLocation]) -> dict[str, AnyInjection]:
    """Returns each node's injection. It is built from the status alone, which outlasts the node's pods."""
    if fault.spec.action == "drain":
        return {}
    is_power_off = fault.spec.action == "powerOff"
    return {
        node.name: NodeInjection(
            fault.id,
            LEASE_MS,
            pod_addresses=tuple(node.pod_addresses),
            power_off=is_power_off,
            killed_pods=tuple(pod.uid for pod in fault.status.pods if is_power_off and pod.node == node.name),
        )
        for node in fault.status.nodes
    }


async def choose_probes(node: HitNode, scope: Scope) -> None:
    """Stores which of the node's addresses answer before the fault. Raises Refusal if its own does not."""
    status = get_status(scope.nodes[node.name])
    own = [found["address"] for found in status.get("addresses") or () if found["type"] == "InternalIP"][:1]
    node.port = status["daemonEndpoints"]["kubeletEndpoint"]["Port"]
    node.probed = await _list_answering([*own, *node.pod_addresses][:MAX_PROBED], node.port)
    if not own or own != node.probed[:1]:
        raise Refusal(
            "ProbesBlocked",
            f"the operator cannot reach the kubelet of node {node.name}, so it could not prove the cut: "
            f"allow TCP from the operator to port {node.port} of the node's internal address",
        )


async def prove(agents: Agents, fault: NodeFault, scope: Scope, active: bool) -> Proof:
    """Proves that every node is cut off or, unless `active`, that it is back. Raises AgentError."""
    check = _check_cut if active else _check_return
    nodes = fault.status.nodes
    _note_readiness(fault, scope)
    problems = await asyncio.gather(*(check(agents, fault, node, scope) for node in nodes))
    if problem := next(filter(None, problems), ""):
        return Proof(False, problem)
    if not active:
        return Proof(True, "each kubelet answers again, and Kubernetes reports each node as Ready")
    said = f"the agents answer, but the {sum(len(node.probed) for node in nodes)} probed addresses do not"
    if fault.spec.action == "powerOff":
        said += f", and no process of the {len(fault.status.pods)} pods is alive"
    return Proof(True, said)


async def _check_cut(agents: Agents, fault: NodeFault, node: HitNode, _scope: Scope) -> str:
    """Returns why the node does not count as cut off or powered off; empty if it does."""
    if answering := await _list_answering(node.probed, node.port):
        return f"node {node.name} still answers at {answering[0]}"
    # The agent's answer shows that the silence is the cut's doing, and not the network's.
    state = await _fetch_state(agents, fault, node)
    if state is None:
        return f"the agent of node {node.name} does not have the fault"
    return "" if state.applied else f"node {node.name}: {state.message}"


async def _check_return(agents: Agents, fault: NodeFault, node: HitNode, scope: Scope) -> str:
    """Returns why the node does not count as back; empty if it does."""
    if await _fetch_state(agents, fault, node) is not None:
        return f"the agent of node {node.name} still has the fault"
    node.series = None  # If the fault is only lifted, its next pause of the kubelet is no lapse.
    # Its pods may have new addresses by now.
    if not await _list_answering(node.probed[:1], node.port):
        return f"the kubelet of node {node.name} does not answer yet"
    if node.name not in scope.nodes or is_not_ready(scope.nodes[node.name]):
        return f"node {node.name} is not Ready yet"
    # Until the kubelet reports the deaths, its pods and their systems seem Ready. After an interruption,
    # some of the listed containers may rightly be alive.
    status = fault.status
    if fault.spec.action == "powerOff" and status.observed_at and not status.is_true("Interrupted"):
        for name, pod in scope.pods.items():
            if pod.is_running and pod.ref.container_id in status.container_ids:
                return f"the kubelet of node {pod.node} has not reported yet that {name} died"
    return ""


async def measure(agents: Agents, fault: NodeFault, scope: Scope) -> None:
    """Records when Kubernetes saw the nodes go, and whether a kubelet was let go too early.

    Raises AgentError.
    """
    _note_readiness(fault, scope)
    for node in fault.status.nodes:
        await _fetch_state(agents, fault, node)


def _note_readiness(fault: NodeFault, scope: Scope) -> None:
    """Copies into the status when each node turned NotReady, and when it turned Ready again."""
    for node in fault.status.nodes:
        for condition in get_status(scope.nodes.get(node.name, {})).get("conditions") or ():
            if condition["type"] != "Ready":
                continue
            if condition["status"] != "True":
                node.not_ready_at = node.not_ready_at or condition.get("lastTransitionTime")
                node.ready_at = None
            elif node.not_ready_at:
                node.ready_at = condition.get("lastTransitionTime")
    lost = [
        f"Kubernetes saw {node.name} turn NotReady at {node.not_ready_at}"
        for node in fault.status.nodes
        if node.not_ready_at
    ]
    fault.status.measured = "; ".join(lost)[:1024] or None


async def _fetch_state(agents: Agents, fault: NodeFault, node: HitNode) -> InjectionState | None:
    """Returns the fault's state on the node, or None if its agent does not have it.

    Notes a pause of the kubelet that has begun anew. Raises AgentError.
    """
    active = await agents.fetch_active_injections(node.name)
    state = next((state for state in active.injections if state.id == fault.id), None)
    if state is not None and state.applied:
        node.lapsed = node.lapsed or node.series not in (None, str(state.series))
        node.series = str(state.series)
    return state


async def _list_answering(addresses: list[str], port: int) -> list[str]:
    """Returns the addresses that accept or refuse a connection to the port."""
    answers = await asyncio.gather(*(is_answering(address, port) for address in addresses))
    return [address for address, answered in zip(addresses, answers, strict=True) if answered]
