"""An index of the manual's concepts page: which terms it explains, and which scenarios demonstrate them.

In docs/concepts.md, each list item or paragraph has its terms in bold and its scenarios as code.
"""

import re
from dataclasses import dataclass
from pathlib import Path

from faultlab.terms import normalize_term
from faultlab_operator.manual.pages import CONCEPTS, find_manual_folder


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
    return find_manual_folder() / CONCEPTS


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
