"""A store as the subject of a search. It gets the nemesis's shapes, on each role of its members. Pure."""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final, NamedTuple

from faultlab.contract.own_client import CLIENT_WORKLOADS
from faultlab_cli.cluster.kube import Document
from faultlab_operator.faults.shapes import SHAPES, Aim
from faultlab_search.discovery.data_safety import DataRule
from faultlab_search.discovery.storage import list_data_mounts
from faultlab_search.discovery.workloads import choose_container
from faultlab_search.find.experiments import (
    FAULT_S,
    MAX_FAULT_S,
    WRITTEN,
    Experiment,
    Proposal,
    Shape,
    ShortPeriods,
    build_experiment,
)
from faultlab_search.find.observations import Observation
from faultlab_search.find.subject import Subject

OPERATIONS_MARGIN: Final = 2.5
"""A fault is planned for this many times the operations that it needs, as it slows the clients."""
FAILOVER_S: Final = 25
"""How long a leader is cut off or paused. Kafka and MongoDB need about 20 s to replace it."""


class Role(NamedTuple):
    """A target among a store's members."""

    name: str
    phrase: str
    target: Document
    is_one: bool = True
    is_all: bool = False
    """A store's only member is both one and all."""


@dataclass(frozen=True, eq=False)
class StoreShape(Shape):
    """The nemesis's shape of the same name, with the roles that it applies to."""

    applies: Callable[[Role], bool] = lambda role: role.is_one
    isolates: bool = False
    """Whether the member stops answering its peers and its probes for a while."""


def _has_peers(role: Role) -> bool:
    return not role.is_all


STORE_SHAPES: Final = (
    StoreShape(
        "partition",
        _has_peers,
        isolates=True,
        symptom="silence",
        proposal=Proposal("cut", "No acknowledged write may be lost when another member takes over."),
    ),
    StoreShape("killAndRestart", proposal=Proposal("kill", "No acknowledged write may be lost in a crash.")),
    StoreShape("powerFailure", lambda role: role.is_all),
    StoreShape("killDuringPartition", _has_peers, isolates=True),
    StoreShape("killAfterPartition", _has_peers, isolates=True),
    StoreShape("pause", isolates=True, symptom="silence"),
    StoreShape("clock"),
)
"""The shapes that have found the most come first."""


class Store(Subject):
    """A system that gets reads and writes, and is judged by their history."""

    def list_experiments(self, control: Observation | None, rule: DataRule) -> Iterator[Experiment]:
        del rule  # No shape has a milder form for members that must keep their data.
        return list_role_experiments(self, control)

    def list_data_checks(self) -> Sequence[str]:
        workload = self.load.get("workload")
        return CLIENT_WORKLOADS[workload].checks if workload else ("acknowledgedWritesKept",)

    def blocks_all_clients(self, experiment: Experiment, control: Observation | None) -> bool:
        pauses = any(entry["fault"]["spec"].get("action") == "pause" for entry in experiment.timeline)
        return pauses and _count_members(self, control) == 1 and experiment.shape is not WRITTEN

    def plan_screening(
        self,
        experiment: Experiment,
        expect: Sequence[Document],
        control: Observation | None,
        failover_s: float | None,
    ) -> tuple[float, ShortPeriods]:
        del experiment, expect  # Any fault has to outlast a failover.
        fault_s = math.inf if failover_s is None else max(_get_needed_s(control), 2 * failover_s + 1)
        return fault_s, ShortPeriods(2, 2)

    def describe_load(self, place: str) -> str:
        return f"The load goes to {place}. It writes data of its own there, and leaves it."

    def describe_blind_spots(self, control: Observation) -> Iterator[str]:
        if control.members > 1 and not control.has_leader:
            yield "No member is known to lead, so the faults hit members at random."


def list_role_experiments(subject: Subject, control: Observation | None) -> Iterator[Experiment]:
    """Yields each of the store's shapes for each role that it applies to."""
    everyone = Role("all", "all members", {"role": "any", "mode": "all"}, is_one=False, is_all=True)
    if _count_members(subject, control) == 1:
        roles = [Role("member", "the only member", {"role": "any"}, is_all=True)]
    elif control is None or control.has_leader:
        roles = [
            Role("leader", "the leader", {"role": "leader"}),
            Role("follower", "a follower", {"role": "follower"}),
            everyone,
        ]
    else:
        roles = [Role("member", "one member", {"role": "any"}), everyone]
    for shape in STORE_SHAPES:
        for role in filter(shape.applies, roles):
            yield _plan(subject, control, shape, role)


def _plan(subject: Subject, control: Observation | None, shape: StoreShape, role: Role) -> Experiment:
    """Returns the shape's experiment on the role."""
    members = subject.members
    duration_s = min(MAX_FAULT_S, max(FAULT_S, math.ceil(_get_needed_s(control))))
    if shape.isolates and _has_peers(role) and role.name != "follower":
        duration_s = max(duration_s, FAILOVER_S)
    paths = {mount.path for member in members for mount in list_data_mounts(member)}
    data_path = paths.pop() if len(paths) == 1 else None
    aim = Aim(role.target, duration_s, container=choose_container(members), data_path=data_path)
    faults = SHAPES[shape.name]
    experiment = build_experiment(
        shape,
        role.name,
        faults.title.format(role.phrase),
        lambda seconds: faults.build(replace(aim, duration_s=seconds)),
        duration_s,
    )
    kills = any(entry["fault"]["spec"].get("action") == "kill" for entry in experiment.timeline)
    return replace(
        experiment,
        killed=("",) if kills else (),
        restarts=int(shape.isolates and any(member.has_liveness_probe for member in members)),
        start_s=max((member.ready_after_s or 0 for member in members), default=0),
    )


def _count_members(subject: Subject, control: Observation | None) -> int:
    return control.members if control else sum(member.replicas for member in subject.members) or 3


def _get_needed_s(control: Observation | None) -> float:
    """Returns how long a fault has to last to meet enough operations."""
    return OPERATIONS_MARGIN * control.seconds_per_fault if control else 0
