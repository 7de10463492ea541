"""Field validators that several kinds share. Each returns a list of errors, empty if the field is valid."""

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any

from faultlab_embedded.store import names
from faultlab_embedded.store.errors import FieldError
from faultlab_embedded.store.strategy import Object
from faultlab_kube.label_selectors import OPERATORS, list_expressions, matches_selector

_CONFIG_KEY = re.compile(r"[-._a-zA-Z0-9]+")
_MAX_PORT_NAME_LENGTH = 15
_PORT_CHARS = re.compile(r"[-a-z0-9]+")
_LOWER_CASE_LETTER = re.compile(r"[a-z]")


def check_not_negative(field: str, value: Any) -> list[FieldError]:
    """Checks that a number, if given, is not negative."""
    if value is None or value >= 0:
        return []
    return [FieldError.invalid(field, value, "must be greater than or equal to 0")]


def check_one_of(
    field: str, value: Any, options: Sequence[str], *, required: bool = False
) -> list[FieldError]:
    """Checks that a value is one of the options. None and "" pass unless `required` is set."""
    if value in (None, ""):
        return [FieldError.required(field)] if required else []
    return [] if value in options else [FieldError.not_supported(field, value, options)]


def check_port_number(field: str, value: Any) -> list[FieldError]:
    """Checks that a port number is an integer from 1 to 65535."""
    if isinstance(value, int) and 1 <= value <= 65535:
        return []
    return [FieldError.invalid(field, value, "must be between 1 and 65535, inclusive")]


def check_port_name(field: str, value: str) -> list[FieldError]:
    """Checks that a port's name is an IANA service name."""
    violations = {
        "must be no more than 15 characters": len(value) > _MAX_PORT_NAME_LENGTH,
        "must contain only alpha-numeric characters (a-z, 0-9), and hyphens (-)": not _PORT_CHARS.fullmatch(
            value
        ),
        "must contain at least one letter (a-z)": not _LOWER_CASE_LETTER.search(value),
        "must not contain consecutive hyphens": "--" in value,
        "must not begin or end with a hyphen": value.startswith("-") or value.endswith("-"),
    }
    return [FieldError.invalid(field, value, text) for text, is_violated in violations.items() if is_violated]


def check_int_or_percent(field: str, value: object, *, maximum: int | None = 100) -> list[FieldError]:
    """Checks that a value is a non-negative integer, or a percentage of at most `maximum`."""
    if isinstance(value, int):
        return check_not_negative(field, value)
    text = str(value)
    if not (text.endswith("%") and text[:-1].isdigit()):
        detail = (
            "a valid percent string must be a numeric string followed by an ending '%' (e.g. '1%',  or '93%',"
            " regex used for validation is '[0-9]+%')"
        )
        return [FieldError.invalid(field, text, detail)]
    if maximum is not None and int(text[:-1]) > maximum:
        return [FieldError.invalid(field, text, f"must not be greater than {maximum}%")]
    return []


def check_config_keys(field: str, values: Mapping[str, Any] | None) -> list[FieldError]:
    """Checks that the keys of a ConfigMap or Secret are valid."""
    text = (
        "a valid config key must consist of alphanumeric characters, '-', '_' or '.' (e.g. 'key.name',  or "
        "'KEY_NAME',  or 'key-name', regex used for validation is '[-._a-zA-Z0-9]+')"
    )
    errors: list[FieldError] = []
    for key in values or {}:
        where = f"{field}[{key}]"
        if not _CONFIG_KEY.fullmatch(key):
            errors.append(FieldError.invalid(where, key, text))
        if key in (".", ".."):
            errors.append(FieldError.invalid(where, key, f"must not be '{key}'"))
        elif key.startswith(".."):
            errors.append(FieldError.invalid(where, key, "must not start with '..'"))
    return errors


def check_unique(field: str, items: Iterable[Object], key: str) -> list[FieldError]:
    """Returns an error for each item that repeats an earlier item's value of `key`.

    Empty values are ignored.
    """
    errors: list[FieldError] = []
    seen: set[Any] = set()
    for index, element in enumerate(items):
        value = element.get(key)
        if value and value in seen:
            errors.append(FieldError.duplicate(f"{field}[{index}].{key}", value))
        seen.add(value)
    return errors


def check_immutable(field: str, value: Any, old: Any) -> list[FieldError]:
    """Checks that a field is unchanged."""
    return [] if value == old else [FieldError.invalid(field, value, "field is immutable")]


def check_selector_and_template(spec: Object, kind: str, *, required: bool = True) -> list[FieldError]:
    """Checks that a workload's selector is present, well formed, and matches its own template.

    `kind` is the workload's name in the error about an empty selector. With `required`, a missing selector is
    reported as required in addition to the mismatch.
    """
    selector = spec.get("selector")
    labels = ((spec.get("template") or {}).get("metadata") or {}).get("labels")
    mismatch = FieldError.invalid(
        "spec.template.metadata.labels", labels, "`selector` does not match template `labels`"
    )
    if selector is None:
        return [FieldError.required("spec.selector"), mismatch] if required else [mismatch]
    errors = names.check_labels("spec.selector.matchLabels", selector.get("matchLabels"))
    if not selector.get("matchLabels") and not selector.get("matchExpressions"):
        text = f"empty selector is invalid for {kind}"
        errors.append(FieldError.invalid("spec.selector", selector, text))
    for _, operator, _ in list_expressions(selector):
        if operator not in OPERATORS:
            text = f"{operator!r} is not a valid label selector operator: use {', '.join(OPERATORS)}"
            errors.append(FieldError.invalid("spec.selector", selector, text))
    if not errors and not matches_selector(selector, labels or {}):
        errors.append(mismatch)
    return errors
