"""Records the containers that end during a run, from their pods' statuses. Pure.

A container counts when it ends, not when it starts again: the kubelet's back-off may outlast the run.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final

from faultlab_operator.common.containers import get_container_spec, get_container_status, list_container_names
from faultlab_operator.runs.pod_records import Restart, RestartsRecord

MAX_RESTARTS: Final = 10_000
"""Later restarts are dropped."""

Object = Mapping[str, Any]


class RestartLog:
    """Records container restarts by container id.

    A restart count would say neither which instance ended, nor who ended it.
    """

    def __init__(self) -> None:
        self._since_ns: int | None = None
        self._ended: dict[str, Restart] = {}
        self._excused: set[str] = set()
        """The ids of the containers that had ended before the first reading, or that a fault killed."""
        self._running: dict[tuple[str, str], str] = {}
        """The id of each running container, by the pod's uid and the container's name."""

    def add(self, time_ns: int, pods: Iterable[Object], killed: Iterable[str]) -> None:
        """Records the containers that have newly ended at this wall time, except in pods being deleted.

        Those that had ended by the first reading do not count, nor do those in `killed`, the ids that faults
        are ending on purpose.
        """
        self._excused.update(killed)
        for pod in pods:
            if pod["metadata"].get("deletionTimestamp"):
                continue
            pod_name = pod["metadata"]["name"]
            for name in list_container_names(pod):
                for container_id, terminated in self._find_ended(pod, name):
                    if self._since_ns is None:
                        self._excused.add(container_id)
                    elif container_id not in self._ended and len(self._ended) < MAX_RESTARTS:
                        code = terminated.get("exitCode")
                        reason = terminated.get("reason") or ""
                        is_probed = bool(get_container_spec(pod, name).get("livenessProbe"))
                        self._ended[container_id] = Restart(time_ns, pod_name, name, code, reason, is_probed)
        if self._since_ns is None:
            self._since_ns = time_ns

    def to_record(self) -> RestartsRecord | None:
        """Returns the restarts that no fault caused, or None before the first reading."""
        if self._since_ns is None:
            return None
        restarts = (
            restart for container_id, restart in self._ended.items() if container_id not in self._excused
        )
        return RestartsRecord(self._since_ns, tuple(restarts))

    def _find_ended(self, pod: Object, name: str) -> Iterator[tuple[str, Object]]:
        """Yields the ids of the container's instances that are known to have ended, each with its status.

        Remembers the running instance, and yields its predecessor with an empty status once the id changes.
        """
        status = get_container_status(pod, name)
        key = (pod["metadata"].get("uid", ""), name)
        for field in ("lastState", "state"):
            ended = (status.get(field) or {}).get("terminated") or {}
            if ended.get("containerID"):
                yield ended["containerID"], ended
        if "running" in (status.get("state") or {}) and status.get("containerID"):
            current: str = status["containerID"]
            # A node that was restarted no longer knows how the one before it ended.
            if (earlier := self._running.get(key, current)) != current:
                yield earlier, {}
            self._running[key] = current
