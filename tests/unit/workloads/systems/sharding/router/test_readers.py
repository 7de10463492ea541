"""Followers answer reads where the map says so, and never with less than has been written."""

from collections import Counter

import pytest
from msgspec.structs import replace

from faultlab.systems.sharding.directory import changes

from tests.unit.workloads.systems.sharding.router.shard_world import World


@pytest.fixture(scope="module")
def world():
    return World(shards=1)


def readers(world, number):
    world.order(lambda old: changes.set_readers(replace(old, readers=number), old.shards, number))
    world.wait(lambda: len({node.maps.version for node in world.nodes.values()}) == 1)


@pytest.mark.slow
def test_reads_are_spread_over_leader_and_readers_and_see_every_write(world):
    readers(world, 2)
    nodes = world.nodes["n0"].maps.current.shards[1].nodes
    by = Counter()
    for count in range(1, 61):
        assert world.ask("INCR", "count", at="n3") == count
        answer = world.send(world.names[count // 3 % 4], "GET", "count")
        world.wait(lambda answer=answer: answer.results)
        assert answer.results == [b"%d" % count]
        by[answer.member] += 1
    assert by.keys() == set(nodes)
    assert max(by.values()) < 40


def test_without_readers_the_leader_answers_alone(world):
    readers(world, 0)
    answers = [world.send(name, "GET", "count") for name in world.names for _ in range(5)]
    world.wait(lambda: all(answer.results for answer in answers))
    assert {answer.member for answer in answers} == {world.nodes["n0"].maps.current.shards[1].nodes[0]}


def test_a_reader_that_is_down_costs_no_answer(world):
    readers(world, 1)
    reader = world.nodes["n0"].maps.current.shards[1].nodes[1]
    world.down.add(reader)
    at = next(name for name in world.names if name != reader)
    value = world.ask("GET", "count", at=at)
    assert [world.ask("GET", "count", at=at) for _ in range(10)] == [value] * 10
    world.down.remove(reader)
