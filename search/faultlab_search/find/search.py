"""The loop of `faultlab find`, which chooses the next experiment.

It watches the system without faults, screens each fault in a short run, and shrinks the reproducers. What is
left of a budget goes to the survived faults at full length, and to pairs.

Ten minutes hold about 30 runs, and a search that learns from its runs would need hundreds. Most real failures
need only one or two faults, so the search goes through a fixed catalogue of shapes. Runs are not parallel,
because they would share the system's pods, or starve each other of CPU.
"""

import contextlib
import time
from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import Final

from faultlab.text import format_count, join_names
from faultlab_operator.judge import doubts
from faultlab_operator.judge.steady.catalog import ERRORS_STOP
from faultlab_operator.runs.lead import explain_withheld
from faultlab_search.find.examiner import Examiner
from faultlab_search.find.experiments import (
    WRITTEN,
    Experiment,
    draw_pair,
)
from faultlab_search.find.findings import Findings
from faultlab_search.find.observations import Observation
from faultlab_search.find.plan import (
    describe_size,
    explain_unreached_stores,
)
from faultlab_search.find.planner import list_experiments
from faultlab_search.find.repairs import Repairs
from faultlab_search.find.results import Link, Results
from faultlab_search.find.services import Service
from faultlab_search.find.session import OutOfTime, Recorder, Runner, Session, Stopped
from faultlab_search.find.subject import Subject
from faultlab_search.find.trials import WANTED_REQUESTS_PER_S, Trial, TrialBuilder

