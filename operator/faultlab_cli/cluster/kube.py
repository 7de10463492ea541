"""A small synchronous Kubernetes client over plain documents: what `faultlab` itself needs.

Connection and credentials come from the kubeconfig; kinds are found by discovery, so `faultlab get raft`
works with every short name that a server announces. Refusals are reported with a remedy.
"""

import difflib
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
from faultlab_cli.cluster.transport import http_client
from faultlab_cli.errors import CliError
from faultlab_kube import wire
from faultlab_kube.credentials import CredentialsError
from faultlab_kube.kubeconfig import Chosen, Configured, KubeconfigError

Document = dict[str, Any]
FIELD_MANAGER = "faultlab-cli"
DEFAULT_NAMESPACE = "faultlab"
"""The namespace used if neither the command nor the context names one."""
CORE = ("", "v1")
OWN_GROUP = "faultlab.dev"
STRICT = {"fieldValidation": "Strict"}
"""Strict field validation for writes, as in kubectl: a server would drop unknown fields, and say so in a
header alone."""
MAX_LISTED = 30
TABLE = "application/json;as=Table;g=meta.k8s.io;v=v1,application/json"


class ApiError(CliError):
    """The API server refused; `status` is Kubernetes' Status document, or has but a message where the
    answer is from behind a proxy path (then `reason` is empty)."""

    def __init__(self, http_status: int, status: Document, origin: str = "this cluster") -> None:
        super().__init__(refusals.refused(http_status, status, origin))
        self.http_status = http_status
        self.reason = status.get("reason", "")


class Unreachable(CliError):
    """No answer came, or it broke off."""


@dataclass(frozen=True)
class Resource:
    """A kind as discovery describes it."""

    group: str
    version: str
    plural: str
    kind: str
    namespaced: bool
    names: frozenset[str]
    """Everything a person may call it: plural, singular, short names, kind; in lower case."""
    singular: str = ""
    categories: frozenset[str] = frozenset()
    """Names under which several kinds are shown at once, such as `all`."""

    @property
    def api_version(self) -> str:
        return f"{self.group}/{self.version}" if self.group else self.version

    def path(self, namespace: str | None, name: str | None = None) -> str:
        namespace, name = (part and quote(check_name(part), safe=":@") for part in (namespace, name))
        return wire.path(self.api_version, self.plural, namespace if self.namespaced else None, name)


