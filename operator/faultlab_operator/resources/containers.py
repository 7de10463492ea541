"""Container settings shared by the specs of several resources."""

from typing import Annotated

from pydantic import Field

from faultlab_operator.resources.base import Model, pattern_field
from faultlab_operator.resources.quantity import Quantity

_PATH_COMPONENT = "[a-z0-9]+([._-]+[a-z0-9]+)*"
_IMAGE = (
    rf"^([a-zA-Z0-9.-]+(:[0-9]+)?/)?{_PATH_COMPONENT}(/{_PATH_COMPONENT})*"
    r"(:[A-Za-z0-9_][A-Za-z0-9._-]{0,127})?(@sha256:[a-f0-9]{64})?$"
)

Image = Annotated[
    str,
    pattern_field(
        _IMAGE, "write an image as REPOSITORY:TAG or REPOSITORY@sha256:DIGEST: example.com/lab:1.0", 512
    ),
]
"""A container image's name; Kubernetes itself takes almost anything here and fails at the pull."""


SecretName = Annotated[
    str,
    pattern_field(
        r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$",
        "write the name of a Secret in this namespace, such as demo-users",
        253,
    ),
]


class ResourceList(Model):
    """Amounts of what a container uses."""

    cpu: Quantity | None = Field(default=None, description="CPU, such as 500m for half a core.")
    memory: Quantity | None = Field(default=None, description="Memory, such as 256Mi.")


class ResourceOverrides(Model):
    """Requests and limits of one container, as in a pod's spec. Either one that is left out keeps the lab's
    own, which depends on the container."""

    requests: ResourceList | None = Field(
        default=None, description="The resources reserved for the container."
    )
    limits: ResourceList | None = Field(default=None, description="The container's limits.")


class Resources(ResourceOverrides):
    """Requests and limits of one container, as in a pod's spec."""

    requests: ResourceList = Field(
        default_factory=lambda: ResourceList(cpu="50m", memory="64Mi"),
        description="The resources reserved for the container.",
    )
    limits: ResourceList = Field(
        default_factory=lambda: ResourceList(memory="256Mi"), description="The container's limits."
    )
