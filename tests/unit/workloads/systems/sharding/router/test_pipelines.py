"""Pipelines keep their order for each key, and a refused transaction changes nothing."""

import hiredis
import pytest
from msgspec.structs import replace

from faultlab.contract.sharding import Mitigation
from faultlab.runtime.resp.connection import RespConnection
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.placement.shard_map import SubSharded

from tests.unit.workloads.runtime.resp.test_fuzzing import Port, Socket
from tests.unit.workloads.systems.sharding.router.shard_world import World
from tests.unit.workloads.systems.sharding.router.test_rules import leader_of, rest


class Client:
    """One connection to a node."""

    def __init__(self, world, endpoint):
        self.world, self.port, self.socket = world, Port(endpoint), Socket()
        self.reader, self.sent = hiredis.Reader(), 0
        self.connection = RespConnection(self.port)
        self.connection.connection_made(self.socket)

    def send(self, *lines):
        self.sent += len(lines)
        self.connection.data_received("".join(f"{line}\n" for line in lines).encode())

    def ask(self, *lines):
        """All outstanding replies; of an error its code."""
        self.send(*lines)
        replies = []

        def complete():
            self.port.turn()
            self.reader.feed(bytes(self.socket.out))
            self.socket.out.clear()
            while (reply := self.reader.gets()) is not False:
                replies.append(str(reply).split()[0] if isinstance(reply, Exception) else reply)
            return len(replies) == self.sent

        self.world.wait(complete)
        self.sent = 0
        return replies


@pytest.fixture(scope="module")
def world():
    world = World(shards=4, readers=1)
    rest(world, 0.2)
    return world


def test_every_request_at_the_wrong_node_is_redirected(world):
    for name in set(world.names) - {leader_of(world, b"price")}:
        client = Client(world, world.redirecting_endpoints[name])
        assert client.ask("SET price old", "SET price new", "GET price") == ["MOVED"] * 3
    assert world.ask("GET", "price") is None


def test_a_replica_serves_reads_only_on_a_connection_that_asked_for_it(world):
    maps = world.nodes["n0"].maps
    endpoint = world.redirecting_endpoints[maps.members_of(maps.group_of(b"k"))[1]]
    client = Client(world, endpoint)
    assert client.ask("READONLY", "GET k", "SET k v") == [b"OK", None, "MOVED"]
    assert Client(world, endpoint).ask("GET k") == ["MOVED"]
    assert client.ask("READWRITE", "GET k") == [b"OK", "MOVED"]


@pytest.mark.parametrize("endpoints", ["endpoints", "redirecting_endpoints"])
@pytest.mark.parametrize(("end", "reply"), [("EXEC", "EXECABORT"), ("DISCARD", b"OK")])
def test_a_refused_transaction_has_not_happened(world, endpoints, end, reply):
    client = Client(world, getattr(world, endpoints)[leader_of(world, b"stock")])
    replies = client.ask("SET stock 10", "MULTI", "DECR stock", "DECR stock", end, "GET stock", "EXEC")
    assert replies == [b"OK", b"OK", "ERR", "ERR", reply, b"10", "ERR"]


def test_writes_to_one_key_keep_their_order_when_they_are_retried_during_an_election():
    world = World(shards=2)
    leader = leader_of(world, b"k")
    client = Client(world, next(endpoint for name, endpoint in world.endpoints.items() if name != leader))
    world.down.add(leader)
    for _ in range(20):
        client.send("INCR k")
        rest(world, 0.007)
    assert client.ask() == list(range(1, 21))


def test_a_node_that_only_redirects_learns_of_a_new_leader():
    world = World(shards=2)
    maps = world.nodes["n0"].maps
    nodes = maps.members_of(maps.group_of(b"k"))
    (outsider,) = set(world.names) - set(nodes)
    leader = world.nodes[nodes[0]].groups[maps.group_of(b"k")].node
    rest(world, 0.1)
    leader.changes.transfer_leadership([nodes[2]])
    rest(world, 0.05)
    world.ask("GET", "k", at=outsider, by_map=True)
    rest(world, 0.05)
    assert world.ask("GET", "k", at=outsider, by_map=True).endswith(f".{nodes[2][1:]}:17000")


@pytest.mark.slow
@pytest.mark.parametrize("split_counter", [False, True])
def test_each_node_lists_the_keys_that_it_leads(split_counter):
    world = World(shards=3)
    keys = [b"user:%d" % number for number in range(20)]
    if split_counter:
        settings = Mitigation("act", allow=("subShard",), hot_at=100.0, sub_shardable_keys=("",))
        world.order(lambda old: changes.set_rule(replace(old, mitigation=settings), SubSharded(keys[0], 4)))
        rest(world, 0.5)
    for key in keys + keys[:1] * 20:
        world.ask("INCR", key)
    for name in world.names:
        own = sorted(key for key in keys if leader_of(world, key) == name)
        size, listed, (cursor, scanned) = Client(world, world.redirecting_endpoints[name]).ask(
            "DBSIZE", "KEYS user:*", "SCAN 0 COUNT 10000"
        )
        assert (size, sorted(listed), cursor, sorted(scanned)) == (len(own), own, b"0", own)
        assert world.ask("DBSIZE", at=name) == len(keys)
