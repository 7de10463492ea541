"""Decodes objects of built-in kinds as Kubernetes' Go types do.

Values of the wrong type are rejected with the messages of Go's decoder, and the rest is normalized.

Source: Go's `encoding/json` and apimachinery's types with a decoder of their own (Time, MicroTime, Quantity,
IntOrString).
"""

import base64
import re
from datetime import UTC, datetime
from typing import Any

from faultlab_embedded.schema import quantity
from faultlab_embedded.schema.structural import INT_OR_STRING, PRESERVE, Schema
from faultlab_embedded.schema.times import format_micro_time, format_time
from faultlab_kube.objects import join_path

GO_TYPE = "x-go-type"
"""The schema key under which `builtin` stores a definition's Go type name."""
_INT_LIMITS = {"int32": 2**31, "int64": 2**63}
_SECONDS_LAYOUT = "2006-01-02T15:04:05Z07:00"
_MICROSECONDS_LAYOUT = "2006-01-02T15:04:05.000000Z07:00"
_LAYOUT_ELEMENT = re.compile(r"2006|01|02|15|04|05|\.000000|Z07:00|.")
_ELEMENT_PATTERNS = {
    "2006": r"\d{4}",
    "01": r"0[1-9]|1[0-2]",
    "02": r"\d\d",
    "15": r"[01]\d|2[0-3]",
    "04": r"[0-5]\d",
    "05": r"[0-5]\d",
    ".000000": r"\.\d{6}",
    "Z07:00": r"Z|[+-]\d\d:\d\d",
}
_NO_BASE64 = re.compile(r"[^A-Za-z0-9+/=\r\n]")


def find_type_error(value: Any, schema: Schema, struct: str = "", path: str = "") -> str | None:
    """Returns Go's error for the first value, in document order, that has the wrong type; or None.

    `struct` is the innermost Go type around the value, and `path` the fields that lead to it.
    """
    if value is None or schema.get(PRESERVE):
        return None
    if schema.get(INT_OR_STRING):
        return _check_int_or_string(value, schema, struct, path)
    kind = schema.get("type")
    if kind == "array" and isinstance(value, list):
        return _check_array(value, schema, struct, path)
    if kind in (None, "object") and isinstance(value, dict):
        return _check_object(value, schema, struct, path)
    if kind is None:
        return None
    return _check_scalar(value, schema, struct, path)


def _check_array(value: list[Any], schema: Schema, struct: str, path: str) -> str | None:
    """Returns the message for the first element that has the wrong type, or None."""
    items = schema.get("items") or {}
    for element in value:
        if text := find_type_error(element, items, struct, path):
            return text
    return None


def _check_scalar(value: Any, schema: Schema, struct: str, path: str) -> str | None:
    """Returns Go's error message if the value does not fit the scalar type or range, or else None."""
    kind = schema["type"]
    actual = get_json_type(value)
    if (kind, actual) == ("string", "string"):
        return _check_string(value, schema)
    if (kind, actual) in (("boolean", "bool"), ("number", "number")):
        return None
    if (kind, actual) == ("integer", "number"):
        limit = _INT_LIMITS[schema.get("format") or "int64"]
        if isinstance(value, int) and -limit <= value < limit:
            return None
        actual = f"number {value}"
    return format_type_mismatch(actual, get_go_type(schema), struct, path)


def _check_object(value: dict[str, Any], schema: Schema, struct: str, path: str) -> str | None:
    """Returns the message for the first known field that has the wrong type, or None."""
    properties = schema.get("properties")
    additional = schema.get("additionalProperties")
    inner_struct = str(schema.get(GO_TYPE, struct)).rpartition(".")[2]
    for key, inner in value.items():
        if properties is not None and key in properties:
            text = find_type_error(inner, properties[key], inner_struct, join_path(path, key))
        elif isinstance(additional, dict):
            text = find_type_error(inner, additional, struct, path)
        else:
            text = None
        if text:
            return text
    return None


def _check_int_or_string(value: Any, schema: Schema, struct: str, path: str) -> str | None:
    """Returns Go's decoding error for a Quantity or IntOrString, which have their own decoders; None if it is
    valid.
    """
    if schema.get("format") == "quantity":
        try:
            quantity.parse(value)
        except ValueError as error:
            return str(error)
        return None
    if isinstance(value, int | str) and not isinstance(value, bool):
        return None
    actual = f"number {value}" if isinstance(value, float) else get_json_type(value)
    return format_type_mismatch(actual, "int32", struct, path)


