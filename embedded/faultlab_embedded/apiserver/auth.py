"""Authenticates requests by bearer tokens. RBAC objects are stored and not enforced; any valid token may do
anything."""

import hmac
from collections.abc import Mapping

from aiohttp import web
from aiohttp.typedefs import Handler, Middleware

from faultlab_embedded.store.errors import Unauthorized

PUBLIC_PATHS = ("/healthz", "/livez", "/readyz", "/version")
"""Served without a token, as kube-apiserver does by default (`system:public-info-viewer`)."""

USER = web.RequestKey("user", str)


def identify_user(header: str, tokens: Mapping[str, str]) -> str:
    """Returns the user that an Authorization header identifies. Raises Unauthorized if there is none.

    The scheme is case-insensitive (in-cluster clients send `bearer`). Every token is compared, each in
    constant time, so that timing reveals nothing.
    """
    scheme, _, token = header.strip().partition(" ")
    matched_user = None
    for valid_token, user in tokens.items():
        if hmac.compare_digest(valid_token.encode(), token.strip().encode()):
            matched_user = user
    if scheme.lower() != "bearer" or matched_user is None:
        raise Unauthorized
    return matched_user


def make_auth_middleware(tokens: Mapping[str, str]) -> Middleware:
    """Returns a middleware that admits requests with one of `tokens`, and stores the user under `USER`.

    Requests for PUBLIC_PATHS need no token and get no user.
    """

    @web.middleware
    async def authenticate(request: web.Request, handler: Handler) -> web.StreamResponse:
        if not request.path.rstrip("/").startswith(PUBLIC_PATHS):
            request[USER] = identify_user(request.headers.get("Authorization", ""), tokens)
        return await handler(request)

    return authenticate
