"""Applies a PATCH body according to its content type."""

from collections.abc import Callable
from typing import Any

import jsonpatch
import jsonpointer
import msgspec
from aiohttp import web

from faultlab_embedded.apiserver.formats import (
    GO_TYPE_NAMES,
    Object,
    describe_json_error,
    load_json,
    load_yaml,
)
from faultlab_embedded.schema.builtin import get_schema
from faultlab_embedded.store.catalog import Resource
from faultlab_embedded.store.errors import BadRequest, PatchFailed, UnsupportedMediaType
from faultlab_embedded.store.patches.strategic import strategic_merge
from faultlab_kube.merge_patch import apply_merge_patch

JSON_PATCH = "application/json-patch+json"
MERGE_PATCH = "application/merge-patch+json"
STRATEGIC_MERGE_PATCH = "application/strategic-merge-patch+json"
APPLY_PATCH = "application/apply-patch+yaml"
MAX_OPERATIONS = 10_000
_PATCH_ERRORS = (
    jsonpatch.JsonPatchException,
    jsonpointer.JsonPointerException,
    TypeError,
    KeyError,
    ValueError,
)

Change = Callable[[Object], Object]


async def read_patch(request: web.Request, resource: Resource) -> Change:
    """Reads a PATCH body and returns a function that applies it.

    Raises UnsupportedMediaType or BadRequest.
    """
    media = request.content_type
    raw = await request.read()
    if media == JSON_PATCH:
        return parse_json_patch(raw)
    if media == MERGE_PATCH:
        patch = _read_object(raw, "error decoding patch: ")
        return lambda obj: _require_object(apply_merge_patch(obj, patch))
    if media == STRATEGIC_MERGE_PATCH and not resource.custom:
        patch = _read_object(raw, "")
        schema = get_schema(resource.group, resource.storage_version, resource.kind)
        return lambda obj: _require_object(strategic_merge(obj, patch, schema))
    if resource.custom:
        raise UnsupportedMediaType(
            "the body of the request was in an unknown format - accepted media types include: "
            f"{JSON_PATCH}, {MERGE_PATCH}, {APPLY_PATCH}"
        )
    raise UnsupportedMediaType("415: Unsupported Media Type", details={})


def parse_apply_body(raw: bytes, name: str) -> Object:
    """Parses the body of a server-side apply to `name`.

    Raises BadRequest if it lacks apiVersion, kind or name.
    """
    try:
        value = load_yaml(raw)
    except ValueError as error:
        raise BadRequest(f"error decoding YAML: error converting YAML to JSON: {error}") from None
    if not isinstance(value, dict):
        raise BadRequest(
            "error decoding YAML: error unmarshaling JSON: while decoding JSON: "
            f"{format_unmarshal_error(value)}"
        )
    if not value.get("apiVersion") or not value.get("kind"):
        group, _, version = str(value.get("apiVersion") or "").rpartition("/")
        raise BadRequest(f"invalid object type: {group}/{version}, Kind={value.get('kind') or ''}")
    meta = value.get("metadata") or {}
    if isinstance(meta, dict) and not meta.get("name"):
        raise BadRequest(
            f"the name of the object ({name} based on URL) was undeterminable: name must be provided"
        )
    return value


def parse_json_patch(raw: bytes) -> Change:
    """Parses an RFC 6902 patch and returns a function that applies it in place or raises PatchFailed.

    Raises BadRequest if the patch is malformed or has more than MAX_OPERATIONS.
    """
    operations = _read_json(raw, "error decoding patch: ")
    if not isinstance(operations, list):
        raise BadRequest(
            f"error decoding patch: {format_unmarshal_error(operations, '[]handlers.jsonPatchOp')}"
        )
    if non_objects := [operation for operation in operations if not isinstance(operation, dict)]:
        raise BadRequest(
            f"error decoding patch: {format_unmarshal_error(non_objects[0], 'handlers.jsonPatchOp')}"
        )
    if len(operations) > MAX_OPERATIONS:
        raise BadRequest(
            f"the JSON patch has {len(operations)} operations, at most {MAX_OPERATIONS} are taken"
        )

    def change(obj: Object) -> Object:
        try:
            for operation in operations:
                obj = jsonpatch.JsonPatch([_relax_replace(operation, obj)]).apply(obj, in_place=True)
        except _PATCH_ERRORS as error:
            # kube-apiserver does not say which operation it was, nor why.
            raise PatchFailed from error
        return _require_object(obj)

    return change


def _relax_replace(operation: Any, obj: Object) -> Any:
    """Turns a `replace` of an object's member into an `add`, and returns other operations unchanged.

    kube-apiserver allows replacing a member that does not exist, which RFC 6902 forbids.
    """
    if operation["op"] != "replace" or not operation["path"]:
        return operation
    parent, _ = jsonpointer.JsonPointer(operation["path"]).to_last(obj)
    return {**operation, "op": "add"} if isinstance(parent, dict) else operation


def _read_object(raw: bytes, prefix: str) -> Object:
    """Decodes a JSON object, or raises BadRequest with a message that begins with `prefix`."""
    value = _read_json(raw, prefix)
    if not isinstance(value, dict):
        raise BadRequest(prefix + format_unmarshal_error(value))
    return value


def _read_json(raw: bytes, prefix: str) -> Any:
    """Decodes any JSON value, or raises BadRequest with a message that begins with `prefix`."""
    try:
        return load_json(raw)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise BadRequest(f"{prefix}{describe_json_error(error)}") from None


def format_unmarshal_error(value: Any, go_type: str = "map[string]interface {}") -> str:
    """Reproduces Go's decoding error for a value that is not the expected object or list."""
    return (
        f"json: cannot unmarshal {GO_TYPE_NAMES.get(type(value), 'number')} into Go value of type {go_type}"
    )


def _require_object(value: object) -> Object:
    """Returns the value if it is a dict, and otherwise raises PatchFailed."""
    if not isinstance(value, dict):
        raise PatchFailed
    return value
