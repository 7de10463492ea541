"""Serves the course's player under `/learn/`, and passes its calls to the engine.

The operator serves it with the sandbox's calls only. `faultlab sandbox` and `faultlab learn --web` add the
lessons, the exercises and the student's progress.

- `GET /learn/FILE`: a file that `make page` has built.
- `POST /learn/calls/NAME` with a JSON object of arguments: the answer of `faultlab_course.calls`.

The operator stores no progress, because it cannot tell its students apart. It never runs a student's code.
"""

import functools
from collections.abc import Awaitable, Callable, Iterable, Mapping
from pathlib import Path
from typing import Final, Literal

from aiohttp import web

from faultlab_course.calls import SANDBOX_CALLS
from faultlab_course.http.engine import EngineError, EngineProcess
from faultlab_operator.http.guard import DENY_ALL_POLICY

FOLDER: Final = Path(__file__).parent / "built_player"
CONTENT_TYPES: Final = {"index.html": "text/html", "player.js": "text/javascript", "player.css": "text/css"}
POLICY: Final = (
    f"{DENY_ALL_POLICY}; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'"
)
MAX_CALL_BYTES: Final = 2**20
"""The limit on a call's arguments. The largest are the two runs of a comparison."""
MAX_SANDBOX_CALL_BYTES: Final = 2**16
"""Enough for the longest link. The operator holds no more than this for a visitor's call."""

Call = Callable[[str], Awaitable[bytes]]
"""Takes a call's arguments and returns its answer, both as JSON. Raises EngineError."""


class Player:
    """The player's files, and the calls that this server offers. `host` tells the page who serves it."""

    def __init__(self, host: Literal["operator", "local"], calls: Mapping[str, Call]) -> None:
        self._host = host
        self._calls = calls

    def routes(self) -> list[web.RouteDef]:
        """Returns the routes below `/learn/`."""
        return [web.get("/learn/{file:[^/]*}", self.serve_file), web.post("/learn/calls/{name}", self.call)]

    async def serve_file(self, request: web.Request) -> web.Response:
        """Serves one of the player's files, or 404."""
        name = request.match_info["file"] or "index.html"
        if name not in CONTENT_TYPES:
            raise web.HTTPNotFound(text=f"the player has no file {name[:100]!r}\n")
        text = (FOLDER / name).read_text(encoding="utf-8")
        if name == "index.html":
            text = text.replace('data-host="site"', f'data-host="{self._host}"')
        return web.Response(
            text=text, content_type=CONTENT_TYPES[name], headers={"Content-Security-Policy": POLICY}
        )

    async def call(self, request: web.Request) -> web.Response:
        """Serves the answer to a call: 404 if it is not offered, and 503 if the engine does not answer."""
        name = request.match_info["name"]
        if name not in self._calls:
            raise web.HTTPNotFound(text=f"this server does not offer the call {name[:60]!r}\n")
        limit = MAX_SANDBOX_CALL_BYTES if name in SANDBOX_CALLS else MAX_CALL_BYTES
        body = await request.clone(client_max_size=limit).read()
        try:
            answer = await self._calls[name](body.decode(errors="replace"))
        except EngineError as error:
            raise web.HTTPServiceUnavailable(text=f"{error}\n") from error
        return web.Response(body=answer, content_type="application/json")


def bind_calls(app: web.Application, names: Iterable[str]) -> dict[str, Call]:
    """Returns the named calls of a new engine, which ends with the application."""
    engine = EngineProcess()
    app.on_cleanup.append(lambda _: engine.close())
    return {name: functools.partial(engine.call, name) for name in names}
