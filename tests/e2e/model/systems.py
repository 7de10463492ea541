"""The systems under test: their specs, and what each promises."""

from collections.abc import Callable, Mapping
from enum import Enum, auto
from typing import Any, NamedTuple

from faultlab_operator.systems import SYSTEMS

from tests.e2e.model.clients import (
    NAME,
    Client,
    DecisionClient,
    GuardClient,
    KeyValueClient,
    ShopClient,
    SqlClient,
)

Object = dict[str, Any]


class Desired(NamedTuple):
    """What the user has applied."""

    spec: int
    """An index into the system's `specs`."""
    users: int
    """The size of the standing load, if the system takes one."""


class AfterVolumeLoss(Enum):
    """What a system promises when one member has lost its volume."""

    KEEPS_DATA = auto()
    SERVES = auto()
    """It serves again, but its data may be lost or wrong."""
    TELLS = auto()
    """It keeps its data, or else it is not Ready, and has to be created again."""


class System(NamedTuple):
    kind: str
    specs: tuple[Object, ...]
    client: type[Client]
    entrance: str = ""
    """The role of the members that take clients. Empty if all do."""
    mix: Mapping[str, int] | None = {"read": 50, "write": 50}
    """The operations of its standing load. None if it takes no load."""
    editable: bool = False
    """Whether an edit may turn any of `specs` into any other. Otherwise only the load is edited."""
    image_fields: tuple[str, ...] = ("image",)
    """The fields that name an image of every spec's pods."""
    after_volume_loss: Callable[[Object, str], AfterVolumeLoss] = lambda _spec, _claim: (
        AfterVolumeLoss.KEEPS_DATA
    )
    """Returns what a spec promises if the claim with this name is lost."""
    is_at_rest: Callable[[Object], bool] = lambda _: True
    """Given the status of a Ready resource, returns whether no change is under way."""
    soak_seeds: int = 5

    def build_manifests(self, desired: Desired) -> list[Object]:
        """Returns the system's manifest, followed by that of its load if it takes one."""
        common = {"apiVersion": "faultlab.dev/v1alpha1", "metadata": {"name": NAME}}
        manifests = [common | {"kind": self.kind, "spec": self.specs[desired.spec]}]
        if self.mix is not None:
            load = {
                "system": {"kind": self.kind, "name": NAME},
                "users": desired.users,
                "arrival": {"mode": "constantRate", "operationsPerSecond": desired.users},
                "mix": dict(self.mix),
                "keys": {"count": 1},
                "record": False,
            }
            manifests.append(common | {"kind": "LoadTest", "spec": load})
        return manifests

    def list_members(self, manifest: Object) -> tuple[str, ...]:
        """Returns the names of the pods on which the manifest's Ready has to rest."""
        return SYSTEMS[self.kind].topology.members(manifest)

    def list_entrances(self, manifest: Object) -> list[str]:
        return [member for member in self.list_members(manifest) if f"-{self.entrance}" in member]


def _has_settled_members(status: Object) -> bool:
    conditions = {condition["type"]: condition["status"] for condition in status["conditions"]}
    return conditions["MembershipSettled"] == "True" and status["updatedReplicas"] == status["replicas"]


def _promise_of_a_group(_spec: Object, _claim: str) -> AfterVolumeLoss:
    """The members are fixed, and they refuse one that has forgotten what it promised."""
    return AfterVolumeLoss.TELLS


def _promise_of_postgres(spec: Object, _claim: str) -> AfterVolumeLoss:
    """Without failover, no other member replaces a leader that has lost its data."""
    return AfterVolumeLoss.KEEPS_DATA if "failover" in spec else AfterVolumeLoss.TELLS


def _promise_of_the_shop(_spec: Object, claim: str) -> AfterVolumeLoss:
    """The services are the members of a group. The broker and each database have a single copy."""
    return AfterVolumeLoss.SERVES if claim.endswith(("-db-0", "-broker-0")) else AfterVolumeLoss.TELLS


_CALM = {"electionTimeout": "1s", "heartbeatInterval": "200ms"}
_BACKENDS = [{"type": "redlock", "servers": 3}, {"type": "etcd", "members": 3}]
_LOCKS = {"backends": _BACKENDS, "lease": "3s", "clients": 1, "rest": "500ms", "record": False}
_PROPOSALS = {"read": 50, "write": 0, "propose": 50}

TABLE = {
    "raft": System(
        "RaftCluster",
        (_CALM | {"replicas": 3}, _CALM | {"replicas": 5}, _CALM | {"replicas": 3, "reads": "follower"}),
        KeyValueClient,
        editable=True,
        is_at_rest=_has_settled_members,
        soak_seeds=30,
    ),
    "locks": System(
        "LockComparison",
        (_LOCKS, _LOCKS | {"lease": "4s"}, _LOCKS | {"clients": 2}),
        GuardClient,
        entrance="guard",
        mix=None,
        image_fields=(),
        editable=True,
        soak_seeds=30,
    ),
    "sharding": System(
        "ShardedStore",
        (
            {"nodes": 3, "shards": 2},
            {"nodes": 4, "shards": 2},
            {"nodes": 3, "shards": 2, "mitigator": {"mode": "observe"}},
        ),
        KeyValueClient,
        editable=True,
        is_at_rest=lambda status: not status.get("moveCount"),
        soak_seeds=30,
    ),
    "paxos": System(
        "PaxosGroup",
        ({"proposers": 1, "acceptors": 3}, {"proposers": 2, "acceptors": 1}),
        DecisionClient,
        entrance="proposer",
        mix=_PROPOSALS,
        after_volume_loss=_promise_of_a_group,
    ),
    "byzantine": System(
        "ByzantineGroup",
        ({}, {"quorum": 4}),
        DecisionClient,
        mix=_PROPOSALS,
        after_volume_loss=_promise_of_a_group,
    ),
    "leaderless": System(
        "QuorumStore",
        ({}, {"versions": "vectorClocks"}),
        KeyValueClient,
        after_volume_loss=_promise_of_a_group,
    ),
    "multileader": System(
        "MultiLeaderStore",
        ({"sites": 2}, {"sites": 3}),
        KeyValueClient,
        after_volume_loss=_promise_of_a_group,
    ),
    "postgres": System(
        "ReplicatedStore",
        (
            {"replicas": 2, "replication": "sync"},
            {"replicas": 3, "replication": "quorum", "failover": {"mode": "quorum"}},
        ),
        SqlClient,
        image_fields=("image", "serverImage"),
        after_volume_loss=_promise_of_postgres,
    ),
    "shop": System(
        "OrderProcessing",
        ({"transactions": "twoPhaseCommit"}, {"transactions": "saga"}),
        ShopClient,
        entrance="orders-0",
        mix={"read": 80, "write": 0, "order": 20},
        image_fields=("image", "databaseImage"),
        after_volume_loss=_promise_of_the_shop,
    ),
}
"""Every kind of system that the operator deploys, by the name of its folder."""