def _check_string(value: str, schema: Schema) -> str | None:
    """Returns Go's error message for an invalid date-time or base64 string, or else None."""
    if schema.get("format") == "date-time":
        return _check_time(value, _get_time_layout(schema)) if value else None
    if schema.get("format") == "byte":
        try:
            base64.b64decode(value.replace("\n", "").replace("\r", ""), validate=True)
        except ValueError:
            illegal = _NO_BASE64.search(value)
            return f"illegal base64 data at input byte {illegal.start() if illegal else len(value)}"
    return None


def _check_time(value: str, layout: str) -> str | None:
    """Returns the error of Go's time.Parse for a text, or None if it is valid."""
    rest = value
    for element in _LAYOUT_ELEMENT.findall(layout):
        match = re.match(_ELEMENT_PATTERNS.get(element, re.escape(element)), rest)
        if match is None:
            detail = f"cannot parse {_quote(rest)} as {_quote(element)}"
            return f"parsing time {_quote(value)} as {_quote(layout)}: {detail}"
        rest = rest[match.end() :]
        if element == "05" and ".000000" not in layout:
            rest = re.sub(r"^\.\d+", "", rest)
    if rest:
        return f"parsing time {_quote(value)}: extra text: {_quote(rest)}"
    try:
        datetime.fromisoformat(value)
    except ValueError:
        return f"parsing time {_quote(value)}: day out of range"
    return None


def get_go_type(schema: Schema) -> str:
    """Returns the name of the Go type for a schema. Named string types are reported as `string`."""
    if GO_TYPE in schema:
        return str(schema[GO_TYPE])
    kind = schema.get("type")
    if kind == "array":
        return "[]" + get_go_type(schema.get("items") or {})
    if isinstance(additional := schema.get("additionalProperties"), dict):
        return (
            "v1.ResourceList"
            if additional.get("format") == "quantity"
            else f"map[string]{get_go_type(additional)}"
        )
    if kind == "string":
        return "[]uint8" if schema.get("format") == "byte" else "string"
    if kind == "integer":
        return str(schema.get("format") or "int64")
    return {"boolean": "bool", "number": "float64"}.get(kind or "", "interface {}")


def canonicalize(value: dict[str, Any], schema: Schema) -> None:
    """Normalizes a value without type errors to the form that Go's types write, in place.

    Nulls, empty lists and empty maps are omitted, and quantities and times get their canonical spelling.
    """
    properties = schema.get("properties") or {}
    additional = schema.get("additionalProperties")
    required = schema.get("required") or ()
    for key in list(value):
        child = properties.get(key, additional)
        inner = value[key]
        if not isinstance(child, dict):
            if inner is None:
                del value[key]
            continue
        if inner is None:
            if key in properties or child.get("type") != "string":
                del value[key]
            else:
                value[key] = ""  # a null in a map of strings becomes an empty string
            continue
        value[key] = _canonicalize_value(inner, child)
        may_be_empty = child.get("type") != "array" and not isinstance(
            child.get("additionalProperties"), dict
        )
        if value[key] in ([], {}) and not may_be_empty and key not in required and key in properties:
            del value[key]


def _canonicalize_value(value: Any, schema: Schema) -> Any:
    """Returns the value with quantities and times in canonical form. Objects are changed in place."""
    if schema.get(PRESERVE):
        return value
    if isinstance(value, dict):
        canonicalize(value, schema)
    elif isinstance(value, list):
        items = schema.get("items") or {}
        return [_canonicalize_value(element, items) for element in value]
    elif schema.get("format") == "quantity":
        return quantity.canonicalize(value)
    elif schema.get("format") == "date-time" and value:
        return _format_utc(value, _get_time_layout(schema))
    return value


def _format_utc(value: str, layout: str) -> str:
    """Returns the timestamp in UTC, with microseconds or whole seconds as the layout demands."""
    time = datetime.fromisoformat(value).astimezone(UTC)
    return format_micro_time(time) if layout == _MICROSECONDS_LAYOUT else format_time(time)


def _get_time_layout(schema: Schema) -> str:
    """Returns Go's time layout for the schema: microseconds for a MicroTime, and otherwise seconds."""
    return _MICROSECONDS_LAYOUT if schema.get(GO_TYPE) == "v1.MicroTime" else _SECONDS_LAYOUT


def format_type_mismatch(actual: str, expected: str, struct: str, path: str) -> str:
    """Reproduces Go's decoding error for a value of the wrong type."""
    return f"json: cannot unmarshal {actual} into Go struct field {struct}.{path} of type {expected}"


def get_json_type(value: Any) -> str:
    """Returns the JSON type of a value, as Go's decoder names it. None counts as `object`."""
    if isinstance(value, bool):
        return "bool"
    if isinstance(value, int | float):
        return "number"
    if isinstance(value, str):
        return "string"
    return "array" if isinstance(value, list) else "object"


def _quote(text: str) -> str:
    """Returns the text in double quotes, without escaping anything."""
    return f'"{text}"'
