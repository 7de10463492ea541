"""A small synchronous Kubernetes client over plain documents: what `faultlab` itself needs.

Connection and credentials come from the kubeconfig; kinds are found by discovery, so `faultlab get raft`
works with every short name that a server announces. Refusals are reported with a remedy.
"""

import difflib
import re
import shlex
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import quote

import httpx

from faultlab_cli.cluster import refusals
from faultlab_cli.cluster.transport import create_http_client
from faultlab_cli.errors import CliError
from faultlab_cli.options import DEFAULT_NAMESPACE
from faultlab_kube import wire
from faultlab_kube.credentials import CredentialsError
from faultlab_kube.kubeconfig import KubeconfigError, KubeconfigFiles, KubeContext

Document = dict[str, Any]
FIELD_MANAGER = "faultlab-cli"
CORE = ("", "v1")
OWN_GROUP = "faultlab.dev"
STRICT = {"fieldValidation": "Strict"}
"""Strict field validation for writes, as in kubectl.

Without it, a server drops unknown fields and only reports them in a header.
"""
MAX_LISTED = 30
MAX_RETRIES = 10
MAX_RETRY_WAIT_S = 10
TABLE = "application/json;as=Table;g=meta.k8s.io;v=v1,application/json"


class ApiError(CliError):
    """The API server refused a request.

    `status` is Kubernetes' Status document. If the response came from behind a proxy path, `status` only has
    a message, and `reason` is empty.
    """

    def __init__(self, http_status: int, status: Document, origin: str = "this cluster") -> None:
        super().__init__(refusals.explain_refusal(http_status, status, origin))
        self.http_status = http_status
        self.reason = status.get("reason", "")


class Unreachable(CliError):
    """The server did not respond, or its response broke off."""


@dataclass(frozen=True)
class Resource:
    """A kind as discovery describes it."""

    group: str
    version: str
    plural: str
    kind: str
    namespaced: bool
    names: frozenset[str]
    """Every name by which a user may refer to the kind, in lower case: plural, singular, short names and
    kind.
    """
    singular: str = ""
    categories: frozenset[str] = frozenset()
    """Names under which several kinds are shown at once, such as `all`."""

    @property
    def api_version(self) -> str:
        """The `apiVersion` of a manifest: GROUP/VERSION, or only the version for the core group."""
        return f"{self.group}/{self.version}" if self.group else self.version

    def build_path(self, namespace: str | None, name: str | None = None) -> str:
        """Returns the URL path of the named object, or of the collection without a name.

        The namespace is left out for a cluster-scoped kind.
        """
        namespace, name = (segment and quote(check_name(segment), safe=":@") for segment in (namespace, name))
        return wire.build_path(self.api_version, self.plural, namespace if self.namespaced else None, name)


