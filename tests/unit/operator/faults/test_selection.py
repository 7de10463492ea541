"""Whom a partition cuts off: pure, chosen by the seed, and never what was not asked for."""

import random
from typing import Any

import pytest

from faultlab.contract.run import CutEdge, FaultRecord
from faultlab_chaos.contract import grudges
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.partition.resource import NetworkPartitionSpec
from faultlab_operator.faults.partition.selection import Selection, select
from faultlab_operator.faults.resource import Side
from faultlab_operator.faults.roles import Members, members_of
from faultlab_operator.scenario.run_record import compute_client_sides
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.contract import Place

NAMES = tuple(f"demo-{index}" for index in range(5))
DEMO = Members(NAMES, "demo-2")


def chosen(topology: dict[str, Any], members: Members = DEMO, seed: int = 7, **spec: Any) -> Selection:
    parsed = NetworkPartitionSpec.model_validate({"topology": topology, "duration": "10s", **spec})
    return select(parsed, members, ("demo-load",), seed)


@pytest.mark.parametrize("seed", range(20))
def test_the_leader_and_one_more_are_in_the_minority(seed: int) -> None:
    selection = chosen({"type": "minority", "with": {"role": "leader"}, "size": 2}, seed=seed)
    assert "demo-2" in selection.cut_off
    assert len(selection.cut_off) == 2
    rest = [name for name in NAMES if name not in selection.cut_off]
    assert selection.grudge == grudges.separate(selection.cut_off, rest)


def test_the_same_seed_chooses_the_same_and_others_differ() -> None:
    topology = {"type": "minority", "with": {"role": "leader"}, "size": 2}
    sides = [chosen(topology, seed=seed).cut_off for seed in range(30)]
    assert sides == [chosen(topology, seed=seed).cut_off for seed in range(30)]
    assert len(set(sides)) == 4


@pytest.mark.parametrize("seed", range(10))
def test_what_is_called_cut_off_is_what_the_grudge_cuts_off(seed: int) -> None:
    for topology in (
        {"type": "halves"},
        {"type": "halves", "with": {"role": "follower"}},
        {"type": "minority"},
        {"type": "isolate", "with": {"role": "any"}},
        {"type": "bridge", "with": {"role": "leader"}},
    ):
        selection = chosen(topology, seed=seed)
        inside = set(selection.cut_off)
        assert 1 <= len(inside) <= 2
        # No member of the side drops another's packets, and each drops those of somebody outside.
        for name in inside:
            assert selection.grudge[name]
            if topology["type"] != "isolate":
                assert not selection.grudge[name] & inside


def test_one_way_leaves_the_other_direction_alone() -> None:
    out = chosen({"type": "oneWay", "with": {"role": "leader"}, "direction": "out"}).grudge
    assert out == {name: frozenset({"demo-2"}) for name in NAMES if name != "demo-2"}
    inwards = chosen({"type": "oneWay", "with": {"role": "leader"}, "direction": "in"}).grudge
    assert inwards == {"demo-2": frozenset(NAMES) - {"demo-2"}}


def test_groups_count_everybody_outside_the_largest_as_cut_off() -> None:
    selection = chosen({"type": "groups", "groups": [["demo-0"], ["demo-1", "demo-2"]]})
    assert len(selection.cut_off) == 3
    assert selection.grudge["demo-0"] == frozenset(NAMES) - {"demo-0"}


def test_the_ring_has_no_cut_off_side_and_counts_all_it_affects() -> None:
    assert chosen({"type": "majoritiesRing"}).cut_off == ()
    with pytest.raises(Refusal, match="write maxAffected: 5"):
        chosen({"type": "majoritiesRing"}, maxAffected=2)


@pytest.mark.parametrize(("clients", "kept_from_minority"), [("majority", True), ("minority", False)])
def test_clients_are_kept_from_one_side_in_both_directions(clients: str, kept_from_minority: bool) -> None:
    selection = chosen({"type": "minority", "with": {"role": "leader"}, "size": 2}, clients=clients)
    for name in NAMES:
        kept = (name in selection.cut_off) == kept_from_minority
        assert ("demo-load" in selection.grudge.get(name, ())) == kept
        assert (name in selection.grudge.get("demo-load", ())) == kept


def test_a_role_without_a_leader_is_not_yet() -> None:
    with pytest.raises(NotYet):
        chosen({"type": "isolate", "with": {"role": "leader"}}, Members(NAMES, None))


