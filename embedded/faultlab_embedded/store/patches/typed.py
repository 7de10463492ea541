"""Type checks for server-side apply, which refuses values that are not as the kind's schema declares them.

Source of rules and wording: sigs.k8s.io/structured-merge-diff, `typed/validate.go`.
"""

import json
from collections import Counter
from typing import Any

from faultlab_embedded.store.catalog import Resource
from faultlab_embedded.store.errors import Unclassified
from faultlab_embedded.store.patches.fields import format_item_name, get_list_keys
from faultlab_embedded.store.patches.gotext import format_go_value
from faultlab_embedded.store.strategy import Object, Schema

_SCALARS: dict[str, tuple[str, tuple[type, ...]]] = {
    "string": ("string", (str,)),
    "boolean": ("boolean", (bool,)),
    "integer": ("numeric (int or float)", (int, float)),
    "number": ("numeric (int or float)", (int, float)),
}
_UNDECLARED_OK = ("additionalProperties", "x-kubernetes-preserve-unknown-fields")


def check_applied(kind: Resource, version: str, obj: Object) -> None:
    """Raises Unclassified (a 500, as in kube-apiserver) naming every value that does not match the schema."""
    schema = kind.strategy(version).schema
    if schema is None:
        return
    content = {key: value for key, value in obj.items() if key not in ("apiVersion", "kind")}
    errors = _check_value(content, schema, "")
    if not errors:
        return
    meta = obj.get("metadata") or {}
    identity = f"{meta.get('namespace', '')}/{meta.get('name', '')}; {kind.group}/{version}, Kind={kind.kind}"
    details = errors[0] if len(errors) == 1 else "errors:\n" + "\n".join(f"  {error}" for error in errors)
    raise Unclassified(f"failed to create typed patch object ({identity}): {details}")


def _check_value(value: Any, schema: Schema, path: str) -> list[str]:
    """Returns a message for each part of the value that does not have the type in the schema."""
    kind = schema.get("type")
    if value is None or schema.get("x-kubernetes-int-or-string") or schema.get("format") == "quantity":
        return []
    if kind == "array":
        return _check_list(value, schema, path)
    if kind == "object" or "properties" in schema:
        return _check_map(value, schema, path)
    if kind not in _SCALARS:
        return []
    expected, types = _SCALARS[kind]
    if isinstance(value, types) and (bool in types or not isinstance(value, bool)):
        return []
    if isinstance(value, dict | list):
        return [f"{path}: expected {expected}, got &{{{format_go_value(value)}}}"]
    return [f"{path}: expected {expected}, got &value.valueUnstructured{{Value:{json.dumps(value)}}}"]


def _check_map(value: Any, schema: Schema, path: str) -> list[str]:
    """Returns messages if the value is not a map, or has undeclared or wrongly typed fields."""
    if not isinstance(value, dict):
        return [f"{path}: expected map, got &{{{format_go_value(value)}}}"]
    properties = schema.get("properties") or {}
    others = schema.get("additionalProperties")
    allows_unknown = not properties or any(schema.get(word) for word in _UNDECLARED_OK)
    errors: list[str] = []
    for key, inner in value.items():
        child = properties.get(key, others)
        if isinstance(child, dict):
            errors += _check_value(inner, child, f"{path}.{key}")
        elif not allows_unknown:
            errors.append(f"{path}.{key}: field not declared in schema")
    return errors


def _check_list(value: Any, schema: Schema, path: str) -> list[str]:
    """Returns messages if the value is not a list, or has duplicate keys or wrongly typed elements."""
    if not isinstance(value, list):
        return [f"{path}: expected list, got &{{{format_go_value(value)}}}"]
    keys = get_list_keys(schema)
    names = [f"[{format_item_name(element, keys)}]" for element in value] if keys is not None else []
    errors = [
        f"{path}: duplicate entries for key {name}" for name, count in Counter(names).items() if count > 1
    ]
    for index, element in enumerate(value):
        where = names[index] if names else f"[{index}]"
        errors += _check_value(element, schema.get("items") or {}, path + where)
    return errors
