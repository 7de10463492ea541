"""Sends one request to the API server.

The `kubernetes` package sends it if it has its asyncio half, which came with version 37. The lab may be
installed into a project that pins an older version; there, aiohttp sends the same request directly.
"""

import json
from collections.abc import Mapping
from importlib.util import find_spec
from typing import Any, Final, NamedTuple, Protocol

import aiohttp

from faultlab_operator.kube.connection import KubeConnection

MAX_CONNECTIONS: Final = 32


class ApiRequest(NamedTuple):
    method: str
    path: str
    query: Mapping[str, str]
    body: Any
    """Plain data, or None."""
    content_type: str
    timeout_s: float


class ApiResponse(NamedTuple):
    status: int
    reason: str
    body: str


class Sender(Protocol):
    async def send(self, request: ApiRequest, headers: dict[str, str]) -> ApiResponse:
        """Returns the response, even one with an error status.

        Raises aiohttp.ClientError, TimeoutError or OSError if there is no response.
        """

    async def close(self) -> None:
        """Closes the connections to the API server."""


def create_sender(connection: KubeConnection, user_agent: str) -> Sender:
    """Returns a LibrarySender if `kubernetes` has its asyncio half, and otherwise an AiohttpSender.

    Call this in the event loop that will send the requests.
    """
    if find_spec("kubernetes.aio") and find_spec("kubernetes.aio.dynamic"):
        return LibrarySender(connection, user_agent)
    return AiohttpSender(connection, user_agent)


def create_session(
    connection: KubeConnection, user_agent: str, max_connections: int
) -> aiohttp.ClientSession:
    """Returns a session with its own connection pool. Each request must bring the credential."""
    return aiohttp.ClientSession(
        connector=aiohttp.TCPConnector(limit=max_connections, ssl=connection.tls or True),
        headers=[("User-Agent", user_agent), ("Accept", "application/json"), *connection.impersonation],
        proxy=connection.proxy,
    )


class LibrarySender:
    """Sends requests through the asyncio dynamic client of the `kubernetes` package."""

    def __init__(self, connection: KubeConnection, user_agent: str) -> None:
        from kubernetes.aio.client import ApiClient, Configuration
        from kubernetes.aio.dynamic import DynamicClient

        configuration = Configuration(
            host=connection.server,
            connection_pool_maxsize=MAX_CONNECTIONS,
            proxy=connection.proxy,
            # As in kopf's session.
            client_session_kwargs={"trust_env": False, "headers": connection.impersonation},
        )
        client = ApiClient(configuration)
        client.user_agent = user_agent
        if connection.tls:
            client.rest_client.ssl_context = connection.tls
        self._api = DynamicClient(client)

    async def send(self, request: ApiRequest, headers: dict[str, str]) -> ApiResponse:
        """Sends the request, and returns the response even if the library raises for its error status."""
        from kubernetes.aio.client import ApiException

        try:
            response = await self._api.request(
                request.method,
                request.path,
                header_params=headers,
                body=request.body,
                content_type=request.content_type,
                query_params=list(request.query.items()),
                serialize=False,
                _request_timeout=aiohttp.ClientTimeout(total=request.timeout_s),
            )
        except ApiException as refusal:
            return ApiResponse(refusal.status, refusal.reason or "", refusal.body or "")
        async with response:
            return await _read_response(response)

    async def close(self) -> None:
        await self._api.client.close()


class AiohttpSender:
    """Sends requests with aiohttp alone, for versions of `kubernetes` before 37."""

    def __init__(self, connection: KubeConnection, user_agent: str) -> None:
        self._server = connection.server
        self._session = create_session(connection, user_agent, MAX_CONNECTIONS)

    async def send(self, request: ApiRequest, headers: dict[str, str]) -> ApiResponse:
        """Sends the request with its body as JSON, and returns the response whatever its status."""
        async with self._session.request(
            request.method,
            self._server + request.path,
            params=request.query,
            headers={**headers, "Content-Type": request.content_type},
            data=None if request.body is None else json.dumps(request.body).encode(),
            timeout=aiohttp.ClientTimeout(total=request.timeout_s),
        ) as response:
            return await _read_response(response)

    async def close(self) -> None:
        await self._session.close()


async def _read_response(response: aiohttp.ClientResponse) -> ApiResponse:
    """Returns the response's status, reason and whole body, decoded as UTF-8."""
    return ApiResponse(response.status, response.reason or "", await response.text("utf-8", "replace"))
