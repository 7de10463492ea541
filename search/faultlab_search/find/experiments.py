"""An experiment: a shape of fault on one target, or a pair of such. Pure."""

import random
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Final

from faultlab_cli.cluster.kube import Document
from faultlab_operator.faults.shapes import CATCH_UP_S, SECOND_FAULT_DELAY_S, Aim, Shape
from faultlab_search.discovery.data_safety import DataRule
from faultlab_search.discovery.workloads import Workload
from faultlab_search.find.results import PAIR, ExperimentResult
from faultlab_search.find.timelines import START_S, Entry, append_timeline, build_timeline, get_length_s

FAULT_S: Final = 8
MAX_FAULT_S: Final = 30
OPERATIONS_MARGIN: Final = 2.5
"""A store's fault is planned for this many times the operations that it needs, as it slows the clients."""
OUTAGE: Final = "0.25"
"""The share of failed requests beyond which a service or an endpoint counts as down."""


@dataclass(frozen=True, eq=False)
class Experiment:
    """One shape on one target, or a combination of such."""

    shape: Shape
    target: str
    """The name of a role, workload or link."""
    title: str
    timeline: Sequence[Entry]
    preparations: frozenset[int] = frozenset()
    """The indexes of the faults that have no effect by themselves."""
    bounds: Sequence[Document] = ()
    """What is expected of this experiment, beyond what is expected of all."""
    component: str = ""
    """The workload that is hit, or for a link the one that is called. Empty for a store."""
    killed: Sequence[str] = ()
    """The components in which a container is killed."""
    restarts: int | None = 0
    """How many restarts the faults may cause, as by failing a liveness probe. None for any number."""
    start_s: int = 0
    """The time that the members that were hit may take to serve again."""
    wait_s: int = 0
    """The longest time that the run may have to wait for pods to be replaced."""
    reconnects: bool = True
    """Whether a service's users replace their connections regularly."""
    deposes_leader: bool = False
    blocks_all_clients: bool = False
    """Whether every client has to wait until the fault ends, so that it meets few operations."""
    refusal: str = ""
    """Why the experiment may not run; empty if it may."""
    dependents: Sequence[Workload] = ()
    """The workloads that lose a dependency, directly or not."""
    is_optional: bool = False
    """Whether it takes away a workload that `--optional` names, so that no request may fail."""
    build_shorter: Callable[[float], Sequence[Entry]] | None = None
    """Returns the timeline with faults of at most this many seconds. None if they need their length."""

    @property
    def is_on_link(self) -> bool:
        """Whether the target is the calls from one workload to another."""
        return bool(self.component) and self.target != self.component

    @property
    def takes_component_away(self) -> bool:
        """Whether callers lose the component, and nothing else is disturbed."""
        if self.is_on_link:
            return self.shape.symptom in ("errors", "silence")
        return self.shape.kills or self.shape.pauses or self.shape.is_severe

    def find_refusal(self, rule: DataRule, timeline: Sequence[Entry] | None = None) -> str:
        """Returns why the rule does not permit the faults, or a `timeline` made of them; empty if it does."""
        return rule.find_refusal(timeline or self.timeline, self.dependents)

    def to_result(self) -> ExperimentResult:
        """Returns the experiment's entry in the results, before it has been tried."""
        return ExperimentResult(
            self.shape.name, self.target, self.title, reason=self.refusal, permitted=not self.refusal
        )


def draw_pair(survived: Sequence[Experiment], rng: random.Random) -> Experiment:
    """Returns two of the experiments together, the second either during the first or soon after it.

    Errors during the faults are not bounded, because either fault may excuse them.
    """
    first, second = rng.sample(list(survived), 2)
    first_kinds = {entry["fault"]["kind"] for entry in first.timeline}
    second_kinds = {entry["fault"]["kind"] for entry in second.timeline}
    # A system has one partition at a time, and a container that is paused or dead cannot be hit again.
    may_overlap = not (first_kinds & second_kinds) and "PodFault" not in first_kinds | second_kinds
    if may_overlap and rng.random() < 0.7:
        delay_s = float(SECOND_FAULT_DELAY_S)
        joint = "and meanwhile"
    else:
        delay_s = get_length_s(first.timeline) - START_S + CATCH_UP_S
        joint = "and then"
    shifted = {index + len(first.timeline) for index in second.preparations}
    return Experiment(
        PAIR,
        f"{first.target} + {second.target}",
        f"{first.title}, {joint} {second.title[0].lower()}{second.title[1:]}",
        append_timeline(first.timeline, second.timeline, delay_s),
        first.preparations | shifted,
        component=first.component if first.component == second.component else "",
        killed=(*first.killed, *second.killed),
        restarts=None
        if first.restarts is None or second.restarts is None
        else first.restarts + second.restarts,
        start_s=first.start_s + second.start_s,
        wait_s=first.wait_s + second.wait_s,
        reconnects=first.reconnects and second.reconnects,
        blocks_all_clients=first.blocks_all_clients or second.blocks_all_clients,
        dependents=(*first.dependents, *second.dependents),
    )


def build_experiment(shape: Shape, target: str, phrase: str, aim: Aim) -> Experiment:
    """Returns the experiment that applies a shape of the catalogue. `phrase` names the target."""
    steps = shape.build(aim)
    preparations = frozenset(index for index, step in enumerate(steps) if step.only_prepares)

    def build_shorter(seconds: float) -> list[Entry]:
        return build_timeline(shape.build(replace(aim, duration_s=min(seconds, aim.duration_s))))

    title = shape.title.format(phrase)
    timeline = build_timeline(steps)
    return Experiment(shape, target, title, timeline, preparations, build_shorter=build_shorter)
