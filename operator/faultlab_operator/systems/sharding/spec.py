"""The spec of a ShardedStore; invalid settings are refused at admission, with advice."""

from typing import Annotated, ClassVar, Final, Literal, get_args

from pydantic import Field

from faultlab.contract.sharding import (
    CacheMode,
    HashFunction,
    Mitigation,
    MitigationKind,
    MitigatorMode,
    PartitioningType,
)
from faultlab_operator.resources.base import Model, Rule
from faultlab_operator.resources.containers import Image, Resources
from faultlab_operator.resources.duration import Duration
from faultlab_operator.resources.group import LogicalClocks
from faultlab_operator.resources.scheduling import Scheduling
from faultlab_operator.systems.raft.resource import Storage

MAX_NODES: Final = 32
MAX_SHARDS: Final = 64
DEFAULT_VIRTUAL_NODES: Final = 64
DEFAULT_HASH_FUNCTION: Final[HashFunction] = "crc16"

_MITIGATION_COUNT: Final = len(get_args(MitigationKind))
_PAIRS: Final = list(range(MAX_SHARDS - 2))
"""CEL's macros expose no index, so all adjacent pairs are written out."""

Key = Annotated[str, Field(min_length=1, max_length=256)]
Rate = Annotated[int, Field(ge=1, le=1_000_000)]


def _cel_is_unchanged(field: str, default: str) -> str:
    """Returns a CEL expression that is true if the field is unchanged, counting an omitted default."""
    now, before = (
        f"(has({variable}.{field}) ? {variable}.{field} : {default})" for variable in ("self", "oldSelf")
    )
    return f"{now} == {before}"


class Partitioning(Model):
    """How keys are divided among shards. It cannot be changed: it decides where keys are stored."""

    type: PartitioningType = Field(
        default="hash",
        description="range: a shard has neighbouring keys, so that few shards answer a range. hash: every "
        "shard has an equal share of the 16,384 slots, as neighbouring ones. consistentHash: a slot belongs "
        "to the next point on a ring, where each shard has virtualNodes points. directory: a table assigns "
        "each slot to a shard.",
    )
    split_points: list[Key] = Field(
        default_factory=list,
        max_length=MAX_SHARDS - 1,
        description="For range: the first key of each shard after the first, in ascending order. Missing "
        "points are guessed from the alphabet.",
    )
    virtual_nodes: int | None = Field(
        default=None,
        le=256,
        description="For consistentHash: points on the ring for each shard; 64 by default. More points "
        "give more even shards.",
    )
    hash_function: HashFunction | None = Field(
        default=None,
        description="Except for range: maps a key to its slot; crc16, as in Redis Cluster, when left out.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "self.type == oldSelf.type && "
            f"{_cel_is_unchanged('hashFunction', repr(DEFAULT_HASH_FUNCTION))} && "
            f"{_cel_is_unchanged('virtualNodes', str(DEFAULT_VIRTUAL_NODES))} && self.splitPoints == "
            "oldSelf.splitPoints",
            "partitioning cannot be changed, hashFunction included: it determines where keys are stored. "
            "Delete this ShardedStore and create it again, or make another one and copy the keys",
        ),
        Rule(
            f"{_PAIRS}.all(i, i + 1 >= size(self.splitPoints) || self.splitPoints[i] < "
            "self.splitPoints[i + 1])",
            "splitPoints overlap: each begins a shard that ends at the next one, so write them in ascending "
            "order and each once, such as [g, n, t]",
        ),
        Rule(
            "self.type == 'range' || size(self.splitPoints) == 0",
            "splitPoints belong to type: range: leave them out, or write type: range",
        ),
        Rule(
            "!has(self.virtualNodes) || self.virtualNodes >= 1",
            "virtualNodes must be at least 1, or no shard is on the ring: write for example virtualNodes: 64",
        ),
        Rule(
            "!has(self.virtualNodes) || self.type == 'consistentHash'",
            "virtualNodes belong to type: consistentHash: leave them out, or write type: consistentHash",
        ),
        Rule(
            "!has(self.hashFunction) || self.type != 'range'",
            "type: range hashes no keys: leave hashFunction out, or write another type",
        ),
    )


class Capacity(Model):
    """How much nodes serve, so that hot spots show on any machine; the excess is refused with -BUSY."""

    operations_per_second: Rate | None = Field(default=None, description="Per node; unlimited when left out.")
    slow_nodes: dict[str, Rate] = Field(
        default_factory=dict,
        max_length=8,
        description="Operations per second of nodes that are slower than the others, as in {demo-2: 100}.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "self.slowNodes.all(node, node.matches('^[a-z0-9]([-a-z0-9]*[a-z0-9])?-[0-9]{1,2}$'))",
            "slowNodes is keyed by node name, which is the store's name, '-' and a number from 0 on: write "
            "for example slowNodes: {demo-2: 100}",
        ),
        Rule(
            "!has(self.operationsPerSecond) || "
            "self.slowNodes.all(node, self.slowNodes[node] < self.operationsPerSecond)",
            "a node in slowNodes is no slower than the others: write less than operationsPerSecond, or leave "
            "it out",
        ),
    )


