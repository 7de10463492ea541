"""The facts of events that several systems emit, and of those about a run's faults and its load."""

from typing import Any, Literal

from faultlab.contract.facts import Facts


class Campaign(Facts, frozen=True):
    """A member stands for election."""

    EVENTS = ("ElectionStarted",)
    kind: str
    """`preVote`, `vote`, or `transfer` if the leader asked the member to take over."""


class ShardElection(Facts, frozen=True):
    """A member now leads a shard, in a system that has a leader for each shard."""

    EVENTS = ("LeaderElected", "ShardTakenOver")
    shard: str


class ReplicaState(Facts, frozen=True):
    """What a replica without a log holds, so that a replay can draw it; see `LogEnds` of the page."""

    EVENTS = ("ReplicaState",)
    keys: int | None = None
    behind: int | None = None
    hints: int | None = None
    picture: dict[str, Any] | None = None


class StatusSample(Facts, frozen=True):
    """A member's `MemberStatus.sample`, which a run records for its figures."""

    EVENTS = ("StatusSampled",)
    counters: dict[str, float]


class ChosenValue(Facts, frozen=True):
    """A member has learned which value its group chose."""

    EVENTS = ("ValueChosen",)
    value: str


class FaultEffect(Facts, frozen=True):
    """What a fault does. All fields are empty if only the event's message can describe it."""

    EVENTS = ("Injected", "Healed")
    cut_off: tuple[str, ...] = ()
    """The smaller side of a partition that has exactly two sides."""
    others: tuple[str, ...] = ()
    """The larger side."""
    killed: tuple[str, ...] = ()
    may_restart: bool = False
    """Whether the killed members may run again before the fault ends."""


class LoadAdjustment(Facts, frozen=True):
    """The fields of a `LoadChange` that say how a busy machine affected the load."""

    EVENTS = ("LoadChanged",)
    what: str
    by: str
    old_rate: float | None = None
    new_rate: float | None = None
    lasted_ns: int = 0


type NodeLoss = Literal["silent", "notReady"]
"""Why a machine counts as lost: none of the lab's members on it answers, or Kubernetes says NotReady."""


class Machine(Facts, frozen=True):
    """A node of the cluster, and the members of one system on it. A member is where its latest event says."""

    EVENTS = ("NodeSeen", "NodeLost", "NodeBack")
    node: str
    zone: str | None = None
    members: tuple[str, ...] = ()
    absent: tuple[str, ...] = ()
    """The members that do not answer."""
    loss: NodeLoss | None = None
