"""A Redis Cluster as an ExistingSystem: its shards, the targets of faults, and the report on a failover."""

import random
from datetime import UTC, datetime
from typing import Any

import pytest

from faultlab.contract.run import MemberView, RunEvent
from faultlab.history.events import Event
from faultlab.history.operations import pair_events
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.resource import Side
from faultlab_operator.faults.roles import Members, members_of
from faultlab_operator.judge.leadership import is_election
from faultlab_operator.members.changes import ChangeDetector
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.existing.poller import ExternalStatus
from faultlab_operator.systems.existing.redis import add_cluster_state
from faultlab_operator.systems.existing.resource import ExistingSystem
from faultlab_operator.systems.existing.selection import ExternalPod
from faultlab_operator.systems.existing.server_status import ServerStatus, Shard
from faultlab_operator.systems.existing.status import build_store_status

from tests.support.sentences import Fact, Mentioning, assert_mentions

SYSTEM = SYSTEMS["ExistingSystem"]
NOW = datetime(2026, 1, 1, tzinfo=UTC)
S = 1_000_000_000
INFO = "cluster_state:ok\r\ncluster_slots_assigned:16384\r\n"
NODES = """\
bb 10.0.0.2:6379@16379 master - 0 1 2 connected 8192-16383 [7-<-aa]
aa 10.0.0.1:6379@16379 master - 0 1 1 connected 9 0-8 10-8191
cc 10.0.0.3:6379@16379,c.redis slave bb 0 1 2 connected
dd 10.0.0.4:6379@16379 master - 0 1 0 connected
"""
MANIFEST = {
    "apiVersion": "faultlab.dev/v1alpha1",
    "kind": "ExistingSystem",
    "metadata": {"name": "mine", "namespace": "lab", "generation": 1},
    "spec": {"selector": {"matchLabels": {"a": "b"}}, "speaks": "redis"},
}
WHOLE = {"a": ("a", 0), "b": ("b", 1), "c": ("a", 0), "d": ("b", 1)}
"""Each member's primary and shard."""


@pytest.mark.parametrize(
    ("myself", "info", "found"),
    [
        ("aa", INFO, (True, "aa", True, "shard-0")),
        ("bb", INFO, (True, "bb", True, "shard-1")),
        ("cc", INFO, (False, "bb", True, "shard-1")),
        ("dd", INFO, (False, "", True, None)),
        ("aa", INFO.replace("ok", "fail"), (True, "aa", False, "shard-0")),
        ("bb", INFO.replace("16384", "8192"), (False, "", False, None)),
    ],
)
def test_shards_are_numbered_by_their_lowest_slot(myself: str, info: str, found: tuple[Any, ...]) -> None:
    lines = [line.split(" ", 2) for line in NODES.splitlines()]
    nodes = "\n".join(f"{own} {at} {'myself,' * (own == myself)}{rest}" for own, at, rest in lines)
    seen = add_cluster_state(ServerStatus("redis", "7", "any", myself != "cc", "", True), info, nodes)
    assert (seen.leads, seen.group, seen.ready, seen.shard) == (*found[:3], Shard(found[3], 2))


def status_of(name: str, leader: str, shard: int) -> ExternalStatus:
    role = "master" if name == leader else "slave"
    return ExternalStatus(
        system="redis", program="redis", member=name, role=role, leader=leader, ready=True,
        part=f"shard-{shard}", shards=2,
    )  # fmt: skip


def manifest_of(layout: dict[str, tuple[str, int]]) -> dict[str, Any]:
    views = {name: MemberView(name, True, status_of(name, *position)) for name, position in layout.items()}
    pods = [ExternalPod(name, "127.0.0.1") for name in layout]
    return MANIFEST | {
        "status": build_store_status(ExistingSystem.parse(MANIFEST), pods, views, {}, NOW).wire()
    }


@pytest.mark.parametrize(
    ("layout", "says"),
    [
        (WHOLE, ["4 of 4", "a leads shard-0", "b leads shard-1"]),
        ({"a": ("a", 0)}, ["2 shards", "pods", 1]),
        (WHOLE | {"c": ("c", 0)}, ["shard-0", "not", "one primary"]),
    ],
)
def test_a_cluster_is_ready_with_one_primary_for_each_shard(layout: dict[str, Any], says: list[Fact]) -> None:
    system = ExistingSystem.parse(manifest_of(layout))
    (ready,) = (condition for condition in system.status.conditions if condition.type == "Ready")
    assert_mentions(ready.message, *says)
    assert (ready.status == "True") == (layout is WHOLE)
    assert SYSTEM.clients.speaks(system) == "redis-cluster"


def test_faults_find_the_primary_and_the_replicas_of_a_shard() -> None:
    members = Members(tuple(WHOLE), "b", SYSTEM.topology.places(manifest_of(WHOLE)))

    def targets(**side: str) -> list[str]:
        return members_of(Side.model_validate(side), members, random.Random(1))

    assert targets(role="leader", part="shard-0") == ["a"]
    assert targets(role="follower", part="shard-1") == ["d"]
    assert targets(role="any", part="shard-0", mode="all") == ["a", "c"]
    assert targets(role="leader") == ["b"]
    assert targets(role="leader", mode="all") == ["a", "b"]
    assert targets(role="followers") == ["c", "d"]
    with pytest.raises(Refusal, match="write one of shard-0, shard-1"):
        targets(role="leader", part="shard-2")


def elected(name: str, shard: int, at_s: int) -> RunEvent:
    (*_, event) = ChangeDetector().derive_events(status_of(name, name, shard), NOW, 0)
    return RunEvent(
        1, event.wall_time, "member", event.type, "", at_s * S, name, facts=event.facts, weight=event.weight
    )


def test_the_report_section_follows_the_shard_that_the_fault_hit() -> None:
    events = [elected("a", 0, -2), elected("b", 1, -1), elected("c", 0, 7)]
    assert not any(map(is_election, events)), "the primaries of different shards are no rivals"
    history = [
        Event(time=at_s * S, process=0, type=kind, f="write", key="k", value=1, member=member)
        for at_s, member in ((6, "b"), (8, "c"))
        for kind in ("invoke", "ok")
    ]
    run = SystemRun({}, (), (), [(5 * S, 10 * S)], events, pair_events(history), [{"a"}])
    section = SYSTEM.display.report_section(run)
    assert section.headline == (Mentioning("c took over from a", "shard-0", "2.0 s"),)
    assert section.failover == (3000, Mentioning("new primary", "shard-0"))
    assert [election.subject for election in section.elections or ()] == ["a", "c"]
    stuck = SYSTEM.display.report_section(run._replace(events=events[:2]))
    assert stuck.failover == (None, Mentioning("nobody", "from a", "shard-0"))
