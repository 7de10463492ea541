"""Changes to the shard map: each function returns the next version and leaves its input unchanged.

A move is first begun, which creates the target's group if that is new. It is then either completed or
aborted. A group takes part in one move at a time.
"""

from collections.abc import Iterable

from msgspec import UNSET
from msgspec.structs import replace

from faultlab.contract.sharding import MoveOrder, StoreSettings
from faultlab.text import pluralize

from ..placement.intervals import Interval, Intervals, intersection
from ..placement.plan import find_split_token, mark_settled
from ..placement.regions import reassign_ranges
from ..placement.shard_map import (
    MAX_GROUPS,
    GroupId,
    KeyRule,
    Move,
    Node,
    Shard,
    ShardId,
    ShardMap,
    SubSharded,
    make_spread,
)

SPREADING = "spreading the copies over zones and machines"
"""The reason for the moves that follow a change of the nodes' locations."""


class ChangeRefused(ValueError):
    """The map does not allow a change, or not at the moment. The message says why."""


def next_version(old: ShardMap, **changes: object) -> ShardMap:
    """Returns the map with these fields changed and its version incremented."""
    return replace(old, version=old.version + 1, **changes)


def begin_move(old: ShardMap, shard: ShardId, nodes: tuple[str, ...], reason: str) -> ShardMap:
    """Returns the map with a new move of a whole shard to these nodes; the first becomes its leader.

    Raises ChangeRefused if the shard is unknown, busy or already there, or the nodes are invalid.
    """
    source = _require_idle_shard(old, shard)
    _check_nodes(old, nodes)
    if set(nodes) == set(source.nodes):
        raise ChangeRefused(f"shard {shard} is on {', '.join(nodes)} already; another leader needs no move")
    return _add_move_to_new_group(old, "move", shard, shard, nodes, old.ranges_of(shard), reason)


def begin_split(old: ShardMap, shard: ShardId, at: bytes, nodes: tuple[str, ...], reason: str) -> ShardMap:
    """Returns the map with a new move of a shard's tokens from `at` onwards into a new shard on `nodes`.

    Raises ChangeRefused if the shard is unknown or busy, one side would be empty, the nodes are invalid,
    or there are `MAX_GROUPS` shards already.
    """
    _require_idle_shard(old, shard)
    _check_nodes(old, nodes)
    if len(old.shards) + sum(move.kind == "split" for move in old.moves) >= MAX_GROUPS:
        raise ChangeRefused(f"there are {MAX_GROUPS} shards already: merge some first")
    owned = old.ranges_of(shard)
    ranges = intersection(owned, (Interval(at, None),))
    if not ranges or ranges == owned:
        raise ChangeRefused(f"shard {shard} cannot be split there: all that it owns lies on one side")
    begun = _add_move_to_new_group(old, "split", shard, old.last_shard + 1, nodes, ranges, reason)
    return replace(begun, last_shard=old.last_shard + 1)


def begin_merge(old: ShardMap, shard: ShardId, into: ShardId, reason: str) -> ShardMap:
    """Returns the map with a new move that merges `shard` into `into`.

    Raises ChangeRefused if they are the same shard, or either is unknown or busy.
    """
    _require_idle_shard(old, shard)
    target = _require_idle_shard(old, into)
    if shard == into:
        raise ChangeRefused("a shard cannot be merged into itself: name another one")
    move = Move(
        id=old.last_move + 1,
        kind="merge",
        source=shard,
        target=into,
        source_group=old.shards[shard].group,
        target_group=target.group,
        nodes=target.nodes,
        places=old.ranges_of(shard),
        reason=reason,
    )
    return next_version(old, moves=(*old.moves, move), last_move=move.id)


def cancel(old: ShardMap, move_id: int) -> ShardMap:
    """Marks a move as cancelled. It still completes if its target has already taken over."""
    if all(move.id != move_id for move in old.moves):
        raise ChangeRefused(f"move {move_id} is not under way")
    moves = tuple(replace(move, cancelled=True) if move.id == move_id else move for move in old.moves)
    return next_version(old, moves=moves)


def complete_move(old: ShardMap, move: Move) -> ShardMap:
    """Returns the map in which the move is over and its target owns the ranges."""
    shards = dict(old.shards)
    regions = old.regions
    if move.kind == "move":
        shards[move.target] = replace(shards[move.source], group=move.target_group, nodes=move.nodes)
    else:
        regions = reassign_ranges(old.regions, move.places, move.target)
        if move.kind == "merge":
            del shards[move.source]
        else:
            readers = min(shards[move.source].readers, len(move.nodes) - 1)
            shards[move.target] = Shard(move.target_group, move.nodes, readers)
    return next_version(old, shards=shards, regions=regions, moves=_remove_move(old, move))


