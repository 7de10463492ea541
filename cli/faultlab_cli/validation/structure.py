"""Checks the names, types and values of a manifest's fields against a schema."""

import json
import re
from collections import deque
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Any, Final

from faultlab_cli.reference.fields import (
    INT_OR_STRING,
    PRESERVE_UNKNOWN_FIELDS,
    Schema,
    describe_bounds,
    find_pattern,
    get_type_name,
    to_flow_yaml,
)
from faultlab_cli.reference.suggestions import MAX_LISTED, find_closest, guess_duration, suggest_choice
from faultlab_cli.validation.mistakes import MAX_MISTAKES, Cause, FieldPath, Mistake, format_path
from faultlab_embedded.schema.decoding import GO_TYPE, find_type_error
from faultlab_embedded.schema.validation import validate

MAX_QUOTED_LENGTH: Final = 40
MAX_MISPLACED_DEPTH: Final = 2
"""How many levels down to search for the proper parent of a field that is not indented enough."""

_CHILD_KEYWORDS: Final = ("properties", "additionalProperties", "items", "required")
_EXPECTED: Final = {
    "object": "a mapping",
    "map": "a mapping",
    "list": "a list",
    "string": "text",
    "integer": "a whole number",
    "number": "a number",
    "boolean": "true or false",
    "quantity": "a whole number, or a quantity such as 500m or 64Mi",
}
_LOOKS_LIKE_TOKEN: Final = re.compile(r"(?=\S*\d)\S{16,}")


@dataclass(frozen=True)
class Node:
    """A value of a manifest, with its schema."""

    value: Any
    schema: Schema
    path: FieldPath
    topic: str
    """What `faultlab explain` calls this field."""
    parent: Node | None = None
    is_patch: bool = False
    """Whether required fields may be left out."""

    @property
    def is_builtin(self) -> bool:
        """Whether the node belongs to one of Kubernetes' own types, for which only names and types are
        checked.
        """
        return GO_TYPE in self.schema or (self.parent is not None and self.parent.is_builtin)

    def make_child(self, step: str | int, schema: Schema) -> Node:
        """Returns the node for one field or list item of this node's value, with the given schema."""
        topic = self.topic if isinstance(step, int) else f"{self.topic}.{step}"
        path = (*self.path, step)
        return replace(self, value=self.value[step], schema=schema, path=path, topic=topic, parent=self)


class StructureCheck:
    """Collects the mistakes of the nodes that it visits."""

    def __init__(self) -> None:
        self.mistakes: list[Mistake] = []
        self.valid_nodes: list[Node] = []
        """The nodes that have the right type and size, so that their rules can be evaluated."""

    def add(self, mistake: Mistake) -> None:
        """Adds a mistake, unless its field already has one: a Scenario and the kind inside it share some
        fields.
        """
        if all(known.path != mistake.path for known in self.mistakes):
            self.mistakes.append(mistake)

    def visit(self, node: Node) -> None:
        """Checks the node's value and, if it is valid, its fields or items.

        Adds to `mistakes` and `valid_nodes`. Does nothing once there are more than MAX_MISTAKES.
        """
        if len(self.mistakes) > MAX_MISTAKES:
            return
        if problem := _describe_value_problem(node):
            self.add(Mistake(node.path, problem))
            return
        if not node.is_patch:
            self.valid_nodes.append(node)
        if isinstance(node.value, dict):
            self._visit_fields(node)
        elif isinstance(node.value, list) and "items" in node.schema:
            for index in range(len(node.value)):
                self.visit(node.make_child(index, node.schema["items"]))

    def _visit_fields(self, node: Node) -> None:
        """Visits an object's known fields, and reports the unknown fields and the missing required ones.

        Patches and built-in kinds may omit any field.
        """
        properties = node.schema.get("properties", {})
        additional = node.schema.get("additionalProperties")
        is_closed = bool(properties) and not additional and not node.schema.get(PRESERVE_UNKNOWN_FIELDS)
        for name, value in node.value.items():
            schema = properties.get(name, additional)
            if isinstance(schema, dict):
                if value is not None:
                    self.visit(node.make_child(name, schema))
            # The operator drops null fields from the manifests inside a Scenario.
            elif is_closed and (value is not None or ":" in name) and len(self.mistakes) <= MAX_MISTAKES:
                self.add(_build_unknown_field_mistake(node, name))
        if node.is_patch or node.is_builtin:
            return
        for name in node.schema.get("required", ()):
            if node.value.get(name) is None:
                message = f"required field is missing{_advise_on_missing_field(properties.get(name, {}))}"
                self.add(Mistake((*node.path, name), message, Cause.MISSING_FIELD))


