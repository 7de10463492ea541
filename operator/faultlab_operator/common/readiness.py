"""Reads the conditions of an object in the API server's JSON form, such as whether a pod is Ready. Pure."""

from collections.abc import Mapping
from typing import Any

from faultlab.contract.member import EXIT_CONFIG, EXIT_DATA
from faultlab_kube.objects import get_status


def get_condition(obj: Mapping[str, Any], kind: str) -> Mapping[str, Any]:
    """Returns the object's condition of type `kind`; empty if it has none."""
    conditions = get_status(obj).get("conditions") or ()
    return next((condition for condition in conditions if condition.get("type") == kind), {})


def is_pod_ready(pod: Mapping[str, Any] | None) -> bool:
    """Returns whether the pod exists and its Ready condition is True.

    A pod that is being deleted can still be Ready.
    """
    return pod is not None and get_condition(pod, "Ready").get("status") == "True"


def get_last_termination(status: Mapping[str, Any]) -> Mapping[str, Any] | None:
    """Returns how the container with this status last ended, whether or not it has been restarted since."""
    return (status.get("state") or {}).get("terminated") or (status.get("lastState") or {}).get("terminated")


def find_data_loss_exit(pod: Mapping[str, Any]) -> Mapping[str, Any] | None:
    """Returns the container's last termination if it was for lack of data, and otherwise None."""
    return _find_exit(pod, EXIT_DATA)


def describe_refused_config(pod: Mapping[str, Any]) -> str:
    """Returns advice if an unready member last ended because it refused its configuration, or else ""."""
    if is_pod_ready(pod) or _find_exit(pod, EXIT_CONFIG) is None:
        return ""
    return "it refuses its configuration (see its log); if spec.image is older than the operator, remove it"


def _find_exit(pod: Mapping[str, Any], code: int) -> Mapping[str, Any] | None:
    """Returns a container's last termination if it had this exit code, and otherwise None."""
    for container in get_status(pod).get("containerStatuses") or ():
        ended = get_last_termination(container)
        if ended is not None and ended.get("exitCode") == code:
            return ended
    return None
