"""The pages of the tutorial and the how-to, and the commands that they show."""

import re
from collections.abc import Iterator
from pathlib import Path

import yaml

from tests.support import ROOT

DOCS = ROOT / "docs"
HOW_TO_PARTS = ("Home", "Generate load", "Test a service", "Test a store", "Run the lab")
OTHER_HOW_TOS = ("nemesis.md", "chaos-mesh.md")
COMMAND = re.compile(
    r"^    ((?:faultlab|kubectl|helm|make|docker|kind|pipx?|uv|source) .*|\w+=\$\(.*)$", re.M
)


def _patterns(entries: list) -> Iterator[str]:
    for entry in entries:
        if isinstance(entry, str):
            yield entry
            continue
        for below in entry.values():
            yield from _patterns([below] if isinstance(below, str) else below)


def pages() -> list[Path]:
    navigation = yaml.safe_load((DOCS / "navigation.yaml").read_text())
    parts = [part for part in navigation if next(iter(part)) in HOW_TO_PARTS]
    return sorted({page for pattern in _patterns([*parts, *OTHER_HOW_TOS]) for page in DOCS.glob(pattern)})


def commands(page: Path) -> list[str]:
    """Returns the page's commands that are in a block of their own, without their comments."""
    return [re.sub(r"\s+# .*", "", line) for line in COMMAND.findall(page.read_text())]


def blocks(page: str, language: str) -> list[str]:
    """The page's fenced blocks."""
    return re.findall(rf"^```{language}\n(.*?)^```", (DOCS / page).read_text(), re.M | re.S)
