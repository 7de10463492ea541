"""An experiment: a shape of fault on one target, or a pair of such. Pure."""

import random
from collections.abc import Callable, Sequence
from dataclasses import KW_ONLY, dataclass
from typing import Final, Literal, NamedTuple

from faultlab_cli.cluster.kube import Document
from faultlab_operator.faults.shapes import CATCH_UP_S, SECOND_FAULT_DELAY_S, Step
from faultlab_search.discovery.data_safety import DataRule
from faultlab_search.discovery.workloads import Workload
from faultlab_search.find.results import PAIR_SHAPE, WRITTEN_SHAPE, ExperimentResult
from faultlab_search.find.timelines import START_S, Entry, append_timeline, build_timeline, get_length_s

FAULT_S: Final = 8
MAX_FAULT_S: Final = 30
OUTAGE: Final = "0.25"
"""The share of failed requests beyond which a service or an endpoint counts as down."""
NO_ERRORS: Final = {"check": "errorRate", "during": "fault", "atMost": "0", "ignoreKeepAliveRaces": True}
CLOCK_SKEW: Final = "3s"
"""More than the rounding of a token's times to seconds, and less than the usual leeway of its verifier."""


class Explanation(NamedTuple):
    """Why a result counts as a failure, and what usually repairs it. Each is one or two sentences."""

    rule: str
    remedy: str


class Proposal(NamedTuple):
    """How `faultlab try` proposes a shape."""

    verb: str
    """The first word of the Scenario's name."""
    why: str
    limit: int = 1
    """How many targets get it. An optional dependency always does."""


@dataclass(frozen=True, eq=False)
class Shape:
    """What a search knows about one kind of experiment, on whatever target."""

    name: str
    _: KW_ONLY
    found: int = 0
    """How many bugs of services it reveals in the benchmarks and blind tests. It decides the order."""
    symptom: Literal["errors", "silence", "slowness"] | None = None
    """What the target's callers see."""
    has_spike: bool = False
    """Whether the load grows while its faults last."""
    is_severe: bool = False
    """Whether it is an outage that reveals a weakness of its own, besides those that milder faults reveal."""
    explanation: Explanation | None = None
    """Explains a service's broken bound on errors under it, and any failure of a lock."""
    recovery_remedy: str = ""
    """What usually repairs a service that does not recover from it."""
    proposal: Proposal | None = None
    """None if `try` leaves it to `find`."""


PAIR: Final = Shape(PAIR_SHAPE)
WRITTEN: Final = Shape(WRITTEN_SHAPE)


class ShortPeriods(NamedTuple):
    """The least warm-up and settling of a run. The operator extends each until it has its evidence."""

    warm_up_s: int
    settle_s: int
    skips_idle_period: bool = False
    """Whether the run without faults has already told the targets' work from their background traffic."""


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
    refusal: str = ""
    """Why the experiment may not run; empty if it may."""
    dependents: Sequence[Workload] = ()
    """The workloads that lose a dependency, directly or not."""
    build_shorter: Callable[[float], Sequence[Entry]] | None = None
    """Returns the timeline with faults of at most this many seconds. None if they need their length."""

    @property
    def is_on_link(self) -> bool:
        """Whether the target is the calls from one workload to another."""
        return bool(self.component) and self.target != self.component

    @property
    def takes_component_away(self) -> bool:
        """Whether callers lose the component, and nothing else is disturbed."""
        is_outage = self.target == self.component and bool(self.killed or self.shape.is_severe)
        return is_outage or self.shape.symptom in ("errors", "silence")

    @property
    def deposes_leader(self) -> bool:
        """Whether a store's leader falls silent, so that another member has to take over."""
        return self.shape.symptom == "silence" and self.target == "leader" and not self.component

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
        dependents=(*first.dependents, *second.dependents),
    )


def build_experiment(
    shape: Shape, target: str, title: str, build: Callable[[float], list[Step]], duration_s: float
) -> Experiment:
    """Returns an experiment with the faults that `build` returns for this many seconds."""
    steps = build(duration_s)
    return Experiment(
        shape,
        target,
        title,
        build_timeline(steps),
        frozenset(index for index, step in enumerate(steps) if step.only_prepares),
        build_shorter=lambda seconds: build_timeline(build(min(seconds, duration_s))),
    )
