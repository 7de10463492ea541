"""The configuration of a ShardedStore node, and the admin requests that change it."""

from typing import Final, Literal

import msgspec

from faultlab.contract.member import PeerAddress

DEFAULT_SNAPSHOT_LOG_BYTES: Final = 64 * 1024 * 1024

PartitioningType = Literal["range", "hash", "consistentHash", "directory"]
HashFunction = Literal["crc16", "crc32", "blake2b"]
MitigationKind = Literal["move", "split", "subShard", "cache", "readReplicas", "scatter"]
MitigatorMode = Literal["off", "observe", "act"]
CacheMode = Literal["lease", "ttl"]
HotSpotKind = Literal["node", "range", "key", "frontier"]
"""The hot spot: a whole node, a key range, one key, or the end of the key space where new keys land."""


class Partitioning(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """How keys are divided. It cannot change once the store has data."""

    type: PartitioningType = "hash"
    split_points: tuple[str, ...] = ()
    """The shard boundaries of `range`. Missing ones are guessed from the alphabet."""
    virtual_nodes: int = 64
    """The points on the ring for each shard, for `consistentHash`."""
    hash_function: HashFunction = "crc16"
    """Applies to all but `range`."""


class Mitigation(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """The settings for hot-spot mitigation."""

    mode: MitigatorMode = "off"
    """`observe` only reports what the mitigator would do."""
    allow: tuple[MitigationKind, ...] = ("move", "split", "cache", "readReplicas")
    hot_at: float = 1.25
    """A node is hot at this multiple of the mean load."""
    cool_at: float = 1.1
    """A hot node is no longer hot below this multiple."""
    moves_per_minute: int = 20
    """The rate limit for moves and splits."""
    stale_reads_ms: int = 500
    """The longest lease of a cached key; with `cache_mode` "ttl", how old an answer may be."""
    linearizable_keys: tuple[str, ...] = ()
    """Key prefixes that `cache` never touches."""
    sub_shardable_keys: tuple[str, ...] = ()
    """Key prefixes of counters whose INCR may return a partial sum; `subShard` touches no other keys."""
    cache_mode: CacheMode | msgspec.UnsetType = msgspec.UNSET
    """Unset means "lease". A stored map has to keep its bytes when it is encoded again."""


class Location(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """Where one of the store's nodes runs."""

    node: str
    """The machine, which is a node of Kubernetes."""
    zone: str | None = None


class NodeSettings(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """One desired node of the store."""

    address: PeerAddress
    capacity: float | None = None
    """Operations per second; None is unlimited."""
    location: Location | msgspec.UnsetType = msgspec.UNSET
    """Unset keeps the last known one. Older nodes refuse this field, so the configuration file never has it,
    and it is sent only to a leader that reports `accepts_locations`."""


class StoreSettings(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """The settings that may change while the store runs; also the body of `POST /settings`."""

    nodes: tuple[NodeSettings, ...]
    """The complete desired set of nodes. An omitted node is drained and then removed."""
    mitigator: Mitigation = Mitigation()
    read_replicas: int = 0
    """How many followers of every shard answer reads, whether it is hot or not."""


class SettingsReply(msgspec.Struct, frozen=True, rename="camel"):
    """The reply to `POST /settings`: 200 once they are reached, 202 until then, 409 from a non-leader."""

    reached: bool
    waiting_for: str | None = None
    """A description of the pending step."""
    leader: str | None = None
    """On 409, the node to ask."""


class ShardsConfig(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """The settings of one store, as `faultlab-node shards --config FILE` reads them."""

    cluster: str
    settings: StoreSettings
    """The initial settings; a joining node finds its first peers here."""
    directory: tuple[str, ...]
    """The names of the nodes that keep the map, an odd number; they can never leave."""
    partitioning: Partitioning = Partitioning()
    shards: int = 16
    replicas: int = 3
    """The number of copies of each shard."""
    election_timeout_ms: int = 1000
    heartbeat_interval_ms: int = 200
    data_dir: str = "/data"
    peer_key_file: str | None = None
    """The key that authenticates nodes to each other; None disables authentication."""
    client_auth_file: str | None = None
    break_rule: str | None = None
    """Tests of the lab only: a guard that is switched off."""
    seed: int | None = None
    logical_clocks: bool = False
    """Whether messages and events carry logical clocks."""
    snapshot_log_bytes: int = DEFAULT_SNAPSHOT_LOG_BYTES
    """The growth of a node's log between two snapshots."""


class MoveOrder(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """`POST /moves` at the directory's leader: one manual operation on shards."""

    do: Literal["move", "split", "merge", "cancel"]
    shard: int = 0
    to: tuple[str, ...] = ()
    """The destination nodes of a `move`, leader first. Current replicas make up any that are missing."""
    at: str | None = None
    """The key at which to `split`. None splits in the middle of the shard's load, or of what it owns."""
    into: int = 0
    """The shard that remains after a `merge`."""
    move: int = 0
    """The number of the move to `cancel`."""


class MoveReply(msgspec.Struct, frozen=True, rename="camel"):
    """The reply to `POST /moves`: 200 if accepted, 409 with `error`."""

    move: int | None = None
    error: str | None = None
    leader: str | None = None
