"""Validates a value against a structural schema, with the messages of kube-apiserver (kube-openapi)."""

import base64
import binascii
import ipaddress
import re
import uuid
from collections.abc import Callable, Iterable
from datetime import date, datetime
from functools import lru_cache
from typing import Any

import durationpy
import msgspec
import re2

from faultlab_embedded.schema.structural import EMBEDDED, INT_OR_STRING, Schema
from faultlab_embedded.store.errors import FieldError
from faultlab_kube.objects import join_path

NO_FIELD = "<nil>"
"""The field path of errors that belong to no field, as kube-apiserver prints it."""


def validate(value: Any, schema: Schema, path: str = "") -> list[FieldError]:
    """Returns an error for everything in `value` that the schema does not allow."""
    if value is None:
        if schema.get("nullable") or not schema.get("type"):
            return []
        return [_make_type_error(path, value, schema["type"])]
    expected = schema.get("type")
    if schema.get(INT_OR_STRING):
        if isinstance(value, bool) or not isinstance(value, int | str):
            return [_make_type_error(path, value, "integer,string")]
    elif expected and not _has_type(value, expected):
        return [_make_type_error(path, value, expected)]
    errors = list(_validate_enum(value, schema, path))
    if isinstance(value, bool):
        pass
    elif isinstance(value, int | float):
        errors += _validate_number(value, schema, path)
    elif isinstance(value, str):
        errors += _validate_string(value, schema, path)
    elif isinstance(value, list):
        errors += _validate_array(value, schema, path)
    elif isinstance(value, dict):
        errors += _validate_object(value, schema, path)
    errors += _validate_combinators(value, schema, path)
    return errors


def _validate_object(value: dict[str, Any], schema: Schema, path: str) -> Iterable[FieldError]:
    """Yields the errors in an object's number of fields, its fields' values and its required fields."""
    properties = schema.get("properties") or {}
    if schema.get(EMBEDDED):
        for name in ("apiVersion", "kind"):
            if not value.get(name):
                detail = "must not be empty" if name in value else ""
                yield FieldError.required(join_path(path, name), detail)
    count = len(value)
    if (maximum := schema.get("maxProperties")) is not None and count > maximum:
        yield FieldError.too_many(path, count, maximum)
    if (minimum := schema.get("minProperties")) is not None and count < minimum:
        yield FieldError.invalid(path, count, f"{path} in body should have at least {minimum} properties")
    additional = schema.get("additionalProperties")
    for key, inner in value.items():
        child = properties.get(key, additional)
        if isinstance(child, dict):
            yield from validate(inner, child, join_path(path, key))
    for name in schema.get("required") or ():
        if name not in value:
            yield FieldError.required(join_path(path, name))


def _validate_array(value: list[Any], schema: Schema, path: str) -> Iterable[FieldError]:
    """Yields the errors in an array's length, its uniqueness and each of its elements."""
    if (maximum := schema.get("maxItems")) is not None and len(value) > maximum:
        yield FieldError.too_many(path, len(value), maximum)
    if (minimum := schema.get("minItems")) is not None and len(value) < minimum:
        yield FieldError.invalid(path, len(value), f"{path} in body should have at least {minimum} items")
    if schema.get("uniqueItems") and len(set(map(_encode_canonically, value))) < len(value):
        yield FieldError.invalid(path, value, f"{path} in body shouldn't contain duplicates")
    items = schema.get("items")
    if isinstance(items, dict):
        for index, element in enumerate(value):
            yield from validate(element, items, f"{path}[{index}]")
    yield from _validate_list_type(value, schema, path)


def _validate_list_type(value: list[Any], schema: Schema, path: str) -> Iterable[FieldError]:
    """Yields an error for each repeated element of a `set` list, or repeated key of a `map` list."""
    kind = schema.get("x-kubernetes-list-type")
    keys = schema.get("x-kubernetes-list-map-keys") or []
    if kind not in ("set", "map"):
        return
    seen_keys: set[bytes] = set()
    for index, element in enumerate(value):
        key_values = element
        if kind == "map":
            if not isinstance(element, dict):
                continue
            key_values = {key: element.get(key) for key in keys if key in element}
        identity = _encode_canonically(key_values)
        if identity in seen_keys:
            yield FieldError.duplicate(f"{path}[{index}]", key_values)
        seen_keys.add(identity)


def _validate_number(value: float, schema: Schema, path: str) -> Iterable[FieldError]:
    """Yields errors if the number violates the schema's bounds, `multipleOf` or integer format."""
    minimum, maximum = schema.get("minimum"), schema.get("maximum")
    if minimum is not None:
        exclusive = schema.get("exclusiveMinimum") is True
        if value < minimum or (exclusive and value == minimum):
            comparison = "greater than" if exclusive else "greater than or equal to"
            yield FieldError.invalid(
                path, value, f"{path} in body should be {comparison} {_format_number(minimum)}"
            )
    if maximum is not None:
        exclusive = schema.get("exclusiveMaximum") is True
        if value > maximum or (exclusive and value == maximum):
            comparison = "less than" if exclusive else "less than or equal to"
            yield FieldError.invalid(
                path, value, f"{path} in body should be {comparison} {_format_number(maximum)}"
            )
    step = schema.get("multipleOf")
    if step and abs(value / step - round(value / step)) > 1e-9:
        yield FieldError.invalid(
            path, value, f"{path} in body should be a multiple of {_format_number(step)}"
        )
    bits = {"int32": 31, "int64": 63}.get(schema.get("format", ""))
    if bits and isinstance(value, int) and not -(2**bits) <= value < 2**bits:
        yield FieldError.invalid(path, value, f"{path} in body must be of type {schema['format']}: {value}")


