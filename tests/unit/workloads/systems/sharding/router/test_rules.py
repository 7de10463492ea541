"""Rules for hot keys: replies stay correct, even while only some of the nodes know the rule."""

import random

import pytest
from msgspec.structs import replace

from faultlab.contract.sharding import Mitigation, Partitioning
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.placement.shard_map import Scattered, SubSharded
from faultlab.systems.sharding.router.stored_names import (
    list_part_names,
    make_scattered_name,
    to_client_key,
)

from tests.unit.workloads.systems.sharding.router.shard_world import World


def leader_of(world, key):
    """The node that leads the shard of a key."""
    maps = world.nodes["n0"].maps
    group = maps.group_of(key)
    return next(
        name for name, node in world.nodes.items() if group in node.groups and node.groups[group].is_leader
    )


def rest(world, for_s):
    world.wait(lambda end=world.loop.now_s + for_s: world.loop.now_s >= end)


def hold_back(world, name):
    """Withholds the next map from a node, and returns a function that delivers it."""
    maps = world.nodes[name].maps
    take, waiting = maps.adopt, []
    maps.adopt = lambda encoded, **options: waiting.append((encoded, options))

    def let_go():
        maps.adopt = take
        for encoded, options in waiting:
            take(encoded, **options)

    return let_go


class TestSubSharded:
    RULE = SubSharded(b"likes", 8)

    def set_rule(self, old):
        permitting = Mitigation("act", allow=("subShard",), hot_at=100.0, sub_shardable_keys=("likes",))
        return changes.set_rule(replace(old, mitigation=permitting), self.RULE)

    @pytest.mark.slow
    def test_its_parts_lie_apart_and_are_known_as_the_key(self):
        world = World(shards=4)
        names = list_part_names(world.nodes["n0"].maps.current.space, b"likes", 8)
        assert {to_client_key(name) for name in names} == {b"likes"}
        assert len({world.nodes["n0"].maps.group_of(name) for name in names}) == 4

    @pytest.mark.slow
    @pytest.mark.parametrize("seed", range(3))
    @pytest.mark.parametrize("who", ["leader", "reader", "another"])
    def test_nothing_is_lost_or_read_wrongly_while_the_rule_comes_and_goes(self, seed, who):
        """One node knows the rule later than the others."""
        world, rng = World(shards=4, seed=seed, readers=int(who == "reader")), random.Random(seed)
        leader = leader_of(world, b"likes")
        maps = world.nodes["n0"].maps
        nodes = maps.members_of(maps.group_of(b"likes"))
        ignorant = {
            "leader": leader,
            "reader": nodes[1],
            "another": next(name for name in world.names if name not in nodes),
        }[who]
        directs = next(name for name, node in world.nodes.items() if node.leads_directory)
        let_go = hold_back(world, ignorant) if ignorant != directs else lambda: None
        world.order(self.set_rule)
        acknowledged = sent = 0

        def go_on(rounds):
            nonlocal acknowledged, sent
            for _ in range(rounds):
                writes = [world.send(rng.choice(world.names), "INCRBY", "likes", 2) for _ in range(5)]
                least, sent = acknowledged, sent + 10
                read = world.send(rng.choice(world.names), "GET", "likes")
                world.wait(lambda writes=writes: all(answer.results for answer in writes))
                assert all(isinstance(answer.results[0], int) for answer in writes)
                acknowledged = sent
                rest(world, 0.02)
                if read.results:
                    assert least <= int(read.results[0] or 0) <= sent

        go_on(40)
        let_go()
        rest(world, 0.5)
        go_on(60)
        assert int(world.nodes[leader_of(world, b"likes")].groups[
            world.nodes["n0"].maps.group_of(b"likes")].store.value(b"likes")) < acknowledged  # fmt: skip
        world.order(lambda old: changes.drop_rule(old, self.RULE))
        go_on(20)
        assert [world.ask("GET", "likes", at=name) for name in world.names] == [b"%d" % sent] * 4

    @pytest.mark.slow
    def test_a_counter_too_hot_for_one_node_is_served_by_all(self):
        world = World(shards=4, capacity=50.0)

        def served(for_s):
            answers, end_s = [], world.loop.now_s + for_s
            while world.loop.now_s < end_s:
                answers += [world.send(name, "INCR", "likes") for name in world.names]
                rest(world, 0.01)
            world.wait(lambda: all(answer.results for answer in answers))
            return sum(isinstance(answer.results[0], int) for answer in answers) / for_s

        before = served(1.5)
        world.order(self.set_rule)
        served(1.5)
        assert before < 70
        assert served(1.5) > 2 * before

    @pytest.mark.slow
    def test_a_node_without_a_copy_counts_in_parts_without_knowing_the_leader(self):
        world = World(shards=4)
        maps = world.nodes["n0"].maps
        nodes = maps.members_of(maps.group_of(b"likes"))
        assert leader_of(world, b"likes") == nodes[0]  # so it is never sent elsewhere, and need not ask
        outsider = next(name for name in world.names if name not in nodes)
        world.order(self.set_rule)
        for _ in range(80):
            world.ask("INCR", "likes", at=outsider)
            rest(world, 0.02)
        assert world.ask("INCR", "likes", at=outsider) < 40
        assert world.ask("GET", "likes", at=outsider) == b"81"


