"""Renders the manual's pages on request.

Source files are shown below `/repository/`. A `source` is a path in the repository, such as
`docs/faults.md`, wherever the installation keeps that file. All links are relative, because the manual may
be served below a prefix or through a proxy.
"""

import os
import posixpath
import re
from functools import cache
from html import escape
from itertools import cycle, pairwise
from pathlib import Path, PurePosixPath
from string import Template
from textwrap import shorten
from typing import Any, Final
from urllib.parse import unquote, urlencode, urlsplit

from aiohttp import web
from markdown_it.token import Token

from faultlab_operator.manual import markup, pages, topics
from faultlab_operator.manual.diagrams import render_diagram

_PICTURES: Final = (".png", ".gif", ".svg", ".jpg")
_MAX_RESULTS: Final = 20
_EXCERPT_LENGTH: Final = 240
_MAX_EXCERPT_SOURCE: Final = 2000
"""How many characters are parsed for an excerpt, so that a search never parses whole pages."""
_WHEEL_FOLDERS: Final = {
    "docs": pages.WHEEL_FOLDER,
    "examples": "faultlab_cli/example_files",
    "chaos/scenarios": "faultlab_cli/manifests/scenarios",
    "chaos/faults": "faultlab_cli/manifests/faults",
}
"""Where a wheel has the repository's folders that are not Python packages."""
_SOURCE: Final = re.compile(
    r"[A-Z]+\.md|(benchmarks|chaos|charts|cli|course|docs|embedded|examples|operator|search|tests|tools|web|workloads)"
    r"(/(?!(__pycache__|node_modules|results)(/|$))\w[\w.-]*)*",
    re.ASCII,
)
"""The paths that may be shown. No segment begins with a dot, which excludes `..` and hidden files."""


def build_response(address: str, query: str = "") -> web.StreamResponse:
    """Returns the page, source file or picture at an address such as `systems/raft.html`, or a 404 page.

    `search.html` lists what `faultlab docs` finds for the query.
    """
    root = "/".join([".."] * address.count("/")) or "."
    if address == "learn/index.html":
        # The lab's page links here for exercises, which the operator does not run.
        return web.Response(status=302, headers={"Location": f"{root}/course.html#exercises"})
    if address == "search.html":
        query = query[: topics.MAX_TOPIC_LENGTH]
        return _respond(_fill_template("Search", _render_results(query), root, query=query))
    name = address.removesuffix(".html")
    if name.startswith("repository/"):
        candidates = [name.removeprefix("repository/").removesuffix("/index")]
    else:
        candidates = [f"docs/{name}.md", f"docs/{name}".removesuffix("/index")]
    for source in map(_resolve_index, candidates):
        if file := _find_file(source):
            if file.suffix in _PICTURES:
                return web.FileResponse(file)
            return _respond(_render_page(source, _read_as_markdown(source, file), root))
    text = "# Page not found\n\nThe manual has no such page. Start at [its home page](README.md)."
    return _respond(_render_page("docs/404.md", text, root), status=404)


def _respond(page: str, status: int = 200) -> web.Response:
    return web.Response(text=page, status=status, content_type="text/html")


def _render_results(query: str) -> str:
    manual = _load_pages(pages.find_manual_folder())
    items = ""
    for anchor in topics.find(query, manual)[:_MAX_RESULTS]:
        title = anchor.page.marks[0].title
        if anchor.mark and anchor.mark.level:
            title += f" › {anchor.mark.title}"
        items += f'<li><a href="{anchor.address}">{escape(title)}</a><br>{escape(_make_excerpt(anchor))}</li>'
    if items:
        return f'<h1>Search</h1><ol class="results">{items}</ol>'
    similar = topics.suggest_topics(query, manual)
    links = " or ".join(f'<a href="?{urlencode({"q": name})}">{escape(name)}</a>' for name in similar)
    advice = f"Did you mean {links}?" if similar else "Try a page, a kind, a field, a check or a term."
    return f"<h1>Search</h1><p>Nothing was found for “{escape(query)}”. {advice}</p>"


