"""Turns a failed run into a finding: tells it from earlier ones, shrinks its Scenario, and repeats it."""

import contextlib
from dataclasses import dataclass, field
from typing import Final, NoReturn

from faultlab.sim.shrink import shrink_list
from faultlab_operator.judge.steady.catalog import AFTERMATH_CHECKS, RECOVERED
from faultlab_search.find.experiments import PAIR, Experiment, Shape
from faultlab_search.find.explanations import explain
from faultlab_search.find.observations import Observation, Violation
from faultlab_search.find.repairs import Repairs
from faultlab_search.find.results import ExperimentResult, Finding, Results
from faultlab_search.find.service_shapes import ServiceShape
from faultlab_search.find.session import OutOfTime, Run, Session, Stopped
from faultlab_search.find.subject import Subject
from faultlab_search.find.timelines import contains_faults, have_same_faults
from faultlab_search.find.trials import Trial

CONFIRMATIONS: Final = 3
"""How many valid runs a reproducer's faults get, counting those that made it a finding."""
MAX_CONFIRMATION_ATTEMPTS: Final = 4
MAX_SHRINK_ATTEMPTS: Final = 60
_STALL: Final = "stall"


@dataclass
class _Known:
    """A finding, and what tells later failures from it."""

    finding: Finding
    trial: Trial
    """The reproducer."""
    experiment: Experiment
    violation: Violation
    reported: list[Violation] = field(default_factory=list)
    """All violations that the finding shows."""
    source: Run | None = None
    """The run that made it a finding. None once it has been refined, or if an earlier call found it."""
    first_failure: Observation | None = None
    """What the reproducer's first failed run showed. None if an earlier call found it."""


