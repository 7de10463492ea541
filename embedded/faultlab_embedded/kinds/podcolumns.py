"""The columns of `kubectl get pods` (kubernetes/pkg/printers/internalversion, printPod)."""

from collections.abc import Mapping
from typing import Any

from faultlab_embedded.kinds.ages import format_age
from faultlab_embedded.kinds.conditions import get_condition, has_condition
from faultlab_embedded.kinds.podspec import is_sidecar, list_long_running_containers
from faultlab_embedded.store.strategy import Object

_TERMINAL_PHASES = {
    "Succeeded": ("Succeeded", "The pod has completed successfully."),
    "Failed": ("Failed", "The pod failed."),
}


def format_pod_ready(obj: Object) -> str:
    """Formats the READY column: ready containers out of all containers, including sidecars."""
    sidecars = [status for status in _get_sidecar_statuses(obj) if status.get("started")]
    ready = sum(bool(status.get("ready")) for status in (*sidecars, *_get_container_statuses(obj)))
    return f"{ready}/{len(list_long_running_containers(obj['spec']))}"


def format_pod_status(obj: Object) -> str:
    """Formats the STATUS column: Terminating, a container's waiting or termination reason, the progress of
    the init containers, or else the pod's phase.
    """
    status = obj.get("status", {})
    reason = status.get("reason") or status.get("phase") or "Unknown"
    if get_condition(obj, "PodScheduled").get("reason") == "SchedulingGated":
        reason = "SchedulingGated"
    if init_statuses := _get_init_progress(obj):
        reason = _format_init_reason(init_statuses, len(obj["spec"].get("initContainers") or []))
    running = False
    for container in reversed(_get_container_statuses(obj)):
        state = container.get("state", {})
        if waiting := state.get("waiting", {}).get("reason"):
            reason = waiting
        elif terminated := state.get("terminated"):
            reason = _format_termination_reason(terminated)
        elif container.get("ready") and "running" in state:
            running = True
    if reason == "Completed" and running:
        reason = "Running" if has_condition(obj, "Ready") else "NotReady"
    if "deletionTimestamp" in obj["metadata"] and status.get("phase") not in _TERMINAL_PHASES:
        return "Terminating"
    return str(reason)


def format_pod_restarts(obj: Object) -> str:
    """Formats the RESTARTS column: the restart count and the age of the last restart.

    It counts the init containers until the pod is initialized, and then the containers and sidecars.
    """
    statuses = (
        [*_get_sidecar_statuses(obj), *_get_container_statuses(obj)]
        if _is_initialized(obj)
        else _get_init_progress(obj)
    )
    count = sum(status.get("restartCount", 0) for status in statuses)
    finish_times = [
        status["lastState"]["terminated"]["finishedAt"]
        for status in statuses
        if status.get("lastState", {}).get("terminated", {}).get("finishedAt")
    ]
    return f"{count} ({format_age(max(finish_times))} ago)" if count and finish_times else str(count)


def build_row_conditions(obj: Object) -> list[Object]:
    """Returns the table row condition `Completed` for a finished pod, and otherwise an empty list."""
    if (
        obj.get("kind") != "Pod"
        or (end := _TERMINAL_PHASES.get(obj.get("status", {}).get("phase", ""))) is None
    ):
        return []
    return [{"type": "Completed", "status": "True", "reason": end[0], "message": end[1]}]


def _get_sidecar_names(obj: Object) -> set[str]:
    """Returns the names of the pod's init containers that are sidecars."""
    return {
        container["name"] for container in obj["spec"].get("initContainers") or [] if is_sidecar(container)
    }


def _get_init_progress(obj: Object) -> list[Object]:
    """Returns the init container statuses up to and including the first unfinished one.

    A sidecar counts as finished once it has started. Returns [] if all have finished.
    """
    seen: list[Object] = []
    sidecars = _get_sidecar_names(obj)
    for container in obj.get("status", {}).get("initContainerStatuses") or []:
        seen.append(container)
        succeeded = container.get("state", {}).get("terminated", {}).get("exitCode") == 0
        if not succeeded and not (container["name"] in sidecars and container.get("started")):
            return seen
    return []


def _is_initialized(obj: Object) -> bool:
    """Returns whether no init container is pending or the pod has the Initialized condition."""
    return not _get_init_progress(obj) or has_condition(obj, "Initialized")


def _get_sidecar_statuses(obj: Object) -> list[Object]:
    """Returns the sidecars' statuses, up to the init container at which kubectl's printer stops."""
    statuses = _get_init_progress(obj) or obj.get("status", {}).get("initContainerStatuses") or []
    return [status for status in statuses if status["name"] in _get_sidecar_names(obj)]


def _get_container_statuses(obj: Object) -> list[Object]:
    """Returns the containers' statuses, or [] until the pod is initialized."""
    return (obj.get("status", {}).get("containerStatuses") or []) if _is_initialized(obj) else []


def _format_init_reason(init_statuses: list[Object], total: int) -> str:
    """Returns the status of an initializing pod, such as "Init:1/3" or "Init:CrashLoopBackOff"."""
    state = init_statuses[-1].get("state", {})
    if terminated := state.get("terminated"):
        return f"Init:{_format_termination_reason(terminated)}"
    waiting = state.get("waiting", {}).get("reason")
    return (
        f"Init:{waiting}"
        if waiting and waiting != "PodInitializing"
        else f"Init:{len(init_statuses) - 1}/{total}"
    )


def _format_termination_reason(terminated: Mapping[str, Any]) -> str:
    """Returns a terminated container's reason, or else "Signal:N" or "ExitCode:N"."""
    signal = terminated.get("signal")
    fallback = f"Signal:{signal}" if signal else f"ExitCode:{terminated.get('exitCode')}"
    return str(terminated.get("reason") or fallback)
