"""Rebalances the store from the directory's leader, when nodes join, leave or move, and for hot spots.

The mitigator decides what to do about hot spots (mitigator/); this module records its decisions and, in mode
"act", applies them. Before anything else, it withdraws the rules that the settings forbid.
"""

from collections import deque
from collections.abc import Callable, Mapping, Sequence
from datetime import UTC, datetime
from functools import partial
from typing import Protocol

import msgspec

from faultlab.contract.facts.sharding import HotSpotNotice, MitigationNotice
from faultlab.contract.sharding import DecisionStatus, HotSpotKind, Mitigation, MitigationKind
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.directory.changes import ChangeRefused
from faultlab.systems.sharding.directory.controller import OTHER_CHANGE, Controller
from faultlab.systems.sharding.directory.loads import LoadSamples
from faultlab.systems.sharding.events import EventEmitter
from faultlab.systems.sharding.mitigator.contract import (
    Action,
    Decision,
    DropRule,
    HotSpot,
    MergeShard,
    MoveShard,
    NodeSample,
    SetReaders,
    SetRule,
    SplitShard,
    TransferLeadership,
)
from faultlab.systems.sharding.mitigator.policy import find_corrections
from faultlab.systems.sharding.placement.plan import rebalance
from faultlab.systems.sharding.placement.shard_map import Scattered, ShardId, ShardMap

type SpotKey = tuple[HotSpotKind, str]
"""Identifies a hot spot by its kind and its label."""

INTERVAL_S = 0.5
"""The interval between load evaluations."""
LOAD_EVENT_INTERVAL_S = 1.0
MAX_DECISIONS = 20
POPULAR_SHARE = 0.1
"""A key with at least this share of all operations is reported."""
_MITIGATION_PHRASES: dict[MitigationKind, str] = {
    "move": "giving one of its shards to another node",
    "split": "splitting one of its shards",
    "cache": "caching its hot key on every node",
    "readReplicas": "letting followers answer reads",
    "subShard": "splitting its hot counter",
    "scatter": "spreading new keys over all shards",
}
MAX_CONCURRENT_MOVES = 3
"""More concurrent moves would each take longer, and leave less capacity for clients."""


class MitigatorProtocol(Protocol):
    """The part of `Mitigator` that the rebalancer uses."""

    readers: int

    @property
    def hot_spots(self) -> tuple[HotSpot, ...]:
        """The current hot spots."""
        ...

    def configure(self, settings: Mitigation) -> None:
        """Adopts the current settings."""
        ...

    def get_earliest_revert_s(self, undo: Action) -> float | None:
        """Returns the time before which `undo` is not chosen; None if any time."""
        ...

    def evaluate(self, now_s: float, shard_map: ShardMap, samples: Sequence[NodeSample]) -> list[Decision]:
        """Evaluates the samples and returns the decisions to take now."""
        ...


