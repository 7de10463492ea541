"""Reads the manual's Markdown pages, and finds the anchors in them.

A wheel carries the manual in `faultlab_cli/manual`; in a checkout it is read from `docs`.
"""

import re
from collections import Counter
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path, PurePosixPath
from typing import Final

from faultlab.terms import split_words

IMPORT_ROOT: Final = Path(__file__).parents[2]
"""The folder that holds this package: `site-packages`, or a checkout's `operator`."""
WHEEL_FOLDER: Final = "faultlab_cli/manual"
INDEX: Final = "README.md"
"""The index page of a folder."""
CONCEPTS: Final = "concepts.md"
CONTRIBUTOR_PAGES: Final = ("architecture", "contributing")
"""The pages and folders for people who change the lab. They are outside the users' navigation and search."""
EXPLICIT_ANCHOR: Final = re.compile(r'<a (?:id|name)="([^"]+)"></a>')
_HEADING: Final = re.compile(r"(#{1,6}) +(.+)")
_LINK: Final = re.compile(r"!?\[([^\]]*)\]\([^)]*\)")


def find_manual_folder() -> Path:
    """Returns the folder with the manual's Markdown files, in a wheel or in a checkout."""
    installed = IMPORT_ROOT / WHEEL_FOLDER
    return installed if installed.is_dir() else IMPORT_ROOT.parent / "docs"


def is_for_contributors(path: PurePosixPath) -> bool:
    """Returns whether a page, given by its path in the manual, is one of the contributors' pages."""
    return path.parts[0].removesuffix(".md") in CONTRIBUTOR_PAGES


def strip_markup(text: str) -> str:
    """Returns Markdown without its anchors, the targets of its links, and backticks."""
    return _LINK.sub(r"\1", EXPLICIT_ANCHOR.sub("", text)).replace("`", "")


def pad_words(text: str) -> str:
    """Returns the text's words in a form in which a substring matches only whole words."""
    return "".join(f" {word} " for word in split_words(text))


class AnchorGenerator:
    """Gives the headings of one page the anchors that GitHub gives them."""

    def __init__(self) -> None:
        self._seen: Counter[str] = Counter()

    def allocate_anchor(self, heading: str) -> str:
        """Returns the anchor of the next heading, given as plain text.

        A repeated heading gets the suffix -1, -2 and so on.
        """
        anchor = re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
        duplicates = self._seen[anchor]
        self._seen[anchor] += 1
        return f"{anchor}-{duplicates}" if duplicates else anchor


@dataclass(frozen=True)
class Mark:
    """A heading, or an anchor that the page sets itself."""

    line: int
    anchor: str
    title: str
    level: int | None
    """The level of a heading, from 1; None for an explicit anchor."""


@dataclass(frozen=True)
class Page:
    """One Markdown page of the manual."""

    path: PurePosixPath
    """The path relative to the manual's folder."""
    text: str

    @property
    def name(self) -> str:
        """The page's name, such as `systems/raft`. A folder's index has the folder's name."""
        is_folder_index = self.path.name == INDEX and len(self.path.parts) > 1
        return str(self.path.parent if is_folder_index else self.path.with_suffix(""))

    @cached_property
    def section_words(self) -> dict[Mark, str]:
        """The words from each heading to the next, as `pad_words` gives them."""
        lines = strip_markup(self.text).splitlines()
        headings = [mark for mark in self.marks if mark.level]
        ends = [*(mark.line for mark in headings), len(lines)][1:]
        return {
            mark: pad_words(" ".join(lines[mark.line : end]))
            for mark, end in zip(headings, ends, strict=True)
        }

    @cached_property
    def marks(self) -> list[Mark]:
        """The page's headings and explicit anchors in order, outside code blocks."""
        marks = []
        anchors = AnchorGenerator()
        in_code = False
        for number, line in enumerate(self.text.splitlines()):
            if line.lstrip().startswith("```"):
                in_code = not in_code
            if in_code:
                continue
            marks += [Mark(number, anchor, anchor, None) for anchor in EXPLICIT_ANCHOR.findall(line)]
            if heading := _HEADING.fullmatch(line):
                title = strip_markup(heading[2]).strip()
                marks.append(Mark(number, anchors.allocate_anchor(title), title, len(heading[1])))
        return marks


def read_pages(manual: Path) -> list[Page]:
    """Reads every Markdown file below the manual's folder, in order of path."""
    return [
        Page(PurePosixPath(file.relative_to(manual).as_posix()), file.read_text(encoding="utf-8"))
        for file in sorted(manual.rglob("*.md"))
    ]


def to_html_path(page: PurePosixPath) -> PurePosixPath:
    """Returns the path of the HTML page for a Markdown page; an index page becomes index.html."""
    return page.with_name("index.html") if page.name == INDEX else page.with_suffix(".html")
