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

from ..placement.shard_map import ShardId
from .contract import (
    Action,
    DropRule,
    MergeShard,
    MoveShard,
    SetReaders,
    SetRule,
    SplitShard,
    TransferLeadership,
    get_rule_key,
)

REVERSAL_WINDOW_S = 300.0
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


class RateLimiter:
    """Remembers past actions in order to rate-limit new ones."""

    def __init__(self) -> None:
        self._move_times_s: deque[float] = deque()
        self._moved_s: dict[ShardId, float] = {}
        self._action_times_by_inverse: dict[Hashable, float] = {}
        """The time of each action, keyed by the action that would undo it."""
        self._last_reversal_s = -REVERSAL_WINDOW_S
        self._back_offs: dict[tuple[str, MitigationKind], _BackOff] = {}
        """The back-offs by node and kind of mitigation."""

    def has_moves_left(self, now_s: float, moves_per_minute: int) -> bool:
        """Returns whether fewer than `moves_per_minute` moves were made in the last minute."""
        while self._move_times_s and self._move_times_s[0] <= now_s - 60:
            self._move_times_s.popleft()
        return len(self._move_times_s) < moves_per_minute

    def is_allowed(self, action: Action, now_s: float, moves_per_minute: int) -> bool:
        """Returns whether the budget, the shard's cool-down and the limit on reversals all allow
        the action."""
        if _counts_as_move(action) and not self.has_moves_left(now_s, moves_per_minute):
            return False
        if isinstance(action, TransferLeadership | MoveShard):
            moved_s = self._moved_s.get(action.shard)
            if moved_s is not None and now_s - moved_s < COOLDOWN_S:
                return False
        return not self.is_reversal(action, now_s) or now_s - self._last_reversal_s >= REVERSAL_WINDOW_S

    def is_reversal(self, action: Action, now_s: float) -> bool:
        """Returns whether the action would undo an action from the last `REVERSAL_WINDOW_S`."""
        end_s = self.get_reversal_end_s(action)
        return end_s is not None and now_s < end_s

    def get_reversal_end_s(self, action: Action) -> float | None:
        """Returns until when the action counts as a reversal; None if it undoes no remembered action."""
        done_s = self._action_times_by_inverse.get(_identify(action))
        return None if done_s is None else done_s + REVERSAL_WINDOW_S

    def record_action(self, action: Action, now_s: float, previous: str | int | None) -> None:
        """Records an action that the mitigator has chosen.

        `previous` is what the action replaces: the shard's leader, or its number of read replicas.
        """
        if self.is_reversal(action, now_s):
            self._last_reversal_s = now_s
        if _counts_as_move(action):
            self._move_times_s.append(now_s)
        if isinstance(action, TransferLeadership | MoveShard):
            self._moved_s = {
                shard: moved_s for shard, moved_s in self._moved_s.items() if now_s - moved_s < COOLDOWN_S
            }
            self._moved_s[action.shard] = now_s
        self._action_times_by_inverse = {
            identity: done_s
            for identity, done_s in self._action_times_by_inverse.items()
            if now_s - done_s < REVERSAL_WINDOW_S
        }
        self._action_times_by_inverse[_identify_inverse(action, previous)] = now_s

    def is_backing_off(self, node: str, mitigation: MitigationKind, now_s: float) -> bool:
        """Returns whether the mitigation is suspended on the node because it recently did not help there."""
        back_off = self._back_offs.get((node, mitigation))
        return back_off is not None and now_s < back_off.until_s

    def record_outcome(
        self, node: str, mitigations: Iterable[MitigationKind], helped: bool, now_s: float
    ) -> None:
        """Clears the back-off of each mitigation on the node if they helped; otherwise starts or
        doubles it."""
        for mitigation in mitigations:
            failures = self._back_offs.pop((node, mitigation), _BackOff(0.0, 0)).failures
            if not helped:
                until_s = now_s + BACK_OFF_S * 2 ** min(failures, MAX_BACK_OFFS)
                self._back_offs[node, mitigation] = _BackOff(until_s, failures + 1)


def _counts_as_move(action: Action) -> bool:
    """Returns whether the action is a leadership transfer, or a shard's move, split or merge."""
    return isinstance(action, TransferLeadership | MoveShard | SplitShard | MergeShard)


def _identify(action: Action) -> Hashable:
    """Returns a value that is equal for actions with the same effect."""
    match action:
        case TransferLeadership(shard, to) | MoveShard(shard, (to, *_)):
            return "lead", shard, to
        case SplitShard(shard, _, _):
            return "split", shard
        case MergeShard(_, into):
            return "merge", into
        case SetReaders(shard, readers):
            return "readers", shard, readers
        case SetRule(rule) | DropRule(rule):
            return type(rule), get_rule_key(rule), isinstance(action, DropRule)
    raise AssertionError(f"no name for {action}")


def _identify_inverse(action: Action, previous: str | int | None) -> Hashable:
    """Returns what `_identify` would return for the action that undoes `action`."""
    match action:
        case TransferLeadership(shard, _) | MoveShard(shard, _):
            return "lead", shard, previous
        case SplitShard(shard, _, _):
            return "merge", shard
        case MergeShard(_, into):
            return "split", into
        case SetReaders(shard, _):
            return "readers", shard, previous
        case SetRule(rule) | DropRule(rule):
            return type(rule), get_rule_key(rule), not isinstance(action, DropRule)
    raise AssertionError(f"no action undoes {action}")
