"""The rule for spreading copies over zones and machines, and the plans that keep it."""

from collections import Counter
from itertools import combinations
from random import Random

import pytest
from msgspec import UNSET
from msgspec.structs import replace

from faultlab.contract.sharding import Location, MoveOrder, Partitioning, StoreSettings
from faultlab.contract.sharding.spread import Spread
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.directory.rebalancer import apply_rebalancing
from faultlab.systems.sharding.placement.partition import make_initial_map
from faultlab.systems.sharding.placement.plan import get_placement
from faultlab.systems.sharding.placement.shard_map import MAX_GROUPS

from tests.support.sentences import assert_mentions
from tests.unit.workloads.systems.sharding.placement.samples import held, settings


def locate(layout):
    """Returns the settings for a layout such as "a1 a2 b1": each node's zone and its machine there."""
    machines = layout.split()
    nodes = settings(len(machines))
    return StoreSettings(
        tuple(
            replace(node, location=Location(machine, machine[:-1] or None))
            for node, machine in zip(nodes, machines, strict=True)
        )
    )


def measure_crowding(locations):
    """Measures without `Spread`: the sum of the squared numbers of copies by zone, and by machine."""
    zones = Counter(location.zone for location in locations)
    return [sum(count**2 for count in counts.values()) for counts in (zones, Counter(locations))]


def list_crowded_shards(shard_map):
    """Returns the shards for which trying every group of the nodes finds a better one."""
    locations = {name: node.location for name, node in shard_map.nodes.items()}
    size = len(next(iter(shard_map.shards.values())).nodes)
    best = min(map(measure_crowding, combinations(locations.values(), size)))
    return [
        shard
        for shard, placement in shard_map.shards.items()
        if measure_crowding([locations[name] for name in placement.nodes]) != best
    ]


def converge(current, wanted, loads=None):
    """Applies the settings, and carries out the rebalancer's steps until it has none."""
    current = changes.apply_settings(current, wanted)
    for _ in range(200):
        planned = apply_rebalancing(current, loads)
        if planned is current:
            assert changes.describe_waiting_for(current, wanted) is None
            return current
        current = planned
        for move in planned.moves:
            current = changes.complete_move(current, move)
    pytest.fail("the store does not stop moving")


def make_store(nodes=4, shards=8, replicas=3):
    return make_initial_map(Partitioning(), shards, replicas, settings(nodes))


EXAMPLE = locate("a1 b1 c1 a1")


@pytest.mark.parametrize(
    ("layout", "size", "chosen"),
    [
        ("a1 a2 a3 b1 c1", 3, [0, 3, 4]),
        ("1 1 2 2 3", 3, [0, 2, 4]),
        ("a1 a1 a2 b1 b1", 3, [0, 2, 3]),
        ("a1 a1 a1 b1 b2 b3", 5, [0, 1, 3, 4, 5]),
        ("1 1 1 1", 3, [0, 1, 2]),
    ],
)
def test_zones_come_before_machines_and_earlier_nodes_before_later_ones(layout, size, chosen):
    locations = {node.address.name: node.location for node in locate(layout).nodes}
    assert sorted(Spread(locations).choose(size, locations)) == [f"demo-{number}" for number in chosen]


def test_the_example_moves_only_its_four_crowded_shards_and_stays_balanced():
    located = changes.apply_settings(make_store(), EXAMPLE)
    assert len(list_crowded_shards(located)) == 4
    assert_mentions(changes.describe_waiting_for(located, EXAMPLE), "zones")
    assert_mentions(apply_rebalancing(located, None).moves[0].reason, "zones")
    reached = converge(located, EXAMPLE)
    assert (list_crowded_shards(reached), reached.last_move) == ([], 4)
    assert held(get_placement(reached), reached.nodes) == ([4, 8, 8, 4], [2, 2, 2, 2])


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(60))
def test_a_store_converges_and_stays_spread_while_it_grows_and_shrinks(seed):
    rng = Random(seed)
    machines = [rng.choice("abc"[: rng.randint(1, 3)]) + rng.choice("123") for _ in range(9)]
    replicas = rng.choice((1, 3, 3, 5))
    sizes = [rng.randint(replicas, 9) for _ in range(4)]
    current = make_store(sizes[0], rng.choice((3, 8, 24)), replicas)
    loads = rng.choice((None, {shard: rng.expovariate(1) for shard in current.shards}))
    for size in sizes:
        current = converge(current, locate(" ".join(machines[:size])), loads)
        assert (len(current.nodes), list_crowded_shards(current)) == (size, [])


def test_a_joining_node_gets_its_share_from_the_nodes_that_it_can_replace():
    reached = converge(converge(make_store(), EXAMPLE), locate("a1 b1 c1 a1 b2"))
    assert held(get_placement(reached), reached.nodes)[0] == [4, 4, 8, 4, 4]


def test_a_store_with_the_most_shards_can_still_move_them():
    assert list_crowded_shards(converge(make_store(shards=MAX_GROUPS), EXAMPLE)) == []
    with pytest.raises(changes.ChangeRefused, match=f"{MAX_GROUPS} shards"):
        changes.apply_order(make_store(shards=MAX_GROUPS), MoveOrder("split", 1))


def test_on_one_machine_locations_change_no_placement():
    unlocated = converge(make_store(), StoreSettings(tuple(settings(6))))
    located = converge(converge(make_store(), locate("1 1 1 1")), locate("1 1 1 1 1 1"))
    assert located.shards == unlocated.shards


def test_nothing_moves_while_a_location_has_never_been_known():
    partly = StoreSettings((*EXAMPLE.nodes[:2], replace(EXAMPLE.nodes[2], location=UNSET), EXAMPLE.nodes[3]))
    assert converge(make_store(), partly).last_move == 0


def test_settings_without_locations_keep_the_last_known_ones():
    reached = converge(make_store(), EXAMPLE)
    assert changes.apply_settings(reached, StoreSettings(tuple(settings(4)))) is reached


def test_a_move_that_began_before_the_locations_were_known_is_corrected():
    store = make_store(shards=1)
    begun = changes.apply_order(store, MoveOrder("move", 1, ("demo-0", "demo-3", "demo-1")))
    located = changes.apply_settings(begun, EXAMPLE)
    assert list_crowded_shards(located) == []
    assert apply_rebalancing(changes.complete_move(located, begun.moves[0]), None).moves


def test_an_order_is_completed_by_the_rule_and_refused_if_it_breaks_it():
    store = converge(make_store(shards=1), EXAMPLE)
    (move,) = changes.apply_order(store, MoveOrder("move", 1, ("demo-3",))).moves
    assert move.nodes == ("demo-3", "demo-1", "demo-2")
    for do in ("move", "split"):
        with pytest.raises(changes.ChangeRefused, match="zones or machines"):
            changes.apply_order(store, MoveOrder(do, 1, ("demo-0", "demo-3", "demo-1")))
