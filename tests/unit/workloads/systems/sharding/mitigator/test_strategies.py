import pytest
from msgspec.structs import replace

from faultlab.contract.sharding import Location, Mitigation
from faultlab.systems.sharding.mitigator.choice import choose_mitigation, explain_refusal
from faultlab.systems.sharding.mitigator.contract import (
    MoveShard,
    SetReaders,
    SetRule,
    SplitShard,
    TransferLeadership,
)
from faultlab.systems.sharding.mitigator.detect import diagnose
from faultlab.systems.sharding.mitigator.strategies import STRATEGIES
from faultlab.systems.sharding.mitigator.strategies.contract import MAX_RULES
from faultlab.systems.sharding.placement.shard_map import MAX_GROUPS, Cached, Scattered, Shard, SubSharded

from tests.support.sentences import assert_mentions
from tests.unit.workloads.systems.sharding.mitigator.samples import load_snapshot, shard_map

CELEBRITY = {1: {"reads": 600, "writes": 100, "hot": {b"user:7": (500, 50), b"hits": (0, 40)}}}
NEW_KEYS = {8: {"writes": 500, "ahead": 0.9, "frontier": b"order:00998"}}


def proposals(mitigation, loads, settings=None, node="demo-0", **changes):
    view = load_snapshot(loads, **changes)
    return list(STRATEGIES[mitigation](diagnose(view, node), view, settings or Mitigation()))


def test_a_hot_key_is_cached_and_its_reads_go_to_all_nodes():
    (proposal,) = proposals("cache", CELEBRITY, Mitigation(stale_reads_ms=200))
    assert proposal.action == SetRule(Cached(b"user:7", 200))
    assert proposal.shift == {"demo-0": -210, "demo-1": 70, "demo-2": 70, "demo-3": 70}


def test_a_key_whose_writes_keep_emptying_the_caches_is_not_cached():
    loads = {1: {"reads": 500, "writes": 100, "hot": {b"user:7": (500, 100)}}}
    assert proposals("cache", loads) == []
    assert proposals("cache", loads, Mitigation(cache_mode="ttl"))


@pytest.mark.parametrize(
    "rule", [SubSharded(b"user:7", 4, written=False), Scattered(b"user:", b"user:5", 16)]
)
def test_a_key_that_is_stored_under_other_names_is_not_cached(rule):
    assert proposals("cache", CELEBRITY, rules=(rule,)) == []


def test_a_refusal_names_a_stale_reads_of_zero():
    view = load_snapshot(CELEBRITY)
    refusal = explain_refusal(diagnose(view, "demo-0"), view, Mitigation("act", stale_reads_ms=0))
    assert_mentions(refusal, "`cache` for user:7", "`staleReads`")


def chosen(loads, **settings):
    view = load_snapshot(loads)
    choice = choose_mitigation(diagnose(view, "demo-0"), view, Mitigation("act", **settings), lambda _: True)
    return choice and choice.proposal.action


def test_a_key_that_must_be_linearizable_is_not_cached_but_followers_may_read_it():
    loads = {1: {"reads": 900, "hot": {b"user:7": (900, 0)}}}
    assert chosen(loads) == SetRule(Cached(b"user:7", 500))
    assert isinstance(chosen(loads, linearizable_keys=("user:",)), SetReaders)


def test_the_next_key_is_cached_if_the_hottest_may_not_be():
    loads = {1: {"reads": 900, "hot": {b"user:7": (500, 0), b"news": (400, 0)}}}
    assert chosen(loads, allow=("cache",), linearizable_keys=("user:",)) == SetRule(Cached(b"news", 500))


def test_a_key_is_cached_once():
    assert proposals("cache", CELEBRITY, rules=(Cached(b"user:7", 500),)) == []


def test_only_counters_that_the_settings_name_are_counted_in_parts():
    loads = {1: {"writes": 900, "hot": {b"likes": (0, 500), b"hits": (0, 400)}}}
    assert chosen(loads, allow=("subShard",)) is None
    named = chosen(loads, allow=("subShard",), sub_shardable_keys=("hit", "view"))
    assert named == SetRule(SubSharded(b"hits", 16))


def test_a_counter_is_not_split_while_it_is_being_folded():
    earlier = SubSharded(b"hits", 4, written=False)
    (proposal,) = proposals("subShard", CELEBRITY, rules=(earlier,))
    assert proposal.action.rule.key == b"user:7"


