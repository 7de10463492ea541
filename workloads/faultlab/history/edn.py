"""Parses the subset of EDN that the histories of Jepsen and Maelstrom use.

Keywords and symbols become strings, and nil becomes None. Vectors, lists and sets become lists, and the keys
of maps become strings. The tag of a tagged element (`#jepsen.history.Op{...}`) is dropped. The format is
defined at https://github.com/edn-format/edn.
"""

import json
import re
from collections.abc import Callable
from typing import Any

from faultlab.history.limits import MAX_DEPTH, parse_finite_float

_TOKEN = re.compile(
    r"""[\s,]*+(?:;[^\r\n]*+[\s,]*+)*
    (\#?\{ | [\[\](){}] | "[^"\\]*+(?:\\.[^"\\]*+)*" | \#_ | [^\s,\[\](){}";]+)""",
    re.S | re.X,
)
_CLOSING = {"[": "]", "(": ")", "{": "}", "#{": "}"}
_INTEGER = re.compile(r"[+-]?\d+N?")
_DECIMAL = re.compile(r"[+-]?\d+(?:\.\d*)?(?:[eE][+-]?\d+)?M?")
_WORDS = {"nil": None, "true": True, "false": False}
_ATOMS: dict[str, Any] = {}
"""Caches parsed short atoms, since a history has few distinct ones."""
_MAX_CACHED_ATOMS = 10_000
_NO_ATOM = object()
_DISCARDED = object()
"""Marks that the next element of a collection is discarded."""


class EdnError(ValueError):
    """Text that is not EDN, or that ends too early; `position` says where."""

    def __init__(self, message: str, position: int) -> None:
        super().__init__(message)
        self.position = position


def parse(text: str, position: int = 0, string: Callable[[str], str] = str) -> tuple[Any, int]:
    """Returns the element that begins at `position`, and the position after it.

    `string` is applied to each quoted string. Raises EdnError for invalid text and, like `json`,
    RecursionError for deep nesting and ValueError for a number that is too large.
    """
    items: list[Any] = []
    outer: list[tuple[str, list[Any]]] = []
    scan = _TOKEN.match
    atoms = _ATOMS
    while True:
        match = scan(text, position)
        if match is None:
            raise EdnError("the text ends inside an element", position)
        token = match[1]
        position = match.end()
        value = atoms.get(token, _NO_ATOM)
        if value is _NO_ATOM:
            first = token[0]
            if token in _CLOSING:
                if len(outer) >= MAX_DEPTH:
                    raise RecursionError
                outer.append((token, items))
                items = []
                continue
            if first in ")]}":
                if not outer or _CLOSING[outer[-1][0]] != token:
                    raise EdnError(f"found {token} without a matching opening bracket", position - 1)
                if items and items[-1] is _DISCARDED:
                    raise EdnError("#_ is not followed by an element", position - 1)
                opening, outer_items = outer.pop()
                value = _build_map(items, position) if opening == "{" else items
                items = outer_items
            elif first == '"':
                value = string(_parse_string(token, position))
            elif first == "#":
                if token == "#_":
                    items.append(_DISCARDED)
                continue
            else:
                value = _parse_atom(token)
        if items and items[-1] is _DISCARDED:
            items.pop()
        elif outer:
            items.append(value)
        else:
            return value, position


def _build_map(items: list[Any], position: int) -> dict[str, Any]:
    """Returns a dict of alternating keys and values, with string keys. Raises EdnError for an odd count."""
    if len(items) % 2:
        raise EdnError("a map has a key without a value", position)
    keys = [key if isinstance(key, str) else _key_to_string(key) for key in items[::2]]
    return dict(zip(keys, items[1::2], strict=True))


def _key_to_string(key: Any) -> str:
    """Returns a map's key that is no string as JSON text."""
    # The usual escape for a backslash would double the text each time that a map is the key of a map.
    return json.dumps(key).replace("\\\\", "\\u005c")


def _parse_string(token: str, position: int) -> str:
    """Returns the content of a quoted string. Raises EdnError for an invalid escape."""
    try:
        return str(json.loads(token, strict=False))
    except json.JSONDecodeError as error:
        raise EdnError(f"the string {token[:40]} has an invalid escape", position) from error


def _parse_atom(token: str) -> Any:
    """Returns the value of a keyword, literal, number or symbol, and caches the values of short tokens."""
    if token[0] == ":":
        value: Any = token[1:]
    elif token in _WORDS:
        value = _WORDS[token]
    elif _INTEGER.fullmatch(token):
        value = int(token.rstrip("N"))
    elif _DECIMAL.fullmatch(token):
        value = parse_finite_float(token.rstrip("M"))
    else:
        value = token
    if len(token) < 10 and len(_ATOMS) < _MAX_CACHED_ATOMS:
        _ATOMS[token] = value
    return value