def _validate_string(value: str, schema: Schema, path: str) -> Iterable[FieldError]:
    """Yields the first violation of the string's length or pattern, and any violation of its format."""
    pattern = schema.get("pattern")
    if (max_length := schema.get("maxLength")) is not None and len(value) > max_length:
        yield FieldError.too_long(path, max_length)
    elif (min_length := schema.get("minLength")) is not None and len(value) < min_length:
        yield FieldError.invalid(path, value, f"{path} in body should be at least {min_length} chars long")
    elif pattern and not _compile_pattern(pattern).search(value):
        yield FieldError.invalid(path, value, f"{path} in body should match '{pattern}'")
    parse_format = _FORMATS.get(schema.get("format", ""))
    if parse_format is not None and not _can_parse(parse_format, value):
        detail = f'{path} in body must be of type {schema["format"]}: "{value}"'
        yield FieldError.type_invalid(path, value, detail)


def _validate_enum(value: Any, schema: Schema, path: str) -> Iterable[FieldError]:
    """Yields an error if the schema has an `enum` that does not contain the value."""
    options = schema.get("enum")
    if options is not None and not any(
        _encode_canonically(value) == _encode_canonically(option) for option in options
    ):
        yield FieldError.not_supported(path, value, [str(option) for option in options])


def _validate_combinators(value: Any, schema: Schema, path: str) -> Iterable[FieldError]:
    """Validates allOf, anyOf, oneOf and not.

    A value that matches no alternative is also reported with the errors of the nearest one.
    """
    for subschema in schema.get("allOf") or ():
        yield from validate(value, subschema, path)
    for keyword, text in (
        ("anyOf", "must validate at least one schema (anyOf)"),
        ("oneOf", "must validate one and only one schema (oneOf). Found none valid"),
    ):
        errors_by_option = [validate(value, option, path) for option in schema.get(keyword) or ()]
        if errors_by_option and all(errors_by_option):
            yield _make_fieldless_error(path, text)
            yield from min(errors_by_option, key=len)
        elif keyword == "oneOf" and (match_count := errors_by_option.count([])) > 1:
            text = f"must validate one and only one schema (oneOf). Found {match_count} valid alternatives"
            yield _make_fieldless_error(path, text)
    if (excluded := schema.get("not")) is not None and not validate(value, excluded, path):
        yield _make_fieldless_error(path, "must not validate the schema (not)")


def _make_fieldless_error(path: str, text: str) -> FieldError:
    """Builds an error that kube-apiserver does not attribute to a field."""
    return FieldError.invalid(NO_FIELD, "", f'"{path}" {text}')


_TYPES: dict[str, type | tuple[type, ...]] = {
    "object": dict,
    "array": list,
    "string": str,
    "boolean": bool,
    "number": (int, float),
    "integer": int,
}


def _has_type(value: Any, expected: str) -> bool:
    """Returns whether the value has the JSON Schema type. 1.0 is an integer, and True is not."""
    if isinstance(value, bool):
        return expected == "boolean"
    if expected == "integer" and isinstance(value, float):
        return value.is_integer()
    return isinstance(value, _TYPES[expected])


def get_type_name(value: Any) -> str:
    """Returns the JSON Schema type name of a value."""
    if value is None:
        return "null"
    if isinstance(value, bool):
        return "boolean"
    names = {"integer": int, "number": float, "string": str, "array": list, "object": dict}
    return next(name for name, kind in names.items() if isinstance(value, kind))


def _make_type_error(path: str, value: Any, expected: str) -> FieldError:
    """Returns the error that the field must be of the expected type, naming the value's actual type."""
    actual = get_type_name(value)
    return FieldError.type_invalid(path, actual, f'{path} in body must be of type {expected}: "{actual}"')


def _format_number(number: float) -> str:
    """Returns the number as text, without a decimal point if it is whole."""
    return str(int(number)) if float(number).is_integer() else str(number)


def _encode_canonically(value: Any) -> bytes:
    """Returns the value as JSON with sorted keys, for comparisons.

    A whole float is written as an integer, but only at the top level.
    """
    if isinstance(value, float) and value.is_integer():
        value = int(value)
    return msgspec.json.encode(value, order="sorted")


@lru_cache(maxsize=512)
def _compile_pattern(text: str) -> Any:
    """Returns the pattern compiled with RE2, which Kubernetes uses too."""
    # RE2, as Kubernetes: the same syntax, and no pattern takes exponential time.
    return re2.compile(text)


def _can_parse(parse: Callable[[str], object], value: str) -> bool:
    """Returns whether `parse` accepts the value without raising a ValueError."""
    try:
        parse(value)
    except ValueError, binascii.Error:
        return False
    return True


def _parse_date_time(value: str) -> object:
    """Parses an RFC 3339 timestamp. Raises ValueError if it is malformed or lacks a time zone."""
    if not re.match(r"^\d{4}-\d{2}-\d{2}[Tt ]", value):
        raise ValueError(value)
    parsed = datetime.fromisoformat(value.upper().replace("Z", "+00:00"))
    if parsed.tzinfo is None:
        raise ValueError(value)
    return parsed


_FORMATS: dict[str, Callable[[str], object]] = {
    "date-time": _parse_date_time,
    "date": date.fromisoformat,
    "duration": durationpy.from_str,
    "byte": lambda value: base64.b64decode(value, validate=True),
    "ipv4": ipaddress.IPv4Address,
    "ipv6": ipaddress.IPv6Address,
    "cidr": ipaddress.ip_network,
    "uuid": uuid.UUID,
}