def quote(value: Any, *, is_recognized: bool) -> str:
    """Returns a short scalar for a message, or `the value` for anything that could hide a secret.

    `is_recognized` says that the value resembles a valid one. Any other may be a misplaced password.
    """
    if not is_recognized or isinstance(value, dict | list) or len(str(value)) > MAX_QUOTED_LENGTH:
        return "the value"
    return "the value" if _LOOKS_LIKE_TOKEN.search(str(value)) else json.dumps(value, ensure_ascii=False)


def advise_on_indentation(intended_path: FieldPath) -> str:
    """Returns the advice for a misplaced field: its likely path, and to check the indentation."""
    return f"did you mean {format_path(intended_path)}? Check the indentation"


def _get_expected_type(schema: Schema) -> str:
    """Returns the name of the type that a schema demands, or "" if the schema allows any type."""
    return get_type_name(schema) if "type" in schema or schema.get(INT_OR_STRING) else ""


def _describe_value_problem(node: Node) -> str:
    """Returns what is wrong with the value itself, ignoring its fields or items; empty if nothing is."""
    value = node.value
    if _get_expected_type(node.schema) == "duration":
        return _describe_duration_problem(value, node.schema)
    own_schema = {key: setting for key, setting in node.schema.items() if key not in _CHILD_KEYWORDS}
    if node.is_builtin:
        return _describe_type_problem(node) if find_type_error(value, own_schema) else ""
    errors = validate(value, own_schema)
    if not errors:
        return ""
    if "enum" in own_schema and not isinstance(value, dict | list):
        return _describe_choice_problem(node)
    if validate(value, {key: own_schema[key] for key in ("type", INT_OR_STRING) if key in own_schema}):
        return _describe_type_problem(node)
    if errors[0].reason == "FieldValueDuplicate":
        return "has the same entry twice"
    limits = {key: setting for key, setting in own_schema.items() if key.startswith(("min", "max"))}
    if validate(value, limits):
        verb = "be" if isinstance(value, int | float) else "have"
        actual = to_flow_yaml(value) if isinstance(value, int | float) else len(value)
        return f"must {verb} {', '.join(describe_bounds(limits))}, not {actual}"
    if "pattern" in own_schema:
        return f"must match {own_schema['pattern']}"
    return f"is not a valid {own_schema.get('format', 'value')}"


def _describe_duration_problem(value: Any, schema: Schema) -> str:
    """Returns why a value is not a valid duration, with a suggestion, or "" if the value is valid."""
    pattern = find_pattern(schema)
    assert pattern is not None, "a duration is recognised by its pattern"
    if isinstance(value, str) and not validate(value, {**schema, "pattern": pattern[0]}):
        return ""
    suggestion = guess_duration(value)
    advice = f"did you mean {suggestion}?" if suggestion else "write for example 250ms, 10s, 1.5s or 1m30s"
    return f"{quote(value, is_recognized=bool(suggestion))} is not a duration; {advice}"


def _describe_choice_problem(node: Node) -> str:
    """Returns the message for a value outside its enum, suggesting a choice, quotes or a sibling field."""
    choices = [str(choice) for choice in node.schema["enum"]]
    if isinstance(node.value, bool):
        # YAML reads a bare off or on as a boolean.
        for word in ("on", "yes") if node.value else ("off", "no"):
            if word in choices:
                return f'YAML reads this as {to_flow_yaml(node.value)}; did you mean "{word}", in quotes?'
    advice = suggest_choice(str(node.value), choices, f"faultlab explain {node.topic}")
    is_recognized = find_closest(str(node.value), choices) is not None
    if node.parent is not None and isinstance(node.parent.value, dict):
        # Such as `check: staleRead`, which is an anomaly.
        for name, sibling in node.parent.schema.get("properties", {}).items():
            if node.value in sibling.get("enum", ()) and node.parent.value.get(name) is None:
                advice = f"did you mean {name}: {node.value}?"
                is_recognized = True
    return f"{quote(node.value, is_recognized=is_recognized)} is not a valid choice; {advice}"


