"""Keeps a running subject healthy between the faults of a search.

A damaged copy is started afresh, because a restart leaves a poisonous message or a backlog in place.
"""

from collections.abc import Callable, Sequence
from typing import Final

from faultlab.text import join_names
from faultlab_cli.errors import CliError
from faultlab_search.find.experiments import Experiment
from faultlab_search.find.observations import Errors, Health, Observation, Traffic
from faultlab_search.find.results import Results
from faultlab_search.find.session import OutOfTime, Run, Runner, Session, Stopped
from faultlab_search.find.subject import Subject
from faultlab_search.find.trials import Trial, TrialBuilder

MAX_HEALTH_CHECKS: Final = 3
"""How many runs in a row may leave the health unknown before the search stops."""
_RESTART_NOTE: Final = (
    "A fault left the system broken until it was restarted. `faultlab run` restarts nothing, so a "
    "reproducer may leave it broken too."
)


class Damaged(Stopped):
    """The system was seen to be damaged, and has not been seen healthy since."""


class Repairs:
    """Proves that the subject is healthy, and restarts what a fault has left broken."""

    def __init__(
        self, subject: Subject, session: Session, runner: Runner, results: Results, builder: TrialBuilder
    ) -> None:
        self._subject = subject
        self._session = session
        self._runner = runner
        self._results = results
        self._builder = builder
        self._reason = ""
        """Why the latest health check did not pass."""
        self.data_loss: Observation | None = None
        """The health check of the latest `is_damaged` that proved lost or wrong data, if any."""

    @property
    def _links(self) -> Sequence[Traffic] | None:
        """The links that the run without faults has measured, if it could."""
        return self._session.control.traffic if self._session.control else None

    def doubt_health(self) -> None:
        """Makes the next `is_damaged` check a running subject, although its latest run has passed."""
        if self._session.health == "healthy" and not self._subject.is_created_per_run:
            self._session.health = "unknown"

    def is_damaged(self) -> bool:
        """Returns whether the subject is damaged. A run without faults decides that, if the last run did not.

        Raises Stopped if its health stays unknown.
        """
        self.data_loss = None
        if self._session.health == "unknown":
            self._check_health("Check that the system is healthy")
            if self._session.health == "unknown":
                raise Stopped(f"it is unknown whether the system is healthy ({self._reason})")
        return self._session.health != "healthy"

    def restore(self) -> None:
        """Returns once the subject is known to be healthy, and repairs it if need be.

        Raises Damaged if it stays damaged, Stopped if its health stays unknown, and for a copy OutOfTime.
        """
        may_restart = self._choose_restarts() and not self._subject.missing_consent_to_replace
        if self._session.health == "damaged" and not (may_restart or self._subject.start_afresh):
            self._session.health = "unknown"  # The only hope is that the damage has passed by itself.
        if not self.is_damaged():
            return
        started_s = self._session.get_elapsed_s()
        if self._subject.start_afresh:
            restarted = [member.name for member in self._subject.members]
            obstacle = self._replace_copy(self._subject.start_afresh)
        else:
            restarted = self._choose_restarts()
            obstacle = self._restart(restarted)
        if not obstacle:
            # A restart leaves the stores as they are, so only a new copy is fresh without proof.
            self._session.is_fresh = self._subject.start_afresh is not None
            self._check_after_restart(restarted)
        if self._session.health == "unknown":
            raise Damaged(f"it is unknown whether a restart has repaired the system ({self._reason})")
        reason = self._reason or "it had not recovered when the run ended"
        obstacle = obstacle or self._explain_refusal() or "a restart did not help"
        if self._session.health == "damaged":
            raise Damaged(f"the system stays damaged ({reason}), and {obstacle}")
        if self._session.health == "degraded":
            raise Damaged(
                f"the system has errors that it did not have before the faults ({reason}). Only a healthy "
                f"system can show whether they need a fault, but {obstacle}"
            )
        self._session.record_repair(self._session.get_elapsed_s() - started_s)
        if not self._subject.is_copy:  # A reproducer starts a copy of its own.
            self._results.add_note(_RESTART_NOTE)

    def repeat(self, experiment: Experiment, trial: Trial, label: str, purpose: str) -> Run | None:
        """Restores the subject, and runs a trial of an experiment that has run before.

        Returns None if it lacks the time.
        """
        if not self._restore_for(trial):
            return None
        return self._session.apply(experiment, trial, label, purpose)

    def run_baseline(self, trial: Trial, failed: Observation) -> Observation | None:
        """Runs a trial without faults, to compare a failed run with. Returns None if that is undecided.

        What resembles the failure may be left over from a fault, so only a fresh subject can prove it usual.
        """
        offenders = sum((violation.errors for violation in failed.violations), Errors())
        for _ in range(MAX_HEALTH_CHECKS):
            if not self._restore_for(trial):
                return None
            observation = self._session.run(trial, "baseline")
            new_errors = self._session.find_new_errors(observation.errors)
            if new_errors or observation.verdict != "Pass":
                self.doubt_health()
            if observation.verdict == "Inconclusive":
                continue
            if self._session.is_fresh or not (observation.violations or new_errors & offenders.counts.keys()):
                return observation
            self._session.health = "degraded"
            self._reason = "; ".join(observation.reasons) or observation.errors.describe()
        return None

    def _restore_for(self, trial: Trial) -> bool:
        """Restores the subject if there is time for the trial, and returns whether there still is."""
        if self._session.fits(trial):
            self.restore()
        return self._session.fits(trial)

    def _replace_copy(self, start_afresh: Callable[[float], None]) -> str:
        """Starts the copy afresh. Returns why it could not, if so. Raises OutOfTime."""
        self._session.show("Start the copy afresh, because the fault has left it damaged.")
        try:
            start_afresh(self._session.get_time_left_s())
        except CliError as error:
            if self._session.get_time_left_s() <= 0:
                raise OutOfTime from error
            return f"it could not be started afresh: {error}"
        return ""

    def _restart(self, names: Sequence[str]) -> str:
        """Restarts each Deployment once all that it calls is ready. Returns why it could not, if so."""
        if not names or self._subject.missing_consent_to_replace:
            return self._explain_refusal() or "it has no stateless Deployment that could be restarted"
        links = self._links or ()
        waiting = list(names)
        while True:
            blocked = {link.caller for link in links if link.callee in waiting}
            # Workloads that call each other have no order.
            batch = [name for name in waiting if name not in blocked] or waiting
            needed = sorted({link.callee for link in links if link.caller in batch}.difference(batch))
            if not self._runner.await_ready(needed):
                return f"{join_names(needed)} did not get ready, so {join_names(batch)} was not restarted"
            obstacle = self._runner.reset(batch)
            waiting = [name for name in waiting if name not in batch]
            if obstacle or not waiting:
                return obstacle

    def _explain_refusal(self) -> str:
        """Returns a clause on the restarts that might help but are not permitted; empty if there are none."""
        _, refusal = self._subject.plan_repair(self._session.data_rule, self._links)
        reason = self._subject.missing_consent_to_replace or refusal
        return reason and f"a repair is not permitted, because {reason}"

    def _check_after_restart(self, restarted: Sequence[str]) -> None:
        """Finds out whether the restart of these workloads has helped."""
        self._check_health("Check it again after a restart")
        members = [member for member in self._subject.members if member.name in restarted]
        # Without a readiness probe, a pod counts as ready while it starts. Only a run shows when it serves.
        if self._session.health == "damaged" and any(member.ready_after_s is None for member in members):
            self._check_health("Check it again, in case it was still starting")

    def _check_health(self, title: str) -> None:
        """Measures the subject's health, and records it in the session."""
        trial = self._builder.build_control(title, self._session.draw_seed())
        self._session.health, reason = self._measure_health(trial)
        self._reason = "" if self._session.health == "healthy" else reason

    def _measure_health(self, trial: Trial) -> tuple[Health, str]:
        """Runs the trial without faults until it shows the subject's health. Returns that, and its reason.

        Unless a run fails, it takes two in a row with new errors, or with a part that does not work.
        """
        earlier: Health = "unknown"
        for _ in range(MAX_HEALTH_CHECKS):
            observation = self._session.run(trial, "health")
            reason = "; ".join(observation.reasons) or observation.verdict
            if observation.proofs:
                self.data_loss = observation
            if observation.verdict == "Fail" or (earlier == "damaged" and observation.shows_damage):
                return "damaged", reason
            if observation.verdict == "Inconclusive":
                earlier = "damaged" if observation.shows_damage else "unknown"
                continue
            if not (new_errors := self._session.find_new_errors(observation.errors)):
                return "healthy", reason
            reason = observation.errors.describe()
            if earlier == "degraded":
                self._session.lasting_errors |= new_errors
                return "degraded", reason
            earlier = "degraded"
        return "unknown", reason

    def _choose_restarts(self) -> list[str]:
        """Returns the Deployments that the latest fault can have broken: its target, and all callers.

        A Deployment that is only called may be a store that the lab does not recognise.
        """
        restartable, _ = self._subject.plan_repair(self._session.data_rule, self._links)
        if not self._links:
            return restartable
        suspects = {self._session.last_target, *(link.caller for link in self._links)}
        return [name for name in restartable if name in suspects]
