"""Extracts the fields of a value that a CEL rule reads.

A rule about `self.status.pod` gives the same result whatever else the status contains. Omitting the rest
saves converting it, and lets the rule recognize an input that it has seen before.
"""

import re
from functools import lru_cache
from typing import Any

from faultlab_embedded.schema.celexpressions import escape

type Reads = dict[str, Reads] | None
"""The fields that are read, each with what is read of it. None stands for the whole value."""

_PATH = re.compile(
    r"""
    (?P<has>\bhas\()?
    \b(?:self|oldSelf)\b
    (?P<fields>(?:\.[A-Za-z_]\w*\b(?!\s*\())*)  # A name before a parenthesis is a method.
    (?P<closed>\))?
    """,
    re.VERBOSE,
)


def select_fields_read_by(rule: str, value: Any) -> Any:
    """Returns a copy of `value` reduced to the fields that the rule reads through `self` or `oldSelf`."""
    return _select_fields(value, _parse_reads(rule))


def _select_fields(value: Any, reads: Reads) -> Any:
    """Returns the value with only the fields in `reads`, or the whole value if `reads` is None."""
    if reads is None or not isinstance(value, dict):
        return value
    selected: dict[str, Any] = {}
    for key, inner in value.items():
        if key in reads and escape(key) != key:  # The keys of a map are not escaped.
            selected[key] = inner
        elif escape(key) in reads:
            selected[key] = _select_fields(inner, reads[escape(key)])
    return selected


@lru_cache(maxsize=512)
def _parse_reads(rule: str) -> Reads:
    """Returns the tree of the field paths that the rule's text reads."""
    reads: Reads = {}
    for path in _PATH.finditer(rule):
        only_presence = bool(path["has"] and path["closed"])
        reads = _add_path(reads, path["fields"].split(".")[1:], only_presence)
    return reads


def _add_path(reads: Reads, fields: list[str], only_presence: bool) -> Reads:
    """Returns the tree of fields that a rule reads, extended by one field path.

    None stands for a whole value. With `only_presence`, the field's value is not needed.
    """
    if reads is None:
        return None
    if not fields:
        return reads if only_presence else None
    return {**reads, fields[0]: _add_path(reads.get(fields[0], {}), fields[1:], only_presence)}
