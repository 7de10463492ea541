"""Plans: done step by step they end where they should, and each shard moves once at most."""

from collections import Counter

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from faultlab.contract.sharding import Partitioning
from faultlab.systems.sharding.mitigator.contract import MoveShard, TransferLeadership
from faultlab.systems.sharding.placement.partition import make_initial_map
from faultlab.systems.sharding.placement.plan import (
    find_split_token,
    get_placement,
    mark_settled,
    rebalance,
)
from faultlab.systems.sharding.placement.regions import reassign_ranges
from faultlab.systems.sharding.placement.shard_map import Move, Region, Shard

from tests.support.budget import budget
from tests.unit.workloads.systems.sharding.placement.samples import WAYS, held, nodes, settings, spread

replace = msgspec.structs.replace
LAYOUTS = st.integers(2, 8).flatmap(lambda count: st.tuples(st.just(count), st.integers(1, min(4, count))))


def done(store, step):
    """The map after a step of a plan."""
    match step:
        case TransferLeadership(shard, to):
            old = store.shards[shard]
            assert to in old.nodes
            new = replace(old, nodes=(to, *(name for name in old.nodes if name != to)))
        case MoveShard(shard, nodes):
            new = Shard(store.last_group + 1, nodes)
            store = replace(store, last_group=new.group)
    return replace(store, shards=store.shards | {shard: new})


def finished(store, loads=None, at_once=1):
    """Returns the final map and all actions taken. The plan is recomputed every `at_once` steps."""
    steps = []
    while todo := rebalance(store, loads):
        for step in todo[:at_once]:
            steps.append(step)
            store = done(store, step)
        assert len(steps) < 500
    return store, steps


def with_nodes(store, **changed):
    """Named nodes leave (False), or join (True)."""
    fresh = nodes(1)["demo-0"]
    known = store.nodes | {
        name: fresh if joins else replace(store.nodes[name], leaving=True) for name, joins in changed.items()
    }
    return replace(store, nodes=known)


def test_one_more_shard_moves_half_of_all_slots_with_hash_and_one_part_on_a_ring():
    shares = {}
    for way in (Partitioning(type="hash"), Partitioning(type="consistentHash")):
        old, new = (make_initial_map(way, shards, 1, settings(1)) for shards in (16, 17))
        before, after = old.list_slot_owners(), new.list_slot_owners()
        shares[way.type] = sum(a != b for a, b in zip(before, after, strict=True)) / len(before)
        targets = {target for source, target in zip(before, after, strict=True) if source != target}
        assert (targets == {17}) == (way.type == "consistentHash")
    assert shares["hash"] == pytest.approx(0.5, abs=0.03)
    assert shares["consistentHash"] == pytest.approx(1 / 17, abs=0.02)