def abort_move(old: ShardMap, move: Move) -> ShardMap:
    """Returns the map in which the move is over and its source keeps the ranges."""
    return next_version(old, moves=_remove_move(old, move))


def set_preferred_leader(old: ShardMap, shard: ShardId, to: str) -> ShardMap:
    """Returns the map in which `to` is the shard's preferred leader; raises ChangeRefused if `to` has no
    replica.
    """
    placement = old.shards[shard]
    if to not in placement.nodes:
        raise ChangeRefused(f"{to} has no replica of shard {shard}, which is on {', '.join(placement.nodes)}")
    nodes = (to, *(name for name in placement.nodes if name != to))
    return next_version(old, shards={**old.shards, shard: replace(placement, nodes=nodes)})


def set_readers(old: ShardMap, shards: Iterable[ShardId], readers: int) -> ShardMap:
    """Returns the map in which each of these shards has `readers` read replicas, or as many as it has
    followers.
    """
    changed = {
        shard: replace(old.shards[shard], readers=min(readers, len(old.shards[shard].nodes) - 1))
        for shard in shards
    }
    return next_version(old, shards={**old.shards, **changed})


def set_rule(old: ShardMap, rule: KeyRule) -> ShardMap:
    """Returns the map with the rule, which replaces any rule of its type for the same keys."""
    rules = [other for other in old.rules if not _is_same_rule_target(other, rule)]
    return next_version(old, rules=(*rules, rule))


def drop_rule(old: ShardMap, rule: KeyRule) -> ShardMap:
    """Returns the map in which the rule has ended. A counter's rule stays until the counter is folded."""
    if isinstance(rule, SubSharded):
        return set_rule(old, replace(rule, written=False))
    return remove_rule(old, rule)


def remove_rule(old: ShardMap, rule: KeyRule) -> ShardMap:
    """Returns the next version of the map, without any rule of this type for these keys."""
    return next_version(
        old, rules=tuple(other for other in old.rules if not _is_same_rule_target(other, rule))
    )


def apply_settings(old: ShardMap, settings: StoreSettings) -> ShardMap:
    """Applies new settings; returns the same map if nothing changes.

    A node that the settings omit is marked as leaving, and is removed once it has no shards. If the nodes
    now allow a better spread of some shard, all of them become unsettled, which starts the rebalancing.
    """
    nodes: dict[str, Node] = {}
    for desired in settings.nodes:
        name = desired.address.name
        existing = old.nodes.get(name, Node(desired.address))
        location = existing.location if desired.location is UNSET else desired.location
        nodes[name] = replace(
            existing, address=desired.address, capacity=desired.capacity, leaving=False, location=location
        )
    for name, node in old.nodes.items():
        if name not in nodes and old.groups_of(name):
            # A node that is re-added while draining gets its share again.
            nodes[name] = replace(node, leaving=True, settled=False)
    spread = make_spread(nodes)
    groups: list[Shard | Move] = [*old.shards.values(), *old.moves]
    if not all(spread.allows(group.nodes) for group in groups):
        nodes = {name: replace(node, settled=False) for name, node in nodes.items()}
    changed = replace(
        old,
        nodes=nodes,
        shards=_apply_readers(old, settings.read_replicas),
        mitigation=settings.mitigator,
        readers=settings.read_replicas,
    )
    return old if changed == old else next_version(changed)


def _apply_readers(old: ShardMap, readers: int) -> dict[ShardId, Shard]:
    """Returns the shards with the configured number of readers, at most their followers.

    Shards keep extra readers that the mitigator added.
    """
    if readers == old.readers:
        return old.shards
    shards: dict[ShardId, Shard] = {}
    for shard, placement in old.shards.items():
        has_extra_readers = placement.readers > old.readers
        desired = max(readers, placement.readers) if has_extra_readers else readers
        shards[shard] = replace(placement, readers=min(desired, len(placement.nodes) - 1))
    return shards


def describe_waiting_for(current: ShardMap, settings: StoreSettings) -> str | None:
    """Returns what the store is waiting for before it matches `settings`; None once it matches."""
    leaving = [name for name, node in current.nodes.items() if node.leaving]
    if leaving:
        return f"{', '.join(leaving)} to give away what {pluralize(len(leaving), 'it has', 'they have')}"
    joining = [name for name, node in current.nodes.items() if not node.settled]
    if len(joining) == len(current.nodes):
        return f"the moves that are {SPREADING}"
    if joining:
        return f"{', '.join(joining)} to get a share of the shards"
    return None if apply_settings(current, settings) is current else "the map to change"


