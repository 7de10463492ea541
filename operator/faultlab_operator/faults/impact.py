"""Records a fault's impact on each pod: when it began, and which containers were restarted."""

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from datetime import datetime
from typing import Final

from faultlab.contract.replacement import Replacement, SuccessorPod
from faultlab_operator.common.containers import list_container_statuses
from faultlab_operator.common.load_pods import find_load_name
from faultlab_operator.common.times import parse_time
from faultlab_operator.core.cache import Cache, Object
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.resource import (
    MAX_TRACKED,
    FaultResource,
    FaultStatus,
    Onset,
    Restarts,
    WatchedContainer,
)
from faultlab_operator.faults.scope import find_scope, locate_pods
from faultlab_operator.faults.state import is_finished
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND

RESTART_ADVICE: Final = (
    "a liveness probe may have failed or the node was restarted, see `kubectl describe pod`"
)


def list_affected_pods(fault: FaultResource, cache: Cache) -> list[Object]:
    """Returns the existing pods that the fault affects, in order of name."""
    names = sorted(FAULTS[fault.kind_name].touches(fault))
    return [pod for name in names if (pod := cache.get("Pod", fault.target_namespace, name)) is not None]


def find_replaced_pods(fault: FaultResource, cache: Cache) -> list[str]:
    """Returns the affected pods that a user's own system no longer has.

    The list is empty for the lab's own systems, and if the system is not found. A StatefulSet's pods keep
    their names.
    """
    try:
        scope = find_scope(fault, cache)
    except NotYet, Refusal:
        return []
    if scope.system.kind != EXTERNAL_SYSTEM_KIND:
        return []
    gone = FAULTS[fault.kind_name].touches(fault) - {*scope.members, *scope.load_pods}
    return sorted(name for name in gone if find_load_name(name) is None)


def find_pods_being_replaced(fault: FaultResource, faults: Iterable[FaultResource]) -> set[str]:
    """Returns the fault's pods that another fault is replacing right now, both old pods and successors."""
    found: set[str] = set()
    for other, replacement in _iter_replacements(fault, faults):
        if not is_finished(other):
            spared = {pod.name for pod in replacement.refused} - {pod.name for pod in replacement.removed}
            found |= FAULTS[other.kind_name].touches(other) - spared
            found |= {pod.name for pod in replacement.successors}
    return found & FAULTS[fault.kind_name].touches(fault) if found else found


def is_replacing_pods(fault: FaultResource, faults: Iterable[FaultResource]) -> bool:
    """Returns whether another fault is replacing any pods in this fault's namespace right now."""
    return any(not is_finished(other) for other, _ in _iter_replacements(fault, faults))


def match_successors(
    fault: FaultResource, faults: Iterable[FaultResource], members: Collection[str]
) -> dict[str, str]:
    """Maps each of these members that another fault has removed to a new pod of the same workload."""
    found: dict[str, str] = {}
    for _, replacement in _iter_replacements(fault, faults):
        # Those that are Ready come first: they serve already.
        new = sorted(replacement.successors, key=lambda pod: pod.ready_at is None)
        free = [pod for pod in new if pod.name not in members and pod.name not in found.values()]
        for old in replacement.removed:
            successor = next((pod for pod in free if pod.workload == old.workload), None)
            if successor is not None and old.name in members and old.name not in found:
                found[old.name] = successor.name
                free.remove(successor)
    return found


def find_escaped_pods(
    fault: FaultResource, faults: Iterable[FaultResource], cache: Cache, since: datetime
) -> list[str]:
    """Returns the pods that have run outside the fault since `since`, while another fault replaces pods.

    The fault moves from one pod to one successor, and for a while both of them serve.
    """
    found: set[str] = set()
    for _, replacement in _iter_replacements(fault, faults):
        touched = FAULTS[fault.kind_name].touches(fault).union(fault.status.successor_of)
        formerly_touched = {onset.name for onset in fault.status.onsets} - touched
        old = [pod.name for pod in replacement.removed if parse_time(pod.removed_at) < since]
        new = [
            pod.name
            for pod in _iter_extra_pods(fault, replacement, cache, touched | formerly_touched)
            if pod.ready_at and parse_time(pod.ready_at) < since
        ]
        located = locate_pods(
            fault, [*formerly_touched.intersection(old), *new], fault.target_namespace, cache
        )
        found.update(name for name, pod in located.items() if pod.is_running)
    return sorted(found)


