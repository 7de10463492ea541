"""Handles the fields common to all objects: apiVersion, kind and the metadata that the server keeps."""

import json
import uuid
from collections.abc import Sequence

import msgspec

from faultlab_embedded.schema.decoding import format_type_mismatch, get_json_type
from faultlab_embedded.schema.times import now_rfc3339
from faultlab_embedded.store import names
from faultlab_embedded.store.catalog import Resource
from faultlab_embedded.store.errors import (
    BadRequest,
    Conflict,
    FieldError,
    Invalid,
    Unclassified,
    Undecodable,
)
from faultlab_embedded.store.log import Record
from faultlab_embedded.store.metadata import check_metadata, dedupe_owner_references, warn_about_finalizers
from faultlab_embedded.store.strategy import Object

NAMESPACE_MISMATCH_MESSAGE = (
    "the namespace of the provided object does not match the namespace sent on the request"
)
_OMITTED_IF_EMPTY = ("labels", "annotations", "finalizers", "ownerReferences")
SERVER_MANAGED_FIELDS = (
    "uid",
    "creationTimestamp",
    "deletionTimestamp",
    "deletionGracePeriodSeconds",
    "generation",
)


def deep_copy(obj: Object) -> Object:
    """Returns a deep copy made through JSON. Raises BadRequest for values that JSON cannot represent."""
    try:
        copied: Object = msgspec.json.decode(msgspec.json.encode(obj))
    except (TypeError, msgspec.MsgspecError) as error:
        raise BadRequest(f"the object cannot be written as JSON: {error}") from error
    return copied


def ensure_metadata(obj: Object) -> Object:
    """Returns an object's metadata, adding it if missing. Raises BadRequest if it is not an object."""
    meta = obj.setdefault("metadata", {})
    if not isinstance(meta, dict):
        kind = str(obj.get("kind", ""))
        version = str(obj.get("apiVersion", "")).rpartition("/")[2]
        why = format_type_mismatch(get_json_type(meta), "v1.ObjectMeta", kind, "metadata")
        raise Undecodable(kind, version, kind, why)
    return meta


def complete_identity(kind: Resource, obj: Object) -> Object:
    """Fills in a missing apiVersion, kind and namespace, and returns the metadata.

    Raises an API error if the apiVersion or kind is not the resource's.
    """
    if not obj.get("apiVersion"):
        obj["apiVersion"] = kind.api_version()
    if not obj.get("kind"):
        obj["kind"] = kind.kind
    check_type(kind, obj, [kind.api_version(version) for version in kind.versions])
    meta = ensure_metadata(obj)
    if not kind.namespaced:
        meta.pop("namespace", None)
    elif not meta.get("namespace"):
        meta["namespace"] = "default"
    return meta


def check_type(kind: Resource, obj: Object, expected: Sequence[str]) -> None:
    """Raises kube-apiserver's error if the apiVersion is not one of `expected`, or the kind is wrong."""
    sent_version = str(obj["apiVersion"])
    sent_kind = str(obj["kind"])
    version = sent_version.rpartition("/")[2]
    if sent_version in expected and sent_kind == kind.kind:
        return
    if kind.custom and sent_version not in expected:
        raise BadRequest(
            f"the API version in the data ({sent_version}) does not match the expected API version "
            f"({', '.join(expected)})"
        )
    if kind.custom:
        meta = obj.get("metadata")
        name = str(meta.get("name", "")) if isinstance(meta, dict) else ""
        raise Invalid.of(
            sent_kind, kind.group, name, [FieldError.invalid("kind", sent_kind, f"must be {kind.kind}")]
        )
    if sent_version not in expected:
        why = (
            f'no kind "{sent_kind}" is registered for version "{sent_version}" in scheme '
            '"pkg/runtime/scheme.go:110"'
        )
    else:
        package = kind.group.partition(".")[0]
        target_type = f"{package or 'core'}.{kind.kind}"
        why = f"converting ({package}{version}.{sent_kind}) to ({target_type}): unknown conversion"
    raise Undecodable(sent_kind, version, kind.kind, why)


def init_server_metadata(kind: Resource, meta: Object) -> None:
    """Sets the server-managed metadata of a new object: generated name, uid, creation time and generation.

    Drops the client's values for such fields, and raises Unclassified if it set a resourceVersion.
    """
    if meta.get("resourceVersion"):
        raise Unclassified("resourceVersion should not be set on objects to be created")
    if not meta.get("name") and meta.get("generateName"):
        meta["name"] = names.generate(str(meta["generateName"]))
    for server_side in (*SERVER_MANAGED_FIELDS, "selfLink", "resourceVersion"):
        meta.pop(server_side, None)
    meta["uid"] = str(uuid.uuid4())
    meta["creationTimestamp"] = now_rfc3339()
    if kind.generation:
        meta["generation"] = 1


