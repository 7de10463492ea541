"""Starts the local server of the sandbox and the lessons, and opens the browser at it."""

import asyncio
import contextlib
import os
import secrets
import signal
import socket
from typing import Final

import typer
from aiohttp import web

from faultlab_cli.errors import CliError
from faultlab_cli.terminal import browser
from faultlab_course.cli.learn.web_server import build_application

LOOPBACK: Final = "127.0.0.1"
PREFERRED_PORT: Final = 8087
"""A browser keeps a student's progress for each port separately, so this one is taken if it is free."""
_SHUTDOWN_TIMEOUT_S: Final = 0.1
"""How long Ctrl-C waits for a call that is still running."""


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


def listen(port: int, *, serves_course: bool = True) -> socket.socket:
    """Returns a socket that listens on loopback. Raises CliError."""
    if not port and serves_course:
        with contextlib.suppress(OSError):
            return socket.create_server((LOOPBACK, PREFERRED_PORT))
    try:
        return socket.create_server((LOOPBACK, port))
    except OSError as error:
        reason = os.strerror(error.errno or 0)
        raise CliError(f"cannot listen on port {port}: {reason}; choose another by --port") from None


async def run_application(app: web.Application, listener: socket.socket) -> None:
    """Serves the application until the task is cancelled."""
    # The Stop button of an exercise closes its connection, which must end the student's code.
    runner = web.AppRunner(
        app, access_log=None, handler_cancellation=True, shutdown_timeout=_SHUTDOWN_TIMEOUT_S
    )
    await runner.setup()
    try:
        await web.SockSite(runner, listener).start()
        await asyncio.Event().wait()
    finally:
        await runner.cleanup()
