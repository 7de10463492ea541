"""Lets a test act on a Kubernetes cluster: apply, get, patch, delete, wait, and reach pods.

Objects are plain dicts, and are named as for kubectl: `deployment/web`.
"""

import builtins
import logging
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any

from faultlab_cli.cluster.kube import STRICT, Document, Kube, Resource
from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import IDENTITY_FIELDS, check_fields, read_manifests
from faultlab_cli.terminal.documents import to_yaml
from faultlab_kube import parsing, wire
from faultlab_kube.objects import get_status
from faultlab_pytest.errors import FaultlabError, WaitFailed, translate_errors
from faultlab_pytest.readiness import has_condition, is_ready

Manifest = str | Path | Mapping[str, Any]
TIMEOUT_S = 30.0
_POLL_S = 0.05
_MAX_WARNINGS = 8


def locate(path: str | Path | None, test_folder: Path) -> Path | None:
    """Resolves a relative path beside the test's file if it exists there, else in the working directory."""
    if path is None:
        return None
    expanded = Path(path).expanduser()
    return test_folder / expanded if (test_folder / expanded).exists() else expanded


class Cluster:
    """A Kubernetes cluster as a test uses it.

    Every method takes a `namespace`, by default this object's, and raises FaultlabError if the server
    refuses. Relative paths are looked up in the folder `beside` before the working directory.
    """

    def __init__(self, kube: Kube, beside: Path) -> None:
        self._kube = kube
        self._test_folder = beside
        self._server = kube.kube_context.cluster["server"] if kube.kube_context else None
        logging.getLogger("httpx").addFilter(self._is_foreign_record)

    def close(self) -> None:
        """Closes the connections. The fixtures call this at the end of a test."""
        logging.getLogger("httpx").removeFilter(self._is_foreign_record)
        self._kube.close()

    def _is_foreign_record(self, record: logging.LogRecord) -> bool:
        """Filters our own requests out of httpx's log, where polling would bury the operator's log."""
        return not self._server or self._server not in record.getMessage()

    def __repr__(self) -> str:
        return f"<{self._kube.origin}>"

    @property
    def namespace(self) -> str:
        """The namespace that methods use when none is given."""
        return self._kube.namespace

    @translate_errors
    def apply(self, *manifests: Manifest, namespace: str | None = None) -> builtins.list[Document]:
        """Applies files, folders, YAML texts or dicts in order, server-side, and returns the objects.

        A string is YAML if it has several lines or begins with `{`. A CRD is established before the next
        object is applied.
        """
        documents: builtins.list[Document] = []
        for manifest in manifests:
            documents += self._read_documents(manifest)
        applied = []
        for document in documents:
            result, _ = self._retry_with_discovery(self._kube.apply, document, namespace)
            if result["kind"] == "CustomResourceDefinition":
                result = self.wait(f"customresourcedefinition/{result['metadata']['name']}")
            applied.append(result)
        return applied

    @translate_errors
    def get(self, name: str, *, namespace: str | None = None) -> Document | None:
        """Returns the object `KIND/NAME`, or None if there is none."""
        return self._kube.find(self._build_path(name, namespace))

    @translate_errors
    def list(self, kind: str, selector: str = "", *, namespace: str | None = None) -> builtins.list[Document]:
        """Returns the objects of a kind, optionally only those with labels: `list("pods", "app=web")`."""
        resource = self._find_resource(kind)
        body = self._kube.get(
            resource.build_path(namespace or self.namespace), params={"labelSelector": selector}
        )
        return [{"apiVersion": resource.api_version, "kind": resource.kind, **obj} for obj in body["items"]]

    @translate_errors
    def patch(self, name: str, changes: Mapping[str, Any], *, namespace: str | None = None) -> Document:
        """Applies a JSON merge patch to a Kubernetes object, and returns the patched object.

        The API server rejects unknown fields.
        """
        options = {"params": STRICT, "headers": {"Content-Type": wire.MERGE}, "json": dict(changes)}
        patched: Document = self._kube.request("PATCH", self._build_path(name, namespace), **options).json()
        return patched

    @translate_errors
    def delete(
        self, name: str, *, wait: bool = True, timeout_s: float = TIMEOUT_S, namespace: str | None = None
    ) -> None:
        """Deletes an object and, with `wait`, waits until its finalizers have run.

        Its children are deleted afterwards. Raises FaultlabError if the object does not exist.
        """
        path = self._build_path(name, namespace)
        uid = self._kube.get(path)["metadata"]["uid"]
        self._kube.delete(path)
        if wait:
            self._await(
                name,
                "to be deleted",
                lambda obj: not obj or obj["metadata"]["uid"] != uid,
                timeout_s,
                namespace,
            )

    @translate_errors
    def wait(
        self,
        name: str,
        until: str | Callable[[Document], Any] | None = None,
        *,
        timeout_s: float = TIMEOUT_S,
        namespace: str | None = None,
    ) -> Document:
        """Waits until an object exists and is ready, and returns it. Raises WaitFailed.

        `until` replaces readiness by a condition (`"Available"`, `"Ready=False"`) or by a function of the
        object. A KeyError or IndexError in that function means "not yet".
        """

        if not (until is None or isinstance(until, str) or callable(until)):
            raise FaultlabError(f"{until!r} is neither a condition nor a function; a time goes in timeout_s=")

        def is_met(obj: Document | None) -> bool:
            if obj is None:
                return False
            if until is None:
                return is_ready(obj)
            return has_condition(obj, until) if isinstance(until, str) else bool(until(obj))

        goal = f"to be {until or 'ready'}" if not callable(until) else "to meet the test's condition"
        return self._await(name, goal, is_met, timeout_s, namespace) or {}

    @translate_errors
    def wait_gone(self, name: str, *, timeout_s: float = TIMEOUT_S, namespace: str | None = None) -> None:
        """Waits until there is no such object. Raises WaitFailed."""
        self._await(name, "to be gone", lambda obj: obj is None, timeout_s, namespace)

    @translate_errors
    def logs(self, pod: str, *, container: str | None = None, namespace: str | None = None) -> str:
        """Returns what a pod's container has printed."""
        path = self._build_path(f"pod/{pod.removeprefix('pod/')}", namespace)
        return self._kube.request(
            "GET", f"{path}/log", params={"container": container} if container else {}
        ).text

    @contextmanager
    def port_forward(self, pod: str, port: int, *, namespace: str | None = None) -> Iterator[int]:
        """Yields a port on 127.0.0.1 that leads to the pod's port during the block.

        Pod addresses must not be dialled from outside. Raises FaultlabError if there is no such pod.
        """
        from faultlab_cli.cluster.remote import Forwarder, build_api_server  # Imports aiohttp, which is slow.
        from faultlab_kube.remote.client import PodName

        target = PodName(namespace or self.namespace, pod.removeprefix("pod/"))
        if self.get(f"pod/{target.name}", namespace=namespace) is None:
            raise FaultlabError(f"there is no pod {target.name} in namespace {target.namespace}")
        with (
            Forwarder(build_api_server(self._kube)) as forwarder,
            forwarder.forward_port(target, port, on_failure=print) as local,
        ):
            yield local

    def _read_documents(self, manifest: Manifest) -> builtins.list[Document]:
        """Returns the objects in a dict, a YAML text, or the manifests at a path.

        Raises FaultlabError if there are none, or if one is not a mapping.
        """
        documents: builtins.list[Any]
        if isinstance(manifest, Mapping):
            source = "the manifest"
            documents = [dict(manifest)]
        elif isinstance(manifest, str) and ("\n" in manifest or manifest.startswith("{")):
            source = "the manifest"
            documents = parsing.parse(manifest, "the manifest")
        elif isinstance(manifest, str | Path):
            source = str(locate(manifest, self._test_folder))
            documents = [*read_manifests(source)]
        else:
            raise FaultlabError(f"a manifest is a path, a YAML text or a dict, not {type(manifest).__name__}")
        if not documents or not all(isinstance(document, dict) for document in documents):
            raise FaultlabError(f"{source}: expected one or more Kubernetes objects")
        for document in documents:
            check_fields(document, IDENTITY_FIELDS, source)
        return documents

    def _retry_with_discovery[T](self, function: Callable[..., T], *arguments: Any) -> T:
        """Calls the function, and retries with fresh discovery, since the test may have added a CRD."""
        try:
            return function(*arguments)
        except CliError:
            self._kube.forget_kinds()
            return function(*arguments)

    def _find_resource(self, kind: str) -> Resource:
        """Resolves a kind's name, and retries with fresh discovery in case its CRD is new."""
        return self._retry_with_discovery(self._kube.find_resource, kind)

    def _build_path(self, name: str, namespace: str | None) -> str:
        """Returns the API path of the object KIND/NAME. Raises FaultlabError for any other form."""
        kind, _, object_name = name.partition("/")
        if not kind or not object_name:
            raise FaultlabError(f"{name!r} is not KIND/NAME: write for example deployment/web")
        return self._find_resource(kind).build_path(namespace or self.namespace, object_name)

    def _await(
        self,
        name: str,
        goal: str,
        is_met: Callable[[Document | None], bool],
        timeout_s: float,
        namespace: str | None,
    ) -> Document | None:
        """Polls the object until `is_met` is true of it, and returns it. Raises WaitFailed.

        `goal` describes the condition in the error's message.
        """
        path = self._build_path(name, namespace)
        deadline = time.monotonic() + timeout_s
        while True:
            obstacle = self._find_obstacle()
            obj = self._kube.find(path)
            missing = ""
            try:
                if is_met(obj):
                    return obj
            except LookupError as error:
                missing = f" (it raised {error!r})"
            if obstacle or time.monotonic() > deadline:
                waited = "gave up waiting" if obstacle else f"waited {timeout_s:g} s"
                lines = [f"{waited} for {name} {goal}{missing}", obstacle]
                raise WaitFailed(
                    "\n".join(
                        filter(
                            None, [*lines, *self._describe_warnings(namespace), _describe_state(name, obj)]
                        )
                    )
                )
            time.sleep(_POLL_S)

    def _find_obstacle(self) -> str:
        """Returns why further waiting is pointless, or an empty string. Subclasses override this."""
        return ""

    def _describe_warnings(self, namespace: str | None) -> Iterator[str]:
        """Yields the namespace's latest warnings, since the cause is often in a child, such as a pod."""
        with suppress(FaultlabError):
            events = [
                event for event in self.list("events", namespace=namespace) if event.get("type") != "Normal"
            ]
            events.sort(key=lambda event: str(event.get("lastTimestamp") or event.get("eventTime")))
            for event in events[-_MAX_WARNINGS:]:
                subject = event.get("involvedObject") or {}
                name = f"{str(subject.get('kind')).lower()}/{subject.get('name')}"
                yield f"{event.get('type')} about {name}: {event.get('message')}"


def _describe_state(name: str, obj: Document | None) -> str:
    """Returns an object's finalizers and status as YAML, or a sentence if there is nothing to show."""
    if obj is None:
        return f"{name} does not exist."
    status = dict(get_status(obj))
    if isinstance(status.get("conditions"), list):
        lines = []
        for condition in status["conditions"]:
            detail = condition.get("message") or condition.get("reason") or ""
            lines.append(f"{condition.get('type')}={condition.get('status')} {detail}".strip())
        status["conditions"] = lines
    fields = {"finalizers": obj["metadata"].get("finalizers"), "status": status}
    fields = {field: value for field, value in fields.items() if value}
    return to_yaml(fields).rstrip() if fields else f"{name} has no status."
