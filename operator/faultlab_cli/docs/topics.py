"""Finds the place in the manual that a topic means: a page's name, a heading, an anchor, or a word."""

import difflib
import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from faultlab_cli.docs.pages import EARLIER_NAMES, INDEX, Mark, Page

MAX_TOPIC: Final = 200
"""Characters."""
REFERENCE: Final = "reference"
DECISIONS: Final = "decisions"


@dataclass(frozen=True)
class Place:
    page: Page
    mark: Mark | None = None
    """None: the whole page."""

    @property
    def name(self) -> str:
        """The topic that leads here."""
        return f"{self.page.name}#{self.mark.anchor}" if self.mark else self.page.name

    def markdown(self) -> str:
        """Returns the page, the section, or the table's row under the table's head."""
        if self.mark is None:
            return self.page.text
        lines, start = self.page.text.splitlines(), self.mark.line
        if lines[start].startswith("|"):
            head = start
            while head and lines[head - 1].startswith("|"):
                head -= 1
            return "\n".join([*lines[head : head + 2], lines[start]]) + "\n"
        headings = [(mark.line, mark.level) for mark in self.page.marks() if mark.level]
        following = [(line, level) for line, level in headings if line >= start]
        ends = [line for line, level in following[1:] if level <= following[0][1]]
        return "\n".join(lines[start : ends[0] if ends else None]).rstrip() + "\n"


def home(pages: Sequence[Page]) -> Place:
    return next(Place(page) for page in pages if str(page.path) == INDEX)


def find(topic: str, pages: Sequence[Page]) -> list[Place]:
    """Returns the places that have this name, or else the sections that mention it; the best first."""
    key = _key(topic.removeprefix("docs/").replace(".md", ""))
    if not key:
        return []
    pages = sorted(pages, key=_precedence)
    named = [Place(page) for page in pages if key == _key(page.name)]
    named += [Place(page) for page in pages if key in map(_key, _other_names(page) + _earlier_names(page))]
    for page in pages:
        named += [Place(page, mark) for mark in page.marks() if key in map(_key, _names(page, mark))]
    return _one_for_each_page(named) or _mentions(topic, pages)


def suggestions(topic: str, pages: Sequence[Page]) -> list[str]:
    names = {name.lower(): name for name in _topics(pages)}
    return [names[close] for close in difflib.get_close_matches(topic.lower(), names, n=3, cutoff=0.7)]


def completions(beginning: str, pages: Sequence[Page]) -> list[str]:
    """Pages, and once something is typed, headings and anchors of one word too."""
    names = _topics(pages) if beginning else [page.name for page in pages if str(page.path) != INDEX]
    return sorted({name for name in names if name.startswith(beginning) and " " not in name})


def _topics(pages: Sequence[Page]) -> Iterator[str]:
    for page in pages:
        yield page.name
        yield from _other_names(page)
        yield from (mark.title for mark in page.marks())


def _other_names(page: Page) -> list[str]:
    """The file's name, and the title up to a colon: `raft` and `RaftCluster`."""
    title = next((mark.title for mark in page.marks() if mark.level), "")
    return [page.name.rpartition("/")[2], title.partition(":")[0]]


def _earlier_names(page: Page) -> list[str]:
    """The name in an earlier release, with and without its folder."""
    earlier = EARLIER_NAMES.get(page.name)
    return [earlier, earlier.rpartition("/")[2]] if earlier else []


def _names(page: Page, mark: Mark) -> list[str]:
    """Also with the page before it: `systems/raft#reads`, `Scenario.spec.timeline`."""
    file = page.name.rpartition("/")[2]
    return [mark.title, *(f"{name}#{mark.anchor}" for name in (page.name, file, *_earlier_names(page)))]


def _mentions(topic: str, pages: Sequence[Page]) -> list[Place]:
    """Of each page the section that says it most often. A term in bold is being defined, and counts more."""
    phrase = r"[\s-]+".join(map(re.escape, re.split(r"[\s-]+", topic.strip())))
    mention = re.compile(rf"(\*\*)?(?<!\w){phrase}s?(?!\w)", re.IGNORECASE)
    scored = []
    for page in pages:
        headings = [mark for mark in page.marks() if mark.level]
        scores: dict[Mark, int] = {}
        for found in mention.finditer(page.text):
            line = page.text.count("\n", 0, found.start())
            if above := [mark for mark in headings if mark.line <= line]:
                scores[above[-1]] = scores.get(above[-1], 0) + (10 if found[1] else 1)
        if scores:
            best = max(scores, key=scores.__getitem__)
            scored.append((scores[best], Place(page, best if best.level != 1 else None)))
    return [place for _, place in sorted(scored, key=lambda pair: -pair[0])]


def _precedence(page: Page) -> tuple[bool, bool, int]:
    part = page.path.parts[0]
    return part != REFERENCE, part == DECISIONS, len(page.path.parts)


def _one_for_each_page(places: Iterable[Place]) -> list[Place]:
    first: dict[str, Place] = {}
    for place in places:
        first.setdefault(place.page.name, place)
    return list(first.values())


def _key(name: str) -> str:
    """Equal whatever the case and the punctuation: `steady state`, `steadyState`, `steady-state`."""
    return re.sub(r"[\W_]", "", name.lower())
