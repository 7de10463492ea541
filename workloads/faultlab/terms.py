"""Compares the field's terms whatever their spelling, for the manual, the library and the course."""

import re
from collections.abc import Sequence
from typing import Final

_OPTIONAL_ENDINGS: Final = frozenset(
    {"theorem", "pattern", "protocol", "failure", "delivery", "impossibility"}
)
"""People leave these last words out, or add them: `CAP`, `saga pattern`."""


def split_words(text: str) -> list[str]:
    """Returns the words of the text in lower case and in the singular, without any punctuation."""
    words = re.findall(r"[^\W_]+", text.lower())
    return [_singularize(word) for word in words]


def normalize_term(phrase: str) -> Sequence[str]:
    """Returns a key that is equal for all spellings of a term, as for `Exactly once` and `exactly-once
    delivery`.
    """
    words = split_words(phrase)
    return words[:-1] if len(words) > 1 and words[-1] in _OPTIONAL_ENDINGS else words


def _singularize(word: str) -> str:
    """Strips a plural's -s, or turns -ies into -y, in a word of more than three letters."""
    if len(word) <= 3:
        return word
    return word[:-3] + "y" if word.endswith("ies") else word.removesuffix("s")
