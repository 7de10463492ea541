"""Shows a page or section of the manual, in a browser or in the terminal."""

import html
import os
import sys
from pathlib import Path
from typing import Final
from urllib.parse import quote

import typer

import faultlab_operator
from faultlab_cli.docs.topics import Anchor
from faultlab_cli.terminal import browser
from faultlab_operator.manual.pages import EXPLICIT_ANCHOR, to_html_path

SITE: Final = Path(faultlab_operator.__file__).parent / "http" / "site"
"""The folder of the built site. `make docs` writes it, and the operator serves it."""
PAGES_WITH_LESSONS: Final = ("README.md", "course.md")


def has_site(anchor: Anchor) -> bool:
    """Returns whether the built site has the anchor's page. It lacks pages that are newer than the build."""
    return (SITE / to_html_path(anchor.page.path)).is_file()


def needs_server(anchor: Anchor) -> bool:
    """Returns whether the page must be rendered, or leads to lessons, which cannot run from local files."""
    return not has_site(anchor) or str(anchor.page.path) in PAGES_WITH_LESSONS


def build_url(anchor: Anchor, base: str | None = None) -> str:
    """Returns the anchor's URL below `base`, by default in the site's local files."""
    fragment = f"#{quote(anchor.mark.anchor)}" if anchor.mark else ""
    return f"{base or SITE.as_uri()}/{to_html_path(anchor.page.path)}{fragment}"


def open_site(anchor: Anchor) -> None:
    """Opens the site's local files in a browser, at the anchor.

    Desktops drop the fragment from a file URL, so the browser gets a file that redirects to it.
    """
    from faultlab_cli.world.lab import make_home

    target = build_url(anchor)
    if anchor.mark:
        redirect_file = make_home() / "manual.html"
        redirect_file.write_text(
            f'<!doctype html><meta http-equiv="refresh" content="0; url={html.escape(target)}">\n',
            encoding="utf-8",
        )
        target = redirect_file.as_uri()
    browser.open_address(target)


def serve(anchor: Anchor, port: int, open_browser: bool) -> None:
    """Serves the manual on localhost until it is interrupted.

    First prints the anchor's URL, and opens it if `open_browser` is set.
    """
    import asyncio

    from faultlab_cli.docs import server

    app = server.build_manual_application(SITE if has_site(anchor) else None)
    with server.listen(port, serves_course=has_site(anchor)) as listener:
        target = build_url(anchor, f"http://{server.LOOPBACK}:{listener.getsockname()[1]}")
        typer.echo(target)
        typer.echo("Ctrl-C stops it.", err=True)
        if open_browser:
            browser.open_address(target)
        asyncio.run(server.run_application(app, listener))


def print_markdown(anchor: Anchor) -> None:
    """Prints the anchor's text.

    A terminal gets it formatted, and paged if it is long; a pipe gets Markdown.
    """
    text = EXPLICIT_ANCHOR.sub("", anchor.extract_markdown())
    if not sys.stdout.isatty():
        typer.echo(text, nl=False)
        return
    from rich.markdown import Markdown

    from faultlab_cli.terminal.console import PipedConsole

    console = PipedConsole()
    with console.capture() as capture:
        console.print(Markdown(text.replace("<br>", " "), hyperlinks=False))
    if capture.get().count("\n") < console.height:
        typer.echo(capture.get(), nl=False)
    else:
        import pydoc

        os.environ.setdefault("LESS", "FRX")  # as git does: with colours, and the text stays on the screen
        pydoc.pager(capture.get())
