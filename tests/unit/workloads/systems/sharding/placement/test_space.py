"""Tokens, ranges of tokens, and what passes from one shard to another."""

import pytest
from hypothesis import given
from hypothesis import strategies as st
from redis.crc import key_slot

from faultlab.systems.sharding.placement.intervals import Interval, contains, difference, intersection, union
from faultlab.systems.sharding.placement.regions import merge_adjacent, reassign_ranges
from faultlab.systems.sharding.placement.shard_map import Region, ShardMap
from faultlab.systems.sharding.placement.space import SLOT_TOKENS, SLOTS, TokenSpace

from tests.support.budget import budget
from tests.unit.workloads.systems.sharding.placement.samples import KEYS

pytestmark = pytest.mark.slow

PLACE = st.binary(max_size=2)
"""Tokens from a set so small that ranges often share an end."""
PIECES = st.lists(st.builds(Interval, PLACE, st.none() | PLACE), max_size=5).map(union)
REGIONS = st.dictionaries(PLACE, st.integers(1, 4), max_size=8).map(
    lambda owners: merge_adjacent(
        [Region(start, shard) for start, shard in sorted(({b"": 1} | owners).items())]
    )
)


@budget(200)
@given(KEYS)
def test_slots_are_those_of_redis_cluster(key):
    assert TokenSpace().slot(key) == key_slot(key)
    assert TokenSpace().slot(b"{" + key + b"}:profile") == key_slot(b"{" + key + b"}:profile")


@pytest.mark.parametrize("name", ["crc16", "crc32", "blake2b"])
def test_every_hash_uses_all_slots(name):
    slots = {TokenSpace("slots", name).slot(b"%d" % number) for number in range(SLOTS)}
    assert max(slots) > SLOTS * 0.99
    assert len(slots) > SLOTS * 0.6  # chance leaves out one in e


@budget(200)
@given(PIECES, PIECES, PLACE)
def test_pieces_are_sets_of_tokens(one, other, place):
    here, there = contains(one, place), contains(other, place)
    assert contains(union(one, other), place) == (here or there)
    assert contains(intersection(one, other), place) == (here and there)
    assert contains(difference(one, other), place) == (here and not there)
    assert union(difference(one, other), intersection(one, other)) == one


def owner(regions, place):
    return [region.shard for region in regions if region.start <= place][-1]


@budget(200)
@given(REGIONS, PIECES, PLACE)
def test_the_given_tokens_pass_and_no_others(regions, places, place):
    after = reassign_ranges(regions, places, 9)
    assert owner(after, place) == (9 if contains(places, place) else owner(regions, place))
    assert after == merge_adjacent(after)


@budget(50)
@given(REGIONS)
def test_the_owner_of_each_slot_is_the_one_of_its_token(regions):
    store = ShardMap(1, TokenSpace(), regions, {}, {})
    slots = range(0, SLOTS, 99)
    owners = store.list_slot_owners()
    assert len(owners) == SLOTS
    assert [owners[slot] for slot in slots] == [owner(regions, SLOT_TOKENS[slot]) for slot in slots]
