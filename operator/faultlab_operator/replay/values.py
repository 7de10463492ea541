"""Formats the values of operations briefly, for labels and tables, without cutting JSON in the middle."""

from collections.abc import Mapping
from typing import Any, Final

from faultlab.checker.values import format_json
from faultlab.text import format_count

MAX_TEXT_LENGTH: Final = 24
"""The most characters of a plain value that are shown."""
MAX_COMPOUND_LENGTH: Final = 60
"""The most characters for all elements of a list or a record together."""


def format_value(value: Any, function: str = "") -> str:
    """Formats a value briefly: `17`, `[1, 2]`, `[40 items, the last 17]`, `o0-1 (item mug, units 2)`.

    `function` is the operation's function. A record's field of that name, or else its field `value`, is the
    record's subject and comes first.
    """
    if isinstance(value, Mapping):
        return _format_record(value, function)
    if isinstance(value, list | tuple):
        whole = ", ".join(map(format_value, value))
        if len(whole) <= MAX_COMPOUND_LENGTH or len(value) == 1:
            return f"[{whole}]"
        return f"[{format_count(len(value), 'item')}, the last {format_value(value[-1])}]"
    if value is None:
        return "nothing"
    text = value if isinstance(value, str) else format_json(value)
    # Stores keep a list as one text, whose end has the latest items.
    return text if len(text) <= MAX_TEXT_LENGTH else f"…{text[1 - MAX_TEXT_LENGTH :]}"


def _format_record(record: Mapping[str, Any], function: str) -> str:
    """Returns a mapping briefly: its field named `function` or "value", if any, and its short fields."""
    subject = next((name for name in (function, "value") if name in record), None)
    fields = [
        f"{name} {format_value(value)}"
        for name, value in record.items()
        if name != subject and _is_short(value)
    ]
    described = ", ".join(fields)
    if subject is not None:
        subject_text = format_value(record[subject])
        return f"{subject_text} ({described})" if 0 < len(described) <= MAX_COMPOUND_LENGTH else subject_text
    while len(", ".join(fields)) > MAX_COMPOUND_LENGTH:
        fields.pop()
    if not fields:
        return f"a record with {format_count(len(record), 'entry', 'entries')}"
    more = len(record) - len(fields)
    return ", ".join(fields) + (f" and {format_count(more, 'more entry', 'more entries')}" if more else "")


def _is_short(value: Any) -> bool:
    """Returns whether a field is shown whole: its JSON is short, and it is no mapping or empty string."""
    return value != "" and len(format_json(value)) <= MAX_TEXT_LENGTH and not isinstance(value, Mapping)
