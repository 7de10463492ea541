"""Derives from a list of pods how far their replacement has come. Does no I/O.

Pods are told apart by uid, because a StatefulSet's successor has the name of the pod that it replaces.
"""

from collections.abc import Sequence
from datetime import datetime, timedelta
from typing import Final

from faultlab.text import join_names, pluralize
from faultlab_kube.objects import get_phase
from faultlab_operator.children.ownership import is_terminating
from faultlab_operator.common.containers import list_container_statuses
from faultlab_operator.common.formatting import join_names_with_was
from faultlab_operator.common.pod_problems import find_pod_problem
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.common.times import format_time, parse_time
from faultlab_operator.common.workloads import abbreviate_names
from faultlab_operator.core.cache import Object
from faultlab_operator.faults.contract import Proof
from faultlab_operator.faults.pod.resource import (
    MAX_PODS,
    OldPod,
    PodFault,
    PodFaultStatus,
    Successor,
    Unready,
    Workload,
)
from faultlab_operator.faults.pod.workloads import belongs_to

STABLE_FOR: Final = timedelta(seconds=3)
"""How long the end state must hold. Without a readiness probe a pod is Ready before it listens, and between
two crashes."""
KUBELET_DELAY: Final = timedelta(seconds=10)
"""How long after its grace period a pod may still be listed."""


def observe(status: PodFaultStatus, pods: Sequence[Object], now: datetime, earliest: datetime) -> None:
    """Records in the status which old pods are terminating or gone, and rebuilds its list of successors from
    the workloads' new pods. A newly seen removal gets the time `earliest`.
    """
    by_uid = {pod["metadata"]["uid"]: pod for pod in pods}
    for old in status.pods:
        pod = by_uid.get(old.uid)
        if pod is None:
            old.removed_at = old.removed_at or format_time(earliest)
            old.gone_at = old.gone_at or format_time(now)
        elif is_terminating(pod):
            old.removed_at = old.removed_at or format_time(earliest)
            grace = timedelta(seconds=pod["metadata"].get("deletionGracePeriodSeconds") or 0)
            old.grace_ends_at = format_time(parse_time(old.removed_at) + grace)
    known = {successor.uid: successor for successor in status.successors}
    successors: list[Successor] = []
    for workload in status.workloads:
        before = set(workload.pods)
        for uid, pod in by_uid.items():
            failed = get_phase(pod) == "Failed"
            if uid not in before and belongs_to(pod, workload) and not is_terminating(pod) and not failed:
                successors.append(_make_successor(pod, workload, known.get(uid), format_time(now)))
    status.successors = successors[:MAX_PODS]


def _make_successor(pod: Object, workload: Workload, known: Successor | None, now: str) -> Successor:
    """Returns the status entry of a replacement pod, keeping the times of its `known` earlier entry.

    A restart or a loss of readiness resets `ready_at`.
    """
    # A Job's successor may be done before anybody sees it Ready.
    ready = is_pod_ready(pod) or get_phase(pod) == "Succeeded"
    restarts = sum(container.get("restartCount", 0) for container in list_container_statuses(pod))
    stayed_ready = known.ready_at if known is not None and known.restarts == restarts else None
    return Successor(
        name=pod["metadata"]["name"],
        uid=pod["metadata"]["uid"],
        workload=workload.name,
        workload_uid=workload.uid,
        seen_at=now if known is None else known.seen_at,
        ready_at=(stayed_ready or now) if ready else None,
        restarts=restarts,
        reason=None if ready else _explain_not_ready(pod)[:253],
    )


def _explain_not_ready(pod: Object) -> str:
    """Returns a short reason why the pod is not Ready: its problem, `ContainersNotReady` or `Pending`."""
    if problem := find_pod_problem(pod):
        return problem.reason
    return "ContainersNotReady" if get_phase(pod) == "Running" else "Pending"


