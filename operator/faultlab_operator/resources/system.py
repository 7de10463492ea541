"""What the statuses of all systems share: where the members run, and whether the system serves."""

from collections.abc import Sequence
from typing import Final

from pydantic import Field

from faultlab_operator.resources.base import AGE, Column, Model, Status, StatusName

AVAILABLE: Final = "Available"
"""The condition that says whether a system serves, with all its members or without some."""
SURVIVES_NODE_LOSS: Final = "SurvivesNodeLoss"
"""The condition that says whether a system would still serve after the loss of any one node."""
MAX_PLACEMENT_LENGTH: Final = 2048

SYSTEM_COLUMNS: Final = (
    Column(
        AVAILABLE,
        f'.status.conditions[?(@.type=="{AVAILABLE}")].status',
        description="Whether it serves, even if some members do not.",
    ),
    AGE,
    Column(
        SURVIVES_NODE_LOSS,
        f'.status.conditions[?(@.type=="{SURVIVES_NODE_LOSS}")].status',
        description="Whether it would still serve after the loss of any one node.",
        wide=True,
    ),
    Column("Placement", ".status.placement", description="The members on each node.", wide=True),
)
"""The last printer columns of every system."""


class LocatedMember(Model):
    """A member and where it runs. While its pod is gone or unscheduled, that is where it ran last."""

    name: StatusName = Field(description="The member's pod.")
    node: str | None = Field(default=None, max_length=253, description="The Kubernetes node of its pod.")
    zone: str | None = Field(default=None, max_length=63, description="That node's zone, if it has one.")
    node_ready: bool | None = Field(default=None, description="Whether that node is Ready.")


class SystemStatus(Status):
    """The status fields common to all systems."""

    members: Sequence[LocatedMember] = Field(
        default_factory=list, max_length=128, description="Where each member runs."
    )
    placement: str | None = Field(
        default=None,
        max_length=MAX_PLACEMENT_LENGTH,
        description="The members on each node, as `kubectl get -o wide` shows them.",
    )
    has_been_ready: bool | None = Field(default=None, description="True once the system has been Ready.")
