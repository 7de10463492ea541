"""Guesses the name or value that a user meant."""

import difflib
import re
from collections.abc import Collection
from typing import Final

MAX_LISTED: Final = 16
"""More choices than this are not listed."""
MAX_COMPARED_LENGTH: Final = 100
MIN_SIMILARITY: Final = 0.72
MIN_SUBSTRING_LENGTH: Final = 4

_SYNONYMS: Final = {"master": "leader", "primary": "leader", "slave": "follower", "freeze": "pause"}
_UNITS: Final = {
    "ms": r"ms|msecs?|millis|milliseconds?",
    "s": r"s|secs?|seconds?",
    "m": r"m|mins?|minutes?",
    "h": r"h|hrs?|hours?",
}


def find_closest(word: str, choices: Collection[str]) -> str | None:
    """Returns the choice that `word` is probably a misspelling, a short form or a synonym of.

    Returns None if there is none, or if the word is a short form of several choices.
    """
    normalized = _normalize(word)
    by_spelling = {_normalize(choice): choice for choice in choices}
    if normalized not in by_spelling and _SYNONYMS.get(normalized) in by_spelling:
        return by_spelling[_SYNONYMS[normalized]]
    matches = difflib.get_close_matches(normalized, by_spelling, n=1, cutoff=MIN_SIMILARITY)
    if not matches and len(normalized) >= MIN_SUBSTRING_LENGTH:
        matches = [
            spelling for spelling in by_spelling if normalized in spelling
        ]  # Partition, NetworkPartition
    return by_spelling[matches[0]] if len(matches) == 1 else None


def suggest_choice(word: str, choices: Collection[str], listed_by: str) -> str:
    """Names the closest choice, or else a few choices, or else the command `listed_by` that lists them."""
    if suggestion := find_closest(word, choices):
        return f"did you mean {suggestion}?"
    if len(choices) > MAX_LISTED:
        return f"`{listed_by}` lists the choices"
    return f"write one of {', '.join(choices)}"


def guess_duration(value: object) -> str | None:
    """Rewrites `8 seconds` or `8` as `8s`. Returns None if the value is nothing like a duration."""
    text = str(value).strip().lower()
    number = r"\d{1,7}(?:\.\d{1,3})?"
    if re.fullmatch(number, text):
        return f"{text}s"
    for unit, spellings in _UNITS.items():
        text = re.sub(rf"(?<=\d) ?(?:{spellings})(?![a-z]) ?", unit, text[:MAX_COMPARED_LENGTH])
    return text if re.fullmatch(rf"({number}(ms|s|m|h)){{1,3}}", text) else None


def _normalize(word: str) -> str:
    """Returns a word for comparison: truncated, lowercase, and without hyphens, underscores or spaces."""
    return re.sub(r"[-_ ]", "", word[:MAX_COMPARED_LENGTH].lower())
