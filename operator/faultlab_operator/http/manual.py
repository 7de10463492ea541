"""The manual under `/manual/`: the site that `make docs` leaves in `site/`.

An installation without it renders the manual's Markdown on request.
"""

import asyncio
import mimetypes
import re
from pathlib import Path
from typing import Final

from aiohttp import web

from faultlab_operator.http.guard import DENY_ALL_POLICY

FOLDER: Final = Path(__file__).parent / "site"
POLICY: Final = (
    f"{DENY_ALL_POLICY}; script-src 'self' 'unsafe-inline' 'wasm-unsafe-eval'; "
    "style-src 'self' 'unsafe-inline'; img-src 'self' data:; connect-src 'self'"
)
"""The theme has inline scripts, Mermaid inline styles, and the lessons' Python is WebAssembly."""
TYPES: Final = {".js": "text/javascript", ".mjs": "text/javascript", ".wasm": "application/wasm"}
"""The content types that browsers insist on. A machine's own table of types may have others."""
_PATH: Final = re.compile(r"(?:[\w-][\w.-]{0,100}/){0,12}[\w-][\w.-]{0,100}", re.ASCII)
"""A valid path in the manual. No segment begins with a dot, so the path stays within the folder."""


class Manual:
    def __init__(self, folder: Path | None = FOLDER) -> None:
        """`folder` holds the built site, if there is one."""
        self._folder = folder
        self._rendering = asyncio.Lock()

    def routes(self) -> list[web.RouteDef]:
        """Returns the route of all files below `/manual/`."""
        return [web.get("/manual/{path:.*}", self.serve_file)]

    async def serve_file(self, request: web.Request) -> web.StreamResponse:
        """Serves a file of the built site, or a rendered page if there is no site, or 404."""
        name = request.match_info["path"]
        if not name or name.endswith("/"):
            name += "index.html"
        if self._folder is None or not (self._folder / "index.html").is_file():
            # One page at a time and in a thread, so that readers do not delay a running scenario.
            async with self._rendering:
                return await asyncio.to_thread(_render, name)
        path = self._folder / name
        # The image keeps its largest files only compressed. FileResponse sends that copy to browsers.
        compressed = self._folder / f"{name}.gz"
        if not _PATH.fullmatch(name) or not (path.is_file() or compressed.is_file()):
            raise web.HTTPNotFound(text=f"the manual has no file {name[:100]!r}\n")
        kind = TYPES.get(path.suffix) or mimetypes.guess_type(name)[0] or "application/octet-stream"
        charset = "; charset=utf-8" if kind.startswith("text/") else ""
        headers = {
            "Content-Type": kind + charset, "Cache-Control": "no-cache", "Content-Security-Policy": POLICY,
        }  # fmt: skip
        return web.FileResponse(path, headers=headers)


def _render(name: str) -> web.StreamResponse:
    from faultlab_operator.manual.rendering import build_response  # Deferred to keep start-up fast.

    response = build_response(name)
    response.headers["Content-Security-Policy"] = POLICY
    return response
