"""The mitigator's inputs and outputs.

Each node measures the shards that it leads (meter.py) and sends a `NodeSample` to the directory's leader
twice a second. That one asks the mitigator, which evaluates the samples of all nodes and the map, and answers
with decisions; the directory carries them out (`act`), or only reports them (`observe`).
"""

from typing import NamedTuple, TypeAlias

import msgspec

from faultlab.contract.sharding import Cure, HotSpotKind

from ..placement.shard_map import KeyRule, ShardId


class KeySample(msgspec.Struct, frozen=True, array_like=True):
    """One of the keys that took most."""

    key: bytes
    reads: float
    """A second, as are all that follow."""
    writes: float


class ShardSample(msgspec.Struct, frozen=True, array_like=True):
    """The load that one node served for one shard over the last seconds."""

    shard: ShardId
    reads: float
    writes: float
    data_bytes: float
    """The bytes of keys and values that were written or read."""
    cpu: float
    """The share of a core that its operations took, by estimate."""
    keys: int
    """The number that it holds."""
    hot: tuple[KeySample, ...] = ()
    """The heaviest first."""
    balance: bytes | None = None
    """The place at which half of the load lies before and half behind; None where it is not known, or where
    one place alone has more than half."""
    ahead: float = 0.0
    """The share of writes that went beyond the end of one series of keys (frontier.py)."""
    frontier: bytes | None = None
    """The highest of these keys; None without any."""
    led: bool = True
    """False: this node only answers reads of it, or led it a moment ago."""


class NodeSample(msgspec.Struct, frozen=True, array_like=True):
    """One node over the last seconds."""

    node: str
    served: float
    refused: float
    """Operations refused for lack of capacity."""
    shards: tuple[ShardSample, ...]
    """The shards that the node leads, and others that it served requests for."""


class LeadElsewhere(NamedTuple):
    """Another of the shard's nodes takes over: costs a moment."""

    shard: ShardId
    to: str


class MoveShard(NamedTuple):
    """The shard goes to these nodes, the first of which is to lead: copies all that it holds."""

    shard: ShardId
    nodes: tuple[str, ...]


class SplitShard(NamedTuple):
    """Moves the places from `at` onwards into a new shard on these nodes."""

    shard: ShardId
    at: bytes
    nodes: tuple[str, ...]


class MergeShard(NamedTuple):
    """Merges a shard that was split back into another, once the hot spot is gone."""

    shard: ShardId
    into: ShardId


class SetReaders(NamedTuple):
    """The number of the shard's followers that serve reads."""

    shard: ShardId
    readers: int


class SetRule(NamedTuple):
    """A rule for keys, in place of the one for the same keys if there is any."""

    rule: KeyRule


class DropRule(NamedTuple):
    """The rule ends. One that has left something behind (`SubSharded`) is not dropped but changed."""

    rule: KeyRule


Action: TypeAlias = LeadElsewhere | MoveShard | SplitShard | MergeShard | SetReaders | SetRule | DropRule


class HotSpot(NamedTuple):
    """A detected hot spot and its cause."""

    kind: HotSpotKind
    where: str
    """For people: `demo-1`, `shard 3`, `key user:7`."""
    heat: float
    """The load of the busiest node relative to the mean; where nodes have capacities, in relation to
    these."""
    node: str
    """The one that is too hot."""
    shard: ShardId | None = None
    """For `range`, `key` and `frontier`: where the load lies."""
    key: bytes | None = None
    """The hot key; for `frontier`, the highest key."""


class Decision(NamedTuple):
    """One thing to do, or to leave, and why."""

    spot: HotSpot | None
    """None where it is over."""
    cure: Cure | None
    """None where nothing is allowed that would help."""
    action: Action | None
    what: str
    """One sentence for people: what is hot, what is done, and why this and nothing else."""
