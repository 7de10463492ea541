"""Finds mitigations that are no longer needed.

That is the case where for a minute the nodes would have been cool without it, or it has hardly had any load.
New keys that were scattered stay so, since their places depend on it; a counter in parts is still added up,
but written in one place.
"""

from collections.abc import Container, Iterator, Mapping
from typing import NamedTuple

from msgspec.structs import replace

from ..placement.shard_map import Cached, ShardId, SubSharded
from . import words
from .contract import Action, DropRule, MergeShard, SetReaders, SetRule
from .picture import CERTAIN, Picture

FOR_S = 60.0
HARDLY = 0.25
"""Relative to the mean node load. This much may return even to a warm node, which can then shed other
load."""


class Relief(NamedTuple):
    """One thing that could be undone."""

    action: Action
    shift: dict[str, float]
    what: str


class Normal:
    """Remembers since when what is not needed."""

    def __init__(self) -> None:
        self._split_from: dict[ShardId, ShardId] = {}
        self._idle_since_s: dict[Action, float] = {}

    def learn(self, shard: ShardId, new: ShardId) -> None:
        """Records the new shard that splitting a hot shard created."""
        self._split_from[new] = shard

    def evaluate(self, now_s: float, picture: Picture, cool_at: float, readers: int) -> list[Relief]:
        """Returns the mitigations that have not been needed for FOR_S. `readers`: so many followers of each
        shard read anyway."""
        shards = picture.map.shards
        self._split_from = {
            new: shard
            for new in self._split_from
            if new in shards and (shard := self._origin(new, shards)) is not None
        }
        idle = {
            each.action: each
            for each in _cures(picture, readers, self._split_from)
            if not _needed(picture, each.shift, cool_at)
        }
        self._idle_since_s = {action: self._idle_since_s.get(action, now_s) for action in idle}
        return [idle[action] for action, since_s in self._idle_since_s.items() if now_s - since_s >= FOR_S]

    def _origin(self, new: ShardId, shards: Container[ShardId]) -> ShardId | None:
        """The shard that it was split from, or where that has gone since."""
        shard = self._split_from.get(new)
        while shard is not None and shard not in shards:
            shard = self._split_from.get(shard)
        return shard


def _needed(picture: Picture, shift: Mapping[str, float], cool_at: float) -> bool:
    """Whether a node would be too hot without it. Less certainty will do than for a new hot spot."""
    return any(
        load > HARDLY * picture.fair[node]
        and picture.is_hot(node, picture.expected[node] + load, cool_at, CERTAIN / 2)
        for node, load in shift.items()
        if node in picture.fair
    )


def _cures(picture: Picture, readers: int, split_from: Mapping[ShardId, ShardId]) -> Iterator[Relief]:
    for rule in picture.map.rules:
        if isinstance(rule, Cached):
            reads = picture.reads_of(rule.key)
            back = _gathered(picture, picture.shard_of(rule.key), reads)
            key = words.key(rule.key)
            yield Relief(
                DropRule(rule), back, f"{key} is read {reads:.0f} times a second: its leader answers again"
            )
        elif isinstance(rule, SubSharded) and rule.written:
            writes = picture.writes_of(rule.key)
            back = _gathered(picture, picture.shard_of(rule.key), writes)
            what = f"{words.key(rule.key)} is written {writes:.0f} times a second: it is one counter again"
            yield Relief(SetRule(replace(rule, written=False)), back, what)
    for shard, place in picture.map.shards.items():
        if shard not in picture.busy and place.readers > readers:
            reads = picture.reads(shard)
            back = _gathered(picture, shard, reads * (1 - (1 + readers) / (1 + place.readers)))
            who = f"{readers} of its followers will do" if readers else "its leader answers alone again"
            what = f"{words.shard(shard)} is read {reads:.0f} times a second: {who}"
            yield Relief(SetReaders(shard, readers), back, what)
    for new, shard in sorted(split_from.items(), reverse=True):  # What was split last goes back first.
        if not {new, shard} & picture.busy and new in picture.shards:
            load = picture.with_leader(picture.shards[new])
            leaders = picture.leaders.get(shard), picture.leaders[new]
            back = {} if leaders[0] in (None, leaders[1]) else {str(leaders[0]): load, leaders[1]: -load}
            what = (
                f"{words.shard(new)} has {load:.0f} operations a second: it goes back to {words.shard(shard)}"
            )
            yield Relief(MergeShard(new, shard), back, what)


def _gathered(picture: Picture, shard: ShardId, load: float) -> dict[str, float]:
    """Returns the change in load if evenly spread load goes back to the shard's leader."""
    leader = picture.leaders.get(shard)
    return {} if leader is None else {node: -more for node, more in picture.spread(leader, load).items()}
