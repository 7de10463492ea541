"""Reads the conditions of an object in the API server's JSON form, such as whether a pod is Ready. Pure."""

from collections.abc import Mapping
from typing import Any


def get_condition(obj: Mapping[str, Any], kind: str) -> Mapping[str, Any]:
    """Returns the object's condition of type `kind`; empty if it has none."""
    conditions = (obj.get("status") or {}).get("conditions") or ()
    return next((condition for condition in conditions if condition.get("type") == kind), {})


def is_pod_ready(pod: Mapping[str, Any] | None) -> bool:
    """Returns whether the pod exists and its Ready condition is True.

    A pod that is being deleted can still be Ready.
    """
    return pod is not None and get_condition(pod, "Ready").get("status") == "True"
