import pytest
from msgspec.structs import replace

from faultlab.systems.sharding.mitigator.detect import find_hot_spots
from faultlab.systems.sharding.mitigator.load_snapshot import LoadSnapshot

from tests.unit.workloads.systems.sharding.mitigator.samples import (
    EVEN,
    NODES,
    load_snapshot,
    samples,
    shard_map,
)


def spots(loads, **changes):
    return [
        (spot.kind, spot.label, spot.node) for spot in find_hot_spots(load_snapshot(loads, **changes), 1.25)
    ]


def test_an_even_load_has_no_hot_spot():
    assert spots({}) == []


@pytest.mark.parametrize(
    ("loads", "kind", "where"),
    [
        ({1: {"reads": 300}, 5: {"reads": 50, "hot": {b"a": (30, 0)}}}, "range", "shard 1"),
        ({1: {"reads": 150, "hot": {b"a": (100, 30)}}, 5: {"reads": 130}}, "key", "key a"),
        ({1: {"writes": 300, "ahead": 0.9, "frontier": b"a:17"}}, "frontier", "shard 1"),
        ({1: {"writes": 300, "ahead": 0.2, "frontier": b"a:17"}}, "range", "shard 1"),
    ],
    ids=["range", "key", "frontier", "few new keys"],
)
def test_kinds_are_distinguished(loads, kind, where):
    assert spots(loads, by_key=True) == [(kind, where, "demo-0")]


def test_a_node_with_much_of_everything_is_hot_itself():
    a_map = shard_map()
    shards = {
        shard: replace(description, nodes=tuple(NODES))
        for shard, description in a_map.shards.items()
        if shard < 6
    }
    a_map = replace(a_map, shards=a_map.shards | shards)
    (spot,) = find_hot_spots(LoadSnapshot(a_map, samples(a_map, EVEN)), 1.25)
    assert (spot.kind, spot.label, spot.heat) == ("node", "demo-0", 2.5)


def test_slots_have_no_frontier():
    assert spots({1: {"writes": 300, "ahead": 0.9, "frontier": b"a:17"}}) == [("range", "shard 1", "demo-0")]


def test_a_node_is_hot_for_its_capacity():
    nodes = shard_map().nodes
    nodes = {
        name: replace(node, capacity=100.0 if name == "demo-2" else 300.0) for name, node in nodes.items()
    }
    assert [where for _, where, _ in spots({}, nodes=nodes)] == ["shard 3"]


def test_what_was_refused_counts():
    a_map = shard_map()
    reported = samples(a_map, EVEN)
    reported[1] = replace(reported[1], served=200.0, refused=200.0)
    assert [(spot.node, spot.heat) for spot in find_hot_spots(LoadSnapshot(a_map, reported), 1.25)] == [
        ("demo-1", 1.6)
    ]


def test_few_operations_prove_nothing():
    loads = {shard: {"reads": 1.0} for shard in EVEN}
    assert spots(loads | {1: {"reads": 5.0}}) == []
