"""What the Kubernetes API showed of a run's pods: its Service's endpoints, and containers that ended.

Both are part of `run.json`. Times are wall times in nanoseconds.
"""

import msgspec


class EndpointsChange(msgspec.Struct, frozen=True, rename="camel", omit_defaults=True):
    """A Service's endpoints from `time_ns` until the next change."""

    time_ns: int
    ready: int | None
    """The number of ready pods. None while the endpoints could not be read."""
    draining: int = 0
    """Pods that are not ready, but may get connections.

    kube-proxy falls back on terminating pods that still serve, and a Service may publish its unready pods.
    """
    left: tuple[str, ...] = ()
    """The pods that were ready until now."""
    joined: tuple[str, ...] = ()
    """The pods that are ready from now on."""


class EndpointsRecord(msgspec.Struct, frozen=True, rename="camel"):
    """The endpoints of the load's Service. The last change is to unknown: the recording ended there."""

    service: str
    changes: tuple[EndpointsChange, ...] = ()
    error: str = ""
    """The error of the most recent reading that failed."""


class Restart(msgspec.Struct, frozen=True, rename="camel"):
    """A container that ended in a pod that stayed, so that the kubelet starts it again."""

    time_ns: int
    """When the container's end was first observed."""
    pod: str
    container: str
    exit_code: int | None = None
    reason: str = ""
    """The reason that Kubernetes gives, such as OOMKilled."""
    has_liveness_probe: bool = False
    """Whether the container has a liveness probe. Its status does not say whether that probe ended it."""


class RestartsRecord(msgspec.Struct, frozen=True, rename="camel"):
    """The restarts of the members' containers, without those that a fault killed."""

    since_ns: int
    """When the recording began."""
    restarts: tuple[Restart, ...] = ()
