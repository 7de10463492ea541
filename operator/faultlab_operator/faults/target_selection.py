"""The first step of the life cycle: gathers the current state, lets the kind choose, checks its choice."""

import asyncio
import contextlib
import random
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace
from typing import Final

from faultlab.contract.own_client import SPEAKS
from faultlab.contract.run import MemberView, find_leader
from faultlab_chaos.contract.wire import Capabilities, Capability
from faultlab_kube.objects import format_labels
from faultlab_operator.common.containers import list_container_names
from faultlab_operator.core.cache import Object
from faultlab_operator.errors import KubeError
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.cluster_ips import find_services
from faultlab_operator.faults.contract import Scope
from faultlab_operator.faults.errors import AgentError, NotYet, Refusal
from faultlab_operator.faults.pods import COMPONENT, explain_protection
from faultlab_operator.faults.resource import BY_SYSTEM, ContainerSpec, FaultResource, FaultStatus
from faultlab_operator.faults.rounds import compute_next_time
from faultlab_operator.faults.scope import find_scope, with_container_choices
from faultlab_operator.faults.state import is_healing, is_wanted
from faultlab_operator.faults.traffic_sampler import TrafficSampler, make_sampled_pod
from faultlab_operator.kube.resources import MANAGED_BY
from faultlab_operator.metering.analysis import TrafficAnalysis
from faultlab_operator.metering.traces import Pod
from faultlab_operator.services import Services
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND

QUERY_TIMEOUT_S = 0.4
"""How long members may take to report who leads, and agents to report their capabilities.

A member that does not respond does not count as leading.
"""
BUSIEST_MEASURE_S: Final = 2.0
"""How long a fault that is not part of a run measures before it chooses."""


async def choose(
    services: Services, agents: Agents, fault: FaultResource, faults: Iterable[FaultResource]
) -> FaultStatus:
    """Chooses the fault's targets as of now, checks that their nodes support the fault, and returns a new
    status with the targets, the kind's lookups and the affected Services.

    Raises Refusal if the fault cannot be injected, and NotYet if it has to wait.
    """
    if fault.spec.schedule is not None:  # A dry run has no rounds, but reports an invalid schedule too.
        compute_next_time(fault.spec.schedule, services.clock.now(), services.clock.now())
    try:
        scope = find_scope(fault, services.cache)
    except NotYet as error:
        if error.reason == "NothingSelected":
            await _refuse_non_members(services, fault)
        raise
    others = _find_overlapping(services, fault, faults, scope)
    namespace_services = await list_services_for_choice(services, fault, scope)
    kind = FAULTS[fault.kind_name]
    problem_by_node: dict[str, str] = {}

    async def query_agent(node: str) -> None:
        for needs in kind.capabilities_for(fault):
            problem_by_node[node] = problem_by_node.get(node) or await explain_missing_capability(
                agents, node, needs
            )

    scope = with_container_choices(fault, scope, services.cache, namespace_services)
    nodes = {pod.node for pod in scope.pods.values() if kind.capabilities_for(fault)}
    if fault.spec.needs_node_labels:
        scope = replace(scope, node_labels={node: await _read_node_labels(services, node) for node in nodes})
    if fault.spec.needs_traffic:
        fault.status.by_traffic = await rank_by_traffic(services, agents, scope)
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(QUERY_TIMEOUT_S):
            await asyncio.gather(
                services.members.refresh(scope.system), *(query_agent(node) for node in nodes)
            )
    status = choose_now(services, fault, scope, others)
    chosen = fault.model_copy(update={"status": status})
    for node in status.node_names:
        await query_agent(node)
        if problem_by_node.get(node):
            raise Refusal("NodeCannot", f"node {node} cannot do this: {problem_by_node[node]}")
    for name in sorted(kind.touches(chosen) & scope.pods.keys()):
        node = scope.pods[name].node
        if problem_by_node.get(node):
            raise Refusal(
                "NodeCannot", f"node {node}, where pod {name} is, cannot do this: {problem_by_node[node]}"
            )
    if kind.look_up is not None:
        await kind.look_up(services, agents, chosen, scope)
    if (api := kind.get_api(fault)) is not None:
        await api.prepare(services.kube, chosen)
    _record_description(chosen)
    await record_services(services, status, scope)
    return status


async def list_services_for_choice(services: Services, fault: FaultResource, scope: Scope) -> list[Object]:
    """Returns the namespace's Services if the choice of containers may depend on them: the fault names no
    container, and a pod of a user's own system has several. Otherwise the list is empty.

    Raises NotYet if the Services cannot be read.
    """
    spec = fault.spec
    namespace = scope.system.namespace
    if not isinstance(spec, ContainerSpec) or spec.container or scope.system.kind != EXTERNAL_SYSTEM_KIND:
        return []
    pods = (services.cache.get("Pod", namespace, name) for name in scope.members)
    if not any(pod is not None and len(list_container_names(pod)) > 1 for pod in pods):
        return []
    try:
        return list(await services.kube.list("Service", namespace, {}))
    except KubeError as error:
        raise NotYet("NoSystem", f"the Services of namespace {namespace} cannot be read: {error}") from error


