"""pods/proxy and services/proxy: forwards HTTP requests to a pod, from inside the pod network.

Bodies stream in both directions, and the pod's response is passed on unchanged. Unlike kube-apiserver, this
proxy does not rewrite links in HTML, so pages behind it must use relative links.
"""

import contextlib
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from typing import Any

import aiohttp
from aiohttp import web
from multidict import CIMultiDict
from yarl import URL

from faultlab_embedded.apiserver.backend import NodeBackend
from faultlab_embedded.apiserver.streams import stream_chunks
from faultlab_embedded.apiserver.target import Target
from faultlab_embedded.kinds.podspec import list_long_running_containers
from faultlab_embedded.store.errors import BadRequest, MethodNotAllowed, ServiceUnavailable
from faultlab_embedded.store.registry import Registry

CONNECT_TIMEOUT_S = 5.0
MAX_CONNECTIONS = 256
_HOP_BY_HOP = frozenset(
    (
        "connection",
        "keep-alive",
        "proxy-authenticate",
        "proxy-authorization",
        "te",
        "trailer",
        "transfer-encoding",
        "upgrade",
    )
)
_NOT_FORWARDED = _HOP_BY_HOP | {"host", "authorization", "content-length"}


@dataclass(frozen=True, slots=True)
class ProxyAddress:
    """A parsed `NAME`, `NAME:PORT` or `SCHEME:NAME:PORT` from a proxy path."""

    scheme: str
    name: str
    port: str


def parse_address(text: str) -> ProxyAddress:
    """Parses the name in a proxy path. Raises BadRequest for more than three parts or an unknown scheme."""
    parts = text.split(":")
    if len(parts) == 1:
        return ProxyAddress("http", parts[0], "")
    if len(parts) == 2:
        return ProxyAddress("http", parts[0], parts[1])
    if len(parts) == 3 and parts[0] in ("http", ""):
        return ProxyAddress("http", parts[1], parts[2])
    raise BadRequest(f"invalid proxy target {text!r}: expected NAME, NAME:PORT or http:NAME:PORT")


