"""Decides by runs with full periods whether what a short run showed is a finding."""

from collections.abc import Callable, Mapping
from typing import Final, NamedTuple

from faultlab.text import join_names
from faultlab_cli.find.experiments import Experiment
from faultlab_cli.find.findings import Findings, Run, would_explain
from faultlab_cli.find.observations import Observation
from faultlab_cli.find.repairs import Repairs
from faultlab_cli.find.results import ExperimentResult
from faultlab_cli.find.session import Session
from faultlab_cli.find.trials import Trial

MAX_FULL_RUNS: Final = 2
"""How many runs with full periods a suspected failure gets to show itself again."""
_LASTING_DOUBTS: Final = frozenset(
    {
        "notInjected",
        "noRequestAffected",
        "noPacketMatched",
        "idleTarget",
        "idleLinks",
        "onlyAtStart",
        "sideWithoutLoad",
        "writesNotFollowed",
    }
)
"""The doubts that say that a fault does not suit the system or its load. Another attempt would not help."""


class Suspect(NamedTuple):
    """A sign of a failure, which a run with full periods has yet to decide."""

    sign: Run
    trial: Trial
    """The trial that decides it."""
    predecessor: Experiment | None = None
    """The fault that was screened just before on the same pods. Its damage may have appeared late."""
    label: str = "confirm"


class Suspects:
    """The undecided suspects of one search. `build_trial` returns an experiment's trial with full periods."""

    def __init__(
        self,
        session: Session,
        repairs: Repairs,
        findings: Findings,
        outcomes: Mapping[Experiment, ExperimentResult],
        build_trial: Callable[[Experiment], Trial],
    ) -> None:
        self._session = session
        self._repairs = repairs
        self._findings = findings
        self._outcomes = outcomes
        self._build_trial = build_trial
        self._suspects: list[Suspect] = []
        self.examined: set[Experiment] = set()
        """The suspects that have had a run with full periods."""

    def add(self, suspect: Suspect) -> None:
        self._suspects.append(suspect)

    def report_remaining(self, *, is_damaged: bool) -> None:
        """Makes findings at the search's end: lost data needs no second run, and damage allows none."""
        for suspect in self._suspects:
            sign = suspect.sign.observation
            if sign.proofs or (is_damaged and sign.violations):
                self._findings.follow_up(suspect.sign)
                if suspect.predecessor is not None and is_damaged and suspect is self._suspects[-1]:
                    suspect_damage(self._outcomes[suspect.predecessor])

    def estimate_reserve_s(self, start: int = 0, *, with_leaks: bool = True) -> float:
        """Returns the time that the suspects from index `start` need, with one run for each cause."""
        suspects = [suspect for suspect in self._suspects[start:] if with_leaks or suspect.label != "leak"]
        reserve_s = 0.0
        for index, suspect in enumerate(suspects):
            if not any(would_explain(earlier.sign, suspect.sign) for earlier in suspects[:index]):
                reserve_s += 1.1 * self._session.estimate_s(suspect.trial)
                reserve_s += self._session.repair_s if suspect.sign.observation.ends_failing else 0
        return reserve_s

    def decide_all(self) -> None:
        """Gives each suspect its full runs. Mild faults come first, as they explain the others."""
        self._suspects.sort(
            key=lambda suspect: (suspect.label == "leak", suspect.sign.experiment.shape.is_severe)
        )
        while self._suspects:
            self._decide(self._suspects[0])
            del self._suspects[0]
            self._session.save()

    def _decide(self, suspect: Suspect) -> None:
        """Confirms a suspect, rules it out, traces it to the fault before it, or leaves it undecided."""
        experiment, result, _, sign = suspect.sign
        if result.finding is None and self._findings.is_explained(suspect.sign):
            self._findings.follow_up(suspect.sign)
            return
        predecessor = suspect.predecessor
        for _attempt in range(MAX_FULL_RUNS):
            observation = self._confirm(experiment, suspect.trial, suspect.label)
            if observation is not None and observation.violations and observation.proofs >= sign.proofs:
                return
            if observation is None or observation.violations:
                break
            if observation.verdict != "Pass":
                continue
            if suspect.label == "leak":  # That run has checked nothing else.
                result.suspicion = None if result.outcome == "survived" else result.suspicion
                return
            is_ruled_out = not sign.violations
            if predecessor is not None:
                earlier = self._confirm(predecessor, self._build_trial(predecessor), "trace")
                is_ruled_out = bool(earlier and earlier.violations and earlier.proofs >= sign.proofs)
                predecessor = None
            if is_ruled_out:
                record_outcome(result, suspect.trial, observation)
                return
        if sign.proofs:
            self._findings.follow_up(suspect.sign)

    def _confirm(self, experiment: Experiment, trial: Trial, label: str) -> Observation | None:
        """Runs a trial with full periods, and makes findings of a failure. Returns None if it cannot run."""
        self._repairs.restore()
        # Only a suspect's first run may use the time that the other suspects need.
        is_further_run = label == "trace" or experiment in self.examined
        reserved_s = self.estimate_reserve_s(start=1) if is_further_run else 0.0
        if not self._session.can_repeat(experiment, trial, reserved_s):
            return None
        if label != "leak":
            self.examined.add(experiment)
        observation = self._session.run(trial, label, experiment, f"In full: {trial.title}")
        if observation.violations:
            failure = Run(experiment, self._outcomes[experiment], trial, observation)
            self._findings.lengthen(failure)
            self._findings.follow_up(failure)
        return observation


def suspect_damage(result: ExperimentResult) -> None:
    """Records that the system was damaged after an experiment, which gets it a run with full periods."""
    result.suspicion = "the system was damaged afterwards"
    if result.outcome == "survived":
        result.outcome = "inconclusive"
        result.reason = f"its run passed, but {result.suspicion}"


def record_outcome(result: ExperimentResult, trial: Trial, observation: Observation) -> None:
    """Records what a run showed. A failure stays Inconclusive until it has become a finding."""
    result.run, result.doubts = observation.folder.name, list(observation.doubts)
    result.shortened = trial.short_periods is not None
    if observation.verdict == "Pass" or observation.violations:
        result.outcome = "inconclusive" if observation.violations else "survived"
        result.reason, result.suspicion = "", None
        return
    result.outcome, result.reason = "inconclusive", "; ".join(observation.reasons)
    result.suitable = observation.shows_damage or _LASTING_DOUBTS.isdisjoint(observation.doubts)
    if result.suitable and observation.undecided_checks:
        result.suspicion = f"{join_names(observation.undecided_checks)} did not hold in an Inconclusive run"
    elif result.suitable and observation.shows_damage:
        result.suspicion = result.suspicion or "a part of the system did not work in an Inconclusive run"
