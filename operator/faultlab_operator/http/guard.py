"""Restricts browser requests on ports that may be mapped to localhost.

Any web page can make its reader's browser send requests to localhost, with its cookies. So:

- The Host header must name this server as its users do: an IP address, localhost, a cluster's service name,
  or the host of FAULTLAB_PAGES_URL or FAULTLAB_LOCUST_URL. Any other name that resolves to this server (DNS
  rebinding) is refused. Programs that come through pods/proxy, which passes on the API server's name, send
  PROGRAM_HEADER: pages cannot make a browser send a header whose name begins with Sec-.
- A request that changes something must come from this server's own pages (Origin). A proxy (an API server's
  pods/proxy) gives the host that the browser used in X-Forwarded-Host. No page can make a browser send that
  header to another site, since no preflight is ever allowed here.
- Locust also changes things by GET, so `require_same_origin` refuses other sites' pages by Sec-Fetch-Site.
"""

import ipaddress
from typing import Final
from urllib.parse import urlsplit

from aiohttp import web
from aiohttp.typedefs import Handler, Middleware

from faultlab_chaos.contract.version import VERSION, VERSION_HEADER

SAFE_METHODS: Final = frozenset({"GET", "HEAD"})
PROGRAM_HEADER: Final = "Sec-Faultlab"
SERVICE_SUFFIXES: Final = (".svc", ".svc.cluster.local", ".localhost")
_DEFAULT_PORTS: Final = {"http": 80, "https": 443}
DENY_ALL_POLICY: Final = "default-src 'none'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"
"""The default content security policy, which allows nothing."""


def make_guard_middleware(urls: tuple[str, ...]) -> Middleware:
    """Returns middleware that answers 403 to an unknown Host, and to a change from another origin.

    A request with `PROGRAM_HEADER` may have any Host. `urls` are the public addresses of the lab's pages.
    """
    known_hosts = frozenset(filter(None, (urlsplit(url).hostname for url in urls)))

    @web.middleware
    async def guard(request: web.Request, handler: Handler) -> web.StreamResponse:
        authority = request.headers.get("Host", "")
        if PROGRAM_HEADER not in request.headers and not is_known_host(authority, known_hosts):
            raise web.HTTPForbidden(
                text=f"the host {authority[:200]!r} is not known here: use an IP address or localhost, or "
                "set FAULTLAB_PAGES_URL to the address that you use\n"
            )
        if request.method not in SAFE_METHODS and not _is_same_origin(request):
            raise web.HTTPForbidden(
                text="requests that change something are only accepted from the same site\n"
            )
        return await handler(request)

    return guard


async def add_headers(_request: web.Request, response: web.StreamResponse) -> None:
    """Adds the version and security headers to every response. Registered with `on_response_prepare`."""
    headers = response.headers
    headers[VERSION_HEADER] = VERSION
    headers.setdefault("Content-Security-Policy", DENY_ALL_POLICY)
    headers.setdefault("Cache-Control", "no-store")
    headers["X-Content-Type-Options"] = "nosniff"
    headers["X-Frame-Options"] = "DENY"
    headers["Referrer-Policy"] = "no-referrer"
    headers["Cross-Origin-Resource-Policy"] = "same-origin"
    headers["Cross-Origin-Opener-Policy"] = "same-origin"


def is_known_host(authority: str, known_hosts: frozenset[str]) -> bool:
    """Returns whether a Host header names this server in a way that a stranger's DNS cannot.

    That is an IP address, localhost, a Service's name, or one of `known_hosts`.
    """
    host = _parse_host_port(f"//{authority}")[0]
    if not host or "@" in authority:
        return False
    host = host.rstrip(".")
    if host in known_hosts or host == "localhost" or host.endswith(SERVICE_SUFFIXES):
        return True
    try:
        ipaddress.ip_address(host.partition("%")[0])
    except ValueError:
        return False
    return True


def require_same_origin(request: web.Request) -> None:
    """Raises HTTPForbidden if the browser reports that another site's page caused the request."""
    if request.headers.get("Sec-Fetch-Site", "none") not in ("none", "same-origin"):
        raise web.HTTPForbidden(text="this is only served to pages of the same site\n")


def _is_same_origin(request: web.Request) -> bool:
    """Returns whether a request that changes something comes from this server's pages or from a program.

    Programs send no Origin, whereas a browser always sends one with such a request.
    """
    origin = request.headers.get("Origin")
    if origin is None:
        return request.headers.get("Sec-Fetch-Site", "none") in ("none", "same-origin")
    scheme = urlsplit(origin).scheme if _parse_host_port(origin)[0] else ""
    own_authorities = [request.headers.get(name, "") for name in ("Host", "X-Forwarded-Host")]
    return any(
        _has_same_authority(origin, f"{scheme}://{authority}") for authority in own_authorities if authority
    )


def _has_same_authority(first_url: str, second_url: str) -> bool:
    """Returns whether both URLs are valid and have the same host and port."""
    first, second = _parse_host_port(first_url), _parse_host_port(second_url)
    return bool(first[0]) and first == second


def _parse_host_port(url: str) -> tuple[str, int | None]:
    """Returns a URL's (host, port), with the scheme's default port. The host is "" for an invalid URL."""
    try:
        parts = urlsplit(url)
        return parts.hostname or "", parts.port or _DEFAULT_PORTS.get(parts.scheme)
    except ValueError:
        return "", None
