"""Keeps a running subject healthy between the faults of a search."""

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from faultlab.text import join_names
from faultlab_cli.find.observations import Health, Observation
from faultlab_cli.find.results import Results
from faultlab_cli.find.session import Runner, Session, Stopped
from faultlab_cli.find.subject import Subject
from faultlab_cli.find.trials import ShortPeriods, Trial, TrialBuilder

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
        self.data_loss: Observation | None = None
        """The health check of the latest `restore` that proved lost or wrong data, if any."""

    def doubt_health(self) -> None:
        """Makes the next `restore` check a running subject, although its latest run has passed."""
        if self._session.health == "healthy" and not self._subject.is_created_per_run:
            self._session.health = "unknown"

    def restore(self) -> bool:
        """Proves by a run without faults that the subject is healthy, if the last run left that open.

        Returns whether it had to be reset for that. Raises Damaged if it stays damaged, and Stopped if
        its health stays unknown.
        """
        self.data_loss = None
        if self._session.health == "healthy":
            return False
        trial = self._builder.build_control("Check that the system is healthy", self._session.draw_seed())
        health: Health = self._session.health
        reason = "it had not recovered when the run ended"
        # If nothing can be restarted, the only hope is that the damage has passed by itself.
        if health == "unknown" or self._subject.missing_consent_to_replace or not self._choose_restarts():
            health, reason = self._check_health(trial)
        if health == "healthy":
            self._session.health = health
            return False
        if health == "unknown":
            self._results.stopped = f"it is unknown whether the system is healthy ({reason})"
            raise Stopped(self._results.stopped)
        restarted = self._choose_restarts()
        obstacle = self._restart(restarted)
        if not obstacle:
            health, reason = self._check_after_restart(trial, restarted)
        if health == "unknown":
            self._results.stopped = f"it is unknown whether a restart has repaired the system ({reason})"
            raise Damaged(self._results.stopped)
        if health == "damaged":
            remedy = obstacle or "a restart of its stateless Deployments did not help"
            self._results.stopped = f"the system stays damaged ({reason}), and {remedy}"
            raise Damaged(self._results.stopped)
        self._session.record_repair()
        self._results.add_note(_RESTART_NOTE)
        return True

    def _restart(self, names: Sequence[str]) -> str:
        """Restarts each Deployment once all that it calls is ready. Returns why it could not, if so."""
        links = (self._session.control.traffic if self._session.control else None) or ()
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

    def _check_after_restart(self, trial: Trial, restarted: Sequence[str]) -> tuple[Health, str]:
        """Runs the trial without faults again, and returns the health after the restart, with its reason."""
        health, reason = self._check_health(replace(trial, title="Check it again after a restart"))
        members = [member for member in self._subject.members if member.name in restarted]
        # Without a readiness probe, a pod counts as ready while it starts. Only a run shows when it serves.
        if health == "damaged" and any(member.ready_after_s is None for member in members):
            return self._check_health(replace(trial, title="Check it again, in case it was still starting"))
        return health, reason

    def _check_health(self, trial: Trial) -> tuple[Health, str]:
        """Runs the trial without faults until it shows the subject's health. Returns that, and its reason.

        Inconclusive runs prove damage only if two in a row saw a part of the system not work.
        """
        showed_damage = False
        for attempt in range(MAX_HEALTH_CHECKS):
            is_short = attempt == 0 and self._subject.is_service
            periods = ShortPeriods(2, 2) if is_short else None
            observation = self._session.run(replace(trial, short_periods=periods), "health")
            reason = "; ".join(observation.reasons) or observation.verdict
            if observation.proofs:
                self.data_loss = observation
            if observation.verdict == "Pass":
                return "healthy", reason
            if observation.verdict == "Fail" or (showed_damage and observation.shows_damage):
                return "damaged", reason
            showed_damage = observation.shows_damage
        return "unknown", reason

    def _choose_restarts(self) -> list[str]:
        """Returns the Deployments that the latest fault can have broken: its target, and all callers.

        A Deployment that is only called may be a store that the lab does not recognise.
        """
        restartable = self._subject.list_restartable(self._session.data_rule)
        if self._session.control is None or not self._session.control.traffic:
            return restartable
        suspects = {self._session.last_target, *(link.caller for link in self._session.control.traffic)}
        return [name for name in restartable if name in suspects]
