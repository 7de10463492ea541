"""Runs one experiment until it is decided, and records its result. Every verdict is the judge's.

A failure is a suspect. It becomes a finding if a run of the same length without the fault lacks it, and a
run with full periods fails the same check again. Both begin on a healthy subject, before any other fault.
A few failed requests may be chance, and so have to occur in two full runs.

A suspect is confirmed at once, so that a user who stops early has a reproducer. A leak needs a run that
repeats the fault, because a pool that grows once is sound.
"""

import math
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from faultlab.text import join_names
from faultlab_operator.judge.check_registry import get_declaration
from faultlab_operator.runs.resource_usage import Resource
from faultlab_search.find.experiments import Experiment
from faultlab_search.find.findings import Findings, find_again
from faultlab_search.find.observations import UNRECOVERED_DOUBTS, Observation
from faultlab_search.find.repairs import Damaged, Repairs
from faultlab_search.find.results import ExperimentResult
from faultlab_search.find.services import Service
from faultlab_search.find.session import OutOfTime, Run, Session
from faultlab_search.find.subject import Subject
from faultlab_search.find.trials import (
    PROMPT_RECOVERY_S,
    RECOVERY_S,
    Trial,
    TrialBuilder,
    build_leak_trial,
)

MAX_FULL_RUNS: Final = 2
"""How many runs with full periods a suspected failure gets to show itself again."""
MAX_BACKOFF_S: Final = 60
"""Within a budget, other faults are a better use of the time than a longer wait for a restart."""
MIN_REDELIVERY_S: Final = 180
MAX_REDELIVERY_S: Final = 300
"""The bounds of the time that a queue gets to redeliver a job. The minimum is `redelivery_s` of a generated
Locust file, from which on the audit counts such a job as lost."""
_LASTING_DOUBTS: Final = frozenset(
    {
        "noRequestAffected",
        "noPacketMatched",
        "idleTarget",
        "idleLinks",
        "onlyAtStart",
        "sideWithoutLoad",
    }
)
"""The doubts that say that a fault does not suit the system or its load. Another attempt would not help."""


