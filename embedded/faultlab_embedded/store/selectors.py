"""Label and field selectors, as in `kubectl get -l` and `--field-selector`."""

import re
from collections.abc import Callable, Mapping
from typing import Any

from faultlab_embedded.store.errors import BadRequest
from faultlab_embedded.store.labels import parse_requirements

LabelMatch = Callable[[Mapping[str, str]], bool]
FieldMatch = Callable[[str, str, Callable[[], Mapping[str, Any]]], bool]
"""A predicate on an object's namespace, its name and a function that loads the whole object."""

_FALSE_BY_DEFAULT = frozenset(("spec.hostNetwork", "spec.unschedulable"))
"""Selectable flags that objects omit when they are false."""


def parse_labels(selector: str | None) -> LabelMatch | None:
    """Parses `a=b,c!=d,e in (f,g),h notin (i),j,!k,n>3` into a predicate over labels.

    Returns None for an empty selector. Raises BadRequest for a malformed one.
    """
    if selector is None or not selector.strip():
        return None
    requirements = parse_requirements(selector)
    return lambda labels: all(requirement.matches(labels) for requirement in requirements)


def parse_fields(selector: str | None) -> FieldMatch | None:
    """Parses `metadata.name=x,status.phase!=Running` into a predicate; None if empty. Raises BadRequest."""
    if selector is None or not selector.strip():
        return None
    key_terms: list[tuple[bool, bool, str]] = []
    content_terms: list[tuple[str, bool, str]] = []
    for path, equal, value in parse_field_terms(selector):
        if path in ("metadata.name", "metadata.namespace"):
            key_terms.append((path == "metadata.name", equal, value))
        else:
            content_terms.append((path, equal, value))

    def matches(namespace: str, name: str, content: Callable[[], Mapping[str, Any]]) -> bool:
        for is_name, equal, value in key_terms:
            if ((name if is_name else namespace) == value) is not equal:
                return False
        if not content_terms:
            return True
        obj = content()
        return all((_lookup(obj, path) == value) is equal for path, equal, value in content_terms)

    return matches


def parse_field_terms(selector: str) -> list[tuple[str, bool, str]]:
    """Parses a field selector into (path, whether it must be equal, value) terms. Raises BadRequest.

    In a value, commas, equal signs and backslashes are escaped with a backslash.
    """
    terms = re.findall(r"(?:[^,\\]|\\.?)+", selector, re.DOTALL)
    return [_parse_field_term(term, selector) for term in terms]


def _parse_field_term(term: str, selector: str) -> tuple[str, bool, str]:
    """Returns a term's field path, whether it tests for equality, and its value, or raises BadRequest."""
    match = re.match(r"(.*?)(!=|==|=)(.*)", term, re.DOTALL)
    if match is None:
        raise BadRequest(f"invalid selector: '{selector}'; can't understand '{term}'")
    path, operator, value = match.groups()
    if "=" in re.sub(r"\\.", "", value):
        raise BadRequest(f"invalid selector: '{selector}'; can't understand '{term}'")
    return path, operator != "!=", re.sub(r"\\([\\,=])", r"\1", value)


def _lookup(obj: Mapping[str, Any], path: str) -> str:
    """Returns the value at a dotted path as text. A missing field is "", or "false" for some flags."""
    value: Any = obj
    for key in path.split("."):
        if not isinstance(value, Mapping):
            return ""
        value = value.get(key)
    if value is None:
        return "false" if path in _FALSE_BY_DEFAULT else ""
    if isinstance(value, bool):
        return "true" if value else "false"
    return str(value)
