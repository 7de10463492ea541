"""Strategic merge patch: a merge patch that knows which lists are keyed.

Source: kubernetes/community, `contributors/devel/sig-api-machinery/strategic-merge-patch.md`. What is merged
by which key is read from the kind's schema (`x-kubernetes-patch-merge-key`, `x-kubernetes-patch-strategy`).
"""

from typing import Any

from faultlab_embedded.store.errors import Unclassified
from faultlab_embedded.store.patches.gotext import format_go_value

Schema = dict[str, Any]

PATCH = "$patch"
RETAIN_KEYS = "$retainKeys"
DELETE_FROM = "$deleteFromPrimitiveList/"
ELEMENT_ORDER = "$setElementOrder/"
_DIRECTIVES = (PATCH, RETAIN_KEYS)


def strategic_merge(target: Any, patch: Any, schema: Schema | None) -> Any:
    """Returns `target` with `patch` merged in. Raises Unclassified for an invalid directive."""
    if not isinstance(patch, dict):
        return patch
    directive = patch.get(PATCH)
    if directive == "replace":
        return {key: value for key, value in patch.items() if key != PATCH}
    if directive == "delete":
        return {}
    if directive not in (None, "merge"):
        raise Unclassified(f"unknown patch type: {directive} in map: {format_go_value(patch)}")
    live = target if isinstance(target, dict) else {}
    result = _apply_removals(live, patch)
    for key, value in patch.items():
        if key in _DIRECTIVES or key.startswith((DELETE_FROM, ELEMENT_ORDER)):
            continue
        if value is None:
            result.pop(key, None)
        else:
            result[key] = _merge_field(result.get(key), value, _get_child_schema(schema, key))
    for field, order in _list_directives(patch, ELEMENT_ORDER):
        if isinstance(result.get(field), list):
            merge_key = _get_merge_key(_get_child_schema(schema, field))
            result[field] = _reorder(result[field], order, live.get(field) or [], merge_key)
    return result


def _apply_removals(live: dict[str, Any], patch: dict[str, Any]) -> dict[str, Any]:
    """Returns a copy of `live` without what `$retainKeys` and `$deleteFromPrimitiveList` remove."""
    result = dict(live)
    if RETAIN_KEYS in patch:
        keep = set(patch[RETAIN_KEYS])
        result = {key: value for key, value in result.items() if key in keep}
    for field, deleted in _list_directives(patch, DELETE_FROM):
        result[field] = [element for element in result.get(field) or [] if element not in deleted]
    return result


def _list_directives(patch: dict[str, Any], prefix: str) -> list[tuple[str, Any]]:
    """Returns the field and the value of each directive that is written as `prefix` and a field's name."""
    return [(key.removeprefix(prefix), value) for key, value in patch.items() if key.startswith(prefix)]


def _merge_field(current: Any, value: Any, schema: Schema | None) -> Any:
    """Returns one field's patched value. Objects and mergeable lists are merged, and the rest replaced."""
    if isinstance(value, dict):
        if value.get(PATCH) == "delete":
            return {}
        return strategic_merge(current if isinstance(current, dict) else {}, value, schema)
    if not isinstance(value, list) or not _has_merge_strategy(schema):
        return value
    key = _get_merge_key(schema)
    live = current or []
    if key is None:
        merged = [*live, *(element for element in value if element not in live)]
    else:
        merged = _merge_keyed(live, value, key, (schema or {}).get("items"))
    return _reorder(merged, value, live, key)


def _merge_keyed(current: list[Any], patch: list[Any], key: str, schema: Schema | None) -> list[Any]:
    """Returns the list with the patch's items merged by `key`, obeying `$patch` delete and replace."""
    if any(isinstance(element, dict) and element.get(PATCH) == "replace" for element in patch):
        return [element for element in patch if not (isinstance(element, dict) and PATCH in element)]
    result = list(current)
    for element in patch:
        if not isinstance(element, dict) or key not in element:
            raise Unclassified(f"map: {format_go_value(element)} does not contain declared merge key: {key}")
        position = next((index for index, old in enumerate(result) if old.get(key) == element[key]), None)
        if element.get(PATCH) == "delete":
            result = [old for old in result if old.get(key) != element[key]]
        elif position is None:
            result.append(strategic_merge({}, element, schema))
        else:
            result[position] = strategic_merge(result[position], element, schema)
    return result


def _reorder(items: list[Any], order: list[Any], live: list[Any], key: str | None) -> list[Any]:
    """Returns the items, with those that `order` names in that order.

    The others keep the order that they had in `live`, and go before the next named item that they preceded.
    """

    def identity(item: Any) -> Any:
        return item.get(key) if isinstance(item, dict) and key else item

    order_keys = [identity(element) for element in order]
    live_keys = [identity(element) for element in live]
    named = sorted(
        (element for element in items if identity(element) in order_keys),
        key=lambda element: order_keys.index(identity(element)),
    )
    others = [element for element in items if identity(element) not in order_keys]
    others.sort(
        key=lambda element: (
            live_keys.index(identity(element)) if identity(element) in live_keys else len(live_keys)
        )
    )
    result: list[Any] = []
    while named and others:
        left, right = identity(others[0]), identity(named[0])
        came_before = (
            left in live_keys and right in live_keys and live_keys.index(left) < live_keys.index(right)
        )
        result.append((others if came_before else named).pop(0))
    return [*result, *named, *others]


def _get_child_schema(schema: Schema | None, key: str) -> Schema | None:
    """Returns the schema of a declared property, or else that of additional properties, or else None."""
    if schema is None:
        return None
    child = (schema.get("properties") or {}).get(key)
    if child is None:
        child = schema.get("additionalProperties")
    return child if isinstance(child, dict) else None


def _has_merge_strategy(schema: Schema | None) -> bool:
    """Returns whether the schema says that a patch merges into the list instead of replacing it."""
    return "merge" in str((schema or {}).get("x-kubernetes-patch-strategy", "")).split(",")


def _get_merge_key(schema: Schema | None) -> str | None:
    """Returns the name of the field that identifies a list's items in a patch, or None."""
    key = (schema or {}).get("x-kubernetes-patch-merge-key")
    return str(key) if key else None
