"""JSON Schemas (draft 7) of manifests, for editors and linters.

They know more than the CRDs in one way: the `spec` of a fault or system inside a Scenario is that of its
`kind`. They know less in another: rules between fields are CEL, which only an API server runs.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from faultlab_cli.reference.fields import (
    INT_OR_STRING,
    PRESERVE_UNKNOWN_FIELDS,
    Field,
    Kind,
    Schema,
    find_pattern,
)

_STRINGS: Final = {"type": "object", "additionalProperties": {"type": "string"}}
_METADATA: Final[Schema] = {
    "type": "object",
    "properties": {
        "name": {"type": "string", "description": "The resource's name."},
        "namespace": {"type": "string", "description": "Its namespace."},
        "labels": _STRINGS,
        "annotations": _STRINGS,
    },
}


def build_json_schema(kinds: Sequence[Kind]) -> Schema:
    """Builds one self-contained schema for manifests of these kinds.

    The schema accepts any document of another API, so that a file may also contain Deployments and Services.
    """
    definitions: dict[str, Schema] = {}
    api_version = kinds[0].api_version
    is_ours = {"properties": {"apiVersion": {"pattern": f"^{kinds[0].group}"}}}
    return {
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "Faultlab " + (kinds[0].name if len(kinds) == 1 else "manifest"),
        "type": "object",
        "required": ["apiVersion", "kind"],
        "if": is_ours,
        "then": {
            "properties": {
                "apiVersion": {"enum": [api_version]},
                "kind": {"enum": [kind.name for kind in kinds]},
            },
            "allOf": [
                {"if": _build_kind_condition(kind), "then": _build_manifest_schema(kind, definitions)}
                for kind in kinds
            ],
        },
        "definitions": definitions,
    }


def _build_kind_condition(kind: Kind) -> Schema:
    """Returns a schema that matches only the manifests whose `kind` is the given kind."""
    return {"properties": {"kind": {"const": kind.name}}, "required": ["kind"]}


def _build_manifest_schema(kind: Kind, definitions: dict[str, Schema]) -> Schema:
    """Returns the schema of a kind's whole manifest, whose `spec` refers to `definitions`."""
    fields = kind.root.children
    properties: dict[str, Schema] = {
        name: {"description": field.description} for name, field in fields.items()
    }
    properties["metadata"] |= _METADATA
    properties["spec"] = _build_spec_reference(kind, definitions, patch=False)
    return {
        "description": kind.root.description,
        "properties": properties,
        "required": kind.root.schema["required"],
        "additionalProperties": False,
    }


def _build_spec_reference(kind: Kind, definitions: dict[str, Schema], *, patch: bool) -> Schema:
    """Returns a `$ref` to the kind's spec, which it adds to `definitions`. A patch requires no field."""
    name = kind.name + ("Patch" if patch else "Spec")
    if name not in definitions:
        definitions[name] = _convert_field(kind.root.children["spec"], definitions, patch=patch)
    return {"$ref": f"#/definitions/{name}"}


def _convert_field(field: Field, definitions: dict[str, Schema], *, patch: bool) -> Schema:
    """Converts a field and its children from a CRD's schema to JSON Schema that rejects unknown fields.

    With `patch`, no field is required.
    """
    layers = [_strip_extensions(layer) for layer in field.layers]
    innermost = layers[-1]
    if children := field.children:
        innermost["properties"] = {
            name: _convert_field(child, definitions, patch=patch) for name, child in children.items()
        }
        if not field.layers[-1].get(PRESERVE_UNKNOWN_FIELDS):
            innermost["additionalProperties"] = False
    if patch:
        innermost.pop("required", None)
    if field.nested_kinds:
        innermost["properties"]["spec"] = {"type": "object", "description": children["spec"].description}
        innermost["allOf"] = _build_spec_conditions(field, definitions)
    for outer, inner in pairwise(layers):
        outer["items" if "items" in outer else "additionalProperties"] = inner
    return layers[0]


def _build_spec_conditions(field: Field, definitions: dict[str, Schema]) -> list[Schema]:
    """Returns conditional schemas that check a nested `spec` by the kind that is named beside it.

    Adds the schemas that they refer to to `definitions`.
    """
    if "kind" in field.children:
        return [
            {
                "if": _build_kind_condition(kind),
                "then": {"properties": {"spec": _build_spec_reference(kind, definitions, patch=False)}},
            }
            for kind in field.nested_kinds
        ]
    # A change need not name its system, and may then be for any kind.
    patches = {kind: _build_spec_reference(kind, definitions, patch=True) for kind in field.nested_kinds}
    named = [
        {
            "if": {"properties": {"system": _build_kind_condition(kind)}, "required": ["system"]},
            "then": {"properties": {"spec": patch}},
        }
        for kind, patch in patches.items()
    ]
    any_kind = {"properties": {"spec": {"anyOf": list(patches.values())}}}
    return [*named, {"if": {"required": ["system"]}, "else": any_kind}]


def _strip_extensions(schema: Schema) -> Schema:
    """Returns the schema node without `format` and Kubernetes' extensions.

    An int-or-string type and a pattern are restated as plain JSON Schema.
    """
    kept = {key: value for key, value in schema.items() if key != "format" and not key.startswith("x-")}
    if schema.get(INT_OR_STRING):
        kept["type"] = ["string", "integer"]
    if pattern := find_pattern(schema):
        kept["pattern"], kept["patternErrorMessage"] = pattern
    return kept
