"""Tracks the actions whose effect does not show in the samples yet.

Moves take time, and samples cover the last few seconds. Until the samples show an action, the load that it
will shift is counted at its destination, so that the same load is not mitigated twice. Moves that a user
requested, or that drain a node, are tracked in the same way.
"""

from collections.abc import Collection, Iterator

import msgspec

from ..placement.shard_map import Move, ShardId, ShardMap
from .contract import (
    Action,
    DropRule,
    MergeShard,
    MoveShard,
    SetReaders,
    SetRule,
    SplitShard,
    TransferLeadership,
)
from .load_snapshot import LoadSnapshot
from .meter import WINDOW_S

ACTION_TIMEOUT_S = 5.0
"""An action that the map does not show after this long was refused, or another change came first."""
OBSERVED_ACTION_TIMEOUT_S = 60.0
"""In the mode "observe", an action counts as applied for this long, and may then be proposed again."""
SETTLED_S = WINDOW_S + 1.0
"""The time after which the samples fully reflect a change."""

_MOVE_KINDS = {MoveShard: "move", SplitShard: "split", MergeShard: "merge"}


class PendingAction(msgspec.Struct):
    """A change of the shard map that is yet to happen, or too recent for the samples to show."""

    action: Action | None
    """None for a move that the mitigator did not request."""
    shift: dict[str, float]
    """The expected change of each node's load, in operations per second."""
    given_s: float
    """When the tracking began."""
    shows_after_s: float = 0.0
    """The delay between the action's completion and its effect on the load."""
    move: Move | None = None
    """The move in the map, while it is in progress."""
    done_s: float | None = None
    """When the map first showed the action as complete; None until then."""
    shards: set[ShardId] = msgspec.field(default_factory=set)
    """The shards that the action affects, which no other action may touch meanwhile."""


class PendingActions:
    """Tracks actions from the decision until the samples show their full effect."""

    def __init__(self) -> None:
        self._pending: list[PendingAction] = []
        self.timed_out: list[Action] = []
        """The actions that the latest `update` dropped because they were never carried out."""

    def add(self, action: Action, shift: dict[str, float], now_s: float, effect_delay_s: float = 0.0) -> None:
        """Starts to track an action of the mitigator. `shift` is the expected change of each node's load."""
        self._pending.append(
            PendingAction(action, shift, now_s, effect_delay_s, shards=_get_affected_shards(action))
        )

    def update(
        self, now_s: float, snapshot: LoadSnapshot, timeout_s: float = ACTION_TIMEOUT_S
    ) -> list[tuple[ShardId, ShardId]]:
        """Updates the pending actions from the shard map, and adds their expected effect to the snapshot.

        Returns the splits that have just completed, as pairs of the original shard and the new shard.
        """
        self._adopt_moves(now_s, snapshot)
        splits = self._mark_done(now_s, snapshot.map)
        self._drop_finished(now_s, timeout_s)
        for pending in self._pending:
            unseen_share = _compute_unseen_share(pending, now_s)
            if isinstance(pending.action, SetRule) and pending.done_s is None:
                snapshot.add_rule(pending.action.rule)
            snapshot.expect_shift(
                {node: load * unseen_share for node, load in pending.shift.items()}, pending.shards
            )
        return splits

    def is_any_pending(self, actions: Collection[Action]) -> bool:
        """Returns whether any of `actions` does not fully show in the samples yet."""
        return any(pending.action in actions for pending in self._pending)

    def _adopt_moves(self, now_s: float, snapshot: LoadSnapshot) -> None:
        """Links each new move in the map to its pending action, or tracks it as somebody else's move."""
        tracked_ids = {pending.move.id for pending in self._pending if pending.move}
        for move in snapshot.map.moves:
            if move.id in tracked_ids:
                continue
            for pending in self._pending:
                if pending.move is None and pending.done_s is None and _is_move_for(move, pending.action):
                    break
            else:
                pending = PendingAction(None, dict(_estimate_shift(move, snapshot)), now_s)
                self._pending.append(pending)
            pending.move = move
            pending.shards |= {move.source, move.target}

    def _mark_done(self, now_s: float, shard_map: ShardMap) -> list[tuple[ShardId, ShardId]]:
        """Marks the actions that the map now shows as complete, and returns the splits among them."""
        under_way = {move.id for move in shard_map.moves}
        splits: list[tuple[ShardId, ShardId]] = []
        for pending in self._pending:
            if pending.done_s is not None or (pending.move and pending.move.id in under_way):
                continue
            if pending.move or (pending.action and is_carried_out(pending.action, shard_map)):
                pending.done_s = now_s
                if isinstance(pending.action, SplitShard) and (
                    new_shard := _find_shard_starting_at(pending.action.at, shard_map)
                ):
                    pending.shards.add(new_shard)
                    if new_shard != pending.action.shard:
                        splits.append((pending.action.shard, new_shard))
        return splits

    def _drop_finished(self, now_s: float, timeout_s: float) -> None:
        """Forgets the actions that the samples show in full, and those that have timed out."""
        finished = [pending for pending in self._pending if _is_finished(pending, now_s, timeout_s)]
        self.timed_out = [pending.action for pending in finished if pending.action and pending.done_s is None]
        self._pending = [pending for pending in self._pending if pending not in finished]


