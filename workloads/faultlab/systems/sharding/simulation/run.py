"""Runs one seed: faults while shards move, and then a recovery phase in which all moves must finish.

Afterwards each token must have one owner, the one that the map names. Every node must know that map, and run
exactly the groups that it assigns. Finally clients read every key, which exposes lost or duplicated writes.
"""

from collections.abc import Sequence
from itertools import product
from typing import Any

from faultlab.history.events import EventType
from faultlab.runtime.resp.encoder import Result
from faultlab.sim.action import Action
from faultlab.sim.loop import MS
from faultlab.sim.outcome import SimulationOutcome
from faultlab.sim.runner import collect_garbage_afterwards, run_phases
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import Trace
from faultlab.systems.raft.simulation.clients import ClientPool, ClientRequest
from faultlab.systems.raft.simulation.run import check_linearizability
from faultlab.systems.sharding.placement.shard_map import DIRECTORY

from .cluster import ShardsSimulation
from .faults import ShardsFaults
from .options import Options

_READS_BY_KEY_PREFIX = {"r": ("GET", ()), "c": ("GET", ()), "l": ("LRANGE", (b"0", b"-1"))}
_POLL_NS = 50 * MS


class StoreClientPool(ClientPool):
    """Clients that read every key at the end."""

    unread: dict[str, None]

    def next_request(self, client: int) -> ClientRequest | None:
        """Returns a read of a key that is still unread, or else a normal request; None once all operations
        have started.
        """
        if not self.unread:
            return super().next_request(client)
        key = next(iter(self.unread))
        self.unread[key] = self.unread.pop(key)  # Rotate, so that the next client reads another key.
        name, extra_args = _READS_BY_KEY_PREFIX[key[0]]
        return ClientRequest(name, (key.encode(), *extra_args), "get", key)

    def record(
        self, process: int, kind: EventType, request: ClientRequest, value: Any, error: str | None = None
    ) -> None:
        """Records the operation, and marks a key as read after a successful read."""
        super().record(process, kind, request, value, error)
        if kind == "ok" and request.f == "get":
            self.unread.pop(request.key, None)

    def check_reply(self, client: int, request: ClientRequest, result: Result) -> None:
        """Checks a reply, including that no list has a value twice. These clients use no sessions."""
        if request.name == "LRANGE" and isinstance(result, list) and len({*map(str, result)}) < len(result):
            self._listener.report_violation(
                "", f"exactly once: the list {request.key} has a value twice: {result}"
            )
        super().check_reply(client, request, result)


def simulate(
    seed: int, options: Options, plan: Sequence[Action], rule: str | None = None, trace: Trace | None = None
) -> SimulationOutcome:
    """Runs one seed. `rule` is switched off in all nodes, and `trace` is called with every event."""
    with collect_garbage_afterwards():
        return _run(seed, options, plan, rule, trace)


def _run(
    seed: int, options: Options, plan: Sequence[Action], rule: str | None, trace: Trace | None
) -> SimulationOutcome:
    """Builds the store, clients and faults, then runs chaos, recovery and the linearizability check."""
    streams = RandomStreams(seed)
    sim = ShardsSimulation(streams, options, rule, trace)
    key_numbers = range(options.clients.keys)
    keys = tuple(f"{prefix}{number}" for prefix, number in product(_READS_BY_KEY_PREFIX, key_numbers))
    pool = StoreClientPool(
        sim.loop,
        streams.clients,
        options.clients,
        options.network.delay_ns,
        options.chaos_ns,
        lambda: options.names,
        sim.submit,
        sim.recorder,
        sim,
    )
    pool.unread = {}
    faults = ShardsFaults(sim, plan, keys)

    def start() -> None:
        for name in options.names:
            sim.start(name)
        sim.loop.after(2 * options.election_ms * MS, pool.start)

    return run_phases(
        sim,
        start=start,
        chaos_ns=options.chaos_ns,
        after_chaos=(lambda: _recover(sim, faults, pool, keys), lambda: check_linearizability(sim, pool)),
        violation=lambda: sim.violation,
        operations=lambda: pool.operations,
    )


def _recover(sim: ShardsSimulation, faults: ShardsFaults, pool: StoreClientPool, keys: Sequence[str]) -> None:
    """Heals all faults, waits for the store to settle, and has clients read every key.

    Reports a liveness violation if that takes longer than `recovery_ns`.
    """
    faults.end_all()
    sim.network.heal()
    for name, machine in sim.machines.items():
        machine.down_reasons.clear()
        machine.repair()
        sim.start(name)
    sim.recorder.record("phase", text="recovery")
    pool.start_burst(pool.remaining)
    end_ns = sim.loop.now + sim.options.recovery_ns
    unfinished: str | None = ""
    while unfinished is not None and sim.loop.now < end_ns and sim.violation is None:
        sim.loop.run(sim.loop.now + _POLL_NS)
        unfinished = describe_unfinished_work(sim)
    pool.unread = dict.fromkeys(keys)
    pool.start_burst(len(keys))
    while unfinished is None and pool.unread and sim.loop.now < end_ns and sim.violation is None:
        sim.loop.run(sim.loop.now + _POLL_NS)
    if sim.violation is None and (unfinished is not None or pool.unread):
        unfinished = unfinished or f"no client could read {', '.join(pool.unread)}"
        sim.report_violation(
            "", f"liveness: {sim.options.recovery_ns / 1e9:.0f} s after the last fault {unfinished}"
        )


def describe_unfinished_work(sim: ShardsSimulation) -> str | None:
    """Describes the first sign that the store has not settled, or returns None if it has.

    A settled store has no moves, every running node is ready and has the latest map and its groups, and every
    shard has its ranges and a leader.
    """
    current = sim.observer.map
    if current is None:
        return "there is no map"
    if current.moves:
        in_progress = ", ".join(f"{move.kind} {move.id}" for move in current.moves)
        return f"the map has {in_progress} under way"
    for process in sim.list_processes():
        name = process.machine.name
        node = process.node
        if node.maps.version != current.version:
            return f"{name} has version {node.maps.version} of the map, and there is {current.version}"
        if (waiting := node.rejoin.explain_waiting()) is not None:
            return f"{name} is not ready: {waiting}"
        expected = {*current.groups_of(name), *([DIRECTORY] if name in sim.config.directory else [])}
        if expected != {*node.groups}:
            return f"{name} has the groups {sorted(node.groups)}, and should have {sorted(expected)}"
    for shard, placement in current.shards.items():
        if sim.observer.get_group(placement.group).owned != current.ranges_of(shard):
            return f"group {placement.group} does not own what the map gives shard {shard}"
        if sim.leader_of(placement.group) is None:
            return f"group {placement.group} has no leader"
    return None
