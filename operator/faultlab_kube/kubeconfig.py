"""Reads kubeconfigs as kubectl does.

It supports KUBECONFIG with several files, paths that are relative to their file, and `proxy-url`. Its errors
say what to do.
"""

import os
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from faultlab_kube import schema
from faultlab_kube.errors import InputError
from faultlab_kube.parsing import read_file

Document = dict[str, Any]
DEFAULT_FILE = Path("~/.kube/config")
SERVICE_ACCOUNT = Path("/var/run/secrets/kubernetes.io/serviceaccount")
"""The mount path of a pod's service account."""
_HOST = re.compile(r"([\w:%-]{1,63}(\.|$))+")
_PATH_FIELDS: dict[str, tuple[str, ...]] = {
    "cluster": ("certificate-authority",),
    "user": ("client-certificate", "client-key", "tokenFile"),
    "context": (),
}


class KubeconfigError(Exception):
    """The kubeconfig is missing or incomplete; the message says what to do."""


@dataclass(frozen=True)
class KubeContext:
    """A kubeconfig context, with the entries of its cluster and its user as they are written."""

    name: str
    namespace: str
    cluster: Document
    user: Document
    reread_user: Callable[[], Document]
    """Reads the user's entry again, because whatever made its token may have written a newer one.

    It returns an empty dict if the kubeconfig cannot be read, as while it is being written.
    """


class KubeconfigFiles:
    """The merged kubeconfig files that are in effect. Raises KubeconfigError if there are none."""

    def __init__(self, file: Path | None = None, environ: Mapping[str, str] = os.environ) -> None:
        self._arguments = file, environ
        self._source, document = _read_and_merge(file, environ)
        self._current = document["current-context"]
        self._contexts = _index_by_name(document, "context")
        self._clusters = _index_by_name(document, "cluster")
        self._users = _index_by_name(document, "user")

    def select_context(self, name: str | None) -> KubeContext:
        """Returns the context of this name (default: the current one).

        Raises KubeconfigError if it is unusable.
        """
        selected = name or self._current
        known = ", ".join(sorted(self._contexts)) or "none"
        if not selected:
            raise KubeconfigError(
                f"{self._source} has no current context: choose one with --context or "
                f"`kubectl config use-context NAME`; it has {known}"
            )
        if selected not in self._contexts:
            raise KubeconfigError(f"{self._source} has no context {selected!r}; it has {known}")
        context = self._contexts[selected]
        try:
            schema.check_types(context, schema.CONTEXT)
            cluster = _get_entry(self._clusters, "cluster", context.get("cluster") or "")
            user = _get_entry(self._users, "user", context["user"]) if context.get("user") else {}
            _check_cluster(cluster)
            _check_user(user)
        except ValueError as error:
            raise KubeconfigError(f"{self._source}: context {selected}: {error}") from error
        namespace = context.get("namespace") or ""
        return KubeContext(selected, namespace, cluster, user, lambda: self._reread_user(selected))

    def _reread_user(self, context: str) -> Document:
        """Reads the files again and returns the context's user entry, or {} if that fails."""
        try:
            return KubeconfigFiles(*self._arguments).select_context(context).user
        except KubeconfigError:
            return {}


def build_service_account_context(
    environ: Mapping[str, str], files: Path = SERVICE_ACCOUNT
) -> KubeContext | None:
    """Builds a context from the pod's service account; None outside of pods that have it."""
    host, port = environ.get("KUBERNETES_SERVICE_HOST"), environ.get("KUBERNETES_SERVICE_PORT") or "443"
    token = files / "token"
    if not host or not token.exists():
        return None
    server = f"https://{f'[{host}]' if ':' in host else host}:{port}"
    user = {"tokenFile": str(token)}
    return KubeContext(
        name="of the service account",
        namespace="",
        cluster={"server": server, "certificate-authority": str(files / "ca.crt")},
        user=user,
        reread_user=lambda: user,
    )


