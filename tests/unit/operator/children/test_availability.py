"""Whether each kind of system serves, and whether it would without one machine."""

from collections.abc import Collection
from typing import Any
from unittest.mock import Mock

import pytest

from faultlab_operator.children.availability import (
    Needs,
    assess_availability,
    assess_node_loss,
    locate_members,
    require_majority,
)
from faultlab_operator.core import Cache
from faultlab_operator.resources.group import GroupStatus, Member
from faultlab_operator.resources.system import MAX_PLACEMENT_LENGTH, LocatedMember, SystemStatus
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.existing import needs as existing
from faultlab_operator.systems.existing.resource import ExistingSystemSpec, ExistingSystemStatus
from faultlab_operator.systems.locks import status as locks
from faultlab_operator.systems.locks.members import build_placements
from faultlab_operator.systems.locks.resource import LockComparison
from faultlab_operator.systems.sharding import status as sharding
from faultlab_operator.systems.sharding.resource import ShardedStoreStatus

from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.lab import running_lab
from tests.unit.operator.machines import schedule, set_node

VOTERS = [f"m-{index}" for index in range(5)]


def place(names: Collection[str], nodes: str) -> list[LocatedMember]:
    """Puts each member on the node of its letter; `-` leaves it unscheduled."""
    return [
        LocatedMember(name=name, node=None if node == "-" else f"node-{node}")
        for name, node in zip(names, nodes, strict=True)
    ]


def assess(needs: Needs, names: Collection[str]) -> tuple[bool | None, bool | None]:
    """Returns both conditions' statuses if every member has a machine of its own."""
    members = [LocatedMember(name=name, node=name) for name in names]
    return assess_availability(needs)[0], assess_node_loss(needs, members)[0]


@pytest.mark.parametrize(
    ("nodes", "down", "survives", "reason"),
    [
        ("aabbc", 0, True, "EnoughMembersLeft"),
        ("aaabc", 0, False, "TooFewMembersLeft"),
        ("aaaaa", 0, False, "TooFewMembersLeft"),
        ("abcde", 1, True, "EnoughMembersLeft"),
        ("aabbc", 1, False, "TooFewMembersLeft"),
        ("abcde", 3, False, "NotAvailable"),
        ("-bcde", 1, None, "NotScheduled"),
    ],
)
def test_survival_counts_the_members_that_are_down_already(
    nodes: str, down: int, survives: bool | None, reason: str
) -> None:
    needs = Needs([require_majority("voters", VOTERS)], VOTERS[down:])
    assert assess_node_loss(needs, place(VOTERS, nodes))[:2] == (survives, reason)


def test_a_store_names_the_machine_and_the_shards_that_it_would_lose() -> None:
    names = VOTERS[:4]
    status = ShardedStoreStatus.model_validate(
        {
            "leader": "m-0",
            "directory": names[:3],
            "nodes": [{"name": name, "reachable": True, "ready": True} for name in names],
            "shards": [{"id": 7, "nodes": names[1:]}, {"id": 8, "nodes": ["m-0", "m-1", "m-3"]}],
        }
    )
    survives, _, message = assess_node_loss(sharding.describe_needs(status), place(names, "abca"))
    assert survives is False
    assert_mentions(message, "node-a", "1 of 3", "shard 8")
    assert not [word for word in ("node-b", "node-c", "shard 7", "directory") if word in message]
    assert "directory" in assess_node_loss(sharding.describe_needs(status), place(names, "aabc"))[2]
    status.leader = None
    assert assess(sharding.describe_needs(status), names) == (False, False)


QUORUM = {"failover": {"mode": "quorum"}}
GROUPS = [
    # The kind, its spec, the members that are down, whether it serves, whether it would without one more.
    ("PaxosGroup", {}, "acceptor-0 learner-0", True, True),
    ("PaxosGroup", {}, "acceptor-0 acceptor-1", True, False),
    ("PaxosGroup", {}, "proposer-0 proposer-1", False, False),
    ("ByzantineGroup", {}, "", True, True),
    ("ByzantineGroup", {"members": 7}, "member-0 member-1", True, False),
    ("QuorumStore", {"members": 5}, "node-0", True, False),
    ("QuorumStore", {"members": 5, "sloppy": True}, "node-0 node-1", True, True),
    ("QuorumStore", {"readQuorum": 3}, "node-0", False, False),
    ("MultiLeaderStore", {}, "site-0", True, True),
    ("ReplicatedStore", {}, "", True, False),
    ("ReplicatedStore", {}, "db-1 db-2", True, False),
    ("ReplicatedStore", {"replication": "sync"}, "db-1 db-2", False, False),
    ("ReplicatedStore", {"failover": {"mode": "timeout"}}, "db-1", True, True),
    ("ReplicatedStore", QUORUM, "", True, True),
    ("ReplicatedStore", QUORUM, "db-1", True, False),
    ("ReplicatedStore", QUORUM, "db-0", False, False),
    ("ReplicatedStore", {"failover": {"mode": "fenced"}}, "", True, False),
    ("OrderProcessing", {}, "", True, False),
    ("OrderProcessing", {}, "payments-db-0", False, False),
]


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "spec", "down", "serves", "survives"), GROUPS)
def test_a_group_needs_what_its_protocol_needs(
    kind: str, spec: dict[str, Any], down: str, serves: bool, survives: bool
) -> None:
    system = SYSTEMS[kind]
    manifest = {"metadata": {"name": "m"}, "spec": spec}
    names = system.topology.members(manifest)
    up = [name for name in names if name.removeprefix("m-") not in down.split()]
    assert len(up) == len(names) - len(down.split())
    leader = names[0] if names[0] in up else None
    members = [Member(name=name, reachable=True, ready=name in up, leader=leader) for name in names]
    status = GroupStatus(leader=leader, members=members)
    needs = system.reconciler(Mock())._describe_needs(system.resource.parse(manifest), status)
    assert assess(needs, names) == (serves, survives)


