"""Whole nodes in virtual time, of which one has a disk that hangs."""

import pytest

from faultlab.sim.loop import MS
from faultlab.systems.sharding.directory import changes

from tests.unit.workloads.systems.sharding.simulation.test_missing_nodes import Store

pytestmark = pytest.mark.slow


def test_a_shard_has_another_leader_for_as_long_as_the_preferred_leaders_disk_hangs():
    store = Store()
    sim = store.simulation
    current = sim.observer.map
    shard = current.shards[current.make_shard_finder()(b"a")]
    preferred = sim.machines[shard.nodes[0]].process
    store.wait(lambda: sim.leader_of(shard.group) is preferred)
    term = preferred.node.groups[shard.group].node.core.term
    preferred.disk.hang()
    for count in range(1, 16):
        assert store.ask(shard.nodes[count % 3], "INCR", "a") == count
        sim.loop.run(sim.loop.now + sim.options.election_ms * MS)
    leader = sim.leader_of(shard.group)
    assert leader is not preferred
    assert leader.node.groups[shard.group].node.core.term == term + 1
    preferred.disk.resume()
    store.wait(lambda: sim.leader_of(shard.group) is preferred)


def test_the_directorys_leader_gives_way_when_its_disk_hangs():
    store = Store()
    sim = store.simulation
    leader = sim.find_leader()
    leader.disk.hang()
    current = leader.node.maps.current
    changed = changes.set_preferred_leader(current, 1, current.shards[1].nodes[1])
    leader.enter(leader.node.controller.change, changed, lambda _: None)
    store.wait(lambda: sim.find_leader() not in (leader, None))
    assert sim.observer.map.version == changed.version
