"""Decides when a starting service has failed, and is not merely slow or waiting for its database.

The decision rests on the container's state, and on whether its log grows, never on what the log says.
"""

import re
import time
from dataclasses import dataclass
from typing import Final, NamedTuple

from faultlab_cli.errors import CliError
from faultlab_cli.files.manifest_files import Document
from faultlab_search.compose.pods import Pods

MAX_RESTARTS: Final = 3
"""Kubernetes' back-off spreads these over 30 s, and one more over 70 s."""
QUIET_S: Final = 40
"""How long a service may be down after its `start_period`, while it logs nothing new."""
LOG_INTERVAL_S: Final = 2
_PERMANENT_REASONS: Final = ("ImagePullBackOff", "InvalidImageName")


class StartError(CliError):
    """A service does not start. `details` are lines from `Pods.describe` or `Pods.quote`."""

    def __init__(self, service: str, problem: str, details: str) -> None:
        super().__init__(f"{service} {problem}{':' if details else '.'}{details}")
        self.service = service


class Failure(NamedTuple):
    """Why a service is not expected to start."""

    problem: str
    may_be_early: bool = False
    """Whether a new pod may help, because this one started before a service that it needs."""


@dataclass(frozen=True)
class Circumstances:
    """What else may explain why a service is not up."""

    is_waiting: bool
    """Whether a store, a one-off service or a dependency is not ready, so that no exit counts."""
    may_be_waiting: bool
    """Whether another service is starting, or has no probe that would tell."""
    may_get_new_pod: bool
    """False for a store, for a one-off service, and for a service that has got one already."""
    start_period_s: int


class FailureDetector:
    """Follows one container of a pod."""

    def __init__(self, pods: Pods) -> None:
        self._pods = pods
        self._excused_restarts = -1
        """The number of restarts when the container was last waiting for another service, or -1."""
        self._next_reading = 0.0
        self._lines: set[str] = set()
        """The lines of the last reading, without their times and ids."""
        self._quiet_since = time.monotonic()

    def examine(self, pod: Document, status: Document, circumstances: Circumstances) -> Failure | None:
        """Returns the failure of a container that is not up, or None while it may still start."""
        state = status.get("state", {})
        restarts = status.get("restartCount", 0)
        if state.get("waiting", {}).get("reason") in _PERMANENT_REASONS:
            return Failure("cannot get its image")
        if "running" in state and not circumstances.is_waiting:
            return self._examine_running(pod, status, circumstances)
        self._quiet_since = time.monotonic()
        if circumstances.is_waiting:
            self._excused_restarts = restarts
        # A store may refuse connections for a moment after it has become ready, so one more try is too few.
        had_one_try = self._excused_restarts >= MAX_RESTARTS - 1
        max_restarts = MAX_RESTARTS + (circumstances.may_be_waiting or had_one_try)
        if restarts <= self._excused_restarts or restarts < max_restarts:
            return None
        reason = status.get("lastState", {}).get("terminated", {}).get("reason")
        return Failure("keeps running out of memory" if reason == "OOMKilled" else "keeps exiting")

    def _examine_running(
        self, pod: Document, status: Document, circumstances: Circumstances
    ) -> Failure | None:
        """Returns the failure of a running container that makes no progress."""
        if time.monotonic() < self._next_reading:
            return None
        self._next_reading = time.monotonic() + LOG_INTERVAL_S
        lines = {re.sub(r"\w*\d\w*", "", line) for line in self._pods.read_log(pod, status["name"])}
        if lines - self._lines:
            self._quiet_since = time.monotonic()
        self._lines = lines
        quiet_s = time.monotonic() - self._quiet_since - circumstances.start_period_s
        container = pod["spec"]["containers"][0]
        if quiet_s < QUIET_S or status["name"] != container["name"]:
            return None
        # A reloader keeps the container running after its program has crashed, so nothing tries again.
        if circumstances.may_get_new_pod and self._excused_restarts == status.get("restartCount", 0):
            return Failure("is not up", may_be_early=True)
        probe = container.get("readinessProbe", {})
        if (
            status.get("ready")
            or "exec" not in probe
            or quiet_s < probe["failureThreshold"] * probe["periodSeconds"]
        ):
            return None
        if not any(line.startswith("Readiness probe") for line in self._pods.list_warnings(pod)):
            return None  # The check has not ended yet.
        return Failure(
            "keeps failing its health check (--override FILE can raise its start_period, or disable it)"
        )
