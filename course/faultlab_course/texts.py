"""Fills the placeholders of a lesson's text.

| placeholder | becomes |
|---|---|
| `{write_gap_ms}` | the fact with its unit, rounded: `0.9 s`, `40 ms`; or the label of a setting's value |
| `{lost_writes:write/writes}` | the number and the noun that fits: `1 write`, `3 writes` |
| `{converged:agreed/disagreed}` | of a flag: the first if it is true, or else the second |
| `{lost_writes:?was/were}` | only the word that fits the number |
| `{{` and `}}` | braces |
"""

import string
from collections.abc import Mapping
from typing import Final

from faultlab_course.errors import CourseError, MissingFact
from faultlab_course.facts import Unit
from faultlab_course.run import Value

_SUFFIXES: Final = {"percent": " %", "per_second": " a second", "times": " times"}


def find_names(text: str) -> set[str]:
    """Returns the names of a text's placeholders. Raises CourseError if one is malformed."""
    try:
        segments = list(string.Formatter().parse(text))
    except ValueError as error:
        raise CourseError(f"{error}; write a brace of the text twice") from error
    for _, name, words, conversion in segments:
        if name == "" or conversion or (words and words.count("/") != 1):
            raise CourseError(f"the placeholder of `{name}` is neither {{name}} nor {{name:one/many}}")
    return {name for _, name, _, _ in segments if name}


def fill(text: str, values: Mapping[str, Value], formatted: Mapping[str, str]) -> str:
    """Fills a text's placeholders and puts it on one line. Raises MissingFact.

    `formatted` has the text for a plain placeholder, and `values` decides between two words.
    """
    filled: list[str] = []
    for literal, name, words, _ in string.Formatter().parse(text):
        filled.append(literal)
        if name is None:
            continue
        if name not in values:
            raise MissingFact(name)
        filled.append(_choose_word(values[name], words) if words else formatted[name])
    return " ".join("".join(filled).split())


def format_value(value: Value, unit: Unit) -> str:
    """Formats a value for a reader, with its unit.

    Durations and sizes are scaled to a fitting unit, a flag becomes `yes` or `no`, and a string stays as it
    is.
    """
    if isinstance(value, str):
        return value
    if unit == "flag" or isinstance(value, bool):
        return "yes" if value else "no"
    if unit in ("ms", "s"):
        return format_duration(value * 1000 if unit == "s" else value)
    if unit == "bytes":
        for size, symbol in ((1e6, "MB"), (1e3, "kB")):
            if value >= size:
                return f"{_format_number(value / size)} {symbol}"
        return _choose_word(value, "byte/bytes")
    if unit == "percent" and 99.5 <= value < 100:  # nearly all is not all
        return f"{min(value, 99.9):.1f} %"
    return _format_number(value) + _SUFFIXES.get(unit, "")


def format_duration(ms: float) -> str:
    """Formats milliseconds like `40 ms`, or from half a second on like `0.9 s`."""
    return f"{_format_number(ms)} ms" if abs(ms) < 500 else f"{ms / 1000:,.1f}".removesuffix(".0") + " s"


def _choose_word(value: Value, words: str) -> str:
    """Returns the singular or plural of `write/writes` for a value, with the number in front.

    A flag, or words such as `?was/were`, get no number. See the module's table.
    """
    singular, plural = words.removeprefix("?").split("/")
    word = singular if value == 1 else plural
    return (
        word if isinstance(value, bool) or words.startswith("?") else f"{format_value(value, 'count')} {word}"
    )


def _format_number(value: float) -> str:
    """Formats a number: whole from 10 on, and with two significant digits below, so that little is not 0."""
    return f"{value:,.0f}" if abs(value) >= 10 else f"{value:.2g}"