class Kube:
    """A client for one cluster, embedded or real.

    `namespace` is the default namespace; `origin` names the cluster in messages. `has_ended` returns whether
    an unreachable cluster is known to be gone for good.
    """

    def __init__(
        self,
        client: httpx.Client,
        namespace: str,
        origin: str = "this cluster",
        has_ended: Callable[[], bool] = lambda: False,
    ) -> None:
        self._client = client
        self.namespace = namespace
        self.origin = origin
        self.has_ended = has_ended
        self.is_temporary: Callable[[], bool] = lambda: False
        """Returns whether the cluster exists only for this command, and stops when the command ends."""
        self.kube_context: KubeContext | None = None
        """The kubeconfig context that this client was opened with."""
        self.kubectl = "kubectl"
        """The kubectl prefix for suggested commands, so that they reach this cluster."""
        self.options = ""
        """The equivalent options for `faultlab`, with a leading space."""
        self._groups: dict[tuple[str, str], list[Resource]] = {}

    def close(self) -> None:
        self._client.close()

    def request(self, method: str, path: str, **options: Any) -> httpx.Response:
        """Sends one request.

        Raises ApiError for a refusal, and Unreachable if the server cannot be reached.
        """
        request = self._build(method, path, options)
        with self._translate_errors():
            return self._raise_for_status(self._send(request))

    def get(self, path: str, **options: Any) -> Any:
        """Sends a GET request and returns the decoded JSON body.

        Raises CliError if the request fails or the body is not JSON.
        """
        try:
            return self.request("GET", path, **options).json()
        except ValueError as error:
            raise CliError(f"{self.origin} did not answer {path} with JSON: is it an API server?") from error

    def list_objects(self, path: str, **options: Any) -> list[Document]:
        """Fetches the list at the path and returns its items.

        Raises CliError if the response is not a list.
        """
        body = self.get(path, **options)
        if not isinstance(body, dict) or "items" not in body:
            raise CliError(f"{self.origin} did not answer {path} with a list: is it an API server?")
        return list(body["items"] or ())

    def find(self, path: str) -> Document | None:
        """Returns the object at the path, or None if it does not exist."""
        try:
            found: Document = self.get(path)
        except ApiError as error:
            if error.http_status == 404:
                return None
            raise
        return found

    def apply(self, document: Document, namespace: str | None = None) -> tuple[Document, str]:
        """Applies a manifest server-side, overriding conflicts.

        Returns the object, and `created`, `configured` or `unchanged`. `namespace` counts only if the
        manifest names none.
        """
        resource = self.find_manifest_resource(document)
        metadata = document["metadata"]
        path = resource.build_path(
            metadata.get("namespace") or namespace or self.namespace, metadata.get("name")
        )
        before = self.find(path)
        after: Document = self.request(
            "PATCH",
            path,
            params={"fieldManager": FIELD_MANAGER, "force": "true", **STRICT},
            headers={"Content-Type": wire.APPLY},
            json=document,
        ).json()
        if before is None:
            return after, "created"
        same = before["metadata"].get("resourceVersion") == after["metadata"].get("resourceVersion")
        return after, "unchanged" if same else "configured"

    def delete(self, path: str, *, wait_s: float = 0.0) -> bool:
        """Deletes the object and waits up to `wait_s` until it is gone. Returns False if it did not exist.

        A successor with the same name, such as a StatefulSet creates, counts as another object.
        """
        try:
            body = self.request("DELETE", path, json=wire.delete_options()).json()
        except ApiError as error:
            if error.http_status == 404:
                return False
            raise
        uid = body.get("metadata", {}).get("uid") or body.get("details", {}).get("uid")
        deadline = time.monotonic() + wait_s
        while time.monotonic() < deadline and self.has_object(path, uid):
            time.sleep(0.1)
        return True

    def has_object(self, path: str, uid: str | None) -> bool:
        """Returns whether the object at the path still exists and has this uid. None matches any uid."""
        found = self.find(path)
        return found is not None and uid in (None, found["metadata"].get("uid"))

    @contextmanager
    def stream(self, path: str, **options: Any) -> Iterator[httpx.Response]:
        """Yields a streaming response, such as logs, a watch or an artifact.

        Raises Unreachable if the response breaks off while it is read.
        """
        request = self._build("GET", path, options)
        with self._translate_errors():
            response = self._send(request, stream=True)
            try:
                yield self._raise_for_status(response)
            finally:
                response.close()

    def _build(self, method: str, path: str, options: dict[str, Any]) -> httpx.Request:
        """Builds a request without sending it. Raises CliError if the URL or its text is invalid."""
        try:
            return self._client.build_request(method, path, **options)
        except (httpx.InvalidURL, UnicodeError) as error:
            raise CliError(f"cannot request {path[:200]!r}: {error}") from error

    def _send(self, request: httpx.Request, *, stream: bool = False) -> httpx.Response:
        """Sends the request. This may run a credentials plugin, whose failure raises CliError.

        Like kubectl, repeats a request that gets 429 with Retry-After, as from a server that is starting.
        """
        try:
            for _ in range(MAX_RETRIES):
                response = self._client.send(request, stream=stream)
                wait_s = response.headers.get("Retry-After", "")
                if response.status_code != 429 or not re.fullmatch(r"[0-9]{1,9}", wait_s):
                    return response
                response.close()
                time.sleep(min(int(wait_s), MAX_RETRY_WAIT_S))
            return self._client.send(request, stream=stream)
        except CredentialsError as error:
            raise CliError(f"the credentials of {self.origin} cannot be used: {error}") from error

    def _raise_for_status(self, response: httpx.Response) -> httpx.Response:
        """Raises ApiError for a 4xx or 5xx response, and returns any other response."""
        if response.is_error:
            response.read()
            raise ApiError(response.status_code, wire.parse_status(response.text), self.origin)
        return response

    @contextmanager
    def _translate_errors(self) -> Iterator[None]:
        """Turns httpx's transport errors into Unreachable, with an explanation for the user."""
        try:
            yield
        except httpx.TransportError as error:
            url = str(self._client.base_url).rstrip("/")
            raise Unreachable(refusals.explain_unreachable(url, self.origin, error)) from error

    def find_resource(self, name: str) -> Resource:
        """Returns the resource that a user calls `name`. Raises CliError, with suggestions, if there is none.

        The core kinds and the lab's own take precedence, as short names may occur twice in a cluster.
        """
        short_name, _, group = name.lower().partition(".")
        known = set()
        for resource in self._discover_resources():
            if short_name in resource.names and (not group or resource.group == group):
                return resource
            known.add(resource.plural)
        raise CliError(f"there is no resource {name!r} here; {_suggest_resources(short_name, known)}")

    def find_resources(self, name: str) -> list[Resource]:
        """Returns all resources of the category `name`, or else the one resource that a user calls `name`."""
        of_category = [
            resource for resource in self._discover_resources() if name.lower() in resource.categories
        ]
        return of_category or [self.find_resource(name)]

    def find_manifest_resource(self, document: Document) -> Resource:
        """Returns the resource that a manifest belongs to.

        Raises CliError for an unknown kind, or if the manifest lacks apiVersion, kind or a name.
        """
        api_version = document.get("apiVersion")
        kind = document.get("kind")
        metadata = document.get("metadata")
        if not api_version or not kind or not isinstance(metadata, dict) or not metadata.get("name"):
            raise CliError("a manifest needs apiVersion, kind and metadata.name")
        group, _, version = str(api_version).rpartition("/")
        for resource in self._get_group_resources(group, version):
            if resource.kind == kind:
                return resource
        raise CliError(self._describe_unknown_kind(str(api_version), str(kind)))

    def forget_kinds(self) -> None:
        """Drops the cached discovery, so that kinds whose CRDs came later are found."""
        self._groups.clear()

    def _describe_unknown_kind(self, api_version: str, kind: str) -> str:
        """Returns the message for an unknown kind.

        It distinguishes a typo from CRDs that are not installed.
        """
        group = api_version.rpartition("/")[0]
        known = list(self._discover_resources())
        in_group = [resource for resource in known if resource.group == group]
        if group == OWN_GROUP and not in_group:
            return refusals.explain_not_installed(self.origin, f"{api_version} {kind}")
        message = f"{self.origin} does not know {api_version} {kind}"
        by_name: dict[str, Resource] = {}
        for resource in (*known, *in_group):  # The manifest's own group comes last, so its names win.
            by_name.update(dict.fromkeys(resource.names, resource))
        if similar := difflib.get_close_matches(kind.lower(), by_name, n=1, cutoff=0.8):
            suggestion = by_name[similar[0]]
            return f"{message}; did you mean {suggestion.api_version} {suggestion.kind}?"
        if group == OWN_GROUP:
            installed_kinds = sorted(resource.kind for resource in in_group)
            return f"{message}; the installed CRDs are {', '.join(installed_kinds)}"
        return message

    def _discover_resources(self) -> Iterator[Resource]:
        """Yields all resources in their preferred versions.

        A group that does not respond is skipped, because one broken extension API must not hide the rest.
        """
        yield from self._get_group_resources(*CORE)
        groups = self.get("/apis").get("groups", [])
        for group in sorted(groups, key=lambda api_group: api_group["name"] != OWN_GROUP):
            yield from self._get_group_resources(group["name"], group["preferredVersion"]["version"])

    def _get_group_resources(self, group: str, version: str) -> list[Resource]:
        """Returns the kinds of an API group version, which are fetched once and then cached."""
        known = self._groups.get((group, version))
        if known is None:
            found = self._fetch_discovery(f"/apis/{group}/{version}" if group else f"/api/{version}")
            known = self._groups[group, version] = _parse_resources(found, group, version)
        return known

    def _fetch_discovery(self, path: str) -> Document:
        """Returns an API group's discovery document, or an empty dict if it is missing or unavailable."""
        try:
            found: Document = self.get(path)
        except ApiError as error:
            if error.http_status in (404, 503):
                return {}
            raise
        return found


