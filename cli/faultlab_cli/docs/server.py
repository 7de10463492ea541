"""A web server on loopback, for the manual and for the course."""

import asyncio
import os
import socket
from typing import Final

import typer
from aiohttp import web

from faultlab_cli.errors import CliError
from faultlab_operator.http.guard import make_guard_middleware
from faultlab_operator.http.manual import Manual

LOOPBACK: Final = "127.0.0.1"
PREFERRED_PORT: Final = 8087
"""Taken if it is free, so that a copied link still opens after a restart."""
_SHUTDOWN_TIMEOUT_S: Final = 0.1
"""How long Ctrl-C waits for a call that is still running."""


def build_manual_application() -> web.Application:
    """Returns an application with only the manual."""
    # The pages show a checkout's current files, so they need the guard against DNS rebinding.
    app = web.Application(middlewares=[make_guard_middleware(())])
    app.router.add_get("/{path:.*}", Manual().serve_file)
    return app


def listen(port: int, *, serves_course: bool = True) -> socket.socket:
    """Returns a socket that listens on loopback. Says so if the preferred port is taken. Raises CliError."""
    if not port and serves_course:
        try:
            return socket.create_server((LOOPBACK, PREFERRED_PORT))
        except OSError:
            typer.echo(f"Port {PREFERRED_PORT} is in use, so this server takes another port.", err=True)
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
