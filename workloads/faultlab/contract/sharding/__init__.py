"""The configuration, admin requests, status and events of a ShardedStore node.

The configuration is one JSON file, the same for all nodes. What may change while the store runs (its nodes,
their capacities, what the mitigator may do) is in `StoreSettings`: the file has what the store begins with,
and `POST /settings` at the node that leads the directory sets the new desired settings. Send it again until
`reached`.

Shards are called `shard 1`, `shard 2` and so on; `ShardStatus.id` is the number. Besides the standard
leadership events (for the directory), nodes emit the following. `index` is the number of the move, or the
version of the map, where there is one. Their facts are in `faultlab.contract.facts.sharding`.

- `ShardLed`: this node leads a shard's group from now on.
- `Took`, `Gave`: emitted by a group's leader when it gains or loses a range. No key is ever owned twice.
- `MoveBlocked`, `ReplacementBlocked`: why a move, or this node's return with a new disk, has to wait.

The directory's leader emits the others:

- `MapChanged`: a new version of the map, and why.
- `MoveBegun`, `MoveDone`, `MoveCancelled`: key ranges pass from one group of nodes to another.
- `NodeReplaced`: a node was admitted with a new disk.
- `HotSpotFound`, `HotSpotGone`: where, of which kind, and how hot.
- `CureApplied`, `CureEnded`, `CureRefused`: what the mitigator does about it, or would do, and why.
- `LoadSeen`: once a second, one column of the heat map.
"""

from faultlab.contract.facts.sharding import Handover, LoadSample
from faultlab.contract.sharding.config import (
    CacheMode,
    HashFunction,
    HotSpotKind,
    Location,
    Mitigation,
    MitigationKind,
    MitigatorMode,
    MoveOrder,
    MoveReply,
    NodeSettings,
    Partitioning,
    PartitioningType,
    SettingsReply,
    ShardsConfig,
    StoreSettings,
)
from faultlab.contract.sharding.status import (
    DecisionStatus,
    KeyLoad,
    MoveStatus,
    NodeStatus,
    RuleStatus,
    ShardsStatus,
    ShardStatus,
)

__all__ = [
    "CacheMode",
    "DecisionStatus",
    "Handover",
    "HashFunction",
    "HotSpotKind",
    "KeyLoad",
    "LoadSample",
    "Location",
    "Mitigation",
    "MitigationKind",
    "MitigatorMode",
    "MoveOrder",
    "MoveReply",
    "MoveStatus",
    "NodeSettings",
    "NodeStatus",
    "Partitioning",
    "PartitioningType",
    "RuleStatus",
    "SettingsReply",
    "ShardStatus",
    "ShardsConfig",
    "ShardsStatus",
    "StoreSettings",
]
