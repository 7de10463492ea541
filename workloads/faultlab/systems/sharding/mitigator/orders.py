"""Tracks orders whose effect does not show in the samples yet.

Samples cover some seconds, and moves take time. Until both are over the load that an order will shift is
counted where it goes, so that no heat is cured twice. Moves that others have ordered, by hand or to empty a
node, are followed in the same way.
"""

from collections.abc import Collection, Iterator

import msgspec

from ..placement.shard_map import Move, ShardId, ShardMap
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
from .meter import WINDOW_S
from .picture import Picture

LAPSES_S = 5.0
"""An order that the map does not show by then was refused, or another change came first."""
OBSERVED_S = 60.0
"""Orders that are only observed count as done for this long, and may then be repeated."""
SETTLED_S = WINDOW_S + 1.0
"""The time after which the samples fully reflect a change."""

_KINDS = {MoveShard: "move", SplitShard: "split", MergeShard: "merge"}


class Order(msgspec.Struct):
    """One change of the map that is to come, or came a moment ago."""

    action: Action | None
    """None: ordered by others."""
    shift: dict[str, float]
    given_s: float
    shows_after_s: float = 0.0
    move: Move | None = None
    """The move in the map, while it is under way."""
    done_s: float | None = None
    shards: set[ShardId] = msgspec.field(default_factory=set)


class Orders:
    """The orders being tracked."""

    def __init__(self) -> None:
        self._orders: list[Order] = []
        self.lapsed: list[Action] = []
        """Not carried out as of the latest evaluation."""

    def give(self, action: Action, shift: dict[str, float], now_s: float, shows_after_s: float = 0.0) -> None:
        """Starts to track an action of the mitigator. `shift` is the expected change of each node's load."""
        self._orders.append(Order(action, shift, now_s, shows_after_s, shards=_touched(action)))

    def follow(
        self, now_s: float, picture: Picture, lapses_s: float = LAPSES_S
    ) -> list[tuple[ShardId, ShardId]]:
        """Updates the pending actions, and adds their expected effect to the picture. Returns the splits that
        are done now: the shard that was split, and the new one."""
        self._adopt(now_s, picture)
        splits = self._mark_done(now_s, picture.map)
        self._drop_past(now_s, lapses_s)
        for order in self._orders:
            ahead = _still_ahead(order, now_s)
            if isinstance(order.action, SetRule) and order.done_s is None:
                picture.know(order.action.rule)
            picture.expect({node: load * ahead for node, load in order.shift.items()}, order.shards)
        return splits

    def has(self, actions: Collection[Action]) -> bool:
        """Whether one of these does not fully show in the samples yet."""
        return any(order.action in actions for order in self._orders)

    def _adopt(self, now_s: float, picture: Picture) -> None:
        """Finds the moves of the map that belong to orders; the others were ordered elsewhere."""
        known = {order.move.id for order in self._orders if order.move}
        for move in picture.map.moves:
            if move.id in known:
                continue
            for order in self._orders:
                if order.move is None and order.done_s is None and _is_of(move, order.action):
                    break
            else:
                order = Order(None, dict(_expected(move, picture)), now_s)
                self._orders.append(order)
            order.move = move
            order.shards |= {move.source, move.target}

    def _mark_done(self, now_s: float, shard_map: ShardMap) -> list[tuple[ShardId, ShardId]]:
        """Notes the orders that the map now shows as done, and returns the splits among them."""
        under_way = {move.id for move in shard_map.moves}
        splits = []
        for order in self._orders:
            if order.done_s is not None or (order.move and order.move.id in under_way):
                continue
            if order.move or (order.action and carried_out(order.action, shard_map)):
                order.done_s = now_s
                if isinstance(order.action, SplitShard) and (new := _starting_at(order.action.at, shard_map)):
                    order.shards.add(new)
                    if new != order.action.shard:
                        splits.append((order.action.shard, new))
        return splits

    def _drop_past(self, now_s: float, lapses_s: float) -> None:
        """Forgets the orders that the samples show in full, and those that have lapsed."""
        past = [order for order in self._orders if _is_past(order, now_s, lapses_s)]
        self.lapsed = [order.action for order in past if order.action and order.done_s is None]
        self._orders = [order for order in self._orders if order not in past]


def carried_out(action: Action, shard_map: ShardMap) -> bool:
    """Whether the map shows the effect of the action."""
    match action:
        case LeadElsewhere(shard, to):
            return shard not in shard_map.shards or shard_map.shards[shard].nodes[0] == to
        case MoveShard(shard, nodes):
            return shard not in shard_map.shards or {*shard_map.shards[shard].nodes} == {*nodes}
        case SplitShard(shard, at, _):
            return _starting_at(at, shard_map) not in (None, shard)
        case MergeShard(shard, _):
            return shard not in shard_map.shards
        case SetReaders(shard, readers):
            return shard not in shard_map.shards or shard_map.shards[shard].readers == readers
        case SetRule(rule):
            return rule in shard_map.rules
        case DropRule(rule):
            return rule not in shard_map.rules


def _touched(action: Action) -> set[ShardId]:
    match action:
        case SetRule() | DropRule():
            return set()
        case MergeShard(shard, into):
            return {shard, into}
        case _:
            return {action.shard}


def _starting_at(place: bytes, shard_map: ShardMap) -> ShardId | None:
    return next((region.shard for region in shard_map.regions if region.start == place), None)


def _is_of(move: Move, action: Action | None) -> bool:
    match action:
        case MoveShard(shard, _) | SplitShard(shard, _, _) | MergeShard(shard, _):
            return shard == move.source and _KINDS[type(action)] == move.kind
        case _:
            return False


def _expected(move: Move, picture: Picture) -> Iterator[tuple[str, float]]:
    """Estimates the load that a move shifts: all of a shard's, or half."""
    shard, leader = picture.shards.get(move.source), picture.leaders.get(move.source)
    to = picture.leaders.get(move.target) if move.kind == "merge" else move.nodes[0]
    if shard is not None and leader is not None and to is not None and to != leader:
        load = picture.with_leader(shard) * (0.5 if move.kind == "split" else 1.0)
        yield from ((leader, -load), (to, load))


def _still_ahead(order: Order, now_s: float) -> float:
    """The part of an order's shift that the samples do not show."""
    if order.done_s is None:
        return 1.0
    return min(1.0, max(0.0, 1.0 - (now_s - order.done_s - order.shows_after_s) / WINDOW_S))


def _is_past(order: Order, now_s: float, lapses_s: float) -> bool:
    if order.done_s is not None:
        return now_s >= order.done_s + order.shows_after_s + SETTLED_S
    return order.move is None and now_s >= order.given_s + lapses_s
