"""Whole nodes in virtual time, of which some never start or lose their disks."""

from types import SimpleNamespace

import pytest

from faultlab.contract.sharding import MoveOrder
from faultlab.sim.loop import MS
from faultlab.sim.streams import RandomStreams
from faultlab.systems.raft.kv.commands import COMMANDS, prepare
from faultlab.systems.sharding.availability import make_unavailable_error
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.directory.maps import MapCache, encode_map
from faultlab.systems.sharding.replacement import disks
from faultlab.systems.sharding.replacement.admission import admit
from faultlab.systems.sharding.simulation.cluster import ShardsSimulation
from faultlab.systems.sharding.simulation.options import Options
from faultlab.systems.sharding.simulation.run import describe_unfinished_work
from faultlab.systems.sharding.status import explain_not_ready

from tests.support.sentences import assert_mentions


class Store:
    def __init__(self, started=("n1", "n2", "n3"), replicas=3):
        self.simulation = ShardsSimulation(
            RandomStreams(1), Options(nodes=3, shards=2, replicas=replicas), None, None
        )
        for name in started:
            self.simulation.start(name)
        self.settle()

    def node(self, name):
        return self.simulation.machines[name].process.node

    def wait(self, until):
        for _ in range(1000):
            self.simulation.loop.run(self.simulation.loop.now + 10 * MS)
            assert self.simulation.violation is None
            if until():
                return
        pytest.fail(f"still waiting after 10 s: {describe_unfinished_work(self.simulation)}")

    def settle(self):
        self.wait(lambda: describe_unfinished_work(self.simulation) is None)

    def ask(self, name, *words):
        spec, results = COMMANDS[words[0]], []
        slot = SimpleNamespace(resolve=lambda result, *_: results.append(result))
        self.simulation.submit(name, spec.kind, prepare(spec, [word.encode() for word in words], ""), slot)
        self.wait(lambda: results)
        return results[0]

    def lose_disk(self, name):
        self.simulation.end_process(name, power=True, reason="test")
        self.simulation.wipe(name)
        self.simulation.start(name)


def test_two_of_three_nodes_serve_and_the_third_joins_later():
    store = Store(started=("n1", "n2"))
    assert store.ask("n1", "SET", "a", "1", "EX", "100") == "+OK"
    store.simulation.start("n3")
    store.settle()
    assert store.ask("n3", "GET", "a") == b"1"


def test_a_node_without_a_majority_names_the_missing_nodes():
    down = SimpleNamespace(connected=False)
    maps = MapCache({"n2": down, "n3": down}, ("n1", "n2", "n3"), lambda _: None)
    reason = "needs 2 of its nodes (n1, n2, n3), but n2, n3 cannot be reached"
    assert f"the directory {reason}" in make_unavailable_error(maps, None)
    maps.adopt(encode_map(Store().node("n1").maps.current))
    assert_mentions(make_unavailable_error(maps, 1), "-NOTLEADER", "shard 1", "needs 2")


def test_a_node_that_is_alone_counts_its_leaderless_shards_and_names_the_missing_nodes(monkeypatch):
    store = Store()
    for name in ("n2", "n3"):
        store.simulation.end_process(name, power=True, reason="test")
    monkeypatch.setattr(MapCache, "list_unreachable", lambda _maps, _group: ["n2", "n3"])
    store.wait(lambda: "2 of its shards" in (explain_not_ready(store.node("n1")) or ""))
    assert explain_not_ready(store.node("n1")).endswith("cannot reach n2 and n3")


def test_data_outlives_every_disk_and_new_groups_can_be_founded_afterwards():
    store = Store()
    assert store.ask("n1", "SET", "a", "1") == "+OK"
    for name in ("n1", "n2", "n3", "n1"):
        store.lose_disk(name)
        assert "lost its disk" in explain_not_ready(store.node(name))
        store.settle()
        ids = {member.node.member_id for member in store.node(name).groups.values()}
        assert ids == {f"{name}#{store.node(name).maps.current.replaced[name].version}"}
    leader = store.simulation.find_leader()
    split = changes.apply_order(leader.node.maps.current, MoveOrder("split", 1))
    leader.enter(leader.node.controller.change, split, lambda _: None)
    store.wait(lambda: len(store.simulation.observer.map.shards) == 3)
    assert store.ask("n2", "GET", "a") == b"1"


def test_two_empty_nodes_do_not_outvote_the_one_with_the_data():
    store = Store()
    store.lose_disk("n1")
    store.lose_disk("n2")
    assert store.ask("n1", "GET", "a").startswith("-")
    assert store.node("n1").groups == store.node("n2").groups == {}
    assert_mentions(explain_not_ready(store.node("n1")), "majority", "n1, n2, n3")


def test_the_disk_with_the_only_copy_of_a_shard_is_not_retired():
    store = Store(replicas=1)
    (name,) = store.simulation.observer.map.shards[1].nodes
    store.lose_disk(name)
    store.wait(lambda: f"shard 1 has no majority without {name}" in explain_not_ready(store.node(name)))
    assert not store.simulation.observer.map.replaced


def test_the_map_keeps_its_old_encoding_until_every_node_is_upgraded():
    store, versions = Store(), {"n1": 1, "n2": 0, "n3": 1}
    for name in versions:
        store.node(name).rejoin.version_of = versions.get
    store.lose_disk("n3")
    store.wait(lambda: "n2 runs an older version" in explain_not_ready(store.node("n3")))
    assert b"replacements" not in encode_map(store.simulation.observer.map)
    versions["n2"] = 1
    store.settle()


@pytest.mark.parametrize("replaced_before", [False, True])
def test_a_disk_that_turns_up_again_learns_that_it_was_replaced(replaced_before):
    store = Store()
    if replaced_before:
        store.lose_disk("n3")
        store.settle()
    maps = store.node("n3").maps
    maps.adopt(encode_map(admit(maps.current, "n3", "replacement-other")))
    assert "n3 was retired" in store.simulation.violation


def test_an_empty_disk_is_refused_even_by_a_node_that_never_met_the_old_one():
    store = Store(started=("n1", "n2"))
    store.simulation.end_process("n1", power=True, reason="test")
    store.simulation.start("n3")
    store.simulation.machines["n2"].process.enter(store.node("n2").rejoin.share_known_disks, "n3")
    known = store.node("n3").rejoin.shared.log.known_peers
    store.wait(lambda: "n1" in known)
    assert "lost its data" in disks.check_disk(known, "n1", disks.make_disk_uuid("n1", "empty"))
    assert disks.check_disk(known, "n1", disks.make_disk_uuid("n1#1", "empty")) is None
