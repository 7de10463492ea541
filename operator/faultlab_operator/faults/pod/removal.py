"""Carries a PodFault from its choice to its heal, one pass at a time.

Invariant: only pods whose uids were stored before the first request are removed. Every request names the uid,
so an operator that repeats a request after a restart cannot hit a successor.
"""

import asyncio
from datetime import datetime, timedelta
from typing import TYPE_CHECKING, Final

from faultlab.text import join_names
from faultlab_operator.common.formatting import join_names_with_was
from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_operator.core.cache import Object
from faultlab_operator.core.clock import Clock
from faultlab_operator.errors import KubeError, NotFound, Unavailable
from faultlab_operator.faults.contract import ApiPass, StatusWriter
from faultlab_operator.faults.pod import progress
from faultlab_operator.faults.pod.resource import OldPod, PodFault, Unready, Workload
from faultlab_operator.faults.pod.workloads import RESTARTED_AT, find_common_labels, get_last_restart
from faultlab_operator.faults.resource import MAX_TRACKED, Onset

if TYPE_CHECKING:
    # The judge imports the faults, and must start without kopf and kubernetes.
    from faultlab_operator.kube.client import KubeClient

REQUEST_WINDOW: Final = timedelta(seconds=10)
"""How long to retry requests that the API server could not answer."""
LAST_WAIT: Final = timedelta(seconds=10)
"""How long a fault that is ended early still waits for successors."""
POLL_S: Final = 0.25
EVICT_RETRY_S: Final = 1.0
MAX_LISTED_PODS_PER_S: Final = 200
"""Pods are listed less often the more there are."""


async def step(fault: PodFault, context: ApiPass) -> float | None:
    """Runs one pass of the fault, and returns the seconds until the next pass, or None after the last.

    The first pass removes the pods. Later passes record their replacement, retry refused evictions, prove the
    effect, and finish the fault once the pods are replaced or its time is up.
    """
    status = fault.status
    kube = context.kube
    write = context.write
    pods = await kube.list("Pod", fault.target_namespace, find_common_labels(status.workloads))
    now = context.clock.now()
    if not status.injected_at:
        # Any pod that is already gone was removed by an operator that stopped before it could record that.
        progress.observe(status, pods, now, earliest=_get_selected_at(write))
        return await _inject(fault, context)
    progress.observe(status, pods, now, earliest=now)
    end_time = progress.compute_deadline(fault)
    if context.ending:
        end_time = min(
            end_time, now + LAST_WAIT, parse_time(status.heals_at) if status.heals_at else end_time
        )
    if fault.spec.paused and fault.scenario:
        write.condition("Interrupted", True, "Paused", "somebody paused it during the run")
    protected = [pod for pod in status.pods if pod.protected]
    if protected and now < end_time and not context.ending and not fault.spec.paused:
        await _evict_again(fault, context)
        end_time = progress.compute_deadline(fault)
    status.heals_at = format_time(end_time)
    _record_onsets(fault)
    await _prove(fault, write, now, final=now >= end_time and not context.ending)
    nothing_removed = context.ending and len(protected) == len(status.pods)
    if now >= end_time or nothing_removed or progress.is_replaced(status, now):
        await _finish(fault, context, now)
        return 0.0
    await write.save()
    wait_s = max(EVICT_RETRY_S if protected else POLL_S, len(pods) / MAX_LISTED_PODS_PER_S)
    return min(wait_s, (end_time - now).total_seconds())


def _get_selected_at(write: StatusWriter) -> datetime:
    """Returns when the fault's Selected condition last changed. The condition must exist."""
    since = write.since("Selected")
    assert since is not None
    return parse_time(since)


async def _inject(fault: PodFault, context: ApiPass) -> float | None:
    """Sends the fault's requests to the API server, and records the outcome in its status.

    Returns the seconds until the next pass, or None if the fault was cancelled or refused.
    """
    status = fault.status
    write = context.write
    if context.ending:
        _record_onsets(fault)
        message = "ended before it was injected"
        if status.began_at:
            message = "ended before the API server had answered every request, so pods may have been removed"
        write.condition("Injected", False, "Cancelled", message)
        await write.save()
        return None
    try:
        await _send_requests(fault, context)
    except KubeError as error:
        _record_onsets(fault)
        if isinstance(error, Unavailable) and context.clock.now() - _get_selected_at(write) < REQUEST_WINDOW:
            write.condition("Injected", None, "Applying", error.server_message)
            await write.save()
            return EVICT_RETRY_S
        problem = f"the API server refused: {error.server_message}{write.what_next('ApiRefused')}"
        write.condition("Injected", False, "ApiRefused", problem)
        status.message = problem[:1024]
        await write.save("InjectionFailed", problem, warning=True)
        return None
    status.injected_at = format_time(context.clock.now())
    status.heals_at = format_time(progress.compute_deadline(fault))
    _record_onsets(fault)
    write.condition("Injected", True, "Applied", "the API server has answered every request")
    await write.save("Injected", status.does or "")
    return 0.0


