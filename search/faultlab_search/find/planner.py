"""Lists the experiments that suit a subject, in the order in which they are tried. Pure."""

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from faultlab_cli.cluster.kube import Document
from faultlab_operator.faults.shapes import SERVICE_SHAPES, SHAPES, Aim, Shape
from faultlab_search.discovery.documents import choose_container
from faultlab_search.discovery.storage import list_data_mounts
from faultlab_search.discovery.workloads import Workload
from faultlab_search.find.experiments import (
    FAULT_S,
    MAX_FAULT_S,
    OPERATIONS_MARGIN,
    Experiment,
    build_experiment,
)
from faultlab_search.find.locks import list_lock_experiments
from faultlab_search.find.observations import Observation
from faultlab_search.find.results import WRITTEN
from faultlab_search.find.services import ServicePlanner
from faultlab_search.find.subject import Subject
from faultlab_search.find.timelines import Entry

STORE_SHAPES: Final = tuple(
    SHAPES[name]
    for name in (
        "partition",
        "killAndRestart",
        "powerFailure",
        "killDuringPartition",
        "killAfterPartition",
        "pause",
        "clock",
    )
)
"""The shapes that have found the most come first."""
_ABOVE_RARE_SHAPES: Final = 1.5
"""A shape that has found nothing has a promise of at most 1."""
FAILOVER_S: Final = 25
"""How long a store's leader is cut off or paused. Kafka and MongoDB need about 20 s to replace it."""


class _Role(NamedTuple):
    """A target among a store's members."""

    name: str
    phrase: str
    target: Document


def list_experiments(
    subject: Subject, control: Observation | None, *, allows_data_loss: bool
) -> list[Experiment]:
    """Returns the experiments for the subject in their order, and then those that are not permitted.

    `control` is the run without faults. Without it, the list assumes what the manifests suggest.
    """
    rule = subject.build_data_rule(allows_data_loss=allows_data_loss)
    if subject.is_lock_comparison:
        experiments = list_lock_experiments(subject)
        shapes: Sequence[Shape] = [experiment.shape for experiment in experiments]
    elif subject.is_service and subject.members:
        shapes = SERVICE_SHAPES
        experiments = list(ServicePlanner(subject, control, rule).list_all())
    else:
        shapes = STORE_SHAPES
        experiments = list(_list_for_store(subject, control))

    def apply_rule(experiment: Experiment) -> Experiment:
        return replace(
            experiment,
            refusal=experiment.refusal or experiment.find_refusal(rule),
            is_optional=experiment.component in subject.optional and experiment.takes_component_away,
        )

    experiments = sorted(map(apply_rule, experiments), key=lambda experiment: shapes.index(experiment.shape))
    ordered = _order([experiment for experiment in experiments if not experiment.refusal])
    ordered += [experiment for experiment in experiments if experiment.refusal]
    if timeline := subject.source.spec.get("timeline"):
        ordered.insert(0, apply_rule(_wrap_timeline(subject, timeline)))
    return ordered


def _order(experiments: Sequence[Experiment]) -> list[Experiment]:
    """Returns the most promising experiments first, and otherwise keeps the given order.

    Each link of a service first fails fast, which shows which endpoints need it, and each workload is killed.
    Then the shapes take turns. A workload that may not be killed gets another fault before any rare shape has
    its turn. A store gets every shape once before any twice.
    """
    first_by_target: dict[str, Experiment] = {}
    for experiment in experiments:
        first_by_target.setdefault(experiment.target, experiment)
    uses: Counter[Shape] = Counter()

    def estimate_promise(experiment: Experiment) -> float:
        shape = experiment.shape
        if not experiment.component:
            return -uses[shape]
        # The Sainte-Laguë method: a shape's share of the runs grows with what it has found.
        promise = (1 + shape.found) / (1 + 2 * uses[shape])
        if first_by_target[experiment.target] is not experiment:
            return promise
        if shape.symptom == "errors" or shape.kills:
            return math.inf
        return max(promise, _ABOVE_RARE_SHAPES)

    remaining = list(experiments)
    ordered = []
    while remaining:
        chosen = max(remaining, key=estimate_promise)
        remaining.remove(chosen)
        ordered.append(chosen)
        uses[chosen.shape] += 1
    return ordered


def _wrap_timeline(subject: Subject, timeline: Sequence[Entry]) -> Experiment:
    """Returns the experiment that runs the Scenario's own timeline."""
    kinds = list(dict.fromkeys(entry["fault"]["kind"] for entry in timeline))
    return Experiment(
        WRITTEN,
        "the scenario",
        f"Run the scenario's own timeline ({', '.join(kinds)})",
        timeline,
        restarts=len(timeline) * any(member.has_liveness_probe for member in subject.members),
        reconnects=False,
        deposes_leader=True,
        dependents=subject.members,
    )


def _list_for_store(subject: Subject, control: Observation | None) -> Iterator[Experiment]:
    """Yields the store's shapes for each of its roles."""
    members = control.members if control else sum(member.replicas for member in subject.members) or 3
    if members == 1:
        roles = [_Role("member", "the only member", {"role": "any"})]
    elif control is None or control.has_leader:
        roles = [
            _Role("leader", "the leader", {"role": "leader"}),
            _Role("follower", "a follower", {"role": "follower"}),
        ]
    else:
        roles = [_Role("member", "one member", {"role": "any"})]
    everyone = _Role("all", "all members", {"role": "any", "mode": "all"}) if members > 1 else roles[0]
    needed_s = OPERATIONS_MARGIN * control.seconds_per_fault if control else 0
    short_s = min(MAX_FAULT_S, max(FAULT_S, math.ceil(needed_s)))
    container = choose_container(subject.members)
    has_liveness_probe = any(member.has_liveness_probe for member in subject.members)
    for shape in STORE_SHAPES:
        if shape.partitions and members == 1:
            continue
        isolates = shape.partitions or shape.pauses
        for role in [everyone] if shape is SHAPES["powerFailure"] else roles:
            deposes = members > 1 and role.name != "follower" and isolates
            duration_s = max(short_s, FAILOVER_S) if deposes else short_s
            aim = Aim(
                role.target, duration_s, container=container, data_path=_find_data_path(subject.members)
            )
            may_restart = has_liveness_probe and isolates
            yield replace(
                build_experiment(shape, role.name, role.phrase, aim),
                killed=("",) if shape.kills else (),
                restarts=int(may_restart),
                blocks_all_clients=shape.pauses and members == 1,
                start_s=max((member.ready_after_s or 0 for member in subject.members), default=0),
                deposes_leader=deposes and role.name == "leader" and not shape.kills,
            )


def _find_data_path(members: Sequence[Workload]) -> str | None:
    """Returns the folder with the members' data, or None unless all have the same single data volume."""
    paths = {mount.path for member in members for mount in list_data_mounts(member)}
    return paths.pop() if len(paths) == 1 else None
