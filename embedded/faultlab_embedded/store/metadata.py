"""Validates object metadata. Source: apimachinery's `api/validation/objectmeta.go`."""

from faultlab_embedded.store import names
from faultlab_embedded.store.catalog import Resource
from faultlab_embedded.store.errors import FieldError
from faultlab_embedded.store.strategy import Object

FINALIZERS = "metadata.finalizers"
OWNERS = "metadata.ownerReferences"
_OWNER_FIELDS = ("apiVersion", "kind", "name", "uid", "controller", "blockOwnerDeletion")
_GC_FINALIZERS = ("orphan", "foregroundDeletion")
_STANDARD_FINALIZERS = (*_GC_FINALIZERS, "kubernetes")


def check_metadata(kind: Resource, meta: Object, old: Object | None) -> list[FieldError]:
    """Returns the validation errors of an object's metadata. `old` is the metadata that it replaces."""
    errors: list[FieldError] = []
    if not meta.get("name"):
        errors.append(FieldError.required("metadata.name", "name or generateName is required"))
    elif old is None:
        errors += kind.name_rule("metadata.name", str(meta["name"]))
    errors += names.check_labels("metadata.labels", meta.get("labels"))
    errors += names.check_annotations("metadata.annotations", meta.get("annotations"))
    errors += _check_owners(meta.get("ownerReferences") or [])
    errors += _check_finalizers(meta.get("finalizers") or [])
    if old is not None and "deletionTimestamp" in old:
        added = [name for name in meta.get("finalizers") or [] if name not in (old.get("finalizers") or [])]
        if added:
            go_value = "[]string{" + ", ".join(f'"{name}"' for name in added) + "}"
            detail = (
                "no new finalizers can be added if the object is being deleted, "
                f"found new finalizers {go_value}"
            )
            # Kubernetes reports this twice: once from the generic update validation, and once from the
            # kind's.
            errors += [FieldError.forbidden(FINALIZERS, detail)] * 2
    return errors


def dedupe_owner_references(meta: Object) -> list[str]:
    """Drops duplicate owner references, in place. Returns warnings for the client."""
    owners = meta.get("ownerReferences") or []
    kept: list[Object] = []
    duplicate_uids: list[str] = []
    for owner in owners:
        if owner in kept:
            duplicate_uids.append(str(owner.get("uid", "")))
        else:
            kept.append(owner)
    if not duplicate_uids:
        return []
    meta["ownerReferences"] = kept
    return [
        ".metadata.ownerReferences contains duplicate entries; API server dedups owner references in 1.20+, "
        "and may reject such requests as early as 1.24; please fix your requests; duplicate UID(s) observed: "
        + ", ".join(dict.fromkeys(duplicate_uids))
    ]


def warn_about_finalizers(meta: Object) -> list[str]:
    """Returns a warning for each non-standard finalizer without a domain prefix, since such names may
    collide.
    """
    return [
        f'{FINALIZERS}: "{name}": prefer a domain-qualified finalizer name to avoid accidental conflicts '
        "with other finalizer writers"
        for name in meta.get("finalizers") or ()
        if "/" not in name and name not in _STANDARD_FINALIZERS
    ]


def _check_finalizers(finalizers: list[str]) -> list[FieldError]:
    """Returns errors for invalid finalizer names, and for having both garbage collection finalizers."""
    errors: list[FieldError] = []
    for finalizer in finalizers:
        errors += names.check_qualified_name(FINALIZERS, finalizer)
    if all(name in finalizers for name in _GC_FINALIZERS):
        text = f"finalizer {' and '.join(_GC_FINALIZERS)} cannot be both set"
        errors.append(FieldError.invalid(FINALIZERS, finalizers, text))
    return errors


def _check_owners(owners: list[Object]) -> list[FieldError]:
    """Returns errors for incomplete owner references, Events as owners, and several controllers."""
    errors: list[FieldError] = []
    for owner in owners:
        version = str(owner.get("apiVersion", ""))
        is_valid_version = version.count("/") < 2 and bool(version.rpartition("/")[2])
        if not is_valid_version:
            errors.append(FieldError.invalid(f"{OWNERS}.apiVersion", version, "version must not be empty"))
        missing = [field for field in ("kind", "name", "uid") if not owner.get(field)]
        errors += [FieldError.invalid(f"{OWNERS}.{field}", "", "must not be empty") for field in missing]
        if (version, owner.get("kind")) == ("v1", "Event"):
            text = "/v1, Kind=Event is disallowed from being an owner"
            errors.append(FieldError.invalid(OWNERS, _to_go_order(owner), text))
    controllers = [f"{owner.get('kind')}/{owner.get('name')}" for owner in owners if owner.get("controller")]
    for other in controllers[1:]:
        text = (
            'Only one reference can have Controller set to true. Found "true" in references for '
            f"{controllers[0]} and {other}"
        )
        errors.append(FieldError.invalid(OWNERS, [_to_go_order(owner) for owner in owners], text))
    return errors


def _to_go_order(owner: Object) -> Object:
    """Returns an owner reference with its fields in the order in which Go writes them."""
    return {field: owner[field] for field in _OWNER_FIELDS if field in owner}
