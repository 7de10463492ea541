"""Limits the mitigator's actions, so that it neither floods the store with moves nor oscillates.

- Budget: at most `moves_per_minute` leader changes, moves, splits and merges per minute.
- Cool-down: a shard that was moved stays where it is for `COOLDOWN_S`.
- Reversals: an action is a reversal if it undoes an action from the last `REVERSAL_WINDOW_S`, for example by
  giving a shard back to its previous leader. Only one reversal is allowed in that time.
- Back-off: a mitigation that did not help a node is not tried there for a minute, then two, and so on.
"""

from collections import deque
from collections.abc import Hashable, Iterable
from typing import NamedTuple

from faultlab.contract.sharding import MitigationKind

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
"""How often the back-off may double, which limits it to about half an hour."""


class _BackOff(NamedTuple):
    """The back-off of one kind of mitigation on one node."""

    until_s: float
    failures: int
    """How many times in a row the mitigation did not help."""


class Restraint:
    """Remembers past actions in order to rate-limit new ones."""

    def __init__(self) -> None:
        self._moves: deque[float] = deque()
        self._moved_s: dict[ShardId, float] = {}
        self._taken_back_by: dict[Hashable, float] = {}
        """The time of each action, keyed by the action that would undo it."""
        self._reversed_s = -REVERSAL_S
        self._barred: dict[tuple[str, MitigationKind], _BackOff] = {}
        """The back-offs by node and kind of mitigation."""

    def has_moves_left(self, now_s: float, moves_per_minute: int) -> bool:
        """Returns whether fewer than `moves_per_minute` moves were made in the last minute."""
        while self._moves and self._moves[0] <= now_s - 60:
            self._moves.popleft()
        return len(self._moves) < moves_per_minute

    def may(self, action: Action, now_s: float, moves_per_minute: int) -> bool:
        """Returns whether the budget, the shard's cool-down and the limit on reversals all allow
        the action."""
        if _places(action) and not self.has_moves_left(now_s, moves_per_minute):
            return False
        if isinstance(action, LeadElsewhere | MoveShard):
            moved_s = self._moved_s.get(action.shard)
            if moved_s is not None and now_s - moved_s < COOLDOWN_S:
                return False
        return not self.takes_back(action, now_s) or now_s - self._reversed_s >= REVERSAL_S

    def takes_back(self, action: Action, now_s: float) -> bool:
        """Returns whether the action would undo an action from the last `REVERSAL_WINDOW_S`."""
        done_s = self._taken_back_by.get(_name(action))
        return done_s is not None and now_s - done_s < REVERSAL_S

    def did(self, action: Action, now_s: float, before: str | int | None) -> None:
        """Records an action that the mitigator has chosen.

        `previous` is what the action replaces: the shard's leader, or its number of read replicas.
        """
        if self.takes_back(action, now_s):
            self._reversed_s = now_s
        if _places(action):
            self._moves.append(now_s)
        if isinstance(action, LeadElsewhere | MoveShard):
            self._moved_s = {
                shard: moved_s for shard, moved_s in self._moved_s.items() if now_s - moved_s < COOLDOWN_S
            }
            self._moved_s[action.shard] = now_s
        self._taken_back_by = {
            identity: done_s
            for identity, done_s in self._taken_back_by.items()
            if now_s - done_s < REVERSAL_S
        }
        self._taken_back_by[_opposite(action, before)] = now_s

    def is_barred(self, node: str, cure: MitigationKind, now_s: float) -> bool:
        """Returns whether the mitigation is suspended on the node because it recently did not help there."""
        back_off = self._barred.get((node, cure))
        return back_off is not None and now_s < back_off.until_s

    def learn(self, node: str, cures: Iterable[MitigationKind], helped: bool, now_s: float) -> None:
        """Clears the back-off of each mitigation on the node if they helped; otherwise starts or
        doubles it."""
        for mitigation in cures:
            failures = self._barred.pop((node, mitigation), _BackOff(0.0, 0)).failures
            if not helped:
                until_s = now_s + BACK_OFF_S * 2 ** min(failures, MAX_BACK_OFFS)
                self._barred[node, mitigation] = _BackOff(until_s, failures + 1)


def _places(action: Action) -> bool:
    return isinstance(action, LeadElsewhere | MoveShard | SplitShard | MergeShard)


def _name(action: Action) -> Hashable:
    """Returns a value that is equal for actions with the same effect."""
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
    """Returns what `_identify` would return for the action that undoes `action`."""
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
    """Returns whether the action switches a key rule off."""
    return isinstance(action, DropRule) or (isinstance(action.rule, SubSharded) and not action.rule.written)
