"""Turns a failed run into a finding: tells it from earlier ones, shrinks its Scenario, and repeats it."""

from dataclasses import dataclass, field
from typing import Final, NamedTuple

from faultlab.sim.shrink import shrink_list
from faultlab_cli.find.experiments import Experiment
from faultlab_cli.find.explanations import explain
from faultlab_cli.find.observations import Observation, Violation
from faultlab_cli.find.repairs import Repairs
from faultlab_cli.find.results import PAIR, ExperimentResult, Finding, Results
from faultlab_cli.find.session import Session
from faultlab_cli.find.subject import Subject
from faultlab_cli.find.timelines import contains_faults
from faultlab_cli.find.trials import Trial
from faultlab_operator.judge.steady.catalog import RECOVERED

CONFIRMATIONS: Final = 3
"""How many valid runs a reproducer gets, counting the one that made it a finding."""
MAX_CONFIRMATION_ATTEMPTS: Final = 4
MAX_SHRINK_ATTEMPTS: Final = 60


class Run(NamedTuple):
    """One run of an experiment: what was done, and what it showed."""

    experiment: Experiment
    result: ExperimentResult
    trial: Trial
    observation: Observation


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
            # Two shapes can have the same faults at different times.
            is_comparable = len(known.trial.timeline) == 1 or experiment.shape is PAIR
            needs_spike = known.trial.has_spike and not experiment.shape.has_spike
            if (
                is_comparable
                and not needs_spike
                and contains_faults(experiment.timeline, known.trial.timeline)
            ):
                return known.finding
        return None

    def find_known(self, experiment: Experiment, trial: Trial, violation: Violation) -> Finding | None:
        """Returns the earlier finding in which the same check failed for the same cause.

        Each of the user's bounds counts by itself, even if two have the same check.
        """
        for known in self._known:
            is_reported = any(
                _is_same_bound(found, violation)
                if trial.is_own(violation)
                else _classify(found) == _classify(violation)
                for found in known.reported
            )
            if is_reported and _has_same_cause(experiment, known.experiment, violation.check):
                return known.finding
        return None

    def is_explained(self, failure: Run) -> bool:
        """Returns whether the run failed, and earlier findings have all violations that would be reported."""
        violations = _select_reported(failure)
        known = [self.find_known(failure.experiment, failure.trial, violation) for violation in violations]
        return bool(known) and all(known)

    def follow_up(self, failure: Run) -> None:
        """Marks the experiment as failed, and makes a finding of each violation that no finding has yet."""
        experiment, result, trial, observation = failure
        result.outcome, result.run, result.reason, result.suspicion = (
            "failed",
            observation.folder.name,
            "",
            None,
        )
        result.shortened = trial.short_periods is not None
        for violation in _select_reported(failure):
            finding = self.find_known(experiment, trial, violation) or self.report(failure, violation)
            result.finding = result.finding or finding.number

    def report(self, failure: Run, violation: Violation) -> Finding:
        """Adds a finding, and writes its Scenario. `refine_next` shrinks and repeats it later."""
        experiment, _, trial, observation = failure
        rule, remedy = explain(experiment, trial, observation, violation)
        number = len(self._results.findings) + 1
        finding = Finding(
            number=number,
            title=trial.title,
            check=violation.check,
            message=violation.message,
            checks=[],
            faults=len(trial.timeline),
            scenario=f"found-{number}.yaml",
            run="",
            found_after_s=self._session.get_elapsed_s(),
            minimal=len(trial.timeline) <= 1,
            rule=rule,
            remedy=remedy,
        )
        if experiment.killed and not self._subject.is_created_per_run:
            self._results.notes.append(
                f"Before you repeat finding {number}, delete the pods that it kills. The kubelet delays "
                "each further restart of a container, which would count against the recovery."
            )
        known = _Known(finding, trial, experiment, violation, source=failure)
        self._results.findings.append(finding)
        self._known.append(known)
        self._adopt(known, trial.keep_only(violation, observation.violations), observation)
        return finding

    def lengthen(self, failure: Run) -> None:
        """Makes a failed run with full periods the reproducer of the findings that its shortened run made."""
        trial, observation = failure.trial, failure.observation
        for known in self._known:
            is_short = known.experiment is failure.experiment and known.trial.short_periods
            if is_short and _find_again(known.violation, observation):
                known.source = failure
                self._adopt(known, trial.keep_only(known.violation, observation.violations), observation)

    def refine_next(self) -> bool:
        """Shrinks and repeats the reproducer of one new finding. Returns whether there was one."""
        for known in self._known:
            if known.source is not None:
                source, known.source = known.source, None
                try:
                    self._refine(known)
                finally:
                    self.follow_up(source)  # Shrinking may have lost a broken bound of the user's.
                return True
        return False

    def _refine(self, known: _Known) -> None:
        """Shrinks and repeats a finding's reproducer, as far as the budget allows."""
        finding, experiment, violation = known.finding, known.experiment, known.violation
        number, trial = finding.number, self._shrink(known, experiment, known.trial)
        self._session.save()
        for _ in range(MAX_CONFIRMATION_ATTEMPTS):
            if finding.runs == CONFIRMATIONS:
                break
            self._repairs.restore()
            if not self._session.can_repeat(experiment, trial):
                break
            repeated = self._session.run(trial, f"confirm-{number}", experiment, f"Repeat finding {number}")
            has_failed = _find_again(violation, repeated) is not None
            _add_violations(known, trial, repeated)
            finding.failed += has_failed
            finding.runs += has_failed or repeated.verdict != "Inconclusive"
        finding.confirmed_after_s = self._session.get_elapsed_s()
        self._session.save()

    def _shrink(self, known: _Known, experiment: Experiment, trial: Trial) -> Trial:
        """Returns the trial without the faults that its failure does not need."""
        finding, smallest = known.finding, trial
        is_decided = True
        passed: set[tuple[int, ...]] = set()

        def fails(kept: list[int]) -> bool:
            nonlocal smallest, is_decided
            # The control has passed, and a preparation alone is no fault.
            if tuple(kept) in passed or set(kept) <= experiment.preparations:
                return False
            smaller = trial.select_faults(kept)
            self._repairs.restore()
            if not self._session.can_repeat(experiment, smaller):
                is_decided = False
                return False
            purpose = f"Shrink finding {finding.number}: {smaller.title}"
            observation = self._session.run(smaller, f"shrink-{finding.number}", experiment, purpose)
            if _find_again(known.violation, observation):
                smallest = smaller
                self._adopt(known, smaller, observation)
                return True
            passed.add(tuple(kept))
            is_decided = is_decided and observation.verdict != "Inconclusive"
            return False

        shrink_list(list(range(len(trial.timeline))), fails, MAX_SHRINK_ATTEMPTS)
        has_attempts_left = len(passed) + len(trial.timeline) < MAX_SHRINK_ATTEMPTS
        finding.minimal = len(smallest.timeline) <= 1 or (is_decided and has_attempts_left)
        return smallest

    def _adopt(self, known: _Known, trial: Trial, observation: Observation) -> None:
        """Makes a failed trial the finding's reproducer, and writes its file."""
        finding = known.finding
        violation = _find_again(known.violation, observation) or known.violation
        known.trial, known.reported = trial, [violation]
        finding.title, finding.message, finding.faults = trial.title, violation.message, len(trial.timeline)
        finding.run, finding.lead, finding.exception = (
            observation.folder.name,
            observation.lead,
            observation.exception,
        )
        _add_violations(known, trial, observation)
        scenario = trial.write_into(
            self._subject.source.written, f"found-{finding.number}", self._session.control_s
        )
        self._session.save((finding, scenario))


