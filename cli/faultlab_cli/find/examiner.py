"""Runs one experiment until it is decided, and records its result. Every verdict is the judge's.

A failure in a short run is a suspect, which a run with full periods confirms before any other fault.
"""

import math
from collections.abc import Callable
from dataclasses import replace
from typing import Final

from faultlab.text import join_names
from faultlab_cli.find.experiments import Experiment
from faultlab_cli.find.findings import Findings
from faultlab_cli.find.observations import UNRECOVERED_DOUBTS
from faultlab_cli.find.repairs import Damaged, Repairs
from faultlab_cli.find.results import ExperimentResult
from faultlab_cli.find.session import OutOfTime, Run, Session
from faultlab_cli.find.subject import Subject
from faultlab_cli.find.trials import PROMPT_RECOVERY_S, RECOVERY_S, Trial, TrialBuilder, build_leak_trial
from faultlab_operator.runs.resource_usage import Resource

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
        trial = self._builder.shorten(full, experiment, self._session.control)
        is_long = trial.timeline == full.timeline and self._session.estimate_s(trial) > RECOVERY_S
        # If the last fault did damage, a long one probably does too, and to run it twice would take minutes.
        if in_full or (is_long and self._session.health == "damaged" and self._session.fits(full)):
            trial = full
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
        for experiment, result in self.results.items():
            is_open = not (only_suspects or result.is_decided or result.outcome == "notTried")
            if (result.suspicion or is_open) and experiment not in self._run_in_full:
                self.examine(experiment, in_full=True)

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
            self._decide(run, replace(full, recovery_s=RECOVERY_S + experiment.start_s), label="recovery")
        elif observation.has_unsettled_work and result.suspicion:
            # Only a long wait tells a lost job from a backlog or a late redelivery.
            spare_s = self._session.get_time_left_s() - self._session.estimate_s(full) - RECOVERY_S
            wait_s = int(min(MAX_REDELIVERY_S, max(MIN_REDELIVERY_S, spare_s)))
            self._session.show(f"Accepted work was left unfinished. A full run will wait {wait_s} s for it.")
            self._decide(run, replace(full, audit_timeout_s=wait_s))
        elif run.has_passed:
            if was_suspect:  # Its damage may have shown only in a later run.
                self._repairs.doubt_health()
            self._check_for_damage(experiment)
            if not result.suspicion:
                self._examine_growth(run)
        else:
            if predecessor and (observation.shows_damage or observation.starts_failing):
                self._suspect_damage(predecessor)
            self._check_for_damage(experiment, predecessor)
        self._session.save()

    def _examine_failure(self, run: Run, full: Trial, predecessor: Experiment | None) -> None:
        """Makes a finding of a failed run, after a run with full periods if it needs one."""
        experiment, trial, observation = run
        if not trial.short_periods or self._findings.is_explained(run):
            self._record_failure(run)
            return
        worst = observation.violations[0]
        suspicion = f"a short run failed, and no full run has confirmed it ({worst.message})"
        self.results[experiment].suspicion = suspicion
        self._session.show(f"Suspected: {worst.message}")
        if worst.is_proof and predecessor is None:  # Lost data is lost, however short the run was.
            self._record_failure(run)
        is_prompt = observation.has_recovered and (observation.recovery_s or 0) < PROMPT_RECOVERY_S / 2
        if is_prompt and full.recovery_s and self._builder.own_recovery_s is None:
            full = replace(full, recovery_s=PROMPT_RECOVERY_S + experiment.start_s)
        self._decide(run, full, predecessor)

    def _decide(
        self, sign: Run, full: Trial, predecessor: Experiment | None = None, label: str = "confirm"
    ) -> None:
        """Confirms a sign of a failure, rules it out, traces it to the fault before it, or leaves it open.

        `predecessor` was screened just before on the same pods, and its damage may have appeared late.
        """
        self._session.save()
        # Lost data needs no second run, so it is a finding even if the search is interrupted.
        is_finding = bool(sign.observation.proofs)
        try:
            if self._reproduce(sign, full, predecessor, label):
                is_finding = False
        except Damaged:  # It allows no second run.
            is_finding = bool(sign.observation.violations)
            if predecessor:
                self._suspect_damage(predecessor)
            raise
        finally:
            if is_finding:
                self._record_failure(sign)

    def _reproduce(self, sign: Run, full: Trial, predecessor: Experiment | None, label: str) -> bool:
        """Runs the sign's fault in full, and if it passes also the one before. Returns whether one failed."""

        def repeats_sign(run: Run | None) -> bool:
            return bool(
                run and run.observation.violations and run.observation.proofs >= sign.observation.proofs
            )

        self._run_in_full.add(sign.experiment)
        for _attempt in range(MAX_FULL_RUNS):
            run = self._confirm(sign.experiment, full, label)
            if run is None or run.observation.violations:
                return repeats_sign(run)
            if not run.has_passed:
                continue
            if not sign.observation.violations or (
                predecessor
                and repeats_sign(self._confirm(predecessor, self._build_trial(predecessor), "trace"))
            ):
                self._record(run)
                return True
            predecessor = None
        return False

    def _confirm(self, experiment: Experiment, trial: Trial, label: str) -> Run | None:
        """Runs a trial with full periods, and makes findings of a failure. Returns None if it cannot run."""
        run = self._repairs.repeat(experiment, trial, label, f"In full: {trial.title}")
        if run and run.observation.violations:
            self._record_failure(run)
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
        if growths and is_plain and self._subject.is_service and len(trial.timeline) == 1:
            workloads = join_names(sorted({growth.workload for growth in growths}))
            result = self.results[experiment]
            result.suspicion = f"the resource usage of {workloads} grew, and a leak was not ruled out"
            self._run_in_full.add(experiment)  # A plain run could not rule it out.
            repeated = self._confirm(experiment, build_leak_trial(trial, growths), "leak")
            if repeated and repeated.has_passed:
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
        result.suitable = observation.shows_damage or _LASTING_DOUBTS.isdisjoint(observation.doubts)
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
        if run.experiment.shape.partitions and run.experiment.deposes_leader:
            self._builder.failover_s = run.observation.failover_s
