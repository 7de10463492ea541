"""An index of the manual's concepts page: which terms it explains, and which scenarios demonstrate them.

In docs/concepts.md, each list item or paragraph has its terms in bold and its scenarios as code.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from faultlab_operator.manual.pages import find_manual_folder

PAGE: Final = "concepts.md"
_OPTIONAL_ENDINGS: Final = frozenset(
    {"theorem", "pattern", "protocol", "failure", "delivery", "impossibility"}
)
"""People leave these last words out, or add them: `CAP`, `saga pattern`."""


@dataclass(frozen=True)
class Concept:
    """One list item or paragraph of the concepts page."""

    section: str
    terms: tuple[str, ...]
    scenarios: tuple[str, ...]
    """Everything that the item writes as code. Not all of it need be a scenario's name."""
    text: str
    """The item's text without markup."""

    def explains(self, phrase: str) -> bool:
        """Returns whether the phrase is one of this concept's terms."""
        return any(normalize_term(term) == normalize_term(phrase) for term in self.terms)


def get_concepts_page_path() -> Path:
    return find_manual_folder() / PAGE


def read_concepts() -> list[Concept]:
    """Returns a Concept for each paragraph or list item of the concepts page with a bold term, in order."""
    parsed_concepts = []
    for section in get_concepts_page_path().read_text(encoding="utf-8").split("\n## ")[1:]:
        title, _, body = section.partition("\n")
        for paragraph in re.split(r"\n *- |\n\n", body):
            text = " ".join(paragraph.removeprefix("- ").split())
            terms = re.findall(r"\*\*(.+?)\*\*", text)
            scenarios = re.findall(r"`(.+?)`", text)
            if terms:
                without_links = re.sub(r"\[(.+?)\]\(.+?\)", r"\1", text)
                parsed_concepts.append(
                    Concept(title, tuple(terms), tuple(scenarios), re.sub(r"\*\*|`", "", without_links))
                )
    return parsed_concepts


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
