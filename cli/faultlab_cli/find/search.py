"""The loop of `faultlab find`, which chooses the next run. Every verdict is the judge's.

It watches the system without faults, and screens each fault in a short run. A failure there is a suspect, and
time is reserved to confirm it by a run with full periods. What is left of the budget goes to smaller
reproducers, to the survived faults at full length, and to pairs.
"""

import contextlib
import math
import time
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from faultlab.text import join_names
from faultlab_cli.find.dependencies import describe_dependencies
from faultlab_cli.find.experiments import (
    Experiment,
    draw_pair,
)
from faultlab_cli.find.findings import Findings, Run
from faultlab_cli.find.observations import UNRECOVERED_DOUBTS, Observation
from faultlab_cli.find.plan import describe_blind_spots, describe_size
from faultlab_cli.find.planner import list_experiments
from faultlab_cli.find.repairs import Damaged, Repairs
from faultlab_cli.find.results import WRITTEN, ExperimentResult, Link, Results
from faultlab_cli.find.services import list_advice
from faultlab_cli.find.session import OutOfTime, Recorder, Runner, Session, Stopped
from faultlab_cli.find.subject import Subject
from faultlab_cli.find.suspects import Suspect, Suspects, record_outcome, suspect_damage
from faultlab_cli.find.trials import PROMPT_RECOVERY_S, RECOVERY_S, Trial, TrialBuilder, build_leak_trial
from faultlab_operator.faults.shapes import Shape
from faultlab_operator.judge import doubts

MAX_UNUSABLE_DRAWS: Final = 100
"""The search ends once this many pairs in a row were tried already, or do not fit into the budget."""


