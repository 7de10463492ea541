"""Decides when a starting service has failed, and is not merely slow or waiting for its database."""

import re
import time
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document
from faultlab_search.compose import symptoms
from faultlab_search.compose.pods import Pods

MAX_RESTARTS: Final = 3
"""Kubernetes' back-off spreads these over 30 s, and one more over 70 s."""
STUCK_S: Final = 10
"""How long the log of a running container must show a failure."""
QUIET_S: Final = 40
"""How long a health check may fail after its `start_period`, while the service logs nothing new."""
LOG_INTERVAL_S: Final = 2
_PERMANENT_REASONS: Final = ("ImagePullBackOff", "InvalidImageName")


class StartError(CliError):
    """A service does not start. `log` has the lines that the message quotes, with their secrets."""

    def __init__(self, pods: Pods, service: str, problem: str, log: Sequence[str]) -> None:
        super().__init__(f"{service} {problem}{':' if log else '.'}{pods.quote(list(log))}")
        self.service = service
        self.log = log


@dataclass(frozen=True)
class Failure:
    """Why a service is not expected to start."""

    problem: str
    log: Sequence[str]
    may_be_early: bool = False
    """Whether a restart may help, because a reloader has kept it from trying again."""


@dataclass(frozen=True)
class Circumstances:
    """What else may explain why a service is not up."""

    is_waiting: bool
    """Whether a store, a one-off service or a dependency is not ready, so that no exit counts."""
    may_be_waiting: bool
    """Whether another service is starting, or has no probe that would tell."""
    awaits_setup: bool
    is_store: bool
    start_period_s: int


class FailureDetector:
    """Follows one container of a pod."""

    def __init__(self, pods: Pods) -> None:
        self._pods = pods
        self._excused_restarts = -1
        self._next_reading = 0.0
        self._lines: set[str] = set()
        """The lines of the last reading, without their times and ids."""
        self._quiet_since = time.monotonic()
        self.stuck_since: float | None = None

    def examine(self, pod: Document, status: Document, circumstances: Circumstances) -> Failure | None:
        """Returns the failure of a container that is not up, or None while it may still start."""
        state = status.get("state", {})
        restarts = status.get("restartCount", 0)
        if state.get("waiting", {}).get("reason") in _PERMANENT_REASONS:
            return Failure("cannot get its image", self._pods.list_warnings(pod))
        if circumstances.is_waiting:
            self._excused_restarts = restarts
            self._quiet_since = time.monotonic()
            return None
        if time.monotonic() < self._next_reading:
            return None
        self._next_reading = time.monotonic() + LOG_INTERVAL_S
        # While a container waits for its restart, its log is that of the run that failed.
        log = self._pods.read_log(pod, status["name"])
        failure = _examine_running(log) if "running" in state else None
        if failure:
            self.stuck_since = self.stuck_since or time.monotonic()
            return failure if time.monotonic() - self.stuck_since >= STUCK_S else None
        self.stuck_since = None
        if "running" in state:
            return None if status.get("ready") else self._examine_health(pod, log, circumstances)
        self._quiet_since = time.monotonic()
        if restarts <= self._excused_restarts:
            return None
        log += status.get("lastState", {}).get("terminated", {}).get("message", "").splitlines()
        if restarts >= self._choose_max_restarts(log, circumstances):
            reason = status.get("lastState", {}).get("terminated", {}).get("reason")
            return Failure("keeps running out of memory" if reason == "OOMKilled" else "keeps exiting", log)
        return None

    def _examine_health(self, pod: Document, log: list[str], circumstances: Circumstances) -> Failure | None:
        """Returns the failure of a running container whose health check fails, and that makes no progress."""
        lines = {re.sub(r"\w*\d\w*", "", line) for line in log}
        if lines - self._lines:
            self._quiet_since = time.monotonic()
        self._lines = lines
        probe = pod["spec"]["containers"][0].get("readinessProbe", {})
        quiet_s = time.monotonic() - self._quiet_since - circumstances.start_period_s
        if "exec" not in probe or quiet_s < QUIET_S:
            return None
        warnings = self._pods.list_warnings(pod)
        # A service that does not listen yet may only be slow, so it gets the retries that Docker gives it.
        may_be_slow = (
            circumstances.is_store or circumstances.may_be_waiting or symptoms.lacks_connection(warnings)
        )
        if may_be_slow and quiet_s < probe["failureThreshold"] * probe["periodSeconds"]:
            return None
        if not any(line.startswith("Readiness probe") for line in warnings):
            return None  # An init container is still running, or the check has not ended yet.
        problem = "keeps failing its health check (--override FILE can raise its start_period, or disable it)"
        return Failure(problem, log + warnings)

    def _choose_max_restarts(self, log: Sequence[str], circumstances: Circumstances) -> int:
        """Returns after how many restarts a container that has ended with this log has failed."""
        if symptoms.lacks_code(log):
            return 1
        if circumstances.awaits_setup and symptoms.has_symptom(log, symptoms.MISSING_TABLE):
            return 1
        # A store may refuse connections for a moment after it has become ready, so one more try is too few.
        had_one_try = self._excused_restarts >= MAX_RESTARTS - 1
        if circumstances.may_be_waiting or (had_one_try and symptoms.lacks_connection(log)):
            return MAX_RESTARTS + 1
        return MAX_RESTARTS


def _examine_running(log: list[str]) -> Failure | None:
    if symptoms.is_looping(log):
        return Failure("keeps repeating a step that fails", log)
    if symptoms.has_symptom(log[-2:], symptoms.PROMPT):
        return Failure("runs only an interactive prompt, so give it a `command` with --override FILE", log)
    if symptoms.has_crashed(log):
        return Failure("has crashed, and only its reloader runs", log, not symptoms.lacks_code(log))
    return None
