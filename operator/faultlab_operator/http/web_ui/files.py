"""Serves the web UI: the files that its build leaves in `page/`, and nothing else.

They load nothing from other hosts, which the Content-Security-Policy enforces.
"""

import mimetypes
import re
from pathlib import Path
from typing import Final

from aiohttp import web

from faultlab_operator.http.guard import DENY_ALL_POLICY

FOLDER: Final = Path(__file__).parent / "page"
POLICY: Final = (
    f"{DENY_ALL_POLICY}; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'"
)
CACHE_FOREVER: Final = "public, max-age=31536000, immutable"
"""The caching policy for files with a content hash in their name."""
_NAME: Final = re.compile(r"[A-Za-z0-9_][A-Za-z0-9_.-]{0,100}")


class PageFiles:
    """Serves the page's files."""

    def __init__(self, folder: Path = FOLDER) -> None:
        self._folder = folder

    def routes(self) -> list[web.RouteDef]:
        """Returns the routes of `/` and `/assets/FILE`."""
        return [web.get("/", self.index), web.get("/assets/{file}", self.serve_asset)]

    async def index(self, _request: web.Request) -> web.StreamResponse:
        """Serves the web UI's `index.html`."""
        return _make_file_response(self._folder / "index.html", "no-cache")

    async def serve_asset(self, request: web.Request) -> web.StreamResponse:
        """Serves a file from `assets/`, which browsers may cache forever, or 404."""
        name = request.match_info["file"]
        path = self._folder / "assets" / name
        if not _NAME.fullmatch(name) or not path.is_file():
            raise web.HTTPNotFound(text=f"the page has no file {name[:100]!r}: load it again\n")
        return _make_file_response(path, CACHE_FOREVER)


def _make_file_response(path: Path, caching: str) -> web.FileResponse:
    """Returns the file with its content type, the page's security policy, and `caching` as Cache-Control."""
    kind = mimetypes.guess_type(path.name)[0] or "application/octet-stream"
    kind = "text/javascript" if path.suffix == ".js" else kind
    charset = "; charset=utf-8" if kind.startswith("text/") else ""
    headers = {
        "Content-Type": kind + charset, "Cache-Control": caching, "Content-Security-Policy": POLICY,
    }  # fmt: skip
    return web.FileResponse(path, headers=headers)