FROM_100 = Scattered(b"order:", b"order:000100", 16)


@pytest.fixture(scope="module")
def orders():
    world = World(shards=4, partitioning=Partitioning("range", ("g", "n", "t")))
    assert [world.ask("SET", f"order:{number:06}", number) for number in range(90)] == ["+OK"] * 90
    ignorant = "n3" if world.nodes["n3"].leads_directory is False else "n2"
    let_go = hold_back(world, ignorant)
    world.order(lambda old: changes.set_rule(old, FROM_100))
    answers = [world.send(ignorant, "SET", f"order:{number:06}", number) for number in range(90, 110)]
    rest(world, 0.5)
    let_go()
    world.wait(lambda: all(answer.results for answer in answers))
    assert [answer.results for answer in answers] == [["+OK"]] * 20
    for number in range(110, 200):
        assert world.ask("SET", f"order:{number:06}", number, at=f"n{number % 4}") == "+OK"
    return world


class TestScattered:
    @pytest.mark.slow
    def test_new_keys_go_to_all_shards_and_old_ones_stay(self, orders):
        current = orders.nodes["n0"].maps.current
        names = [
            make_scattered_name(current.space, FROM_100, b"order:%06d" % number) for number in range(100, 200)
        ]
        assert len({orders.nodes["n0"].maps.group_of(name) for name in names}) == 4

    def test_every_key_is_found_whoever_wrote_it(self, orders):
        keys = [f"order:{number:06}" for number in range(200)]
        assert [orders.ask("GET", key, at="n2") for key in keys] == [b"%d" % number for number in range(200)]
        assert orders.ask("MGET", *keys) == [b"%d" % number for number in range(200)]

    def test_commands_work_as_on_any_key(self, orders):
        assert orders.ask("INCR", "order:000500") == 1
        assert orders.ask("EXISTS", "order:000500", "order:000501") == 1
        assert orders.ask("DEL", "order:000500") == 1
        assert orders.ask("DEL", "order:000500") == 0
        assert orders.ask("RPUSH", "order:000501", "a", "b") == 2
        assert orders.ask("LRANGE", "order:000501", 0, -1) == [b"a", b"b"]
        assert orders.ask("TYPE", "order:000501") == "+list"
        assert orders.ask("DEL", "order:000501") == 1

    def test_a_range_finds_them_in_order(self, orders):
        keys = [b"order:%06d" % number for number in range(200)]
        cursor, seen = b"0", []
        while not seen or cursor != b"0":
            cursor, page = orders.ask("RANGE", "", "", "LIMIT", 30, "CURSOR", cursor)
            assert len(page) <= 30
            seen += page
        assert seen == keys
        assert orders.ask("RANGE", "order:000098", "order:000102", "VALUES")[1] == [
            part for number in range(98, 102) for part in (b"order:%06d" % number, b"%d" % number)
        ]

    def test_they_are_counted_and_listed_under_their_own_names(self, orders):
        assert (
            orders.ask("DBSIZE"),
            orders.ask("COUNT"),
            orders.ask("SUM"),
        ) == (200, 200, sum(range(200)))
        assert orders.ask("COUNT", "order:000095", "order:000105") == 10
        assert orders.ask("SUM", "order:000199", "order:1") == 199
        assert orders.ask("COUNT", "0", "a") == 0
        assert len(orders.ask("KEYS", "order:0001*")) == 100
        cursor, seen = b"0", []
        while not seen or cursor != b"0":
            cursor, page = orders.ask("SCAN", cursor, "MATCH", "order:*5")
            seen += page
        assert sorted(seen) == [b"order:%06d" % number for number in range(5, 200, 10)]
