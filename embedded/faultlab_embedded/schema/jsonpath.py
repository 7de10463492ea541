"""The subset of kubectl's JSONPath that printer columns and selectable fields use.

`.spec.replicas`, `.metadata.labels['a.b/c']`, `.items[0]`, `.items[*].name`,
`.status.conditions[?(@.type=="Ready")].status`. Source: kubernetes.io, "JSONPath Support".
"""

from __future__ import annotations

import json
import re
from collections.abc import Callable, Iterable
from typing import Any

Step = Callable[[Any], Iterable[Any]]

_TOKEN = re.compile(
    r"""
    \.?(?P<name>[A-Za-z0-9_\-/$]+(?:\\.[A-Za-z0-9_\-/$]+)*)
    | \[\s*(?P<quote>['"])(?P<quoted>.*?)(?P=quote)\s*\]
    | \[\s*(?P<index>-?\d+)\s*\]
    | \.?(?P<every>\[\*\]|\*)
    | \[\?\(\s*@(?P<path>[^=!<>)]*?)\s*(?:(?P<operator>==|!=)\s*(?P<value>'[^']*'|"[^"]*"|[^)]+?)\s*)?\)\]
    """,
    re.VERBOSE,
)


def compile_path(text: str) -> Callable[[Any], list[Any]]:
    """Compiles a JSONPath to a function that returns all matches in a value.

    Raises ValueError if unsupported.
    """
    steps = list(_parse_steps(text))

    def find(value: Any) -> list[Any]:
        matches = [value]
        for step in steps:
            next_matches: list[Any] = []
            for match in matches:
                next_matches += step(match)
            matches = next_matches
        return matches

    return find


def _parse_steps(text: str) -> Iterable[Step]:
    """Yields a selecting function for each part of a JSONPath. Raises ValueError for bad syntax."""
    body = text.strip().removeprefix("{").removesuffix("}").removeprefix("$")
    position = 0
    while position < len(body):
        token = _TOKEN.match(body, position)
        if token is None or token.end() == position:
            raise ValueError(f"JSONPath {text!r} is not understood at {body[position:]!r}")
        position = token.end()
        yield _build_step(token)


def _build_step(token: re.Match[str]) -> Step:
    """Returns the step for one token of a path: a field, an index, a wildcard or a filter."""
    if (name := token["name"]) is not None:
        return _make_field_step(name.replace("\\.", "."))
    if (quoted := token["quoted"]) is not None:
        return _make_field_step(quoted)
    if (index := token["index"]) is not None:
        return _make_index_step(int(index))
    if token["every"] is not None:
        return _select_all
    value = token["value"]
    return _make_filter_step(
        compile_path(token["path"]), token["operator"], None if value is None else _parse_literal(value)
    )


def _make_field_step(name: str) -> Step:
    """Returns a step that selects the named field of an object, or nothing if the field is missing."""
    return lambda value: [value[name]] if isinstance(value, dict) and name in value else []


def _make_index_step(index: int) -> Step:
    """Returns a step that selects one element of a list, or nothing if the index is out of range."""

    def select(value: Any) -> list[Any]:
        return [value[index]] if isinstance(value, list) and -len(value) <= index < len(value) else []

    return select


def _select_all(value: Any) -> list[Any]:
    """Returns a list's elements or an object's values, as the wildcard does, and [] for a scalar."""
    if isinstance(value, list):
        return value
    return list(value.values()) if isinstance(value, dict) else []


def _make_filter_step(path: Callable[[Any], list[Any]], operator: str | None, expected: Any) -> Step:
    """Returns a step that keeps the list elements in which `path` exists and passes any comparison."""

    def matches(item: Any) -> bool:
        found = path(item)
        if operator is None:
            return bool(found)
        return bool(found) and (found[0] == expected) is (operator == "==")

    return lambda value: [element for element in value if matches(element)] if isinstance(value, list) else []


def _parse_literal(text: str) -> Any:
    """Returns a filter's operand: a string without its quotes, a JSON value, or else the bare text."""
    if text[0] in "'\"":
        return text[1:-1]
    try:
        return json.loads(text)
    except ValueError:
        return text
