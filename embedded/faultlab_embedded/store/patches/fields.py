"""Sets of fields in the notation of managedFields (FieldsV1), and what server-side apply does with them.

A set is a tree: `f:NAME` a field, `k:{"name":"x"}` an item of a keyed list, `v:"x"` a member of a set-like
list, `.` the containing map or item itself, an empty tree a field that is owned whole.
Source: kubernetes.io, "Server-Side Apply"; sigs.k8s.io/structured-merge-diff.
"""

from typing import Any

import msgspec

from faultlab_embedded.store.strategy import Schema

FieldSet = dict[str, Any]

SELF = "."


def extract(value: Any, schema: Schema, *, containers: bool = True) -> FieldSet:
    """Returns the set of fields that a value specifies.

    With `containers`, maps and lists themselves are in the set too, as for a manager that wrote them whole.
    An applier owns only their items.
    """
    if isinstance(value, dict) and _is_granular(schema):
        field_set: FieldSet = {}
        if containers and "additionalProperties" in schema and value:
            field_set[SELF] = {}
        for key, inner in value.items():
            field_set[f"f:{key}"] = extract(inner, _get_property_schema(schema, key), containers=containers)
        return field_set
    if isinstance(value, list) and (keys := get_list_keys(schema)) is not None:
        field_set = {SELF: {}} if value and containers else {}
        for element in value:
            inside = extract(element, schema.get("items") or {}, containers=containers) if keys else {}
            field_set[_make_item_key(element, keys)] = {SELF: {}, **inside} if keys else {}
        return field_set
    return {}


def merge(live: Any, applied: Any, schema: Schema) -> Any:
    """Returns `live` with `applied` merged in. Keyed lists merge by key, and atomic values are replaced."""
    if isinstance(applied, dict) and isinstance(live, dict) and _is_granular(schema):
        result = dict(live)
        for key, value in applied.items():
            result[key] = merge(live[key], value, _get_property_schema(schema, key)) if key in live else value
        return result
    if isinstance(applied, list) and isinstance(live, list) and (keys := get_list_keys(schema)) is not None:
        return _merge_lists(live, applied, keys, schema)
    return applied


def remove(value: Any, dropped: FieldSet, schema: Schema) -> Any:
    """Returns `value` without the fields in the set `dropped`, and without the maps and lists that this
    empties.
    """
    if isinstance(value, dict):
        result = dict(value)
        for key, subset in dropped.items():
            name = key.removeprefix("f:")
            if key == SELF or name not in result:
                continue
            kept = remove(result[name], subset, _get_property_schema(schema, name)) if subset else None
            if not subset or (kept in ({}, []) and result[name] not in ({}, [])):
                del result[name]
            else:
                result[name] = kept
        return result
    if isinstance(value, list) and (keys := get_list_keys(schema)) is not None:
        items: list[Any] = []
        for element in value:
            subset = dropped.get(_make_item_key(element, keys))
            if subset is None:
                items.append(element)
            elif keys and SELF not in subset:
                items.append(remove(element, subset, schema.get("items") or {}))
        return items
    return value


def find_changed(
    before: Any, after: Any, old: FieldSet, new: FieldSet, schema: Schema, *, only_existing: bool = False
) -> FieldSet:
    """Returns the fields of `new` whose values differ between `before` and `after`.

    With `only_existing`, fields that `before` does not have are ignored.
    """
    result: FieldSet = {}
    for key, subset in new.items():
        if key == SELF:
            if key not in old and not only_existing:
                result[key] = {}
            continue
        old_value = _get_child(before, key, schema)
        new_value = _get_child(after, key, schema)
        child_schema = _get_child_schema(schema, key)
        if old_value is _ABSENT:
            if not only_existing:
                result[key] = subset
            continue
        if not subset:
            if old_value != new_value:
                result[key] = {}
            continue
        inner = find_changed(
            old_value, new_value, old.get(key, {}), subset, child_schema, only_existing=only_existing
        )
        if inner:
            result[key] = inner
    return result


def difference(left: FieldSet, right: FieldSet) -> FieldSet:
    """Returns the fields in `left` but not in `right`."""
    result: FieldSet = {}
    for key, subset in left.items():
        if key not in right:
            result[key] = subset
        elif subset and (inner := difference(subset, right[key])):
            result[key] = inner
    return result


