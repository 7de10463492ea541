"""Carries a NodeFault's `drain` from its choice to its heal, one pass at a time.

Invariant: only the pods in the status are evicted, by uid, and only while their nodes are cordoned. No pod is
ever deleted, so a disruption budget always has the last word.
"""

from datetime import timedelta
from typing import TYPE_CHECKING, Final

from faultlab.text import join_names
from faultlab_kube.objects import get_labels
from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import KubeError, Refused
from faultlab_operator.faults.contract import ApiPass
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.extension import may_go_on
from faultlab_operator.faults.node import cordon
from faultlab_operator.faults.node.resource import NodeFault
from faultlab_operator.faults.pod.workloads import find_controller
from faultlab_operator.faults.resource import MAX_GAPS, Gap, Onset
from faultlab_operator.kube.resources import MANAGED_BY

if TYPE_CHECKING:
    from faultlab_operator.kube.client import KubeClient

POLL_S: Final = 1.0


async def check_pods(kube: KubeClient, fault: NodeFault) -> None:
    """Raises Refusal for a pod that `kubectl drain` would refuse to evict, unless the lab made it."""
    for pod in await _fetch_remaining_pods(kube, fault):
        if get_labels(pod).get(MANAGED_BY) == "faultlab":
            continue
        name = f"pod {pod['metadata']['namespace']}/{pod['metadata']['name']}"
        advice = f"move it off node {pod['spec']['nodeName']}, or aim at another node"
        if find_controller(pod) is None:
            raise Refusal("NoController", f"{name} has no controller that would replace it: {advice}")
        if any("emptyDir" in volume for volume in pod["spec"].get("volumes") or ()):
            raise Refusal("LocalStorage", f"{name} would lose the data in its emptyDir volume: {advice}")


async def step(fault: NodeFault, context: ApiPass) -> float | None:
    """Runs one pass of the fault, and returns the seconds until the next pass, or None after the last."""
    status = fault.status
    nodes = await _fetch_nodes(context.kube, fault)
    now = context.clock.now()
    is_over = status.heals_at and now >= parse_time(status.heals_at) and not may_go_on(fault, now)
    if context.ending or is_over:
        return await _heal(fault, context, nodes)
    if fault.spec.paused and status.injected_at:
        await _pause(fault, context, nodes)
    elif not status.injected_at or status.lifted:
        return await _cordon(fault, context, nodes)
    elif uncordoned := [node["metadata"]["name"] for node in nodes if not cordon.is_cordoned(node)]:
        message = f"somebody uncordoned node {join_names(uncordoned)}, so the drain ends"
        context.write.condition("Interrupted", True, "Uncordoned", message)
        await context.write.save("Interrupted", message, warning=True)
        return await _heal(fault, context, nodes)
    else:
        await _evict(fault, context)
        await _prove(fault, context)
    assert status.heals_at is not None
    return max(0.0, min(POLL_S, (parse_time(status.heals_at) - context.clock.now()).total_seconds()))


async def _fetch_nodes(kube: KubeClient, fault: NodeFault) -> list[Object]:
    """Returns the fault's nodes that still exist. The cache may lag behind somebody else's cordon."""
    nodes: list[Object] = []
    for name in fault.status.node_names:
        nodes += await kube.list("Node", fields=f"metadata.name={name}")
    return nodes


async def _fetch_remaining_pods(kube: KubeClient, fault: NodeFault) -> list[Object]:
    """Returns the fault's pods that still exist."""
    uids = {pod.uid for pod in fault.status.pods}
    pods: list[Object] = []
    for node in sorted({pod.node for pod in fault.status.pods if not pod.gone_at}):
        pods += await kube.list("Pod", fields=f"spec.nodeName={node}")
    return [pod for pod in pods if pod["metadata"]["uid"] in uids]


async def _cordon(fault: NodeFault, context: ApiPass, nodes: list[Object]) -> float | None:
    """Cordons the nodes, when the fault begins or after a pause. The sweep undoes it if the fault fails."""
    status = fault.status
    write = context.write
    status.began_at = status.began_at or format_time(context.clock.now())
    try:
        for node in nodes:
            await cordon.cordon(context.kube, node, fault.id)
    except Refused as error:
        problem = f"the API server refused: {error.server_message}{write.what_next('ApiRefused')}"
        write.condition("Injected", False, "ApiRefused", problem)
        status.message = problem[:1024]
        await write.save("InjectionFailed", problem, warning=True)
        return None
    now = context.clock.now()
    if status.lifted:
        status.gaps[-1].ended_at = format_time(now)
        write.condition("Lifted", False, "Resumed", "cordoned again")
        await write.save("Resumed", "cordoned again")
        return 0.0
    status.injected_at = format_time(now)
    status.heals_at = format_time(now + timedelta(milliseconds=fault.spec.duration.ms))
    write.condition("Injected", True, "Applied", "its nodes are cordoned")
    await write.save("Injected", f"{status.does} until {status.heals_at}")
    return 0.0