def _iter_extra_pods(
    fault: FaultResource, replacement: Replacement, cache: Cache, affected: Collection[str]
) -> Iterator[SuccessorPod]:
    """Yields the unaffected successors in workloads whose earlier pods were all affected."""
    try:
        scope = find_scope(fault, cache)
    except NotYet, Refusal:
        return
    new = {pod.name for pod in replacement.successors}
    earlier = {name: scope.workloads.get(name) for name in scope.members if name not in new}
    earlier |= {pod.name: pod.workload for pod in replacement.removed}
    spared = {workload for name, workload in earlier.items() if name not in affected}
    fully_affected = set(earlier.values()) - spared
    for pod in replacement.successors:
        if pod.workload in fully_affected and pod.name in scope.members and pod.name not in affected:
            yield pod


def _iter_replacements(
    fault: FaultResource, faults: Iterable[FaultResource]
) -> Iterator[tuple[FaultResource, Replacement]]:
    """Yields each selected fault that replaces pods in this fault's namespace, with its progress."""
    for other in faults:
        replaces = FAULTS[other.kind_name].replaces
        acts = other.status.is_true("Selected") and not other.spec.dry_run
        if replaces is not None and acts and other.target_namespace == fault.target_namespace:
            yield other, replaces(other)


def record_onsets(status: FaultStatus, times: Mapping[str, str]) -> None:
    """Records when the fault began on each pod, given RFC 3339 times by pod name.

    A pod keeps its first onset.
    """
    known = {onset.name for onset in status.onsets}
    new = [
        Onset(name=name, began_at=began_at) for name, began_at in sorted(times.items()) if name not in known
    ]
    status.onsets = [*status.onsets, *new][:MAX_TRACKED]
    status.began_at = min(
        (onset.began_at for onset in status.onsets), key=parse_time, default=status.began_at
    )


def record_successors(status: FaultStatus, successor_of: Mapping[str, str]) -> None:
    """Records the latest successor of each pod on which the fault has begun."""
    onsets = []
    for onset in status.onsets:
        successor = successor_of.get(onset.successor or onset.name)
        onsets.append(onset.model_copy(update={"successor": successor}) if successor else onset)
    status.onsets = onsets


def record_restarts(fault: FaultResource, faults: Iterable[FaultResource], cache: Cache) -> bool:
    """Counts containers that were restarted since the last call; returns whether there were any.

    The containers to compare with are kept in the status, so restarts during the operator's absence count.
    A container that one of `faults` killed on purpose does not count.
    """
    status = fault.status
    kind = FAULTS[fault.kind_name]
    killed = kind.kills(fault).union(
        *(
            FAULTS[other.kind_name].kills(other)
            for other in faults
            if other.id != fault.id and other.target_namespace == fault.target_namespace
        )
    )
    touched = kind.touches(fault)
    watched = {
        (container.pod, container.name): container
        for container in status.containers
        if container.pod in touched and container.id not in killed
    }
    new_restarts: Counter[str] = Counter()
    for current, running in _iter_containers(list_affected_pods(fault, cache)):
        key = current.pod, current.name
        if key in watched and watched[key].id != current.id:
            # A replaced pod counts from zero again. After the heal, replacing it is not the fault's doing.
            at_least = 0 if status.healed_at else 1
            new_restarts[current.pod] += max(at_least, current.restart_count - watched.pop(key).restart_count)
        if running and current.id not in killed:
            watched.setdefault(key, current)
    status.containers = [watched[key] for key in sorted(watched)][:MAX_TRACKED]
    total = new_restarts + Counter({restarts.name: restarts.count for restarts in status.restarts})
    status.restarts = [Restarts(name=name, count=total[name]) for name in sorted(total)][:MAX_TRACKED]
    return new_restarts.total() > 0


def describe_restarts(restarts: Collection[Restarts], cause: str = "") -> str:
    """Returns the message of the condition `Restarted`."""
    pods = ", ".join(f"{pod.name} ({'once' if pod.count == 1 else f'{pod.count} times'})" for pod in restarts)
    return f"restarted under this fault without being killed by it: {pods}; {cause or RESTART_ADVICE}"


def _iter_containers(pods: Iterable[Object]) -> Iterable[tuple[WatchedContainer, bool]]:
    """Yields each started container, sidecars included, and whether it is running."""
    for pod in pods:
        for status in list_container_statuses(pod):
            if status.get("containerID"):
                container = WatchedContainer(
                    pod=pod["metadata"]["name"],
                    name=status.get("name", ""),
                    id=status["containerID"],
                    restart_count=status.get("restartCount", 0),
                )
                yield container, not {"waiting", "terminated"} & set(status.get("state") or ())
