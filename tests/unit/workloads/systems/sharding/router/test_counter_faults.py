"""A counter that is split and folded again and again keeps its sum under the simulator's faults and moves."""

import os
import random
from functools import partial

import pytest
from msgspec.structs import replace

from faultlab.contract.sharding import Mitigation
from faultlab.sim.loop import MS
from faultlab.sim.streams import RandomStreams
from faultlab.systems.raft.kv.commands import COMMANDS, prepare
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.placement.shard_map import SubSharded
from faultlab.systems.sharding.router.continuation import CallbackSlot, is_error
from faultlab.systems.sharding.simulation.case import draw_case
from faultlab.systems.sharding.simulation.cluster import ShardsSimulation
from faultlab.systems.sharding.simulation.faults import ShardsFaults
from faultlab.systems.sharding.simulation.run import describe_unfinished_work

RULE = SubSharded(b"hits", 4)
PERMITTING = Mitigation("act", allow=("subShard",), hot_at=100.0, sub_shardable_keys=("hits",))


class Run:
    """Clients of one counter. It has at least the acknowledged increments, and at most the unrefused ones."""

    def __init__(self, seed):
        case = draw_case(seed)
        self.rng = random.Random(seed)
        self.sim = ShardsSimulation(RandomStreams(seed), case.options, None, None)
        self.faults = ShardsFaults(self.sim, case.plan, ("c", "hits", "r"))
        self.least = self.most = self.partial_replies = 0
        self.wrong, self.reads = [], []
        for name in case.options.names:
            self.sim.start(name)

    def send(self, on_reply, *words):
        spec = COMMANDS[words[0]]
        command = prepare(spec, [word.encode() for word in words], "")
        return self.sim.submit(
            self.rng.choice(self.sim.options.names), spec.kind, command, CallbackSlot(on_reply)
        )

    def on_increment(self, least, result):
        if isinstance(result, int):
            self.least += 1
            self.partial_replies += result <= least
        elif not result.startswith("-UNKNOWN "):
            self.most -= 1

    def on_read(self, least, result):
        if not is_error(result):
            self.reads.append(int(result or 0))
            if not least <= self.reads[-1] <= self.most:
                self.wrong.append((least, result, self.most))

    def change_rule(self, change):
        leader = self.sim.find_leader()
        if leader is not None and leader.node.maps.current is not None:
            new = change(replace(leader.node.maps.current, mitigation=PERMITTING), RULE)
            leader.enter(leader.node.controller.change, new, lambda _: None)

    def rest(self, for_ms):
        self.sim.loop.run(self.sim.loop.now + for_ms * MS)
        assert (self.sim.violation, self.wrong) == (None, [])

    def act(self):
        draw = self.rng.random()
        if draw < 0.02:
            self.change_rule(changes.set_rule)
        elif draw < 0.024:
            self.change_rule(changes.drop_rule)
        elif draw < 0.034:
            self.send(lambda _: None, "PERSIST", "hits")  # Changes nothing, but needs a fold.
        elif draw < 0.2:
            self.send(partial(self.on_read, self.least), "GET", "hits")
        else:
            self.most += 1
            if not self.send(partial(self.on_increment, self.least), "INCR", "hits"):
                self.most -= 1
        self.rest(10)

    def recover(self):
        """Ends the faults, and waits until the counter is folded and its rule is gone."""
        self.faults.end_all()
        self.sim.network.heal()
        for name, machine in self.sim.machines.items():
            machine.down_reasons.clear()
            machine.repair()
            self.sim.start(name)
        for _ in range(100):
            self.rest(300)
            rules = self.sim.observer.map.rules if self.sim.observer.map else ()
            if RULE in rules:
                self.change_rule(changes.drop_rule)
            elif not rules and describe_unfinished_work(self.sim) is None:
                return
        pytest.fail(f"not settled: {rules}, {describe_unfinished_work(self.sim)}")


@pytest.mark.slow
def test_no_increment_is_lost_or_counted_twice():
    partial_replies = 0
    for seed in range(3 * int(os.environ.get("FAULTLAB_FUZZ", "1"))):
        print("seed", seed)
        run = Run(seed)
        while run.sim.loop.now < run.sim.options.chaos_ns:
            run.act()
        run.recover()
        run.reads.clear()
        for _ in range(20):
            run.send(partial(run.on_read, run.least), "GET", "hits")
            run.rest(20)
        assert run.reads
        partial_replies += run.partial_replies
        run.sim.close()
    assert partial_replies > 100
