"""The bound on a node's data holds for all its groups together, whether it leads or follows them."""

import pytest

from faultlab.systems.raft.kv.data.keyspace import Keyspace
from faultlab.systems.raft.kv.growth import OUT_OF_MEMORY
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.store.chunks import ChunkBuffer

from tests.unit.workloads.systems.sharding.router.shard_world import World

pytestmark = pytest.mark.slow

SMALL = 1_200_000
"""A memory limit that leaves 100,000 bytes for data."""
VALUE = b"x" * 5000


def fill(world):
    """Writes until the store refuses, and returns the keys that it accepted."""
    keys = []
    while (reply := world.ask("SET", f"k{len(keys)}", VALUE)) == "+OK" and len(keys) < 100:
        keys.append(f"k{len(keys)}")
    assert reply == OUT_OF_MEMORY
    return keys


def pause(world, seconds):
    end_s = world.loop.now_s + seconds
    world.wait(lambda: world.loop.now_s >= end_s, seconds + 1)


def test_a_node_that_only_follows_bounds_its_shards_even_while_it_is_down():
    world = World(nodes=3, shards=4, memory_limits={"n2": SMALL})
    for shard in world.nodes["n0"].maps.current.shards:
        world.order(lambda current, shard=shard: changes.set_preferred_leader(current, shard, "n0"))
    leader = world.nodes["n0"]
    world.wait(lambda: all(member.is_leader for member in leader.groups.values() if member.shard), 20)
    pause(world, 1)
    keys = fill(world)
    pause(world, 1)
    memory = world.nodes["n2"].memory
    assert 0 <= memory.used_bytes - memory.max_data_bytes < 2 * len(VALUE)
    assert world.ask("MSET", *(word for key in keys for word in (key, "v"))) == OUT_OF_MEMORY
    world.down.add("n2")
    assert world.ask("SET", "new", "v") == OUT_OF_MEMORY
    assert world.ask("GET", keys[0]) == VALUE
    assert world.ask("DEL", *keys[:3]) == 3
    assert world.ask("SET", "new", "v") == "+OK"


def find_move_to(world, node):
    """Returns a shard that `node` lacks, and its nodes with one of them replaced by `node`."""
    shards = world.nodes["n0"].maps.current.shards
    shard = next(shard for shard, placement in shards.items() if node not in placement.nodes)
    return shard, (*shards[shard].nodes[:2], node)


def test_a_shard_moves_from_full_nodes_to_an_empty_one():
    world = World(shards=1, memory_limits=dict.fromkeys(("n0", "n1", "n2", "n3"), SMALL))
    (placement,) = world.nodes["n0"].maps.current.shards.values()
    (empty,) = set(world.names) - set(placement.nodes)
    shard, nodes = find_move_to(world, empty)
    keys = fill(world)
    assert world.ask("DEL", keys.pop(), keys.pop()) == 2
    world.order(lambda current: changes.begin_move(current, shard, nodes, "test"))
    world.wait(lambda: world.nodes["n0"].maps.current.shards[shard].nodes == nodes, 20)
    assert world.ask("EXISTS", *keys) == len(keys)


def test_a_move_waits_while_it_would_overfill_its_target():
    world = World(shards=4, memory_limits={"n3": SMALL})
    shard, nodes = find_move_to(world, "n3")
    maps = world.nodes["n0"].maps
    keys = [key for number in range(200) if maps.shard_of(key := b"k%d" % number) == shard][:30]
    for key in keys:
        assert world.ask("SET", key, VALUE) == "+OK"
    pause(world, 1)
    world.order(lambda current: changes.begin_move(current, shard, nodes, "test"))
    pause(world, 5)
    assert maps.current.moves
    assert world.nodes["n3"].memory.used_bytes < len(VALUE)
    assert world.ask("DEL", *keys[10:]) == 20
    world.wait(lambda: maps.current.shards[shard].nodes == nodes, 20)
    assert world.ask("EXISTS", *keys) == 10


def test_chunks_in_a_snapshot_do_not_stay_counted_as_data():
    chunks = ChunkBuffer()
    chunks.add(0, 2, VALUE)
    data = Keyspace(chunks.add_to_snapshot({}))
    ChunkBuffer().restore_from(data)
    assert data.used_bytes == 0
