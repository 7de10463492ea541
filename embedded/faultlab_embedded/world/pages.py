"""The pages socket: a narrow proxy to pods for browsers, without a token.

It listens on the machine's loopback only. Because any web page may make a browser call such an address, it
takes only requests whose Host (and Origin, if any) is a loopback name, and from other sites' pages only
links that are followed: DNS rebinding and forged requests end here. It reaches only
`/api/v1/namespaces/NS/{pods,services}/NAME:PORT/proxy/...`, with ports 8080 and 8089, on which pods have
pages, and only by GET, HEAD and POST. `/pods` lists the running pods that declare them.

A world may have a front: the port of one pod to which all other paths lead, so that its pages have a short
address. Without one, or as long as that pod does not answer, `/` is the list.
"""

from __future__ import annotations

import html
from collections.abc import Awaitable, Callable
from urllib.parse import urlsplit

from aiohttp import web

from faultlab_embedded.apiserver.backend import NodeBackend
from faultlab_embedded.apiserver.formats import errors_as_status
from faultlab_embedded.apiserver.subresources.proxy import Proxy, parse_address
from faultlab_embedded.apiserver.target import parse_target
from faultlab_embedded.kinds.podspec import list_long_running_containers
from faultlab_embedded.store.errors import Forbidden, NotFound, ServiceUnavailable
from faultlab_embedded.store.registry import Registry

PORTS = ("8080", "8089")
METHODS = ("GET", "HEAD", "POST")
MAX_BODY_BYTES = 1024 * 1024
_LOOPBACK_NAMES = ("127.0.0.1", "localhost", "::1")

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


def build_pages(registry: Registry, backend: NodeBackend, front: str = "") -> web.Application:
    """Builds the pages application; see the module's docstring. `front` is `NAMESPACE/POD:PORT`."""
    pages = _PageHandlers(registry, backend, front)
    app = web.Application(middlewares=[errors_as_status, reject_cross_site], client_max_size=MAX_BODY_BYTES)
    app.router.add_get("/pods", pages.index)
    path = "/api/v1/{tail:namespaces/[^/]+/(?:pods|services)/[^/]+/proxy(?:/.*)?}"
    for method in METHODS:
        app.router.add_route(method, path, pages.forward)
    if front:
        for method in METHODS:
            app.router.add_route(method, "/{tail:(?!api/|apis/).*}", pages.forward_to_front)
    else:
        app.router.add_get("/", pages.index)
    app.cleanup_ctx.append(pages.proxy.session)
    return app


def is_loopback(authority: str) -> bool:
    """Returns whether a Host header names this machine's loopback."""
    try:
        return urlsplit(f"//{authority}").hostname in _LOOPBACK_NAMES
    except ValueError:
        return False


@web.middleware
async def reject_cross_site(request: web.Request, handler: Handler) -> web.StreamResponse:
    """Rejects with 403 any request whose Host is not loopback, or that another site made a browser send.

    Following a link from another site is allowed.
    """
    origin = request.headers.get("Origin")
    if not is_loopback(request.headers.get("Host", "")):
        raise Forbidden("the Host header must be localhost or 127.0.0.1")
    if origin is not None and not is_loopback(origin.partition("://")[2]):
        raise Forbidden("requests from other sites are refused")
    fetch = request.headers.get
    if (
        fetch("Sec-Fetch-Site", "none") not in ("none", "same-origin")
        and fetch("Sec-Fetch-Dest") != "document"
    ):
        raise Forbidden("requests from other sites are refused")
    return await handler(request)


class _PageHandlers:
    def __init__(self, registry: Registry, backend: NodeBackend, front: str) -> None:
        self._front = front.partition("/")
        self._registry = registry
        self.proxy = Proxy(registry, backend)

    async def forward_to_front(self, request: web.Request) -> web.StreamResponse:
        """Forwards a non-API path to the front pod. If that is unavailable, `/` shows the index."""
        try:
            return await self.proxy.forward_to_pod(request, self._front[0], self._front[2])
        except (NotFound, ServiceUnavailable):
            if request.rel_url.raw_path != "/":
                raise
            return await self.index(request)

    async def index(self, _: web.Request) -> web.Response:
        """Responds with an HTML page of links to the running pods' reachable ports, sorted by port and then
        by name.
        """
        links: list[tuple[str, str, str, str]] = []
        for pod in self._registry.list("pods"):
            if (pod.get("status") or {}).get("phase") != "Running":
                continue
            meta = pod["metadata"]
            for container in list_long_running_containers(pod["spec"]):
                for port in container.get("ports") or ():
                    number = str(port["containerPort"])
                    if number in PORTS:
                        links.append((number, meta["namespace"], meta["name"], port.get("name", "")))
        links.sort()
        items = "\n".join(_render_link(*link) for link in links)
        body = f"<ul>{items}</ul>" if items else f"<p>No pod with port {' or '.join(PORTS)} runs.</p>"
        style = "<style>:root{color-scheme:light dark} body{font:16px/1.6 system-ui;margin:2em}</style>"
        text = f"<!doctype html><title>Pages</title>{style}<h1>Pages of the embedded world</h1>{body}\n"
        return web.Response(text=text, content_type="text/html")

    async def forward(self, request: web.Request) -> web.StreamResponse:
        """Proxies `pods/NAME:PORT/proxy/...` and `services/NAME:PORT/proxy/...`.

        Raises Forbidden for a port that is not in PORTS.
        """
        target = parse_target(self._registry.catalog, "", "v1", request.match_info["tail"])
        address = parse_address(target.name or "")
        if address.port not in PORTS:
            allowed = " or ".join(f"{address.name}:{port}" for port in PORTS)
            raise Forbidden(f"only these ports can be reached from here: {allowed}")
        return await self.proxy.handle(request, target)


def _render_link(port: str, namespace: str, name: str, port_name: str) -> str:
    """Returns an HTML list item that links to one port of a pod through the proxy."""
    link = html.escape(f"/api/v1/namespaces/{namespace}/pods/{name}:{port}/proxy/")
    label = f"port {port}, {port_name}" if port_name else f"port {port}"
    return f'<li><a href="{link}">{html.escape(f"{namespace}/{name}")}</a> ({html.escape(label)})'
