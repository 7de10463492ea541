"""The manual under `/manual/`, rendered from its Markdown on request."""

import asyncio
from typing import Final

from aiohttp import web

POLICY: Final = (
    "default-src 'none'; base-uri 'none'; frame-ancestors 'none'; form-action 'self'; "
    "style-src 'unsafe-inline'; img-src 'self' data:"
)
"""The pages have no scripts. Their one form is the search."""


class Manual:
    def __init__(self) -> None:
        self._rendering = asyncio.Lock()

    def routes(self) -> list[web.RouteDef]:
        """Returns the route of all files below `/manual/`."""
        return [web.get("/manual/{path:.*}", self.serve_file)]

    async def serve_file(self, request: web.Request) -> web.StreamResponse:
        """Serves a page, a picture, the results of a search, or 404."""
        name = request.match_info["path"]
        if not name or name.endswith("/"):
            name += "index.html"
        # One page at a time and in a thread, so that readers do not delay a running scenario.
        async with self._rendering:
            return await asyncio.to_thread(_render, name, request.query.get("q", ""))


def _render(name: str, query: str) -> web.StreamResponse:
    from faultlab_operator.manual.rendering import build_response  # Deferred to keep start-up fast.

    response = build_response(name, query)
    response.headers["Content-Security-Policy"] = POLICY
    return response
