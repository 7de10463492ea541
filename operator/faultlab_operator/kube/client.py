"""The operator's client of the API server: a few verbs on plain dicts.

The asyncio dynamic client of the `kubernetes` package sends every request. Objects stay dicts, because the
package's models of every kind would take tens of megabytes. API paths come from our own table, so no
discovery is needed.

Every request except for a log ends within TIMEOUT_S, and a failed call raises a KubeError. The only retry is
after a 401, with a newer token: reconcilers are level-triggered, and their queue backs off.
"""

import asyncio
import json
import logging
import re
from collections.abc import AsyncIterator, Callable, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager, suppress
from functools import cached_property
from typing import TYPE_CHECKING, Any, Final, Self

import aiohttp

from faultlab.text import format_error
from faultlab_kube import wire
from faultlab_kube.credentials import CredentialsError
from faultlab_kube.merge_patch import compute_merge_patch
from faultlab_kube.objects import format_labels, get_status
from faultlab_operator.core.cache import Cache
from faultlab_operator.errors import Conflict, KubeError, LeadershipLost, NotFound, Refused, Unavailable
from faultlab_operator.kube.connection import KubeConnection
from faultlab_operator.kube.events import EventRecorder
from faultlab_operator.kube.resources import BUILT_IN, WATCHED_BUILT_IN, ResourceInfo, is_ours

if TYPE_CHECKING:
    # The package is imported at the first request: commands that import this module make none.
    from kubernetes.aio.client import ApiException
    from kubernetes.aio.dynamic import DynamicClient

log = logging.getLogger(__name__)

TIMEOUT_S: Final = 10.0
MAX_CONNECTIONS: Final = 32
MAX_LOG_CONNECTIONS: Final = 256
READ_BUFFER_BYTES: Final = 64 << 10
"""The library's default is 2 MiB for each connection, which a log that nobody reads would fill."""
FIELD_MANAGER: Final = "faultlab-operator"
_BUDGET_IN_MESSAGE: Final = re.compile(r"The disruption budget (\S+) (?!is still being processed)")
"""Finds the PodDisruptionBudget in the message of a refused eviction, the only place that names it.

A budget that is still being processed has not refused anything.
"""

Object = dict[str, Any]