def _index_by_name(document: Document, kind: str) -> dict[str, Document]:
    """Returns the kubeconfig's contexts, clusters or users by their names."""
    return {entry.get("name") or "": entry.get(kind) or {} for entry in document[f"{kind}s"]}


def _read_and_merge(file: Path | None, environ: Mapping[str, str]) -> tuple[str, Document]:
    """Merges the kubeconfigs in effect: `file`, else those of KUBECONFIG, else the default file.

    Returns their names as one text, and the merged document, in which the first file wins. Raises
    KubeconfigError if none exists.
    """
    listed = [Path(name) for name in environ.get("KUBECONFIG", "").split(os.pathsep) if name]
    files = [file] if file else listed or [DEFAULT_FILE.expanduser()]
    existing = [path for path in files if path.expanduser().is_file()]
    if not existing:
        names = ", ".join(str(path) for path in files)
        raise KubeconfigError(
            f"there is no kubeconfig at {names}; `make kind-up` creates a cluster and its context"
        )
    merged: Document = {"clusters": [], "users": [], "contexts": [], "current-context": ""}
    for path in existing:
        document = _read_document(path.expanduser())
        for kind in _PATH_FIELDS:
            merged[f"{kind}s"] += _select_new_entries(
                kind, merged[f"{kind}s"], document.get(f"{kind}s") or [], path
            )
        merged["current-context"] = merged["current-context"] or document.get("current-context") or ""
    return ", ".join(str(path) for path in existing), merged


def _read_document(file: Path) -> Document:
    """Returns a kubeconfig file's first document, or {} if it has none.

    Raises KubeconfigError if the file is unreadable or has wrong types.
    """
    try:
        document: Document = next(iter(read_file(file)), {})
        schema.check_types(document, schema.FILE)
    except InputError as error:
        raise KubeconfigError(f"kubeconfig {error}") from error
    except ValueError as error:
        raise KubeconfigError(f"{file} is not a kubeconfig: {error}") from error
    return document


def _select_new_entries(
    kind: str, known: list[Document], entries: list[Document], file: Path
) -> list[Document]:
    """Returns the entries whose names are not known yet (the first file wins), with their paths made
    absolute.
    """
    taken = {entry.get("name") for entry in known}
    folder = file.expanduser().absolute().parent
    fresh = [entry for entry in entries if entry.get("name") not in taken]
    for entry in fresh:
        inner = entry.get(kind) or {}
        for field in _PATH_FIELDS[kind]:
            if inner.get(field):
                inner[field] = str(folder / inner[field])
        if kind == "user" and (plugin := inner.get("exec")) and "/" in (plugin.get("command") or ""):
            plugin["command"] = str(folder / plugin["command"])
    return fresh


def _get_entry(entries: Mapping[str, Document], kind: str, name: str) -> Document:
    """Returns the named entry that a context refers to. Raises ValueError if it is not defined."""
    if name not in entries:
        raise ValueError(f"its {kind} {name!r} is not defined; fix it with `kubectl config set-context`")
    return entries[name]


def _check_cluster(cluster: Document) -> None:
    """Raises ValueError if a cluster entry has a wrong type, an invalid URL or an invalid host name."""
    schema.check_types(cluster, schema.CLUSTER, "cluster")
    server = urlsplit(cluster.get("server") or "")
    if server.scheme not in ("http", "https") or not server.hostname or server.port == 0:
        raise ValueError("cluster.server must be a URL such as https://HOST:6443")
    for field, host in (("server", server.hostname), ("tls-server-name", cluster.get("tls-server-name"))):
        if host and not _HOST.fullmatch(host):
            raise ValueError(f"cluster.{field}: {host!r} is not a host name")


def _check_user(user: Document) -> None:
    """Raises ValueError if a user entry has a wrong type, or an incomplete `exec` plugin."""
    schema.check_types(user, schema.USER, "user")
    if plugin := user.get("exec"):
        if not plugin.get("command"):
            raise ValueError("user.exec.command is missing")
        if not all(variable.get("name") for variable in plugin.get("env") or ()):
            raise ValueError("an entry of user.exec.env has no name")