def test_rules_are_bounded():
    rules = tuple(Cached(b"%d" % number, 500) for number in range(MAX_RULES))
    assert proposals("cache", CELEBRITY, rules=rules) == []
    assert proposals("subShard", CELEBRITY, rules=rules) == []
    assert proposals("scatter", NEW_KEYS, node="demo-3", by_key=True, rules=rules) == []


def test_new_keys_are_scattered_from_a_key_on_that_nobody_has_written():
    (proposal,) = proposals(
        "scatter", {8: {**NEW_KEYS[8], "frontier": b"order:01000"}}, node="demo-3", by_key=True
    )
    assert proposal.action == SetRule(Scattered(b"order:", b"order:06000", 16))


def test_new_keys_without_a_number_of_fixed_length_are_left_alone():
    for frontier in (b"order:00x", b"order:998"):
        loads = {8: {**NEW_KEYS[8], "frontier": frontier}}
        assert proposals("scatter", loads, node="demo-3", by_key=True) == []


def test_a_shard_is_led_by_a_cooler_member_or_copied_to_a_cooler_node():
    shards = shard_map().shards | {1: Shard(1, ("demo-0", "demo-1"))}
    changes = {"shards": shards, "nodes": shard_map().nodes}
    loads = {1: {"reads": 300}, 2: {"reads": 150}}
    actions = [proposal.action for proposal in proposals("move", loads, **changes)]
    assert actions[:2] == [TransferLeadership(1, "demo-1"), MoveShard(1, ("demo-2", "demo-1"))]


def test_nodes_that_leave_get_nothing():
    nodes = shard_map().nodes
    nodes = {name: replace(node, leaving=name != "demo-0") for name, node in nodes.items()}
    assert proposals("move", CELEBRITY, nodes=nodes) == []
    assert proposals("split", {1: {"reads": 500, "balance": b"\x04\x00"}}, nodes=nodes) == []


def test_a_range_is_cut_at_its_balance_point_where_that_is_its_own():
    (proposal,) = proposals("split", {1: {"reads": 500, "balance": b"\x04\x00"}, 6: {"reads": 50}})
    assert isinstance(proposal.action, SplitShard)
    assert (proposal.action.at, proposal.action.nodes[0]) == (b"\x04\x00", "demo-1")
    assert len({*proposal.action.nodes}) == 4
    assert proposal.shift == {"demo-0": -250, "demo-1": 250}
    assert proposals("split", {1: {"reads": 500, "balance": b"\x20\x00"}}) == []


def test_no_more_shards_than_a_store_may_have():
    a_map = shard_map()
    many = a_map.shards | {100 + number: a_map.shards[1] for number in range(MAX_GROUPS - 8)}
    assert proposals("split", {1: {"reads": 500, "balance": b"\x04\x00"}}, shards=many) == []


def test_followers_read_as_well_as_many_as_there_are():
    actions = [proposal.action for proposal in proposals("readReplicas", {1: {"reads": 500}})]
    assert actions == [SetReaders(1, 1), SetReaders(1, 2), SetReaders(1, 3)]


def locate_nodes(*machines):
    nodes = shard_map().nodes
    return {
        name: replace(nodes[name], location=Location(machine))
        for name, machine in zip(nodes, machines, strict=True)
    }


THREE_COPIES = shard_map().shards | {1: Shard(1, ("demo-0", "demo-1", "demo-2"))}


@pytest.mark.parametrize(
    ("machines", "nodes"),
    [("abca", ("demo-3", "demo-1", "demo-2")), ("abcb", ("demo-3", "demo-2", "demo-0"))],
)
def test_a_move_replaces_the_copy_on_the_new_leaders_machine_and_says_so(machines, nodes):
    found = proposals("move", {1: {"reads": 600}}, shards=THREE_COPIES, nodes=locate_nodes(*machines))
    (move,) = (proposal for proposal in found if isinstance(proposal.action, MoveShard))
    assert move.action == MoveShard(1, nodes)
    assert ("demo-0 keeps its copy" in move.reason) == ("demo-0" in nodes)


@pytest.mark.parametrize("machines", ["abca", "abcb", "abcc", "aabc"])
def test_the_new_half_of_a_split_is_on_different_machines(machines):
    loads = {1: {"reads": 600, "balance": b"\x04\x00"}}
    nodes = locate_nodes(*machines)
    (split,) = proposals("split", loads, shards=THREE_COPIES, nodes=nodes)
    assert len({nodes[name].location for name in split.action.nodes}) == 3
