"""Real clients of Redis, with and without a map, against three nodes on loopback."""

import asyncio
import contextlib
import random
import shutil
import socket
import subprocess
import threading

import pytest
import redis
from redis.cluster import RedisCluster

from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import MoveOrder, NodeSettings, ShardsConfig, StoreSettings
from faultlab.systems.sharding.directory.changes import apply_order
from faultlab.systems.sharding.member import ShardMember
from faultlab.systems.sharding.placement.space import SLOTS
from faultlab.systems.sharding.router.topology import CLUSTER_PORT_OFFSET

from tests.support.free_ports import BLOCK, END, FIRST
from tests.support.polling import wait_until

pytestmark = pytest.mark.slow

HOST = "127.0.0.1"


def claim_ports(claims):
    """The first of nine free ports whose twins, MAP_PORT above, are free too.

    Both blocks are claimed as `free_ports` does it, until `claims` is closed: no other test is given them.
    """
    blocks = range(FIRST, END - CLUSTER_PORT_OFFSET - BLOCK, BLOCK)
    for block in random.Random().sample(blocks, len(blocks)):
        with contextlib.suppress(OSError), contextlib.ExitStack() as held:
            for port in (block, block + CLUSTER_PORT_OFFSET // BLOCK * BLOCK):
                held.enter_context(socket.socket()).bind((HOST, port))
            for port in range(block + 1, block + 10):
                for twin in (port, port + CLUSTER_PORT_OFFSET):
                    with socket.socket() as probe:
                        probe.bind((HOST, twin))
            claims.push(held.pop_all())
            return block + 1
    raise OSError("no two blocks of ports are free")


class Store:
    """A store whose nodes run in one event loop, in a thread of their own."""

    def __init__(self, directory):
        self.claims = contextlib.ExitStack()
        first = claim_ports(self.claims)
        self.ports = [first, first + 3, first + 6]
        nodes = [
            NodeSettings(PeerAddress(f"n{at}", HOST, port, port + 1, port + 2))
            for at, port in enumerate(self.ports)
        ]
        names = tuple(node.address.name for node in nodes)
        self.loop = asyncio.new_event_loop()
        self.thread = threading.Thread(target=self.loop.run_forever)
        self.thread.start()
        self.members = [
            self.run(self.begin(directory / name, ShardsConfig(
                "t", StoreSettings(tuple(nodes)), names, shards=6, replicas=2, election_timeout_ms=150,
                heartbeat_interval_ms=30, data_dir=str(directory / name),
            ), name))
            for name in names
        ]  # fmt: skip

    async def begin(self, directory, config, name):
        directory.mkdir()
        member = ShardMember(config, name, HOST, 256 * 2**20)
        await member.start()
        return member

    def run(self, coroutine):
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result(20)

    async def call(self, function):
        return function()

    def end(self):
        for member in self.members:
            self.run(member.stop())
        self.loop.call_soon_threadsafe(self.loop.stop)
        self.thread.join()
        self.loop.close()
        self.claims.close()


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    store = Store(tmp_path_factory.mktemp("store"))
    wait_until(lambda: all(member.not_ready() is None for member in store.members))
    yield store
    store.end()


def test_a_plain_client_sees_one_redis(store):
    client = redis.Redis(port=store.ports[0])
    assert client.info("cluster") == {"cluster_enabled": 1}
    assert client.mset({f"plain:{number}": number for number in range(50)})
    assert client.mget("plain:7", "plain:8", "nobody") == [b"7", b"8", None]
    assert len(set(client.scan_iter("plain:*"))) == len(client.keys("plain:*")) == 50
    assert client.delete(*client.keys("plain:*")) == 50


def test_a_node_shows_the_memory_of_its_data_and_the_bound(store):
    client = redis.Redis(port=store.ports[0])
    memory = client.info("memory")
    assert 0 < memory["used_memory"] < memory["maxmemory"] == 64 * 2**20
    assert client.config_get("maxmemory") == {"maxmemory": str(64 * 2**20)}


def test_a_cluster_client_finds_its_way_and_notices_when_a_shard_moves(store):
    client = RedisCluster(host=HOST, port=store.ports[0])
    keys = [f"key:{number}" for number in range(60)]
    for key in keys:
        client.set(key, 0)
    everywhere = {"target_nodes": RedisCluster.PRIMARIES}
    assert client.dbsize(**everywhere) == len(client.keys(**everywhere)) == 60
    assert sorted(client.scan_iter(count=5000)) == sorted(key.encode() for key in keys)
    shard = store.members[0].status().shards[0]
    new = next(name for name in ("n0", "n1", "n2") if name not in shard.nodes)
    for member in store.members:
        node = member._node
        if node.leads_directory:
            order = MoveOrder("move", shard.id, to=(new, shard.nodes[0]))
            store.run(store.call(lambda node=node, order=order: give(node, order)))
    count = 0
    while not is_right(client, store):
        count += 1
        assert count < 400
        assert [client.incr(key) for key in keys] == [count] * 60
    assert client.mget_nonatomic(keys) == [b"%d" % count] * 60


def give(node, order):
    assert node.controller.change(apply_order(node.maps.current, order), lambda _: None)


def is_right(client, store):
    """Returns whether the client's map equals the store's, and the store's has changed."""
    status = store.members[0].status()
    if status.map_version == 1 or status.moves:
        return False
    now = RedisCluster(host=HOST, port=store.ports[1]).nodes_manager.slots_cache
    return all(client.nodes_manager.slots_cache[slot][0].port == now[slot][0].port for slot in range(SLOTS))


@pytest.mark.skipif(shutil.which("redis-cli") is None, reason="there is no redis-cli here")
def test_redis_cli_follows(store):
    def cli(port, *words):
        done = subprocess.run(
            ["redis-cli", "-c", "-p", str(port), *words],
            capture_output=True,
            text=True,
            timeout=10,
            check=True,
        )
        return done.stdout.strip()

    for port in (*store.ports, *(port + CLUSTER_PORT_OFFSET for port in store.ports)):
        assert cli(port, "SET", "who", str(port)) == "OK"
        assert cli(store.ports[0] + CLUSTER_PORT_OFFSET, "GET", "who") == str(port)
    assert "cluster_state:ok" in cli(store.ports[0], "CLUSTER", "INFO")
