"""Server-side apply, and the ownership of fields.

This is simpler than Kubernetes in two ways, and the same otherwise:
- Ownership is tracked from the first apply on, so objects that were never applied have no managedFields. At
  the first apply of an existing object, its current fields belong to `before-first-apply`.
- Writes of status are tracked only once somebody has applied status.

A field that a manager applied before and omits now is removed, unless another manager owns it too.
"""

from typing import Any

from faultlab_embedded.schema.times import now_rfc3339
from faultlab_embedded.store.catalog import Resource
from faultlab_embedded.store.errors import ApplyConflict
from faultlab_embedded.store.patches import fields
from faultlab_embedded.store.patches.fields import FieldSet
from faultlab_embedded.store.strategy import Object, Schema

APPLY = "Apply"
UPDATE = "Update"
BEFORE_FIRST_APPLY = "before-first-apply"
MAX_UPDATE_MANAGERS = 10
"""The limit on managers with Update entries. As in Kubernetes, the oldest are merged beyond it."""


def create_from_apply(kind: Resource, applied: Object, manager: str) -> Object:
    """Returns the new object that a first apply creates, with its managedFields."""
    owned = _extract_fields(kind, applied, None, containers=False)
    result: Object = fields.drop_nulls(applied)
    if owned:
        result["metadata"]["managedFields"] = [_make_entry(kind, applied, manager, APPLY, None, owned)]
    return result


def merge_applied(
    kind: Resource, live: Object, applied: Object, manager: str, subresource: str | None, *, force: bool
) -> Object:
    """Returns the live object after an apply.

    Unless `force` is set, raises ApplyConflict if it would change fields that other managers own.
    """
    schema = _get_schema(kind)
    entries = live["metadata"].pop("managedFields", None)
    if entries is None:
        everything = _extract_fields(kind, live, None)
        entries = (
            [_make_entry(kind, live, BEFORE_FIRST_APPLY, UPDATE, None, everything)] if everything else []
        )
    applied_fields = _extract_fields(kind, applied, subresource, containers=False)
    previous_entry, others = _split_entries(entries, manager, subresource)
    conflicts = _find_conflicts(others, applied_fields, live, applied, schema)
    if conflicts and not force:
        raise _make_conflict_error(conflicts)
    merged: Object = fields.merge(live, fields.drop_nulls(applied), schema)
    if previous_entry is not None:
        dropped = fields.difference(previous_entry["fieldsV1"], applied_fields)
        for other in others:
            dropped = fields.difference(dropped, other["fieldsV1"])
        merged = fields.remove(merged, dropped, schema)
    for entry, path in conflicts:
        entry["fieldsV1"] = fields.difference(entry["fieldsV1"], path)
    kept = [entry for entry in others if entry["fieldsV1"]]
    new_entry = _make_entry(kind, applied, manager, APPLY, subresource, applied_fields)
    if previous_entry is not None and previous_entry["fieldsV1"] == applied_fields:
        new_entry["time"] = previous_entry["time"]
    merged["metadata"]["managedFields"] = sorted([new_entry, *kept] if applied_fields else kept, key=_rank)
    for implied in ("resourceVersion", "uid"):
        if implied in applied["metadata"]:
            merged["metadata"][implied] = applied["metadata"][implied]
    return merged


def track_update(
    kind: Resource, before: Object, after: Object, manager: str, subresource: str | None
) -> None:
    """Makes the manager of a plain update the owner of the fields it changed, in `after`'s managedFields.

    Other managers lose the changed and removed fields. Nothing is tracked if `before` has no managedFields or
    the writer resets them.
    """
    entries = before["metadata"].get("managedFields")
    sent = after["metadata"].pop("managedFields", None)
    if not entries or sent in ([], [{}]):
        # Ownership is not tracked, or the writer reset it, which Kubernetes allows with an empty list.
        return
    entries = [dict(entry) for entry in entries]
    after["metadata"]["managedFields"] = entries
    if subresource == "status" and not any(entry.get("subresource") for entry in entries):
        return
    old, new = _extract_fields(kind, before, subresource), _extract_fields(kind, after, subresource)
    schema = _get_schema(kind)
    touched = fields.find_changed(before, after, old, new, schema)
    removed = fields.difference(old, new)
    if not touched and not removed:
        return
    own_entry = None
    for entry in entries:
        if entry.get("subresource") != subresource:
            continue
        entry["fieldsV1"] = fields.difference(fields.difference(entry["fieldsV1"], removed), touched)
        if entry["manager"] == manager and entry["operation"] == UPDATE:
            own_entry = entry
    if touched:
        if own_entry is None:
            own_entry = _make_entry(kind, after, manager, UPDATE, subresource, {})
            entries.append(own_entry)
        own_entry["fieldsV1"] = fields.union(own_entry["fieldsV1"], touched)
        own_entry["time"] = now_rfc3339()
    entries = _cap_update_managers([entry for entry in entries if entry["fieldsV1"]])
    after["metadata"]["managedFields"] = sorted(entries, key=_rank)