def intersection(left: FieldSet, right: FieldSet) -> FieldSet:
    """Returns the fields in both sets."""
    result: FieldSet = {}
    for key, subset in left.items():
        if key not in right:
            continue
        if not subset or not right[key]:
            if subset == right[key]:
                result[key] = {}
        elif inner := intersection(subset, right[key]):
            result[key] = inner
    return result


def union(left: FieldSet, right: FieldSet) -> FieldSet:
    """Returns the fields in either set."""
    result = dict(left)
    for key, subset in right.items():
        result[key] = union(left[key], subset) if key in left else subset
    return result


def format_paths(owned: FieldSet, prefix: str = "") -> list[str]:
    """Returns a set's leaves as readable paths, like `.spec.containers[name="a"].image`."""
    leaves: list[str] = []
    for key, subset in owned.items():
        if key == SELF:
            continue
        path = prefix + (f".{key[2:]}" if key.startswith("f:") else f"[{_format_item_key(key)}]")
        leaves += format_paths(subset, path) if set(subset) - {SELF} else [path]
    return leaves


def drop_nulls(value: Any) -> Any:
    """Returns a value without its null fields. In an apply, null means the same as omitting the field."""
    if isinstance(value, dict):
        return {key: drop_nulls(inner) for key, inner in value.items() if inner is not None}
    return [drop_nulls(element) for element in value] if isinstance(value, list) else value


def _merge_lists(live: list[Any], applied: list[Any], keys: list[str], schema: Schema) -> list[Any]:
    """Returns the live list with applied items merged into those of the same key, or else appended."""
    items = schema.get("items") or {}
    positions = {_make_item_key(element, keys): index for index, element in enumerate(live)}
    result = list(live)
    for element in applied:
        key = _make_item_key(element, keys)
        if key not in positions:
            positions[key] = len(result)
            result.append(element)
        elif keys:
            result[positions[key]] = merge(result[positions[key]], element, items)
    return result


_ABSENT = object()


def _get_child(value: Any, key: str, schema: Schema) -> Any:
    """Returns the field or list item that a FieldsV1 key names in the value, or _ABSENT."""
    if key.startswith("f:"):
        return value.get(key[2:], _ABSENT) if isinstance(value, dict) else _ABSENT
    keys = get_list_keys(schema)
    if not isinstance(value, list) or keys is None:
        return _ABSENT
    return next((element for element in value if _make_item_key(element, keys) == key), _ABSENT)


def _get_child_schema(schema: Schema, key: str) -> Schema:
    """Returns the schema of the field or list item that a FieldsV1 key names, or {} if unknown."""
    return _get_property_schema(schema, key[2:]) if key.startswith("f:") else schema.get("items") or {}


def _get_property_schema(schema: Schema, name: str) -> Schema:
    """Returns the schema of a declared property, or else that of additional properties, or else {}."""
    child = (schema.get("properties") or {}).get(name, schema.get("additionalProperties"))
    return child if isinstance(child, dict) else {}


def _is_granular(schema: Schema) -> bool:
    """Returns whether an object's fields are owned one by one, as opposed to atomically."""
    return schema.get("x-kubernetes-map-type") != "atomic"


def get_list_keys(schema: Schema) -> list[str] | None:
    """Returns the key fields of a keyed list, [] for a set-like list, and None for an atomic list."""
    kind = schema.get("x-kubernetes-list-type")
    if kind == "map":
        return list(schema.get("x-kubernetes-list-map-keys") or [])
    return [] if kind == "set" else None


def format_item_name(item: Any, keys: list[str]) -> str:
    """Formats the identity of an item in a keyed or set-like list: `name="a"` or `="a"`."""
    return _format_item_key(_make_item_key(item, keys))


def _make_item_key(item: Any, keys: list[str]) -> str:
    """Returns a list item's FieldsV1 key: "k:" and its key fields, or in a set "v:" and its value."""
    if not keys:
        return "v:" + msgspec.json.encode(item).decode()
    values = {key: item.get(key) for key in keys} if isinstance(item, dict) else {}
    # `protocol` is the only key with a default in the built-in kinds. An item that omits it is the same item.
    if "protocol" in keys and values.get("protocol") is None:
        values["protocol"] = "TCP"
    return "k:" + msgspec.json.encode(values, order="sorted").decode()


def _format_item_key(key: str) -> str:
    """Returns a FieldsV1 item key as messages show it, such as `name="web"` or `="value"`."""
    if key.startswith("v:"):
        return "=" + key[2:]
    values = msgspec.json.decode(key[2:])
    return ",".join(f"{name}={msgspec.json.encode(value).decode()}" for name, value in values.items())
