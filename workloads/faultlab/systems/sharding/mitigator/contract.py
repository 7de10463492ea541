"""The mitigator's inputs (load samples) and outputs (decisions and their actions).

Each node measures the shards that it leads (meter.py), and sends a `NodeSample` to the directory's leader
twice a second. The leader passes the samples of all nodes and the shard map to the mitigator, which returns
decisions. The directory applies them in the mode "act", and only reports them in the mode "observe".

All loads are rates per second.
"""

from typing import NamedTuple

import msgspec

from faultlab.contract.facts.sharding import LoadInterval
from faultlab.contract.sharding import HotSpotKind, MitigationKind

from ..placement.shard_map import KeyRule, Scattered, ShardId


class KeySample(msgspec.Struct, frozen=True, array_like=True):
    """The load on one of a shard's busiest keys, in operations per second."""

    key: bytes
    reads: float
    writes: float


class ShardSample(msgspec.Struct, frozen=True, array_like=True):
    """The load that one node served for one shard over the last seconds, in rates per second."""

    shard: ShardId
    reads: float
    writes: float
    data_bytes: float
    """The bytes of keys and values that were written or read."""
    cpu: float
    """The share of a core that its operations took, by estimate."""
    keys: int
    """The number of keys in the shard."""
    hot: tuple[KeySample, ...] = ()
    """The shard's busiest keys, busiest first."""
    balance: bytes | None = None
    """The token that divides the shard's load in half.

    None if there are too few samples, or if a single token has more than half of the load.
    """
    ahead: float = 0.0
    """The share of writes whose key was higher than all earlier keys of its series (frontier.py)."""
    frontier: bytes | None = None
    """The highest key of the writes counted in `ahead`; None if there were none."""
    led: bool = True
    """Whether the node leads the shard.

    If not, it only serves reads of the shard, or led it until recently.
    """


class NodeSample(msgspec.Struct, frozen=True, array_like=True):
    """The load of one node over the last seconds, in operations per second."""

    node: str
    served: float
    refused: float
    """Operations refused for lack of capacity."""
    shards: tuple[ShardSample, ...]
    """The shards that the node leads, and others that it served requests for."""
    latest: LoadInterval | None = None
    """The load since its previous sample, for display. None from a node of an older image."""


class TransferLeadership(NamedTuple):
    """Makes another replica the leader of a shard. This is cheap, because no data is copied."""

    shard: ShardId
    to: str


class MoveShard(NamedTuple):
    """Moves a shard to `nodes`, the first of which becomes its leader.

    This copies all of the shard's data.
    """

    shard: ShardId
    nodes: tuple[str, ...]


class SplitShard(NamedTuple):
    """Moves the tokens from `at` onwards into a new shard on `nodes`."""

    shard: ShardId
    at: bytes
    nodes: tuple[str, ...]


class MergeShard(NamedTuple):
    """Merges a shard that was split back into another, once the hot spot is gone."""

    shard: ShardId
    into: ShardId


class SetReaders(NamedTuple):
    """Sets the number of a shard's followers that serve reads."""

    shard: ShardId
    readers: int


class SetRule(NamedTuple):
    """Adds a key rule to the shard map, replacing any existing rule for the same keys."""

    rule: KeyRule


class DropRule(NamedTuple):
    """Removes a key rule. A `SubSharded` rule stays in the map until its counter is folded."""

    rule: KeyRule


type Action = TransferLeadership | MoveShard | SplitShard | MergeShard | SetReaders | SetRule | DropRule


def get_rule_key(rule: KeyRule) -> bytes:
    """Returns the prefix of a `Scattered` rule, or the key of any other rule."""
    return rule.prefix if isinstance(rule, Scattered) else rule.key


class HotSpot(NamedTuple):
    """A detected hot spot and its cause."""

    kind: HotSpotKind
    label: str
    """The cause's name for users: `demo-1`, `shard 3` or `key user:7`."""
    heat: float
    """The hot node's load relative to the mean. If nodes have capacities, loads are weighted by them."""
    node: str
    """The name of the hot node."""
    shard: ShardId | None = None
    """The shard that carries the load; None for the kind `node`."""
    key: bytes | None = None
    """The hot key; for `frontier`, the highest key."""


class Decision(NamedTuple):
    """An action that the mitigator has chosen, or its finding that no action would help."""

    spot: HotSpot | None
    """The hot spot to relieve; None if the action reverts or corrects an earlier mitigation."""
    mitigation: MitigationKind | None
    """The kind of mitigation; None for a revert, and if nothing that is allowed would help."""
    action: Action | None
    """The change to the shard map; None if nothing that is allowed would help."""
    explanation: str
    """One sentence for users: what is hot, what is done about it, and why."""