def apply_order(old: ShardMap, order: MoveOrder) -> ShardMap:
    """Returns the map after a user's order to move, split, merge or cancel; raises ChangeRefused.

    A move fills up the named nodes with those of the shard's current ones that spread it best, and only sets
    the preferred leader if the nodes stay the same.
    """
    reason = "ordered by hand"
    match order.do:
        case "cancel":
            return cancel(old, order.move)
        case "merge":
            return begin_merge(old, order.shard, order.into, reason)
    placement = old.shards.get(order.shard)
    if placement is None:
        raise ChangeRefused(f"there is no shard {order.shard}")
    if order.do == "move":
        size = max(len(placement.nodes), len(order.to))
        nodes = make_spread(old.nodes).choose(size, placement.nodes, [*dict.fromkeys(order.to)])
        if set(nodes) == set(placement.nodes):
            return set_preferred_leader(old, order.shard, nodes[0])
        return begin_move(old, order.shard, nodes, reason)
    at = find_split_token(old, order.shard) if order.at is None else old.space.token_of(order.at.encode())
    if at is None:
        raise ChangeRefused(f"shard {order.shard} owns only one slot or key, which cannot be split")
    return begin_split(old, order.shard, at, order.to or placement.nodes, reason)


def finish_rebalancing(old: ShardMap) -> ShardMap:
    """Marks all staying nodes as settled, and removes the drained ones; returns the same map if that is no
    change.
    """
    marked = mark_settled(old)
    nodes = {name: node for name, node in marked.nodes.items() if not node.leaving or old.groups_of(name)}
    return old if nodes == old.nodes else next_version(marked, nodes=nodes)


def find_busy_groups(shard_map: ShardMap) -> frozenset[GroupId]:
    """Returns the groups that take part in a move."""
    groups: set[GroupId] = set()
    for move in shard_map.moves:
        groups.update((move.source_group, move.target_group))
    return frozenset(groups)


def _add_move_to_new_group(
    old: ShardMap,
    kind: str,
    source: ShardId,
    target: ShardId,
    nodes: tuple[str, ...],
    ranges: Intervals,
    reason: str,
) -> ShardMap:
    """Returns the next map, with a split or move of `ranges` to a new group on `nodes`."""
    group = old.last_group + 1
    move = Move(
        id=old.last_move + 1,
        kind="split" if kind == "split" else "move",
        source=source,
        target=target,
        source_group=old.shards[source].group,
        target_group=group,
        nodes=nodes,
        places=ranges,
        reason=reason,
    )
    return next_version(old, moves=(*old.moves, move), last_move=move.id, last_group=group)


def _require_idle_shard(old: ShardMap, shard: ShardId) -> Shard:
    """Returns the shard's placement; raises ChangeRefused if it does not exist or takes part in a move."""
    placement = old.shards.get(shard)
    if placement is None:
        raise ChangeRefused(f"there is no shard {shard}")
    if placement.group in find_busy_groups(old):
        raise ChangeRefused(f"shard {shard} is already part of a move: wait until it is over")
    return placement


def _check_nodes(old: ShardMap, nodes: tuple[str, ...]) -> None:
    """Raises ChangeRefused unless `nodes` are at least one, distinct, known, not leaving and well spread."""
    if not nodes or len(set(nodes)) != len(nodes):
        raise ChangeRefused(f"{', '.join(nodes) or 'no nodes'}: name each node once, and at least one")
    for name in nodes:
        if name not in old.nodes:
            raise ChangeRefused(f"there is no node {name}: there are {', '.join(old.nodes)}")
        if old.nodes[name].leaving:
            raise ChangeRefused(f"{name} is leaving: name a node that stays")
    if not make_spread(old.nodes).allows(nodes):
        raise ChangeRefused(f"{', '.join(nodes)} share more zones or machines than necessary: name others")


def _remove_move(old: ShardMap, move: Move) -> tuple[Move, ...]:
    """Returns the map's moves without `move`."""
    return tuple(other for other in old.moves if other.id != move.id)


def _is_same_rule_target(first: KeyRule, second: KeyRule) -> bool:
    """Returns whether two rules have the same type and apply to the same key or prefix."""
    keys = [getattr(rule, "key", None) or getattr(rule, "prefix", None) for rule in (first, second)]
    return type(first) is type(second) and keys[0] == keys[1]
