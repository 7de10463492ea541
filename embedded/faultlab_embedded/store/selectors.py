"""Label and field selectors, as in `kubectl get -l` and `--field-selector`."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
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
    terms = [
        _compile_requirement(term.key, term.operator, term.values) for term in parse_requirements(selector)
    ]
    return lambda labels: all(term(labels) for term in terms)


def compile_label_selector(selector: Mapping[str, Any] | None) -> LabelMatch:
    """Returns a predicate over labels for a `LabelSelector` object (matchLabels, matchExpressions).

    As in Kubernetes, None matches nothing and an empty selector everything. Raises BadRequest for an unknown
    operator.
    """
    if selector is None:
        return lambda _: False
    terms = [
        _compile_requirement(key, "in", [value]) for key, value in (selector.get("matchLabels") or {}).items()
    ]
    for expression in selector.get("matchExpressions") or ():
        operator = str(expression.get("operator", "")).lower()
        values = expression.get("values") or []
        terms.append(_compile_requirement(expression["key"], operator, values))
    return lambda labels: all(term(labels) for term in terms)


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


def _compile_requirement(key: str, operator: str, values: Sequence[str]) -> LabelMatch:
    """Returns a function that tests labels against one requirement, or raises BadRequest if unknown."""
    if operator == "in":
        return lambda labels: labels.get(key) in values if key in labels else False
    if operator == "notin":
        return lambda labels: labels.get(key) not in values if key in labels else True
    if operator == "exists":
        return lambda labels: key in labels
    if operator == "doesnotexist":
        return lambda labels: key not in labels
    if operator in ("gt", "lt"):
        return _compile_comparison(key, operator, int(values[0]))
    raise BadRequest(
        f"{operator!r} is not a valid label selector operator: use In, NotIn, Exists, DoesNotExist"
    )


def _compile_comparison(key: str, operator: str, bound: int) -> LabelMatch:
    """Returns a function that tests whether a label is an integer above ("gt") or below the bound."""

    def matches(labels: Mapping[str, str]) -> bool:
        try:
            value = int(labels[key])
        except (KeyError, ValueError):
            return False
        return value > bound if operator == "gt" else value < bound

    return matches
