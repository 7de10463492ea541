"""Custom resources: from a CustomResourceDefinition to a resource that is served and checked."""

import json
from collections.abc import Sequence
from typing import Any

from faultlab_embedded.schema.builtin import get_object_meta_schema
from faultlab_embedded.schema.cel import CelRules
from faultlab_embedded.schema.decoding import canonicalize, find_type_error
from faultlab_embedded.schema.structural import (
    IMPLIED_FIELDS,
    normalize_numbers,
    prune,
    prune_embedded,
    set_defaults,
)
from faultlab_embedded.schema.validation import NO_FIELD, validate
from faultlab_embedded.store.catalog import Resource, ScalePaths
from faultlab_embedded.store.errors import FieldError, Undecodable
from faultlab_embedded.store.strategy import Object, Schema, Strategy

_REASONS_BLOCKING_RULES = frozenset(
    (
        "FieldValueNotSupported",
        "FieldValueRequired",
        "FieldValueTooLong",
        "FieldValueTooMany",
        "FieldValueTypeInvalid",
    )
)
_RULES_SKIPPED_ERROR = FieldError.invalid(
    NO_FIELD,
    None,
    "some validation rules were not checked because the object was invalid; correct the existing errors to "
    "complete validation",
)
CRDS = "customresourcedefinitions.apiextensions.k8s.io"
_MAX_REPLICAS = 2**31 - 1


class CustomStrategy(Strategy):
    """Prunes, defaults and validates the objects of one CRD version, by its schema and its CEL rules."""

    def __init__(self, schema: Schema, *, has_status: bool, scale: ScalePaths | None = None) -> None:
        properties = {**(schema.get("properties") or {}), "metadata": get_object_meta_schema()}
        self.schema = {**schema, "properties": properties}
        self._schema = schema
        self._defaults = normalize_numbers(schema)
        self._has_status = has_status
        self._scale = scale
        self._rules = CelRules(schema)

    def get_published_schema(self) -> Schema:
        """Returns the schema of this CRD version, for the OpenAPI document."""
        return self._schema

    def decode(self, obj: Object) -> list[str]:
        """Prunes and normalizes the object in place, and returns the unknown fields that were removed.

        Raises Undecodable if a value in the metadata has the wrong type.
        """
        meta = obj["metadata"]
        problem = find_type_error(meta, get_object_meta_schema(), "ObjectMeta")
        if problem is not None:
            kind = obj["kind"]
            version = obj["apiVersion"].rpartition("/")[2]
            raise Undecodable(kind, version, kind, problem)
        unknown = prune(meta, get_object_meta_schema(), path="metadata")
        canonicalize(meta, get_object_meta_schema())
        for key in [key for key in obj if key not in IMPLIED_FIELDS]:
            obj[key] = normalize_numbers(obj[key])
        unknown += sorted(prune(obj, self._schema, root=True))
        return unknown + prune_embedded(obj, self._schema, get_object_meta_schema())

    def set_defaults(self, obj: Object) -> None:
        """Fills in the object's missing fields with the defaults that the CRD's schema declares."""
        set_defaults(obj, self._defaults)

    def validate(self, obj: Object, old: Object | None, subresource: str | None) -> Sequence[FieldError]:
        """Returns the violations of the schema, the scale fields and the CEL rules.

        The rules are skipped for an object of the wrong shape.
        """
        if subresource == "status":
            errors = self._validate_status(obj)
        else:
            errors = validate(obj, self._schema)
            errors += _validate_scale(obj, self._scale, ("spec",))
        errors += _validate_scale(obj, self._scale, ("status",))
        if not self._rules:
            return errors
        if any(error.reason in _REASONS_BLOCKING_RULES for error in errors):
            # Rules may rely on the schema, so they are evaluated only for objects of the right shape.
            return [*errors, _RULES_SKIPPED_ERROR]
        return [*errors, *self._rules.check(obj, old)]

    def _validate_status(self, obj: Object) -> list[FieldError]:
        """Validates only the status; messages name fields relative to it."""
        schema = (self._schema.get("properties") or {}).get("status")
        if schema is None or "status" not in obj:
            return []
        errors = validate(obj["status"], schema)
        return [FieldError(error.reason, f"status.{error.field}".rstrip("."), error.text) for error in errors]

    def get_generation_fields(self, obj: Object) -> Object:
        """Returns the fields whose change increments the generation.

        These are all fields except the metadata and, if it is a subresource, the status.
        """
        hidden = ("metadata", "status") if self._has_status else ("metadata",)
        return {key: value for key, value in obj.items() if key not in hidden}


