"""Records how containers ended, from their pods' statuses and the kubelet's Events. Pure."""

import re
from collections.abc import Iterable, Iterator
from typing import Final, NamedTuple

import msgspec

from faultlab_operator.common.containers import get_container_spec, list_container_statuses
from faultlab_operator.common.times import NS_PER_S, parse_wall_ns
from faultlab_operator.core.cache import Object
from faultlab_operator.runs.diagnostics import Termination, TerminationCause

MAX_TERMINATIONS: Final = 2000
"""Later terminations are dropped."""
SIGNAL_EXIT_CODES: Final = range(129, 160)
SIGKILL_EXIT_CODE: Final = 137
_FAILED_PROBE: Final = re.compile(r"[Cc]ontainer (\S+) failed (liveness|startup) probe")
"""Kubernetes reports this only in the message of an Event."""


class _Entry(NamedTuple):
    termination: Termination
    container_id: str
    started_ns: int


class _Deletion(NamedTuple):
    deadline_ns: int
    grace_period_s: int


def find_ended_instances(status: Object, since_ns: int) -> Iterator[tuple[int, Object]]:
    """Yields the restart count and `terminated` state of a container's instances that ended since then."""
    state = status.get("state") or {}
    restarts = status.get("restartCount", 0)
    # The count grows only when the next instance starts.
    previous = restarts if "waiting" in state else max(0, restarts - 1)
    for instance, candidate in ((previous, status.get("lastState") or {}), (restarts, state)):
        ended = candidate.get("terminated") or {}
        if ended.get("finishedAt") and parse_wall_ns(ended["finishedAt"]) + NS_PER_S > since_ns:
            yield instance, ended


class TerminationLog:
    """The terminations of one run."""

    def __init__(self, since_ns: int) -> None:
        self.killed_by_faults: set[str] = set()
        """The ids of the containers that faults killed."""
        self.probed_count = 0
        """The number of terminations that a probe may have caused. Only `add_events` can explain them."""
        self._since_ns = since_ns
        self._entries: dict[tuple[str, str, int], _Entry] = {}
        self._deletions: dict[str, _Deletion] = {}

    def add_pod(self, now_ns: int, pod: Object, *, is_gone: bool = False) -> None:
        """Records the terminations that this version of the pod shows for the first time.

        Also notes a deletion's grace period. With `is_gone`, containers that still seem to run count as ended
        too.
        """
        metadata = pod["metadata"]
        # The kubelet's final deletion sets the grace period to 0, which says nothing about the original one.
        if grace_period_s := metadata.get("deletionGracePeriodSeconds"):
            self._deletions[metadata["uid"]] = _Deletion(
                parse_wall_ns(metadata["deletionTimestamp"]), grace_period_s
            )
        for status in list_container_statuses(pod):
            for instance, ended in find_ended_instances(status, self._since_ns):
                self._record_termination(now_ns, pod, status["name"], instance, ended)
            if is_gone and "running" in (status.get("state") or {}):
                self._record_termination(now_ns, pod, status["name"], status.get("restartCount", 0), {})

    def add_events(self, events: Iterable[Object]) -> None:
        """Attributes terminations to the probes that these `Killing` Events name."""
        kills: dict[tuple[str, str], list[tuple[int, TerminationCause]]] = {}
        for event in events:
            if match := _FAILED_PROBE.search(event.get("message") or ""):
                cause: TerminationCause = "livenessProbe" if match[2] == "liveness" else "startupProbe"
                times = kills.setdefault((event["involvedObject"].get("uid", ""), match[1]), [])
                for field in ("firstTimestamp", "lastTimestamp", "eventTime"):
                    if event.get(field):
                        times.append((parse_wall_ns(event[field]), cause))
        for key, entry in self._entries.items():
            termination = entry.termination
            for time_ns, cause in kills.get(key[:2], ()):
                if termination.cause == "exited" and entry.started_ns < time_ns <= termination.time_ns:
                    self._entries[key] = entry._replace(
                        termination=msgspec.structs.replace(termination, cause=cause)
                    )

    def build_records(self) -> list[Termination]:
        """Returns the terminations, with the cause `fault` for containers that a fault killed.

        A fault that removes a pod does not decide how its containers end.
        """
        return [
            msgspec.structs.replace(termination, cause="fault")
            if container_id in self.killed_by_faults and not termination.pod_removed
            else termination
            for termination, container_id, _ in self._entries.values()
        ]

    def _record_termination(
        self, now_ns: int, pod: Object, container: str, instance: int, ended: Object
    ) -> None:
        """Records once when and why a container instance ended, up to MAX_TERMINATIONS.

        Ignores init containers that succeeded.
        """
        metadata = pod["metadata"]
        spec = get_container_spec(pod, container)
        exit_code = ended.get("exitCode")
        key = (metadata["uid"], container, instance)
        is_finished_init = not spec and exit_code == 0
        if key in self._entries or is_finished_init or len(self._entries) >= MAX_TERMINATIONS:
            return
        # A status has whole seconds, so the time of the observation is better if it falls into that second.
        finished_ns = parse_wall_ns(ended["finishedAt"]) if ended else now_ns
        time_ns = min(max(now_ns, finished_ns), finished_ns + NS_PER_S - 1)
        deletion = self._deletions.get(metadata["uid"])
        cause: TerminationCause = "exited"
        if ended.get("reason") == "OOMKilled":
            cause = "oomKilled"
        elif deletion and exit_code == SIGKILL_EXIT_CODE and finished_ns >= deletion.deadline_ns - NS_PER_S:
            cause = "gracePeriod"
        elif spec.get("livenessProbe") or spec.get("startupProbe"):
            self.probed_count += 1
        termination = Termination(
            time_ns,
            metadata["name"],
            container,
            instance,
            cause,
            exit_code,
            signal=exit_code - 128 if exit_code and exit_code in SIGNAL_EXIT_CODES else None,
            pod_removed=not ended or bool(metadata.get("deletionTimestamp")),
            grace_period_s=deletion.grace_period_s if deletion else None,
            pod_uid=metadata["uid"],
        )
        started_ns = parse_wall_ns(ended["startedAt"]) if ended.get("startedAt") else time_ns
        self._entries[key] = _Entry(termination, ended.get("containerID", ""), started_ns)