def test_a_comparison_needs_a_majority_of_each_locks_servers() -> None:
    spec = {"backends": [{"type": "redlock"}, {"type": "etcd"}]}
    comparison = LockComparison.parse({"metadata": {"name": "m"}, "spec": spec})
    names = build_placements("m", comparison.spec.backends)

    def assess_without(*down: str) -> tuple[bool | None, bool | None]:
        return assess(locks.describe_needs(comparison, {name: name not in down for name in names}), names)

    assert assess_without("m-redlock-0", "m-etcd-holder") == (True, True)
    assert assess_without("m-etcd-0") == (True, False)
    assert assess_without("m-etcd-0", "m-etcd-1") == (False, False)


SERVICE = {"speaks": "http", "service": {"name": "web", "port": 80}}


@pytest.mark.parametrize(
    ("spec", "states", "parts", "expected"),
    [
        # A member leads (L), follows (f) or is down (-).
        ({"speaks": "etcd"}, "Lff", "", (True, True)),
        ({"speaks": "etcd"}, "Lf-", "", (True, False)),
        ({"speaks": "etcd"}, "L--", "", (False, False)),
        ({"speaks": "redis"}, "Lf-", "", (True, None)),
        ({"speaks": "redis"}, "L--", "", (True, False)),
        ({"speaks": "postgres"}, "-ff", "", (False, False)),
        ({"speaks": "redis"}, "LfLf-", "aabbb", (True, None)),
        ({"speaks": "redis"}, "Lf-f", "aabb", (False, False)),
        ({"speaks": "client", "port": 1}, "ff-", "", (None, None)),
        (SERVICE, "f-ff", "aabb", (True, False)),
        (SERVICE, "ff--", "aabb", (False, False)),
    ],
)
def test_the_lab_claims_of_a_users_system_only_what_its_protocol_tells(
    spec: dict[str, Any], states: str, parts: str, expected: tuple[bool | None, bool | None]
) -> None:
    names = VOTERS[: len(states)]
    members = [
        {"name": name, "reachable": True, "ready": state != "-", "leader": name if state == "L" else None}
        for name, state in zip(names, states, strict=True)
    ]
    for member, part in zip(members, parts, strict=False):
        member["part"] = part
    conditions = [
        {"type": "Accepted", "status": "True", "reason": "MembersAccepted"},
        {"type": "Ready", "status": str("-" not in states), "reason": "Any"},
    ]
    shards = 2 if parts and spec is not SERVICE else None
    status = ExistingSystemStatus.model_validate(
        {"members": members, "conditions": conditions, "shards": shards}
    )
    parsed = ExistingSystemSpec.model_validate({"selector": {}, **spec})
    assert assess(existing.describe_needs(parsed, status), names) == expected

    status.conditions[0].status = status.conditions[1].status = "False"
    assert assess(existing.describe_needs(parsed, status), names) == (False, False), "it is not accepted"


def test_the_placement_of_many_members_fits_into_the_status() -> None:
    before = SystemStatus(members=[LocatedMember(name=f"m-{n}", node=f"{n}".zfill(60)) for n in range(100)])
    status = SystemStatus(members=[LocatedMember(name=member.name) for member in before.members])
    locate_members(Cache(), "lab", status, before)
    assert len(status.placement or "") == MAX_PLACEMENT_LENGTH


@pytest.mark.slow
@pytest.mark.usefixtures("short_waits")
async def test_the_status_follows_a_member_through_the_loss_of_its_node(members: list[Any]) -> None:
    for member in members:
        member.leader = "demo-0"
    members[0].role = "leader"
    async with running_lab(members) as lab:

        def get_survival() -> str | None:
            return lab.condition("RaftCluster", "demo", "SurvivesNodeLoss").get("status")

        def get_status() -> dict[str, Any]:
            return lab.get("RaftCluster", "demo")["status"]

        lab.apply("RaftCluster", "demo", {})
        await until(lambda: lab.get("Pod", "demo-2") and get_survival() == "Unknown")
        for index, letter in enumerate("abc"):
            set_node(lab.services.cache, f"node-{letter}", zone=f"zone-{letter}")
            schedule(lab, f"demo-{index}", f"node-{letter}")
        await until(lambda: get_survival() == "True")

        await members[2].stop()
        lab.registry.delete("pods", "lab", "demo-2", grace_seconds=0)  # Its successor stays unscheduled.
        await until(lambda: "demo-2" in lab.deleted_pods)
        set_node(lab.services.cache, "node-c", ready=False, zone="zone-c")
        await until(lambda: get_survival() == "False" and "NotReady" in get_status()["placement"])
        lost = get_status()["members"][2]
        assert (lost["node"], lost["zone"], lost["nodeReady"]) == ("node-c", "zone-c", False)
        assert get_status()["placement"] == (
            "node-a (zone-a): demo-0; node-b (zone-b): demo-1; node-c (zone-c, NotReady): demo-2"
        )
        assert lab.condition("RaftCluster", "demo", "Available")["status"] == "True"
