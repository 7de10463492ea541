"""The pages socket: leads browsers to the world's front, the one pod that serves its pages and guards them.

It listens on the machine's loopback only. Because any web page may make a browser call such an address, it
takes only requests whose Host (and Origin, if any) is a loopback name, and from other sites' pages only
links that are followed: DNS rebinding and forged requests end here.

It forwards only GET, HEAD and POST. `/api/v1/namespaces/NS/pods/NAME:PORT/proxy/...` leads to any port of the
front, and all other paths to its main port.
"""

from collections.abc import Awaitable, Callable
from urllib.parse import urlsplit

from aiohttp import web

from faultlab_embedded.apiserver.backend import NodeBackend
from faultlab_embedded.apiserver.formats import errors_as_status
from faultlab_embedded.apiserver.subresources.proxy import Proxy, parse_address
from faultlab_embedded.apiserver.target import parse_target
from faultlab_embedded.store.errors import Forbidden, NotFound, ServiceUnavailable
from faultlab_embedded.store.registry import Registry

METHODS = ("GET", "HEAD", "POST")
MAX_BODY_BYTES = 1024 * 1024
STOPPED_EVENT = b"\n\nevent: stopped\ndata:\n\n"
"""Ends the front's event streams when the world stops. The front cannot tell that from its own restart."""
_WAITING_PAGE = (
    "<!doctype html><title>Faultlab</title><p>The lab's operator does not answer. Trying again.</p>"
    "<script>setTimeout(() => location.reload(), 1000)</script>"
)
"""The page reloads by script: browsers do not refresh an address with a fragment, such as the token's."""
_LOOPBACK_NAMES = ("127.0.0.1", "localhost", "::1")

Handler = Callable[[web.Request], Awaitable[web.StreamResponse]]


def build_pages(
    registry: Registry, backend: NodeBackend, front: str = "", is_stopping: Callable[[], bool] = bool
) -> web.Application:
    """Builds the pages application; see the module's docstring. `front` is `NAMESPACE/POD:PORT`."""
    proxy = Proxy(registry, backend, lambda: STOPPED_EVENT if is_stopping() else b"")
    namespace, _, pod = front.partition("/")

    async def forward(request: web.Request) -> web.StreamResponse:
        target = parse_target(registry.catalog, "", "v1", request.match_info["tail"])
        named = target.resource.key, target.namespace, parse_address(target.name or "").name
        if named != ("pods", namespace, parse_address(pod).name):
            raise Forbidden("this port leads only to the lab's pages: use `faultlab port-forward` for a pod")
        return await proxy.handle(request, target)

    async def forward_to_front(request: web.Request) -> web.StreamResponse:
        try:
            return await proxy.forward_to_pod(request, namespace, pod)
        except NotFound, ServiceUnavailable:
            if "text/html" in request.headers.get("Accept", ""):
                return web.Response(status=503, text=_WAITING_PAGE, content_type="text/html")
            return web.Response(status=503, text="The lab's operator does not answer.\n")

    app = web.Application(middlewares=[errors_as_status, reject_cross_site], client_max_size=MAX_BODY_BYTES)
    path = "/api/v1/{tail:namespaces/[^/]+/(?:pods|services)/[^/]+/proxy(?:/.*)?}"
    for method in METHODS:
        app.router.add_route(method, path, forward)
        app.router.add_route(method, "/{tail:(?!api/|apis/).*}", forward_to_front)
    app.cleanup_ctx.append(proxy.session)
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
