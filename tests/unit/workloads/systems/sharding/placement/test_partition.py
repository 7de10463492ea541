"""The first map: every key has one shard, every shard owns something, and nonsense is refused with advice."""

from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from faultlab.contract.sharding import Partitioning
from faultlab.systems.sharding.placement.intervals import EVERYTHING, contains, intersection, union
from faultlab.systems.sharding.placement.partition import (
    PlacementError,
    make_initial_map,
    make_initial_regions,
)
from faultlab.systems.sharding.placement.shard_map import MAX_GROUPS
from faultlab.systems.sharding.placement.space import SLOTS, TokenSpace

from tests.support.budget import budget
from tests.unit.workloads.systems.sharding.placement.samples import KEYS, WAYS, settings


@pytest.mark.slow
@budget(40)
@given(st.sampled_from(WAYS), st.integers(1, MAX_GROUPS), st.lists(KEYS, min_size=1))
def test_every_key_has_exactly_one_shard(way, shards, keys):
    made = make_initial_map(way, shards, 1, settings(1))
    find = made.make_shard_finder()
    ranges_by_shard = {shard: made.ranges_of(shard) for shard in made.shards}
    for key in keys:
        owners = [
            shard for shard, owned in ranges_by_shard.items() if contains(owned, made.space.token_of(key))
        ]
        assert owners == [find(key)]


@pytest.mark.parametrize("way", WAYS, ids=lambda way: way.type)
@pytest.mark.parametrize("shards", [1, 2, 16, 63, MAX_GROUPS])
def test_shards_share_everything_and_each_owns_something(way, shards):
    made = make_initial_map(way, shards, 2, settings(3))
    owned = [made.ranges_of(shard) for shard in made.shards]
    assert len(owned) == shards
    assert all(owned)
    assert union(*owned) == EVERYTHING
    assert not any(intersection(first, second) for first, second in pairwise(owned))


def test_no_shard_is_left_without_a_slot_on_the_ring():
    """An empty shard is likeliest where each shard has only one point."""
    way = Partitioning(type="consistentHash", virtual_nodes=1)
    for shards in range(4, MAX_GROUPS + 1, 4):
        assert {region.shard for region in make_initial_regions(way, shards)} == {*range(1, shards + 1)}


def test_hash_gives_each_shard_one_interval_of_as_many_slots():
    made = make_initial_map(Partitioning(type="hash"), 16, 1, settings(1))
    assert made.space == TokenSpace("slots", "crc16")
    starts = [int.from_bytes(region.start) for region in made.regions]
    assert starts == list(range(0, SLOTS, SLOTS // 16))


def test_a_directory_begins_round_robin():
    made = make_initial_map(Partitioning(type="directory"), 4, 1, settings(1))
    assert [region.shard for region in made.regions[:6]] == [1, 2, 3, 4, 1, 2]


def starts(way, shards):
    return [region.start.decode() for region in make_initial_map(way, shards, 1, settings(1)).regions]


def ranges(*points):
    return Partitioning(type="range", split_points=points)


def test_split_points_that_are_given_are_taken():
    assert starts(ranges("g", "p"), 3) == ["", "g", "p"]


def test_missing_split_points_are_guessed_from_digits_and_small_letters():
    assert starts(ranges(), 4) == ["", "9", "i", "r"]
    assert starts(ranges("m"), 4) == ["", "b", "m", "t"]


def test_split_points_that_begin_alike_are_filled_up_with_their_like():
    assert starts(ranges("user:5", "user:7"), 4) == ["", "user:25", "user:5", "user:7"]


@pytest.mark.parametrize(
    ("way", "shards", "replicas", "nodes", "advice"),
    [
        (ranges("m", "c"), 3, 1, 1, r'each point once, in order: \["c", "m"\]'),
        (ranges("c", "c"), 3, 1, 1, r'each point once, in order: \["c"\]'),
        (ranges("", "c"), 3, 1, 1, r'each point once, in order: \["c"\]'),
        (ranges("a", "b", "c"), 3, 1, 1, r"`shards: 4`.*fewer points"),
        (ranges("a", "a\0"), 64, 1, 1, r"63 points.*fewer shards"),
        (Partitioning(type="hash", split_points=("a",)), 3, 1, 1, "leave them out"),
        (Partitioning(type="consistentHash", virtual_nodes=0), 3, 1, 1, "virtualNodes: 0: .* write 64"),
        (Partitioning(type="consistentHash", virtual_nodes=10**9), 3, 1, 1, "from 1 to 1000"),
        (Partitioning(), 3, 4, 3, r"3 nodes.*1 to 3"),
        (Partitioning(), 3, 0, 3, "write from 1 to 3"),
        (Partitioning(), 3, 1, 0, "add nodes"),
        (Partitioning(), MAX_GROUPS + 1, 1, 1, f"from 1 to {MAX_GROUPS}"),
        (Partitioning(), 0, 1, 1, f"from 1 to {MAX_GROUPS}"),
    ],
)
def test_what_cannot_be_done_is_refused_with_what_to_write(way, shards, replicas, nodes, advice):
    with pytest.raises(PlacementError, match=advice):
        make_initial_map(way, shards, replicas, settings(nodes))


def test_a_node_is_named_once():
    with pytest.raises(PlacementError, match="each name once"):
        make_initial_map(Partitioning(), 1, 1, [*settings(2), *settings(1)])
