"""Finds where the manual covers a topic, which may be a page's name, a heading, an anchor, or a word."""

import difflib
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache
from typing import Final
from urllib.parse import quote

from faultlab.terms import normalize_term, split_words
from faultlab_operator.manual.pages import (
    CONCEPTS,
    EXPLICIT_ANCHOR,
    INDEX,
    Mark,
    Page,
    is_for_contributors,
    pad_words,
    to_html_path,
)

MAX_TOPIC_LENGTH: Final = 200
"""The length limit of a topic, in characters. It bounds the cost of a search, which needs no token."""
REFERENCE: Final = "reference"
RESOURCES: Final = "reference/resources/"
CHECKS: Final = "reference/checks"
BACKGROUND_PREFIXES: Final = ("benchmarks", "upgrading")
"""The name prefixes of pages that a newcomer is rarely looking for."""
SYNONYMS: Final = {
    "gettingstarted": "tutorial",
    "getstarted": "tutorial",
    "quickstart": "tutorial",
    "setup": "install",
    "upgrade": "upgrading",
    "k8s": "kubernetes",
    "kind": "kubernetes",
    "cli": "command-line",
    "demo": "tutorial",
    "firstscenario": "tutorial#write-a-scenario",
    "limits": "command-line#limits",
    "imagetable": "embedded#add-a-program",
    "kubernetesoperations": "kubernetes#troubleshooting",
    "examples": "reference/scenarios",
    "locust": "load",
    "simulation": "faultlab sim",
    "simulator": "faultlab sim",
    "writeascenario": "tutorial#write-a-scenario",
    "dashboard": "load",
    "partition": "fault-kinds#partition",
    "buildyourown": "your-own-node",
    "externalhosts": "externalHosts",
    "raftcommands": "systems/commands",
    "raftsimulation": "faultlab sim raft",
}
"""Maps common words to the topics under which the manual covers them."""
_SHARED_LINK: Final = re.compile(r'((?:<a id="[^"]+"></a>)+)\[`[^`]+`\]\(([\w.]*)#([\w-]+)\)')
"""Matches a link to the description of a shared field. Its groups are the anchors, page and fragment."""
_FILLER_WORDS: Final = frozenset({"a", "an", "the", "how", "to", "do", "i", "what", "is", "my", "your", "on"})


@dataclass(frozen=True)
class Anchor:
    """A position in the manual: a page, or a section or table row of it."""

    page: Page
    mark: Mark | None = None
    """The heading or explicit anchor; None for the whole page."""

    @property
    def name(self) -> str:
        """The topic that leads here."""
        return f"{self.page.name}#{self.mark.anchor}" if self.mark else self.page.name

    @property
    def address(self) -> str:
        """The URL from the manual's root."""
        return f"{to_html_path(self.page.path)}{f'#{quote(self.mark.anchor)}' if self.mark else ''}"

    def extract_markdown(self) -> str:
        """Returns the page, the section, or the table's row under the table's head."""
        if self.mark is None:
            return self.page.text
        lines = self.page.text.splitlines()
        start = self.mark.line
        if lines[start].startswith("|"):
            head = start
            while head and lines[head - 1].startswith("|"):
                head -= 1
            return "\n".join([*lines[head : head + 2], lines[start]]) + "\n"
        headings = [(mark.line, mark.level) for mark in self.page.marks if mark.level]
        following = [(line, level) for line, level in headings if line >= start]
        ends = [line for line, level in following[1:] if level <= following[0][1]]
        return "\n".join(lines[start : ends[0] if ends else None]).rstrip() + "\n"


def find_home(pages: Sequence[Page]) -> Anchor:
    """Returns the anchor of the manual's index page."""
    return next(Anchor(page) for page in pages if str(page.path) == INDEX)


def find(topic: str, pages: Sequence[Page]) -> list[Anchor]:
    """Returns the best anchor for the topic on each page that has one, the best first.

    The reference comes first for a name from a manifest, such as `splitBrain`. For ordinary words, such as
    `split brain`, the pages that explain come first, in the order in which the home page links to them.
    A page for contributors is found only by its name.
    """
    topic = topic.strip().removeprefix("docs/").replace(".md", "")
    if not _normalize(topic):
        return []
    topic = SYNONYMS.get(_normalize(topic), topic)
    for_contributors = [page for page in pages if is_for_contributors(page.path)]
    pages = _sort_in_reading_order([page for page in pages if not is_for_contributors(page.path)])
    guides = [page for page in pages if _is_guide(page)]
    others = [page for page in pages if not _is_guide(page)]
    is_one_word = " " not in topic
    fields = _find_fields(topic, others) if is_one_word else []
    # A status has fields such as `leader` and `term`, whose readers more likely mean the ordinary word.
    is_name = not (topic.isalpha() and topic[1:].islower())
    ranked = [
        *_find_pages_by_name(topic, [*others, *guides] if is_one_word else guides),
        *(_find_sections_by_identifier(topic, [*others, *guides]) if is_one_word else ()),
        *(field for field in fields if is_name or field.name.partition("#")[2].startswith("spec")),
        *_find_sections_by_title(topic, guides),
        *_find_definitions(topic, guides),
        *_find_sections_by_title(f"faultlab {topic}", others),
        *_find_sections_by_words(topic, guides),
        *fields,
        *_find_pages_by_name(topic, others),
        *_find_sections_by_title(topic, others),
        *_find_pages_by_name(topic, for_contributors),
        *(_find_sections_by_identifier(topic, for_contributors) if "#" in topic else ()),
        *_find_mentions(topic, pages),
    ]
    described = [find_description(anchor, pages) for anchor in _keep_first_per_page(ranked)]
    return _keep_first_per_page(described)


