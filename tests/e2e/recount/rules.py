"""Rules that recount the numbers of a clause, and how they are applied to a sentence."""

import math
import re
from collections.abc import Callable, Iterable

from .files import Json, Run

Values = Iterable[tuple[object, ...]]
Recount = Callable[[Run, re.Match[str]], Values]

PLACEHOLDERS = {
    "<time>": r"(-?\d[\d,.]* m?s)\b",
    "<n>": r"(?<![\w.,-])(\d(?:[\d,.]*\d)?)",
    "<name>": r"(\w+-[\w-]+)",
    "<names>": r"(\w+-[\w-]+(?:(?:, | and )\w+-[\w-]+)*)",
}
NAME_OR_NUMBER = re.compile(r"[A-Za-z][\w-]*|(\d+)")
"""Digits within a name (`demo-3`, `p99`) are no number."""

_RULES: list[tuple[re.Pattern[str], Recount]] = []
_Figure = Callable[..., float | None]
_FIGURES: dict[str, _Figure] = {}


def rule(pattern: str) -> Callable[[Recount], Recount]:
    """Registers a function that yields every true way to fill in the pattern's groups, a tuple for each.

    The pattern is a regular expression with PLACEHOLDERS, and is searched for in every sentence.
    """
    for placeholder, group in PLACEHOLDERS.items():
        pattern = pattern.replace(placeholder, group)

    def register(recount: Recount) -> Recount:
        _RULES.append((re.compile(pattern), recount))
        return recount

    return register


def figure(name: str) -> Callable[[_Figure], _Figure]:
    """Registers the function that computes the summary's figure of this name, in the figure's unit.

    The function of a name such as `p99.*` gets the run, and then the period that takes the place of `*`.
    """

    def register(recount: _Figure) -> _Figure:
        assert name not in _FIGURES, f"{name} is recounted twice"
        _FIGURES[name] = recount
        return recount

    return register


def figure_problems(run: Run, stated: Json) -> list[str]:
    """Returns what is wrong with a figure of a summary. Only the rounding of floats is tolerated."""
    check, _, period = stated["name"].partition(".")
    if stated["name"] in _FIGURES:
        true = _FIGURES[stated["name"]](run)
    elif f"{check}.*" in _FIGURES:
        true = _FIGURES[f"{check}.*"](run, period)
    else:
        return [f"no rule recounts the figure {stated['name']}"]
    if true is None or not math.isclose(true, stated["value"], rel_tol=1e-6):
        return [f"the figure {stated['name']} is {stated['value']}, but the files give {true}"]
    return []


def problems(run: Run, sentence: str) -> list[str]:
    """The clauses that the files contradict, and the numbers that no rule recounts."""
    found, covered = [], set[int]()
    for pattern, recount in _RULES:
        for match in pattern.finditer(sentence):
            true = [tuple(map(_text, values)) for values in recount(run, match)]
            if match.groups() not in true:
                found.append(f"{sentence!r} says {match.groups()}, but the files give {true[:10]}")
            for group in range(1, pattern.groups + 1):
                covered.update(range(*match.span(group)))
    left = [
        token[1] for token in NAME_OR_NUMBER.finditer(sentence) if token[1] and token.start() not in covered
    ]
    if left:
        found.append(f"{sentence!r}: no rule recounts {left}")
    return found


def _text(value: object) -> str | None:
    if value is None:
        return None
    return f"{value:,}" if isinstance(value, int) else str(value)


def format_time(time_ns: int) -> str:
    """Formats a time of the run, such as `10.4 s`."""
    return f"{time_ns / 10**9:.1f} s"


def format_duration(length_ns: int) -> str:
    """Formats a duration, such as `640 ms` or `1.3 s`."""
    return format_time(length_ns) if length_ns >= 10**9 else f"{length_ns / 10**6:.0f} ms"


def split_names(names: str) -> list[str]:
    """Returns the names in a list such as `a, b and c`."""
    return re.split(", | and ", names)
