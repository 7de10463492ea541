"""The local server of `faultlab sandbox` and `faultlab learn --web`.

An exercise runs posted code as the user, so no other web page and no other user may make that call:

- The server listens only on loopback.
- The Host header must be a loopback name, which stops DNS rebinding.
- An Origin header must be the server's own.
- Every request needs the token, which is new at each start, except for GET, HEAD and `HARMLESS_CALLS`. So a
  link to a lesson or to the sandbox opens without it.
"""

import asyncio
import hmac
import re
import secrets
import signal
from typing import Final

import msgspec
import typer
from aiohttp import web
from aiohttp.typedefs import Handler, Middleware

from faultlab_cli.docs.server import LOOPBACK, listen, run_application
from faultlab_cli.errors import CliError
from faultlab_cli.terminal import browser
from faultlab_course.calls import CHECK_CALL, HARMLESS_CALLS
from faultlab_course.cli.learn import progress
from faultlab_course.http import engine
from faultlab_course.http.player import Player, bind_calls
from faultlab_operator.http.guard import SAFE_METHODS, add_headers
from faultlab_operator.http.manual import Manual

TOKEN_HEADER: Final = "X-Faultlab-Token"
_OPEN_PATHS: Final = frozenset(f"/learn/calls/{name}" for name in HARMLESS_CALLS)
_LOOPBACK_HOST: Final = re.compile(r"(127\.0\.0\.1|localhost)(:[0-9]{1,5})?")
"""Any port is accepted, because an SSH tunnel may have another one."""
_WRONG_TOKEN_MESSAGE: Final = (
    "This browser does not have the server's current token, which exercises and stored progress need. Open "
    "the link that `faultlab sandbox` or `faultlab learn --web` printed in the terminal.\n"
)


class _Submission(msgspec.Struct, forbid_unknown_fields=True):
    """A student's code for an exercise."""

    name: str
    code: str


class _Changes(msgspec.Struct, forbid_unknown_fields=True):
    """What a browser has to add to the student's progress. With `reset`, all else is forgotten first."""

    changes: list[progress.Change]
    reset: bool = False


def build_application(token: str) -> web.Application:
    """Returns the application: the player under `/learn/`, and the manual's pages that it links to."""
    app = web.Application(middlewares=[_make_guard(token)])
    app.on_response_prepare.append(add_headers)
    calls = bind_calls(app, HARMLESS_CALLS) | {CHECK_CALL: _check_exercise, "progress.sync": _sync_progress}
    app.add_routes(Player("local", calls).routes())
    app.router.add_get("/{path:.*}", Manual().serve_file)
    return app


def _make_guard(token: str) -> Middleware:
    """Returns middleware that answers 403 to a foreign Host or Origin, and if a needed token is missing."""

    @web.middleware
    async def guard(request: web.Request, handler: Handler) -> web.StreamResponse:
        host = request.headers.get("Host", "")
        if not _LOOPBACK_HOST.fullmatch(host):
            raise web.HTTPForbidden(text="The Host header must be 127.0.0.1 or localhost.\n")
        if request.headers.get("Origin", f"http://{host}") != f"http://{host}":
            raise web.HTTPForbidden(text="The Origin header must be that of this server's own pages.\n")
        given = request.headers.get(TOKEN_HEADER, "")
        is_open = request.method in SAFE_METHODS or request.path in _OPEN_PATHS
        if not is_open and not (given.isascii() and hmac.compare_digest(given, token)):
            raise web.HTTPForbidden(text=_WRONG_TOKEN_MESSAGE)
        return await handler(request)

    return guard


async def _sync_progress(arguments: str) -> bytes:
    """Stores a browser's changes with the terminal's progress, and answers with all of it."""
    try:
        posted = msgspec.json.decode(arguments, type=_Changes)
        if posted.reset:
            progress.reset()
        return msgspec.json.encode({"result": progress.merge(posted.changes)})
    except (msgspec.DecodeError, OSError, CliError) as error:
        return msgspec.json.encode({"error": f"Your progress was not saved: {error}"})


async def _check_exercise(arguments: str) -> bytes:
    """Checks a student's code in a process of its own, which is killed if the browser stops waiting."""
    from faultlab_course.cli.learn import submission
    from faultlab_course.exercises.exercise import load_definitions

    try:
        posted = msgspec.json.decode(arguments, type=_Submission)
    except msgspec.DecodeError as error:
        return msgspec.json.encode({"error": f"the arguments of {CHECK_CALL} are wrong: {error}"})
    if posted.name not in load_definitions():
        return msgspec.json.encode({"error": f"there is no exercise {posted.name[:60]!r}"})
    process = await engine.start_module(submission.__name__, posted.name)
    try:
        async with asyncio.timeout(submission.TIMEOUT_S):
            output, _ = await process.communicate(posted.code.encode())
        result = submission.decode_result(output, process.returncode)
    except TimeoutError:
        result = submission.make_timeout_result(submission.TIMEOUT_S)
    finally:
        await engine.kill(process)
    return msgspec.json.encode({"result": result})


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
