"""Selects the targets of a ProcessFault, builds its injections and verifies their effect."""

import signal
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import TYPE_CHECKING

import msgspec

from faultlab_chaos.contract.wire import AnyInjection, InjectionState, PodRef, ProcessInjection
from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.faults.contract import LEASE_MS, Proof, Scope, Verb
from faultlab_operator.faults.errors import AgentError, NotYet, Refusal
from faultlab_operator.faults.pods import PodLocation
from faultlab_operator.faults.process.children import make_child_injection
from faultlab_operator.faults.process.resource import ProcessFault, Victim
from faultlab_operator.faults.process.serving import check_still_serving
from faultlab_operator.faults.roles import choose_containers
from faultlab_operator.faults.scope import find_scope
from faultlab_operator.faults.traced import failpoints
from faultlab_operator.faults.traced.counters import group_targets_by_node
from faultlab_operator.systems import SYSTEMS

if TYPE_CHECKING:
    from faultlab_operator.faults.agents import Agents
    from faultlab_operator.services import Services

OBSTACLES = frozenset({"AlreadyHit"})


def choose(fault: ProcessFault, scope: Scope, others: tuple[ProcessFault, ...]) -> None:
    """Writes the targets into the status and, if a kill is due, records their current containers as its
    victims. Called again to follow a role, or to kill again.

    Raises Refusal if another ProcessFault has one of the targets, and either fault is a kill, or if the
    fault is to wait for the next holder in a system without locks.
    """
    status = fault.status
    spec = fault.spec
    if spec.wait_for_next_holder and SYSTEMS[scope.system.kind].topology.awaits_next_holder is None:
        raise Refusal("NoLocks", f"a {scope.system.kind} has no lock holders: leave waitForNextHolder out")
    choose_containers(spec, status, scope)
    for other in others:
        shared = status.shared_with(other.status)
        if shared and {spec.action, other.spec.action} != {"pause"}:
            raise Refusal(
                "AlreadyHit",
                f"{other.metadata.name} already affects {', '.join(shared)} until "
                f"{other.status.heals_at or 'it ends'}, and a kill cannot overlap with a pause or a kill",
            )
    now = datetime.now(UTC)
    if spec.action == "kill" and _is_kill_due(fault, now):
        found = [(name, scope.pods[name]) for name in status.targets if name in scope.pods]
        chosen = [Victim(name=name, container=pod.ref.container_id, node=pod.node) for name, pod in found]
        if chosen and chosen != status.killed:
            status.killed = chosen
            status.killed_at = format_time(now)


def _is_kill_due(fault: ProcessFault, now: datetime) -> bool:
    """Returns whether a kill is due: there has been none yet, or `every` has passed since the last."""
    last = fault.status.killed_at
    every = fault.spec.every
    if last is None:
        return True
    return every is not None and (now - parse_time(last)).total_seconds() >= every.seconds


def compute_end_shift_ms(services: Services, fault: ProcessFault) -> float:
    """Returns how far `waitForNextHolder` moves the end of a pause: by all of it while a lock has yet to be
    taken over.

    Otherwise a proven pause counts from its first onset. A busy node confirms it seconds later, and that
    delay would make the first holder outlast a lease that is longer than the planned pause.
    """
    status = fault.status
    wait = fault.spec.wait_for_next_holder
    if wait is None:
        return 0
    if _awaits_next_holder(services, fault):
        return wait.ms
    if not (status.observed_at and status.began_at and status.injected_at):
        return 0
    return min(0, (parse_time(status.began_at) - parse_time(status.injected_at)).total_seconds() * 1000)


def _awaits_next_holder(services: Services, fault: ProcessFault) -> bool:
    """Returns whether the paused members' system still expects a takeover; False if the system is gone."""
    try:
        system = find_scope(fault, services.cache).system
    except NotYet, Refusal:
        return False
    awaits = SYSTEMS[system.kind].topology.awaits_next_holder
    manifest = services.cache.get(*system)
    if awaits is None or manifest is None:
        return False
    return awaits(manifest, services.members.get_views(system), fault.status.targets, fault.spec.lasts.ms)


def choose_verb(fault: ProcessFault) -> Verb:
    """Returns the forms of `kill` or `pause` that describe the fault, with its timing."""
    if fault.spec.action == "killChild":
        worker = ", ".join(child.process for child in fault.status.children) or "a worker process"
        return Verb(f"kill {worker} in", f"kills {worker} in", f"killed {worker} in")
    if fault.spec.action == "kill":
        return Verb("kill", "kills", "killed", fault.spec.timing)
    return Verb("pause", "pauses", "paused", fault.spec.timing)


def injections(fault: ProcessFault, pods: Mapping[str, PodLocation]) -> dict[str, AnyInjection]:
    """Returns, by node, the injection that kills or pauses the targets there.

    A target that is missing from `pods` keeps its last known location.
    """
    builders = {"kill": _make_kill_injection, "killChild": make_child_injection}
    build = builders.get(fault.spec.action, _make_pause_injection)
    refs_by_node = group_targets_by_node(fault.status, {**_get_last_locations(fault), **pods})
    return {node: build(fault, refs) for node, refs in refs_by_node.items()}


