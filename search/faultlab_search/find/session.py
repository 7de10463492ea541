"""Runs the trials of a search within its budget, and remembers in what state each leaves the subject."""

import math
import random
from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from typing import Final, NamedTuple, Protocol

from faultlab.contract.audits import LOSS_AUDIT
from faultlab_cli.cluster.kube import Document
from faultlab_operator.judge.doubts import NOT_INJECTED
from faultlab_operator.judge.steady.catalog import (
    ERRORS_STOP,
    OBSERVATION_S,
    RECOVERED,
    RESTARTS,
    WORK_RESUMES,
)
from faultlab_search.discovery.data_safety import DataRule
from faultlab_search.find.experiments import Experiment
from faultlab_search.find.observations import Errors, Health, Observation, Violation
from faultlab_search.find.results import Finding, Link, Results
from faultlab_search.find.subject import Subject
from faultlab_search.find.timelines import START_S, get_length_s
from faultlab_search.find.trials import RECOVERY_S, Trial

MAX_RUNS: Final = 2000
BACKOFF_S: Final = (0, 10, 20, 40, 80, 160, 300)
"""How long the kubelet delays each restart of a container. All later ones get the last delay."""
USUAL_CONTROL_S: Final = 15
"""The length of a run without faults, until it has been measured."""


class Runner(Protocol):
    """Runs Scenarios on the subject; implemented by `runner.ClusterRunner`."""

    def run(self, scenario: Document, label: str, limit_s: float) -> Observation | None:
        """Runs the Scenario. `label` becomes part of its folder's name. Raises CliError.

        After `limit_s` it heals the faults, abandons the run, and returns None.
        """

    def count_recent_restarts(self) -> Mapping[str, int]:
        """Returns by workload how many restarts the kubelet still holds against one of its containers."""

    def await_ready(self, names: Collection[str]) -> bool:
        """Waits for a limited time until these workloads' pods are ready, and returns whether they are."""

    def reset(self, names: Sequence[str]) -> str:
        """Restarts these Deployments. Returns why it could not, or an empty string."""


class Recorder(Protocol):
    """Keeps and shows the results; implemented by `output.Output`."""

    def show_run(self, title: str, observation: Observation) -> None:
        """Reports a finished run."""

    def show(self, line: str) -> None:
        """Reports the search's progress between runs."""

    def save(self, reproducer: tuple[Finding, Document] | None = None) -> None:
        """Writes the results so far, and a finding's Scenario if it has changed."""


class Stopped(Exception):
    """The search cannot go on. The message says why."""


class OutOfTime(Exception):
    """A run or a copy's repair was abandoned, because it would have outlasted the budget."""


class Run(NamedTuple):
    """One run of an experiment: what was done, and what it showed."""

    experiment: Experiment
    trial: Trial
    observation: Observation

    @property
    def has_passed(self) -> bool:
        """Whether all checks held, apart from those that `find` added and that the run could not decide."""
        open_checks = self.observation.open_checks
        if open_checks and all(
            # A job that is scheduled while the clock is ahead is rightly not due once the clock is back.
            (check.unsettled and self.trial.puts_off_jobs)
            or self.trial.may_stay_open(check.check, check.part)
            for check in open_checks
        ):
            return True
        return self.observation.verdict == "Pass"


