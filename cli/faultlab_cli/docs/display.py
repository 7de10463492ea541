"""Shows a page or section of the manual, in a browser or in the terminal."""

import os
import sys

import typer

from faultlab_cli.terminal import browser
from faultlab_operator.manual.pages import EXPLICIT_ANCHOR
from faultlab_operator.manual.topics import Anchor


def serve(anchor: Anchor, port: int, open_browser: bool) -> None:
    """Serves the manual on localhost until it is interrupted.

    First prints the anchor's URL, and opens it if `open_browser` is set.
    """
    import asyncio

    from faultlab_cli.docs import server

    with server.listen(port, serves_course=False) as listener:
        target = f"http://{server.LOOPBACK}:{listener.getsockname()[1]}/{anchor.address}"
        typer.echo(target)
        typer.echo("Ctrl-C stops it.", err=True)
        if open_browser:
            browser.open_address(target)
        asyncio.run(server.run_application(server.build_manual_application(), listener))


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