class Proxy:
    """Handlers of pods/proxy and services/proxy.

    When a pod's stream of server-sent events ends, the proxy appends what `get_last_event` returns.
    """

    def __init__(
        self, registry: Registry, backend: NodeBackend, get_last_event: Callable[[], bytes] = bytes
    ) -> None:
        self._get_last_event = get_last_event
        self._registry = registry
        self._backend = backend
        self._client: aiohttp.ClientSession | None = None

    async def session(self, _: web.Application) -> AsyncIterator[None]:
        """Keeps the HTTP client session open while the application runs. Registered with `cleanup_ctx`."""
        connector = aiohttp.TCPConnector(limit=MAX_CONNECTIONS)
        timeout = aiohttp.ClientTimeout(total=None, connect=CONNECT_TIMEOUT_S)
        async with aiohttp.ClientSession(
            connector=connector, timeout=timeout, auto_decompress=False, cookie_jar=aiohttp.DummyCookieJar()
        ) as self._client:
            yield

    async def handle(self, request: web.Request, target: Target) -> web.StreamResponse:
        """Forwards one request to the pod, or to a ready pod of the Service, and streams the response back.

        Rejects connection upgrades, and redirects a bare `proxy` path to its form with a trailing slash.
        """
        if request.headers.get("Upgrade"):
            raise MethodNotAllowed("this proxy does not upgrade connections (no WebSocket)")
        address = parse_address(target.name or "")
        if target.resource.key == "pods":
            base = self._resolve_pod_url(target.namespace or "default", address)
        else:
            base = self._resolve_service_url(target.namespace or "default", address)
        if not target.rest:
            # Redirect to the trailing slash, so that relative links in a page resolve below it.
            raise web.HTTPMovedPermanently(
                f"{request.rel_url.raw_path.rstrip('/')}/{_get_raw_query(request)}"
            )
        # Take the rest from the raw path, to keep its escapes.
        marker = "/proxy"
        raw = request.rel_url.raw_path
        rest = raw[raw.index(marker, raw.index(f"/{target.resource.plural}/")) + len(marker) :]
        return await self._forward(request, base + rest)

    async def forward_to_pod(self, request: web.Request, namespace: str, pod: str) -> web.StreamResponse:
        """Forwards one request with its path unchanged to `pod`, given as `NAME:PORT`.

        Raises like `handle`.
        """
        return await self._forward(
            request, self._resolve_pod_url(namespace, parse_address(pod)) + request.rel_url.raw_path
        )

    def _resolve_pod_url(self, namespace: str, address: ProxyAddress) -> str:
        """Returns the base URL of a pod's port, which defaults to the first declared port or else 80.

        Raises BadRequest for an unknown port name.
        """
        pod = self._registry.get("pods", namespace, address.name)
        port = address.port
        ports: list[dict[str, Any]] = []
        for container in list_long_running_containers(pod["spec"]):
            ports += container.get("ports") or ()
        if not port:
            port = str(ports[0]["containerPort"]) if ports else "80"
        elif not port.isdigit():
            named = [declared["containerPort"] for declared in ports if declared.get("name") == port]
            if not named:
                raise BadRequest(f"pod {address.name} has no port named {port!r}")
            port = str(named[0])
        return self._build_base_url(namespace, address.name, port)

    def _resolve_service_url(self, namespace: str, address: ProxyAddress) -> str:
        """Returns the base URL of a ready pod behind the service port.

        Raises ServiceUnavailable if there is none.
        """
        service = self._registry.get("services", namespace, address.name)
        ports = service["spec"].get("ports") or []
        matching_ports = [
            service_port
            for service_port in ports
            if not address.port or address.port in (service_port.get("name"), str(service_port["port"]))
        ]
        if not matching_ports:
            raise ServiceUnavailable(
                f'no endpoints available for service "{address.name}": it has no such port'
            )
        name = matching_ports[0].get("name", "")
        endpoints = self._registry.find("endpoints", namespace, address.name)
        if endpoints:
            for subset in endpoints.decode().get("subsets") or []:
                for port in subset.get("ports") or ():
                    for ready in subset.get("addresses") or ():
                        target_ref = ready.get("targetRef") or {}
                        if port.get("name", "") == name and target_ref.get("kind") == "Pod":
                            return self._build_base_url(namespace, target_ref["name"], port["port"])
        raise ServiceUnavailable(f'no endpoints available for service "{address.name}"')

    def _build_base_url(self, namespace: str, pod: str, port: str | int) -> str:
        """Returns the URL of a pod's port. Raises the node's error if the pod is not running."""
        host = self._backend.get_pod_address(namespace, pod)
        return f"http://{f'[{host}]' if ':' in host else host}:{port}"

    async def _forward(self, request: web.Request, address: str) -> web.StreamResponse:
        """Sends the request on to the URL `address` with X-Forwarded headers, and streams the response back.

        Raises ServiceUnavailable if the URL cannot be reached.
        """
        assert self._client is not None  # set while the application runs
        headers = CIMultiDict(
            (key, value) for key, value in request.headers.items() if key.lower() not in _NOT_FORWARDED
        )
        headers["X-Forwarded-Uri"] = request.rel_url.raw_path
        headers["X-Forwarded-Host"] = request.host
        headers["X-Forwarded-Proto"] = request.scheme
        if request.remote:
            headers["X-Forwarded-For"] = request.remote
        url = address + _get_raw_query(request)
        body = request.content if request.body_exists else None
        try:
            upstream = await self._client.request(
                request.method, URL(url, encoded=True), headers=headers, data=body, allow_redirects=False
            )
        except (aiohttp.ClientError, TimeoutError, OSError) as error:
            raise ServiceUnavailable(
                f"error trying to reach service: {str(error) or type(error).__name__}"
            ) from error
        async with upstream:
            return await _stream(request, upstream, self._read_body(upstream))

    async def _read_body(self, upstream: aiohttp.ClientResponse) -> AsyncIterator[bytes]:
        """Yields the body of a pod's response, until the pod closes it or fails."""
        with contextlib.suppress(aiohttp.ClientError):
            async for chunk in upstream.content.iter_any():
                yield chunk
        if upstream.content_type == "text/event-stream" and (last_event := self._get_last_event()):
            yield last_event


def _get_raw_query(request: web.Request) -> str:
    """Returns the raw query string with its question mark, or "" if there is none."""
    raw = request.rel_url.raw_query_string
    return f"?{raw}" if raw else ""


async def _stream(
    request: web.Request, upstream: aiohttp.ClientResponse, body: AsyncIterator[bytes]
) -> web.StreamResponse:
    """Streams the pod's response to the client, without the hop-by-hop headers."""
    response = web.StreamResponse(status=upstream.status, reason=upstream.reason)
    for key, value in upstream.headers.items():
        if key.lower() not in _HOP_BY_HOP:
            response.headers.add(key, value)
    await response.prepare(request)
    # Either side closes the other: the client by disconnecting, the pod by closing or failing.
    await stream_chunks(request, response, body)
    return response
