"""The configuration, admin requests, status and events of a ShardedStore node.

The configuration is one JSON file, the same for all nodes. What may change while the store runs (its nodes,
their capacities, what the mitigator may do) is in `StoreSettings`: the file has what the store begins with,
and `POST /settings` at the node that leads the directory takes what shall be from now on. Send it again until
`reached`.

Shards are called `shard 1`, `shard 2` and so on; `ShardStatus.id` is the number. Besides the standard
leadership events (for the directory), nodes emit the following. `index` is the number of the move, or the
version of the map, where there is one.

- `ShardLed`: this node leads the group in `detail`, `group N`, from now on.
- `Took`, `Gave`: emitted by a group's leader when it gains or loses a range; `detail` is a `Handover` as
  JSON. No key is ever owned twice.
- `MoveBlocked`, `ReplacementBlocked`: why a move, or this node's return with a new disk, has to wait.

The directory's leader emits the others:

- `MapChanged`: a new version of the map, and why.
- `MoveBegun`, `MoveDone`, `MoveCancelled`: places pass from one group of nodes to another.
- `NodeReplaced`: the node in `detail` was admitted with a new disk.
- `HotSpotFound`, `HotSpotGone`: where, of which kind, and how hot.
- `CureApplied`, `CureEnded`, `CureRefused`: what the mitigator does about it, or would do, and why.
- `LoadSeen`: once a second; `detail` is a `LoadPicture` as JSON: one column of the heat map.
"""

from typing import Literal, TypeAlias

import msgspec

from .member import MemberStatus, PeerAddress

PartitioningType: TypeAlias = Literal["range", "hash", "consistentHash", "directory"]
HashFunction: TypeAlias = Literal["crc16", "crc32", "blake2b"]
Cure: TypeAlias = Literal["move", "split", "subShard", "cache", "readReplicas", "scatter"]
MitigatorMode: TypeAlias = Literal["off", "observe", "act"]
HotSpotKind: TypeAlias = Literal["node", "range", "key", "frontier"]
"""The hot spot: a whole node, a key range, one key, or the end of the key space where new keys land."""


class Partitioning(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """How keys are divided. It cannot change once the store has data."""

    type: PartitioningType = "hash"
    split_points: tuple[str, ...] = ()
    """For `range`: the shard boundaries. Missing ones are guessed from the alphabet."""
    virtual_nodes: int = 64
    """For `consistentHash`: points on the ring for each shard."""
    hash_function: HashFunction = "crc16"
    """Applies to all but `range`."""


class Mitigation(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """The settings for hot-spot mitigation."""

    mode: MitigatorMode = "off"
    """`observe` only reports what the mitigator would do."""
    allow: tuple[Cure, ...] = ("move", "split", "cache", "readReplicas")
    hot_at: float = 1.25
    """A node is hot at this multiple of the mean load."""
    cool_at: float = 1.1
    """A hot node counts as cured below this multiple."""
    moves_per_minute: int = 20
    """The rate limit for moves and splits."""
    stale_reads_ms: int = 500
    """How old an answer of `cache` may be."""
    linearizable_keys: tuple[str, ...] = ()
    """Key prefixes that `cache` never touches."""
    sub_shardable_keys: tuple[str, ...] = ()
    """Key prefixes of counters whose INCR may return a partial sum; `subShard` touches no other keys."""


class NodeSettings(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """One desired node of the store."""

    address: PeerAddress
    capacity: float | None = None
    """Operations per second; None is unlimited."""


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
    logical_clocks: bool | msgspec.UnsetType = msgspec.UNSET
    """Whether messages and events carry logical clocks. Omitted when unset, for older images."""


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
    refused_per_second: float = 0.0
    """Operations refused for lack of capacity."""
    capacity: float | None = None
    leaving: bool = False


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
    cure: Cure | None
    """None if no allowed cure applies."""
    what: str
    """In one sentence, with the reason."""
    acted: bool = True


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
    decisions: tuple[DecisionStatus, ...] = ()
    """The latest 20, the newest last."""
    not_ready_reason: str | None = None
    """Why this node is not ready; None when it is."""
    rejoining: bool = False
    """It has lost its disk and is not a full member again yet."""
    applied: dict[str, int] = msgspec.field(default_factory=dict)
    """The applied index of each Raft group on this node, by the group's number."""

    def positions(self) -> dict[str, int]:
        return {f"the log of group {group}": index for group, index in self.applied.items()}


class LoadPicture(msgspec.Struct, frozen=True, rename="camel"):
    """One second's load, in operations a second."""

    nodes: dict[str, float]
    shards: dict[str, float]
    led: dict[str, str]
    """By shard: the node that leads it."""


class Handover(msgspec.Struct, frozen=True, rename="camel"):
    """Ranges that a group has gained or given up."""

    move: int
    group: int
    shard: int
    places: tuple[tuple[str, str | None], ...]
    """The start and end of each range, in hex; an end of None is unbounded."""


class MoveOrder(msgspec.Struct, frozen=True, rename="camel", forbid_unknown_fields=True):
    """`POST /moves` at the directory's leader: one manual operation on shards."""

    do: Literal["move", "split", "merge", "cancel"]
    shard: int = 0
    to: tuple[str, ...] = ()
    """For `move`: the destination nodes, leader first. Current replicas fill any remaining places."""
    at: str | None = None
    """For `split`: a key; None: in the middle of the shard's load, or of what it owns."""
    into: int = 0
    """For `merge`: the shard that remains."""
    move: int = 0
    """Applies to `cancel`."""


class MoveReply(msgspec.Struct, frozen=True, rename="camel"):
    """The reply to `POST /moves`: 200 if accepted, 409 with `error`."""

    move: int | None = None
    error: str | None = None
    leader: str | None = None
