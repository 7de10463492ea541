"""Pruning and defaulting by structural schemas. See `validation` for checking.

Source: kubernetes.io, "Extend the Kubernetes API with CustomResourceDefinitions". Used for custom resources
with the schema of their CRD, and for built-in kinds with the schemas of `builtin`.
"""

import copy
from typing import Any

from faultlab_kube.objects import join_path

Schema = dict[str, Any]

IMPLIED_FIELDS = ("apiVersion", "kind", "metadata")
"""Fields that every object and every embedded resource has, whether its schema says so or not."""
PRESERVE = "x-kubernetes-preserve-unknown-fields"
EMBEDDED = "x-kubernetes-embedded-resource"
INT_OR_STRING = "x-kubernetes-int-or-string"


def prune(value: Any, schema: Schema, *, root: bool = False, path: str = "") -> list[str]:
    """Removes the fields that the schema does not declare, in place. Returns their paths.

    At the `root`, `metadata` is left alone, since it has a schema of its own.
    """
    dropped: list[str] = []
    if isinstance(value, list):
        items = schema.get("items")
        if isinstance(items, dict):
            for index, element in enumerate(value):
                dropped += prune(element, items, path=f"{path}[{index}]")
        return dropped
    if not isinstance(value, dict):
        return dropped
    properties = schema.get("properties") or {}
    additional = schema.get("additionalProperties")
    implied = IMPLIED_FIELDS if root or schema.get(EMBEDDED) else ()
    for key in list(value):
        child_path = join_path(path, key)
        if key in implied:
            continue
        if key in properties:
            dropped += prune(value[key], properties[key], path=child_path)
        elif isinstance(additional, dict):
            dropped += prune(value[key], additional, path=child_path)
        elif not additional and not schema.get(PRESERVE):
            dropped.append(child_path)
            del value[key]
    return dropped


def prune_embedded(value: Any, schema: Schema, metadata: Schema, *, path: str = "") -> list[str]:
    """Removes unknown fields from the metadata of embedded resources, in place. Returns their paths."""
    if isinstance(value, list):
        items = schema.get("items")
        children = [(f"{path}[{index}]", element, items) for index, element in enumerate(value)]
    elif isinstance(value, dict):
        properties = schema.get("properties") or {}
        additional = schema.get("additionalProperties")
        children = [
            (join_path(path, key), field_value, properties.get(key, additional))
            for key, field_value in value.items()
        ]
    else:
        return []
    dropped: list[str] = []
    if isinstance(value, dict) and schema.get(EMBEDDED) and isinstance(value.get("metadata"), dict):
        dropped += prune(value["metadata"], metadata, path=f"{path}.metadata")
    for child_path, child_value, child_schema in children:
        if isinstance(child_schema, dict):
            dropped += prune_embedded(child_value, child_schema, metadata, path=child_path)
    return dropped


def normalize_numbers(value: Any) -> Any:
    """Returns the value with whole floats turned into ints (2.0 to 2), as Go writes them."""
    if isinstance(value, dict):
        return {key: normalize_numbers(inner) for key, inner in value.items()}
    if isinstance(value, list):
        return [normalize_numbers(element) for element in value]
    return int(value) if isinstance(value, float) and value.is_integer() and abs(value) < 1e21 else value


def set_defaults(value: Any, schema: Schema) -> None:
    """Fills in defaults, in place.

    A null that the schema does not allow is removed, and counts as missing.
    """
    if isinstance(value, list):
        items = schema.get("items")
        if isinstance(items, dict):
            for element in value:
                set_defaults(element, items)
        return
    if not isinstance(value, dict):
        return
    properties = schema.get("properties") or {}
    additional = schema.get("additionalProperties")
    for key in [key for key, inner in value.items() if inner is None]:
        child = properties.get(key, additional)
        if isinstance(child, dict) and not child.get("nullable"):
            del value[key]
    for key, child in properties.items():
        if "default" in child and key not in value:
            value[key] = copy.deepcopy(child["default"])
        if key in value:
            set_defaults(value[key], child)
    if isinstance(additional, dict):
        for key in value:
            if key not in properties:
                set_defaults(value[key], additional)
