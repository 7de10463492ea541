"""Converts pydantic's JSON schema to the structural schema that an API server accepts.

A structural schema forbids some constructs, which are converted:

- `$ref` is inlined.
- `anyOf` with null becomes the other alternative: an optional field is left out, never null.
- `const` becomes an `enum` of one value, and titles are dropped.
- Rules about `oldSelf` are dropped inside list items, where Kubernetes cannot tell which old item is meant.
"""

from typing import Any

from faultlab_operator.resources.base import Model, Rule

Schema = dict[str, Any]

_DROPPED = ("title", "$defs", "discriminator")
_TRANSITION = "oldSelf"


def build_structural_schema(model: type[Model]) -> Schema:
    """Returns a model's structural schema, which has no references."""
    raw = model.model_json_schema(by_alias=True, mode="validation")
    return _convert_node(raw, raw.get("$defs", {}), in_list=False)


def to_validations(rules: tuple[Rule, ...]) -> list[dict[str, str]]:
    """Converts rules to the entries of `x-kubernetes-validations`."""
    return [{"rule": rule.rule, "message": rule.message} for rule in rules]


def _convert_node(node: Schema, definitions: dict[str, Schema], *, in_list: bool) -> Schema:
    """Returns a node and its children as a structural schema: resolved, and without unsupported keywords.

    Inside lists and maps, CEL transition rules are dropped too.
    """
    node = _resolve_node(node, definitions)
    clean: Schema = {}
    for key, value in node.items():
        if key in _DROPPED or (key == "default" and value is None):
            continue
        if key == "const":
            clean["enum"] = [value]
        elif key == "properties":
            clean[key] = {
                name: _convert_node(inner, definitions, in_list=in_list) for name, inner in value.items()
            }
        elif key == "items" or (key == "additionalProperties" and isinstance(value, dict)):
            clean[key] = _convert_node(value, definitions, in_list=True)
        elif key == "x-kubernetes-validations":
            kept = [rule for rule in value if not (in_list and _TRANSITION in rule["rule"])]
            if kept:
                clean[key] = kept
        else:
            clean[key] = value
    if clean.get("type") == "integer":
        clean["format"] = "int64"
    _mark_conditions(clean)
    return clean


def _resolve_node(node: Schema, definitions: dict[str, Schema]) -> Schema:
    """Returns the node with `$ref` inlined, and `anyOf` replaced by its only choice that is not null.

    Sibling keywords (description, default) take precedence. Raises ValueError unless there is exactly one
    such choice.
    """
    while "$ref" in node or "anyOf" in node:
        siblings = {key: value for key, value in node.items() if key not in ("$ref", "anyOf")}
        if "$ref" in node:
            target = definitions[node["$ref"].rsplit("/", 1)[-1]]
        else:
            choices = [choice for choice in node["anyOf"] if choice.get("type") != "null"]
            if len(choices) != 1:
                raise ValueError(f"no structural schema for a choice among {node['anyOf']}")
            target = choices[0]
        node = {**target, **siblings}
    return node


def _mark_conditions(node: Schema) -> None:
    """Declares a `conditions` list as a map keyed by `type`, as Kubernetes' API conventions require."""
    conditions = node.get("properties", {}).get("conditions")
    if conditions and conditions.get("type") == "array":
        conditions["x-kubernetes-list-type"] = "map"
        conditions["x-kubernetes-list-map-keys"] = ["type"]