MAX_UNUSABLE_DRAWS: Final = 100
"""The search ends once this many pairs in a row were tried already, or do not fit into the budget."""
MAX_NAMED_ENDPOINTS: Final = 8
MAX_BACKLOG_S: Final = 15
"""Workers that need longer after a run without faults would not finish within `auditTimeout` after one."""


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
        self._subject = subject
        self._results = results
        self._allows_data_loss = allows_data_loss
        self._builder = TrialBuilder(subject)
        self._session = Session(subject, runner, recorder, results, clock, allows_data_loss=allows_data_loss)
        self._repairs = Repairs(subject, self._session, runner, results, self._builder)
        self._findings = Findings(subject, self._session, self._repairs, results)
        self._chooses_users = chooses_users
        self._examiner = Examiner(
            subject, self._session, self._repairs, self._findings, self._builder, self._build_trial
        )
        self._outcomes = self._examiner.results

    def run(self) -> None:
        """Searches until the budget is spent, nothing is left to try, or the subject stays damaged."""
        self._results.advice = list(self._subject.list_advice())
        self._session.save()
        try:
            self._plan(self._watch())
            self._try_faults()
        except Stopped as stop:
            self._results.stop(str(stop))
        else:
            self._results.state = "finished"
        finally:
            self._results.notes += _describe_dependencies(self._subject, self._results)
            if (usual := self._session.usual_errors).counts:
                self._results.add_note(f"Some errors need no fault: without any, {usual.describe()}.")
            self._examiner.suspect_survivors()
            self._findings.count_runs()

    def _watch(self) -> Observation:
        """Runs the subject without faults, and returns that run. Raises Stopped unless it passes."""
        trial = self._builder.build_control("Watch the system without faults", self._session.draw_seed())
        control = self._run_control(trial)
        if control.verdict == "Pass" and (reason := explain_unreached_stores(self._subject, control)):
            self._check_services()  # A service that keeps exiting would be the true cause.
            self._results.notes += self._subject.describe_blind_spots(control)
            raise Stopped(reason)
        if self._chooses_users and not control.violations and (users := self._builder.choose_users(control)):
            purpose = f"Watch it with {users} users, for about {WANTED_REQUESTS_PER_S} requests a second"
            self._builder.users = users
            adjusted = self._run_control(replace(trial, users=users), purpose)
            if adjusted.verdict == "Pass" or adjusted.proofs:
                control = adjusted
            else:
                self._builder.users = None
                self._repairs.doubt_health()
        trial = replace(trial, users=self._builder.users)
        if control.verdict == "Inconclusive" and doubts.NOT_STARTED.name not in control.doubts:
            control = self._run_control(trial)
        self._session.control = control
        self._check_services()
        if control.verdict != "Pass":
            self._findings.stop_at_control(trial, control)
        return control

    def _run_control(self, trial: Trial, purpose: str = "") -> Observation:
        """Runs the trial without faults, and repeats it with a changed load if the system cannot keep up."""
        control = self._session.run(trial, "control", purpose)
        while True:
            users = self._builder.count_users()
            has_backlog = self._subject.has_generated_load and control.audit_s > MAX_BACKLOG_S
            # Without the audit of accepted work, lost jobs would go unseen. So fewer users are tried first.
            if has_backlog and self._chooses_users and users > 1 and not control.violations:
                self._builder.users = max(1, users // 4)
                purpose = (
                    f"Watch it with {format_count(self._builder.users, 'user')}, as the workers fell behind"
                )
                trial = replace(trial, users=self._builder.users)
            elif (control.rate_limited or control.has_unsettled_work or control.open_checks) and (
                subject := self._reduce_load(control)
            ):
                self._subject = subject
                purpose = "Watch it again, with the changed load"
            else:
                return control
            self._session.replace_subject(self._subject)
            control = self._session.run(trial, "control", purpose)

    def _plan(self, control: Observation) -> None:
        """Lists the experiments that suit what the control showed. Results of an earlier call are kept."""
        subject = self._subject
        results = self._results
        self._builder.control = control
        results.dropped_checks |= self._builder.dropped_checks
        if control.withheld_logs and isinstance(subject, Service):
            results.dropped_checks[ERRORS_STOP.name] = explain_withheld(control.withheld_logs)
        for note in (*self._builder.notes, *subject.describe_blind_spots(control)):
            results.add_note(note)
        members = sorted(subject.members, key=lambda member: member is not subject.front)
        results.workloads = [member.name for member in members]
        results.idle_workloads = subject.list_idle_workloads(control)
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
        self._session.show(describe_size(subject, left, control))

    def _try_faults(self) -> None:
        """Tries the faults while there is time, and leaves a user's own system healthy."""
        with contextlib.suppress(OutOfTime):
            self._screen()
            self._examiner.examine_in_full(only_suspects=False)
            self._findings.refine()
            if self._results.budget_s:
                self._go_deeper()
        if not self._subject.is_copy:
            self._repairs.restore()

    def _go_deeper(self) -> None:
        """Spends the rest of the budget on the survived faults at full length, and then on pairs of them."""
        for experiment, result in self._outcomes.items():
            if result.outcome == "survived" and result.shortened and isinstance(self._subject, Service):
                self._examiner.examine(experiment, in_full=True)
                self._findings.refine()
        for pair in self._draw_pairs():
            self._outcomes[pair] = pair.to_result()
            self._results.experiments.append(self._outcomes[pair])
            self._examiner.examine(pair, in_full=True)
            self._findings.refine()

    def _screen(self) -> None:
        """Gives each untried fault a short run, and each suspect a full one before the next fault."""
        for experiment, result in self._outcomes.items():
            self._examiner.examine_in_full(only_suspects=True)
            if result.outcome == "notTried":
                self._examiner.examine(experiment)
                # A fast failure may be all that a link gets, and its later faults build on it.
                is_open = result.run and not (result.is_decided or result.suspicion or result.open_checks)
                if is_open and experiment.shape.symptom == "errors":
                    self._examiner.examine(experiment)
            if experiment.shape is WRITTEN:
                if result.outcome == "notTried":
                    reason = result.reason or "it does not fit into the budget: raise --budget"
                    raise Stopped(f"the scenario's own timeline was not run, because {reason}")
                self._findings.refine()
        self._examiner.check_for_late_damage()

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
        while len(singles) > 1 and unusable < MAX_UNUSABLE_DRAWS and self._subject.has_load:
            pair = draw_pair(singles, self._session.rng)
            if (
                pair.title in tried
                or self._examiner.explain_skip(pair)
                or not self._session.fits(self._builder.build(pair, 0))
                or pair.find_refusal(self._session.data_rule)
            ):
                unusable += 1
                continue
            tried.add(pair.title)
            unusable = 0
            yield pair

    def _build_trial(self, experiment: Experiment) -> Trial:
        """Returns the experiment's trial with full periods."""
        seed = self._session.draw_seed()
        if experiment.shape.symptom in ("silence", "slowness"):
            for result in self._outcomes.values():
                if result.target == experiment.target and result.unaffected_endpoints is not None:
                    return self._builder.build(experiment, seed, result.unaffected_endpoints)
        return self._builder.build(experiment, seed)


def _describe_dependencies(subject: Subject, results: Results) -> Iterator[str]:
    """Yields a line for each link without which endpoints failed, unless `--optional` names its callee."""
    for link in results.links:
        failed: set[str] = set()
        for result in results.experiments:
            if result.target == link.name:
                failed.update(result.failed_endpoints)
        if not failed or link.callee in subject.optional:
            continue
        names = join_names(sorted(failed), limit=MAX_NAMED_ENDPOINTS)
        yield f"While {link.name} failed, so did {names}. If that is a bug, add --optional {link.callee}."