class KubeClient:
    """A client of the API server, to be used as an async context manager.

    Responses to writes go into the cache at once. While `may_write` returns False, every write raises
    LeadershipLost instead of being sent. The client knows the built-in kinds and those in `custom_resources`.
    """

    def __init__(
        self,
        connection: KubeConnection,
        cache: Cache,
        may_write: Callable[[], bool] = lambda: True,
        *,
        custom_resources: Mapping[str, ResourceInfo] | None = None,
    ) -> None:
        self._connection = connection
        self._cache = cache
        self._may_write = may_write
        self._resources = {**BUILT_IN, **(custom_resources or {})}
        self._watched = {*WATCHED_BUILT_IN, *(custom_resources or {})}
        self._open_clients = AsyncExitStack()
        self._events = EventRecorder(self)

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._open_clients.aclose()

    @cached_property
    def _api(self) -> DynamicClient:
        return self._connect(MAX_CONNECTIONS)

    @cached_property
    def _log_api(self) -> DynamicClient:
        """Logs have their own connection pool, so that no other request ever waits for a stream."""
        return self._connect(MAX_LOG_CONNECTIONS)

    def _connect(self, max_connections: int) -> DynamicClient:
        """Returns a client with its own connection pool. Each request must bring the credential."""
        from kubernetes.aio.client import ApiClient, Configuration
        from kubernetes.aio.dynamic import DynamicClient

        connection = self._connection
        configuration = Configuration(
            host=connection.server,
            connection_pool_maxsize=max_connections,
            proxy=connection.proxy,
            client_session_kwargs={
                "trust_env": False,  # As in kopf's session.
                "headers": connection.impersonation,
                "read_bufsize": READ_BUFFER_BYTES,
            },
        )
        client = ApiClient(configuration)
        client.user_agent = FIELD_MANAGER
        if connection.tls:
            client.rest_client.ssl_context = connection.tls
        self._open_clients.push_async_callback(client.close)
        return DynamicClient(client)

    async def list_api_versions(self, group: str) -> list[str]:
        """Returns the versions of an API group that the server offers; none if it does not know the group."""
        try:
            return [entry["version"] for entry in (await self._call("GET", f"/apis/{group}"))["versions"]]
        except NotFound:
            return []

    async def get_version(self) -> str:
        """Returns the API server's version, such as `v1.34.4`."""
        return str((await self._call("GET", "/version"))["gitVersion"])

    async def get(self, kind: str, namespace: str, name: str) -> Object:
        """Fetches one object from the API server. Raises NotFound."""
        return await self._call("GET", self._resources[kind].build_path(namespace, name))

    async def list(
        self,
        kind: str,
        namespace: str | None = None,
        labels: Mapping[str, str] | None = None,
        *,
        fields: str = "",
    ) -> list[Object]:
        """Fetches all objects of a kind, with `kind` and `apiVersion` filled in.

        `fields` is a field selector. Raises NotFound if the API server does not know the kind.
        """
        info = self._resources[kind]
        selector = format_labels(labels or {})
        selectors = {"labelSelector": selector, "fieldSelector": fields}
        query = {name: value for name, value in selectors.items() if value}
        listing = await self._call("GET", info.build_path(namespace), query=query)
        return [{"apiVersion": info.api_version, "kind": kind, **obj} for obj in listing["items"]]

    @asynccontextmanager
    async def open_log(
        self, namespace: str, pod: str, query: Mapping[str, str]
    ) -> AsyncIterator[AsyncIterator[bytes]]:
        """Requests `pods/log` and yields its chunks. Raises KubeError, also while they are read."""
        async with self._request(
            self._log_api,
            "GET",
            self._resources["Pod"].build_path(namespace, pod, "log"),
            {"Accept": "application/json, */*", "Accept-Encoding": "identity"},
            query_params=list(query.items()),
            _request_timeout=aiohttp.ClientTimeout(
                total=None if "follow" in query else TIMEOUT_S, connect=TIMEOUT_S
            ),
        ) as response:
            yield response.content.iter_any()

    async def apply(self, obj: Mapping[str, Any]) -> Object:
        """Creates the object or takes over the fields that it names (server-side apply, forced)."""
        metadata = obj["metadata"]
        query = {"fieldManager": FIELD_MANAGER, "force": "true"}
        return await self._write(
            "PATCH",
            self._resources[obj["kind"]].build_path(metadata.get("namespace"), metadata["name"]),
            obj,
            content_type=wire.APPLY,
            query=query,
        )

    async def create(self, obj: Mapping[str, Any]) -> Object:
        """Creates the object. Raises Conflict if it exists."""
        path = self._resources[obj["kind"]].build_path(obj["metadata"].get("namespace"))
        return await self._write("POST", path, obj, query={"fieldManager": FIELD_MANAGER})

    async def validate(self, obj: Mapping[str, Any]) -> None:
        """Validates the object with a dry-run create.

        Raises Refused if the object is invalid or has unknown fields. An existing object of that name is no
        error.
        """
        path = self._resources[obj["kind"]].build_path(obj["metadata"].get("namespace"))
        query = {"fieldManager": FIELD_MANAGER, "dryRun": "All", "fieldValidation": "Strict"}
        with suppress(Conflict):
            await self._call("POST", path, body=obj, query=query)

    async def replace(self, obj: Mapping[str, Any]) -> Object:
        """Replaces the version of the object that its `metadata.resourceVersion` names.

        Raises Conflict if that version is not the newest, and NotFound if the object does not exist.
        """
        metadata = obj["metadata"]
        path = self._resources[obj["kind"]].build_path(metadata.get("namespace"), metadata["name"])
        return await self._write("PUT", path, obj, query={"fieldManager": FIELD_MANAGER})

    async def patch(
        self,
        kind: str,
        namespace: str,
        name: str,
        patch: Mapping[str, Any],
        subresource: str | None = None,
    ) -> Object:
        """Applies a merge patch, and returns the patched object. Raises NotFound."""
        return await self._write(
            "PATCH",
            self._resources[kind].build_path(namespace, name, subresource),
            patch,
            content_type=wire.MERGE,
            query={"fieldManager": FIELD_MANAGER},
        )

    async def patch_status(
        self, kind: str, namespace: str, name: str, status: Mapping[str, Any], *, uid: str
    ) -> bool:
        """Replaces the whole status of the object with this uid, and returns whether anything was written.

        The status is first compared with the cached one, so an unchanged status costs no request. If the
        object is gone, nothing is written and nothing raised, even if a new object has its name.
        """
        cached = self._cache.get(kind, namespace, name)
        if cached is not None and cached["metadata"].get("uid") != uid:
            return False
        if cached is not None and not compute_merge_patch(get_status(cached), status):
            return False
        # A merge patch cannot check the uid, because a custom resource's status subresource ignores metadata.
        patch = [
            {"op": "test", "path": "/metadata/uid", "value": uid},
            {"op": "add", "path": "/status", "value": status},
        ]
        path = self._resources[kind].build_path(namespace, name, "status")
        query = {"fieldManager": FIELD_MANAGER}
        try:
            written = await self._call(
                "PATCH", path, body=patch, content_type="application/json-patch+json", query=query
            )
        except NotFound, Conflict:
            return False
        except Refused:
            if await self._is_gone(kind, namespace, name, uid):
                return False
            raise
        current = self._cache.get(kind, namespace, name)
        if current is not None and current["metadata"].get("uid") == uid:
            # Otherwise a watch has since reported its deletion, and perhaps its successor.
            self._cache.put(written)
        return True

    async def _is_gone(self, kind: str, namespace: str, name: str, uid: str) -> bool:
        """Returns whether the object with this uid no longer exists."""
        try:
            return bool((await self.get(kind, namespace, name))["metadata"].get("uid") != uid)
        except NotFound:
            return True

    async def delete(
        self,
        kind: str,
        namespace: str,
        name: str,
        *,
        uid: str | None = None,
        grace_seconds: int | None = None,
    ) -> bool:
        """Deletes the object, and its children in the background.

        Returns False if the object does not exist, or if `uid` is given and the object has another one.
        """
        body = wire.delete_options(uid, grace_seconds)
        try:
            await self._call("DELETE", self._resources[kind].build_path(namespace, name), body=body)
        except NotFound, Conflict:
            return False
        return True

    async def evict(
        self, namespace: str, name: str, *, uid: str, grace_seconds: int | None = None
    ) -> str | None:
        """Evicts the pod with this uid.

        Returns the name of the PodDisruptionBudget that refuses, or None if the pod is terminating or gone.
        Raises Unavailable after a conflict that left the pod in place.
        """
        body = {
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": {"name": name, "namespace": namespace},
            "deleteOptions": wire.delete_options(uid, grace_seconds),
        }
        try:
            await self._call(
                "POST", self._resources["Pod"].build_path(namespace, name, "eviction"), body=body
            )
        except (NotFound, Conflict) as error:
            # A conflict can also concern the budget's count, so check whether the pod is really gone.
            pods = await self._call(
                "GET",
                self._resources["Pod"].build_path(namespace),
                query={"fieldSelector": f"metadata.name={name}"},
            )
            if any(pod["metadata"]["uid"] == uid for pod in pods["items"]):
                raise Unavailable(error.status, error.reason, str(error)) from error
        except Unavailable as error:
            budget = _BUDGET_IN_MESSAGE.match(error.causes.get("DisruptionBudget", ""))
            if error.status != 429 or budget is None:
                raise
            return budget[1]
        return None

    async def create_event(self, involved: Mapping[str, Any], kind: str, reason: str, message: str) -> None:
        """Posts a Kubernetes Event about an object. `kind` is Normal or Warning.

        Events are rate-limited. This never raises: an Event that cannot be written is logged.
        """
        await self._events.record(involved, kind, reason, message)

    async def _write(
        self,
        method: str,
        path: str,
        body: Mapping[str, Any],
        *,
        content_type: str = "application/json",
        query: Mapping[str, str] | None = None,
    ) -> Object:
        """Sends a write request, and caches the resulting object if the cache keeps such objects."""
        obj = await self._call(method, path, body=body, content_type=content_type, query=query)
        kind = obj.get("kind", "")
        if kind in self._watched and is_ours(kind, obj["metadata"].get("labels")):
            self._cache.put(obj)
        return obj

    async def _call(
        self,
        method: str,
        path: str,
        *,
        body: Mapping[str, Any] | Sequence[Any] | None = None,
        content_type: str = "application/json",
        query: Mapping[str, str] | None = None,
    ) -> Object:
        """Sends a request and returns its decoded response. Raises KubeError."""
        async with self._request(
            self._api,
            method,
            path,
            {},
            body=body,
            content_type=content_type,
            query_params=list((query or {}).items()),
            _request_timeout=aiohttp.ClientTimeout(total=TIMEOUT_S),
        ) as response:
            document: Object = json.loads(await response.text("utf-8", "replace"))
        return document

    @asynccontextmanager
    async def _request(
        self, api: DynamicClient, method: str, path: str, headers: dict[str, str], **options: Any
    ) -> AsyncIterator[aiohttp.ClientResponse]:
        """Sends a request with the credential, and yields its response. `options` are the library's.

        Retries once after a 401, if there is a newer token. Raises a KubeError for an error status, and
        Unavailable without an answer or usable credentials.
        """
        authorization = self._connection.authorization
        try:
            # In a thread, because a slow plugin must not block the event loop.
            if (credential := authorization.get_cached()) is None:
                credential = await asyncio.to_thread(authorization)
            try:
                response = await self._send(api, method, path, headers | credential.headers, options)
            except Unavailable as refusal:
                if refusal.status != 401:
                    raise
                newer = await asyncio.to_thread(authorization, credential)
                if newer == credential:
                    raise
                response = await self._send(api, method, path, headers | newer.headers, options)
            async with response:
                yield response
        except CredentialsError as error:
            message = f"{method} {path}: the operator's credentials cannot be used: {error}"
            raise Unavailable(0, "NoCredentials", message) from error
        except (aiohttp.ClientError, TimeoutError, OSError) as error:
            message = f"{method} {path}: no answer from the API server: {format_error(error)}"
            raise Unavailable(0, "NoAnswer", message) from error

    async def _send(
        self, api: DynamicClient, method: str, path: str, headers: dict[str, str], options: dict[str, Any]
    ) -> aiohttp.ClientResponse:
        """Sends the request once.

        Raises a KubeError for an error status, and LeadershipLost for a write while this operator is not the
        leader.
        """
        from kubernetes.aio.client import ApiException

        if method != "GET" and not self._may_write():
            raise LeadershipLost(f"{method} {path} was not sent: this operator is not the leader")
        try:
            response: aiohttp.ClientResponse = await api.request(
                method, path, header_params=headers, serialize=False, **options
            )
        except ApiException as refusal:
            raise _to_kube_error(method, path, refusal) from refusal
        return response


def _to_kube_error(method: str, path: str, refusal: ApiException) -> KubeError:
    """Converts an error response to NotFound, Conflict, Refused or else Unavailable, by its status code.

    The body may be a Status document or anything else.
    """
    status = wire.parse_status(refusal.body or "")
    reason = status.get("reason") or refusal.reason or ""
    text = f"{method} {path}: {refusal.status} {reason}: {status.get('message', '')}"
    # A 401 is not the object's fault. It ends with the next token, and counts as an outage until then.
    for codes, error in (((404, 410), NotFound), ((409,), Conflict), ((400, 403, 405, 422), Refused)):
        if refusal.status in codes:
            return error(refusal.status, reason, text)
    causes = (status.get("details") or {}).get("causes") or ()
    by_reason = {cause.get("reason", ""): cause.get("message", "") for cause in causes}
    return Unavailable(refusal.status, reason, text, by_reason)