class Examiner:
    """Decides the experiments of one search. `build_trial` returns an experiment's trial with full periods.

    Its methods raise OutOfTime and Stopped.
    """

    def __init__(
        self,
        subject: Subject,
        session: Session,
        repairs: Repairs,
        findings: Findings,
        builder: TrialBuilder,
        build_trial: Callable[[Experiment], Trial],
    ) -> None:
        self._subject = subject
        self._session = session
        self._repairs = repairs
        self._findings = findings
        self._builder = builder
        self._build_trial = build_trial
        self.results: dict[Experiment, ExperimentResult] = {}
        """The planned experiments in their order. Only this class changes a result once it is here."""
        self._run_in_full: set[Experiment] = set()
        self._pool_sizes: dict[tuple[str, Resource], float] = {}
        """The usage of a workload's resource that repeating a fault has shown to be a full pool."""

    def examine(self, experiment: Experiment, *, in_full: bool = False) -> None:
        """Runs an experiment and confirms its failure, unless it may not run or lacks the time."""
        result = self.results[experiment]
        full = self._build_trial(experiment)
        trial = full if in_full else self._builder.shorten(full, experiment, self._session.control)
        if not self._session.fits(trial):
            return
        self._repairs.restore()
        if reason := experiment.refusal or self.explain_skip(experiment):
            if result.outcome == "notTried":
                result.reason = reason
                result.permitted = not experiment.refusal
        elif self._session.fits(trial):
            self._run(experiment, trial, full)

    def examine_in_full(self, *, only_suspects: bool) -> None:
        """Gives a run with full periods to each experiment that a short run or an earlier call left open."""
        self.suspect_survivors()
        for experiment, result in self.results.items():
            is_open = not (only_suspects or result.is_decided or result.outcome == "notTried")
            if (result.suspicion or is_open) and experiment not in self._run_in_full:
                self.examine(experiment, in_full=True)

    def suspect_survivors(self) -> None:
        """Suspects each fault that passed only a short run, and caused an error that is now known to stay."""
        for experiment, _, observation in self._session.history:
            result = self.results.get(experiment)
            has_caused = self._session.find_new_errors(observation.errors) & self._session.lasting_errors
            if result and result.outcome == "survived" and result.shortened and has_caused:
                self._suspect_damage(experiment)

    def explain_skip(self, experiment: Experiment) -> str:
        """Returns why a permitted experiment is not run even if there is time; empty if it is."""
        if finding := self._findings.find_contained(experiment):
            return f"it contains the faults of finding {finding.number}"
        if self._session.budget_s < math.inf and self._session.get_backoff_s(experiment) > MAX_BACKOFF_S:
            return "the kubelet would delay another restart of this container by more than a minute"
        return ""

    def check_for_late_damage(self) -> None:
        """Checks the subject's health after the last of a series of short runs."""
        if latest := self._session.last_screened:
            self._repairs.doubt_health()
            self._check_for_damage(latest)

    def _run(self, experiment: Experiment, trial: Trial, full: Trial) -> None:
        """Runs the trial, and follows up on what it shows. `full` is the same trial with full periods."""
        result = self.results[experiment]
        predecessor = self._session.last_screened
        was_suspect = bool(result.suspicion)
        if not trial.short_periods:
            self._run_in_full.add(experiment)
        purpose = f"In full: {trial.title}" if result.shortened and not trial.short_periods else ""
        try:
            run = self._session.apply(experiment, trial, experiment.shape.name, purpose)
        except OutOfTime:
            # The run may have taken so long because the system did not recover.
            self._check_for_damage(experiment, predecessor)
            raise
        observation = run.observation
        self._record(run)
        if observation.violations:
            self._examine_failure(run, full, predecessor)
        elif full.recovery_s is None and not UNRECOVERED_DOUBTS.isdisjoint(observation.doubts):
            result.suspicion = "the system was slow to recover, and no longer run showed whether it does"
            patient = replace(full, recovery_s=RECOVERY_S + experiment.start_s)
            if passed := self._follow_up(experiment, patient, "recovery"):
                self._record(passed)
        elif observation.has_unsettled_work and result.suspicion:
            # Only a long wait tells a lost job from a backlog or a late redelivery.
            spare_s = self._session.get_time_left_s() - self._session.estimate_s(full) - RECOVERY_S
            wait_s = int(min(MAX_REDELIVERY_S, max(MIN_REDELIVERY_S, spare_s)))
            self._session.show(f"Accepted work was left unfinished. A full run will wait {wait_s} s for it.")
            if passed := self._follow_up(experiment, replace(full, audit_timeout_s=wait_s), "confirm"):
                self._record(passed)
        elif run.has_passed:
            if was_suspect:  # Its damage may have shown only in a later run.
                self._repairs.doubt_health()
            self._check_for_damage(experiment, predecessor if self._began_damaged(run) else None)
            if not result.suspicion:
                self._examine_growth(run)
        else:
            if predecessor and (observation.shows_damage or self._began_damaged(run)):
                self._suspect_damage(predecessor)
            self._check_for_damage(experiment, predecessor)
        self._session.save()

    def _began_damaged(self, run: Run) -> bool:
        """Returns whether the run had new errors before its fault."""
        return bool(self._session.find_new_errors(run.observation.errors_before))

    def _follow_up(self, experiment: Experiment, trial: Trial, label: str) -> Run | None:
        """Runs a trial that decides what an earlier run left open. Returns its run if that passes."""
        self._run_in_full.add(experiment)
        for _attempt in range(MAX_FULL_RUNS):
            run = self._repairs.repeat(experiment, trial, label, f"In full: {trial.title}")
            if run is None or run.has_passed:
                return run
            if run.observation.violations:
                self._examine_failure(run, trial)
                break
        return None

    def _examine_failure(self, run: Run, full: Trial, predecessor: Experiment | None = None) -> None:
        """Assigns a failed run to the finding that explains it, or else decides whether it is a new one."""
        experiment, _, observation = run
        if self._findings.is_explained(run):
            self._record_failure(run)
            return
        self._suspect(run)
        is_prompt = observation.has_recovered and (observation.recovery_s or 0) < PROMPT_RECOVERY_S / 2
        if is_prompt and full.recovery_s and self._builder.own_recovery_s is None:
            full = replace(full, recovery_s=PROMPT_RECOVERY_S + experiment.start_s)
        self._decide(run, full, predecessor)

    def _suspect(self, failure: Run) -> None:
        """Records a failed run that nothing has confirmed yet."""
        message = failure.observation.violations[0].message
        self._record(failure)
        self.results[failure.experiment].suspicion = f"a run failed, and that is not confirmed ({message})"
        self._session.show(f"Suspected: {message}")

    def _decide(self, sign: Run, full: Trial, predecessor: Experiment | None) -> None:
        """Confirms a failure, shows that it needs no fault, traces it to the fault before, or leaves it open.

        `predecessor` was screened just before on the same pods, and its damage may have appeared late.
        """
        self._session.save()
        self._run_in_full.add(sign.experiment)
        # Lost data needs no second run, so it is a finding even if the search is interrupted.
        is_finding = bool(sign.observation.proofs)
        try:
            trial = self._builder.build_baseline(full, sign.observation)
            baseline = self._repairs.run_baseline(trial, sign.observation)
            if baseline is None:
                return
            if not all(get_declaration(found.check).compares_with_start for found in baseline.violations):
                is_finding = bool(sign.observation.proofs - baseline.proofs)
                self._findings.stop_at_control(trial, baseline)
            self._session.usual_violations |= {(found.check, found.part) for found in baseline.violations}
            sign = sign._replace(observation=self._session.discount(sign.observation))
            if not sign.observation.violations:
                self._session.show("That needs no fault.")
                self._record(sign)
            elif self._reproduce(sign, full, predecessor):
                is_finding = False
        except Damaged:
            # No further run is possible. But a system that passed the first one fails it since this fault.
            is_finding |= self._session.health == "damaged" and sign == self._session.history[-1]
            if predecessor:
                self._suspect_damage(predecessor)
            raise
        finally:
            if is_finding:
                self._record_failure(sign)

    def _reproduce(self, sign: Run, full: Trial, predecessor: Experiment | None) -> bool:
        """Runs the sign's fault in full, and if it passes also the one before.

        Returns whether a finding has come of that, which has all the lost data of the sign.
        """

        def explains_sign(run: Run | None) -> bool:
            if run is None or self.results[run.experiment].outcome != "failed":
                return False
            return run.observation.proofs >= sign.observation.proofs

        if sign.observation.proofs and not sign.trial.short_periods and sign in self._session.history:
            return False  # It is a reproducer already.
        seen = [sign.observation]
        for _attempt in range(MAX_FULL_RUNS):
            run = self._confirm(sign.experiment, full, "confirm", seen)
            if run is None or self.results[sign.experiment].outcome == "failed":
                return explains_sign(run)
            if run.has_passed and predecessor:
                if explains_sign(self._confirm(predecessor, self._build_trial(predecessor), "trace", seen)):
                    self._record(run)
                    return True
                predecessor = None
            seen.append(run.observation)
        return False

    def _confirm(
        self, experiment: Experiment, trial: Trial, label: str, seen: list[Observation]
    ) -> Run | None:
        """Runs a trial with full periods, and makes findings if it repeats a violation of the earlier runs.

        Returns None if it cannot run.
        """
        run = self._repairs.repeat(experiment, trial, label, f"In full: {trial.title}")
        if run and run.observation.violations:
            worst = run.observation.violations[0]
            repeats = 0
            for earlier in seen:
                repeats += any(find_again(found, run.observation) is worst for found in earlier.violations)
            is_repeated = repeats >= (MAX_FULL_RUNS if self._session.may_be_chance(worst.errors) else 1)
            if worst.is_proof or (is_repeated and not self._began_damaged(run)):
                self._record_failure(run)
            else:
                self._suspect(run)
        return run

    def _check_for_damage(self, experiment: Experiment, predecessor: Experiment | None = None) -> None:
        """Checks the subject after a run that did not fail, and holds any damage against these faults."""
        if self._repairs.is_damaged():
            for suspected in filter(None, (experiment, predecessor)):
                self._suspect_damage(suspected)
        if self._repairs.data_loss is not None:
            full = self._build_trial(experiment)
            self._decide(Run(experiment, full, self._repairs.data_loss), full, predecessor)

    def _suspect_damage(self, experiment: Experiment) -> None:
        """Records that the system was damaged after an experiment, which gets it a run with full periods."""
        result = self.results[experiment]
        result.suspicion = "the system was damaged afterwards"
        if result.outcome == "survived":
            result.outcome = "inconclusive"
            result.open_checks = []
            result.reason = f"its run passed, but {result.suspicion}"

    def _examine_growth(self, run: Run) -> None:
        """Repeats a plain fault under which a resource grew. That is a leak only if it grows each time."""
        experiment, trial, observation = run
        is_plain = experiment.build_shorter and not (experiment.killed or experiment.shape.has_spike)
        # In a short run, a store is still growing with the pools of its callers.
        stores = [member.name for member in self._subject.members if member.store and trial.short_periods]
        growths = [
            growth
            for growth in observation.growths
            if growth.workload not in stores
            and growth.level > self._pool_sizes.get((growth.workload, growth.resource), -1)
        ]
        if growths and is_plain and isinstance(self._subject, Service) and len(trial.timeline) == 1:
            workloads = join_names(sorted({growth.workload for growth in growths}))
            result = self.results[experiment]
            result.suspicion = f"the resource usage of {workloads} grew, and a leak was not ruled out"
            if self._follow_up(experiment, build_leak_trial(trial, growths), "leak"):
                result.suspicion = None
                for growth in growths:  # Every stall fills the same pools, give or take a few.
                    self._pool_sizes[growth.workload, growth.resource] = 1.1 * growth.level

    def _record_failure(self, failure: Run) -> None:
        """Marks the experiment as failed, with the finding that has its worst violation."""
        result = self.results[failure.experiment]
        finding = self._findings.add(failure)
        result.finding = result.finding or finding.number
        result.outcome = "failed"
        result.open_checks = []
        result.run = failure.observation.folder.name
        result.shortened = failure.trial.short_periods is not None
        result.reason = ""
        result.suspicion = None

    def _record(self, run: Run) -> None:
        """Records what a run showed. A failure stays Inconclusive until it has become a finding."""
        experiment, trial, observation = run
        result = self.results[experiment]
        is_valid = run.has_passed or bool(observation.violations)
        has_sign = observation.shows_damage or observation.undecided_checks
        if result.outcome == "survived" and not (is_valid or has_sign):
            return  # It takes nothing away from what a short run has proven.
        result.run = observation.folder.name
        result.doubts = list(observation.doubts)
        result.shortened = trial.short_periods is not None
        result.outcome = "survived" if run.has_passed else "inconclusive"
        result.open_checks = [check.name for check in observation.open_checks if run.has_passed]
        if is_valid:
            result.reason = ""
            result.suspicion = None
            self._learn(run)
            return
        is_unsuitable = observation.lacks_workers or not _LASTING_DOUBTS.isdisjoint(observation.doubts)
        result.suitable = observation.shows_damage or not is_unsuitable
        # Without its fault, a run's further reasons only say that nothing could be measured.
        result.reason = "; ".join(observation.reasons[: 1 if "notInjected" in observation.doubts else None])
        if result.suitable and observation.undecided_checks:
            result.suspicion = (
                f"{join_names(observation.undecided_checks)} did not hold in an Inconclusive run"
            )
        elif result.suitable and observation.shows_damage and not result.suspicion:
            result.suspicion = "a part of the system did not work in an Inconclusive run"

    def _learn(self, run: Run) -> None:
        """Keeps what a valid run has measured for the trials of later experiments."""
        result = self.results[run.experiment]
        if run.experiment.shape.symptom == "errors":
            result.unaffected_endpoints = list(run.observation.unaffected_endpoints)
            result.failed_endpoints = list(run.observation.failed_endpoints)
        if run.experiment.deposes_leader and run.experiment.shape.name == "partition":
            self._builder.failover_s = run.observation.failover_s