def is_carried_out(action: Action, shard_map: ShardMap) -> bool:
    """Returns whether the map shows the effect of the action.

    A transfer, move or change of readers also counts as carried out if its shard is gone.
    """
    match action:
        case TransferLeadership(shard, to):
            return shard not in shard_map.shards or shard_map.shards[shard].nodes[0] == to
        case MoveShard(shard, nodes):
            return shard not in shard_map.shards or {*shard_map.shards[shard].nodes} == {*nodes}
        case SplitShard(shard, at, _):
            return _find_shard_starting_at(at, shard_map) not in (None, shard)
        case MergeShard(shard, _):
            return shard not in shard_map.shards
        case SetReaders(shard, readers):
            return shard not in shard_map.shards or shard_map.shards[shard].readers == readers
        case SetRule(rule):
            return rule in shard_map.rules
        case DropRule(rule):
            return rule not in shard_map.rules


def _get_affected_shards(action: Action) -> set[ShardId]:
    """Returns the shards that an action changes: both for a merge, and none for a key rule."""
    match action:
        case SetRule() | DropRule():
            return set()
        case MergeShard(shard, into):
            return {shard, into}
        case _:
            return {action.shard}


def _find_shard_starting_at(token: bytes, shard_map: ShardMap) -> ShardId | None:
    """Returns the shard of the region that starts exactly at `token`, or None."""
    return next((region.shard for region in shard_map.regions if region.start == token), None)


def _is_move_for(move: Move, action: Action | None) -> bool:
    """Returns whether a move in the map is the one that carries out `action`."""
    match action:
        case MoveShard(shard, _) | SplitShard(shard, _, _) | MergeShard(shard, _):
            return shard == move.source and _MOVE_KINDS[type(action)] == move.kind
        case _:
            return False


def _estimate_shift(move: Move, snapshot: LoadSnapshot) -> Iterator[tuple[str, float]]:
    """Yields (node, change of load) for a move, which shifts a shard's whole load, or half for a split."""
    shard = snapshot.shards.get(move.source)
    leader = snapshot.leaders.get(move.source)
    new_leader = snapshot.leaders.get(move.target) if move.kind == "merge" else move.nodes[0]
    if shard is not None and leader is not None and new_leader is not None and new_leader != leader:
        load = snapshot.get_leader_load(shard) * (0.5 if move.kind == "split" else 1.0)
        yield from ((leader, -load), (new_leader, load))


def _compute_unseen_share(pending: PendingAction, now_s: float) -> float:
    """Returns the share of an action's load shift that the samples do not show yet, from 1 down to 0."""
    if pending.done_s is None:
        return 1.0
    return min(1.0, max(0.0, 1.0 - (now_s - pending.done_s - pending.shows_after_s) / WINDOW_S))


def _is_finished(pending: PendingAction, now_s: float, timeout_s: float) -> bool:
    """Returns whether the samples show the action in full, or it has timed out without starting."""
    if pending.done_s is not None:
        return now_s >= pending.done_s + pending.shows_after_s + SETTLED_S
    return pending.move is None and now_s >= pending.given_s + timeout_s
