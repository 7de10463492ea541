"""What a ShardedStore node serves at `GET /status`."""

from typing import Any, Literal

import msgspec

from faultlab.contract.member import MemberStatus
from faultlab.contract.sharding.config import MitigationKind


class KeyLoad(msgspec.Struct, frozen=True, rename="camel"):
    """One hot key."""

    key: str
    share: float
    """A share of all operations of the store."""


class ShardStatus(msgspec.Struct, frozen=True, rename="camel"):
    """One shard, as the directory's leader knows it."""

    id: int
    nodes: tuple[str, ...]
    leader: str | None = None
    places: str = ""
    """The shard's key or slot ranges, for display."""
    operations_per_second: float = 0.0
    keys: int = 0
    bytes_per_second: float = 0.0
    """The bytes of keys and values that are written or read."""
    cpu: float = 0.0
    """The share of a core that its operations take, by estimate."""


class NodeStatus(msgspec.Struct, frozen=True, rename="camel"):
    """One node."""

    name: str
    leads: int = 0
    """The number of shards that it leads."""
    holds: int = 0
    operations_per_second: float = 0.0
    """The operations that it served in the second before its latest report."""
    refused_per_second: float = 0.0
    """Operations refused for lack of capacity."""
    capacity: float | None = None
    leaving: bool = False
    silent: bool = False
    """Whether no recent load report has arrived from it, so that its rates are unknown."""


class MoveStatus(msgspec.Struct, frozen=True, rename="camel"):
    """A move in progress."""

    id: int
    kind: Literal["move", "split", "merge"]
    source: int
    target: int
    nodes: tuple[str, ...]
    reason: str
    copied: int = 0
    """The number of keys copied so far."""


class DecisionStatus(msgspec.Struct, frozen=True, rename="camel"):
    """A decision that the mitigator carried out, or would have."""

    at: str
    """RFC 3339, UTC."""
    cure: MitigationKind | None
    """The mitigation; None if no allowed mitigation applies."""
    what: str
    """The decision in one sentence, with the reason."""
    acted: bool = True


class RuleStatus(msgspec.Struct, frozen=True, rename="camel"):
    """A mitigation that is in force."""

    cure: MitigationKind
    what: str
    """What the rule does, in one sentence."""
    undone: str
    """When the rule is undone, in words."""
    key: str | None = None
    """The key; for `scatter`, the prefix of the keys."""
    shard: int | None = None
    """The shard, for `readReplicas`."""
    not_before: str | None = None
    """The time until which the rule stays even if it is unnecessary; RFC 3339, UTC."""
    forbidden_by: tuple[str, ...] = ()
    """The names of the settings that forbid it now."""


class ShardsStatus(MemberStatus, frozen=True, rename="camel", kw_only=True):
    """`GET /status` of a node. Role, term and leader are the directory's; only its leader reports the
    rest."""

    cluster: str
    map_version: int = 0
    max_to_mean: float | None = None
    """The load of the busiest node relative to the mean."""
    shards: tuple[ShardStatus, ...] = ()
    nodes: tuple[NodeStatus, ...] = ()
    moves: tuple[MoveStatus, ...] = ()
    hot_keys: tuple[KeyLoad, ...] = ()
    mitigator: str | None = None
    """The mode in which the mitigator runs."""
    decisions: tuple[DecisionStatus, ...] = ()
    """The latest 20, the newest last."""
    rules: tuple[RuleStatus, ...] = ()
    not_ready_reason: str | None = None
    """Why this node is not ready; None when it is."""
    rejoining: bool = False
    """Whether the node has lost its disk and is not a full member again yet."""
    accepts_locations: bool = False
    """Whether `POST /settings` may have the nodes' locations; False from a node of an older image."""
    applied: dict[str, int] = msgspec.field(default_factory=dict)
    """The applied index of each Raft group on this node, by the group's number."""
    shows: dict[str, Any] = msgspec.field(default_factory=dict)
    """Data for the page. With consistent hashing, `picture.ring` has the ranges that nodes lead, in hex."""

    def positions(self) -> dict[str, int]:
        """Returns the index that the node has applied in each group's log, by a description of that log."""
        return {f"the log of group {group}": index for group, index in self.applied.items()}
