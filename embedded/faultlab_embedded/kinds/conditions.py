"""Reads the conditions in an object's status."""

from typing import Any

from faultlab_kube.objects import Object, get_status


def get_conditions(obj: Object) -> dict[str, dict[str, Any]]:
    """Returns the object's conditions by their types."""
    return {condition.get("type"): condition for condition in get_status(obj).get("conditions") or ()}


def get_condition(obj: Object, kind: str) -> Object:
    """Returns the condition of type `kind`, or an empty mapping if the object has none."""
    return get_conditions(obj).get(kind, {})


def has_condition(obj: Object, kind: str) -> bool:
    """Returns whether the condition of type `kind` is True."""
    return get_condition(obj, kind).get("status") == "True"