class Mitigator(Model):
    """Hot spot mitigation. To avoid flapping, a moved shard stays for 15 s, and a mitigation that did not
    help is not repeated for at least a minute. Unneeded mitigations are removed after a minute, but a
    decision is rarely reversed within five. A cached key, a split counter or an extra read replica is
    withdrawn within seconds once these settings forbid it. Moves, splits and scattered keys stay."""

    mode: MitigatorMode = Field(
        default="off",
        description='"off" (in quotes; the default): no detection. observe: reports what it would '
        "do. act: applies the mitigations; the other two modes withdraw them.",
    )
    allow: list[MitigationKind] = Field(
        default_factory=lambda: list(Mitigation().allow),
        min_length=1,
        max_length=_MITIGATION_COUNT,
        description="move: a shard, or its leadership, goes to a cooler node. split: a hot range becomes "
        "two shards. subShard: a hot counter is counted in several places. cache: nodes answer "
        "reads of a hot key by themselves. readReplicas: followers answer reads of a hot "
        "shard. scatter: new keys at the end of a range are spread by a hash prefix.",
    )
    hot_at: float = Field(
        default=1.25, ge=1.05, le=100, description="A node is hot at or above this multiple of the mean load."
    )
    cool_at: float = Field(default=1.1, ge=1, le=100, description="Below this it is no longer hot.")
    moves_per_minute: int = Field(default=20, ge=0, le=600, description="The limit on moves and splits.")
    cache_mode: CacheMode = Field(
        default="lease",
        description="lease: a cached key stays linearizable, because a write waits until no node may answer "
        "with the old value. ttl: writes do not wait, and an answer may be staleReads old, but a "
        "connection reads its own writes.",
    )
    stale_reads: Duration = Field(
        default=Duration("500ms"),
        description="With cacheMode ttl, the maximum age of a cached answer. With lease, the longest lease, "
        "which never exceeds 1 s. With 0s, no key is cached.",
    )
    linearizable_keys: list[Key] = Field(
        default_factory=list,
        max_length=64,
        description="Prefixes of keys that are never cached, in either cacheMode.",
    )
    sub_shardable_keys: list[Key] = Field(
        default_factory=list,
        max_length=64,
        description="Key prefixes of counters whose INCR may return a partial count; subShard "
        "touches no others.",
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "self.coolAt < self.hotAt",
            "coolAt must be less than hotAt, or nodes flap between hot and cool: write for example hotAt: "
            "1.25 with coolAt: 1.1",
        ),
    )


class LogSnapshot(Model):
    """When a node puts what it holds into snapshots and drops the log before them."""

    log_size: str = Field(
        max_length=8, description="Log growth between two snapshots, from 1Mi to the default of 64Mi."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "self.logSize.matches('^([1-9]|[1-5][0-9]|6[0-4])Mi$')",
            "logSize must be a whole number of Mi from 1Mi to 64Mi: write for example logSize: 8Mi",
        ),
    )


class Testing(Model):
    """For testing the lab: disables a safety rule, to verify that the violation is detected."""

    break_rule: (
        Literal["finishBeforeClose", "serveAnything", "reopenUnasked", "partsWithoutNumbers", "ignoreRecall"]
        | None
    ) = Field(
        default=None,
        description="Disables one safety rule of moves or leases. finishBeforeClose: the new nodes take keys "
        "over while the old ones still serve them. serveAnything: nodes do not check key "
        "ownership. reopenUnasked: a source that gets no answer serves the keys again. "
        "partsWithoutNumbers: copied keys are accepted out of order. ignoreRecall: a node confirms "
        "that it has given up a lease, and keeps its cached copy.",
    )


class ShardedStoreSpec(Scheduling):
    """The desired state of a sharded store."""

    nodes: int = Field(
        default=4,
        ge=1,
        le=MAX_NODES,
        description="The number of nodes. Can be changed while the store is serving: a new node receives "
        "its share of shards, and a node is drained before it is removed. Three nodes "
        "store the map and cannot be removed (one, if the store starts with fewer): see status.directory.",
    )
    shards: int = Field(
        default=16,
        ge=1,
        le=MAX_SHARDS,
        description="The initial number of shards; splits and merges change it later.",
    )
    replicas: int = Field(
        default=3, ge=1, le=7, description="Nodes that hold each shard, as a Raft group: an odd number."
    )
    partitioning: Partitioning = Field(default_factory=Partitioning)
    capacity: Capacity = Field(default_factory=Capacity)
    mitigator: Mitigator = Field(default_factory=Mitigator)
    read_replicas: int = Field(
        default=0,
        ge=0,
        le=6,
        description="How many followers of every shard answer reads, whether it is hot or not. They "
        "first get a read index from the leader, so their answers are linearizable.",
    )
    logical_clocks: LogicalClocks = None
    image: Image | None = Field(
        default=None,
        description="The nodes' image; defaults to the operator's setting. A change is rolled out one node "
        "at a time.",
    )
    storage: Storage = Field(default_factory=Storage)
    snapshot: LogSnapshot | None = None
    resources: Resources = Field(default_factory=Resources)
    testing: Testing | None = Field(
        default=None, description="For testing the lab only; makes the system unsafe."
    )

    rules: ClassVar[tuple[Rule, ...]] = (
        Rule(
            "self.replicas % 2 == 1",
            "replicas must be odd: write 1, 3, 5 or 7 (an even number adds a copy but tolerates no further "
            "failure)",
        ),
        Rule(
            "self.replicas <= self.nodes",
            "a shard cannot have more replicas than there are nodes: write fewer replicas, or at least as "
            "many nodes",
        ),
        Rule(
            "self.readReplicas < self.replicas",
            "readReplicas are followers, and a shard has one fewer of them than replicas: write a smaller "
            "readReplicas, or more replicas",
        ),
        Rule(
            "size(self.partitioning.splitPoints) < self.shards",
            "there are more splitPoints than boundaries between shards: write at most one fewer than shards",
        ),
        Rule(
            "self.shards == oldSelf.shards && self.replicas == oldSelf.replicas",
            "shards and replicas are initial values and cannot be changed: delete this ShardedStore and "
            "create it again (the mitigator splits hot shards by itself)",
        ),
        Rule(
            "self.storage == oldSelf.storage",
            "storage cannot be changed: delete this ShardedStore and create it again with the new storage",
        ),
    )