class Findings:
    """The findings of one search."""

    def __init__(self, subject: Subject, session: Session, repairs: Repairs, results: Results) -> None:
        self._subject = subject
        self._session = session
        self._repairs = repairs
        self._results = results
        self._known: list[_Known] = []

    def resume(self, experiment: Experiment, result: ExperimentResult, trial: Trial) -> None:
        """Remembers the finding that an earlier call made with this experiment, so that none repeats it."""
        for finding in self._results.findings:
            if finding.number == result.finding:
                violation = Violation(finding.check, None, finding.message, is_proof=False)
                self._known.append(_Known(finding, trial, experiment, violation, [violation]))

    def find_contained(self, experiment: Experiment) -> Finding | None:
        """Returns a finding whose faults are all among the experiment's, which would therefore fail too."""
        for known in self._known:
            if known.trial.has_spike and not experiment.shape.has_spike:
                continue
            # Two shapes can have the same faults at different times.
            is_comparable = len(known.trial.timeline) == 1 or experiment.shape is PAIR
            if is_comparable and contains_faults(experiment.timeline, known.trial.timeline):
                return known.finding
        return None

    def _find_known(self, failure: Run, violation: Violation) -> Finding | None:
        """Returns the earlier finding in which the same check failed for the same cause.

        Each of the user's bounds counts by itself, even if two have the same check.
        """
        symptom = _classify(violation, failure.observation)
        for known in self._known:
            is_reported = any(
                _is_same_bound(found, violation)
                if failure.trial.is_own(violation)
                else _classify(found, known.first_failure) == symptom
                for found in known.reported
            )
            if is_reported and _has_same_cause(failure.experiment, known.experiment, violation, symptom):
                return known.finding
        return None

    def is_explained(self, failure: Run) -> bool:
        """Returns whether a failed run would neither add a finding nor give one a better reproducer."""
        is_known = all(self._find_known(failure, violation) for violation in _select_reported(failure))
        return is_known and not any(_can_improve(failure, known) for known in self._known)

    def add(self, failure: Run) -> Finding:
        """Makes a finding of each violation that no finding has yet. Returns that of the worst violation."""
        for known in self._known:
            if not failure.trial.short_periods and _can_improve(failure, known):
                self._begin(known, failure)
        findings = [
            self._find_known(failure, violation) or self._report(failure, violation)
            for violation in _select_reported(failure)
        ]
        return findings[0]

    def stop_at_control(self, trial: Trial, control: Observation) -> NoReturn:
        """Raises Stopped for a run without faults that did not pass, after making a finding of a failure."""
        # Requests that always fail are more often a mistake in the load than a finding. So is a derived
        # audit that fails without faults: the service may remove its objects by design.
        mistakes = ("errorRate", "audit") if self._subject.has_generated_load else ("errorRate",)
        violation = next((found for found in control.violations if found.check not in mistakes), None)
        if violation is None:
            raise Stopped(f"the run without faults did not pass: {'; '.join(control.reasons)}")
        if not any(found.check == violation.check and not found.faults for found in self._results.findings):
            self._report(Run(Experiment(Shape("control"), "", trial.title, []), trial, control), violation)
        with contextlib.suppress(OutOfTime):
            self.refine()
        raise Stopped("the system fails without any fault, so faults would show nothing new")

    def _report(self, failure: Run, violation: Violation) -> Finding:
        """Adds a finding, and writes its Scenario. `refine` shrinks and repeats it later."""
        number = len(self._results.findings) + 1
        finding = Finding(
            number=number,
            title="",
            check=violation.check,
            message="",
            checks=[],
            faults=0,
            scenario=f"found-{number}.yaml",
            run="",
            found_after_s=self._session.get_elapsed_s(),
        )
        if failure.experiment.killed and not (self._subject.is_created_per_run or self._subject.is_copy):
            self._results.notes.append(
                f"Before you repeat finding {number}, delete the pods that it kills. The kubelet delays "
                "each further restart of a container, which would count against the recovery."
            )
        known = _Known(finding, failure.trial, failure.experiment, violation)
        self._results.findings.append(finding)
        self._known.append(known)
        self._begin(known, failure)
        return finding

    def _begin(self, known: _Known, failure: Run) -> None:
        """Makes a failed run the finding's source, and its trial the reproducer."""
        experiment, trial, observation = failure
        finding = known.finding
        known.source = failure
        known.experiment = experiment
        finding.rule, finding.remedy = explain(self._subject, failure, known.violation)
        finding.minimal = len(trial.timeline) <= 1
        finding.confirmed_after_s = None
        self._adopt(known, failure._replace(trial=trial.keep_only(known.violation, observation.violations)))

    def count_runs(self) -> None:
        """Brings up to date how often the faults of each of this call's reproducers have run, and failed.

        Short runs count too. An Inconclusive run counts only if it has decided the finding's check.
        """
        for known in self._known:
            if known.first_failure is None:
                continue
            failures = [True]
            for run in self._session.history:
                observation = run.observation
                is_same = run.experiment is known.experiment and have_same_faults(
                    run.trial.timeline, known.trial.timeline
                )
                is_open = any(check.check == known.violation.check for check in observation.open_checks)
                is_valid = observation.violations or (run.has_passed and not is_open)
                if is_same and is_valid and observation.folder != known.first_failure.folder:
                    failures.append(find_again(known.violation, observation) is not None)
            known.finding.failed = sum(failures)
            known.finding.runs = len(failures)

    def refine(self) -> None:
        """Shrinks and repeats the reproducer of each new finding, as far as the budget allows."""
        for known in self._known:  # The list may grow meanwhile.
            if source := known.source:
                try:
                    # Without the backlog that its shape builds up, a fault loses a job only by chance.
                    if not (
                        known.violation.is_unsettled and isinstance(known.experiment.shape, ServiceShape)
                    ):
                        self._shrink(known)
                    self._repeat(known)
                finally:
                    known.source = None
                    self.add(source)  # Shrinking may have lost a broken bound of the user's.

    def _repeat(self, known: _Known) -> None:
        """Runs a finding's reproducer until its faults have had enough valid runs."""
        finding = known.finding
        for _ in range(MAX_CONFIRMATION_ATTEMPTS):
            self.count_runs()
            if finding.runs >= CONFIRMATIONS:
                break
            purpose = f"Repeat finding {finding.number}"
            run = self._repairs.repeat(known.experiment, known.trial, f"confirm-{finding.number}", purpose)
            if run is None:
                break
            _add_violations(known, run.observation)
        finding.confirmed_after_s = self._session.get_elapsed_s()
        self._session.save()

    def _shrink(self, known: _Known) -> None:
        """Drops from a finding's reproducer the faults that its failure does not need."""
        number = known.finding.number
        trial = known.trial
        is_decided = True
        passed: set[tuple[int, ...]] = set()

        def fails(kept: list[int]) -> bool:
            nonlocal is_decided
            # The control has passed, and a preparation alone is no fault.
            if tuple(kept) in passed or set(kept) <= known.experiment.preparations:
                return False
            smaller = trial.select_faults(kept)
            purpose = f"Shrink finding {number}: {smaller.title}"
            run = self._repairs.repeat(known.experiment, smaller, f"shrink-{number}", purpose)
            if run and find_again(known.violation, run.observation):
                self._adopt(known, run)
                return True
            passed.add(tuple(kept))
            if run is None or run.observation.verdict == "Inconclusive":
                is_decided = False
            return False

        shrink_list(list(range(len(trial.timeline))), fails, MAX_SHRINK_ATTEMPTS)
        has_attempts_left = len(passed) + len(trial.timeline) < MAX_SHRINK_ATTEMPTS
        known.finding.minimal = len(known.trial.timeline) <= 1 or (is_decided and has_attempts_left)

    def _adopt(self, known: _Known, failure: Run) -> None:
        """Makes a failed trial the finding's reproducer, and writes its file."""
        _, trial, observation = failure
        finding = known.finding
        violation = find_again(known.violation, observation) or known.violation
        known.trial = trial
        known.reported = [violation]
        known.first_failure = observation
        finding.title = trial.title
        finding.message = violation.message
        finding.faults = len(trial.timeline)
        finding.run = observation.folder.name
        finding.lead = observation.lead
        finding.exception = observation.exception
        _add_violations(known, observation)
        self.count_runs()
        scenario = trial.write_into(
            self._subject.source.written, f"found-{finding.number}", self._session.control_s
        )
        self._session.save((finding, scenario))


