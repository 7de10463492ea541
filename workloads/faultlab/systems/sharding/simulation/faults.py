"""The faults of a sharded store: the common ones, move requests, and faults triggered by a move's steps."""

from collections.abc import Callable, Iterable, Mapping
from functools import partial
from random import Random
from typing import Any, ClassVar

import msgspec

from faultlab.contract.sharding import MoveOrder
from faultlab.runtime.resp.encoder import Result
from faultlab.runtime.resp.handler import Kind
from faultlab.sim.action import Action
from faultlab.sim.faults import Faults, Undo, undo_nothing
from faultlab.sim.loop import MS
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.node import ShardNode
from faultlab.systems.sharding.placement.shard_map import DIRECTORY, Cached, Move, ShardMap

from .cluster import ShardsSimulation
from .plan import TARGETED_FAULT_WEIGHTS

_MAX_ORDER_RETRIES = 5
_ORDER_RETRY_NS = 10 * MS
_SLOW_DELAY_TIMEOUTS = 2.0
"""The frame delay of a slowed node, in election timeouts."""


class ShardsFaults(Faults):
    """Injects a plan's faults into a sharded store."""

    _simulation: ShardsSimulation

    def __init__(self, sim: ShardsSimulation, plan: Iterable[Action], keys: tuple[str, ...]) -> None:
        """`keys` are the keys that clients use, at which shards may be split."""
        super().__init__(sim, plan)
        self._keys = keys
        self._wiped: set[str] = set()
        self._armed: dict[int, Action] = {}
        sim.observer.on_step = self._on_move_step

    def order(self, action: Action, _name: str) -> Undo | None:
        """Has the directory's leader apply the change of the map that the action picks.

        Returns an undo that does nothing, or None if there is no leader or the faults have ended.
        """
        return self._submit_change(partial(self._resolve_order, action), _MAX_ORDER_RETRIES)

    def arm(self, action: Action, _name: str) -> Undo | None:
        """Arms a fault that fires at a step of a move, and returns an undo that does nothing."""
        self._armed[action.id] = action
        return undo_nothing

    def wipe(self, action: Action, name: str) -> Undo | None:
        """Cuts a node's power and wipes its disk, and returns the function that restarts it.

        Returns None if the node has no process, there is no map yet, or a group could lose its majority, as
        while another wiped node has not rejoined.
        """
        sim = self._simulation
        if sim.options.replicas < 3 or sim.config.directory == (name,) or sim.observer.map is None:
            return None
        for other in self._wiped - {name}:
            process = sim.machines[other].process
            if process is None or process.node.rejoin.explain_waiting() is not None:
                return None
        undo = self.stop(action, name, power=True)
        if undo is not None:
            self._wiped.add(name)
            sim.wipe(name)
        return undo

    def _submit_change(self, change_map: Callable[[ShardMap], ShardMap], retries: int) -> Undo | None:
        """Has the directory's leader apply `change_map` to the shard map.

        Returns an undo that does nothing, or None if there is no leader or the faults have ended.
        """
        leader = self._simulation.find_leader()
        if leader is None or self.has_ended:
            return None
        leader.enter(self._apply_change, leader.node, change_map, retries)
        return undo_nothing

    def _apply_change(
        self, node: ShardNode, change_map: Callable[[ShardMap], ShardMap], retries: int
    ) -> None:
        """Has the node's controller write the changed map, and retries later if the controller is busy.

        Does nothing if the node has no map or the change is refused.
        """
        current = node.maps.current
        if current is None:
            return
        try:
            new = change_map(current)
        except changes.ChangeRefused:
            return
        if not node.controller.change(new, lambda _: None) and retries:
            self._simulation.loop.after(_ORDER_RETRY_NS, self._submit_change, change_map, retries - 1)

    def _resolve_order(self, action: Action, current: ShardMap) -> ShardMap:
        """Returns the shard map after the operation that the action's seed picks; raises ChangeRefused."""
        rng = Random(action.pick)
        shards = sorted(current.shards)
        shard = rng.choice(shards)
        match action.detail:
            case "move":
                nodes = rng.sample(self._simulation.options.names, len(current.shards[shard].nodes))
                order = MoveOrder(do="move", shard=shard, to=tuple(nodes))
            case "split":
                at = rng.choice(self._keys)
                order = MoveOrder(do="split", shard=current.make_shard_finder()(at.encode()), at=at)
            case "merge":
                order = MoveOrder(do="merge", shard=shard, into=rng.choice(shards))
            case "cache":
                for key in rng.sample(self._keys, 3):
                    rule = Cached(key.encode(), current.mitigation.stale_reads_ms)
                    current = changes.set_rule(current, rule)
                return current
            case "uncache":
                return changes.drop_rule(current, Cached(rng.choice(self._keys).encode(), 0))
            case "readReplicas":
                return changes.set_readers(current, [shard], rng.randrange(3))
            case _:
                order = MoveOrder(do="cancel", move=rng.choice([move.id for move in current.moves] or [0]))
        return changes.apply_order(current, order)

    def _on_move_step(self, when: str, move: Move, node: str) -> None:
        """Schedules the armed faults that wait for this step of a move, to fire after the current event."""
        for action in list(self._armed.values()):
            if action.detail == when:
                del self._armed[action.id]
                self._simulation.loop.after(action.pick, self._fire, action, move, node)

    def _fire(self, action: Action, move: Move, node: str) -> None:
        """Injects an armed fault, unless the faults have ended.

        The fault cancels the move, delivers a late batch, or strikes the targeted group's leader (else
        `node`) for `action.amount` milliseconds.
        """
        if self.has_ended:
            return
        if action.kind == "cancelAt":
            self._submit_change(lambda current: changes.cancel(current, move.id), _MAX_ORDER_RETRIES)
            return
        if action.kind == "lateAt":
            self._deliver_late_batch(move)
            return
        groups = {"source": move.source_group, "target": move.target_group, "directory": DIRECTORY}
        leader = self._simulation.leader_of(groups[action.target])
        name = node if leader is None else leader.machine.name
        undo = _ARMED_INJECTORS[action.kind](self, action, name)
        if undo is None:
            return
        self._simulation.recorder.record(
            "action", name, number=action.id, text=f"strikes: {action.describe()}"
        )
        self._simulation.marks.reach(f"{action.target} lost at {action.detail.partition(' ')[2]}")
        self.active[action.id] = undo
        self._simulation.loop.after(int(action.amount * MS), self._undo, action.id)

    def _deliver_late_batch(self, move: Move) -> None:
        """Delivers a move's first batch again, as if from a former leader or a failed attempt."""
        leader = self._simulation.leader_of(move.target_group)
        batch = self._simulation.observer.first_batches.get(move.id)
        if leader is not None and batch is not None:
            leader.enter(leader.node.send_internal, move.target_group, Kind.WRITE, batch, _ignore_reply)

    def _cut_off(self, _action: Action, name: str) -> Undo | None:
        """Partitions a machine from all others in both directions, and returns the function that heals."""
        network = self._simulation.network
        others = [other for other in self._simulation.machines if other != name]
        grudge = {name: others, **{other: [name] for other in others}}
        network.cut(grudge)
        return lambda: network.repair(grudge)

    def _slow_down(self, action: Action, name: str) -> Undo | None:
        """Delays a node's messages for long enough that a new leader is elected before they arrive."""
        options = self._simulation.options
        slower = _SLOW_DELAY_TIMEOUTS * options.election_ms * MS / options.network.delay_ns
        return self.slow_links(msgspec.structs.replace(action, amount=slower), name)

    def _power_off(self, action: Action, name: str) -> Undo | None:
        """Stops a machine as by an immediate power failure, and returns the undo function, if any."""
        return self.stop(action, name, power=True)

    kinds: ClassVar[Mapping[str, Callable[[Any, Action, str], Undo | None]]] = {
        **Faults.kinds,
        "order": order,
        "wipe": wipe,
        **dict.fromkeys(TARGETED_FAULT_WEIGHTS, arm),
    }


def _ignore_reply(_: Result) -> None:
    """Discards the reply to a late batch."""


_ARMED_INJECTORS: Mapping[str, Callable[[ShardsFaults, Action, str], Undo | None]] = {
    "crashAt": Faults.crash,
    "powerAt": ShardsFaults._power_off,
    "pauseAt": Faults.pause,
    "cutAt": ShardsFaults._cut_off,
    "slowAt": ShardsFaults._slow_down,
}
