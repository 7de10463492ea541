"""Proxies Locust's own pages: `/NAMESPACE/POD/...` goes to that load pod's port.

Only pods that the operator knows as a LoadTest's pod or a system's dashboard are reached, at the address in
their status. `load_list` serves `/`. Locust's page uses relative URLs, so it works under any prefix;
redirects are made relative for the same reason.

A pod may run a user's code. It gets its own token in place of the lab's, and no cookie.
"""

import asyncio
import re
from collections.abc import AsyncIterator
from typing import Final
from urllib.parse import urlsplit

import aiohttp
from aiohttp import web
from yarl import URL

from faultlab.contract.addresses import format_url_host
from faultlab.contract.ports import LOCUST_PORT
from faultlab.contract.web_ui import TOKEN_HEADER
from faultlab.text import format_error
from faultlab_operator.children.load_token import derive_token
from faultlab_operator.core.cache import Object
from faultlab_operator.http.access import OPEN_LOCUST_PATHS, require_token
from faultlab_operator.http.guard import require_same_origin
from faultlab_operator.http.load_list import get_address, is_open_load, iter_load_pods
from faultlab_operator.services import Services

MAX_BODY_BYTES: Final = 1024 * 1024
"""The limit on a request's body. Locust's own requests have a few hundred bytes."""
MAX_CONNECTIONS: Final = 64
CONNECT_TIMEOUT_S: Final = 3.0
READ_TIMEOUT_S: Final = 30.0
"""The response is abandoned if the pod sends nothing for this long."""
BODY_TIMEOUT_S: Final = 10.0
"""How long a request's body may take to arrive."""

_HOP_BY_HOP: Final = frozenset(
    {
        "connection", "keep-alive", "proxy-authenticate", "proxy-authorization", "proxy-connection", "te",
        "trailer", "transfer-encoding", "upgrade",
    }
)  # fmt: skip
_NOT_SENT: Final = _HOP_BY_HOP | {
    "host",
    "origin",
    "authorization",
    "cookie",
    "content-length",
    "expect",
    TOKEN_HEADER.lower(),
}
"""The request headers that are not forwarded.

Cookies for localhost belong to everything that runs there, so the pod must not get them. The operator has
checked Origin against its own host; Locust would compare it with the pod's address, and refuse.
"""
_NOT_RETURNED: Final = _HOP_BY_HOP | {"set-cookie", "set-cookie2", "service-worker-allowed"}
"""The response headers with which a pod could reach beyond its own path."""
_NO_FRAMING_POLICY: Final = "frame-ancestors 'none'"


class LocustProxy:
    """Proxies Locust's pages; `open_session` is the client's lifetime, for `cleanup_ctx`."""

    def __init__(self, services: Services) -> None:
        self._services = services
        self._client: aiohttp.ClientSession | None = None

    def routes(self) -> list[web.RouteDef]:
        """Returns the routes of GET and POST below `/NAMESPACE/POD/`."""
        return [
            web.get("/{namespace}/{pod}", self.redirect_to_slash),
            web.get("/{namespace}/{pod}/", self.forward_front_page),
            web.get("/{namespace}/{pod}/{rest:.*}", self.forward),
            web.post("/{namespace}/{pod}/{rest:.*}", self.forward),
        ]

    async def open_session(self, _app: web.Application) -> AsyncIterator[None]:
        """Keeps the proxy's HTTP client open while the application runs. The client stores no cookies."""
        timeout = aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_TIMEOUT_S, sock_read=READ_TIMEOUT_S)
        async with aiohttp.ClientSession(
            connector=aiohttp.TCPConnector(limit=MAX_CONNECTIONS),
            timeout=timeout,
            auto_decompress=False,
            cookie_jar=aiohttp.DummyCookieJar(),
        ) as self._client:
            yield

    async def redirect_to_slash(self, request: web.Request) -> web.Response:
        """Redirects to the path with a trailing slash, which the page's relative links need."""
        pod, _ = self._find_pod(request)
        return web.Response(status=302, headers={"Location": f"{pod['metadata']['name']}/"})

    async def forward_front_page(self, request: web.Request) -> web.StreamResponse:
        """Proxies a load's front page. If the load is not there, a browser goes on to the list of loads."""
        try:
            return await self.forward(request)
        except (web.HTTPNotFound, web.HTTPBadGateway) as error:
            error.headers["Refresh"] = "2; url=../../"
            raise

    async def forward(self, request: web.Request) -> web.StreamResponse:
        """Proxies the request to the Locust web server of the load's pod, and streams the response back.

        Every path but the front page needs a request from the same origin. Raises HTTPNotFound for an unknown
        pod, HTTPForbidden, and HTTPBadGateway if the pod is not running or does not answer.
        """
        assert self._client is not None  # while the application runs
        pod, owner = self._find_pod(request)
        rest = request.rel_url.raw_path.split("/", 3)[3]
        if not (is_open_load(owner) and OPEN_LOCUST_PATHS.fullmatch(rest)):
            require_token(request)
        if rest:
            require_same_origin(request)
        name = pod["metadata"]["name"]
        address = get_address(pod)
        if address is None:
            raise web.HTTPBadGateway(text=f"load pod {name} is not running (any more)\n")
        query = request.rel_url.raw_query_string
        url = f"http://{format_url_host(address)}:{LOCUST_PORT}/{rest}" + (f"?{query}" if query else "")
        body = await _read_body(request)
        token = derive_token(self._services.key(), owner["metadata"]["uid"])
        try:
            upstream = await self._client.request(
                request.method,
                URL(url, encoded=True),
                headers=[*_filter_request_headers(request), ("Authorization", f"Bearer {token}")],
                data=body,
                allow_redirects=False,
            )
        except (aiohttp.ClientError, TimeoutError, OSError, ValueError) as error:
            reason = format_error(error)
            raise web.HTTPBadGateway(
                text=f"load pod {name} does not answer ({reason}); it may be gone\n"
            ) from error
        async with upstream:
            return await _stream_response(request, upstream, rest)

    def _find_pod(self, request: web.Request) -> tuple[Object, Object]:
        """Returns the load pod that the path names, and its LoadTest or system.

        Raises HTTPNotFound otherwise, also for an escaped name.
        """
        namespace, name = request.rel_url.raw_path.split("/", 3)[1:3]
        for pod, owner, _ in iter_load_pods(self._services.cache):
            if (pod["metadata"]["namespace"], pod["metadata"]["name"]) == (namespace, name):
                return pod, owner
        raise web.HTTPNotFound(
            text=f"there is no load pod {name[:100]!r} in namespace {namespace[:100]!r} (any more): "
            "a load's pod goes with its LoadTest or system\n"
        )