def _make_excerpt(anchor: topics.Anchor) -> str:
    """Returns a table's row, or the beginning of a section, as plain text."""
    tokens = markup.PARSER.parse(anchor.extract_markdown()[:_MAX_EXCERPT_SOURCE].replace("<br>", " "))
    parts = [inline for token, inline in pairwise(tokens) if token.type in ("paragraph_open", "td_open")]
    return shorten(
        " · ".join(filter(None, map(markup.extract_text, parts))), _EXCERPT_LENGTH, placeholder=" …"
    )


@cache
def _load_pages(manual: Path) -> list[pages.Page]:
    return pages.read_pages(manual)


def _find_file(source: str) -> Path | None:
    """Returns this installation's file or folder, or None if it has none or must not show it.

    The pages need no token, so a checkout's file is shown only if the manual links to it or to its folder.
    """
    path = PurePosixPath(source)
    if _list_linked_sources(pages.find_manual_folder()).isdisjoint((path, *path.parents)):
        return None
    return _locate_source(source)


@cache
def _list_linked_sources(manual: Path) -> set[PurePosixPath]:
    """Returns the manual's folder, and the files and folders that its links lead to, directly or not."""
    linked = {PurePosixPath("docs")}
    unread = [(f"docs/{page.path}", page.text) for page in _load_pages(manual)]
    while unread:
        source, text = unread.pop()
        for link in set(re.findall(r"\]\(([^#):]+)[#)]", text)):
            target = _resolve_link(source, link)
            if PurePosixPath(target) not in linked and (file := _locate_source(target)):
                linked.add(PurePosixPath(target))
                if file.suffix == ".md":
                    unread.append((target, _read_as_markdown(target, file)))
    return linked


def _resolve_link(source: str, path: str) -> str:
    return posixpath.normpath(posixpath.join(posixpath.dirname(source), unquote(path)))


def _locate_source(source: str) -> Path | None:
    """Returns where a checkout or a wheel has the source, or None if it is missing or hidden."""
    if not _SOURCE.fullmatch(source):
        return None
    file = pages.IMPORT_ROOT.parent / source
    if pages.find_manual_folder().is_relative_to(pages.IMPORT_ROOT):
        installed = source.partition("/")[2]
        for folder, in_wheel in _WHEEL_FOLDERS.items():
            if PurePosixPath(source).is_relative_to(folder):
                installed = in_wheel + source.removeprefix(folder)
        if not re.match(r"faultlab\w*(/|$)", installed):
            return None
        file = pages.IMPORT_ROOT / installed
    return file if os.path.exists(file) else None  # Path.exists raises if the name is too long.


def _resolve_index(source: str) -> str:
    """Returns the index page for a folder of the manual that has one, and otherwise the source itself."""
    index = f"{source}/{pages.INDEX}"
    return index if index.startswith("docs/") and _find_file(index) else source


def _find_address(source: str) -> str | None:
    """Returns a source's URL path from the manual's root, or None if it is not served."""
    source = _resolve_index(source)
    file = _find_file(source)
    if file is None:
        return None
    in_manual = source.startswith("docs/")
    address = source.removeprefix("docs") if in_manual else f"/repository/{source}"
    if file.is_dir():
        return f"{address}/index.html"
    if in_manual and file.suffix == ".md":
        return str(pages.to_html_path(PurePosixPath(address)))
    return address if file.suffix in _PICTURES else f"{address}.html"


def _read_as_markdown(source: str, file: Path) -> str:
    """Returns a page's text, a folder's list of files, or any other file as a code block."""
    if file.is_dir():
        names = [name for name in sorted(os.listdir(file)) if _find_file(f"{source}/{name}")]
        folder = posixpath.basename(source)
        return f"# `{source}/`\n\n" + "".join(f"- [`{name}`]({folder}/{name})\n" for name in names)
    text = file.read_text(encoding="utf-8", errors="replace")
    return text if file.suffix == ".md" else f"# `{source}`\n\n{markup.format_fence(text)}"


