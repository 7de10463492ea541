"""Clients that keep a map, as those of Redis Cluster do, are answered rightly, and their map is corrected."""

import pytest

from faultlab.contract.sharding import Partitioning
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.placement.space import SLOTS, TokenSpace
from faultlab.systems.sharding.router.topology import compute_cluster_port

from tests.unit.workloads.systems.sharding.router.shard_world import World


class MapCachingClient:
    """A client that caches the slot map, as Redis documents it.

    It sends each request to the slot's last known owner, follows -MOVED from then on, and follows -ASK once.
    """

    def __init__(self, world):
        self.world, self.followed = world, 0
        self.names = {f"10.0.0.{number}:17000": name for number, name in enumerate(world.names)}
        self.refresh()

    def refresh(self):
        self.map = {}
        for first, last, (host, port, *_), *_ in self.world.ask("CLUSTER", "SLOTS", by_map=True):
            self.map |= dict.fromkeys(range(first, last + 1), self.names[f"{host.decode()}:{port}"])

    def ask(self, *words):
        slot = TokenSpace().slot(str(words[1]).encode())
        to = self.map[slot]
        for _ in range(4):
            answer = self.world.ask(*words, at=to, by_map=True)
            if not str(answer).startswith(("-MOVED ", "-ASK ")):
                return answer
            how, moved_slot, address = answer.split()
            assert int(moved_slot) == slot
            to = self.names[address]
            if how == "-ASK":
                continue
            self.map[slot] = to
            self.followed += 1
        raise AssertionError("sent to and fro")


@pytest.fixture(scope="module")
def world():
    return World(shards=4)


@pytest.mark.slow
def test_each_slot_has_one_leader_whichever_node_is_asked(world):
    answers = [world.ask("CLUSTER", "SLOTS", at=name) for name in world.names]
    assert all(answer == answers[0] for answer in answers)
    slots = [slot for first, last, *_ in answers[0] for slot in range(first, last + 1)]
    assert sorted(slots) == list(range(SLOTS))
    led = {bytes(node[0]) for _, _, node, *_ in answers[0]}
    assert len(led) == 4


def test_an_old_map_is_corrected_and_answers_are_right_meanwhile(world):
    client = MapCachingClient(world)
    keys = [f"key:{number}" for number in range(40)]
    assert [client.ask("SET", key, 0) for key in keys] == ["+OK"] * 40
    slots = [TokenSpace().slot(key.encode()) for key in keys]
    assert client.followed == 0
    for shard in (1, 2):
        where = world.nodes["n0"].maps.current.shards[shard].nodes
        new = next(name for name in world.names if name not in where)
        world.order(lambda old, s=shard, n=new, w=where: changes.begin_move(old, s, (n, *w[:2]), "a test"))
    count, right = 0, {}
    while not right or any(client.map[slot] != right[slot] for slot in slots):
        count += 1
        assert count < 50, "the client's map stays old"
        assert [client.ask("INCR", key) for key in keys] == [count] * 40
        if not world.nodes["n0"].maps.current.moves:
            right = MapCachingClient(world).map
    assert client.followed > 5


def test_what_every_node_is_asked_adds_up_to_the_store(world):
    for number in range(20):
        world.ask("SET", f"counted:{number}", 1)
    whole = world.ask("DBSIZE")
    assert whole >= 20
    assert sum(world.ask("DBSIZE", at=name, by_map=True) for name in world.names) == whole
    assert sum(len(world.ask("KEYS", "*", at=name, by_map=True)) for name in world.names) == whole


def test_who_keeps_no_map_is_never_sent_elsewhere(world):
    for number in range(100):
        assert world.ask("SET", f"plain:{number}", 1, at=f"n{number % 4}") == "+OK"


def test_a_slot_can_be_inspected(world):
    world.ask("MSET", "{tag}1", 1, "{tag}2", 2, "{tag}3", 3)
    slot = world.ask("CLUSTER", "KEYSLOT", "{tag}9")
    assert slot == 8338
    assert world.ask("CLUSTER", "COUNTKEYSINSLOT", slot) == 3
    assert world.ask("CLUSTER", "COUNTKEYSINSLOT", SLOTS).startswith("-ERR Invalid slot")


def test_a_store_by_range_has_no_map_for_clients():
    world = World(shards=2, nodes=1, partitioning=Partitioning("range"))
    assert world.ask("CLUSTER", "SLOTS").startswith("-ERR This instance has cluster support disabled")
    assert world.ask("SET", "a", 1, by_map=True) == "+OK"


@pytest.mark.slow
def test_a_client_gets_ask_for_a_moved_key_before_the_map_changes():
    world = World(shards=4)
    node = world.nodes["n0"]
    current = node.maps.current
    source = current.make_shard_finder()(b"a")
    group, giver = current.shards[source].group, current.shards[source].nodes[0]
    into, taker = next((s, w.nodes[0]) for s, w in current.shards.items() if w.nodes[0] != giver)
    world.ask("SET", "a", 1)
    world.order(lambda old: changes.begin_merge(old, source, into, "a test"))
    world.wait(lambda: world.nodes[giver].groups[group].store.ownership.gone)
    assert world.nodes[giver].maps.current.make_shard_finder()(b"a") == source, "the map does not say so yet"
    host, port = f"10.0.0.{taker[1:]}", compute_cluster_port(current.nodes[taker].address)
    slot = current.space.slot(b"a")
    asked, taken = (world.send(name, "INCR", "a", by_map=True) for name in (giver, taker))
    assert asked.results == [f"-ASK {slot} {host}:{port}"]
    world.wait(lambda: taken.results)
    assert taken.results == [2]
