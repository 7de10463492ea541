"""A scatter rule comes into force only if none of its keys exists, whatever clients do meanwhile."""

import pytest
from msgspec.structs import replace

from faultlab.contract.sharding import Partitioning
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.placement.shard_map import Scattered

from tests.support.sentences import Mentioning
from tests.unit.workloads.systems.sharding.router.shard_world import World
from tests.unit.workloads.systems.sharding.router.test_rules import hold_back, leader_of, rest

pytestmark = pytest.mark.slow

RULE = Scattered(b"order:", b"order:100", 16)
KEY = b"order:200"


def make_world(**options):
    world = World(shards=3, partitioning=Partitioning("range", ("g", "order:5")), **options)
    rest(world, 0.2)
    return world


def find_director(world):
    return next(node for node in world.nodes.values() if node.leads_directory)


def scatter(world):
    """Starts to add the rule; returns a list that will get the failure, or ""."""
    outcomes = []
    find_director(world).controller.scatter(RULE, outcomes.append)
    return outcomes


def test_keys_that_exist_are_not_scattered():
    world = make_world()
    world.ask("SET", KEY, 1)
    outcomes = scatter(world)
    world.wait(lambda: outcomes)
    assert outcomes == [Mentioning("keys", "there already")]
    assert find_director(world).maps.current.rules == ()
    assert world.ask("INCR", KEY) == 2


def test_a_key_that_is_created_meanwhile_is_stored_once():
    scattered = set()
    for delay_ms in range(0, 12, 2):
        world = make_world()
        outcomes = scatter(world)
        rest(world, delay_ms / 1000)
        assert world.ask("INCR", KEY, at=leader_of(world, KEY)) == 1
        world.wait(lambda outcomes=outcomes: outcomes)
        assert [world.ask("INCR", KEY, at=name) for name in world.names] == [2, 3, 4, 5]
        scattered.add(outcomes == [""])
    assert scattered == {False, True}, "the write came both before and after the count"


def test_a_write_that_waited_for_capacity_does_not_slip_behind_the_count():
    world = make_world(capacity=50.0)
    leader = leader_of(world, KEY)
    for _ in range(10):
        world.send(leader, "GET", "order:001")
    queued = world.send(leader, "INCR", KEY)
    outcomes = scatter(world)
    world.wait(lambda: queued.results and outcomes)
    assert (queued.results, outcomes) == ([1], [""])
    assert world.ask("INCR", KEY) == 2


@pytest.mark.parametrize(
    ("command", "reply"), [(("KEYS", "*"), [KEY]), (("RANGE", "order:", "order:3"), [b"0", [KEY]])]
)
def test_a_node_that_does_not_know_the_rule_waits_for_it_before_it_lists_keys(command, reply):
    world = make_world()
    leaders = {name for name, node in world.nodes.items() if any(g.is_leader for g in node.groups.values())}
    late = min(set(world.names) - leaders)
    let_go = hold_back(world, late)
    outcomes = scatter(world)
    world.wait(lambda: outcomes)
    assert (outcomes, world.ask("SET", KEY, 1, at=min(leaders))) == ([""], "+OK")
    listing = world.send(late, *command)
    rest(world, 0.2)
    let_go()
    world.wait(lambda: listing.results)
    assert listing.results == [reply]


def test_keys_are_not_scattered_while_their_shard_moves():
    world = make_world()
    world.order(lambda old: changes.begin_merge(old, 3, 1, "a test"))
    assert scatter(world) == [Mentioning("shard", "move")]


def test_a_rule_that_a_former_leader_left_pending_is_dropped():
    world = make_world()
    world.order(lambda old: changes.set_rule(old, replace(RULE, pending=True)))
    assert world.ask("INCR", KEY) == 1
    assert find_director(world).maps.current.rules == ()