@budget(30)
@given(st.integers(1, 40), LAYOUTS, st.integers(1, 3), st.booleans(), st.integers(1, 3))
def test_nodes_that_join_get_their_share_step_by_step(shards, layout, joining, weighed, at_once):
    count, replicas = layout
    old = make_initial_map(Partitioning(), shards, replicas, settings(count))
    store = with_nodes(old, **{f"new-{number}": True for number in range(joining)})
    loads = {shard: 1.0 + shard % 3 for shard in store.shards} if weighed else None
    reached, steps = finished(store, loads, at_once)
    moves = Counter(step.shard for step in steps if isinstance(step, MoveShard))
    assert set(moves.values()) <= {1}
    assert len(moves) <= joining * (shards * replicas // len(store.nodes) + 1)
    replica_counts, leads = held(get_placement(reached), reached.nodes)
    assert spread(replica_counts) <= 1
    assert weighed or spread(leads) <= 1
    assert rebalance(mark_settled(reached)) == ()


@pytest.mark.slow
@budget(60)
@given(st.integers(1, 40), LAYOUTS.filter(lambda layout: layout[0] > layout[1]), st.integers(1, 3))
def test_a_node_that_leaves_ends_empty_and_what_it_did_not_hold_stays(shards, layout, at_once):
    count, replicas = layout
    old = make_initial_map(Partitioning(), shards, replicas, settings(count))
    reached, steps = finished(with_nodes(old, **{"demo-0": False}), at_once=at_once)
    assert not reached.groups_of("demo-0")
    assert {step.shard for step in steps} == {
        shard for shard, nodes in get_placement(old).items() if "demo-0" in nodes
    }
    assert len(steps) == len(old.groups_of("demo-0"))
    assert all(len({*nodes}) == replicas for nodes in get_placement(reached).values())


def test_the_least_comes_first():
    old = make_initial_map(Partitioning(), 16, 3, settings(4))
    loads = {shard: float(20 - shard) for shard in old.shards}
    moved = [loads[step.shard] for step in rebalance(with_nodes(old, new=True), loads)]
    assert len(moved) == 9
    assert moved == sorted(moved)


def test_leaders_are_evened_for_a_node_that_holds_enough_and_leads_nothing():
    old = make_initial_map(Partitioning(), 16, 3, settings(4))
    for shard, members in get_placement(old).items():
        if members[0] == "demo-0":
            old = done(old, TransferLeadership(shard, members[1]))
    assert rebalance(old) == ()
    fresh = replace(old, nodes=old.nodes | {"demo-0": nodes(1)["demo-0"]})
    reached, steps = finished(fresh)
    assert all(isinstance(step, TransferLeadership) for step in steps)
    assert held(get_placement(reached), reached.nodes)[1] == [4, 4, 4, 4]


def test_while_a_shard_moves_no_other_begins():
    old = make_initial_map(Partitioning(), 16, 3, settings(4))
    under_way = Move(1, "move", 1, 1, 1, 17, ("demo-0",), old.ranges_of(1))
    store = with_nodes(old, **{"demo-3": False})
    assert rebalance(store)
    assert rebalance(replace(store, moves=(under_way,))) == ()


def test_what_was_moved_for_its_load_is_not_moved_back():
    store = make_initial_map(Partitioning(), 16, 3, settings(4))
    for shard in range(1, 5):
        store = done(store, MoveShard(shard, ("demo-3", "demo-2", "demo-1")))
    assert rebalance(store) == ()


def test_when_all_nodes_leave_everything_stays():
    old = make_initial_map(Partitioning(), 4, 1, settings(2))
    assert rebalance(with_nodes(old, **{"demo-0": False, "demo-1": False})) == ()


@pytest.mark.parametrize("way", WAYS, ids=lambda way: way.type)
@pytest.mark.parametrize("shards", [1, 3, 16])
def test_a_shard_is_split_in_the_middle_of_its_tokens(way, shards):
    store = make_initial_map(way, shards, 1, settings(1))
    for shard in store.shards:
        at = find_split_token(store, shard)
        if way.type == "range":
            before, after = (piece for piece in split(store, shard, at).regions if piece.shard in (shard, 99))
            assert (before.shard, after) == (shard, Region(at, 99))
        else:
            owners = split(store, shard, at).list_slot_owners()
            assert 0 <= owners.count(99) - owners.count(shard) <= 1


def split(store, shard, at):
    """The map after everything from there on has become shard 99."""
    tokens = [(max(start, at), end) for start, end in store.ranges_of(shard) if end is None or end > at]
    pieces = tuple(type(store.ranges_of(shard)[0])(*piece) for piece in tokens)
    return replace(store, regions=reassign_ranges(store.regions, pieces, 99))


def test_what_has_one_token_only_cannot_be_split():
    store = make_initial_map(Partitioning(), 1, 1, settings(1))
    one = replace(
        store, regions=(Region(b"", 1), Region(b"\0\1", 2)), shards={1: Shard(1, ()), 2: Shard(2, ())}
    )
    assert find_split_token(one, 1) is None
    assert find_split_token(one, 2) is not None
    keys = make_initial_map(Partitioning(type="range", split_points=("a", "a\0")), 3, 1, settings(1))
    assert find_split_token(keys, 2) is None