class Rebalancer:
    """Runs the rebalancing loop while this node leads the directory."""

    def __init__(
        self,
        controller: Controller,
        loads: LoadSamples,
        emitter: EventEmitter,
        make_mitigator: Callable[[Mitigation, int], MitigatorProtocol],
    ) -> None:
        """`make_mitigator` creates a mitigator from its settings and the number of permanent
        read replicas."""
        self._controller = controller
        self._loads = loads
        self._emitter = emitter
        self._make_mitigator = make_mitigator
        self._mitigator: MitigatorProtocol | None = None
        self._next_evaluation_s = 0.0
        self._loads_emitted_s = -LOAD_EVENT_INTERVAL_S
        self._wall_offset_s = 0.0
        """Converts the mitigator's times to Unix time. It is measured once, so that the status is stable."""
        self.decisions: deque[DecisionStatus] = deque(maxlen=MAX_DECISIONS)
        """The latest decisions, newest last."""

    def stop(self) -> None:
        """Drops the mitigator, because this node no longer leads the directory."""
        self._mitigator = None

    def advance(self, now_s: float, current: ShardMap) -> None:
        """Corrects the rules that contradict the settings, or else writes the next steps for joining or
        leaving nodes, or else runs the mitigator if it is due. Also emits the loads at intervals.

        The directory's leader calls this periodically.
        """
        if now_s >= self._loads_emitted_s + LOAD_EVENT_INTERVAL_S:
            self._emit_loads(now_s, current)
            self._loads_emitted_s = now_s
        corrections = list(find_corrections(current))
        if corrections:
            self._correct(current, corrections)
            return
        planned = current
        if needs_rebalancing(current):
            planned = apply_rebalancing(current, self._loads.get_shard_rates(now_s) or None)
        if planned is not current:
            self._controller.change(planned, lambda _: None)
        elif now_s >= self._next_evaluation_s:
            self._next_evaluation_s = now_s + INTERVAL_S
            self._evaluate(now_s, current)

    def get_earliest_revert(self, undo: Action) -> str | None:
        """Returns the time, in RFC 3339, before which the mitigator does not choose `undo`; None if any."""
        at_s = None if self._mitigator is None else self._mitigator.get_earliest_revert_s(undo)
        if at_s is None:
            return None
        return datetime.fromtimestamp(at_s + self._wall_offset_s, UTC).strftime("%Y-%m-%dT%H:%M:%SZ")

    def _emit_loads(self, now_s: float, current: ShardMap) -> None:
        """Emits LoadSeen with the load and the busiest node, unless no load is known."""
        samples = self._loads.get_recent(now_s)
        shares = {hot.key: hot.share for hot in self._loads.find_hot_keys(now_s)}
        hot_keys = {key: round(share, 2) for key, share in shares.items() if share >= POPULAR_SHARE}
        loads = msgspec.structs.replace(
            self._loads.summarize(now_s),
            refused={sample.node: round(sample.refused, 1) for sample in samples if sample.refused},
            capacities={name: node.capacity for name, node in current.nodes.items() if node.capacity},
            hot_keys=hot_keys,
            mitigator=current.mitigation.mode,
            intervals=self._loads.list_intervals(self._loads_emitted_s, now_s, hot_keys),
        )
        busiest = max(loads.nodes, key=loads.nodes.__getitem__, default=None)
        if busiest is not None:
            message = f"{busiest} is the busiest node, with {loads.nodes[busiest]:.0f} operations/s"
            self._emitter.emit("LoadSeen", message, "checkpoint", facts=loads)

    def _evaluate(self, now_s: float, current: ShardMap) -> None:
        """Runs the mitigator, emits the changes of hot spots, and applies its decisions to the map.

        The mode "observe" only records the decisions, and "off" discards the mitigator.
        """
        settings = current.mitigation
        if settings.mode == "off":
            self._mitigator = None
            return
        if self._mitigator is None:
            self._mitigator = self._make_mitigator(settings, current.readers)
            self._wall_offset_s = self._emitter.clock.wall_ms() / 1000 - now_s
        # Keep the mitigator across settings changes: only it knows its past splits and actions.
        mitigator = self._mitigator
        mitigator.configure(settings)
        mitigator.readers = current.readers
        before = {(spot.kind, spot.label): spot for spot in mitigator.hot_spots}
        decisions = mitigator.evaluate(now_s, current, self._loads.get_recent(now_s))
        self._emit_hot_spot_changes(
            now_s, before, {(spot.kind, spot.label): spot for spot in mitigator.hot_spots}
        )
        new = current
        applied: list[Decision] = []
        for decision in decisions:
            if settings.mode == "observe" or decision.action is None:
                self._record_decision(decision, acted=False)
                continue
            if isinstance(decision.action, SetRule) and isinstance(decision.action.rule, Scattered):
                self._controller.scatter(decision.action.rule, partial(self._on_scatter_done, decision))
                continue
            try:
                self._controller.check_action(decision.action)
                new = apply_action(new, decision.action, decision.explanation)
                applied.append(decision)
            except ChangeRefused as error:
                self._record_decision(decision, acted=False, failure=str(error))
        if new is not current:
            self._controller.change(new, lambda changed: self._on_change_done(applied, changed))

    def _correct(self, current: ShardMap, corrections: Sequence[Decision]) -> None:
        """Applies the corrections in one write of the map. If that fails, the next call finds them again."""
        new = current
        for correction in corrections:
            assert correction.action is not None
            new = apply_action(new, correction.action, correction.explanation)

        def on_done(changed: bool) -> None:
            if changed:
                self._on_change_done(corrections, changed)

        self._controller.change(new, on_done)

    def _emit_hot_spot_changes(
        self, now_s: float, before: Mapping[SpotKey, HotSpot], after: Mapping[SpotKey, HotSpot]
    ) -> None:
        """Emits HotSpotFound for each new hot spot, and HotSpotGone for each hot spot that has ended."""
        for key in after.keys() - before.keys():
            spot = after[key]
            cause = "" if spot.kind == "node" else f" because of {spot.label}"
            description = (
                f"{spot.node} is a hot spot{cause}: the node carries {spot.heat:.2f} times the mean load"
            )
            facts = HotSpotNotice(
                spot.label, description=description, shard=_get_hot_shard(spot), node=spot.node
            )
            self._emitter.emit("HotSpotFound", description, facts=facts)
        for key in before.keys() - after.keys():
            spot = before[key]
            description = describe_relief(spot, self._loads, now_s)
            facts = HotSpotNotice(spot.label, description=description, node=spot.node)
            self._emitter.emit("HotSpotGone", description, facts=facts)

    def _on_scatter_done(self, decision: Decision, failure: str) -> None:
        """Records a decision to scatter keys as applied, or as not applied if `failure` is not empty."""
        self._record_decision(decision, acted=not failure, failure=failure)

    def _on_change_done(self, decisions: Sequence[Decision], changed: bool) -> None:
        """Records the decisions as applied if the map was changed, or else as lost to another change."""
        for decision in decisions:
            self._record_decision(decision, acted=changed, failure="" if changed else OTHER_CHANGE)

    def _record_decision(self, decision: Decision, *, acted: bool, failure: str = "") -> None:
        """Emits an event for a decision, and adds it to the status. `failure` says why it was not applied."""
        description = f"{decision.explanation} ({failure})" if failure else decision.explanation
        if decision.spot is None and decision.mitigation is None:
            kind = "CureEnded"
        elif acted:
            kind = "CureApplied"
        else:
            kind = "CureRefused"
        spot = decision.spot
        facts = MitigationNotice(
            decision.mitigation,
            description=description,
            shard=_get_affected_shard(decision),
            node=None if spot is None else spot.node,
        )
        message = summarize_decision(decision, acted=acted) + (f" ({failure})" if failure else "")
        self._emitter.emit(kind, message, facts=facts)
        self.decisions.append(
            DecisionStatus(self._emitter.clock.wall_time(), decision.mitigation, description, acted)
        )


