"""Asks the API server at shutdown whether another agent will take over.

A DaemonSet's pod terminates for one of two reasons. If it is replaced (a rollout, a deleted pod), the next
agent adopts the active faults, so they must not be healed. If the lab is uninstalled, no agent follows, and
anything left in a pod's network would stay for the pod's lifetime.

Both the DaemonSet and its namespace are read, because Kubernetes 1.33 and later delete a namespace's pods
first. Silence more likely means a network problem, since an uninstall needs the API server. With a broken
role, every rollout looks like an uninstall.
"""

import asyncio
import enum
import logging
import os
import ssl
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import aiohttp
import msgspec

_log = logging.getLogger(__name__)

HANDOVER_TIMEOUT_S: Final = 4.0
"""The timeout of the whole check, on a node that may be busy terminating many pods.

Meanwhile the leases in the kernel keep running out, and so does the pod's grace period, which is more than
twice as long.
"""
SERVICE_ACCOUNT_DIR: Final = Path("/var/run/secrets/kubernetes.io/serviceaccount")
_ACCEPT_METADATA_ONLY: Final = (
    "application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1, application/json"
)
_FORBIDDEN: Final = 403
_NOT_FOUND: Final = 404
_OK: Final = 200


class Handover(enum.Enum):
    """Whether another agent will take over this node, according to the API server."""

    EXPECTED = "comes"
    NONE = "none"
    """The lab is being uninstalled: the DaemonSet, its namespace or this account's rights are gone or going.
    """
    UNKNOWN = "unknown"
    """The API server did not respond, or its response was inconclusive."""


class _Metadata(msgspec.Struct, rename="camel"):
    deletion_timestamp: str | None = None


class _Object(msgspec.Struct):
    metadata: _Metadata


@dataclass(frozen=True)
class ApiServer:
    """The API server's address as a pod sees it, with the pod's namespace, DaemonSet and service account."""

    url: str
    namespace: str
    daemon_set: str
    service_account_dir: Path
    """The directory with the service account's files, such as its token."""

    @classmethod
    def from_environment(
        cls,
        daemon_set: str,
        environment: Mapping[str, str] | None = None,
        service_account_dir: Path = SERVICE_ACCOUNT_DIR,
    ) -> ApiServer:
        """Reads the environment variables that kubelet sets. Outside a pod, the result's `url` is empty."""
        variables = os.environ if environment is None else environment
        host = variables.get("KUBERNETES_SERVICE_HOST", "")
        port = variables.get("KUBERNETES_SERVICE_PORT", "443")
        namespace = variables.get("POD_NAMESPACE", "") or _read_text_or_empty(
            service_account_dir / "namespace"
        )
        bracketed = f"[{host}]" if ":" in host else host
        return cls(f"https://{bracketed}:{port}" if host else "", namespace, daemon_set, service_account_dir)


async def check_handover(api: ApiServer, timeout_s: float = HANDOVER_TIMEOUT_S) -> Handover:
    """Returns whether another agent will take over, after reading the DaemonSet and its namespace once.

    Never raises: any failure gives `UNKNOWN`.
    """
    if not api.url or not api.namespace:
        _log.warning("not in a pod (no KUBERNETES_SERVICE_HOST or no namespace): no API server to ask")
        return Handover.UNKNOWN
    daemon_set = f"/apis/apps/v1/namespaces/{api.namespace}/daemonsets/{api.daemon_set}"
    try:
        async with asyncio.timeout(timeout_s), _open_session(api) as session:
            # A terminating namespace loses its pods first, while its DaemonSets are still intact.
            requests = [
                _get_status_and_body(session, daemon_set),
                _get_status_and_body(session, f"/api/v1/namespaces/{api.namespace}"),
            ]
            daemon_set_response, namespace_response = await asyncio.gather(*requests)
    except (TimeoutError, OSError, aiohttp.ClientError) as error:
        _log.warning("the API server at %s does not answer: %s", api.url, str(error) or type(error).__name__)
        return Handover.UNKNOWN
    return _decide_handover(daemon_set_response, namespace_response)


def _decide_handover(daemon_set: tuple[int, bytes], namespace: tuple[int, bytes]) -> Handover:
    """Decides whether an agent will follow, from the (status, body) responses for the DaemonSet and
    namespace.

    A namespace that cannot be read is assumed to exist, so the DaemonSet alone decides. A 401 is
    inconclusive: a token becomes invalid with its account, but also when its pod is deleted by force.
    """
    status, body = daemon_set
    if status in (_FORBIDDEN, _NOT_FOUND) or _is_terminating(body):
        return Handover.NONE
    namespace_status, namespace_body = namespace
    if namespace_status == _NOT_FOUND or (namespace_status == _OK and _is_terminating(namespace_body)):
        return Handover.NONE
    return Handover.EXPECTED if status == _OK else Handover.UNKNOWN


def _is_terminating(body: bytes) -> bool:
    """Returns whether the Kubernetes object in a response body has a deletion timestamp."""
    with suppress(msgspec.MsgspecError):
        return msgspec.json.decode(body, type=_Object).metadata.deletion_timestamp is not None
    return False


async def _get_status_and_body(session: aiohttp.ClientSession, path: str) -> tuple[int, bytes]:
    async with session.get(path) as response:
        return response.status, await response.read()


def _open_session(api: ApiServer) -> aiohttp.ClientSession:
    """Opens a session with the pod's token. Raises OSError if the cluster's CA certificate is unreadable."""
    headers = {
        "Authorization": f"Bearer {_read_text_or_empty(api.service_account_dir / 'token')}",
        "Accept": _ACCEPT_METADATA_ONLY,
    }
    options: dict[str, Any] = {"base_url": api.url, "headers": headers}
    if api.url.startswith("https:"):
        tls_context = ssl.create_default_context(cafile=str(api.service_account_dir / "ca.crt"))
        tls_context.verify_flags &= ~ssl.VERIFY_X509_STRICT  # Python 3.13 rejects older EKS and MicroK8s CAs.
        options["connector"] = aiohttp.TCPConnector(ssl=tls_context)
    return aiohttp.ClientSession(**options)


def _read_text_or_empty(path: Path) -> str:
    """Returns the file's text without surrounding whitespace, or an empty string if unreadable."""
    try:
        return path.read_text().strip()
    except OSError:
        return ""
