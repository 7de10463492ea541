"""The operator's settings, read from environment variables."""

import os
import socket
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Self
from uuid import uuid4

from faultlab_operator.core.environment import (
    read_age_s,
    read_base_url,
    read_choice,
    read_int,
    read_port,
    read_size_bytes,
)
from faultlab_operator.core.images import DEFAULT_IMAGE, PULL_POLICIES, PullPolicies

_SERVICE_ACCOUNT_NAMESPACE = Path("/var/run/secrets/kubernetes.io/serviceaccount/namespace")


@dataclass(frozen=True, slots=True)
class Settings:
    """One operator process' settings."""

    namespace: str = "faultlab-system"
    """The namespace of the operator and the agents."""
    identity: str = field(default_factory=lambda: _build_identity({}))
    """This process's identity in the leader lock. A restarted container keeps it, so it does not wait for its
    own lock."""
    watch_namespaces: tuple[str, ...] = ()
    """The namespaces whose custom resources are served; empty means all."""
    image: str = DEFAULT_IMAGE
    """The image of member and load pods."""
    image_id: str = ""
    """The id of the image's build, for a tag that is built again. A new id restarts the pods that run it."""
    image_pull_policy: str = ""
    """When nodes pull `image`; empty leaves it to `PullPolicies`."""
    world: str = "kubernetes"
    """A label for verdicts, set at installation; it does not affect behaviour."""
    data_dir: Path = Path("/data")
    pages_url: str = ""
    """The URL at which browsers reach `http_port`, without a trailing slash; empty if there is none."""
    locust_url: str = ""
    """The URL at which browsers reach `locust_port`, in the same form as `pages_url`."""
    http_port: int = 8080
    locust_port: int = 8089
    keep_runs: int = 100
    """The maximum number of finished runs that are kept."""
    keep_bytes: int = 2 * 1024**3
    """The limit on the total size of finished runs."""
    keep_age_s: float = 30 * 86_400.0
    """How long after its end a run is kept."""
    debug: bool = False
    scenarios_dir: Path | None = None
    """The directory of manifests that the web UI offers to run; None if it offers none."""
    single_user: bool = False
    """Whether every user of the API server is its administrator.

    Faults may then name any namespace, and a run may keep the logs of any of its pods.
    """

    @property
    def pull_policies(self) -> PullPolicies:
        """The chooser of each container's `imagePullPolicy`, for the configured image and policy."""
        return PullPolicies(self.image, self.image_pull_policy)

    @property
    def visible_namespaces(self) -> tuple[str, ...]:
        """The namespaces to watch and list: the served ones and that of the agents. Empty means all."""
        if not self.watch_namespaces:
            return ()
        return tuple(sorted({*self.watch_namespaces, self.namespace}))

    @classmethod
    def from_environment(cls, environ: Mapping[str, str] = os.environ) -> Self:
        """Reads the settings from environment variables. Raises BadSetting.

        The variables are POD_NAMESPACE, FAULTLAB_NAMESPACES, FAULTLAB_IMAGE, FAULTLAB_WORLD,
        FAULTLAB_DATA_DIR, POD_NAME, POD_UID, FAULTLAB_PAGES_URL, FAULTLAB_LOCUST_URL, FAULTLAB_HTTP_PORT,
        FAULTLAB_LOCUST_PORT, FAULTLAB_KEEP_RUNS, FAULTLAB_KEEP_BYTES, FAULTLAB_KEEP_AGE, FAULTLAB_SCENARIOS,
        FAULTLAB_SINGLE_USER, FAULTLAB_IMAGE_ID and FAULTLAB_IMAGE_PULL_POLICY.
        """
        namespace = environ.get("POD_NAMESPACE", "")
        if not namespace and _SERVICE_ACCOUNT_NAMESPACE.exists():
            namespace = _SERVICE_ACCOUNT_NAMESPACE.read_text().strip()
        watched = tuple(name for name in environ.get("FAULTLAB_NAMESPACES", "").split(",") if name)
        return cls(
            namespace=namespace or "faultlab-system",
            identity=_build_identity(environ),
            watch_namespaces=watched,
            image=environ.get("FAULTLAB_IMAGE") or DEFAULT_IMAGE,
            image_id=environ.get("FAULTLAB_IMAGE_ID", ""),
            image_pull_policy=read_choice(environ, "FAULTLAB_IMAGE_PULL_POLICY", PULL_POLICIES),
            world=environ.get("FAULTLAB_WORLD") or "kubernetes",
            data_dir=Path(environ.get("FAULTLAB_DATA_DIR") or "/data"),
            pages_url=read_base_url(environ, "FAULTLAB_PAGES_URL"),
            locust_url=read_base_url(environ, "FAULTLAB_LOCUST_URL"),
            http_port=read_port(environ, "FAULTLAB_HTTP_PORT", 8080),
            locust_port=read_port(environ, "FAULTLAB_LOCUST_PORT", 8089),
            keep_runs=read_int(environ, "FAULTLAB_KEEP_RUNS", 100, 1, 10_000),
            keep_bytes=read_size_bytes(environ, "FAULTLAB_KEEP_BYTES", "2Gi", "1Mi"),
            scenarios_dir=Path(folder) if (folder := environ.get("FAULTLAB_SCENARIOS")) else None,
            keep_age_s=read_age_s(environ, "FAULTLAB_KEEP_AGE", "30d", "1m"),
            single_user=environ.get("FAULTLAB_SINGLE_USER") == "true",
        )


def _build_identity(environ: Mapping[str, str]) -> str:
    """Returns the identity for the leader lock: the pod's name and uid, or a new one outside a pod."""
    name = environ.get("POD_NAME") or socket.gethostname()
    return f"{name}_{environ.get('POD_UID') or uuid4()}"