def _render_page(source: str, text: str, root: str) -> str:
    """Returns a whole HTML page with its navigation. `root` is the relative URL of the manual's root."""
    tokens = markup.parse_page(text)
    title = source
    contents = ""
    heads: list[str] = []
    labels = cycle(heads)
    for index, token in enumerate(tokens):
        _rewrite_links(source, token.children or [], root)
        if token.info == "mermaid" and (diagram := render_diagram(token.content)):
            tokens[index] = Token("html_block", "", 0, content=diagram)
        elif token.type == "table_open":
            heads = []
        elif token.type == "th_open":
            heads.append(markup.extract_text(tokens[index + 1]))
            labels = cycle(heads)
        elif token.type == "td_open":
            # A phone shows a row's cells below each other, each after its column's head.
            token.attrs["data-label"] = next(labels)
        elif token.type == "heading_open":
            heading = escape(markup.extract_text(tokens[index + 1]))
            if token.tag == "h1":
                title = heading
            else:
                contents += f'<a class="{token.tag}" href="#{token.attrs["id"]}">{heading}</a>'
    body = markup.PARSER.renderer.render(tokens, markup.PARSER.options, {})
    return _fill_template(title, body, root, address=_find_address(source), contents=contents)


def _fill_template(
    title: str, body: str, root: str, *, address: str | None = None, contents: str = "", query: str = ""
) -> str:
    """Puts the menu and the search box around a page. Only the query is text; the rest is HTML."""
    navigation = _load_navigation(pages.find_manual_folder())
    return Template(Path(__file__).with_name("page.html").read_text(encoding="utf-8")).substitute(
        title=title,
        root=root,
        navigation=_render_navigation(navigation, address, root),
        contents=contents,
        body=body,
        query=escape(query),
        max_length=topics.MAX_TOPIC_LENGTH,
    )


def _rewrite_links(source: str, tokens: list[Token], root: str) -> None:
    """Points links and images at this server. A link to a file that is not installed becomes text."""
    missing = None
    for index, token in enumerate(tokens):
        attribute = "src" if token.type == "image" else "href"
        link = urlsplit(str(token.attrs.get(attribute, "")))
        if link.path and not link.scheme and not link.netloc:
            target = _resolve_link(source, link.path)
            if address := _find_address(target):
                token.attrs[attribute] = link._replace(path=root + address).geturl()
            elif token.type == "link_open":
                token.hidden = True
                missing = target
        elif token.type == "link_close" and missing:
            note = f" <small>(in the repository: {escape(missing)})</small>"
            tokens[index] = Token("html_inline", "", 0, content=note)
            missing = None


@cache
def _load_navigation(manual: Path) -> list[Any]:
    """Returns the navigation's entries, in which a page is a pair of its address and its title."""

    def describe_page(file: Path) -> tuple[str | None, str]:
        source = posixpath.normpath(f"docs/{Path(os.path.relpath(file, manual)).as_posix()}")
        heading = re.search("^# (.+)", _read_as_markdown(source, file), re.MULTILINE)
        return _find_address(source), heading[1].replace("`", "") if heading else source

    return markup.read_navigation(manual, describe_page)


def _render_navigation(entries: list[Any], current: str | None, root: str) -> str:
    """Returns nested lists of links, in which only the sections around the current page are open."""
    rendered = ""
    for entry in entries:
        title, below = next(iter(entry.items())) if isinstance(entry, dict) else (None, entry)
        if isinstance(below, list):
            links = _render_navigation(below, current, root)
            state = " open" if "aria-current" in links else ""
            rendered += f"<details{state}><summary>{escape(str(title))}</summary>{links}</details>"
        else:
            address, heading = below
            state = ' aria-current="page"' if address == current else ""
            rendered += f'<a href="{root}{address}"{state}>{escape(title or heading)}</a>'
    return rendered