async def _send_requests(fault: PodFault, context: ApiPass) -> None:
    """Asks the API server to delete or evict the pods that are not yet removed, or to restart the workloads.

    Sets `began_at` on the first call. Raises KubeError.
    """
    status = fault.status
    status.began_at = status.began_at or format_time(context.clock.now())
    waiting = [pod for pod in status.pods if not pod.removed_at]
    if fault.spec.action == "restart":
        for workload in status.workloads:
            await _restart(context.kube, fault.target_namespace, workload, _get_selected_at(context.write))
    elif fault.spec.action == "evict":
        # Evict one at a time, so that chance does not decide which pod a budget protects.
        for pod in waiting:
            await _evict(context.kube, context.clock, fault, pod)
    else:
        deletions = (_delete(context.kube, context.clock, fault, pod) for pod in waiting)
        for outcome in await asyncio.gather(*deletions, return_exceptions=True):
            if outcome is not None:
                raise outcome


async def _delete(kube: KubeClient, clock: Clock, fault: PodFault, pod: OldPod) -> None:
    """Deletes the pod with the fault's grace period, and records the request's time in `removed_at`."""
    requested_at = format_time(clock.now())
    grace = fault.spec.grace_seconds
    await kube.delete("Pod", fault.target_namespace, pod.name, uid=pod.uid, grace_seconds=grace)
    pod.removed_at = requested_at


async def _evict(kube: KubeClient, clock: Clock, fault: PodFault, pod: OldPod) -> None:
    """Asks to evict the pod, and records its removal or the first refusal by a disruption budget."""
    requested_at = format_time(clock.now())
    grace = fault.spec.grace_seconds
    budget = await kube.evict(fault.target_namespace, pod.name, uid=pod.uid, grace_seconds=grace)
    if budget is None:
        pod.removed_at = requested_at
    elif pod.refused_at is None:
        pod.refused_at = requested_at
        pod.budget = budget


async def _evict_again(fault: PodFault, context: ApiPass) -> None:
    """Retries refused evictions as a drain does: a budget allows the next one once a successor is Ready.

    After a refusal, skips the budget's other pods. An API error goes into the status message.
    """
    refusing_budgets: set[str | None] = set()
    for pod in fault.status.pods:
        if pod.protected and pod.budget not in refusing_budgets:
            try:
                await _evict(context.kube, context.clock, fault, pod)
            except KubeError as error:
                fault.status.message = f"evicting {pod.name} again failed: {error.server_message}"[:1024]
            if pod.protected:
                refusing_budgets.add(pod.budget)


async def _restart(kube: KubeClient, namespace: str, workload: Workload, at: datetime) -> None:
    """Starts a rolling restart by annotating the pod template, unless one happened since the choice."""
    manifest = await kube.get(workload.kind, namespace, workload.name)
    if get_last_restart(manifest) != workload.last_restart:
        return  # It has been restarted since the choice, and once is enough.
    template = {"metadata": {"annotations": {RESTARTED_AT: format_time(at)}}}
    patch = {"metadata": {"uid": workload.uid}, "spec": {"template": template}}
    await kube.patch(workload.kind, namespace, workload.name, patch)


def _record_onsets(fault: PodFault) -> None:
    """Records each pod's removal time as an onset, and the earliest time as the fault's beginning."""
    status = fault.status
    onsets = [Onset(name=pod.name[:63], began_at=pod.removed_at) for pod in status.pods if pod.removed_at]
    status.onsets = onsets[:MAX_TRACKED]
    times = filter(None, (status.began_at, *(onset.began_at for onset in onsets)))
    status.began_at = min(times, key=parse_time, default=None)


