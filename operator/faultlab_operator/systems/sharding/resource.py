"""ShardedStore: a store whose keys are spread over shards, and these over nodes."""

from typing import Annotated, ClassVar, Final

from pydantic import Field

from faultlab_operator.resources.base import (
    NO_LOAD_SUFFIX_RULE,
    Column,
    Model,
    Resource,
    Rule,
    StatusName,
    Text,
    Time,
    build_system_name_rules,
)
from faultlab_operator.resources.system import SYSTEM_COLUMNS, SystemStatus
from faultlab_operator.systems.sharding.spec import MAX_NODES, ShardedStoreSpec

MAX_LISTED: Final = 128
"""The most shards, moves or rules in a status, which is more than a store can have."""
MAX_HOT_KEYS: Final = 10
MAX_DECISIONS: Final = 20
MAX_KEY_LENGTH: Final = 128
"""The maximum length of a key in the status."""


class NodeStatus(Model):
    """One node. Loads are rounded to two digits: a status is no time series."""

    name: StatusName = Field(description="The node's pod.")
    reachable: bool = Field(description="Whether the operator reached its admin port at the last poll.")
    ready: bool = Field(default=False, description="Whether it reports that it can serve clients.")
    leads: int | None = Field(default=None, ge=0, description="Shards that it leads.")
    holds: int | None = Field(default=None, ge=0, description="Shards of which it has a copy.")
    operations_per_second: float | None = Field(default=None, ge=0, description="Its load.")
    refused_per_second: float | None = Field(
        default=None, ge=0, description="Operations refused for lack of capacity."
    )
    capacity: float | None = Field(
        default=None, ge=0, description="Operations per second; unlimited if absent."
    )
    leaving: bool | None = Field(default=None, description="It is being drained.")


class ShardStatus(Model):
    """One shard."""

    id: int = Field(ge=0, description="The shard's number.")
    leader: str | None = Field(default=None, max_length=63, description="The node that leads it.")
    nodes: list[StatusName] = Field(
        default_factory=list, max_length=MAX_NODES, description="The nodes that have a copy."
    )
    places: Text = Field(default="", description="The range of keys or slots.")
    operations_per_second: float = Field(default=0, ge=0, description="Its load.")


class MoveStatus(Model):
    """Keys on their way from one group of nodes to another."""

    id: int = Field(ge=0, description="The move's number.")
    kind: str = Field(max_length=16, description="move, split or merge.")
    source: int = Field(ge=0, description="The source shard.")
    target: int = Field(ge=0, description="The target shard.")
    nodes: list[StatusName] = Field(
        default_factory=list, max_length=MAX_NODES, description="The nodes of the target shard."
    )
    reason: Text = Field(default="", description="Why the keys move.")


class HotKey(Model):
    """One of the most requested keys."""

    key: Annotated[str, Field(max_length=MAX_KEY_LENGTH)] = Field(description="The key's name.")
    share: float = Field(ge=0, description="Its share of all operations of the store.")


class Decision(Model):
    """A decision of the mitigator, applied or only observed."""

    at: Time = Field(description="When it was made.")
    cure: str | None = Field(
        default=None, max_length=32, description="None if no permitted action would help."
    )
    what: Text = Field(description="The decision and its reason, in one sentence.")
    acted: bool = Field(description="Whether it was applied.")


class RuleInForce(Model):
    """A cached key, a split counter, a shard with extra read replicas, or scattered keys."""

    cure: str = Field(max_length=32, description="cache, subShard, readReplicas or scatter.")
    key: str | None = Field(
        default=None, max_length=MAX_KEY_LENGTH, description="The key; for scatter, the prefix of the keys."
    )
    shard: int | None = Field(default=None, ge=0, description="The shard, for readReplicas.")
    what: Text = Field(description="What the rule does, in one sentence.")
    undone: Text = Field(description="When it is undone.")
    not_before: Time | None = Field(
        default=None,
        description="Until then it stays even if it is unnecessary, unless a setting forbids it.",
    )
    forbidden_by: list[Annotated[str, Field(max_length=32)]] | None = Field(
        default=None, max_length=8, description="The fields of spec.mitigator that forbid it now."
    )