class Session:
    """The runs of one search."""

    def __init__(
        self,
        subject: Subject,
        runner: Runner,
        recorder: Recorder,
        results: Results,
        clock: Callable[[], float],
        *,
        allows_data_loss: bool = False,
    ) -> None:
        self._allows_data_loss = allows_data_loss
        self._subject = subject
        self._runner = runner
        self._recorder = recorder
        self._results = results
        self._clock = clock
        self._started = clock()
        self.budget_s = results.budget_s or math.inf
        self.rng = random.Random(results.seed)
        self.control: Observation | None = None
        """The first run without faults, once it has come to a Pass or a finding."""
        self._restarts = {} if subject.is_created_per_run else runner.count_recent_restarts()
        self.health: Health = "healthy"
        """What the latest run has shown of the subject's health."""
        self.is_fresh = True
        """Whether no fault can have damaged the subject, as none has hit it since its start or its repair."""
        self.usual_errors = Errors()
        """The errors of the fresh subject without faults. No fault is blamed for as many."""
        self._requests_without_faults = 0
        self.usual_violations: set[tuple[str, str | None]] = set()
        """Each check that the fresh subject has failed without faults, with its part."""
        self.lasting_errors: set[str] = set()
        """The problems of requests that have outlasted a fault, in a subject that was otherwise healthy."""
        self._last_repair_s: float | None = None
        """How long the latest repair took, if there was one."""
        self.history: list[Run] = []
        """Every finished run of an experiment."""
        self._latest: Run | None = None
        self._link_rates: dict[Link, float] = {}
        """The messages per second of each link, in the latest run in which no work had stopped."""
        self.show = recorder.show
        self.last_target = ""
        """The workload whose pods the latest fault hit; empty if it hit a link."""

    @property
    def control_s(self) -> float | None:
        """How long a run without faults takes; None until that is known."""
        return None if self.control is None else self.control.seconds

    @property
    def data_rule(self) -> DataRule:
        """The rule for what may be done to the subject."""
        return self._subject.build_data_rule(allows_data_loss=self._allows_data_loss)

    @property
    def last_screened(self) -> Experiment | None:
        """The latest run's fault, if it passed a short run on a running system. Damage may still appear."""
        run = self._latest
        if run and run.has_passed and run.trial.short_periods and not self._subject.is_created_per_run:
            return run.experiment
        return None

    def run(self, trial: Trial, label: str, purpose: str = "") -> Observation:
        """Runs a trial without faults. Raises Stopped, and for a copy's health check OutOfTime."""
        is_limited = self._subject.is_copy and self.control is not None
        limit_s = self.budget_s - self.get_elapsed_s() if is_limited else math.inf
        observation = self._run(trial, label, purpose, limit_s)
        self._requests_without_faults += observation.errors.requests
        # A control or a health check that fails is about a system that does not serve yet.
        if self.is_fresh and (observation.verdict == "Pass" or (trial.settle_s and observation.violations)):
            self.usual_errors += observation.errors
        return observation

    def apply(self, experiment: Experiment, trial: Trial, label: str, purpose: str = "") -> Run:
        """Runs an experiment's trial on a subject that has been restored. Raises OutOfTime or Stopped."""
        assert self.health == "healthy"
        # Every fault passes here, also when it is repeated or shrunk.
        if refusal := experiment.find_refusal(self.data_rule, trial.timeline):
            raise Stopped(f'"{trial.title}" was not run, because {refusal}')
        delay_s = self.get_backoff_s(experiment)
        if experiment.shape.is_severe:  # The delay begins with the kill, and not with the heal.
            delay_s = max(0, delay_s - int(get_length_s(trial.timeline[:1]) - START_S))
        recovery_s = None if trial.recovery_s is None else trial.recovery_s + delay_s
        patient = replace(trial, recovery_s=recovery_s, wait_s=trial.wait_s + delay_s)
        is_lasting = bool(trial.timeline) and not self._subject.is_created_per_run
        if is_lasting:
            self.health = "unknown"
            self.last_target = "" if experiment.is_on_link else experiment.component
            self.is_fresh = False
        observation = self.discount(self._run(patient, label, purpose, self.get_time_left_s()))
        if trial.puts_off_jobs and self._subject.has_generated_load:
            # A generated audit cannot tell a lost object from one that has rightly expired in that hour.
            kept = [found for found in observation.violations if LOSS_AUDIT not in found.name]
            observation = _keep_violations(observation, kept)
        if is_lasting:
            self._restarts = self._runner.count_recent_restarts()
            self.health = _assess_health(patient, observation)
            if self.health == "healthy" and self._may_have_lasting_errors(observation):
                self.health = "unknown"
        self._latest = Run(experiment, trial, observation)
        self.history.append(self._latest)
        return self._latest

    def discount(self, observation: Observation) -> Observation:
        """Returns the observation without the violations that need no fault, and drops their checks."""
        caused = []
        for violation in observation.violations:
            is_usual = violation.errors.counts and not self.find_new_errors(violation.errors)
            if is_usual or (violation.check, violation.part) in self.usual_violations:
                self._results.dropped_checks[violation.check] = "what broke it also occurs without any fault"
            else:
                caused.append(violation)
        return _keep_violations(observation, caused)

    def find_new_errors(self, errors: Errors) -> set[str]:
        """Returns the problems that the fresh subject does not have, or has more rarely."""
        return errors.find_unusual(self.usual_errors)

    def may_be_chance(self, errors: Errors) -> bool:
        """Returns whether these errors are so few that the runs without faults may just have missed them."""
        missed_once = Errors(self._requests_without_faults, Counter(errors.counts.keys()))
        return bool(errors.counts) and not errors.find_unusual(missed_once)

    def _may_have_lasting_errors(self, observation: Observation) -> bool:
        """Returns whether a run had new errors outside its faults, or any of a kind that has stayed before.

        The judge compares a run only with its own warm-up, and a short run meets few rare errors.
        """
        return bool(
            self.find_new_errors(observation.errors_before)
            or self.find_new_errors(observation.errors_after)
            or self.find_new_errors(observation.errors) & self.lasting_errors
        )

    def _run(self, trial: Trial, label: str, purpose: str, limit_s: float) -> Observation:
        """Runs any trial, and reports it. Raises OutOfTime after `limit_s`, or Stopped."""
        if self._results.runs >= MAX_RUNS:
            raise Stopped(f"a search has at most {MAX_RUNS} runs")
        self._results.runs += 1
        self._latest = None
        scenario = trial.update_link_rates(self._link_rates).write_into(
            self._subject.source.applied, f"find-{self._results.name}", self.control_s
        )
        observation = self._runner.run(scenario, label, limit_s)
        if observation is None:
            self.show(f"Abandoned at the end of the budget: {purpose or trial.title}")
            raise OutOfTime
        for link in observation.working_links:
            self._link_rates[Link(link.caller, link.callee)] = max(link.before)
        self._results.exception = self._results.exception or observation.exception
        self.save()
        self._recorder.show_run(purpose or trial.title, observation)
        return observation

    def replace_subject(self, subject: Subject) -> None:
        """Makes the later runs use a subject that differs only in its load. The budget begins anew."""
        self._subject = subject
        self._started = self._clock()

    def record_repair(self, seconds: float) -> None:
        """Records that a repair of this length has made the subject healthy again."""
        self.health = "healthy"
        self.is_fresh = True
        self._restarts = self._runner.count_recent_restarts()
        self._last_repair_s = seconds

    def get_backoff_s(self, experiment: Experiment) -> int:
        """Returns how long the kubelet may delay the experiment's restarts."""
        most = 1
        for component, kills in Counter(experiment.killed).items():
            # A store's experiment names no component, and may hit any member.
            earlier = [count for name, count in self._restarts.items() if component in ("", name)]
            most = max(most, kills + max(earlier, default=0))
        return BACKOFF_S[min(most, len(BACKOFF_S)) - 1]

    def estimate_s(self, trial: Trial) -> float:
        """Returns how long a run of the trial is likely to take."""
        return trial.estimate_s(self.control_s or USUAL_CONTROL_S)

    def fits(self, trial: Trial) -> bool:
        """Returns whether the trial, and a repair that is due, are likely to end within the budget."""
        reserved_s = 0.0
        if trial.short_periods and self._last_repair_s is not None and not self._subject.is_copy:
            # After an abandoned run, the repair would first need further runs to prove the damage.
            reserved_s = (trial.recovery_s or 0) + OBSERVATION_S
        if self.health in ("degraded", "damaged"):
            reserved_s += self._last_repair_s or self.repair_s
        return self.estimate_s(trial) + reserved_s <= self.get_time_left_s()

    @property
    def repair_s(self) -> float:
        """The usual time for restarting the subject and checking its health."""
        return 0.0 if self._subject.is_created_per_run else 1.5 * (self.control_s or USUAL_CONTROL_S)

    def get_time_left_s(self) -> float:
        """Returns the time that is left for faults.

        The budget's end is kept for a last repair, or else for judging the last run and removing its copy.
        """
        closing_s = self.repair_s or (self.control_s or USUAL_CONTROL_S)
        return self.budget_s - self.get_elapsed_s() - closing_s

    def get_elapsed_s(self) -> float:
        return round(self._clock() - self._started, 1)

    def draw_seed(self) -> int:
        return self.rng.randrange(2**31)

    def save(self, reproducer: tuple[Finding, Document] | None = None) -> None:
        """Brings the elapsed time up to date, and writes the results."""
        self._results.elapsed_s = self.get_elapsed_s()
        self._recorder.save(reproducer)