def _get_last_locations(fault: ProcessFault) -> dict[str, PodLocation]:
    """Returns the last locations of the members that are kept down.

    A pod that is being created again has no location, but its agent must keep watching for it.
    """
    status = fault.status
    namespace = fault.metadata.namespace
    began = {onset.name for onset in status.onsets}
    return {
        victim.name: PodLocation(
            PodRef(namespace, victim.name, victim.container), victim.node, (), is_running=False
        )
        for victim in status.killed
        if fault.spec.keeps_down and victim.node and (victim.name in began or not fault.spec.triggered)
    }


def _make_pause_injection(fault: ProcessFault, refs: tuple[PodRef, ...]) -> ProcessInjection:
    """Returns the injection that pauses the pods in `refs`, at once or at the fault's failpoint."""
    trigger = fault.spec.trigger(fault.status)
    return ProcessInjection(fault.id, LEASE_MS, held=refs, mark=trigger is not None, trigger=trigger)


def _make_kill_injection(fault: ProcessFault, refs: tuple[PodRef, ...]) -> ProcessInjection:
    """Builds the injection that kills the victims, and pauses their successors unless the spec lets them run.

    A successor is recognized by its different container id. Until a pod has reached its failpoint, the victim
    is whichever container the pod has.
    """
    spec = fault.spec
    victims = {victim.name: victim.container for victim in fault.status.killed}
    began = {onset.name for onset in fault.status.onsets}
    waiting = {ref.name for ref in refs if spec.triggered and ref.name not in began}
    successors = [
        ref for ref in refs if victims.get(ref.name) != ref.container_id and ref.name not in waiting
    ]
    return ProcessInjection(
        fault.id,
        LEASE_MS,
        held=tuple(successors) if spec.keeps_down else (),
        killed=tuple(
            ref if ref.name in waiting else msgspec.structs.replace(ref, container_id=victims[ref.name])
            for ref in refs
            if ref.name in victims
        ),
        signal=getattr(signal, f"SIG{spec.signal}"),
        # No successor may start before the operator has learned of a kill at a failpoint.
        unseen=bool(waiting) or _delays_restart(fault, datetime.now(UTC)),
        trigger=spec.trigger(fault.status),
        keeps_down=spec.keeps_down,
    )


def _delays_restart(fault: ProcessFault, now: datetime) -> bool:
    """Returns whether it is too early for a successor of the container that was killed last."""
    after = fault.spec.restart_after
    status = fault.status
    if after is None or status.killed_at is None:
        return False
    if status.injected_at is None:
        return True  # It is being killed.
    times = (status.killed_at, status.injected_at, *(onset.began_at for onset in status.onsets))
    return (now - max(map(parse_time, times))).total_seconds() < after.seconds


async def prove(agents: Agents, fault: ProcessFault, scope: Scope, active: bool) -> Proof:
    """Verifies the fault, or its heal if `active` is False, from the process states that the kernel reports.
    Raises AgentError.

    For an active fault, also records its victims, and fails the proof if a target keeps serving from another
    container.
    """
    if active and fault.refutation:
        return Proof(False, fault.refutation)
    target_pods = {name: scope.pods[name] for name in fault.status.targets if name in scope.pods}
    states = await agents.fetch_states(fault.id, target_pods.values())
    if not active:
        remaining = ", ".join(sorted(states))
        return Proof(
            not remaining, f"{remaining} are still paused" if remaining else "no process is paused any longer"
        )
    onsets = failpoints.extract_onsets(states.values()) if fault.spec.triggered else ()
    _record_victims(fault, onsets, states, target_pods)
    if problem := _describe_unconfirmed(fault, states, target_pods):
        return Proof(False, problem, onsets)
    if fault.status.children:
        return Proof(True, f"{choose_verb(fault).done} {fault.status.shown}, as the kernel shows")
    try:
        await check_still_serving(agents, fault, scope)
    except AgentError as error:
        return Proof(False, str(error), onsets)
    if fault.refutation:
        return Proof(False, fault.refutation, onsets)
    done = "ended" if fault.spec.action == "kill" else "are paused"
    return Proof(True, f"the processes of {fault.status.shown} {done}, as the kernel shows them", onsets)


def _record_victims(
    fault: ProcessFault,
    onsets: tuple[tuple[str, str], ...],
    states: Mapping[str, InjectionState],
    pods: Mapping[str, PodLocation],
) -> None:
    """Records which container a triggered kill has hit. It may have changed since the targets were chosen."""
    first_seen = {name for name, _ in onsets} - {onset.name for onset in fault.status.onsets}
    for victim in fault.status.killed:
        if victim.name in first_seen:
            victim.container = states[victim.name].pod.container_id
            if victim.name in pods:
                victim.node = pods[victim.name].node


def _describe_unconfirmed(
    fault: ProcessFault, states: Mapping[str, InjectionState], pods: Mapping[str, PodLocation]
) -> str:
    """Describes the first target for which no agent confirms the fault; empty if there is none."""
    for name in fault.status.targets:
        state = states.get(name)
        if state is None and name in pods:
            return f"nothing is known of the processes of {name}"
        if state is not None and not state.applied:
            return f"{name}: {state.message}"
    return ""
