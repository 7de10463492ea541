"""Makes an API server's validation error readable: one error on each line, with suggested corrections.

The server only names the path. The suggestions for the lab's own kinds come from their generated CRDs.
"""

import difflib
import re
from typing import Any, Final

from faultlab_cli.reference.suggestions import MAX_LISTED, find_closest

_NOISE: Final = re.compile(
    r", <nil>: Invalid value: null: some validation rules were not checked[^\]]*(?=\])"
)
"""Text that the server appends to every type error. It contains nothing to act on."""
_UNSUPPORTED: Final = re.compile(
    r'Unsupported value: ("[^"]*"|[^:]*): supported values: ("[^"]*"(?:, "[^"]*")*)'
)
_ERROR_LIST: Final = re.compile(r" is invalid: \[(.*)\]$")
_NEXT_ERROR: Final = re.compile(
    r", (?=[\w<][^\s,]*: (?:(?:Invalid|Required|Unsupported|Duplicate) value|Forbidden|Too long|Too many))"
)
_KIND: Final = re.compile(r'Kind=(\w+)|(\w+) in version "|^(\w+) \S+ is refused')
_UNKNOWN_FIELD: Final = re.compile(
    r'unknown field "([^"]+)"|(?:^|[ :])\.([\w.\[\]]+): field not declared in schema'
)
_WRONG_TYPE: Final = re.compile(
    r"(?<!\S)\.(\S+): expected (numeric|string|boolean|map|list)(?: \(int or float\))?, got .*"
)
"""The rest of the line is the value, as Go prints its own structures."""
_NOT_TYPED: Final = re.compile(r"failed to create typed patch object \([^/;]*/([^;]*); [^)]*Kind=(\w+)\)")
_TYPE_HINTS: Final = {
    "numeric": "a number, without quotes or a unit",
    "string": "a string, in quotes",
    "boolean": "true or false, without quotes",
    "map": "an object, such as {name: value}",
    "list": "a list, such as [a, b]",
}


def add_field_hints(message: str) -> str:
    """Returns the server's message in readable form, with hints for unknown fields of the lab's kinds."""
    message = _UNSUPPORTED.sub(_shorten_unsupported, _NOISE.sub("", message))
    message = _ERROR_LIST.sub(_split_error_list, message)
    kind = _KIND.search(message)
    unknown = _UNKNOWN_FIELD.findall(message)
    if kind is None:
        return message
    name = str(kind[kind.lastindex or 0])
    message, wrong_types = _WRONG_TYPE.subn(
        lambda match: _describe_expected_type(name, match[1], match[2]), message
    )
    if wrong_types:
        message = _NOT_TYPED.sub(r'\2 "\1" is invalid', message)
    suggestions = [_suggest_field(name, strict or applied) for strict, applied in unknown]
    return "; ".join([message, *(suggestion for suggestion in dict.fromkeys(suggestions) if suggestion)])


def _shorten_unsupported(match: re.Match[str]) -> str:
    """Replaces the list of supported values in an error with the closest value.

    If none is close, a short list stays, and a long list becomes a pointer to `faultlab explain`.
    """
    choices = re.findall(r'"([^"]*)"', match[2])
    if suggestion := find_closest(match[1].strip('"'), choices):
        return f"Unsupported value: {match[1]}: did you mean {suggestion}?"
    if len(choices) <= MAX_LISTED:
        return match[0]
    return f"Unsupported value: {match[1]}: `faultlab explain` lists the {len(choices)} choices"


def _split_error_list(match: re.Match[str]) -> str:
    """Rewrites a matched list of errors with one error on each line. A single error stays as it is."""
    errors = _NEXT_ERROR.split(match[1])
    return "\n  ".join([" is invalid:", *errors]) if len(errors) > 1 else match[0]


def _describe_expected_type(kind: str, path: str, expected: str) -> str:
    """Says what to write in a field that has the wrong type, with an example if it is an object."""
    schema = _find_field_schema(kind, _split_path(path))
    field_names = sorted(schema.get("properties", {}))
    if expected != "map" or not field_names:
        return f"{path}: write {_TYPE_HINTS[expected]}"
    example = ", ".join(f"{name}: ..." for name in schema.get("required") or field_names[:1])
    fields = f" (its fields are {', '.join(field_names)})" if 1 < len(field_names) <= MAX_LISTED else ""
    return f"{path}: write an object, such as {{{example}}}{fields}"


def _split_path(path: str) -> list[str]:
    """Splits a field path at its dots. A list index becomes the step `[]`."""
    return re.sub(r"\[[^\]]*\]", ".[]", path).split(".")


def _suggest_field(kind: str, path: str) -> str:
    """Returns a hint for the unknown field at `path`: similar names, or the valid names. It may be empty."""
    *parents, unknown_name = _split_path(path)
    field_names = sorted(_find_field_schema(kind, parents).get("properties", {}))
    parent_path = ".".join(parents).replace(".[]", "[]") or kind
    similar = difflib.get_close_matches(unknown_name, field_names, n=2)
    if similar:
        return f"did you mean {' or '.join(similar)}?"
    return f"{parent_path} has {', '.join(field_names)}" if 0 < len(field_names) <= MAX_LISTED else ""


def _find_field_schema(kind: str, path: list[str]) -> dict[str, Any]:
    """Returns the OpenAPI schema of a resource's field, or an empty dict for an unknown kind or path.

    In `path`, `[]` stands for the items of a list.
    """
    from faultlab_cli.reference.fields import load_kinds  # deferred to keep start-up fast

    schema: dict[str, Any] = load_kinds()[kind].root.schema if kind in load_kinds() else {}
    for name in path:
        schema = schema.get("items", {}) if name == "[]" else schema.get("properties", {}).get(name, {})
    return schema
