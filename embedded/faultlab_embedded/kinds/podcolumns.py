"""The columns of `kubectl get pods` (kubernetes/pkg/printers/internalversion, printPod)."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from faultlab_embedded.kinds.ages import since
from faultlab_embedded.kinds.podspec import is_sidecar, lasting_containers
from faultlab_embedded.store.strategy import Object

_ENDS = {
    "Succeeded": ("Succeeded", "The pod has completed successfully."),
    "Failed": ("Failed", "The pod failed."),
}


def pod_ready(obj: Object) -> str:
    """Formats the READY column: ready containers out of all containers, including sidecars."""
    sidecars = [status for status in _sidecars(obj) if status.get("started")]
    ready = sum(bool(status.get("ready")) for status in (*sidecars, *_containers(obj)))
    return f"{ready}/{len(lasting_containers(obj['spec']))}"


def pod_status(obj: Object) -> str:
    """Formats the STATUS column: a container's waiting or termination reason, else the pod's phase."""
    status = obj.get("status", {})
    reason = status.get("reason") or status.get("phase") or "Unknown"
    if _condition(obj, "PodScheduled").get("reason") == "SchedulingGated":
        reason = "SchedulingGated"
    if init_statuses := _initializing(obj):
        reason = _init_reason(init_statuses, len(obj["spec"].get("initContainers") or []))
    running = False
    for container in reversed(_containers(obj)):
        state = container.get("state", {})
        if waiting := state.get("waiting", {}).get("reason"):
            reason = waiting
        elif terminated := state.get("terminated"):
            reason = _ended(terminated)
        elif container.get("ready") and "running" in state:
            running = True
    if reason == "Completed" and running:
        reason = "Running" if _condition(obj, "Ready").get("status") == "True" else "NotReady"
    if "deletionTimestamp" in obj["metadata"] and status.get("phase") not in _ENDS:
        return "Terminating"
    return str(reason)


def pod_restarts(obj: Object) -> str:
    """Formats the RESTARTS column: the restart count and the age of the last restart.

    It counts the init containers until the pod is initialized, and then the containers and sidecars.
    """
    statuses = [*_sidecars(obj), *_containers(obj)] if _is_initialized(obj) else _initializing(obj)
    count = sum(status.get("restartCount", 0) for status in statuses)
    finish_times = [
        status["lastState"]["terminated"]["finishedAt"]
        for status in statuses
        if status.get("lastState", {}).get("terminated", {}).get("finishedAt")
    ]
    return f"{count} ({since(max(finish_times))} ago)" if count and finish_times else str(count)


def row_conditions(obj: Object) -> list[Object]:
    """Returns the table row conditions of a finished pod."""
    if obj.get("kind") != "Pod" or (end := _ENDS.get(obj.get("status", {}).get("phase", ""))) is None:
        return []
    return [{"type": "Completed", "status": "True", "reason": end[0], "message": end[1]}]


def _condition(obj: Object, kind: str) -> Object:
    conditions = obj.get("status", {}).get("conditions") or []
    return next((condition for condition in conditions if condition.get("type") == kind), {})


def _sidecar_names(obj: Object) -> set[str]:
    return {
        container["name"] for container in obj["spec"].get("initContainers") or [] if is_sidecar(container)
    }


def _initializing(obj: Object) -> list[Object]:
    """Returns the init container statuses up to and including the first unfinished one.

    A sidecar counts as finished once it has started. Returns [] if all have finished.
    """
    seen: list[Object] = []
    sidecars = _sidecar_names(obj)
    for container in obj.get("status", {}).get("initContainerStatuses") or []:
        seen.append(container)
        succeeded = container.get("state", {}).get("terminated", {}).get("exitCode") == 0
        if not succeeded and not (container["name"] in sidecars and container.get("started")):
            return seen
    return []


def _is_initialized(obj: Object) -> bool:
    return not _initializing(obj) or _condition(obj, "Initialized").get("status") == "True"


def _sidecars(obj: Object) -> list[Object]:
    """Returns the sidecars' statuses, up to the init container at which kubectl's printer stops."""
    statuses = _initializing(obj) or obj.get("status", {}).get("initContainerStatuses") or []
    return [status for status in statuses if status["name"] in _sidecar_names(obj)]


def _containers(obj: Object) -> list[Object]:
    """Returns the containers' statuses, or [] until the pod is initialized."""
    return (obj.get("status", {}).get("containerStatuses") or []) if _is_initialized(obj) else []


def _init_reason(begun: list[Object], total: int) -> str:
    state = begun[-1].get("state", {})
    if terminated := state.get("terminated"):
        return f"Init:{_ended(terminated)}"
    waiting = state.get("waiting", {}).get("reason")
    return f"Init:{waiting}" if waiting and waiting != "PodInitializing" else f"Init:{len(begun) - 1}/{total}"


def _ended(terminated: Mapping[str, Any]) -> str:
    signal = terminated.get("signal")
    fallback = f"Signal:{signal}" if signal else f"ExitCode:{terminated.get('exitCode')}"
    return str(terminated.get("reason") or fallback)
