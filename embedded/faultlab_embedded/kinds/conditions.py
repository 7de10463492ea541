"""Reads the conditions in an object's status."""

from collections.abc import Mapping
from typing import Any

from faultlab_kube.objects import get_status

Object = Mapping[str, Any]


def get_condition(obj: Object, kind: str) -> Object:
    """Returns the condition of type `kind`, or an empty mapping if the object has none."""
    conditions = get_status(obj).get("conditions") or ()
    return next((condition for condition in conditions if condition.get("type") == kind), {})


def has_condition(obj: Object, kind: str) -> bool:
    """Returns whether the condition of type `kind` is True."""
    return get_condition(obj, kind).get("status") == "True"