async def _read_body(request: web.Request) -> bytes | None:
    """Reads the whole request body; None if there is none.

    Raises HTTPRequestEntityTooLarge beyond `MAX_BODY_BYTES`, and HTTPRequestTimeout after `BODY_TIMEOUT_S`.
    """
    if not request.body_exists:
        return None
    body = bytearray()
    try:
        async with asyncio.timeout(BODY_TIMEOUT_S):
            async for chunk in request.content.iter_any():
                body += chunk
                if len(body) > MAX_BODY_BYTES:
                    raise web.HTTPRequestEntityTooLarge(MAX_BODY_BYTES, len(body))
    except TimeoutError as error:
        raise web.HTTPRequestTimeout(
            text=f"the request did not come in within {BODY_TIMEOUT_S:.0f} s\n"
        ) from error
    return bytes(body)


def _filter_request_headers(request: web.Request) -> list[tuple[str, str]]:
    """Returns the request's headers to forward to the pod: all but hop-by-hop ones and `_NOT_SENT`."""
    hop_by_hop = {token.strip().lower() for token in request.headers.get("Connection", "").split(",")}
    return [
        (name, value)
        for name, value in request.headers.items()
        if name.lower() not in _NOT_SENT and name.lower() not in hop_by_hop
    ]


async def _stream_response(
    request: web.Request, upstream: aiohttp.ClientResponse, rest: str
) -> web.StreamResponse:
    """Relays Locust's response to the browser, making redirects relative and forbidding framing.

    Aborts the connection if the transfer fails.
    """
    response = web.StreamResponse(status=upstream.status, reason=upstream.reason)
    for name, value in upstream.headers.items():
        if name.lower() not in _NOT_RETURNED:
            response.headers.add(name, _make_relative(value, rest) if name.lower() == "location" else value)
    response.headers.add("Content-Security-Policy", _NO_FRAMING_POLICY)
    try:
        await response.prepare(request)
        async for chunk in upstream.content.iter_any():
            await response.write(chunk)
        await response.write_eof()
    except aiohttp.ClientError, TimeoutError, OSError:
        # Part of the response is already sent, so only a broken connection can show that it is incomplete.
        if request.transport is not None:
            request.transport.abort()
    return response


def _make_relative(location: str, rest: str) -> str:
    """Makes a redirect within the pod relative to the path `rest`. Other locations are unchanged."""
    parts = urlsplit(location)
    if parts.scheme or parts.netloc or not parts.path.startswith("/"):
        return location
    path = re.sub(r"^/+", "", location)
    return "../" * rest.partition("?")[0].count("/") + (path or "./")