def _rank(entry: Object) -> tuple[str, ...]:
    """Returns a sort key for Kubernetes' order of entries: Apply before Update, then by time."""
    return tuple(str(entry.get(key, "")) for key in ("operation", "time", "manager", "subresource"))


def _cap_update_managers(entries: list[Object]) -> list[Object]:
    """Merges the oldest Update entries so that at most MAX_UPDATE_MANAGERS remain."""
    updates = [entry for entry in entries if entry["operation"] == UPDATE]
    for extra in updates[1 : max(1, len(updates) - MAX_UPDATE_MANAGERS + 1)]:
        updates[0]["manager"] = "ancient-changes"
        updates[0]["fieldsV1"] = fields.union(updates[0]["fieldsV1"], extra["fieldsV1"])
        entries.remove(extra)
    return entries


def _get_schema(kind: Resource) -> Schema:
    """Returns the schema of the resource's strategy, or an empty schema if it has none."""
    return kind.strategy().schema or {}


def _extract_fields(
    kind: Resource, obj: Object, subresource: str | None, *, containers: bool = True
) -> FieldSet:
    """Returns the fields of an object that a write to `subresource` can own: the status, or else the rest.

    The object's identity and the fields that only the server sets are excluded.
    """
    content: Object = {key: value for key, value in obj.items() if key not in ("apiVersion", "kind")}
    meta = {
        key: value
        for key, value in obj.get("metadata", {}).items()
        if key in ("labels", "annotations", "finalizers", "ownerReferences")
    }
    content["metadata"] = meta
    if not meta:
        del content["metadata"]
    if subresource == "status":
        content = {"status": content["status"]} if "status" in content else {}
    elif kind.has_status:
        content.pop("status", None)
    return fields.extract(content, _get_schema(kind), containers=containers)


def _split_entries(
    entries: list[Object], manager: str, subresource: str | None
) -> tuple[Object | None, list[Object]]:
    """Returns (this manager's Apply entry or None, copies of all other entries)."""
    own_entry = None
    others: list[Object] = []
    for entry in entries:
        same = entry["manager"] == manager and entry.get("subresource") == subresource
        if same and entry["operation"] == APPLY:
            own_entry = entry
        else:
            others.append(dict(entry))
    return own_entry, others


def _find_conflicts(
    others: list[Object], applied_fields: FieldSet, live: Object, applied: Object, schema: Schema
) -> list[tuple[Object, FieldSet]]:
    """Returns (entry, fields) for each other manager that owns fields whose value would change."""
    changed = fields.find_changed(live, applied, {}, applied_fields, schema, only_existing=True)
    conflicts: list[tuple[Object, FieldSet]] = []
    for entry in others:
        overlap = fields.intersection(entry["fieldsV1"], changed)
        if overlap:
            conflicts.append((entry, overlap))
    return conflicts


def _make_conflict_error(conflicts: list[tuple[Object, FieldSet]]) -> ApplyConflict:
    """Returns the ApplyConflict that lists each conflicting field with the manager that owns it."""
    causes: list[dict[str, Any]] = []
    lines: list[str] = []
    for entry, owned in conflicts:
        paths = fields.format_paths(owned)
        owner_text = f'conflict with "{entry["manager"]}"'
        if entry.get("subresource"):
            owner_text += f' with subresource "{entry["subresource"]}"'
        if entry["operation"] == UPDATE:
            owner_text += f" using {entry['apiVersion']}"
        listed = f" {paths[0]}" if len(paths) == 1 else "\n" + "\n".join(f"- {path}" for path in paths)
        plural = "s" if len(paths) > 1 else ""
        lines.append(f"conflict{plural}{owner_text.removeprefix('conflict')}:{listed}")
        causes += [{"reason": "FieldManagerConflict", "message": owner_text, "field": path} for path in paths]
    count = len(causes)
    message = f"Apply failed with {count} conflict{'s' if count > 1 else ''}: " + "\n".join(lines)
    return ApplyConflict(message, details={"causes": causes})


def _make_entry(
    kind: Resource, obj: Object, manager: str, operation: str, subresource: str | None, owned: FieldSet
) -> Object:
    """Returns the `managedFields` entry that says that the manager owns the fields as of now."""
    entry: Object = {
        "manager": manager,
        "operation": operation,
        "apiVersion": obj.get("apiVersion") or kind.api_version(),
        "time": now_rfc3339(),
        "fieldsType": "FieldsV1",
        "fieldsV1": owned,
    }
    if subresource:
        entry["subresource"] = subresource
    return entry