async def _evict(fault: NodeFault, context: ApiPass) -> None:
    """Asks to evict each pod that is not yet evicted, and records the answers.

    After a refusal it skips the budget's other pods: a budget allows the next one once a successor is Ready.
    """
    status = fault.status
    status.message = None
    refusing: set[tuple[str, str]] = set()
    for pod in status.pods:
        if pod.evicted_at or (pod.namespace, pod.budget) in refusing:
            continue
        requested_at = format_time(context.clock.now())
        try:
            budget = await context.kube.evict(pod.namespace, pod.name, uid=pod.uid)
        except KubeError as error:
            status.message = f"evicting {pod.name} failed: {error.server_message}"[:1024]
            continue
        is_new = budget != pod.budget
        pod.budget = budget
        if budget is None:
            pod.evicted_at = requested_at
            continue
        refusing.add((pod.namespace, budget))
        if is_new:
            message = f"PodDisruptionBudget {budget} refuses the eviction of {pod.namespace}/{pod.name}"
            await context.write.save("EvictionRefused", message, warning=True)
    status.onsets = [
        Onset(name=pod.name, began_at=pod.evicted_at)
        for pod in status.pods
        if pod.evicted_at and pod.name in status.targets and pod.namespace == fault.target_namespace
    ]


async def _prove(fault: NodeFault, context: ApiPass) -> None:
    """Records which pods are gone, sets `EffectObserved`, and saves the status.

    The effect is proven once each pod is gone or protected by a budget, unless budgets protect them all.
    """
    status = fault.status
    write = context.write
    remaining = {pod["metadata"]["uid"] for pod in await _fetch_remaining_pods(context.kube, fault)}
    now = format_time(context.clock.now())
    for pod in status.pods:
        if pod.evicted_at and pod.uid not in remaining:
            pod.gone_at = pod.gone_at or now
    gone = sum(bool(pod.gone_at) for pod in status.pods)
    protected = [pod for pod in status.pods if pod.budget]
    clauses = [f"cordoned, and {gone} of {len(status.pods)} pods are gone"]
    for budget in sorted({pod.budget or "" for pod in protected}):
        names = join_names(abbreviate_names([pod.name for pod in protected if pod.budget == budget]))
        clauses.append(f"PodDisruptionBudget {budget} refuses the eviction of {names}")
    said = "; ".join(clauses)[:1024]
    status.measured = said
    if protected:
        status.message = status.message or said
    if status.observed_at or (gone + len(protected) == len(status.pods) and (gone or not protected)):
        is_first = status.observed_at is None
        status.observed_at = status.observed_at or now
        write.condition("EffectObserved", True, "ApiAgrees", said)
        await write.save("EffectObserved" if is_first else "", said)
    else:
        write.condition("EffectObserved", None, "BudgetRefuses" if protected else "PodNotGone", said)
        await write.save()


async def _lift(fault: NodeFault, context: ApiPass, nodes: list[Object], condition: str) -> bool:
    """Lifts the fault's cordons, and returns whether the nodes, read again, prove that.

    Puts the result into the condition, which stays undecided until they do.
    """
    problem = "the cordon is still there"
    for node in nodes:
        try:
            if _holds_cordon(fault, node):
                await cordon.lift(context.kube, node)
        except KubeError as error:
            problem = error.server_message
    nodes = await _fetch_nodes(context.kube, fault)
    if held := [node["metadata"]["name"] for node in nodes if _holds_cordon(fault, node)]:
        message = f"{problem}; it is tried again, or run `kubectl uncordon {' '.join(held)}`"
        context.write.condition(condition, None, "Healing", message)
        return False
    message = "its cordon is lifted"
    if foreign := [node["metadata"]["name"] for node in nodes if cordon.is_cordoned(node)]:
        message = f"no cordon of its own is left, but somebody else has cordoned {join_names(foreign)}"
    context.write.condition(condition, True, "Uncordoned", message)
    return True


def _holds_cordon(fault: NodeFault, node: Object) -> bool:
    """Returns whether the node's cordon is this fault's."""
    return cordon.get_mark(node) == fault.id and cordon.has_own_cordon(node)


async def _pause(fault: NodeFault, context: ApiPass, nodes: list[Object]) -> None:
    """Lifts the cordons while the fault is paused. Evicted pods may then return, and are left alone."""
    status = fault.status
    write = context.write
    if fault.scenario:
        write.condition("Interrupted", True, "Paused", "somebody paused it during the run")
    if not status.lifted:
        number = status.gaps[-1].number + 1 if status.gaps else 1
        gap = Gap(number=number, started_at=format_time(context.clock.now()))
        status.gaps = [*status.gaps, gap][-MAX_GAPS:]
        await write.save("Paused", "lifted until paused is false again")
    await _lift(fault, context, nodes, "Lifted")
    await write.save()


async def _heal(fault: NodeFault, context: ApiPass, nodes: list[Object]) -> float:
    """Lifts the cordons and, once that is proven, ends the fault. Returns the seconds until the next pass."""
    status = fault.status
    write = context.write
    if not await _lift(fault, context, nodes, "Healed"):
        await write.save()
        return POLL_S
    effect = status.condition("EffectObserved")
    if not status.injected_at:
        write.condition("Injected", False, "Cancelled", "ended before it was injected")
    elif not status.observed_at and effect.reason:
        write.condition("EffectObserved", False, effect.reason, effect.message)
        await write.save("EffectNotObserved", effect.message, warning=True)
    status.healed_at = format_time(context.clock.now())
    status.heal_verified_at = status.healed_at
    message = status.condition("Healed").message
    write.condition("HealVerified", True, "ApiAgrees", message)
    await write.save("HealVerified", message)
    return 0.0
