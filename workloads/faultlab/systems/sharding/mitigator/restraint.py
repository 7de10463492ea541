"""Limits the mitigator's activity with a budget, cool-downs and a guard against reversals.

A reversal takes back what was done less than REVERSAL_S ago: a shard is led again where it was led before, a
rule ends or comes back. One of these is open in that time; what is older may be undone freely. Where cures
have not helped, they are not tried again there for a minute, then two, and so on.
"""

from collections import deque
from collections.abc import Hashable, Iterable

from faultlab.contract.sharding import Cure

from ..placement.shard_map import KeyRule, Scattered, ShardId, SubSharded
from .contract import (
    Action,
    DropRule,
    LeadElsewhere,
    MergeShard,
    MoveShard,
    SetReaders,
    SetRule,
    SplitShard,
)

REVERSAL_S = 300.0
COOLDOWN_S = 15.0
"""How long a moved shard stays in place."""
BACK_OFF_S = 60.0
MAX_BACK_OFFS = 5
"""Doublings: half an hour at most."""


class Restraint:
    """Remembers past actions in order to rate-limit new ones."""

    def __init__(self) -> None:
        self._moves: deque[float] = deque()
        self._moved_s: dict[ShardId, float] = {}
        self._taken_back_by: dict[Hashable, float] = {}
        """The time of each action, keyed by the action that would undo it."""
        self._reversed_s = -REVERSAL_S
        self._barred: dict[tuple[str, Cure], tuple[float, int]] = {}
        """By node: until when, and how often it did not help."""

    def has_moves_left(self, now_s: float, moves_per_minute: int) -> bool:
        """Whether the budget is not used up."""
        while self._moves and self._moves[0] <= now_s - 60:
            self._moves.popleft()
        return len(self._moves) < moves_per_minute

    def may(self, action: Action, now_s: float, moves_per_minute: int) -> bool:
        """Whether neither the budget nor an earlier action is in the way."""
        if _places(action) and not self.has_moves_left(now_s, moves_per_minute):
            return False
        if isinstance(action, LeadElsewhere | MoveShard):
            moved_s = self._moved_s.get(action.shard)
            if moved_s is not None and now_s - moved_s < COOLDOWN_S:
                return False
        return not self.takes_back(action, now_s) or now_s - self._reversed_s >= REVERSAL_S

    def takes_back(self, action: Action, now_s: float) -> bool:
        """Whether it would be a reversal."""
        done_s = self._taken_back_by.get(_name(action))
        return done_s is not None and now_s - done_s < REVERSAL_S

    def did(self, action: Action, now_s: float, before: str | int | None) -> None:
        """Records a decision. `before`: the shard's previous leader, or its previous number of read
        replicas."""
        if self.takes_back(action, now_s):
            self._reversed_s = now_s
        if _places(action):
            self._moves.append(now_s)
        if isinstance(action, LeadElsewhere | MoveShard):
            self._moved_s = {shard: at for shard, at in self._moved_s.items() if now_s - at < COOLDOWN_S}
            self._moved_s[action.shard] = now_s
        self._taken_back_by = {
            name: done_s for name, done_s in self._taken_back_by.items() if now_s - done_s < REVERSAL_S
        }
        self._taken_back_by[_opposite(action, before)] = now_s

    def is_barred(self, node: str, cure: Cure, now_s: float) -> bool:
        """Whether it has not helped there lately."""
        return now_s < self._barred.get((node, cure), (now_s, 0))[0]

    def learn(self, node: str, cures: Iterable[Cure], helped: bool, now_s: float) -> None:
        """How it went."""
        for cure in cures:
            _, times = self._barred.pop((node, cure), (0.0, 0))
            if not helped:
                until_s = now_s + BACK_OFF_S * 2 ** min(times, MAX_BACK_OFFS)
                self._barred[node, cure] = (until_s, times + 1)


def _places(action: Action) -> bool:
    return isinstance(action, LeadElsewhere | MoveShard | SplitShard | MergeShard)


def _name(action: Action) -> Hashable:
    match action:
        case LeadElsewhere(shard, to) | MoveShard(shard, (to, *_)):
            return "lead", shard, to
        case SplitShard(shard, _, _):
            return "split", shard
        case MergeShard(_, into):
            return "merge", into
        case SetReaders(shard, readers):
            return "readers", shard, readers
        case SetRule(rule) | DropRule(rule):
            return type(rule), _key(rule), _ends(action)
    raise AssertionError(f"no name for {action}")


def _opposite(action: Action, before: str | int | None) -> Hashable:
    """The name of what would take it back."""
    match action:
        case LeadElsewhere(shard, _) | MoveShard(shard, _):
            return "lead", shard, before
        case SplitShard(shard, _, _):
            return "merge", shard
        case MergeShard(_, into):
            return "split", into
        case SetReaders(shard, _):
            return "readers", shard, before
        case SetRule(rule) | DropRule(rule):
            return type(rule), _key(rule), not _ends(action)
    raise AssertionError(f"no action undoes {action}")


def _key(rule: KeyRule) -> bytes:
    return rule.prefix if isinstance(rule, Scattered) else rule.key


def _ends(action: SetRule | DropRule) -> bool:
    return isinstance(action, DropRule) or (isinstance(action.rule, SubSharded) and not action.rule.written)
