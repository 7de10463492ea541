"""Decides which requests need the lab's token: all of them, except for `OPEN_ROUTES`.

A program sends the token in `TOKEN_HEADER`. A browser cannot add a header to a link or to Locust's requests,
so `POST /login` trades the token for two values that are derived from it:

- An HttpOnly cookie. It is enough for the loads' port. `guard` keeps other sites from using it.
- A session key, which the page keeps in its origin's storage, and sends as `?session=` beside the cookie.
  Browsers send a cookie to every port of its host, so the pages' port accepts neither without the other.

The browser does not keep the token itself, because a load's page may run a user's scripts.
"""

import hmac
import re
from typing import Final
from urllib.parse import quote, urlsplit

from aiohttp import web
from aiohttp.typedefs import Handler

from faultlab.contract.web_ui import TOKEN_HEADER
from faultlab_operator.http.guard import DENY_ALL_POLICY, SAFE_METHODS
from faultlab_operator.report.inline import format_source_hash
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND

OPEN_ROUTES: Final = frozenset(
    {
        # Probes and metrics.
        "GET /healthz",
        "GET /readyz",
        "GET /metrics",
        "GET /v1/metrics/targets",
        "GET /v1/metrics/{namespace}/{pod}",
        # What the lab ships, and how to get the token.
        "GET /login",
        "GET /assets/{file}",
        "GET /manual/{path}",
        "GET /learn/{file}",
        "GET /v1/lab/actions",
        # Lessons that are simulated or recorded, and the sandbox. These POST requests change nothing.
        "GET /v1/course",
        "GET /v1/course/{name}",
        "GET /v1/course/{name}/run",
        "POST /v1/course/{name}/comparison",
        "POST /learn/calls/{name}",
        # Without the token, these show only the lab's own systems.
        "GET /",
        "GET /v1/lab",
        "GET /v1/lab/stream",
        "GET /loads.json",
        "GET /{namespace}/{pod}",
        "GET /{namespace}/{pod}/",
        "GET /{namespace}/{pod}/{rest}",
    }
)
"""The routes of both ports that need no token. HEAD counts as GET."""
OPEN_LOCUST_PATHS: Final = re.compile(
    r"|(assets|faultlab/page)/[\w-][\w.-]*|faultlab/(status|timeline)|tasks|logs|worker-count"
    r"|exceptions(/csv)?|stats/(requests|report|(requests|requests_full_history|failures)/csv)"
)
"""The values of `{rest}` that watching a load takes. Some of Locust's other paths change the load by GET."""
OPEN_KINDS: Final = SYSTEMS.keys() - {EXTERNAL_SYSTEM_KIND}
"""The kinds of the lab's own systems."""
_REFUSAL: Final = web.RequestKey("refusal", str)
_ADD_SESSION_KEY: Final = (
    "const url = new URL(location); "
    'url.searchParams.set("session", localStorage.getItem("faultlab-session")); location.replace(url)'
)
"""A script that repeats a navigation with the session key, so that plain links to runs work."""


class Access:
    """Authorizes the requests to one port: the loads' port if `serves_loads`, or else that of the pages."""

    def __init__(self, services: Services, *, serves_loads: bool) -> None:
        self._get_token = services.token
        self._settings = settings = services.settings
        self._serves_loads = serves_loads
        # Cookies ignore ports, and one machine may run several labs.
        self._cookie = f"faultlab-{urlsplit(settings.pages_url).port or ''}"
        command = (
            "faultlab status"
            if settings.world == "embedded"
            else f"kubectl -n {settings.namespace} exec deployment/faultlab-operator -- "
            "faultlab-operator --page"
        )
        self._refusal = f"For the link that unlocks it, run: {command}\n"

    def routes(self) -> list[web.RouteDef]:
        """Returns the routes of `/login`. GET answers as `get_refusal` does."""
        return [web.get("/login", self._explain), web.post("/login", self._log_in)]

    @web.middleware
    async def check(self, request: web.Request, handler: Handler) -> web.StreamResponse:
        """Notes whether the request is authorized, and answers 403 if it is not and its route is not open."""
        request[_REFUSAL] = "" if self._has_token(request) or self._has_session(request) else self._refusal
        resource = request.match_info.route.resource
        method = "GET" if request.method in SAFE_METHODS else request.method
        # Without a resource, the handler answers 404 or 405.
        if resource is not None and f"{method} {resource.canonical}" not in OPEN_ROUTES:
            is_link = "text/html" in request.headers.get("Accept", "") and "session" not in request.query
            if is_link and get_refusal(request) and self._has_cookie(request):
                policy = f"{DENY_ALL_POLICY}; script-src {format_source_hash(_ADD_SESSION_KEY)}"
                page = f"<!doctype html><script>{_ADD_SESSION_KEY}</script>"
                return web.Response(
                    text=page, content_type="text/html", headers={"Content-Security-Policy": policy}
                )
            require_token(request)
        return await handler(request)

    async def _explain(self, request: web.Request) -> web.Response:
        return web.Response(text=get_refusal(request))

    async def _log_in(self, request: web.Request) -> web.Response:
        """Sets the cookie, and serves the session key and the page to go on to. It takes the token itself.

        If the two ports have different host names, the browser goes to the loads' port for its cookie there,
        and then back.
        """
        if not self._has_token(request):
            raise web.HTTPForbidden(text=f"The token is wrong. {self._refusal}")
        pages = self._settings.pages_url
        loads = self._settings.locust_url
        next_url = ""
        if pages and loads and urlsplit(pages).hostname != urlsplit(loads).hostname:
            next_url = pages + "/" if self._serves_loads else f"{loads}/?all#token={quote(self._get_token())}"
        response = web.json_response(
            {"key": "" if self._serves_loads else self._derive("key"), "next": next_url}
        )
        is_secure = request.headers.get("Origin", "").startswith("https:")
        response.set_cookie(
            self._cookie, self._derive("cookie"), httponly=True, samesite="Lax", secure=is_secure
        )
        return response

    def _has_token(self, request: web.Request) -> bool:
        return self._matches(request.headers.get(TOKEN_HEADER, ""), self._get_token())

    def _has_cookie(self, request: web.Request) -> bool:
        return self._matches(request.cookies.get(self._cookie, ""), self._derive("cookie"))

    def _has_session(self, request: web.Request) -> bool:
        """Returns whether the request has the cookie and, on the pages' port, the session key."""
        has_key = self._matches(request.query.get("session", ""), self._derive("key"))
        return self._has_cookie(request) and (has_key or self._serves_loads)

    def _derive(self, purpose: str) -> str:
        return hmac.new(self._get_token().encode(), purpose.encode(), "sha256").hexdigest()

    def _matches(self, given: str, expected: str) -> bool:
        """Compares in constant time. Nothing matches until the operator has read the token."""
        return bool(self._get_token()) and given.isascii() and hmac.compare_digest(given, expected)


def get_refusal(request: web.Request) -> str:
    """Returns how the request's sender gets the token, or an empty string if the request is authorized."""
    return request[_REFUSAL]


def require_token(request: web.Request) -> None:
    """Raises HTTPForbidden unless the request is authorized."""
    if refusal := get_refusal(request):
        raise web.HTTPForbidden(text=f"This needs the lab's token. {refusal}")