def _select_reported(failure: Run) -> list[Violation]:
    """Returns a run's worst violation and the user's broken bounds. Others count as its consequences."""
    violations = failure.observation.violations
    return [*violations[:1], *filter(failure.trial.is_own, violations[1:])]


def _classify(violation: Violation) -> str:
    """Returns the violated check. An endpoint that waits for a dependency breaks either of two."""
    return "errorRate" if violation.check == "latencyMs" else violation.check


def would_explain(earlier: Run, failure: Run) -> bool:
    """Returns whether a finding made of the earlier failure would cover all that this one reports."""
    if not (earlier.observation.violations and failure.observation.violations):
        return False
    for violation in filter(failure.trial.is_own, failure.observation.violations):
        if not any(_is_same_bound(violation, found) for found in earlier.observation.violations):
            return False
    check = _classify(failure.observation.violations[0])
    is_same_check = check == _classify(earlier.observation.violations[0])
    return is_same_check and _has_same_cause(failure.experiment, earlier.experiment, check)


def _get_cause(experiment: Experiment, check: str) -> str:
    """Returns what two failures of the check must share to count as one: a component, or for a store a shape.

    A rollout and a kill bound the errors for different reasons, so their failures stay apart.
    """
    if check == "errorRate" and any(bound["check"] == check for bound in experiment.bounds):
        return experiment.title
    return experiment.component or (experiment.title if experiment.shape is PAIR else experiment.shape.name)


def _has_same_cause(experiment: Experiment, earlier: Experiment, check: str) -> bool:
    """Returns whether the earlier experiment's failure of the check explains this one's.

    Each caller of a component handles its failures by itself, so only the same link explains a link.
    """
    if earlier.shape.is_severe and experiment.shape is not earlier.shape and check == RECOVERED:
        return False
    if experiment.is_on_link and experiment.target != earlier.target:
        return False
    return _get_cause(experiment, check) == _get_cause(earlier, check)


def _is_same_bound(first: Violation, second: Violation) -> bool:
    return (first.check, first.part, first.name) == (second.check, second.part, second.name)


def _find_again(violation: Violation, observation: Observation) -> Violation | None:
    """Returns the run's violation of the same check and part, in the same period if there is one."""
    same = [found for found in observation.violations if found.check == violation.check]
    same = [found for found in same if found.is_proof or found.part == violation.part]
    return max(same, key=lambda found: _is_same_bound(found, violation), default=None)


def _add_violations(known: _Known, trial: Trial, observation: Observation) -> None:
    """Adds to a finding the checks of data and the user's bounds that a run of its reproducer failed."""
    for violation in observation.violations:
        is_new = not any(_is_same_bound(violation, found) for found in known.reported)
        if is_new and (violation.is_proof or trial.is_own(violation)):
            known.reported.append(violation)
    known.finding.checks = list(dict.fromkeys(found.check for found in known.reported))
    known.finding.other_messages = [found.message for found in known.reported[1:]]
