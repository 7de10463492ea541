"""The operator's settings. pydantic reads them from environment variables, and checks them."""

import json
import os
import socket
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Annotated, Literal, Self
from uuid import uuid4

import durationpy
from pydantic import (
    AfterValidator,
    BeforeValidator,
    ConfigDict,
    Field,
    HttpUrl,
    TypeAdapter,
    ValidationError,
    with_config,
)

from faultlab_kube.quantities import parse_quantity
from faultlab_operator.core.images import DEFAULT_IMAGE, PullPolicies
from faultlab_operator.errors import BadSetting
from faultlab_operator.resources.scheduling import Scheduling

_SERVICE_ACCOUNT_NAMESPACE = Path("/var/run/secrets/kubernetes.io/serviceaccount/namespace")


def _check_base_url(text: str) -> str:
    """Returns the URL without a trailing slash. Raises ValueError unless it is an http or https URL."""
    HttpUrl(text)
    return text.rstrip("/")


# A description says what to write, for the error after a bad value.
_Port = Annotated[int, Field(ge=1, le=65535, description="a whole number from 1 to 65535")]
_BaseUrl = Annotated[
    str,
    Field(
        pattern=r"^(?i:https?)://[^\s?#]+$",
        description="an address such as http://localhost:8080, or nothing",
    ),
    AfterValidator(_check_base_url),
]


@with_config(ConfigDict(alias_generator=lambda name: f"FAULTLAB_{name.upper()}"))
@dataclass(frozen=True, slots=True)
class Settings:
    """One operator process' settings. Unless it has an alias, `some_field` is FAULTLAB_SOME_FIELD."""

    namespace: Annotated[str, Field(alias="POD_NAMESPACE")] = "faultlab-system"
    """The namespace of the operator and the agents."""
    pod_name: Annotated[str, Field(alias="POD_NAME")] = field(default_factory=socket.gethostname)
    pod_uid: Annotated[str, Field(alias="POD_UID")] = field(default_factory=lambda: str(uuid4()))
    node_name: Annotated[str, Field(alias="NODE_NAME")] = ""
    """The node that the operator runs on; empty if it runs outside the cluster."""
    watch_namespaces: Annotated[
        tuple[str, ...],
        Field(alias="FAULTLAB_NAMESPACES"),
        BeforeValidator(lambda text: [name for name in text.split(",") if name]),
    ] = ()
    """The namespaces whose custom resources are served; empty means all."""
    image: str = DEFAULT_IMAGE
    """The image of member and load pods."""
    image_id: str = ""
    """The id of the image's build, for a tag that is built again. A new id restarts the pods that run it."""
    image_pull_policy: Annotated[
        Literal["", "IfNotPresent", "Always", "Never"], Field(description="IfNotPresent, Always or Never")
    ] = ""
    """When nodes pull `image`; empty leaves it to `PullPolicies`."""
    load_scheduling: Annotated[
        Scheduling,
        Field(description="a LoadTest's nodeSelector, tolerations, affinity or resources, as a JSON object"),
        BeforeValidator(json.loads),
    ] = field(default_factory=Scheduling)
    """The defaults for the pods of loads, and for a comparison's clients, guard and dashboard."""
    world: str = "kubernetes"
    """A label for verdicts, set at installation; it does not affect behaviour."""
    data_dir: Path = Path("/data")
    pages_url: _BaseUrl = ""
    """The URL at which browsers reach `http_port`, without a trailing slash; empty if there is none."""
    locust_url: _BaseUrl = ""
    """The URL at which browsers reach `locust_port`, in the same form as `pages_url`."""
    http_port: _Port = 8080
    locust_port: _Port = 8089
    keep_runs: Annotated[int, Field(ge=1, le=10_000, description="a whole number from 1 to 10000")] = 100
    """The maximum number of finished runs that are kept."""
    keep_bytes: Annotated[
        int,
        Field(ge=2**20, lt=2**63, description="a size of at least 1Mi, such as 2Gi or 500M"),
        BeforeValidator(lambda text: float(parse_quantity(text)) // 1),
    ] = 2 * 1024**3
    """The limit on the total size of finished runs."""
    keep_age_s: Annotated[
        float,
        Field(alias="FAULTLAB_KEEP_AGE", ge=60, description="a time of at least 1m, such as 30d or 720h"),
        BeforeValidator(lambda text: durationpy.from_str(text).total_seconds()),
    ] = 30 * 86_400.0
    """How long after its end a run is kept."""
    scenarios_dir: Annotated[Path | None, Field(alias="FAULTLAB_SCENARIOS")] = None
    """The directory of manifests that the web UI offers to run; None if it offers none."""
    single_user: Annotated[bool, Field(description="true or false")] = False
    """Whether every user of the API server is its administrator.

    Faults may then name any namespace, and a run may keep the logs of any of its pods.
    """
    node_faults: Annotated[bool, Field(description="true or false")] = False
    """Whether faults may hit whole nodes."""

    @property
    def identity(self) -> str:
        """This process's name in the leader lock. A restarted container keeps it, and so need not wait."""
        return f"{self.pod_name}_{self.pod_uid}"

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
        """Reads the settings. An empty variable counts as not set. Raises BadSetting."""
        variables = {name: text for name, text in environ.items() if text}
        if "POD_NAMESPACE" not in variables and _SERVICE_ACCOUNT_NAMESPACE.exists():
            variables["POD_NAMESPACE"] = _SERVICE_ACCOUNT_NAMESPACE.read_text().strip()
        adapter = TypeAdapter(cls)
        try:
            return adapter.validate_python(variables)
        except ValidationError as error:
            name = str(error.errors()[0]["loc"][0])
            expected = adapter.json_schema()["properties"][name].get("description", "other text")
            raise BadSetting(f"{name} is {variables[name]!r}: write {expected}") from error
