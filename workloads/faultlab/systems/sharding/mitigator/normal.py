"""Finds mitigations that are no longer needed.

A mitigation is no longer needed if, for a minute, the nodes would have been cool without it or it has carried
hardly any load. Scattering is never reverted, because the tokens of the scattered keys depend on it. A
reverted sub-sharded counter is written as one key again, but reads still add up its sub-shards.
"""

from collections.abc import Container, Iterator, Mapping
from typing import NamedTuple

from msgspec.structs import replace

from ..placement.shard_map import Cached, ShardId, SubSharded
from . import words
from .contract import Action, DropRule, MergeShard, SetReaders, SetRule
from .picture import CERTAIN, Picture

FOR_S = 60.0
"""How long a mitigation must have been unnecessary before it is reverted."""
HARDLY = 0.25
"""The load, relative to the mean, that may return even to a warm node, which can then shed other load."""


class Relief(NamedTuple):
    """An action that would undo a mitigation, with the expected change of each node's load."""

    action: Action
    shift: dict[str, float]
    what: str


class Normal:
    """Tracks how long each mitigation has been unnecessary."""

    def __init__(self) -> None:
        self._split_from: dict[ShardId, ShardId] = {}
        """Maps each shard that a split created to the shard that it came from."""
        self._idle_since_s: dict[Action, float] = {}

    def learn(self, shard: ShardId, new: ShardId) -> None:
        """Records that splitting `shard` created `new_shard`, so that the two can be merged later."""
        self._split_from[new] = shard

    def evaluate(self, now_s: float, picture: Picture, cool_at: float, readers: int) -> list[Relief]:
        """Returns the reverts of the mitigations that have been unnecessary for `MIN_IDLE_S`.

        `readers` is the number of followers of each shard that serve reads even without a mitigation.
        """
        shards = picture.map.shards
        self._split_from = {
            new_shard: shard
            for new_shard in self._split_from
            if new_shard in shards and (shard := self._origin(new_shard, shards)) is not None
        }
        idle = {
            revert.action: revert
            for revert in _cures(picture, readers, self._split_from)
            if not _needed(picture, revert.shift, cool_at)
        }
        self._idle_since_s = {action: self._idle_since_s.get(action, now_s) for action in idle}
        return [idle[action] for action, since_s in self._idle_since_s.items() if now_s - since_s >= FOR_S]

    def _origin(self, new: ShardId, shards: Container[ShardId]) -> ShardId | None:
        """Returns the nearest ancestor of `new_shard` that still exists, or None."""
        shard = self._split_from.get(new)
        while shard is not None and shard not in shards:
            shard = self._split_from.get(shard)
        return shard


def _needed(picture: Picture, shift: Mapping[str, float], cool_at: float) -> bool:
    """Returns whether a node would be too hot if a revert shifted the load by `shift`.

    Keeping a mitigation requires less statistical certainty than detecting a new hot spot.
    """
    return any(
        load > HARDLY * picture.fair[node]
        and picture.is_hot(node, picture.expected[node] + load, cool_at, CERTAIN / 2)
        for node, load in shift.items()
        if node in picture.fair
    )


def _cures(picture: Picture, readers: int, split_from: Mapping[ShardId, ShardId]) -> Iterator[Relief]:
    """Yields a revert for every cached key, sub-sharded counter, extra read replica and split in force."""
    for rule in picture.map.rules:
        if isinstance(rule, Cached):
            reads = picture.reads_of(rule.key)
            shift = _gathered(picture, picture.shard_of(rule.key), reads)
            key = words.key(rule.key)
            yield Relief(
                DropRule(rule), shift, f"{key} is read {reads:.0f} times a second: its leader answers again"
            )
        elif isinstance(rule, SubSharded) and rule.written:
            writes = picture.writes_of(rule.key)
            shift = _gathered(picture, picture.shard_of(rule.key), writes)
            explanation = (
                f"{words.key(rule.key)} is written {writes:.0f} times a second: it is one counter again"
            )
            yield Relief(SetRule(replace(rule, written=False)), shift, explanation)
    for shard, placement in picture.map.shards.items():
        if shard not in picture.busy and placement.readers > readers:
            reads = picture.reads(shard)
            shift = _gathered(picture, shard, reads * (1 - (1 + readers) / (1 + placement.readers)))
            outcome = f"{readers} of its followers will do" if readers else "its leader answers alone again"
            explanation = f"{words.shard(shard)} is read {reads:.0f} times a second: {outcome}"
            yield Relief(SetReaders(shard, readers), shift, explanation)
    for new_shard, shard in sorted(split_from.items(), reverse=True):  # The latest split is merged first.
        if {new_shard, shard} & picture.busy or new_shard not in picture.shards:
            continue
        load = picture.with_leader(picture.shards[new_shard])
        receiver, giver = picture.leaders.get(shard), picture.leaders[new_shard]
        shift = {} if receiver is None or receiver == giver else {receiver: load, giver: -load}
        explanation = (
            f"{words.shard(new_shard)} has {load:.0f} operations a second:"
            f" it goes back to {words.shard(shard)}"
        )
        yield Relief(MergeShard(new_shard, shard), shift, explanation)


def _gathered(picture: Picture, shard: ShardId, load: float) -> dict[str, float]:
    """Returns the change in load if evenly spread load goes back to the shard's leader."""
    leader = picture.leaders.get(shard)
    return {} if leader is None else {node: -change for node, change in picture.spread(leader, load).items()}