def test_a_single_member_cannot_be_partitioned() -> None:
    with pytest.raises(Refusal, match="more replicas"):
        chosen({"type": "isolate", "with": {"role": "any"}}, Members(("demo-0",), "demo-0"))


@pytest.mark.parametrize(
    ("spec", "sides"),
    [
        ({"clients": "both"}, lambda cut, rest: (cut, rest)),
        ({"clients": "majority"}, lambda _, rest: (rest,)),
        ({"clients": "minority"}, lambda cut, _: (cut,)),
        ({"topology": {"type": "majoritiesRing"}}, lambda *_: tuple((name,) for name in NAMES)),
    ],
)
def test_clients_have_to_reach_each_side_that_is_left_to_them(spec: dict[str, Any], sides: Any) -> None:
    selection = chosen(**{"topology": {"type": "minority"}, **spec})
    edges = tuple(CutEdge(edge.source, edge.target) for edge in selection.edges)
    record = FaultRecord("cut", "", None, None, None, None, cut_off=selection.cut_off, cut_edges=edges)
    rest = tuple(name for name in NAMES if name not in selection.cut_off)
    assert compute_client_sides(record, NAMES) == sides(selection.cut_off, rest)


def test_clients_have_to_reach_anybody_where_no_network_is_cut() -> None:
    assert compute_client_sides(FaultRecord("pause", "", None, None, None, None), NAMES) == (NAMES,)


def side(**target: str) -> list[str]:
    comparison = {"metadata": {"name": "locks"}, "spec": {"backends": [{"type": "redis"}, {"type": "etcd"}]}}
    places = SYSTEMS["LockComparison"].topology.places(comparison)
    return members_of(Side(**target), Members(tuple(places), None, places), random.Random(3))


def test_a_role_of_the_systems_own_means_all_who_have_it_and_a_part_narrows_it() -> None:
    assert side(role="holder") == ["locks-redis-holder", "locks-etcd-holder"]
    assert side(role="holder", part="etcd") == ["locks-etcd-holder"]
    assert side(role="server", part="etcd") == ["locks-etcd-0", "locks-etcd-1", "locks-etcd-2"]
    (one,) = side(role="any", part="redis")
    assert one in ("locks-redis-0", "locks-redis-clients", "locks-redis-holder")


@pytest.mark.parametrize(
    ("target", "expected"),
    [
        ({"role": "holder", "part": "redlock"}, r"part redlock.*one of redis, etcd"),
        (
            {"role": "guard", "part": "etcd"},
            r"role guard.*one of server, majority, firstServer, minority, clients, holder",
        ),
        ({"role": "leader", "part": "etcd"}, "leave part out"),
    ],
)
def test_a_role_or_part_that_nobody_has_is_refused_with_those_there_are(
    target: dict[str, str], expected: str
) -> None:
    with pytest.raises(Refusal, match=expected):
        side(**target)


def test_systems_whose_members_are_all_alike_have_no_roles_but_the_leaders() -> None:
    with pytest.raises(Refusal, match="leader, follower, followers, any"):
        members_of(Side(role="holder"), DEMO, random.Random(3))
    with pytest.raises(Refusal, match="this system has none"):
        members_of(Side(role="any", part="redis"), DEMO, random.Random(3))


PLACES = {
    "a-0": Place("replica", "a", leads=True),
    "a-1": Place("replica", "a"),
    "b-0": Place("replica", "b", leads=True),
    "c-0": Place("replica", "c"),
}
SHARDS = Members(tuple(PLACES), "b-0", places=PLACES)


@pytest.mark.parametrize(
    ("side", "expected"),
    [
        (Side(role="leader"), ["b-0"]),
        (Side(role="leader", part="a"), ["a-0"]),
        (Side(role="leader", mode="all"), ["a-0", "b-0"]),
        (Side(role="followers", part="a"), ["a-1"]),
    ],
)
def test_roles_are_resolved_in_parts_that_have_their_own_leaders(side: Side, expected: list[str]) -> None:
    assert members_of(side, SHARDS, random.Random(0)) == expected


def test_a_parts_missing_leader_is_awaited_and_its_missing_follower_is_refused() -> None:
    with pytest.raises(NotYet):
        members_of(Side(role="leader", part="c"), SHARDS, random.Random(0))
    with pytest.raises(Refusal, match="no followers"):
        members_of(Side(role="follower", part="b"), SHARDS, random.Random(0))
