"""The schemas of the built-in kinds (`builtin.json`, written by `generate`)."""

from functools import cache
from pathlib import Path
from typing import Any

import msgspec

from faultlab_embedded.schema.decoding import GO_TYPE

Schema = dict[str, Any]

REFERENCE = "#/components/schemas/"
META = "io.k8s.apimachinery.pkg.apis.meta.v1"
_GROUPS = {
    "": "io.k8s.api.core",
    "apiextensions.k8s.io": "io.k8s.apiextensions-apiserver.pkg.apis.apiextensions",
    "rbac.authorization.k8s.io": "io.k8s.api.rbac",
}
UNSERVED_KINDS = {
    "v1": ("LimitRange", "PersistentVolume", "PodTemplate", "ReplicationController", "ResourceQuota"),
    "admissionregistration.k8s.io/v1": (
        "MutatingWebhookConfiguration", "ValidatingWebhookConfiguration",
        "MutatingAdmissionPolicy", "MutatingAdmissionPolicyBinding",
        "ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding",
    ),
    "apiregistration.k8s.io/v1": ("APIService",),
    "autoscaling/v1": ("HorizontalPodAutoscaler",),
    "autoscaling/v2": ("HorizontalPodAutoscaler",),
    "batch/v1": ("CronJob",),
    "certificates.k8s.io/v1": ("CertificateSigningRequest",),
    "flowcontrol.apiserver.k8s.io/v1": ("FlowSchema", "PriorityLevelConfiguration"),
    "networking.k8s.io/v1": ("Ingress", "IngressClass", "IPAddress", "ServiceCIDR"),
    "node.k8s.io/v1": ("RuntimeClass",),
    "resource.k8s.io/v1": ("DeviceClass", "ResourceClaim", "ResourceClaimTemplate", "ResourceSlice"),
    "scheduling.k8s.io/v1": ("PriorityClass",),
    "storage.k8s.io/v1": (
        "CSIDriver", "CSINode", "CSIStorageCapacity", "VolumeAttachment", "VolumeAttributesClass",
    ),
}  # fmt: skip
"""The kinds that a real API server stores and the embedded one does not, by their API version."""


def load_definitions() -> dict[str, Schema]:
    """Loads every definition by its OpenAPI name, with `$ref`s unresolved. Not cached, since it is large."""
    loaded: dict[str, Schema] = msgspec.json.decode(Path(__file__).with_name("builtin.json").read_bytes())
    return loaded


def get_definition_name(group: str, version: str, kind: str) -> str:
    """Returns a kind's OpenAPI definition name, such as `io.k8s.api.apps.v1.StatefulSet`."""
    prefix = _GROUPS.get(group) or f"io.k8s.api.{group.partition('.')[0]}"
    return f"{prefix}.{version}.{kind}"


def get_schema(group: str, version: str, kind: str) -> Schema | None:
    """Returns a kind's schema with every `$ref` resolved, or None for an unknown kind.

    The result is a graph that may have cycles (a CRD's schema does). It is shared, so do not modify it.
    """
    return _load_resolved().get(get_definition_name(group, version, kind))


def get_object_meta_schema() -> Schema:
    """Returns the schema of `metadata`."""
    return _load_resolved()[f"{META}.ObjectMeta"]


@cache
def _load_resolved() -> dict[str, Schema]:
    """Returns all built-in schemas by name, with references resolved and Go type names added."""
    raw_definitions = load_definitions()
    resolved: dict[str, Schema] = {name: {} for name in raw_definitions}
    for name, schema in raw_definitions.items():
        resolved[name].update(_resolve(_drop_description(schema), resolved))
        resolved[name][GO_TYPE] = ".".join(name.rsplit(".", 2)[1:])
    for schema in resolved.values():
        _resolve_annotated_refs(schema, resolved, set())
    return resolved


def _drop_description(schema: Schema) -> Schema:
    """Returns a shallow copy of the schema without its top-level description."""
    return {key: value for key, value in schema.items() if key != "description"}


def _resolve(schema: Schema, resolved: dict[str, Schema]) -> Schema:
    """Returns a schema with its plain `$ref`s resolved.

    A `$ref` with sibling keys, such as a merge strategy, is left for `_resolve_annotated_refs`.
    """
    result = _drop_description(schema)
    if "$ref" in schema and isinstance(schema["$ref"], str):
        return result if len(result) > 1 else resolved[schema["$ref"].removeprefix(REFERENCE)]
    if "properties" in schema:
        result["properties"] = {key: _resolve(value, resolved) for key, value in schema["properties"].items()}
    for nested in ("items", "additionalProperties"):
        if isinstance(schema.get(nested), dict):
            result[nested] = _resolve(schema[nested], resolved)
    return result


def _resolve_annotated_refs(schema: Schema, resolved: dict[str, Schema], visited: set[int]) -> None:
    """Replaces each `$ref` that has sibling keys with its target plus those keys, in place."""
    if id(schema) in visited:
        return
    visited.add(id(schema))
    for holder in (schema.get("properties") or {}, schema):
        for key, child in holder.items():
            if not isinstance(child, dict) or (
                holder is schema and key not in ("items", "additionalProperties")
            ):
                continue
            if isinstance(child.get("$ref"), str):
                rest = {name: value for name, value in child.items() if name != "$ref"}
                child = holder[key] = {**resolved[child["$ref"].removeprefix(REFERENCE)], **rest}
            _resolve_annotated_refs(child, resolved, visited)
