"""JSON Schemas (draft 7) of manifests, for editors and linters.

They know more than the CRDs in one way: the `spec` of a fault or system inside a Scenario is that of its
`kind`. They know less in another: rules between fields are CEL, which only an API server runs.
"""

from collections.abc import Sequence
from itertools import pairwise
from typing import Final

from faultlab_cli.reference.fields import INT_OR_STRING, OPEN, Field, Kind, Schema, pattern_of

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


def json_schema(wanted: Sequence[Kind]) -> Schema:
    """Builds one self-contained schema for manifests of these kinds.

    The schema accepts any document of another API, so that a file may also contain Deployments and Services.
    """
    definitions: dict[str, Schema] = {}
    api_version = wanted[0].api_version
    is_ours = {"properties": {"apiVersion": {"pattern": f"^{wanted[0].group}"}}}
    return {
        "$schema": "http://json-schema.org/draft-07/schema#",
        "title": "Faultlab " + (wanted[0].name if len(wanted) == 1 else "manifest"),
        "type": "object",
        "required": ["apiVersion", "kind"],
        "if": is_ours,
        "then": {
            "properties": {
                "apiVersion": {"enum": [api_version]},
                "kind": {"enum": [kind.name for kind in wanted]},
            },
            "allOf": [{"if": _is_of(kind), "then": _manifest(kind, definitions)} for kind in wanted],
        },
        "definitions": definitions,
    }


def _is_of(kind: Kind) -> Schema:
    return {"properties": {"kind": {"const": kind.name}}, "required": ["kind"]}


def _manifest(kind: Kind, definitions: dict[str, Schema]) -> Schema:
    fields = kind.root.children
    properties: dict[str, Schema] = {
        name: {"description": field.description} for name, field in fields.items()
    }
    properties["metadata"] |= _METADATA
    properties["spec"] = _spec(kind, definitions, patch=False)
    return {
        "description": kind.root.description,
        "properties": properties,
        "required": kind.root.schema["required"],
        "additionalProperties": False,
    }


def _spec(kind: Kind, definitions: dict[str, Schema], *, patch: bool) -> Schema:
    """Returns a `$ref` to the kind's spec, which it adds to `definitions`. A patch requires no field."""
    name = kind.name + ("Patch" if patch else "Spec")
    if name not in definitions:
        definitions[name] = _converted(kind.root.children["spec"], definitions, patch=patch)
    return {"$ref": f"#/definitions/{name}"}


def _converted(field: Field, definitions: dict[str, Schema], *, patch: bool) -> Schema:
    layers = [_keywords(layer) for layer in field.layers]
    innermost = layers[-1]
    if children := field.children:
        innermost["properties"] = {
            name: _converted(child, definitions, patch=patch) for name, child in children.items()
        }
        if not field.layers[-1].get(OPEN):
            innermost["additionalProperties"] = False
    if patch:
        innermost.pop("required", None)
    if field.nested_kinds:
        innermost["properties"]["spec"] = {"type": "object", "description": children["spec"].description}
        innermost["allOf"] = _specs_by_kind(field, definitions)
    for outer, inner in pairwise(layers):
        outer["items" if "items" in outer else "additionalProperties"] = inner
    return layers[0]


def _specs_by_kind(field: Field, definitions: dict[str, Schema]) -> list[Schema]:
    """Returns conditional schemas that check a nested `spec` by the kind that is named beside it."""
    if "kind" in field.children:
        return [
            {"if": _is_of(kind), "then": {"properties": {"spec": _spec(kind, definitions, patch=False)}}}
            for kind in field.nested_kinds
        ]
    # A change need not name its system, and may then be for any kind.
    patches = {kind: _spec(kind, definitions, patch=True) for kind in field.nested_kinds}
    named = [
        {
            "if": {"properties": {"system": _is_of(kind)}, "required": ["system"]},
            "then": {"properties": {"spec": patch}},
        }
        for kind, patch in patches.items()
    ]
    any_kind = {"properties": {"spec": {"anyOf": list(patches.values())}}}
    return [*named, {"if": {"required": ["system"]}, "else": any_kind}]


def _keywords(schema: Schema) -> Schema:
    """Returns the schema node without Kubernetes' extensions."""
    kept = {key: value for key, value in schema.items() if key != "format" and not key.startswith("x-")}
    if schema.get(INT_OR_STRING):
        kept["type"] = ["string", "integer"]
    if pattern := pattern_of(schema):
        kept["pattern"], kept["patternErrorMessage"] = pattern
    return kept
