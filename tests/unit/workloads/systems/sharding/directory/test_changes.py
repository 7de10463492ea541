"""What may become of a map."""

import pytest

from faultlab.contract.member import PeerAddress
from faultlab.contract.sharding import MoveOrder, NodeSettings, Partitioning, StoreSettings
from faultlab.systems.sharding.directory import changes
from faultlab.systems.sharding.directory.changes import ChangeRefused
from faultlab.systems.sharding.directory.rebalancer import apply_rebalancing
from faultlab.systems.sharding.placement.partition import make_initial_map
from faultlab.systems.sharding.placement.space import SLOT_TOKENS

from tests.support.sentences import assert_mentions


def nodes(count):
    return tuple(NodeSettings(PeerAddress(f"demo-{n}", f"demo-{n}")) for n in range(count))


@pytest.fixture
def store():
    return make_initial_map(Partitioning(), 4, 3, nodes(4))


def test_a_split_gives_the_second_part_to_a_new_shard_and_a_merge_gives_it_back(store):
    begun = changes.begin_split(store, 1, SLOT_TOKENS[1000], ("demo-0", "demo-1", "demo-3"), "hot")
    (move,) = begun.moves
    assert begun.version == store.version + 1
    assert begun.regions == store.regions, "the map says who had them until it is over"
    after = changes.complete_move(begun, move)
    assert after.make_shard_finder()(b"x") in after.shards
    assert after.ranges_of(5) == move.places
    merged = changes.begin_merge(after, 5, 1, "cool")
    merged = changes.complete_move(merged, merged.moves[0])
    assert merged.regions == store.regions
    assert merged.shards == store.shards


def test_a_shard_that_moves_goes_on_in_another_group(store):
    begun = changes.begin_move(store, 2, ("demo-3", "demo-1", "demo-2"), "")
    after = changes.complete_move(begun, begun.moves[0])
    assert after.shards[2].group == 5
    assert after.shards[2].nodes[0] == "demo-3"
    assert changes.abort_move(begun, begun.moves[0]).shards == store.shards


def test_a_group_takes_part_in_one_move_at_a_time(store):
    begun = changes.begin_merge(store, 1, 2, "")
    for shard in (1, 2):
        with pytest.raises(ChangeRefused, match=rf"shard {shard}.*already.*move"):
            changes.begin_split(begun, shard, SLOT_TOKENS[100], ("demo-0",), "")


@pytest.mark.parametrize(
    ("order", "why"),
    [
        (MoveOrder("move", shard=9), "there is no shard 9"),
        (MoveOrder("move", shard=1, to=("demo-9",)), "there is no node demo-9"),
        (MoveOrder("split", shard=1, at="x"), "one side"),
        (MoveOrder("merge", shard=1, into=1), "into itself"),
        (MoveOrder("cancel", move=3), r"move 3.*not under way"),
    ],
)
def test_orders_that_cannot_be_say_why(store, order, why):
    with pytest.raises(ChangeRefused, match=why):
        changes.apply_order(store, order)


def test_a_node_that_is_left_out_gives_everything_away_and_is_forgotten_then(store):
    settings = StoreSettings(nodes(3))
    current = changes.apply_settings(store, settings)
    assert current.nodes["demo-3"].leaving
    assert_mentions(changes.describe_waiting_for(current, settings), "demo-3", "give away")
    for _ in range(40):
        planned = apply_rebalancing(current, None)
        for move in planned.moves:
            planned = changes.complete_move(planned, move)
        if planned is current:
            break
        current = planned
    assert "demo-3" not in current.nodes
    assert all("demo-3" not in shard.nodes for shard in current.shards.values())
    assert changes.describe_waiting_for(current, settings) is None
    assert changes.apply_settings(current, settings) is current


def test_a_node_that_joins_gets_its_share(store):
    current = changes.apply_settings(store, StoreSettings(nodes(5)))
    for _ in range(40):
        planned = apply_rebalancing(current, None)
        for move in planned.moves:
            assert "demo-4 has joined" in move.reason
            planned = changes.complete_move(planned, move)
        if planned is current:
            break
        current = planned
    assert current.groups_of("demo-4")
    assert all(node.settled for node in current.nodes.values())


def test_a_node_that_is_taken_back_while_it_drains_gets_its_share_again(store):
    current = changes.apply_settings(store, StoreSettings(nodes(3)))
    current = changes.apply_settings(current, StoreSettings(nodes(4)))
    assert not current.nodes["demo-3"].leaving
    assert not current.nodes["demo-3"].settled


def test_a_split_without_a_key_halves_what_the_shard_owns(store):
    begun = changes.apply_order(store, MoveOrder("split", shard=2))
    owned, given = store.ranges_of(2), begun.moves[0].places
    assert len(given) == 1
    assert int.from_bytes(given[0].start) * 2 == int.from_bytes(owned[0].start) + int.from_bytes(owned[0].end)


def test_more_followers_answer_reads_once_the_settings_say_so(store):
    raised = changes.set_readers(store, [2], 2)
    one = changes.apply_settings(raised, StoreSettings(nodes(4), read_replicas=1))
    assert {shard: where.readers for shard, where in one.shards.items()} == {1: 1, 2: 2, 3: 1, 4: 1}
    none = changes.apply_settings(one, StoreSettings(nodes(4)))
    assert {shard: where.readers for shard, where in none.shards.items()} == {1: 0, 2: 2, 3: 0, 4: 0}


def test_both_parts_of_a_split_have_followers_that_answer_reads(store):
    current = changes.set_readers(store, store.shards, 1)
    begun = changes.begin_split(current, 1, SLOT_TOKENS[1000], ("demo-0", "demo-1", "demo-3"), "hot")
    after = changes.complete_move(begun, begun.moves[0])
    assert after.shards[1].readers == after.shards[5].readers == 1
