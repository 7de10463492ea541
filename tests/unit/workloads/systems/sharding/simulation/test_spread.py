"""Whole nodes in virtual time, under seeded faults, which learn their locations as from the operator."""

import pytest
from msgspec.structs import replace

from faultlab.contract.sharding import StoreSettings
from faultlab.sim.loop import MS
from faultlab.sim.streams import RandomStreams
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.simulation import run
from faultlab.systems.sharding.simulation.cluster import ShardsSimulation
from faultlab.systems.sharding.simulation.options import Options, draw_options
from faultlab.systems.sharding.simulation.plan import draw_plan

from tests.unit.workloads.systems.sharding.placement.test_spread import EXAMPLE, list_crowded_shards, locate

pytestmark = pytest.mark.slow


class LocatedSimulation(ShardsSimulation):
    """Sends the directory's leader the locations of the machines that are up, ten times a second."""

    def __init__(self, layout, *arguments):
        super().__init__(*arguments)
        self.locations = [node.location for node in layout.nodes]
        self.wanted = None
        self.is_spread = False
        self.loop.after(1000 * MS, self.send_settings)

    def send_settings(self):
        self.loop.after(100 * MS, self.send_settings)
        settings = self.config.settings
        nodes = tuple(
            replace(node, location=location) if self.machines[node.address.name].process else node
            for node, location in zip(settings.nodes, self.locations, strict=True)
        )
        self.wanted = StoreSettings(nodes, settings.mitigator)
        leader = self.find_leader()
        current = leader and leader.node.maps.current
        if current and (new := changes.apply_settings(current, self.wanted)) is not current:
            leader.enter(leader.node.controller.change, new, lambda _: None)
        current = self.observer.map
        if current and [node.location for node in current.nodes.values()] == self.locations:
            crowded = list_crowded_shards(current)
            assert not (self.is_spread and crowded), f"shards {crowded} have become crowded again"
            self.is_spread |= not crowded and not current.moves

    def is_settled(self):
        current = self.observer.map
        return current and self.wanted and changes.describe_waiting_for(current, self.wanted) is None

    def run_for(self, seconds):
        self.loop.run(self.loop.now + seconds * 1000 * MS)
        assert self.violation is None


@pytest.mark.parametrize(
    ("seed", "layout"),
    list(enumerate(["a1 b1 c1 a1", "1 1 2 2 3", "a1 a2 a1 b1 b1", "1 1 1 2", "a1 a2 b1 b2 c1"], 1)),
)
def test_copies_spread_under_faults_and_orders_and_stay_so(monkeypatch, seed, layout):
    made = []
    describe_unfinished_work = run.describe_unfinished_work

    def make_simulation(*arguments):
        made.append(LocatedSimulation(locate(layout), *arguments))
        return made[0]

    monkeypatch.setattr(run, "ShardsSimulation", make_simulation)
    monkeypatch.setattr(
        run,
        "describe_unfinished_work",
        lambda simulation: (
            describe_unfinished_work(simulation) if simulation.is_settled() else "it rebalances"
        ),
    )
    streams = RandomStreams(seed)
    faults = {"crash": 2, "power": 2, "cut": 2, "pause": 1}
    options = replace(
        draw_options(streams.options), nodes=len(layout.split()), shards=5, replicas=3, faults=faults, wipes=1
    )
    run.simulate(seed, options, draw_plan(streams.stream("plan"), options))
    (simulation,) = made
    assert simulation.violation is None
    assert list_crowded_shards(simulation.observer.map) == []


def test_a_spread_store_serves_without_any_one_machine_and_moves_nothing_meanwhile():
    simulation = LocatedSimulation(EXAMPLE, RandomStreams(1), Options(shards=4), None, None)
    for name in simulation.options.names:
        simulation.start(name)
    simulation.run_for(4)
    spread = simulation.observer.map
    assert simulation.is_settled()
    for lost in (("n1", "n4"), ("n2",), ("n3",)):
        for name in lost:
            simulation.machines[name].down_reasons["test"] = None
            simulation.end_process(name, power=True, reason="test")
        simulation.run_for(3)
        assert all(simulation.leader_of(shard.group) for shard in spread.shards.values())
        for name in lost:
            simulation.machines[name].down_reasons.clear()
            simulation.start(name)
        simulation.run_for(1)
    assert simulation.observer.map == spread