def find_description(anchor: Anchor, pages: Sequence[Page]) -> Anchor:
    """Returns where the reference describes a shared field or option. Returns any other anchor as it is."""
    if anchor.mark is None or not anchor.page.name.startswith(REFERENCE):
        return anchor
    line = anchor.page.text.splitlines()[anchor.mark.line]
    for tags, file, fragment in _SHARED_LINK.findall(line):
        names = EXPLICIT_ANCHOR.findall(tags)
        # A table's row describes its own field, and shares only the fields in it.
        if anchor.mark.anchor in (names[1:] if line.startswith("|") else names):
            path = anchor.page.path.with_name(file or anchor.page.path.name)
            page = next(page for page in pages if page.path == path)
            wanted = fragment + anchor.mark.anchor.removeprefix(names[0])
            mark = next((mark for mark in page.marks if mark.anchor == wanted), None)
            return find_description(Anchor(page, mark), pages)
    return anchor


def suggest_topics(topic: str, pages: Sequence[Page]) -> list[str]:
    """Returns up to three page names or headings that are spelled like the topic."""
    names = {name.lower(): name for name in _list_topics(pages)}
    return [names[similar] for similar in difflib.get_close_matches(topic.lower(), names, n=3, cutoff=0.7)]


def complete_topic(prefix: str, pages: Sequence[Page]) -> list[str]:
    """Returns shell completions: page names and, once something is typed, one-word headings and anchors."""
    names = _list_topics(pages) if prefix else [page.name for page in pages if str(page.path) != INDEX]
    return sorted({name for name in names if name.startswith(prefix) and " " not in name})


def _list_topics(pages: Sequence[Page]) -> Iterator[str]:
    """Yields the names of each page, and the titles of its headings and anchors."""
    for page in pages:
        yield page.name
        yield from _list_other_names(page)
        yield from (mark.title for mark in page.marks)


def _list_other_names(page: Page) -> list[str]:
    """Returns the page's file name, and its title up to a colon, such as `raft` and `RaftCluster`."""
    title = next((mark.title for mark in page.marks if mark.level), "")
    return [page.name.rpartition("/")[2], title.partition(":")[0]]


def _find_pages_by_name(topic: str, pages: Sequence[Page]) -> list[Anchor]:
    """Returns the pages that the topic names: first by path, then by another name, then by its plural."""
    key = _normalize(topic)
    by_path = [page for page in pages if key == _normalize(page.name)]
    by_name = [page for page in pages if key in map(_normalize, _list_other_names(page))]
    by_plural = [page for page in pages if f"{key}s" == _normalize(page.name)]
    return [Anchor(page) for page in (*by_path, *by_name, *by_plural)]


def _find_sections_by_identifier(topic: str, pages: Sequence[Page]) -> Iterator[Anchor]:
    """Finds an address (`raft#reads`, `Scenario.spec.timeline`), a check, or a name such as `preVote`."""
    key = _normalize(topic)
    is_identifier = re.search(r".[A-Z\d.-]", topic) is not None
    has_anchor = "#" in topic or "." in topic
    for page in pages:
        names = (page.name, page.name.rpartition("/")[2])
        for mark in page.marks:
            is_check = page.name == CHECKS and topic.lower() == mark.title.lower()
            is_address = has_anchor and any(key == _normalize(name + mark.anchor) for name in names)
            if is_check or is_address or (is_identifier and topic == mark.title):
                yield Anchor(page, mark)


def _find_fields(topic: str, pages: Sequence[Page]) -> list[Anchor]:
    """Finds a field by the end of its path, with or without its kind: `size`, `RaftCluster.storage.size`.

    The fields of a spec come first, and of those the least nested.
    """
    path = topic.lower().replace(".", "-")
    fields = []
    for page in pages:
        if page.name.startswith(RESOURCES):
            ending = "-" + path.removeprefix(f"{page.path.stem}-")
            marks = [mark for mark in page.marks if not mark.level]
            fields += [(page, mark) for mark in marks if f"-{mark.anchor}".endswith(ending)]
    fields.sort(key=lambda field: (field[1].anchor.startswith("status"), field[1].anchor.count("-")))
    return [Anchor(page, mark) for page, mark in fields]


