"""The operator's `GET /v1/faults/support`: which faults each node supports."""

from typing import Literal

import msgspec

State = Literal["supported", "unsupported", "unknown"]


class FaultSupport(msgspec.Struct, frozen=True, rename="camel"):
    """Whether a node supports one kind of fault, or one variant of it."""

    kind: str
    variant: str
    """A use of the kind that needs more of a node, such as `dns`; empty for all other uses."""
    state: State
    reason: str = ""
    remedy: str = ""
    """Empty if the reason includes it."""


class NodeSupport(msgspec.Struct, frozen=True, rename="camel"):
    node: str
    faults: tuple[FaultSupport, ...]
    agent_version: str = ""
    """The agent's version. It is empty, like `kernel`, if no agent responded."""
    kernel: str = ""
    error: str = ""
    """What went wrong with the request to an agent that seems to run."""


class ClusterSupport(msgspec.Struct, frozen=True, rename="camel"):
    nodes: tuple[NodeSupport, ...]
    error: str = ""
    """Why the cluster's nodes could not be listed. Then `nodes` has only those with a pod of the lab."""
    off: dict[str, str] = {}
    """Why the installation allows no fault of a kind, by kind. `nodes` leaves these kinds out."""
