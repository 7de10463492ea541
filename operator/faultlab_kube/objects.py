"""Reads Kubernetes objects in the API server's JSON form, where any part may be missing or null. Pure."""

from collections.abc import Mapping
from typing import Any

Object = Mapping[str, Any]


def get_labels(obj: Object) -> dict[str, str]:
    """Returns the object's labels; empty if it has none."""
    return (obj.get("metadata") or {}).get("labels") or {}


def get_annotations(obj: Object) -> dict[str, str]:
    """Returns the object's annotations; empty if it has none."""
    return (obj.get("metadata") or {}).get("annotations") or {}


def get_status(obj: Object) -> dict[str, Any]:
    """Returns the object's status; empty if it has none."""
    return obj.get("status") or {}


def get_phase(obj: Object) -> str | None:
    """Returns the phase in the object's status; None until one is reported."""
    return get_status(obj).get("phase")


def has_ended(pod: Object) -> bool:
    """Returns whether the pod is over, so that its kubelet will start none of its containers again."""
    return get_phase(pod) in ("Failed", "Succeeded")


def format_labels(labels: Mapping[str, str]) -> str:
    """Formats labels as a selector in the syntax of `kubectl -l`: `app=db,tier=a`."""
    return ",".join(f"{name}={value}" for name, value in labels.items())


def join_path(path: str, name: str) -> str:
    """Returns the path of a field, "path.name", or only the name if the path is empty."""
    return f"{path}.{name}" if path else name