def _select_reported(failure: Run) -> list[Violation]:
    """Returns a run's worst violation and the user's broken bounds. Others count as its consequences."""
    violations = failure.observation.violations
    return [*violations[:1], *filter(failure.trial.is_own, violations[1:])]


def _classify(violation: Violation, observation: Observation | None) -> str:
    """Returns the symptom that a run's violation shows. One symptom can break several checks.

    An endpoint that waits for a dependency is slow or fails. A stalled worker falls silent, logs errors, or
    leaves accepted work unfinished.
    """
    checks = {found.check for found in observation.violations} if observation else set()
    if violation.check in AFTERMATH_CHECKS or (violation.is_unsettled and checks & AFTERMATH_CHECKS.keys()):
        return _STALL
    if violation.is_unsettled:
        return "unsettled"
    return "errorRate" if violation.check == "latencyMs" else violation.check


def _get_cause(experiment: Experiment, check: str) -> str:
    """Returns what two failures of the check must share to count as one: a component, or for a store a shape.

    A rollout and a kill bound the errors for different reasons, so their failures stay apart.
    """
    if check == "errorRate" and any(bound["check"] == check for bound in experiment.bounds):
        return experiment.title
    return experiment.component or (experiment.title if experiment.shape is PAIR else experiment.shape.name)


def _has_same_cause(experiment: Experiment, earlier: Experiment, violation: Violation, symptom: str) -> bool:
    """Returns whether the experiment's violation has the cause of the earlier experiment's failure."""
    # Data that is lost when a workload is killed is lost by that workload, whatever else the faults do.
    kills_the_same = any(name and name in earlier.killed for name in experiment.killed)
    if kills_the_same and violation.is_proof and symptom != _STALL:
        return True
    if earlier.shape.is_severe and experiment.shape is not earlier.shape and symptom in (RECOVERED, _STALL):
        return False
    # Each caller of a component handles its failures by itself, so only the same link explains a link. But a
    # stall shows in any worker that lost the component, and an outage takes it from all of them.
    is_shared = symptom == _STALL and (experiment.shape.is_severe or not earlier.is_on_link)
    if experiment.is_on_link and experiment.target != earlier.target and not is_shared:
        return False
    return _get_cause(experiment, violation.check) == _get_cause(earlier, violation.check)


def _can_improve(failure: Run, known: _Known) -> bool:
    """Returns whether a run of the failed experiment with full periods would be a better reproducer.

    It is better than a short run of its own, and a mild fault is better than an outage that it explains.
    """
    experiment = failure.experiment
    violation = find_again(known.violation, failure.observation)
    if violation is None:
        return False
    if experiment is known.experiment:
        return known.trial.short_periods is not None
    if experiment.shape.is_severe or len(experiment.timeline) > 1 or not known.experiment.shape.is_severe:
        return False
    # A fault on a link can damage data in other ways than an outage, as by causing a retry.
    is_comparable = not (violation.is_proof and experiment.is_on_link)
    symptom = _classify(violation, failure.observation)
    return is_comparable and _has_same_cause(known.experiment, experiment, violation, symptom)


def _is_same_bound(first: Violation, second: Violation) -> bool:
    return (first.check, first.part, first.name) == (second.check, second.part, second.name)


def find_again(violation: Violation, observation: Observation) -> Violation | None:
    """Returns the run's violation of the same check and part, in the same period if there is one."""
    same = [
        found
        for found in observation.violations
        if (found.check, found.is_unsettled) == (violation.check, violation.is_unsettled)
    ]
    same = [found for found in same if found.is_proof or found.part == violation.part]
    return max(same, key=lambda found: _is_same_bound(found, violation), default=None)


def _add_violations(known: _Known, observation: Observation) -> None:
    """Adds to a finding the checks of data and the user's bounds that a run of its reproducer failed."""
    for violation in observation.violations:
        is_new = not any(_is_same_bound(violation, found) for found in known.reported)
        if is_new and (violation.is_proof or known.trial.is_own(violation)):
            known.reported.append(violation)
    known.finding.checks = list(dict.fromkeys(found.check for found in known.reported))
    known.finding.other_messages = [found.message for found in known.reported[1:]]
