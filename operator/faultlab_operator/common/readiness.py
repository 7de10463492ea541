"""Reads the conditions of an object in the API server's JSON form, such as whether a pod is Ready. Pure."""

from collections.abc import Mapping
from typing import Any

from faultlab.contract.member import EXIT_DATA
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
    for container in get_status(pod).get("containerStatuses") or ():
        ended = get_last_termination(container)
        if ended is not None and ended.get("exitCode") == EXIT_DATA:
            return ended
    return None
