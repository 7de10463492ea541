"""Chooses numbers and strings that satisfy their schemas, which jsonschema checks. Does no I/O."""

import contextlib
import math
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

import jsonschema
import re2

from faultlab.load.api_calls import Client
from faultlab_search.openapi.safety import LeftOut, Reason

MAX_TEXT_LENGTH: Final = 500
UNIQUE: Final = "{unique}"
UNIQUE_LENGTH: Final = 12
MIN_UNIQUE_LENGTH: Final = 6
"""Fewer random letters could be the name of an existing object."""
_BOUNDS: Final = {"minimum": "exclusiveMinimum", "maximum": "exclusiveMaximum"}
_KEYWORDS: Final = (*_BOUNDS, *_BOUNDS.values(), "multipleOf", "minLength", "maxLength", "enum", "const")
"""The keywords that the validator gets. It sees no `$ref`, so it fetches nothing."""


def _read_constraints(schema: Mapping[str, Any]) -> dict[str, Any]:
    """Returns a scalar's constraints in today's JSON Schema. Before OpenAPI 3.1, `exclusive…` is a flag."""
    constraints = {keyword: schema[keyword] for keyword in _KEYWORDS if schema.get(keyword) is not None}
    for bound, exclusive in _BOUNDS.items():
        if (
            isinstance(constraints.get(exclusive), bool)
            and constraints.pop(exclusive)
            and bound in constraints
        ):
            constraints[exclusive] = constraints.pop(bound)
    return constraints


def _matches(pattern: str, text: str) -> bool:
    """Returns whether the text has the pattern, or RE2 cannot tell. Python's `re` could search for hours."""
    options = re2.Options()
    options.log_errors = False
    with contextlib.suppress(re2.error):
        return re2.search(pattern, text, options) is not None
    return True


def choose_valid(schema: Mapping[str, Any], candidates: Iterable[Any]) -> Any:
    """Returns the first candidate that, once filled in, satisfies the schema. Raises LeftOut."""
    validator = jsonschema.Draft202012Validator(_read_constraints(schema))
    client = Client(print, [], {})  # It only fills placeholders.
    for candidate in candidates:
        value = client.fill(candidate, "fl0a1b2c3d4e")
        if validator.is_valid(value) and _matches(schema.get("pattern") or "", str(value)):
            return candidate
    raise LeftOut(Reason.NO_SAMPLE)


def list_numbers(schema: Mapping[str, Any], *, is_integer: bool) -> Iterator[float]:
    """Yields small whole numbers, then those near the schema's bounds, and then the middle of its range."""
    constraints = _read_constraints(schema)
    low = constraints.get("exclusiveMinimum", constraints.get("minimum", 0))
    high = constraints.get("exclusiveMaximum", constraints.get("maximum", low))
    step = constraints.get("multipleOf", 1)
    numbers = [1, *(step * (math.ceil(max(low, 0) / step) + count) for count in range(2))]
    numbers += [step * (math.floor(high / step) - count) for count in range(2)]
    for number in sorted([*numbers, (low + high) / 2], key=lambda number: number == 0):
        if number == int(number):
            yield int(number)
        elif not is_integer:
            yield number


def list_texts(schema: Mapping[str, Any], *, must_be_new: bool) -> Iterator[str]:
    """Yields strings that are new in each request, and then, if they need not be, common fixed ones."""
    shortest = min(int(schema.get("minLength", 1)), MAX_TEXT_LENGTH)
    longest = min(int(schema.get("maxLength", MAX_TEXT_LENGTH)), max(shortest, UNIQUE_LENGTH))
    yield UNIQUE + "x" * (shortest - UNIQUE_LENGTH)
    if longest >= MIN_UNIQUE_LENGTH:
        yield f"{{unique:{longest}}}"
        yield f"A{{unique:{longest - 1}}}"
    if not must_be_new:
        for length in (max(shortest, 1), 2, 3, 4, 5, 6, 10):
            yield from (character * length for character in "x1A")
        yield from ("1.00", "1.0.0", "#000000")
