"""Every link into and within the manual leads somewhere, and the navigation has every page for users."""

import re
import subprocess
from functools import cache
from pathlib import Path
from urllib.parse import unquote, urlsplit

import pytest

from faultlab_operator.manual import markup, pages

from tests.support import ROOT

pytestmark = pytest.mark.slow

DOCS = ROOT / "docs"
PAGES = [
    *sorted(ROOT.glob("*.md")),
    *sorted(ROOT.glob("[!.]*/README.md")),
    *sorted(ROOT.glob("examples/*/README.md")),
    *sorted(set(DOCS.rglob("*.md")) - {DOCS / pages.INDEX}),
]
PRODUCT = (
    "chaos",
    "charts",
    "cli",
    "course",
    "embedded",
    "examples",
    "operator",
    "search",
    "web",
    "workloads",
)
MENTION = r"(?<![\w/])(?:docs/|manual/|manual\})(?!learn/index|404)([\w/-]+)\.(?:md|html)(#[\w-]+)?"
"""A page as messages, comments and the web pages name it. The renderer makes two without a file."""


@cache
def list_anchors(file: Path) -> set[str]:
    text = file.read_text()
    headings = [token for token in markup.parse_page(text) if token.type == "heading_open"]
    return {*pages.EXPLICIT_ANCHOR.findall(text), *(str(token.attrs["id"]) for token in headings)}


def leads_somewhere(page: Path, link: str) -> bool:
    parts = urlsplit(link)
    target = (page.parent / unquote(parts.path)).resolve() if parts.path else page
    if target.is_dir() and parts.fragment:
        target /= pages.INDEX
    return target.exists() and (not parts.fragment or unquote(parts.fragment) in list_anchors(target))


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_links_pictures_and_anchors_lead_somewhere(page: Path) -> None:
    broken = []
    for block in markup.parse_page(page.read_text()):
        for token in block.children or ():
            link = str(token.attrs.get("href") or token.attrs.get("src") or "")
            # The manual's policy lets a browser load no picture from another host.
            is_external = token.type == "link_open" and urlsplit(link).scheme
            if link and not is_external and not leads_somewhere(page, link):
                broken.append(link)
    assert not broken, f"{page.relative_to(ROOT)} links to {', '.join(broken)}"


def test_the_pages_that_the_product_names_exist() -> None:
    search = ["git", "grep", "-IoP", MENTION, "--", *PRODUCT]
    found = subprocess.run(search, cwd=ROOT, capture_output=True, text=True, check=True).stdout
    broken = []
    for line in sorted(set(found.splitlines())):
        ((name, fragment),) = re.findall(MENTION, line.partition(":")[2])
        if not leads_somewhere(DOCS / pages.INDEX, f"{name}.md{fragment}"):
            broken.append(line)
    assert not broken, "\n".join(broken)


def test_the_navigation_has_every_page_for_users_and_names_no_other() -> None:
    listed: list[Path] = []
    markup.read_navigation(DOCS, listed.append)
    for_users = [page.path for page in pages.read_pages(DOCS) if not pages.is_for_contributors(page.path)]
    assert [str(path) for path in for_users if DOCS / path not in listed] == []
    patterns = re.findall(r"\S+\.md$", (DOCS / markup.NAVIGATION).read_text(), re.MULTILINE)
    assert [pattern for pattern in patterns if not any(DOCS.glob(pattern))] == []