def build_custom_resource(crd: Object) -> Resource:
    """Returns the API resource that a valid CustomResourceDefinition defines: its names, served versions,
    subresources, and each version's schema and printer columns.
    """
    spec = crd["spec"]
    served = sorted(
        (version for version in spec["versions"] if version["served"]), key=_rank_version, reverse=True
    )
    storage = next(version for version in spec["versions"] if version["storage"])
    subresources = storage.get("subresources") or {}
    has_status = "status" in subresources
    versions_by_name = {version["name"]: version for version in (*served, storage)}
    names = spec["names"]
    return Resource(
        group=spec["group"],
        versions=tuple(version["name"] for version in served),
        storage_version=storage["name"],
        plural=names["plural"],
        singular=names.get("singular") or names["kind"].lower(),
        kind=names["kind"],
        namespaced=spec["scope"] == "Namespaced",
        short_names=tuple(names.get("shortNames") or ()),
        categories=tuple(names.get("categories") or ()),
        has_status=has_status,
        scale=_parse_scale_paths(subresources.get("scale")),
        generation=True,
        strategies={
            name: CustomStrategy(
                version["schema"]["openAPIV3Schema"],
                has_status=has_status,
                scale=_parse_scale_paths((version.get("subresources") or {}).get("scale")),
            )
            for name, version in versions_by_name.items()
        },
        custom=True,
        selectable=frozenset(
            field["jsonPath"].removeprefix(".") for field in storage.get("selectableFields") or ()
        ),
        columns={
            name: tuple(version.get("additionalPrinterColumns") or ())
            for name, version in versions_by_name.items()
        },
    )


def _validate_scale(obj: Object, scale: ScalePaths | None, roots: tuple[str, ...]) -> list[FieldError]:
    """Returns the errors in the replica counts that the scale subresource reads, in the top-level fields
    `roots`.
    """
    if scale is None:
        return []
    errors: list[FieldError] = []
    for path in (scale.spec_replicas, scale.status_replicas):
        if path.partition(".")[0] in roots:
            errors += _validate_replicas(obj, f".{path}")
    return errors


def _validate_replicas(obj: Object, path: str) -> list[FieldError]:
    """Returns an error if the value at the path is present and is not a valid number of replicas."""
    value: Any = obj
    for key in path.removeprefix(".").split("."):
        if not isinstance(value, dict) or key not in value:
            return []
        value = value[key]
    if isinstance(value, bool) or not isinstance(value, int):
        go_value = json.dumps(value) if isinstance(value, bool) else value
        go_types = {str: "string", float: "float64", bool: "bool", dict: "map[string]interface {}"}
        text = (
            f"{path} accessor error: {go_value} is of the type {go_types.get(type(value), '[]interface {}')}"
        )
        return [FieldError.invalid(path, 0, f"{text}, expected int64")]
    if value < 0:
        return [FieldError.invalid(path, value, "should be a non-negative integer")]
    if value > _MAX_REPLICAS:
        return [FieldError.invalid(path, value, f"should be less than or equal to {_MAX_REPLICAS}")]
    return []


def _parse_scale_paths(paths: dict[str, Any] | None) -> ScalePaths | None:
    """Returns the paths of a CRD's scale subresource without leading dots, or None if it has none."""
    if not paths:
        return None
    selector = paths.get("labelSelectorPath")
    return ScalePaths(
        paths["specReplicasPath"].removeprefix("."),
        paths["statusReplicasPath"].removeprefix("."),
        selector.removeprefix(".") if selector else None,
    )


def _rank_version(version: dict[str, Any]) -> tuple[int, int, int]:
    """Returns a sort key for Kubernetes' version priority: v2 > v1 > v1beta2 > v1beta1 > v1alpha1."""
    name = str(version["name"])
    for rank, word in ((1, "beta"), (0, "alpha")):
        major, separator, minor = name.removeprefix("v").partition(word)
        if separator and major.isdigit():
            return rank, int(major), int(minor or 0)
    major = name.removeprefix("v")
    return (2, int(major), 0) if major.isdigit() else (-1, 0, 0)
