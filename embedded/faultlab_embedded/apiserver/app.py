"""Assembles the API server's HTTP application."""

from aiohttp import web

from faultlab_embedded.apiserver.auth import make_auth_middleware
from faultlab_embedded.apiserver.backend import NodeBackend
from faultlab_embedded.apiserver.discovery import Discovery
from faultlab_embedded.apiserver.formats import errors_as_status
from faultlab_embedded.apiserver.objects import ObjectHandlers
from faultlab_embedded.apiserver.openapi import OpenApi
from faultlab_embedded.apiserver.reviews import build_review_routes
from faultlab_embedded.apiserver.settings import ApiServerSettings
from faultlab_embedded.apiserver.subresources.connects import SUBRESOURCES, ConnectHandlers
from faultlab_embedded.apiserver.subresources.pods import PodHandlers
from faultlab_embedded.apiserver.subresources.proxy import Proxy
from faultlab_embedded.apiserver.subresources.scale import ScaleHandlers
from faultlab_embedded.apiserver.target import parse_target
from faultlab_embedded.store.errors import NotFound, NotServed
from faultlab_embedded.store.registry import Registry

SHUTDOWN_TIMEOUT_S = 0.5
"""The value for `web.AppRunner(app, shutdown_timeout=...)`.

Open watches delay shutdown by at most this long.
"""


def build_app(registry: Registry, backend: NodeBackend, settings: ApiServerSettings) -> web.Application:
    """Builds the aiohttp application that serves the registry's objects as a Kubernetes API, with token
    authentication, discovery and health checks. Serve it with TLS and `SHUTDOWN_TIMEOUT_S`.
    """
    app = web.Application(
        middlewares=[errors_as_status, make_auth_middleware(settings.tokens)],
        client_max_size=settings.max_body_bytes,
    )
    router = _Router(registry, backend, settings)
    app.add_routes(
        [
            web.get(path, _handle_health_check)
            for path in ("/healthz", "/livez", "/readyz", "/readyz/ping", "/livez/ping")
        ]
    )
    app.add_routes(Discovery(registry.catalog, settings.git_version).routes())
    app.add_routes(OpenApi(registry.catalog, settings.git_version).routes())
    app.add_routes(build_review_routes(settings.tokens))
    app.add_routes(
        [
            web.route("*", "/api/v1/{tail:.+}", router.handle_core_group),
            web.route("*", "/apis/{group}/{version}/{tail:.+}", router.handle_named_group),
            web.route("*", "/{tail:.*}", _handle_unknown_path),
        ]
    )
    app.cleanup_ctx.append(router.proxy.session)
    app.on_shutdown.append(router.objects.stop_watches)
    return app


async def _handle_health_check(_: web.Request) -> web.Response:
    return web.Response(text="ok")


async def _handle_unknown_path(_: web.Request) -> web.StreamResponse:
    """Raises NotServed for a path that no other route matches."""
    raise NotServed


class _Router:
    """Dispatches each request for a resource or subresource to its handler."""

    def __init__(self, registry: Registry, backend: NodeBackend, settings: ApiServerSettings) -> None:
        self._catalog = registry.catalog
        self.objects = ObjectHandlers(registry, settings)
        self._scales = ScaleHandlers(registry)
        self._pods = PodHandlers(registry, backend)
        self._connects = ConnectHandlers(registry, backend)
        self.proxy = Proxy(registry, backend)

    async def handle_core_group(self, request: web.Request) -> web.StreamResponse:
        """Dispatches a request for a resource of the core group, whose only version is v1."""
        return await self._dispatch(request, "", "v1")

    async def handle_named_group(self, request: web.Request) -> web.StreamResponse:
        """Dispatches a request for a resource of the API group and version that the URL names."""
        return await self._dispatch(request, request.match_info["group"], request.match_info["version"])

    async def _dispatch(self, request: web.Request, group: str, version: str) -> web.StreamResponse:
        """Routes a request to the handler of its resource or subresource.

        Raises NotFound if there is none.
        """
        target = parse_target(self._catalog, group, version, request.match_info["tail"])
        resource = target.resource
        subresource = target.subresource
        if subresource in (None, "status") and (subresource is None or resource.has_status):
            return await self.objects.handle(request, target)
        if subresource == "scale" and resource.scale is not None:
            return await self._scales.handle(request, target)
        if subresource == "proxy" and "proxy" in resource.subresources:
            return await self.proxy.handle(request, target)
        if resource.key == "pods" and subresource in ("log", "eviction"):
            return await self._pods.handle(request, target)
        if resource.key == "pods" and subresource in SUBRESOURCES:
            return await self._connects.handle(request, target)
        raise NotFound.for_unknown_path()