def _find_sections_by_title(topic: str, pages: Sequence[Page]) -> Iterator[Anchor]:
    """Yields the sections whose title equals the topic, or has the same word stems."""
    key = _normalize(topic)
    stems = _stem_words(topic)
    for page in pages:
        for mark in page.marks:
            if key == _normalize(mark.title) or (stems and stems == _stem_words(mark.title)):
                yield _make_section_anchor(page, mark)


def _find_definitions(topic: str, pages: Sequence[Page]) -> Iterator[Anchor]:
    """Yields the sections that have the topic in bold, which is how the manual defines a term.

    Those of the concepts page come first.
    """
    topic_key = normalize_term(" ".join(_stem_words(topic)))
    for page in sorted(pages, key=lambda page: str(page.path) != CONCEPTS):
        for term in re.finditer(r"\*\*([^*]+)\*\*", page.text):
            # Bold text that ends a sentence is a paragraph's title.
            if (
                topic_key
                and not term[1].endswith((".", ":"))
                and normalize_term(" ".join(_stem_words(term[1]))) == topic_key
            ):
                yield _make_section_anchor(page, _find_heading_above(page, term.start()))


def _find_sections_by_words(topic: str, pages: Sequence[Page]) -> list[Anchor]:
    """Finds the headings that have all words of the topic: titles of pages first, then the shortest."""
    topic_stems = set(_stem_words(topic))
    matches = []
    for page in pages:
        matches += [
            (page, mark) for mark in page.marks if topic_stems and topic_stems <= set(_stem_words(mark.title))
        ]
    # Each match is a page and a heading. Level 1 is the page's title.
    matches.sort(key=lambda match: 0 if match[1].level == 1 else len(_stem_words(match[1].title)))
    return [_make_section_anchor(page, mark) for page, mark in matches]


def _find_mentions(topic: str, pages: Sequence[Page]) -> list[Anchor]:
    """Returns the sections that have all words of the topic.

    Those with the whole phrase come first, then those of guides, then those that mention it most.
    """
    phrase = pad_words(topic)
    words = set(map(pad_words, _list_significant_words(topic)))
    scored = []
    for page in pages:
        for mark, text in page.section_words.items():
            if words and all(word in text for word in words):
                mentions = text.count(phrase) or min(map(text.count, words))
                scored.append(
                    (phrase not in text, not _is_guide(page), -mentions, _make_section_anchor(page, mark))
                )
    return [anchor for *_, anchor in sorted(scored, key=lambda entry: entry[:3])]


def _find_heading_above(page: Page, offset: int) -> Mark | None:
    """Returns the last heading at or before a character offset in the page, or None."""
    line = page.text.count("\n", 0, offset)
    return next((mark for mark in reversed(page.marks) if mark.level and mark.line <= line), None)


def _make_section_anchor(page: Page, mark: Mark | None) -> Anchor:
    """Returns the anchor of a heading's section. The section of a page's title is the whole page."""
    return Anchor(page, None if mark is None or mark.level == 1 else mark)


def _is_guide(page: Page) -> bool:
    """Returns whether the page is a guide for users, and not the reference or background reading."""
    return not page.name.startswith((REFERENCE, *BACKGROUND_PREFIXES))


def _sort_in_reading_order(pages: Sequence[Page]) -> list[Page]:
    """Sorts the reference before the other pages, and each group by the home page's first link to a page.

    Pages without a link come last in their group.
    """
    home_text = next((page.text for page in pages if str(page.path) == INDEX), "")

    def rank_page(page: Page) -> tuple[bool, int, int]:
        link = home_text.find(f"({page.path}")
        return (
            not page.name.startswith(REFERENCE),
            link if link >= 0 else len(home_text),
            len(page.path.parts),
        )

    return sorted(pages, key=rank_page)


def _list_significant_words(text: str) -> list[str]:
    return [word for word in split_words(text) if word not in _FILLER_WORDS]


@lru_cache(maxsize=8192)  # Each search stems every title several times.
def _stem_words(text: str) -> tuple[str, ...]:
    """Returns the significant words without their endings, so `How to install` equals `Installation`."""
    return tuple(re.sub(r"(?<=\w{3})(ation|ing|e)$", "", word) for word in _list_significant_words(text))


def _keep_first_per_page(anchors: Iterable[Anchor]) -> list[Anchor]:
    first_by_page: dict[str, Anchor] = {}
    for anchor in anchors:
        first_by_page.setdefault(anchor.page.name, anchor)
    return list(first_by_page.values())


def _normalize(name: str) -> str:
    """Removes case and punctuation, so that `steady state`, `steadyState` and `steady-state` are equal."""
    return re.sub(r"[\W_]", "", name.lower())
