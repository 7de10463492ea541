"""A cached key is linearizable under read leases, and only as stale as allowed with a time to live."""

import random

import pytest
from msgspec import UNSET
from msgspec.structs import replace

from faultlab.contract.sharding import Mitigation, MoveOrder
from faultlab.runtime.resp.handler import Kind
from faultlab.systems.raft.kv.commands import COMMANDS, prepare
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.placement.shard_map import Cached
from faultlab.systems.sharding.store import steps
from faultlab.systems.sharding.store.shard_store import LEASED, ShardStore

from tests.unit.workloads.systems.sharding.router.shard_world import Answer, World
from tests.unit.workloads.systems.sharding.router.test_rules import leader_of, rest

pytestmark = pytest.mark.slow


def cache_the_star(*, for_ms=500, mode=UNSET, readers=0):
    """Returns a store whose key `star` is 0 and cached, the key's leader, and a node without a copy of it."""
    world = World(shards=2, readers=readers)
    world.ask("SET", "star", 0)
    settings = Mitigation("act", hot_at=100.0, stale_reads_ms=for_ms, cache_mode=mode)
    world.order(lambda old: changes.set_rule(replace(old, mitigation=settings), Cached(b"star", for_ms)))
    rest(world, 0.1)
    maps = world.nodes["n0"].maps
    outsider = next(name for name in world.names if name not in maps.members_of(maps.group_of(b"star")))
    return world, leader_of(world, b"star"), outsider


def find_member(world, name):
    node = world.nodes[name]
    return node.groups[node.maps.group_of(b"star")]


def is_cached(world, name):
    """Whether the node answers a read without any message."""
    return bool(world.send(name, "GET", "star").results)


def read_until_answered(world, name, write):
    """Returns the times at which the node served the key from its cache while the write was waiting."""
    times_s = []
    while not write.results:
        if is_cached(world, name):
            times_s.append(world.loop.now_s)
        rest(world, 0.01)
    return times_s


@pytest.mark.parametrize("mode", [UNSET, "ttl"])
def test_the_leader_gets_few_of_the_reads(mode):
    world, leader, at = cache_the_star(mode=mode)
    answers = []
    for _ in range(100):
        answers += [world.send(at, "GET", "star") for _ in range(5)]
        rest(world, 0.01)

    assert all(answer.results == [b"0"] for answer in answers)
    cached, asked = (world.nodes[name].meter.sample(world.loop.now_s, {}).served for name in (at, leader))
    assert cached > 10 * asked


@pytest.mark.parametrize("mode", [UNSET, "ttl"])
def test_a_client_reads_its_own_writes(mode):
    world, _, at = cache_the_star(mode=mode)
    for _ in range(100):
        value = int(world.ask("GET", "star", at=at))
        assert is_cached(world, at)
        world.ask(*(("SET",) if value % 2 else ("MSET", "other", 1)), "star", value + 1, at=at)

    assert world.ask("GET", "star", at=at) == b"100"
    assert world.ask("DEL", "star", at=at) == 1
    assert world.ask("GET", "star", at=at) is None


@pytest.mark.parametrize("readers", [0, 2])
def test_every_node_reads_the_latest_write_which_waits_only_for_the_recall(readers):
    world, _, _ = cache_the_star(readers=readers)
    for value in range(1, 30):
        asked_s = world.loop.now_s
        assert {world.ask("GET", "star", at=name) for name in world.names} == {b"%d" % (value - 1)}
        assert all(is_cached(world, name) for name in world.names)
        assert world.loop.now_s - asked_s < 0.04
        sent_s = world.loop.now_s
        assert world.ask("SET", "star", value, at=world.names[value % 4]) == "+OK"
        assert world.loop.now_s - sent_s < 0.01


def test_with_a_time_to_live_an_answer_is_stale_but_never_older_than_allowed():
    world, _, _ = cache_the_star(for_ms=100, mode="ttl")
    rng = random.Random(1)
    written, stale = [(0, world.loop.now_s)], 0
    for value in range(1, 300):
        world.ask("SET", "star", value)
        written.append((value, world.loop.now_s))
        asked_s = world.loop.now_s
        read = int(world.ask("GET", "star", at=rng.choice(world.names)))
        assert read >= max(at for at, done_s in written if at == 0 or done_s <= asked_s - 0.1)
        stale += read < value
    assert stale > 100