async def record_services(services: Services, status: FaultStatus, scope: Scope) -> None:
    """Adds the Services in front of the chosen pods; the lab's own systems have none. Raises NotYet."""
    if scope.system.kind == EXTERNAL_SYSTEM_KIND:
        status.services = await find_services(services.kube, status)


def choose_now(
    services: Services, fault: FaultResource, scope: Scope, others: tuple[FaultResource, ...] = ()
) -> FaultStatus:
    """Chooses the targets by the roles that the operator currently knows, and returns a new status with them.

    The seed is stored in the fault's own status at once. Raises Refusal and NotYet.
    """
    if fault.status.seed is None:
        fault.status.seed = fault.spec.seed
    if fault.status.seed is None:
        fault.status.seed = random.SystemRandom().randrange(2**32)
    views = services.members.get_views(scope.system)
    leader = find_leader(views)
    scope = replace(
        scope, leader=leader if leader in scope.members else None, by_traffic=fault.status.by_traffic
    )
    chosen = fault.model_copy(deep=True)
    kind = FAULTS[fault.kind_name]
    try:
        kind.choose(chosen, scope, others)
    except NotYet as error:
        if error.reason == "NoLeader" and _is_leaderless(views):
            client_advice = ", or give your client the method leader" if _uses_own_client(views) else ""
            raise Refusal(
                "Leaderless",
                f"{scope.system.kind} {scope.system.name} has no leader (no member reports a leader or a "
                "term), so the roles leader and follower match nobody: write role: any, or members: [NAME]"
                + client_advice,
            ) from error
        raise
    for name in sorted(kind.touches(chosen)):
        pod = services.cache.get("Pod", scope.system.namespace, name)
        if pod is not None and (why := explain_protection(pod)):
            raise Refusal("Protected", f"pod {name} {why}, and no fault may affect it: select other pods")
    _record_description(chosen)
    chosen.status.namespace = scope.system.namespace
    chosen.status.leader_at_injection = fault.status.leader_at_injection or scope.leader
    return chosen.status


def hand_over(
    fault: FaultResource, scope: Scope, successor_of: Mapping[str, str]
) -> tuple[FaultStatus, Scope] | None:
    """Moves a fault on links to the successors of replaced pods, and returns its new status and scope.

    `scope` is the scope in which the fault was chosen. The seed chooses by position, so the same choice is
    made again with each successor in its predecessor's position. Returns None if that fails, as when the spec
    names the pod.
    """
    ranked = fault.status.by_traffic
    scope = replace(scope, by_traffic=ranked)
    renamed = replace(
        scope,
        by_traffic=ranked and [successor_of.get(name, name) for name in ranked],
        members=tuple(successor_of.get(name, name) for name in scope.members),
        leader=scope.leader and successor_of.get(scope.leader, scope.leader),
        places={successor_of.get(name, name): place for name, place in scope.places.items()},
        labels={successor_of.get(name, name): labels for name, labels in scope.labels.items()},
    )
    kind = FAULTS[fault.kind_name]
    before, after = (
        fault.model_copy(update={"status": type(fault.status)(seed=fault.status.seed)}) for _ in range(2)
    )
    try:
        kind.choose(before, scope, ())
        kind.choose(after, renamed, ())
    except NotYet, Refusal:
        return None
    if (before.status.severed, before.status.degraded) != (fault.status.severed, fault.status.degraded):
        return None
    _record_description(after)
    chosen = {field: getattr(after.status, field) for field in after.status.model_fields_set}
    return fault.status.model_copy(update={**chosen, "by_traffic": renamed.by_traffic}), renamed


def _record_description(fault: FaultResource) -> None:
    """Stores in `status.does` what the fault does, or would do in a dry run."""
    kind = FAULTS[fault.kind_name]
    does = f"would {kind.describe(fault, 'do')}" if fault.spec.dry_run else kind.describe(fault)
    fault.status.does = does[:1024]


async def _read_node_labels(services: Services, node: str) -> Mapping[str, str]:
    """Returns the node's labels from the API server. Raises NotYet if the node cannot be read."""
    try:
        return (await services.kube.get("Node", "", node))["metadata"].get("labels") or {}
    except KubeError as error:
        raise NotYet("NodeCannot", f"the labels of node {node} cannot be read: {error}") from error


def _is_leaderless(views: Mapping[str, MemberView]) -> bool:
    """Distinguishes a system that serves without a leader from one that is starting or electing one."""
    statuses = [view.status for view in views.values() if view.status is not None]
    serving = sum(status.ready for status in statuses) * 2 > len(views)
    return serving and all(status.term is None and status.leader is None for status in statuses)