class ShardedStoreStatus(SystemStatus):
    """The observed state of the store. Most of it is reported by the directory's leader."""

    replicas: int | None = Field(default=None, ge=0, description="The desired number of node pods.")
    selector: str | None = Field(default=None, max_length=512, description="Label selector of the nodes.")
    ready_nodes: str | None = Field(
        default=None, max_length=16, description="As `kubectl get` shows it: 4/4."
    )
    directory: list[StatusName] = Field(
        default_factory=list,
        max_length=3,
        description="The nodes that store the shard map. They are chosen once all pods are scheduled, in "
        "different zones or on different machines if possible, and cannot be changed or removed.",
    )
    min_nodes: int | None = Field(
        default=None,
        ge=1,
        description="The fewest nodes that include the directory; if absent, the directory's size.",
    )
    leader: str | None = Field(default=None, max_length=63, description="The directory's leader.")
    term: int | None = Field(default=None, ge=0, description="The directory's.")
    map_version: int | None = Field(default=None, ge=0, description="The version of the shard map.")
    max_to_mean: float | None = Field(
        default=None, ge=0, description="The busiest node's load divided by the mean."
    )
    shard_count: int | None = Field(default=None, ge=0, description="The number of shards.")
    move_count: int | None = Field(default=None, ge=0, description="Moves, splits and merges under way.")
    nodes: list[NodeStatus] = Field(
        default_factory=list, max_length=2 * MAX_NODES, description="The nodes and their loads."
    )
    shards: list[ShardStatus] = Field(
        default_factory=list, max_length=MAX_LISTED, description="The shards and their loads."
    )
    moves: list[MoveStatus] = Field(
        default_factory=list, max_length=MAX_LISTED, description="Moves, splits and merges under way."
    )
    hot_keys: list[HotKey] = Field(
        default_factory=list, max_length=MAX_HOT_KEYS, description="The most requested keys."
    )
    decisions: list[Decision] = Field(
        default_factory=list,
        max_length=MAX_DECISIONS,
        description="The most recent decisions, oldest first.",
    )
    rules_in_force: list[RuleInForce] = Field(
        default_factory=list, max_length=MAX_LISTED, description="The mitigations that are in force."
    )


class ShardedStore(Resource):
    """A key-value store in shards, with a mitigator of hot spots, that Redis clients can talk to."""

    kind_name: ClassVar[str] = "ShardedStore"
    plural: ClassVar[str] = "shardedstores"
    short_names: ClassVar[tuple[str, ...]] = ("shards",)
    columns: ClassVar[tuple[Column, ...]] = (
        Column("Ready", '.status.conditions[?(@.type=="Ready")].status', description="All nodes serve."),
        Column("Nodes", ".status.readyNodes", description="Ready nodes out of the desired number."),
        Column("Shards", ".status.shardCount", "integer"),
        Column("Moves", ".status.moveCount", "integer", "Moves, splits and merges under way."),
        Column("Max/Mean", ".status.maxToMean", "number", "The busiest node's load divided by the mean."),
        Column(
            "Overloaded",
            '.status.conditions[?(@.type=="Overloaded")].status',
            description="A node refuses operations for lack of capacity.",
        ),
        Column("Mitigator", ".spec.mitigator.mode", description="The hot spot mitigation mode."),
        Column("Partitioning", ".spec.partitioning.type", wide=True),
        Column("Directory", ".status.leader", description="The directory's leader.", wide=True),
        Column("Map", ".status.mapVersion", "integer", "The map's version.", wide=True),
        *SYSTEM_COLUMNS,
    )
    scale: ClassVar[dict[str, str] | None] = {
        "specReplicasPath": ".spec.nodes",
        "statusReplicasPath": ".status.replicas",
        "labelSelectorPath": ".status.selector",
    }
    root_rules: ClassVar[tuple[Rule, ...]] = (
        *build_system_name_rules(52, "node"),
        NO_LOAD_SUFFIX_RULE,
        Rule(
            "!has(self.spec) || !has(self.spec.capacity) || !has(self.spec.capacity.slowNodes) || "
            "self.spec.capacity.slowNodes.all(node, node.startsWith(self.metadata.name + '-'))",
            "capacity.slowNodes names a node of another store: nodes are called metadata.name, '-' and a "
            "number from 0 on",
        ),
        Rule(
            "!has(self.status) || !has(self.status.directory) || !has(self.spec) || !has(self.spec.nodes) || "
            "self.spec.nodes >= "
            "(has(self.status.minNodes) ? self.status.minNodes : size(self.status.directory))",
            "the nodes in status.directory keep the store's map and cannot be removed: write more nodes than "
            "the highest number in their names",
        ),
        Rule(
            "!has(oldSelf.status) || !has(oldSelf.status.directory) || "
            "size(oldSelf.status.directory) == 0 || has(self.status) && has(self.status.directory) && "
            "self.status.directory == oldSelf.status.directory",
            "status.directory cannot be changed, or other nodes would begin a second map: leave it as it is",
        ),
    )

    spec: ShardedStoreSpec = Field(default_factory=ShardedStoreSpec)
    status: ShardedStoreStatus = Field(default_factory=ShardedStoreStatus)
