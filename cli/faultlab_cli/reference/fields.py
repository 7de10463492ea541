"""The kinds and their fields, read from the generated CRDs. Imports neither the operator nor pydantic."""

import json
import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path
from typing import Any, Final

from faultlab.text import pluralize
from faultlab_kube.crds import find_crd_folder, parse_crd

Schema = dict[str, Any]

SCENARIO: Final = "Scenario"
VALIDATIONS: Final = "x-kubernetes-validations"
PRESERVE_UNKNOWN_FIELDS: Final = "x-kubernetes-preserve-unknown-fields"
INT_OR_STRING: Final = "x-kubernetes-int-or-string"

_MATCHES: Final = re.compile(r"self\.matches\('([^']*)'\)")
_DURATION: Final = r"^([0-9]{1,7}(\.[0-9]{1,3})?(ms|s|m|h))+$"
_BOUNDS: Final = (
    ("minimum", "maximum", ""),
    ("minLength", "maxLength", " character"),
    ("minItems", "maxItems", " item"),
    ("minProperties", "maxProperties", " key"),
)
_COMMON_FIELD_DESCRIPTIONS: Final = {
    "apiVersion": "The API's group and version: {api_version}.",
    "kind": "The kind of this resource: {kind}.",
    "metadata": "Its `name`, and optionally `namespace`, `labels` and `annotations`, as for any Kubernetes "
    "object.",
}
"""Descriptions of the fields that every kind has. An API server does not allow a CRD to describe them."""


@dataclass(frozen=True)
class Field:
    """A node of a kind's schema. As in `kubectl explain`, list items and map values add no step to `path`."""

    kind: Kind
    path: tuple[str, ...]
    schema: Schema
    required: bool = False

    @property
    def name(self) -> str:
        """The last step of the field's path, or the kind's name for the root."""
        return self.path[-1] if self.path else self.kind.name

    @property
    def full_name(self) -> str:
        """The kind and the path joined with dots, such as `Scenario.spec.load`."""
        return ".".join((self.kind.name, *self.path))

    @property
    def layers(self) -> list[Schema]:
        """The field's own schema, then the schema of its items or values, and so on."""
        layers = [self.schema]
        while isinstance(inner := layers[-1].get("items", layers[-1].get("additionalProperties")), dict):
            layers.append(inner)
        return layers

    @property
    def children(self) -> dict[str, Field]:
        """The fields inside this field by name. For a list or a map, the fields of its elements."""
        innermost = self.layers[-1]
        return {
            name: Field(self.kind, (*self.path, name), schema, name in innermost.get("required", ()))
            for name, schema in innermost.get("properties", {}).items()
        }

    def walk(self) -> Iterator[Field]:
        """Yields every field below this one, each before its children."""
        for child in self.children.values():
            yield child
            yield from child.walk()

    @property
    def description(self) -> str:
        """The description on one line. A list without a description has that of its items."""
        text = next((layer["description"] for layer in self.layers if layer.get("description")), "")
        return " ".join(text.split())

    @property
    def type(self) -> str:
        """The type in words, such as `duration` or `list of objects`."""
        first, *inner = map(get_type_name, self.layers)
        return " of ".join([first, *(f"{name}s" for name in inner)])

    @property
    def default(self) -> str:
        """The default as YAML.

        Empty if there is none, or if it only repeats the defaults of the field's children.
        """
        value = self.schema.get("default")
        child_defaults = {
            name: child.schema["default"]
            for name, child in self.children.items()
            if "default" in child.schema
        }
        return "" if value in (None, "", [], {}, child_defaults) else to_flow_yaml(value)

    @property
    def values(self) -> list[str]:
        """The allowed values of the field or of its items; empty if they are not restricted to a list."""
        return [to_flow_yaml(value) for value in self.layers[-1].get("enum", ())]

    @property
    def limits(self) -> list[str]:
        """The field's bounds, as phrases such as `1 to 16 items` and `each at most 63 characters`."""
        phrases = []
        for depth, layer in enumerate(self.layers):
            if get_type_name(layer) != "duration":
                phrases += [f"each {phrase}" if depth else phrase for phrase in describe_bounds(layer)]
        return phrases

    @property
    def rules(self) -> list[str]:
        """The messages of the field's validation rules, with which an API server refuses a value.

        The rules of durations are left out.
        """
        messages: list[str] = []
        for layer in self.layers:
            if get_type_name(layer) != "duration":
                messages += [rule["message"] for rule in layer.get(VALIDATIONS, ())]
        return list(dict.fromkeys(messages))

    @property
    def nested_kinds(self) -> list[Kind]:
        """The lab's kinds whose `spec` this field may contain, if it is a nested manifest or a patch."""
        children = self.children
        if "spec" not in children or not children["spec"].schema.get(PRESERVE_UNKNOWN_FIELDS):
            return []
        kind_field = children["kind"] if "kind" in children else children["system"].children["kind"]
        return [load_kinds()[name] for name in kind_field.values if name in load_kinds()]