class Kube:
    """One cluster, embedded or real.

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
        self.ends_with_us: Callable[[], bool] = lambda: False
        """Whether it is there for this command alone, and goes with it."""
        self.chosen: Chosen | None = None
        """The selection that this client was opened with."""
        self.kubectl = "kubectl"
        """The kubectl prefix for suggested commands, so that they reach this cluster."""
        self.options = ""
        """The equivalent options for `faultlab`, with a leading space."""
        self._groups: dict[tuple[str, str], list[Resource]] = {}

    def close(self) -> None:
        self._client.close()

    def request(self, method: str, path: str, **options: Any) -> httpx.Response:
        """One request; raises ApiError for a refusal, Unreachable where the server is not reached."""
        request = self._build(method, path, options)
        with self._translate_errors():
            return self._accepted(self._send(request))

    def get(self, path: str, **options: Any) -> Any:
        try:
            return self.request("GET", path, **options).json()
        except ValueError as error:
            raise CliError(f"{self.origin} did not answer {path} with JSON: is it an API server?") from error

    def items(self, path: str, **options: Any) -> list[Document]:
        """The objects of the list at the path."""
        answer = self.get(path, **options)
        if not isinstance(answer, dict) or "items" not in answer:
            raise CliError(f"{self.origin} did not answer {path} with a list: is it an API server?")
        return list(answer["items"] or ())

    def find(self, path: str) -> Document | None:
        """The object at the path, or None where there is none."""
        try:
            found: Document = self.get(path)
        except ApiError as error:
            if error.http_status == 404:
                return None
            raise
        return found

    def apply(self, document: Document, namespace: str | None = None) -> tuple[Document, str]:
        """Server-side apply; returns the object and `created`, `configured` or `unchanged`."""
        resource = self.resource_of(document)
        metadata = document["metadata"]
        path = resource.path(metadata.get("namespace") or namespace or self.namespace, metadata.get("name"))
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
        """Deletes the object, waits up to `wait_s` until it is gone; False where there was none.

        A successor under the same name, as a StatefulSet makes, is another object.
        """
        try:
            answer = self.request("DELETE", path, json=wire.deletion()).json()
        except ApiError as error:
            if error.http_status == 404:
                return False
            raise
        uid = answer.get("metadata", {}).get("uid") or answer.get("details", {}).get("uid")
        deadline = time.monotonic() + wait_s
        while time.monotonic() < deadline and self.holds(path, uid):
            time.sleep(0.1)
        return True

    def holds(self, path: str, uid: str | None) -> bool:
        """Whether the object at the path is still the one with this uid (any, where None)."""
        found = self.find(path)
        return found is not None and uid in (None, found["metadata"].get("uid"))

    @contextmanager
    def stream(self, path: str, **options: Any) -> Iterator[httpx.Response]:
        """A long answer: logs, a watch, an artifact. What breaks it off while it is read is Unreachable."""
        request = self._build("GET", path, options)
        with self._translate_errors():
            response = self._send(request, stream=True)
            try:
                yield self._accepted(response)
            finally:
                response.close()

    def _build(self, method: str, path: str, options: dict[str, Any]) -> httpx.Request:
        try:
            return self._client.build_request(method, path, **options)
        except (httpx.InvalidURL, UnicodeError) as error:
            raise CliError(f"cannot request {path[:200]!r}: {error}") from error

    def _send(self, request: httpx.Request, *, stream: bool = False) -> httpx.Response:
        """A credentials plugin runs in here."""
        try:
            return self._client.send(request, stream=stream)
        except CredentialsError as error:
            raise CliError(f"the credentials of {self.origin} cannot be used: {error}") from error

    def _accepted(self, response: httpx.Response) -> httpx.Response:
        if response.is_error:
            response.read()
            raise ApiError(response.status_code, wire.refusal(response.text), self.origin)
        return response

    @contextmanager
    def _translate_errors(self) -> Iterator[None]:
        try:
            yield
        except httpx.TransportError as error:
            url = str(self._client.base_url).rstrip("/")
            raise Unreachable(refusals.unreachable(url, self.origin, error)) from error

    def resource(self, name: str) -> Resource:
        """The resource that a person calls `name`; raises CliError with what exists where unknown.

        The core and the lab's own kinds come first, as short names may occur twice in a cluster.
        """
        wanted, _, group = name.lower().partition(".")
        known = set()
        for resource in self._discovered():
            if wanted in resource.names and (not group or resource.group == group):
                return resource
            known.add(resource.plural)
        raise CliError(f"there is no resource {name!r} here; {_instead(wanted, known)}")

    def resources(self, name: str) -> list[Resource]:
        """The resource that a person calls `name`, or all of the category of that name."""
        of_category = [each for each in self._discovered() if name.lower() in each.categories]
        return of_category or [self.resource(name)]

    def resource_of(self, document: Document) -> Resource:
        """The resource that a manifest belongs to."""
        api_version, kind = document.get("apiVersion"), document.get("kind")
        metadata = document.get("metadata")
        if not api_version or not kind or not isinstance(metadata, dict) or not metadata.get("name"):
            raise CliError("a manifest needs apiVersion, kind and metadata.name")
        group, _, version = str(api_version).rpartition("/")
        for resource in self._group(group, version):
            if resource.kind == kind:
                return resource
        raise CliError(self._unknown_kind(str(api_version), str(kind)))

    def forget_kinds(self) -> None:
        """Drops the cached discovery, so that kinds whose CRDs came later are found."""
        self._groups.clear()

    def _unknown_kind(self, api_version: str, kind: str) -> str:
        """Distinguishes a typo in kind or apiVersion from CRDs that are not installed."""
        group = api_version.rpartition("/")[0]
        known = list(self._discovered())
        in_group = [resource for resource in known if resource.group == group]
        if group == OWN_GROUP and not in_group:
            return refusals.not_installed(self.origin, f"{api_version} {kind}")
        message = f"{self.origin} does not know {api_version} {kind}"
        by_name = {name: resource for resource in (*known, *in_group) for name in resource.names}
        if close := difflib.get_close_matches(kind.lower(), by_name, n=1, cutoff=0.8):
            meant = by_name[close[0]]
            return f"{message}; did you mean {meant.api_version} {meant.kind}?"
        if group == OWN_GROUP:
            return f"{message}; the installed CRDs are {', '.join(sorted(each.kind for each in in_group))}"
        return message

    def _discovered(self) -> Iterator[Resource]:
        """All resources, in preferred versions; those of a group that does not answer are left out, as one
        broken extension API must not hide the rest."""
        yield from self._group(*CORE)
        groups = self.get("/apis").get("groups", [])
        for group in sorted(groups, key=lambda each: each["name"] != OWN_GROUP):
            yield from self._group(group["name"], group["preferredVersion"]["version"])

    def _group(self, group: str, version: str) -> list[Resource]:
        known = self._groups.get((group, version))
        if known is None:
            found = self._discovery(f"/apis/{group}/{version}" if group else f"/api/{version}")
            known = self._groups[group, version] = _resources(found, group, version)
        return known

    def _discovery(self, path: str) -> Document:
        try:
            found: Document = self.get(path)
        except ApiError as error:
            if error.http_status in (404, 503):
                return {}
            raise
        return found


def connect(kubeconfig: Path | None, context: str | None, *, origin: str = "") -> Kube:
    """Opens the cluster of a kubeconfig (default: KUBECONFIG, ~/.kube/config), raising CliError.

    Its namespace is the context's, else `faultlab`.
    """
    try:
        chosen = Configured(kubeconfig).context(context)
    except KubeconfigError as error:
        raise CliError(str(error)) from error
    namespace = chosen.namespace or DEFAULT_NAMESPACE
    kube = Kube(http_client(chosen), namespace, origin or f"context {chosen.name}")
    kube.chosen = chosen
    given = (("kubeconfig", kubeconfig), ("context", context))
    options = "".join(f" --{name} {shlex.quote(str(value))}" for name, value in given if value)
    kube.kubectl, kube.options = f"kubectl{options}", options or " --world kubernetes"
    return kube


def check_name(name: str) -> str:
    """Raises CliError for a name that would change the meaning of a URL: the pod `..` is its namespace."""
    if name in (".", "..") or "/" in name or "%" in name or not name.isprintable():
        raise CliError(f"{name[:100]!r} is not a valid name: use lower-case letters, digits, '-' and '.'")
    return name


def pod_proxy(namespace: str, pod: str, port: int, path: str) -> str:
    """The API server's path to a pod's HTTP port: the only way in from outside."""
    return f"/api/v1/namespaces/{namespace}/pods/{pod}:{port}/proxy/{path.lstrip('/')}"


def _instead(wanted: str, known: set[str]) -> str:
    """Suggests alternatives: everything, where that is not too much to read."""
    if len(known) <= MAX_LISTED:
        return f"there are {', '.join(sorted(known))}"
    close = difflib.get_close_matches(wanted, known)
    meant = f"did you mean {' or '.join(close)}? " if close else ""
    return f"{meant}`kubectl api-resources` lists all {len(known)}"


def _resources(discovery: Document, group: str, version: str) -> list[Resource]:
    return [
        Resource(
            group=group,
            version=version,
            plural=item["name"],
            kind=item["kind"],
            namespaced=item["namespaced"],
            names=frozenset(
                name.lower()
                for name in (
                    item["name"],
                    item.get("singularName") or item["kind"],
                    item["kind"],
                    *item.get("shortNames", ()),
                )
            ),
            singular=item.get("singularName") or item["kind"].lower(),
            categories=frozenset(item.get("categories", ())),
        )
        for item in discovery.get("resources", [])
        if "/" not in item["name"]
    ]