async def _refuse_non_members(services: Services, fault: FaultResource) -> None:
    """Raises Refusal if pods have the selector's labels but are no members.

    The operator's cache lacks such pods.
    """
    selector = fault.spec.selector
    assert selector is not None, "find_scope has refused it"
    found: list[Object] = []
    with contextlib.suppress(KubeError):
        for namespace in selector.namespaces or [fault.metadata.namespace]:
            found += await services.kube.list("Pod", namespace, selector.label_selectors)
    member_labels = {MANAGED_BY: "faultlab", COMPONENT: "member"}
    for pod in found:
        labels = pod["metadata"].get("labels") or {}
        missing = [f"{name}={value}" for name, value in member_labels.items() if labels.get(name) != value]
        if missing:
            selector_text = format_labels(selector.label_selectors or {})
            raise Refusal(
                "NotMembers",
                f"pod {pod['metadata']['name']} has the labels {selector_text} but is not in a system of the "
                f"lab (it lacks {' and '.join(missing)}): faults are for members; write selector: "
                f"{BY_SYSTEM}, or labels that members have; pods that the lab did not make become members by "
                f"an {EXTERNAL_SYSTEM_KIND}",
            )


def _find_overlapping(
    services: Services, fault: FaultResource, faults: Iterable[FaultResource], scope: Scope
) -> tuple[FaultResource, ...]:
    """Returns the other faults of the same kind that are active on these members, or about to be.

    Raises NotYet while the heal of one is being verified: a new fault would make that heal look failed.
    A fault on nodes gets all the others, since it has yet to choose its nodes.
    """
    now = services.clock.now()
    others = [
        other
        for other in faults
        if other.kind_name == fault.kind_name
        and other.metadata.uid != fault.metadata.uid
        and (is_wanted(other, now) or is_healing(other, now))
    ]
    if fault.spec.on_nodes:
        return tuple(others)
    overlapping = [
        other
        for other in others
        if other.target_namespace == scope.system.namespace
        and FAULTS[fault.kind_name].touches(other) & set(scope.members)
    ]
    for other in overlapping:
        if is_healing(other, now):
            raise NotYet("HealNotProven", f"it is not proven yet that {other.metadata.name} has healed")
    return tuple(overlapping)


async def explain_missing_capability(agents: Agents, node: str, needs: str) -> str:
    """Returns why the node lacks the capability `needs`, or an empty string if it has it.

    The result is also empty if the agent does not respond, in which case the injection will show any problem.
    """
    try:
        capabilities = await agents.fetch_capabilities(node)
    except AgentError:
        return ""
    missing = find_missing_capability(capabilities, needs)
    return "" if missing is None else missing.message


def find_missing_capability(reported: Capabilities, name: str) -> Capability | None:
    """Returns the capability, with the reason, if the node lacks it; otherwise None."""
    return next(
        (found for found in reported.capabilities if found.name == name and not found.available), None
    )


def _uses_own_client(views: Mapping[str, MemberView]) -> bool:
    """Returns whether any member's status shows that a user-supplied client speaks to the system."""
    return any(view.status is not None and view.status.system == SPEAKS for view in views.values())


async def rank_by_traffic(services: Services, agents: Agents, scope: Scope) -> list[str]:
    """Returns the members that carry traffic, the busiest first. Raises Refusal if none can be measured."""
    get_run_ranking = services.traffic_rankings.get(scope.system)
    ranked = get_run_ranking() if get_run_ranking else []
    if not set(ranked) & set(scope.members):
        ranked = await _measure_traffic(services, agents, scope)
    return [name for name in ranked if name in scope.members]


async def _measure_traffic(services: Services, agents: Agents, scope: Scope) -> list[str]:
    """Samples the members' traffic for `BUSIEST_MEASURE_S`, and returns their names, the busiest first.

    Raises Refusal if no pod's traffic can be measured.
    """

    def iter_pods() -> Iterator[tuple[Object, Pod]]:
        for name in scope.members:
            if (pod := services.cache.get("Pod", scope.system.namespace, name)) is not None:
                yield make_sampled_pod(pod, scope.workloads.get(name, scope.system.name))

    sampler = TrafficSampler(agents, iter_pods)
    await sampler.sample()
    await asyncio.sleep(BUSIEST_MEASURE_S)
    await sampler.sample()
    if not sampler.traces.by_uid:
        why = next(iter(sampler.traces.problems.values()), "no agent has answered")
        raise Refusal(
            "NodeCannot",
            f"mode: busiest needs the pods' traffic, which cannot be measured ({why}): write mode: one",
        )
    return TrafficAnalysis(sampler.traces).rank_by_traffic()