@dataclass(frozen=True)
class Kind:
    """A kind of resource. Its schema is parsed on first use, because parsing all kinds takes a second."""

    name: str
    plural: str
    short_names: tuple[str, ...]
    group: str
    file: Path

    @cached_property
    def _version(self) -> Schema:
        """The first entry of the CRD's `spec.versions`, read from the file on first use."""
        version: Schema = parse_crd(self.file.read_text(encoding="utf-8"))["spec"]["versions"][0]
        return version

    @property
    def api_version(self) -> str:
        """The `apiVersion` of the kind's manifests, as GROUP/VERSION."""
        return f"{self.group}/{self._version['name']}"

    @cached_property
    def root(self) -> Field:
        """The field for a whole manifest, with the fields common to all kinds described and required."""
        schema = self._version["schema"]["openAPIV3Schema"]
        properties = dict(schema["properties"])
        for name, text in _COMMON_FIELD_DESCRIPTIONS.items():
            description = text.format(api_version=self.api_version, kind=self.name)
            properties[name] = {**properties[name], "description": description}
        required = [*_COMMON_FIELD_DESCRIPTIONS, *schema.get("required", ())]
        return Field(self, (), {**schema, "properties": properties, "required": required})

    def has_name(self, word: str) -> bool:
        """Returns whether the word is the kind's name, plural or short name, in any case."""
        return word.lower() in (self.name.lower(), self.plural, *self.short_names)


@cache
def load_kinds() -> dict[str, Kind]:
    """Returns all of the lab's kinds by name. Only the head of each CRD is parsed."""
    by_name = {}
    for file in sorted(find_crd_folder().glob("*.yaml")):
        head, _, _ = file.read_text(encoding="utf-8").partition("\n  versions:")
        spec = parse_documents(head)[0]["spec"]
        names = spec["names"]
        by_name[names["kind"]] = Kind(
            names["kind"], names["plural"], tuple(names["shortNames"]), spec["group"], file
        )
    return by_name


def parse_documents(text: str) -> list[Any]:
    """Parses YAML, with the fast parser where there is one."""
    import yaml  # deferred: `faultlab --help` imports this module

    return list(yaml.load_all(text, getattr(yaml, "CSafeLoader", yaml.SafeLoader)))


def find_pattern(schema: Schema) -> tuple[str, str] | None:
    """Returns the regex that a CEL rule requires of a string, and that rule's message; or None."""
    for rule in schema.get(VALIDATIONS, ()):
        if match := _MATCHES.fullmatch(rule["rule"]):
            return match[1].replace("\\\\", "\\"), rule["message"]
    return None


def to_flow_yaml(value: Any) -> str:
    """Formats a value as YAML on one line, such as `{role: leader}`."""
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key}: {to_flow_yaml(inner)}" for key, inner in value.items()) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(to_flow_yaml, value)) + "]"
    if isinstance(value, float) and value.is_integer():
        return str(int(value))
    is_plain = (
        isinstance(value, str) and re.fullmatch(r"[\w/]([\w/.=: -]*[\w/])?", value) and ": " not in value
    )
    if is_plain and parse_documents(value) == [value]:
        return str(value)
    return json.dumps(value, ensure_ascii=False)


def get_type_name(schema: Schema) -> str:
    """Returns the type as the reference calls it: JSON's type, or `duration`, `quantity`, `list` or `map`."""
    pattern = find_pattern(schema)
    if pattern and pattern[0] == _DURATION:
        return "duration"
    if isinstance(schema.get("additionalProperties"), dict):
        return "map"
    if schema.get(INT_OR_STRING):
        return "quantity"
    name: str = schema["type"]
    return "list" if name == "array" else name


def describe_bounds(schema: Schema) -> Iterator[str]:
    """Yields a phrase for each of the schema's bounds, such as `1 to 16 items`."""
    for lower, upper, unit in _BOUNDS:
        minimum, maximum = schema.get(lower), schema.get(upper)
        units = pluralize((minimum if maximum is None else maximum) or 0, unit) if unit else ""
        if minimum is not None and maximum is not None:
            span = (
                to_flow_yaml(maximum)
                if minimum == maximum
                else f"{to_flow_yaml(minimum)} to {to_flow_yaml(maximum)}"
            )
            yield f"{span}{units}"
        elif minimum is not None:
            yield f"at least {to_flow_yaml(minimum)}{units}"
        elif maximum is not None:
            yield f"at most {to_flow_yaml(maximum)}{units}"
