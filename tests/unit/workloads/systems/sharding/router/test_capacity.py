"""A node serves as many operations a second as its capacity says, and measures them."""

import random
from types import SimpleNamespace

import pytest

from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.core.messages import Entry
from faultlab.systems.raft.kv.commands import COMMANDS, prepare
from faultlab.systems.sharding.mitigator.meter import Meter
from faultlab.systems.sharding.placement.intervals import EVERYTHING
from faultlab.systems.sharding.placement.space import TokenSpace
from faultlab.systems.sharding.service import MAX_QUEUE_S, AdmissionControl
from faultlab.systems.sharding.store import steps
from faultlab.systems.sharding.store.shard_store import ShardStore

from tests.unit.workloads.systems.sharding.router.shard_world import Answer, Loop, World


class Group:
    """A group that replies at once."""

    def __init__(self, loop):
        self.loop, self.group, self.shard, self.node, self.served = loop, 1, 1, self, []
        self.store = ShardStore(TokenSpace())
        self.store.apply(Entry(1, 1, steps.encode_found(EVERYTHING)))

    def submit(self, kind, command, slot):
        self.served.append((kind, command))
        slot.resolve("+OK", None, None)


class Server:
    def __init__(self, capacity):
        self.loop = Loop()
        node = SimpleNamespace(capacity=capacity)
        self.maps = SimpleNamespace(version=1, current=SimpleNamespace(nodes={"n0": node}, rules=()))
        self.meter = Meter("n0", now_s=0.0, rng=random.Random(1))
        self.group = Group(self.loop)
        self.service = AdmissionControl("n0", self.maps, self.loop, self.meter)

    def send(self, key, own=False):
        answer = Answer(self.loop)
        command = prepare(COMMANDS["SET"], [b"SET", key.encode(), b"v"])
        self.service.serve(self.group, Kind.WRITE, command, answer, own)
        return answer

    def run(self, until_s):
        while self.loop.due_s is not None and self.loop.due_s <= until_s:
            self.loop.step()
        self.loop.now_s = until_s


def test_what_is_offered_beyond_the_capacity_waits_a_little_and_is_refused_then():
    server = Server(100)
    answers = []
    for number in range(400):
        server.run(number / 200)
        answers.append(server.send(f"k{number}"))
    server.run(5)
    refused = [a for a in answers if str(a.results[0]).startswith("-BUSY n0 is at its capacity of 100 ")]
    served = [a for a in answers if a.results == ["+OK"]]
    assert len(refused) + len(served) == 400
    assert 200 <= len(served) <= 200 + 100 * MAX_QUEUE_S + 2
    waited = [answer.at_s - at / 200 for at, answer in enumerate(answers) if answer.results == ["+OK"]]
    assert waited[0] == 0
    assert max(waited) == pytest.approx(MAX_QUEUE_S, abs=0.02)
    sample = server.meter.sample(5, {1: 0})
    assert (sample.refused, sample.served) == (len(refused) / 5, len(served) / 5)


def test_requests_are_served_in_the_order_in_which_they_came():
    server = Server(1000)
    for number in range(100):
        server.send(f"{number:03}")
    server.maps.current = SimpleNamespace(nodes={"n0": SimpleNamespace(capacity=None)}, rules=())
    server.send("last")
    server.run(1)
    commands = [command for _, command in server.group.served]
    assert commands[:-1] == sorted(commands[:-1])
    assert b"last" in commands[-1]
    assert len(commands) == 101


def test_what_the_store_wants_for_itself_needs_no_capacity():
    server = Server(1)
    assert [server.send("k", own=True).results for _ in range(50)] == [["+OK"]] * 50
    assert server.meter.sample(1, {1: 0}).served == 0


@pytest.mark.slow
def test_a_nodes_operations_are_measured_where_the_shard_is_led():
    world = World(shards=2, nodes=3)
    for _ in range(200):
        world.ask("SET", "hot", "x" * 100, at="n1")
        world.ask("GET", "hot", at="n2")
    samples = [node.meter.sample(world.loop.now_s, {}) for node in world.nodes.values()]
    hot = [(shard, key) for sample in samples for shard in sample.shards for key in shard.hot]
    assert len(hot) == 1
    shard, key = hot[0]
    assert key.key == b"hot"
    assert key.reads == key.writes > 0
    assert shard.data_bytes / (key.reads + key.writes) == pytest.approx(110, rel=0.1)