def _describe_type_problem(node: Node) -> str:
    """Describes a wrong type. It never quotes the value, which may be a misplaced secret."""
    value = node.value
    expected = _get_expected_type(node.schema)
    problem = f"must be {_EXPECTED.get(expected, 'something else')}"
    if expected == "string" and isinstance(value, int | float):
        # Imported late, so that checking a valid manifest does not load the operator's models.
        from faultlab_operator.scenario.expectation import has_duration_bounds

        is_bound = node.topic in ("Scenario.spec.expect.atMost", "Scenario.spec.expect.atLeast")
        if is_bound and node.parent is not None and has_duration_bounds(node.parent.value):
            return "must be a duration with a unit; write for example 1500ms or 1.5s"
        return f"{problem}; put the value in quotes"
    if expected == "string" and isinstance(value, str):
        return f"is not a valid {node.schema.get('format', 'value')}"
    if expected in ("integer", "number", "boolean") and isinstance(value, str):
        is_quoted = re.fullmatch(r"true|false|-?[\d.]+", value)
        return f"{problem}; remove the quotes" if is_quoted else f"{problem}, not text"
    if expected == "list":
        return f"{problem}; start each entry with `- `, or put the entries in [ ]"
    if expected == "object" and (fields := node.schema.get("properties")) and not node.is_builtin:
        return f"{problem}; {_advise_on_valid_fields(list(fields), node)}"
    return problem


def _advise_on_missing_field(schema: Schema) -> str:
    """Returns a suffix for the message about a missing field that says what to write, or ""."""
    if _get_expected_type(schema) == "duration":
        return "; write for example 10s"
    choices = [str(choice) for choice in schema.get("enum", ())]
    if 0 < len(choices) <= MAX_LISTED:
        return f"; write {'one of ' if len(choices) > 1 else ''}{', '.join(choices)}"
    return f"; it needs {', '.join(schema['required'])}" if schema.get("required") else ""


def _advise_on_valid_fields(fields: Sequence[str], node: Node) -> str:
    """Lists the valid fields or, if there are too many, names the `explain` command that lists them."""
    if len(fields) <= MAX_LISTED:
        return f"the fields here are {', '.join(fields)}"
    return f"`{'kubectl' if node.is_builtin else 'faultlab'} explain {node.topic}` lists the fields"


def _build_unknown_field_mistake(node: Node, key: str) -> Mistake:
    """Returns the mistake for an unknown key, with a guess at its cause: a missing space after the colon,
    wrong indentation or a misspelling.
    """
    fields = list(node.schema["properties"])
    # In `{name:value}` or `NAME=value` the value is part of the key, and must not be repeated.
    name, *rest = re.split(r"[:=]", key, maxsplit=1)
    intended_path: FieldPath | None
    if rest and name in fields:
        intended_path = (*node.path, name)
        advice = f"write `{name}: VALUE`, with a colon and a space"
    else:
        misplaced = _find_misplaced(node, name)
        similar = find_closest(name, [field for field in fields if field != name])
        if misplaced and not (similar and similar.lower().rstrip("s") == name.lower().rstrip("s")):
            intended_path = misplaced
            advice = advise_on_indentation(misplaced)
        elif similar:
            intended_path = (*node.path, similar)
            advice = f"did you mean {similar}?"
        else:
            intended_path = None
            advice = _advise_on_valid_fields(fields, node)
    return Mistake((*node.path, name), f"unknown field; {advice}", Cause.UNKNOWN_FIELD, intended_path)


def _find_misplaced(node: Node, name: str) -> FieldPath | None:
    """Returns the path of the nearest field of this name above or below the node, or None."""
    candidates: list[FieldPath] = []
    pending: deque[tuple[FieldPath, Schema, Any]] = deque([((), node.schema, node.value)])
    while pending:
        steps, schema, value = pending.popleft()
        for field, child in schema.get("properties", {}).items():
            is_written = isinstance(value, dict) and field in value
            is_expected = field in ("spec", "metadata", *schema.get("required", ()))
            if field == name:
                candidates.append((*node.path, *steps, name))
            elif (is_written or is_expected) and len(steps) < MAX_MISPLACED_DEPTH:
                pending.append(((*steps, field), child, value[field] if is_written else None))
    ancestor = node.parent
    while ancestor is not None:
        if name in ancestor.schema.get("properties", {}) and name not in ("kind", "spec"):
            candidates.append((*ancestor.path, name))
        ancestor = ancestor.parent
    return min(candidates, key=lambda path: abs(len(path) - len(node.path) - 1), default=None)
