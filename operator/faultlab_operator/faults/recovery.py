"""Reports in the condition `Recovered` whether a fault's targets have come back after its heal.

`Healed` says only that the fault has ended. A container that it killed may never be restarted, or may crash
again and again. So the condition follows the targets until they are back, and is final from then on: whatever
happens to them later is not this fault's doing. A fault that ended no container does not get the condition.
"""

from datetime import datetime
from typing import Final

from faultlab.text import join_names
from faultlab_operator.children.ownership import is_terminating
from faultlab_operator.common.formatting import abridge
from faultlab_operator.common.pod_problems import MIN_UPTIME, describe_instability
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.common.times import parse_time
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_operator.core.cache import Object
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.resource import RECOVERED, FaultResource
from faultlab_operator.faults.scope import find_scope
from faultlab_operator.faults.status_writer import FaultStatusWriter
from faultlab_operator.services import Services

NOTICE_S: Final = 10.0
"""A target that goes down later than this after the heal is not held against the fault."""


async def report_recovery(services: Services, fault: FaultResource, write: FaultStatusWriter) -> bool:
    """Updates `Recovered` of a healed fault, and returns whether its targets have to be checked again.

    The condition is Unknown for `MIN_UPTIME` after the heal, in which a container may restart or crash.
    """
    status = fault.status
    now = services.clock.now()
    # A node's pods can come back only after the node has.
    healed_at = status.heal_verified_at if fault.spec.on_nodes else status.healed_at
    if not (status.injected_at and healed_at) or status.is_true(RECOVERED):
        return False
    kind = FAULTS[fault.kind_name]
    if status.heal_verified_at and kind.replaces is not None:
        return False  # That heal is verified by the successors' readiness.
    if not kind.touches(fault):
        return False
    healed = parse_time(healed_at)
    is_reported = write.since(RECOVERED) is not None
    if not is_reported and (now - healed).total_seconds() > NOTICE_S:
        return False
    has_ended_any = bool(is_reported or status.restarts or kind.kills(fault))
    targets = await _find_targets(services, fault)
    problems = [
        f"{name} has not come back: {problem}"
        for name, pod in sorted(targets.items())
        if (problem := _explain_absence(pod, healed, now, must_be_ready=has_ended_any))
    ]
    if not (problems or has_ended_any):
        return False
    was_down = status.is_false(RECOVERED)
    if not targets:
        recovered = None
        reason = "TargetsGone"
        message = "its targets have left the system"
    elif now - healed < MIN_UPTIME:
        recovered = None
        reason = "Waiting"
        message = abridge(problems) or "its targets have to stay up"
    elif problems:
        recovered = False
        reason = "TargetDown"
        message = abridge(problems)
    else:
        recovered = True
        reason = "TargetsBack"
        message = f"{join_names(abbreviate_names(sorted(targets)))} came back"
    write.condition(RECOVERED, recovered, reason, message)
    is_down = status.is_false(RECOVERED)
    if (was_down or is_down) and not fault.scenario:  # A run quotes the message, and judges recovery itself.
        status.message = message[:1024]
    await write.save(reason if was_down != is_down else "", message, warning=is_down)
    return bool(targets) and not recovered


async def _find_targets(services: Services, fault: FaultResource) -> dict[str, Object | None]:
    """Returns the pods that have to run after the fault, by name; None for one that does not exist.

    A pod that has left its system, or whose system is gone or replaced, does not have to.
    """
    kind = FAULTS[fault.kind_name]
    cache = services.cache
    namespace = fault.target_namespace
    system = fault.spec.selector and fault.spec.selector.system
    if system:
        current = cache.get(system.kind, namespace, system.name)
        if current is None or _is_successor(current, fault):
            return {}
    if (api := kind.get_api(fault)) is not None and api.find_successors is not None:
        return await api.find_successors(services.kube, fault, services.clock.now())
    try:
        scope = find_scope(fault, cache)
    except NotYet, Refusal:
        members: tuple[str, ...] = ()
    else:
        members = scope.members
        if (current := cache.get(*scope.system)) and _is_successor(current, fault):
            return {}
    # A fault on links involves every member, so it answers only for those that were restarted under it.
    names = {pod.name for pod in fault.status.restarts} if fault.spec.on_links else kind.touches(fault)
    targets: dict[str, Object | None] = {}
    for name in names:
        pod = cache.get("Pod", namespace, name)
        if name in members or (pod is not None and not is_terminating(pod)):
            targets[name] = pod
    return targets


def _is_successor(system: Object, fault: FaultResource) -> bool:
    """Returns whether the system was created after the fault's injection, so the fault hit another one."""
    created_at = system["metadata"].get("creationTimestamp")
    injected_at = fault.status.injected_at
    return bool(created_at and injected_at and parse_time(created_at) > parse_time(injected_at))


def _explain_absence(pod: Object | None, healed: datetime, now: datetime, *, must_be_ready: bool) -> str:
    """Returns why a target does not count as running; empty if it does."""
    if pod is None:
        return "it has no pod"
    if is_terminating(pod):
        return "its pod is terminating"
    if problem := describe_instability(pod, healed, now):
        return problem
    return "its pod is not Ready" if must_be_ready and not is_pod_ready(pod) else ""
