"""Finds mitigations that are no longer needed.

A mitigation is no longer needed if, for a minute, the nodes would have been cool without it or it has carried
hardly any load. Scattering is never reverted, because the tokens of the scattered keys depend on it.
"""

from collections.abc import Container, Iterator, Mapping
from typing import NamedTuple

from ..placement.shard_map import Cached, ShardId, SubSharded
from .contract import Action, DropRule, MergeShard, SetReaders
from .load_snapshot import MIN_Z_SCORE, LoadSnapshot
from .strategies.cache import estimate_cache_hits

MIN_IDLE_S = 60.0
"""How long a mitigation must have been unnecessary before it is reverted."""
NEGLIGIBLE_LOAD = 0.25
"""The load, relative to the mean, that may return even to a warm node, which can then shed other load."""


class Revert(NamedTuple):
    """An action that would undo a mitigation, with the expected change of each node's load."""

    action: Action
    shift: dict[str, float]
    reason: str
    """A clause about the load that makes the mitigation unnecessary."""


class Reverter:
    """Tracks how long each mitigation has been unnecessary."""

    def __init__(self) -> None:
        self._split_from: dict[ShardId, ShardId] = {}
        """Maps each shard that a split created to the shard that it came from."""
        self._idle_since_s: dict[Action, float] = {}

    def record_split(self, shard: ShardId, new_shard: ShardId) -> None:
        """Records that splitting `shard` created `new_shard`, so that the two can be merged later."""
        self._split_from[new_shard] = shard

    def find_reverts(
        self, now_s: float, snapshot: LoadSnapshot, cool_at: float, readers: int
    ) -> list[Revert]:
        """Returns the reverts of the mitigations that have been unnecessary for `MIN_IDLE_S`.

        `readers` is the number of followers of each shard that serve reads even without a mitigation.
        """
        shards = snapshot.map.shards
        self._split_from = {
            new_shard: shard
            for new_shard in self._split_from
            if new_shard in shards and (shard := self._find_origin(new_shard, shards)) is not None
        }
        idle = {
            revert.action: revert
            for revert in _propose_reverts(snapshot, readers, self._split_from)
            if not _is_needed(snapshot, revert.shift, cool_at)
        }
        self._idle_since_s = {action: self._idle_since_s.get(action, now_s) for action in idle}
        return [
            idle[action] for action, since_s in self._idle_since_s.items() if now_s - since_s >= MIN_IDLE_S
        ]

    def _find_origin(self, new_shard: ShardId, shards: Container[ShardId]) -> ShardId | None:
        """Returns the nearest ancestor of `new_shard` that still exists, or None."""
        shard = self._split_from.get(new_shard)
        while shard is not None and shard not in shards:
            shard = self._split_from.get(shard)
        return shard


def _is_needed(snapshot: LoadSnapshot, shift: Mapping[str, float], cool_at: float) -> bool:
    """Returns whether a node would be too hot if a revert shifted the load by `shift`.

    Keeping a mitigation requires less statistical certainty than detecting a new hot spot.
    """
    return any(
        load > NEGLIGIBLE_LOAD * snapshot.fair_load[node]
        and snapshot.is_hot(node, snapshot.expected[node] + load, cool_at, MIN_Z_SCORE / 2)
        for node, load in shift.items()
        if node in snapshot.fair_load
    )


def _propose_reverts(
    snapshot: LoadSnapshot, readers: int, split_from: Mapping[ShardId, ShardId]
) -> Iterator[Revert]:
    """Yields a revert for every cached key, sub-sharded counter, extra read replica and split in force."""
    for rule in snapshot.map.rules:
        if isinstance(rule, Cached):
            reads = snapshot.get_key_reads(rule.key)
            writes = snapshot.get_key_writes(rule.key)
            hits = estimate_cache_hits(reads, writes, len(snapshot.measured), snapshot.map.mitigation)
            shift = _shift_to_leader(snapshot, snapshot.find_shard(rule.key), hits)
            yield Revert(DropRule(rule), shift, f"it has {reads:.0f} reads and {writes:.0f} writes a second")
        elif isinstance(rule, SubSharded) and rule.written:
            writes = snapshot.get_key_writes(rule.key)
            shift = _shift_to_leader(snapshot, snapshot.find_shard(rule.key), writes)
            yield Revert(DropRule(rule), shift, f"it is written {writes:.0f} times a second")
    for shard, placement in snapshot.map.shards.items():
        if shard not in snapshot.busy_shards and placement.readers > readers:
            reads = snapshot.get_shard_reads(shard)
            shift = _shift_to_leader(snapshot, shard, reads * (1 - (1 + readers) / (1 + placement.readers)))
            yield Revert(SetReaders(shard, readers), shift, f"it is read {reads:.0f} times a second")
    for new_shard, shard in sorted(split_from.items(), reverse=True):  # The latest split is merged first.
        if {new_shard, shard} & snapshot.busy_shards or new_shard not in snapshot.shards:
            continue
        load = snapshot.get_leader_load(snapshot.shards[new_shard])
        receiver = snapshot.leaders.get(shard)
        giver = snapshot.leaders[new_shard]
        shift = {} if receiver is None or receiver == giver else {receiver: load, giver: -load}
        yield Revert(MergeShard(new_shard, shard), shift, f"it has {load:.0f} operations a second")


def _shift_to_leader(snapshot: LoadSnapshot, shard: ShardId, load: float) -> dict[str, float]:
    """Returns the change in load if evenly spread load goes back to the shard's leader."""
    leader = snapshot.leaders.get(shard)
    return (
        {}
        if leader is None
        else {node: -change for node, change in snapshot.shift_to_all(leader, load).items()}
    )