class Search:
    """One search on one subject. It fills `results` as it goes, so that an interruption loses nothing."""

    def __init__(
        self,
        subject: Subject,
        runner: Runner,
        recorder: Recorder,
        results: Results,
        *,
        allows_data_loss: bool = False,
        chooses_users: bool = False,
        check_services: Callable[[], None] = lambda: None,
        reduce_load: Callable[[Observation], Subject | None] = lambda _: None,
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        """`reduce_load` returns the subject with a load that avoids a control's problem, or None.

        `check_services` is called after the run without faults, and may raise CliError.
        """
        self._reduce_load = reduce_load
        self._check_services = check_services
        self._subject, self._results, self._allows_data_loss = subject, results, allows_data_loss
        self._builder = TrialBuilder(subject)
        self._session = Session(subject, runner, recorder, results, clock, allows_data_loss=allows_data_loss)
        self._repairs = Repairs(subject, self._session, runner, results, self._builder)
        self._findings = Findings(subject, self._session, self._repairs, results)
        self._recorder, self._chooses_users = recorder, chooses_users
        self._outcomes: dict[Experiment, ExperimentResult] = {}
        self._suspects = Suspects(
            self._session, self._repairs, self._findings, self._outcomes, self._build_trial
        )
        self._last_screened: Experiment | None = None
        """The latest fault, if it passed a short run on a running system."""

    def run(self) -> None:
        """Searches until the budget is spent, nothing is left to try, or the subject stays damaged."""
        self._results.advice = list(list_advice(self._subject))
        self._session.save()
        is_damaged = False
        try:
            self._plan(self._watch())
            self._try_faults()
        except Stopped as stop:
            is_damaged = isinstance(stop, Damaged)
            self._results.stop(str(stop))
        else:
            self._results.state = "finished"
        finally:
            self._suspects.report_remaining(is_damaged=is_damaged)
            self._results.notes += describe_dependencies(self._subject, self._results)

    def _watch(self) -> Observation:
        """Runs the subject without faults, and returns that run. Raises Stopped unless it passes."""
        trial = self._builder.build_control("Watch the system without faults", self._session.draw_seed())
        control = self._run_control(trial)
        if self._chooses_users and not control.violations and (users := self._builder.choose_users(control)):
            purpose = f"Watch it with {users} users, to get enough requests"
            busier = self._run_control(replace(trial, users=users), purpose)
            if busier.verdict == "Pass" or busier.proofs:
                control, trial, self._builder.users = busier, replace(trial, users=users), users
            else:
                self._repairs.doubt_health()
        if control.verdict == "Inconclusive" and doubts.NOT_STARTED.name not in control.doubts:
            control = self._run_control(trial)
        self._session.control = control
        self._check_services()
        if control.verdict == "Pass":
            return control
        # Requests that always fail are more often a mistake in the load than a finding. So is a derived
        # audit that fails without faults: the service may remove its objects by design.
        mistakes = ("errorRate", "audit") if self._subject.has_generated_load else ("errorRate",)
        if violation := next((found for found in control.violations if found.check not in mistakes), None):
            experiment = Experiment(Shape("control"), "", trial.title, [])
            failure = Run(experiment, experiment.to_result(), trial, control)
            if not any(found.check == violation.check for found in self._results.findings):
                self._findings.report(failure, violation)
            with contextlib.suppress(OutOfTime):
                self._conclude()
            raise Stopped("the system fails without any fault, so faults would show nothing new")
        raise Stopped(f"the run without faults did not pass: {'; '.join(control.reasons)}")

    def _run_control(self, trial: Trial, purpose: str = "") -> Observation:
        """Runs the trial without faults, and repeats it with a changed load if the system cannot keep up."""
        control = self._session.run(trial, "control", purpose=purpose)
        while (control.rate_limited or control.has_unsettled_work) and (
            subject := self._reduce_load(control)
        ):
            self._subject = subject
            self._session.replace_subject(subject)
            control = self._session.run(trial, "control", purpose="Watch it again, with the changed load")
        return control

    def _plan(self, control: Observation) -> None:
        """Lists the experiments that suit what the control showed. Results of an earlier call are kept."""
        subject, results = self._subject, self._results
        self._builder.control = control
        self._builder.checks_responses = "locustfile" in subject.load and control.has_correct_responses
        for note in (*self._builder.notes, *describe_blind_spots(subject, control)):
            results.add_note(note)
        members = sorted(subject.members, key=lambda member: member is not subject.front)
        results.workloads = [member.name for member in members]
        links = [Link(link.caller, link.callee) for link in control.traffic or ()]
        results.links = list(dict.fromkeys([*results.links, *links]))
        for result in results.experiments:
            if result.is_pair and result.suspicion:  # Only the title of a pair is stored.
                results.add_note(f'An earlier call left "{result.title}" undecided: see runs/{result.run}.')
                result.outcome = "notTried"
        earlier = {
            (result.target, result.title if result.is_pair else result.shape): result
            for result in results.experiments
            if result.outcome != "notTried" or (result.suspicion and not result.is_pair)
        }
        for experiment in list_experiments(subject, control, allows_data_loss=self._allows_data_loss):
            result = earlier.pop((experiment.target, experiment.shape.name), experiment.to_result())
            self._outcomes[experiment] = result
            self._findings.resume(experiment, result, self._builder.build(experiment, 0))
        results.experiments = [*self._outcomes.values(), *earlier.values()]
        left = [experiment for experiment, result in self._outcomes.items() if not result.is_decided]
        self._recorder.show(describe_size(subject, left, control))
        if left:
            self._check_budget(left[0])

    def _check_budget(self, experiment: Experiment) -> None:
        """Adds a note if the budget could not both screen and confirm a failure of the experiment."""
        session = self._session
        run_s = session.estimate_s(self._builder.build(experiment, 0)) + session.repair_s
        needed_s = session.get_elapsed_s() + 2 * run_s
        if needed_s > self._results.budget_s:
            self._results.add_note(
                f"To find and confirm one failure here can take --budget {math.ceil(needed_s / 60)}m."
            )

    def _try_faults(self) -> None:
        """Tries single faults and then pairs while there is time, and leaves the subject healthy."""
        try:
            self._try_single_faults()
            for pair in self._draw_pairs():
                self._outcomes[pair] = pair.to_result()
                self._results.experiments.append(self._outcomes[pair])
                self._try(pair, in_full=True)
                self._conclude()
        except OutOfTime as abandoned:
            # The run may have taken so long because the system did not recover.
            if abandoned.experiment and self._outcomes[abandoned.experiment].outcome != "failed":
                predecessor, self._last_screened = self._last_screened, None
                self._restore_after(abandoned.experiment, predecessor)
        self._check_for_late_damage()

    def _try_single_faults(self) -> None:
        """Screens each fault, decides the suspects, and repeats in full what a short run has left open."""
        for experiment, result in self._outcomes.items():
            if result.suspicion:  # An earlier call has left it.
                self._try(experiment, in_full=True)
        # The second pass gets the time that was reserved for suspects, and that they did not need.
        for _ in range(2):
            for experiment, result in self._outcomes.items():
                if result.outcome == "notTried":
                    self._try(experiment)
                if experiment.shape is WRITTEN:
                    if result.outcome == "notTried":
                        reason = result.reason or "it does not fit into the budget: raise --budget"
                        raise Stopped(f"the scenario's own timeline was not run, because {reason}")
                    self._conclude()
            self._check_for_late_damage()
            self._decide_suspects()
        for experiment, result in self._outcomes.items():
            if not (
                result.is_decided or result.outcome == "notTried" or experiment in self._suspects.examined
            ):
                self._try(experiment, in_full=True)
        self._conclude()
        for experiment, result in self._outcomes.items():
            if result.outcome == "survived" and result.shortened and self._subject.is_service:
                self._try(experiment, in_full=True)
                self._conclude()

    def _conclude(self) -> None:
        """Decides the suspects, and shrinks and repeats the new findings."""
        self._decide_suspects()
        while self._findings.refine_next():
            self._last_screened = None

    def _draw_pairs(self) -> Iterator[Experiment]:
        """Yields different pairs of the survived experiments, for as long as they fit into the budget."""
        singles = [
            experiment
            for experiment, result in self._outcomes.items()
            if result.outcome == "survived"
            and not (experiment.shape is WRITTEN or experiment.shape.has_spike or experiment.refusal)
        ]
        tried = {result.title for result in self._results.experiments}
        unusable = 0
        # Each experiment on a lock already combines the faults that it needs.
        while len(singles) > 1 and unusable < MAX_UNUSABLE_DRAWS and not self._subject.is_lock_comparison:
            pair = draw_pair(singles, self._session.rng)
            if (
                pair.title in tried
                or self._explain_skip(pair)
                or not self._session.fits(self._builder.build(pair, 0))
                or pair.find_refusal(self._session.data_rule)
            ):
                unusable += 1
                continue
            tried.add(pair.title)
            unusable = 0
            yield pair

    def _explain_skip(self, experiment: Experiment) -> str:
        """Returns why the experiment is not run even if there is time; empty if it is."""
        if finding := self._findings.find_contained(experiment):
            return f"it contains the faults of finding {finding.number}"
        if self._session.get_backoff_s(experiment) is None:
            return "the kubelet would delay another restart of this container by more than a minute"
        return experiment.refusal

    def _build_trial(self, experiment: Experiment) -> Trial:
        """Returns the experiment's trial with full periods."""
        independent: Sequence[str] = ()
        for result in self._outcomes.values() if experiment.shape.symptom in ("silence", "slowness") else ():
            if result.target == experiment.target and result.unaffected_endpoints is not None:
                independent = result.unaffected_endpoints
                break
        return self._builder.build(experiment, self._session.draw_seed(), independent)

    def _try(self, experiment: Experiment, *, in_full: bool = False) -> None:
        """Runs an experiment and records its result, unless it may not run or lacks the time."""
        result, session, full = self._outcomes[experiment], self._session, self._build_trial(experiment)
        trial = full if in_full else self._builder.shorten(full, experiment, session.control)
        self._repairs.restore()
        # A shape that has not been tried at all is likelier to fail than a growth is to be a leak.
        tried = {other.shape for other in self._outcomes.values() if other.outcome != "notTried"}
        if not session.fits(
            trial, self._suspects.estimate_reserve_s(with_leaks=experiment.shape.name in tried)
        ):
            return
        # An earlier run may have left new data.
        refusal = experiment.refusal or experiment.find_refusal(session.data_rule)
        if reason := refusal or self._explain_skip(experiment):
            if result.outcome == "notTried":
                result.reason, result.permitted = reason, not refusal
            return
        observation = session.run(
            trial,
            experiment.shape.name,
            experiment,
            f"In full: {trial.title}" if in_full and result.shortened else "",
        )
        predecessor, self._last_screened = self._last_screened, None
        if observation.verdict != "Inconclusive":
            self._learn(experiment, observation)
        has_sign = observation.shows_damage or observation.undecided_checks
        if result.outcome != "survived" or observation.verdict != "Inconclusive" or has_sign:
            record_outcome(result, trial, observation)
        self._examine(Run(experiment, result, trial, observation), full, predecessor)
        session.save()
        if not observation.violations:
            self._restore_after(experiment, None if observation.verdict == "Pass" else predecessor)

    def _restore_after(self, experiment: Experiment, predecessor: Experiment | None = None) -> None:
        """Restores the subject after a run that did not fail, and holds any damage against these faults."""
        was_damaged = False
        try:
            was_damaged = self._repairs.restore()
        except Damaged:
            was_damaged = True
            raise
        finally:
            for suspected in filter(None, (experiment, predecessor)) if was_damaged else ():
                self._last_screened = None
                suspect_damage(self._outcomes[suspected])
            if self._repairs.data_loss is not None:
                trial = self._build_trial(experiment)
                sign = Run(experiment, self._outcomes[experiment], trial, self._repairs.data_loss)
                self._suspects.add(Suspect(sign, trial, predecessor))

    def _learn(self, experiment: Experiment, observation: Observation) -> None:
        """Keeps what a valid run has measured for the trials of later experiments."""
        if experiment.shape.symptom == "errors":
            self._outcomes[experiment].unaffected_endpoints = list(observation.unaffected_endpoints)
            self._outcomes[experiment].failed_endpoints = list(observation.failed_endpoints)
        if experiment.shape.partitions and experiment.deposes_leader:
            self._builder.failover_s = observation.failover_s

    def _examine(self, run: Run, full: Trial, predecessor: Experiment | None) -> None:
        """Makes a finding or a suspect of a run that shows a failure. `full` is its unshortened trial."""
        experiment, result, trial, observation = run
        if observation.violations and (not trial.short_periods or self._findings.is_explained(run)):
            self._findings.follow_up(run)
        elif observation.violations:
            worst = observation.violations[0]
            result.suspicion = f"a short run failed, and no full run has confirmed it ({worst.message})"
            self._recorder.show(f"Suspected: {worst.message}")
            if worst.is_proof and predecessor is None:  # Lost data is lost, however short the run was.
                self._findings.follow_up(run)
            is_prompt = observation.has_recovered and (observation.recovery_s or 0) < PROMPT_RECOVERY_S / 2
            if is_prompt and full.recovery_s and self._builder.own_recovery_s is None:
                full = replace(full, recovery_s=PROMPT_RECOVERY_S + experiment.start_s)
            self._suspects.add(Suspect(run, full, predecessor))
        elif full.recovery_s is None and not UNRECOVERED_DOUBTS.isdisjoint(observation.doubts):
            result.suspicion = "the system was slow to recover, and no longer run showed whether it does"
            bounded = replace(full, recovery_s=RECOVERY_S + experiment.start_s)
            self._suspects.add(Suspect(run, bounded, label="recovery"))
        elif observation.verdict == "Pass":
            if trial.short_periods and not self._subject.is_created_per_run:
                self._last_screened = experiment
            self._suspect_leak(run)
        elif predecessor is not None and (observation.shows_damage or observation.starts_failing):
            suspect_damage(self._outcomes[predecessor])

    def _suspect_leak(self, run: Run) -> None:
        """Makes a suspect of a resource that grew under one short fault, without a kill or a spike."""
        experiment, result, trial, observation = run
        is_plain = experiment.build_shorter is not None and not (
            experiment.killed or experiment.shape.has_spike
        )
        # In a short run, a store is still growing with the pools of its callers.
        stores = [member.name for member in self._subject.members if member.store and trial.short_periods]
        growths = [growth for growth in observation.growths if growth.workload not in stores]
        if growths and is_plain and self._subject.is_service and len(trial.timeline) == 1:
            workloads = join_names(sorted({growth.workload for growth in growths}))
            result.suspicion = f"the resource usage of {workloads} grew, and a leak was not ruled out"
            self._suspects.add(Suspect(run, build_leak_trial(trial, growths), label="leak"))

    def _check_for_late_damage(self) -> None:
        """Checks the subject's health after the last of a series of short runs, and repairs it if need be."""
        latest, self._last_screened = self._last_screened, None
        if latest is not None:
            self._repairs.doubt_health()
            self._restore_after(latest)
        self._repairs.restore()

    def _decide_suspects(self) -> None:
        """Gives the suspects their full runs, after which no damage can be due to the last short run."""
        runs = self._results.runs
        try:
            self._suspects.decide_all()
        finally:
            if self._results.runs > runs:
                self._last_screened = None