def compute_deadline(fault: PodFault) -> datetime:
    """Returns when the lab stops waiting: `duration` after the last old pod has gone, or should have gone."""
    assert fault.status.injected_at is not None
    duration = timedelta(milliseconds=fault.spec.duration.ms)
    ends = [parse_time(fault.status.injected_at) + duration]
    for pod in fault.status.pods:
        if pod.gone_at:
            ends.append(parse_time(pod.gone_at) + duration)
        elif pod.removed_at:
            ends.append(parse_time(pod.grace_ends_at or pod.removed_at) + max(duration, KUBELET_DELAY))
    return max(ends)


def prove_effect(fault: PodFault, *, final: bool) -> Proof:
    """Returns whether the fault has taken effect, and how. `final` is true once its time is over."""
    if fault.spec.action == "restart":
        return _prove_restart(fault.status, final=final)
    return _prove_removal(fault.status)


def _prove_restart(status: PodFaultStatus, *, final: bool) -> Proof:
    """Returns a proof that holds once each workload has lost a pod or, if `final`, has a rollout that is
    stuck.
    """
    clauses = _describe_gone(status)
    for workload in status.workloads:
        if any(pod.gone_at and pod.workload_uid == workload.uid for pod in status.pods):
            continue
        # A rollout keeps its old pods for as long as the new ones are not Ready.
        if not final or all(pod.ready_at for pod in _list_successors(status, workload)):
            return Proof(False, f"no pod of {workload.display_name} is gone yet")
        clauses.append(f"the rollout of {workload.display_name} began and is stuck")
    return Proof(True, "; ".join(clauses))


def _prove_removal(status: PodFaultStatus) -> Proof:
    """Returns a proof that holds once each pod is gone or was protected by a disruption budget."""
    clauses = _describe_gone(status)
    if remaining := [pod for pod in status.pods if not pod.gone_at and not pod.protected]:
        return Proof(
            False, f"{join_names_with_was(abbreviate_names([pod.name for pod in remaining]))} still there"
        )
    for budget in dict.fromkeys(pod.budget for pod in status.pods if pod.protected):
        spared = [pod for pod in status.pods if pod.protected and pod.budget == budget]
        clauses.append(f"PodDisruptionBudget {budget} refused the eviction of {_format_names(spared)}")
    return Proof(True, "; ".join(clauses))


def _describe_gone(status: PodFaultStatus) -> list[str]:
    """Returns a clause that names the pods that are gone, or no clause if none is."""
    gone = [pod for pod in status.pods if pod.gone_at]
    if not gone:
        return []
    return [f"{_format_names(gone)} {pluralize(len(gone), 'is', 'are')} gone"]


def find_unready(status: PodFaultStatus, workload: Workload) -> list[Unready]:
    """Returns the workload's successors that are not Ready, or else one entry if successors are missing."""
    old = [pod for pod in status.pods if pod.workload_uid == workload.uid]
    successors = _list_successors(status, workload)
    if waiting := [pod for pod in successors if not pod.ready_at]:
        return [Unready(workload=workload.name, pod=pod.name, reason=pod.reason) for pod in waiting]
    gone_count = sum(bool(pod.gone_at) for pod in old)
    return [Unready(workload=workload.name)] if len(successors) < gone_count else []


def is_replaced(status: PodFaultStatus, now: datetime) -> bool:
    """Returns whether all old pods have been gone, and their successors Ready, for at least `STABLE_FOR`."""
    times = [*(pod.gone_at for pod in status.pods), *(pod.ready_at for pod in status.successors)]
    stable = all(time is not None and now - parse_time(time) >= STABLE_FOR for time in times)
    return stable and not any(find_unready(status, workload) for workload in status.workloads)


def _list_successors(status: PodFaultStatus, workload: Workload) -> list[Successor]:
    """Returns the replacement pods in the status that belong to the workload."""
    return [pod for pod in status.successors if pod.workload_uid == workload.uid]


def _format_names(pods: Sequence[OldPod]) -> str:
    """Returns the pods' names as an abbreviated phrase for messages."""
    return join_names(abbreviate_names([pod.name for pod in pods]))