async def _prove(fault: PodFault, write: StatusWriter, now: datetime, *, final: bool) -> None:
    """Sets EffectObserved from the pods' progress, and posts an Event when the proof first holds.

    A missing effect makes the condition False only if `final`.
    """
    status = fault.status
    proof = progress.prove_effect(fault, final=final)
    if proof.holds:
        write.condition("EffectObserved", True, "ApiAgrees", proof.said)
        status.measured = proof.said[:1024]
        if status.observed_at is None:
            status.observed_at = format_time(now)
            await write.save("EffectObserved", proof.said)
    elif status.observed_at is None:
        write.condition("EffectObserved", False if final else None, "PodNotGone", proof.said)


async def _finish(fault: PodFault, context: ApiPass, now: datetime) -> None:
    """Ends the fault and saves its status.

    `Healed` and `HealVerified` become True if every removed pod is gone and has the Ready successor that it
    needs, and otherwise False, with a warning that says why.
    """
    status = fault.status
    write = context.write
    lacking = await _find_lacking(context.kube, fault)
    remaining = [pod.name for pod in status.pods if not pod.gone_at and not pod.protected]
    status.healed_at = format_time(now)
    if not lacking and not remaining:
        status.heal_verified_at = status.healed_at
        ready = abbreviate_names([pod.name for pod in status.successors])
        message = (
            f"{join_names_with_was(ready)} Ready in place of the old pods"
            if ready
            else "no pod had to be replaced"
        )
        write.condition("Healed", True, "Replaced" if ready else "NothingToReplace", message)
        write.condition("HealVerified", True, "ApiAgrees", message)
        await write.save("HealVerified", message)
        return
    if context.ending:
        reason = "Cancelled"
        message = "it was ended before the pods had been replaced"
    elif lacking:
        status.unready = lacking
        reason = "SuccessorNotReady"
        message = (
            f"after {fault.spec.duration}, "
            f"{join_names(abbreviate_names([_describe_unready(unready) for unready in lacking]))}"
        )
    else:
        reason = "PodNotGone"
        message = (
            f"after {fault.spec.duration}, {join_names_with_was(abbreviate_names(remaining))} still there"
        )
    status.message = message[:1024]
    write.condition("Healed", False, reason, message)
    write.condition("HealVerified", False, reason, message)
    await write.save("HealNotVerified", message, warning=True)


async def find_successors(kube: KubeClient, fault: PodFault, now: datetime) -> dict[str, Object | None]:
    """Returns the successors and the remaining old pods by name, and None for each workload that lacks a pod.

    Raises KubeError.
    """
    pods = await kube.list("Pod", fault.target_namespace, find_common_labels(fault.status.workloads))
    current = fault.model_copy(deep=True)  # The status keeps what happened within the fault's time.
    progress.observe(current.status, pods, now, earliest=now)
    uids = {pod.uid for pod in current.status.successors} | {pod.uid for pod in current.status.pods}
    found: dict[str, Object | None] = {
        pod["metadata"]["name"]: pod for pod in pods if pod["metadata"]["uid"] in uids
    }
    lacking = await _find_lacking(kube, current)
    return found | {unready.workload: None for unready in lacking if unready.pod is None}


async def _find_lacking(kube: KubeClient, fault: PodFault) -> list[Unready]:
    """Returns the successors that are not Ready, and the workloads that want more pods than they have."""
    lacking: list[Unready] = []
    for workload in fault.status.workloads:
        found = progress.find_unready(fault.status, workload)
        if found and (found[0].pod or await _wants_more_pods(kube, fault, workload)):
            lacking += found
    return lacking


async def _wants_more_pods(kube: KubeClient, fault: PodFault, workload: Workload) -> bool:
    """Returns whether the workload still wants more pods than it has, since it may have been scaled down
    meanwhile. Returns True if it is not found, or is of a kind whose replicas are not read.
    """
    if workload.kind not in ("Deployment", "StatefulSet", "ReplicaSet"):
        return True
    try:
        manifest = await kube.get(workload.kind, fault.target_namespace, workload.name)
    except NotFound:
        return True
    status = fault.status
    gone = sum(pod.workload_uid == workload.uid and bool(pod.gone_at) for pod in status.pods)
    new = sum(pod.workload_uid == workload.uid for pod in status.successors)
    return bool(manifest["spec"].get("replicas", 1) > workload.replicas - gone + new)


def _describe_unready(unready: Unready) -> str:
    """Returns a phrase that names the pod that was not Ready, or the workload that lacked new pods."""
    if unready.pod is None:
        return f"{unready.workload} had not replaced its pods"
    return f"{unready.pod} was not Ready ({unready.reason})"