def restore_server_metadata(meta: Object, old: Object) -> None:
    """Restores the server-managed metadata from `old`, since an update may not change it."""
    for field in SERVER_MANAGED_FIELDS:
        if field in old:
            meta[field] = old[field]
        else:
            meta.pop(field, None)
    meta["resourceVersion"] = old["resourceVersion"]


def check_identity(
    kind: Resource, meta: Object, old: Record, subresource: str | None, *, patching: bool
) -> None:
    """Raises an API error if a write is meant for another version, or another object of the same name.

    A status patch of a custom resource ignores all metadata but the version. Kubernetes restores the rest
    before validating, so a different uid is accepted and has no effect.
    """
    version = meta.get("resourceVersion")
    uid = meta.get("uid")
    if version not in (None, "", "0", str(old.version)):
        if not str(version).isdigit():
            raise Unclassified(f"strconv.ParseUint: parsing {json.dumps(version)}: invalid syntax")
        raise Conflict.of(kind.key, old.name)
    if patching and kind.custom and subresource == "status":
        return
    grace = meta.get("deletionGracePeriodSeconds")
    if grace is not None and grace != old.decode()["metadata"].get("deletionGracePeriodSeconds"):
        field = "metadata.deletionGracePeriodSeconds"
        error = FieldError.invalid(field, grace, "field is immutable")
        raise Invalid.of(kind.kind, kind.group, old.name, [error, error])
    if uid in (None, "", old.uid):
        return
    if patching:
        error = FieldError.invalid("metadata.uid", uid, "field is immutable")
        raise Invalid.of(kind.kind, kind.group, old.name, [error, error])
    why = f"Precondition failed: UID in precondition: {uid}, UID in object meta: {old.uid}"
    key_segments = ["/registry", kind.group if kind.custom else "", kind.plural, old.namespace, old.name]
    location = f"Key: {'/'.join(filter(None, key_segments))}, ResourceVersion: 0"
    head = "StorageError: invalid object, Code: 4"
    raise Conflict.of(kind.key, old.name, f"{head}, {location}, AdditionalErrorMsg: {why}")


def drop_empty_metadata(meta: Object) -> None:
    """Removes empty labels, annotations, finalizers and ownerReferences from metadata, in place."""
    for field in _OMITTED_IF_EMPTY:
        if field in meta and not meta[field]:
            del meta[field]


def decode_object(
    kind: Resource,
    obj: Object,
    *,
    strict: bool,
    warnings: list[str] | None,
    duplicate_fields: Sequence[str] = (),
) -> None:
    """Decodes an object by its kind's schema, in place, dropping unknown fields.

    Unknown fields and `duplicate_fields` raise Undecodable if `strict`. Otherwise they are added to
    `warnings`, unless that is None.
    """
    version = obj["apiVersion"].rpartition("/")[2]
    unknown = kind.strategy(version).decode(obj)
    problems = [
        *(f'duplicate field "{path}"' for path in duplicate_fields),
        *(f'unknown field "{path}"' for path in unknown),
    ]
    if problems and strict:
        raise Undecodable(kind.kind, version, kind.kind, f"strict decoding error: {', '.join(problems)}")
    warning_texts = dedupe_owner_references(obj["metadata"])
    if kind.custom:
        warning_texts += warn_about_finalizers(obj["metadata"])
    if warnings is not None:
        warnings.extend([*problems, *warning_texts])


def validate_object(kind: Resource, obj: Object, before: Object | None, subresource: str | None) -> None:
    """Raises Invalid with all validation errors of an object. `before` is the object that it replaces."""
    errors = check_metadata(kind, obj["metadata"], before["metadata"] if before else None)
    version = obj["apiVersion"].rpartition("/")[2]
    errors += kind.strategy(version).validate(obj, before, subresource)
    if errors:
        raise Invalid.of(kind.kind, kind.group, obj["metadata"].get("name", ""), errors)


def restrict_to_subresource(
    obj: Object, before: Object, subresource: str | None, *, has_status: bool
) -> Object:
    """Returns the object to store, keeping only the changes that the subresource may make.

    A status write changes only the status, and a write to the main resource everything but the status.
    """
    if subresource == "status":
        result = {
            **before,
            "metadata": {**before["metadata"], "managedFields": obj["metadata"].get("managedFields")},
        }
        source: Object = obj
    elif subresource is None and has_status:
        result = obj
        source = before
    else:
        return obj
    result.pop("status", None)
    if "status" in source:
        result["status"] = source["status"]
    if result["metadata"].get("managedFields", ...) is None:
        del result["metadata"]["managedFields"]
    return result