def summarize_decision(decision: Decision, *, acted: bool) -> str:
    """Returns a short sentence on what the mitigator does. The decision's explanation has the reasons."""
    if decision.spot is None:
        return decision.explanation
    if decision.mitigation is None:
        return f"the mitigator can do nothing: {decision.explanation}"
    verb = "relieves" if acted else "would relieve"
    return f"the mitigator {verb} {decision.spot.node} by {_MITIGATION_PHRASES[decision.mitigation]}"


def describe_relief(spot: HotSpot, loads: LoadSamples, now_s: float) -> str:
    """Returns a sentence on how a hot spot ended. The node has cooled, but its key may still be popular."""
    if all(sample.node != spot.node for sample in loads.get_recent(now_s)):
        return f"{spot.node}, which was a hot spot, no longer reports its load"
    relief = f"{spot.node} is no longer a hot spot"
    if spot.kind == "key" and spot.key is not None:
        name = spot.key.decode("utf-8", "replace")
        share = next((hot.share for hot in loads.find_hot_keys(now_s) if hot.key == name), 0.0)
        if share >= POPULAR_SHARE:
            return f"{relief}, although {spot.label} still gets {share:.0%} of all operations"
    return relief


def _get_hot_shard(spot: HotSpot) -> int | None:
    """Returns the shard that causes a hot spot; None if the cause is a whole node or a single key."""
    return spot.shard if spot.kind in ("range", "frontier") else None


def _get_affected_shard(decision: Decision) -> int | None:
    """Returns the shard that a decision changes, or else the shard that is hot, if any."""
    if decision.action is not None and not isinstance(decision.action, SetRule | DropRule):
        return decision.action.shard
    return None if decision.spot is None else _get_hot_shard(decision.spot)


def apply_action(old: ShardMap, action: Action, reason: str) -> ShardMap:
    """Returns the next map, in which the action is done, or started if it has to copy data.

    Raises ChangeRefused if the map does not allow the action.
    """
    match action:
        case TransferLeadership(shard, to):
            return changes.set_preferred_leader(old, shard, to)
        case MoveShard(shard, nodes):
            return changes.begin_move(old, shard, nodes, reason)
        case SplitShard(shard, at, nodes):
            return changes.begin_split(old, shard, at, nodes, reason)
        case MergeShard(shard, into):
            return changes.begin_merge(old, shard, into, reason)
        case SetReaders(shard, readers):
            return changes.set_readers(old, [shard], readers)
        case SetRule(rule):
            return changes.set_rule(old, rule)
        case DropRule(rule):
            return changes.drop_rule(old, rule)


def needs_rebalancing(shard_map: ShardMap) -> bool:
    """Returns whether a node is unsettled or leaving, and no move is in progress."""
    return not shard_map.moves and any(node.leaving or not node.settled for node in shard_map.nodes.values())


def apply_rebalancing(old: ShardMap, loads: Mapping[ShardId, float] | None) -> ShardMap:
    """Returns the map with the next steps for joining or leaving nodes, up to MAX_CONCURRENT_MOVES moves.

    Finishes the rebalancing if no steps are left, and returns the same map if none is needed.
    """
    if not needs_rebalancing(old):
        return old
    leaving = [name for name, node in old.nodes.items() if node.leaving]
    joining = [name for name, node in old.nodes.items() if not node.settled and not node.leaving]
    reason = f"draining {', '.join(leaving)}" if leaving else f"{', '.join(joining)} has joined"
    if len(joining) == len(old.nodes):
        reason = changes.SPREADING
    steps = rebalance(old, loads)
    if not steps:
        return changes.finish_rebalancing(old)
    planned = old
    moves = 0
    for step in steps:
        if isinstance(step, MoveShard):
            moves += 1
            if moves > MAX_CONCURRENT_MOVES:
                break
        planned = apply_action(planned, step, reason)
    return planned
