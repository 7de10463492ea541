"""Parses the manual's Markdown and its navigation."""

import os
import re
from collections.abc import Callable
from itertools import pairwise
from pathlib import Path
from typing import Any, Final

import yaml
from markdown_it import MarkdownIt
from markdown_it.token import Token

from faultlab_operator.manual.pages import INDEX, AnchorGenerator

NAVIGATION: Final = "navigation.yaml"
PARSER: Final = MarkdownIt("commonmark").enable(["table", "strikethrough"])


def parse_page(text: str) -> list[Token]:
    """Parses Markdown as GitHub does, and gives each heading its anchor as the attribute `id`."""
    tokens = PARSER.parse(text)
    anchors = AnchorGenerator()
    for token, inline in pairwise(tokens):
        if token.type == "heading_open":
            token.attrs["id"] = anchors.allocate_anchor(extract_text(inline))
    return tokens


def extract_text(inline: Token) -> str:
    """Returns the text of an inline token without its markup."""
    parts = [child for child in inline.children or () if child.type in ("text", "code_inline", "softbreak")]
    return "".join(" " if part.type == "softbreak" else part.content for part in parts).strip()


def read_navigation(manual: Path, locate: Callable[[Path], object]) -> list[Any]:
    """Returns the navigation with its patterns expanded. A page that is not installed is left out.

    An entry is a page, `{title: page}` or `{title: entries}`. A page is what `locate` returns for its file.
    """
    listed: set[Path] = set()

    def expand(entries: list[Any]) -> list[Any]:
        expanded: list[Any] = []
        for entry in entries:
            if isinstance(entry, dict):
                ((title, below),) = entry.items()
                if isinstance(below, list):
                    expanded.append({title: expand(below)})
                else:
                    expanded += [{title: page} for page in expand([below])]
                continue
            files = {Path(os.path.normpath(file)) for file in manual.glob(entry)}
            expanded += map(locate, sorted(files - listed, key=lambda file: (file.name != INDEX, file)))
            listed.update(files)
        return expanded

    return expand(yaml.safe_load((manual / NAVIGATION).read_text(encoding="utf-8")))


def format_fence(code: str) -> str:
    """Returns a fenced code block that no backticks in the code can end."""
    fence = "`" * (1 + max(map(len, ["``", *re.findall("`+", code)])))
    return f"{fence}\n{code.rstrip()}\n{fence}\n"