def _keep_violations(observation: Observation, kept: list[Violation]) -> Observation:
    """Returns the observation with only these of its violations, and with the verdict that then remains."""
    if observation.violations and not kept:
        observation = replace(observation, verdict="Inconclusive" if observation.has_gaps else "Pass")
    return replace(observation, violations=kept)


def _assess_health(trial: Trial, observation: Observation) -> Health:
    """Returns in what state a run with faults has left the subject."""
    checks = [violation.check for violation in observation.violations]
    if RECOVERED in checks and observation.ends_failing and (trial.recovery_s or 0) >= RECOVERY_S:
        # The users of the next run log in anew, which may be all that it takes.
        return "unknown" if observation.ends_logged_out else "damaged"
    if WORK_RESUMES.name in checks:
        return "damaged"
    if ERRORS_STOP.name in checks:
        return "degraded"  # The next run would take these errors for routine.
    if NOT_INJECTED.name in observation.doubts and len(trial.timeline) == 1 and not observation.shows_damage:
        return "healthy"  # Nothing was done to it, as when a program has no worker process to kill.
    # The front door may work again while a worker behind it keeps crashing.
    has_crashed = RESTARTS in checks or observation.shows_damage
    is_intact = observation.has_recovered and not (observation.proofs or has_crashed)
    return "healthy" if observation.verdict == "Pass" or is_intact else "unknown"
