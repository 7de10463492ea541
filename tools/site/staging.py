"""Turns the repository's Markdown into the generator's input, and finds what is broken in it.

The pages are written for GitHub, whose Markdown differs from the generator's in lists, tables and anchors. So
they are parsed as GitHub does and handed over as HTML; only headings and code stay Markdown, for the table of
contents and for highlighting. A file or folder outside docs/ that a page links to becomes a page under
`repository/`, so the site needs no other host.
"""

import html
import os
import posixpath
import re
import shutil
from dataclasses import dataclass, field
from pathlib import Path, PurePosixPath
from typing import Any
from urllib.parse import quote, unquote, urlsplit

from markdown_it.token import Token

from faultlab_operator.manual.markup import (
    NAVIGATION,
    PARSER,
    extract_text,
    format_fence,
    parse_page,
    read_navigation,
)
from faultlab_operator.manual.pages import (
    EXPLICIT_ANCHOR,
    INDEX,
    is_for_contributors,
    to_html_path,
)

MERMAID = PurePosixPath("assets/mermaid.js")
PLAYER = PurePosixPath("learn/index.html")
LESSONS_BUTTON = ("", "Take the lessons in your browser")
SANDBOX_BUTTON = ("#sandbox=raft&pre_vote=false&check_quorum=false", "Open the sandbox")
LEAD_TO_PLAYER = {
    "docs/README.md": (LESSONS_BUTTON, SANDBOX_BUTTON),
    "docs/course.md": (LESSONS_BUTTON, SANDBOX_BUTTON),
    "docs/sandbox.md": (SANDBOX_BUTTON,),
}
"""Pages that get buttons, since the player exists only on the site and their Markdown cannot link to it."""
PICTURES = {".png", ".gif", ".svg", ".jpg", ".webp"}
NOT_SOURCE = {"__pycache__", "node_modules"}
MAX_FILES = 1000
"""The most files that the site may have. A link to a folder brings all of its files."""
MAX_SHOWN_BYTES = 200_000
"""A larger file in a folder is listed without a link."""
LANGUAGES = {".py": "python", ".yaml": "yaml", ".ts": "typescript", ".json": "json", ".sh": "bash"}
NOT_SEARCHED = "---\nsearch:\n  exclude: true\n---\n"


