"""Starts the local server of the sandbox and the lessons, and opens the browser at it."""

import asyncio
import secrets
import signal

import typer

from faultlab_cli.docs.server import LOOPBACK, listen, run_application
from faultlab_cli.terminal import browser
from faultlab_course.cli.learn.web_server import build_application


def serve(fragment: str, port: int, *, open_browser: bool) -> None:
    """Serves the player until it is interrupted. First prints its link, which ends in `fragment`.

    Port 0 means the preferred port, or else any free one. Raises CliError if the port cannot be bound.
    """
    if hasattr(signal, "SIGHUP") and signal.getsignal(signal.SIGHUP) is signal.SIG_DFL:
        # Clean up as after Ctrl-C when the terminal is closed.
        signal.signal(signal.SIGHUP, signal.default_int_handler)
    token = secrets.token_urlsafe(24)
    with listen(port) as listener:
        link = f"http://{LOOPBACK}:{listener.getsockname()[1]}/learn/index.html?token={token}{fragment}"
        typer.echo(link)
        opens = open_browser and browser.can_open_browser()
        advice = "If no page opens, open this link in a browser." if opens else "Open this link in a browser."
        typer.echo(f"{advice} Its token is for you alone. Ctrl-C stops the server.", err=True)
        if opens:
            browser.open_lab_page(link)
        asyncio.run(run_application(build_application(token), listener))