def connect(kubeconfig: Path | None, context: str | None, *, origin: str = "") -> Kube:
    """Connects to the cluster of a kubeconfig (default: KUBECONFIG, ~/.kube/config). Raises CliError.

    The client's default namespace is that of the context, or else `faultlab`.
    """
    try:
        kube_context = KubeconfigFiles(kubeconfig).select_context(context)
    except KubeconfigError as error:
        raise CliError(str(error)) from error
    namespace = kube_context.namespace or DEFAULT_NAMESPACE
    kube = Kube(create_http_client(kube_context), namespace, origin or f"context {kube_context.name}")
    kube.kube_context = kube_context
    flags = (("kubeconfig", kubeconfig), ("context", context))
    options = "".join(f" --{name} {shlex.quote(str(value))}" for name, value in flags if value)
    kube.kubectl = f"kubectl{options}"
    kube.options = options or " --world kubernetes"
    return kube


def check_name(name: str) -> str:
    """Returns the name.

    Raises CliError if it would change the meaning of a URL, as the pod name `..` would.
    """
    if name in (".", "..") or "/" in name or "%" in name or not name.isprintable():
        raise CliError(f"{name[:100]!r} is not a valid name: use lower-case letters, digits, '-' and '.'")
    return name


def build_pod_proxy_path(namespace: str, pod: str, port: int, path: str) -> str:
    """Returns the API server path that proxies to `path` on a pod's HTTP port."""
    return f"/api/v1/namespaces/{namespace}/pods/{pod}:{port}/proxy/{path.lstrip('/')}"


def _suggest_resources(name: str, known: set[str]) -> str:
    """Returns a hint for an unknown resource name: all known names if they are few, or else similar ones."""
    if len(known) <= MAX_LISTED:
        return f"there are {', '.join(sorted(known))}"
    similar = difflib.get_close_matches(name, known)
    suggestion = f"did you mean {' or '.join(similar)}? " if similar else ""
    return f"{suggestion}`kubectl api-resources` lists all {len(known)}"


def _parse_resources(discovery: Document, group: str, version: str) -> list[Resource]:
    """Returns the kinds in the discovery document of a group version, without subresources."""
    resources: list[Resource] = []
    for api_resource in discovery.get("resources", []):
        plural = api_resource["name"]
        if "/" in plural:  # A subresource, such as pods/log.
            continue
        kind = api_resource["kind"]
        singular = api_resource.get("singularName")
        names = (plural, singular or kind, kind, *api_resource.get("shortNames", ()))
        resources.append(
            Resource(
                group=group,
                version=version,
                plural=plural,
                kind=kind,
                namespaced=api_resource["namespaced"],
                names=frozenset(name.lower() for name in names),
                singular=singular or kind.lower(),
                categories=frozenset(api_resource.get("categories", ())),
            )
        )
    return resources
