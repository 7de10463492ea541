"""The plan of `find` and of `try`: a subject's experiments, in the order in which they are tried. Pure."""

import math
from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from faultlab_search.find.experiments import WRITTEN, Experiment, Shape
from faultlab_search.find.observations import Observation
from faultlab_search.find.subject import Subject
from faultlab_search.find.timelines import Entry

_ABOVE_RARE_SHAPES: Final = 1.5
"""A shape that has found nothing has a promise of at most 1."""


def list_experiments(
    subject: Subject, control: Observation | None, *, allows_data_loss: bool
) -> list[Experiment]:
    """Returns the experiments for the subject in their order, and then those that are not permitted.

    `control` is the run without faults. Without it, the list assumes what the manifests suggest.
    """
    rule = subject.build_data_rule(allows_data_loss=allows_data_loss)

    def apply_rule(experiment: Experiment) -> Experiment:
        return replace(experiment, refusal=experiment.refusal or experiment.find_refusal(rule))

    experiments = list(map(apply_rule, subject.list_experiments(control, rule)))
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
        if shape.symptom == "errors" or experiment.killed:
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
        dependents=subject.members,
    )
