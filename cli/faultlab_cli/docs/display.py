"""Shows a page or section of the manual: in a browser if the site is built, otherwise as Markdown."""

import contextlib
import functools
import html
import os
import sys
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any, Final
from urllib.parse import quote

import typer

import faultlab_operator
from faultlab_cli.docs.pages import EXPLICIT_ANCHOR, to_html_path
from faultlab_cli.docs.topics import Anchor
from faultlab_cli.errors import CliError
from faultlab_cli.terminal import browser

SITE: Final = Path(faultlab_operator.__file__).parent / "http" / "site"
"""The folder of the built site. `make docs` writes it, and the operator serves it."""
NOT_BUILT_MESSAGE: Final = "this installation has no site: a released wheel has it, and `make docs` builds it"
PREFERRED_PORT: Final = 8087
"""A browser keeps a student's progress for each port separately, so this one is taken if it is free."""
PAGES_WITH_LESSONS: Final = ("README.md", "course.md")


def has_site(anchor: Anchor) -> bool:
    """Returns whether the built site has the anchor's page. It lacks pages that are newer than the build."""
    return (SITE / to_html_path(anchor.page.path)).is_file()


def needs_server(anchor: Anchor) -> bool:
    """Returns whether the page leads to lessons, whose simulator a browser cannot run from local files."""
    return str(anchor.page.path) in PAGES_WITH_LESSONS


def build_url(anchor: Anchor, base: str | None = None) -> str:
    """Returns the anchor's URL below `base`, by default in the site's local files."""
    fragment = f"#{quote(anchor.mark.anchor)}" if anchor.mark else ""
    return f"{base or SITE.as_uri()}/{to_html_path(anchor.page.path)}{fragment}"


def open_site(anchor: Anchor) -> None:
    """Opens the site's local files in a browser, at the anchor.

    Desktops drop the fragment from a file URL, so the browser gets a file that redirects to it.
    """
    from faultlab_cli.lab import get_home

    target = build_url(anchor)
    if anchor.mark:
        redirect_file = get_home() / "manual.html"
        redirect_file.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        redirect_file.write_text(
            f'<!doctype html><meta http-equiv="refresh" content="0; url={html.escape(target)}">\n',
            encoding="utf-8",
        )
        target = redirect_file.as_uri()
    browser.open_address(target)


class _QuietHandler(SimpleHTTPRequestHandler):
    extensions_map = SimpleHTTPRequestHandler.extensions_map | {
        ".js": "text/javascript", ".mjs": "text/javascript", ".wasm": "application/wasm",
    }  # fmt: skip

    def log_message(self, *_: Any, **__: Any) -> None:
        """Discards the message, so that requests are not logged to the terminal."""
        pass


def _listen(port: int) -> ThreadingHTTPServer:
    """Creates the site's server on a loopback port.

    Port 0 means the preferred port, or else any free one. Raises CliError if the port cannot be bound.
    """
    handler = functools.partial(_QuietHandler, directory=str(SITE))
    if not port:
        with contextlib.suppress(OSError):
            return ThreadingHTTPServer(("127.0.0.1", PREFERRED_PORT), handler)
    try:
        return ThreadingHTTPServer(("127.0.0.1", port), handler)
    except OSError as error:
        raise CliError(f"cannot listen on port {port}: {error.strerror}; choose another by --port") from None


def serve(anchor: Anchor, port: int, open_browser: bool) -> None:
    """Serves the site on localhost until it is interrupted.

    First prints the anchor's URL, and opens it if `open_browser` is set.
    """
    with _listen(port) as server:
        target = build_url(anchor, f"http://127.0.0.1:{server.server_port}")
        typer.echo(target)
        typer.echo("Ctrl-C stops it.", err=True)
        if open_browser:
            browser.open_address(target)
        server.serve_forever()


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
