"""Counts the processes of a container that the kernel's OOM killer has killed.

Under cgroup v2 the kubelet has the kernel kill all processes of a container together, and systemd removes the
empty cgroup at once, often before its `memory.events` can be read. That file is hierarchical, so the pod's
cgroup, which stays, has counted the same kills. It also counts those of the pod's other containers, so it is
used only for the time since the container's own was last read.
"""

from contextlib import suppress


class OomKills:
    def __init__(self, events: str, pod_events: str) -> None:
        """`events` and `pod_events` are the files that count `oom_kill` in the container's and the pod's
        cgroup.
        """
        self._events = events
        self._pod_events = pod_events
        self._in_pod = _read_oom_kills(pod_events)
        self._in_container = self._before = _read_oom_kills(events) or 0

    def count(self) -> int:
        """Returns the number of kills since this object was created.

        Once the container's cgroup is gone, counts the further kills in the pod's cgroup.
        """
        # The pod's count is read first, or a kill between the two reads would be lost with the cgroup.
        in_pod = _read_oom_kills(self._pod_events)
        if (in_container := _read_oom_kills(self._events)) is not None:
            self._in_container = in_container
        elif in_pod is not None and self._in_pod is not None:
            self._in_container += in_pod - self._in_pod
        self._in_pod = in_pod
        return self._in_container - self._before


def _read_oom_kills(file: str) -> int | None:
    """Returns the `oom_kill` count in a cgroup's events file, or None if the cgroup is gone."""
    with suppress(OSError), open(file, encoding="ascii") as lines:
        return sum(int(line.split()[1]) for line in lines if line.startswith("oom_kill "))
    return None