@dataclass
class Staging:
    """Writes the manual of the repository at `root` into the folder `out`."""

    root: Path
    out: Path
    problems: list[str] = field(default_factory=list)
    _wanted: list[Path] = field(default_factory=list)
    _anchors: dict[Path, set[str]] = field(default_factory=dict)
    _anchor_links: list[tuple[Path, Path, str]] = field(default_factory=list)
    _navigated: set[Path] = field(default_factory=set)

    @property
    def docs(self) -> Path:
        return self.root / "docs"

    def run(self) -> list[Any]:
        """Returns the navigation as the generator takes it. The result is usable only without `problems`."""
        navigation, unmatched = read_navigation(self.docs, self._navigate)
        for pattern in unmatched:
            self._report_problem(self.docs / NAVIGATION, f"names {pattern}, which does not exist")
        for page in sorted(set(self.docs.rglob("*.md")) - self._navigated):
            if not is_for_contributors(PurePosixPath(page.relative_to(self.docs).as_posix())):
                self._report_problem(page, f"is not in docs/{NAVIGATION}")
            self._enqueue(page)
        for count, source in enumerate(self._wanted):  # grows as links are followed
            if count == MAX_FILES:
                self._report_problem(
                    source, f"is beyond the site's {MAX_FILES} files: link to smaller folders"
                )
                break
            self._write(source)
        for page, target, anchor in self._anchor_links:
            if anchor not in self._anchors.get(target, ()):
                self._report_problem(page, f"links to #{anchor}, which {self._name(target)} does not have")
        return navigation

    def _navigate(self, page: Path) -> str:
        self._navigated.add(page)
        return str(self._enqueue(page))

    def _enqueue(self, source: Path) -> PurePosixPath:
        if source not in self._wanted:
            self._wanted.append(source)
        return self._locate(source)

    def _locate(self, source: Path) -> PurePosixPath:
        """Returns where a file or folder of the repository goes in the generator's input."""
        in_docs = source.is_relative_to(self.docs)
        if in_docs:
            staged_path = PurePosixPath(source.relative_to(self.docs))
        else:  # The generator leaves out hidden files.
            parts = [re.sub(r"^\.", "dot-", part) for part in source.relative_to(self.root).parts]
            staged_path = PurePosixPath("repository", *parts)
        if source.is_dir():
            return staged_path / INDEX
        if source.suffix in PICTURES or (in_docs and source.suffix == ".md"):
            return staged_path
        return staged_path.with_name(f"{staged_path.name}.md")

    def _write(self, source: Path) -> None:
        target = self.out / self._locate(source)
        target.parent.mkdir(parents=True, exist_ok=True)
        if source.is_dir():
            text = self._listing(source)
        elif source.suffix in PICTURES:
            shutil.copyfile(source, target)
            return
        elif source.suffix == ".md":
            text = self._page(source, source.read_text(encoding="utf-8"))
        else:
            code = source.read_text(encoding="utf-8", errors="replace")
            text = f"# `{self._name(source)}`\n\n{format_fence(code, LANGUAGES.get(source.suffix, 'text'))}"
        searched = source in self._navigated
        target.write_text(text if searched else NOT_SEARCHED + text, encoding="utf-8")

    def _listing(self, folder: Path) -> str:
        """Returns a folder's index: the manual's pages by their titles, other files by their names."""
        in_docs = folder.is_relative_to(self.docs)
        lines = [f"# {folder.name.capitalize()}\n" if in_docs else f"# `{self._name(folder)}/`\n"]
        for entry in sorted(folder.iterdir()):
            if entry.name.startswith(".") or entry.name in NOT_SOURCE:
                continue
            label = f"`{entry.name}/`" if entry.is_dir() else f"`{entry.name}`"
            if in_docs and entry.suffix == ".md":
                label = entry.read_text(encoding="utf-8").partition("\n")[0].removeprefix("# ")
            shown = entry.is_dir() or entry.stat().st_size <= MAX_SHOWN_BYTES
            lines.append(f"- [{label}]({quote(entry.name)})" if shown else f"- {label}")
        return self._page(folder / INDEX, "\n".join(lines), source=folder)

    def _page(self, file: Path, text: str, source: Path | None = None) -> str:
        """`file` is what the links are relative to; `source` is the folder, if the page is its index."""
        source = source or file
        tokens = parse_page(text)
        ids = self._anchors.setdefault(source, set())
        for token in tokens:
            if token.type in ("inline", "html_block"):
                ids.update(EXPLICIT_ANCHOR.findall(token.content))
            if token.type == "heading_open":
                ids.add(str(token.attrs["id"]))
            for child in token.children or ():
                for attribute in {"href", "src"} & child.attrs.keys():
                    child.attrs[attribute] = self._link(source, file.parent, child, attribute)
        blocks = [_block(block) for block in _top_level(tokens)]
        if self._name(source) in LEAD_TO_PLAYER:
            player = self._relative(source, PLAYER)
            buttons = [
                f'<a class="md-button md-button--primary" href="{player}{fragment}">{title}</a>'
                for fragment, title in LEAD_TO_PLAYER[self._name(source)]
            ]
            blocks.insert(2, f"<p>{' '.join(buttons)}</p>\n")
        if any(token.type == "fence" and token.info == "mermaid" for token in tokens):
            # The theme fetches Mermaid from another host unless it is there already.
            blocks.append(f'<script src="{self._relative(source, MERMAID)}"></script>\n')
        return "\n".join(blocks)

    def _link(self, page: Path, base: Path, token: Token, attribute: str) -> str:
        """Returns the link as the site needs it, and queues its target."""
        link = str(token.attrs[attribute])
        parts = urlsplit(link)
        if parts.scheme or parts.netloc:
            if token.type == "image":
                self._report_problem(page, f"loads {link} from another host")
            return link
        target = Path(os.path.normpath(base / unquote(parts.path))) if parts.path else page
        if not target.is_relative_to(self.root) or not target.exists():
            self._report_problem(page, f"links to {link}, which does not exist")
            return link
        if target.is_relative_to(self.docs) and (target / INDEX).is_file():
            target /= INDEX
        if parts.fragment:
            self._anchor_links.append((page, target, unquote(parts.fragment)))
        staged_path = self._enqueue(target)
        path = self._relative(page, to_html_path(staged_path) if staged_path.suffix == ".md" else staged_path)
        return f"{path}#{parts.fragment}" if parts.fragment else path

    def _relative(self, page: Path, staged_path: PurePosixPath) -> str:
        return quote(posixpath.relpath(staged_path, self._locate(page).parent))

    def _name(self, source: Path) -> str:
        return source.relative_to(self.root).as_posix()

    def _report_problem(self, source: Path, problem: str) -> None:
        self.problems.append(f"{self._name(source)} {problem}")


def _top_level(tokens: list[Token]) -> list[list[Token]]:
    blocks: list[list[Token]] = []
    for token in tokens:
        if token.level == 0 and token.nesting >= 0:
            blocks.append([])
        blocks[-1].append(token)
    return blocks


def _block(tokens: list[Token]) -> str:
    first = tokens[0]
    if first.type in ("fence", "code_block"):
        return format_fence(first.content, first.info or "text")
    if first.type == "heading_open":
        explicit = "".join(f'<a id="{anchor}"></a>' for anchor in EXPLICIT_ANCHOR.findall(tokens[1].content))
        title = re.sub(r"[\\`*_\[\]{}#]", r"\\\g<0>", html.escape(extract_text(tokens[1]), quote=False))
        return f"{'#' * int(first.tag[1])} {explicit}{title} {{#{first.attrs['id']}}}\n"
    return PARSER.renderer.render(tokens, PARSER.options, {})