def test_a_node_that_cannot_learn_of_new_settings_drops_copies_with_a_time_to_live():
    world, _, at = cache_the_star(for_ms=60_000, mode="ttl")
    world.ask("GET", "star", at=at)
    rest(world, 1)
    assert is_cached(world, at)

    world.down.update(name for name in world.names if name != at)
    rest(world, 0.5)

    assert not is_cached(world, at)


@pytest.mark.parametrize(("for_ms", "lease_s"), [(300, 0.3), (60_000, 1.0)])
def test_a_holder_that_is_cut_off_delays_a_write_for_one_lease_at_most(for_ms, lease_s):
    world, leader, holder = cache_the_star(for_ms=for_ms)
    world.ask("GET", "star", at=holder)
    world.down.add(holder)
    sent_s = world.loop.now_s

    write = world.send(leader, "SET", "star", 1)
    rest(world, lease_s / 2)
    assert world.ask("GET", "star", at=leader) == b"0", "nobody sees the write yet"
    served_s = read_until_answered(world, holder, write)

    assert write.results == ["+OK"]
    assert served_s[-1] < write.at_s <= sent_s + lease_s + 0.005
    assert not is_cached(world, holder)


def test_a_new_leader_waits_out_its_predecessors_leases():
    world, leader, holder = cache_the_star(for_ms=1000)
    world.ask("GET", "star", at=holder)
    world.down.add(holder)
    find_member(world, leader).node.changes.transfer_leadership()
    world.wait(lambda: not find_member(world, leader).is_leader)

    write = world.send(leader, "SET", "star", 1)

    assert read_until_answered(world, holder, write)
    assert write.results == ["+OK"]
    assert not is_cached(world, holder)


def test_a_key_gets_a_new_owner_only_after_its_leases_have_ended():
    world, leader, _ = cache_the_star(for_ms=1000)
    leaders = {name for name, node in world.nodes.items() for m in node.groups.values() if m.is_leader}
    holder = next(name for name in world.names if name not in leaders)
    world.ask("GET", "star", at=holder)
    world.down.add(holder)
    maps = world.nodes[leader].maps
    shard = maps.shard_of(b"star")
    order = MoveOrder(
        do="merge", shard=shard, into=next(other for other in maps.current.shards if other != shard)
    )

    world.order(lambda old: changes.apply_order(old, order))
    assert is_cached(world, holder)
    world.wait(lambda: maps.shard_of(b"star") != shard)

    assert not is_cached(world, holder)


def test_no_lease_outlasts_the_keys_deadline():
    world, _, at = cache_the_star(for_ms=1000)
    world.ask("SET", "star", 1, "PX", 200)
    deadline_s = world.loop.now_s + 0.2
    world.ask("GET", "star", at=at)
    assert is_cached(world, at)
    first_ms = world.ask("PTTL", "star", at=at)
    rest(world, 0.05)
    assert world.ask("PTTL", "star", at=at) < first_ms

    world.wait(lambda: world.loop.now_s >= deadline_s)

    assert world.ask("GET", "star", at=at) is None


def test_the_log_refuses_a_write_that_bypasses_the_recall_also_after_a_snapshot():
    world, leader, holder = cache_the_star()
    world.ask("GET", "star", at=holder)
    member = find_member(world, leader)
    for command in (prepare(COMMANDS["SET"], [b"SET", b"star", b"1"]), steps.encode_require_map_version(1)):
        answer = Answer(world.loop)
        member.node.submit(Kind.WRITE, command, answer)
        world.wait(lambda answer=answer: answer.results)
        assert answer.results == [LEASED]

    restored = ShardStore(member.store.ownership.space)
    restored.restore(member.store.freeze().chunks())
    assert [lease.holder for lease in restored.ownership.leases[b"star"].values()] == [holder]


def test_leases_do_not_pile_up_and_end_with_the_reads():
    world, leader, _ = cache_the_star(for_ms=100)
    leases = find_member(world, leader).store.ownership.leases
    for _ in range(200):
        for name in world.names:
            world.send(name, "GET", "star")
        rest(world, 0.01)
        assert len(leases.get(b"star", ())) < 32

    rest(world, 0.3)

    assert not leases


@pytest.mark.parametrize("who_knows", ["the holder", "the leader"])
def test_no_lease_is_granted_while_a_replica_runs_an_older_version(who_knows):
    world, leader, holder = cache_the_star()
    node = world.nodes[holder if who_knows == "the holder" else leader]
    node._host = node._host._replace(version_of=lambda _node: 1)

    assert world.ask("GET", "star", at=holder) == b"0"

    assert not is_cached(world, holder)
    assert not find_member(world, leader).store.ownership.leases
