"""Finds a process in a pod's network namespace: through the runtime's state file, else through cgroups.

runc under containerd keeps `ROOT/ID/state.json` with the pid of the container's first process, and with its
start time, which reveals a reused pid. Without such a file, as with CRI-O, Docker and crun, the cgroup names
identify the container. A container that is being restarted has no process. Under most runtimes the pod's
sandbox always has one, in the same network and under the pod's cgroup.
"""

import itertools
import os
import re
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

import msgspec

from faultlab_chaos.agent.cgroups import Membership, parse_membership
from faultlab_chaos.agent.namespaces import NetworkNamespace
from faultlab_chaos.contract.wire import PodRef
from faultlab_chaos.errors import ContainerNotFound, NamespaceRefused
from faultlab_chaos.tracing.processes import (
    STAT_START_TICKS,
    STAT_STATE,
    list_processes,
    read_network_inode,
    read_stat,
)

MAX_CONTAINERS: Final = 1024
"""The maximum length of a listing of containers. No node runs this many (kubelet's default is 110 pods)."""
_IDENTIFIER: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9_.-]{0,127}")
_NAME_LABELS: Final = ("sandbox-namespace", "sandbox-name", "container-name")
_UID_LABEL: Final = "io.kubernetes.cri.sandbox-uid"


class Container(NamedTuple):
    """A running container: one of its processes, pinned by its start time in clock ticks since boot."""

    container_id: str
    pid: int
    start_ticks: int


class _RuncState(msgspec.Struct):
    """The fields that the agent needs from runc's `state.json`."""

    init_process_pid: int
    init_process_start: int = 0
    """0 if unknown (the embedded world's node)."""


class _RuncConfig(msgspec.Struct):
    labels: list[str] | None = None
    """The runtime's annotations, each `KEY=VALUE`."""


class _LabelledState(msgspec.Struct):
    config: _RuncConfig = msgspec.field(default_factory=_RuncConfig)


class ContainerFinder:
    """Finds the processes of containers on this node. Only reads files, and is safe to use from any thread.

    `roots` are the runtimes' state directories. `find` refuses containers in the `protected` network
    namespaces (given as inodes), for all kinds of faults.
    """

    def __init__(
        self, roots: Collection[Path], proc: Path = Path("/proc"), protected: Collection[int] = ()
    ) -> None:
        self._protected = protected
        self._roots = tuple(roots)
        self._proc = proc
        self._by_id: dict[str, Container] = {}
        """Caches the containers that were found by cgroup, to avoid scanning all processes again."""

    def find(self, pods: Collection[PodRef]) -> dict[PodRef, Container | ContainerNotFound]:
        """Returns each pod's container, or an error if the id is invalid, no process is found, or the
        container is in a protected network namespace.

        Tries the runtime's state file first, then cgroups, and then any running container of the pod. Ids may
        omit `SCHEME://`.
        """
        found: dict[PodRef, Container | ContainerNotFound] = {}
        missing: list[PodRef] = []
        for pod in set(pods):
            container_id = strip_scheme(pod.container_id)
            if not _IDENTIFIER.fullmatch(container_id):
                found[pod] = ContainerNotFound(
                    f"container id {pod.container_id!r} is invalid: expected SCHEME://ID as in pod status"
                )
                continue
            container = self._find_by_state_file(container_id) or self._find_cached(container_id)
            if container is not None:
                found[pod] = container
            else:
                missing.append(pod)
        by_cgroup = self._find_by_cgroup(missing)
        for pod in missing:
            found[pod] = (
                by_cgroup.get(pod)
                or self._find_by_pod_uid(pod.uid)
                or self._make_not_found_error(pod.container_id)
            )
        return {
            pod: self._refuse_if_protected(result) if isinstance(result, Container) else result
            for pod, result in found.items()
        }

    def _refuse_if_protected(self, container: Container) -> Container | ContainerNotFound:
        """Returns the container, or an error if it is in a protected network namespace."""
        with suppress(OSError):  # It has just ended, which its injector will notice.
            if read_network_inode(container.pid, self._proc) in self._protected:
                return ContainerNotFound(
                    f"container {container.container_id} is in the node's own network (hostNetwork), like "
                    "the control plane and this agent; select pods with a network of their own"
                )
        return container

    def iter_running(self) -> Iterator[Container]:
        """Yields every container that has a live process, up to `MAX_CONTAINERS`."""
        listed: set[str] = set()
        for root in self._roots:
            try:
                names = sorted(path.name for path in root.iterdir())
            except OSError:
                continue  # A runtime that is not installed here, or no container yet.
            for name in names:
                if len(listed) >= MAX_CONTAINERS:
                    return
                container = self._find_by_state_file(name)
                if container is not None:
                    listed.add(name)
                    yield container
        others = (other for other in self._list_by_cgroup() if other.container_id not in listed)
        yield from itertools.islice(others, MAX_CONTAINERS - len(listed))

    def list_pod_processes(self, uids: Collection[str]) -> list[int]:
        """Returns the live processes in the containers of these pods.

        A sandbox is left out if the runtime's state file shows that it is one.
        """
        return [
            pid
            for pid, _, member in self._iter_container_processes()
            if member.pod
            and member.pod in uids
            and member.containers
            and self.read_name(member.containers[-1]) != ""
        ]

    def list_ids(self) -> set[str]:
        """Returns the container ids that have a state directory, which a runtime makes before the start."""
        ids: set[str] = set()
        for root in self._roots:
            with suppress(OSError):
                ids.update(entry.name for entry in os.scandir(root))
        return ids

    def read_name(self, container_id: str) -> str | None:
        """Returns the name `NAMESPACE/POD/CONTAINER`, which stays the same when the container is restarted.

        Returns an empty string if the state file has no such name, as for a sandbox, and None if there is no
        state file.
        """
        labels = self._read_labels(strip_scheme(container_id))
        if labels is None:
            return None
        names = [labels.get(f"io.kubernetes.cri.{key}", "") for key in _NAME_LABELS]
        return "/".join(names) if all(names) else ""

    def _read_labels(self, container_id: str) -> dict[str, str] | None:
        """Returns the runtime's annotations of a container, or None if it has no readable state file."""
        if not _IDENTIFIER.fullmatch(container_id):
            return None
        for root in self._roots:
            try:
                state = msgspec.json.decode(
                    (root / container_id / "state.json").read_bytes(), type=_LabelledState
                )
            except OSError, msgspec.DecodeError:
                continue
            return dict(label.partition("=")[::2] for label in state.config.labels or ())
        return None

    def find_by_id(self, container_id: str) -> Container | None:
        """Returns the running container with an id from `list_ids`, or None if it has ended or is protected.

        Unlike `find`, this reads only state files, and skips the slow search through cgroups.
        """
        container = self._find_by_state_file(container_id)
        return container if container and self._refuse_if_protected(container) is container else None

    def open(self, container: Container) -> NetworkNamespace:
        """Opens the container's network namespace.

        Raises ContainerNotFound if the container has ended, and NamespaceRefused if access is denied.
        """
        gone = ContainerNotFound(f"container {container.container_id} has just ended (pid {container.pid})")
        try:
            namespace = NetworkNamespace(self._proc / str(container.pid) / "ns" / "net")
        except NamespaceRefused:
            if self._read_start_ticks(container.pid) != container.start_ticks:
                raise gone from None
            raise
        if self._read_start_ticks(container.pid) != container.start_ticks:
            namespace.close()
            raise gone
        return namespace

    def open_inode(self, inode: int) -> NetworkNamespace | None:
        """Opens the network namespace with this inode. Returns None if no process or runtime file refers to
        it.

        A pod's namespace outlives a restarted container. The pod's sandbox keeps it alive or, under CRI-O,
        which has no process there, a file does.
        """
        process_paths = (self._proc / str(pid) / "ns" / "net" for pid in list_processes(self._proc))
        for path in itertools.chain(process_paths, self._iter_bound_namespaces()):
            try:
                if path.stat().st_ino != inode:
                    continue
                namespace = NetworkNamespace(path)
            except OSError, NamespaceRefused:
                continue
            if namespace.inode == inode:
                return namespace
            namespace.close()
        return None

    def _iter_bound_namespaces(self) -> Iterator[Path]:
        """Yields the files to which the node's runtime has bound network namespaces, as PID 1 sees them."""
        with suppress(OSError):
            yield from (self._proc / "1" / "root" / "run" / "netns").iterdir()

    def _find_by_state_file(self, container_id: str) -> Container | None:
        """Returns the container that the runtime's state file describes, or None if its process is not
        running.
        """
        for root in self._roots:
            try:
                state = msgspec.json.decode(
                    (root / container_id / "state.json").read_bytes(), type=_RuncState
                )
            except OSError, msgspec.DecodeError:
                continue  # Not here, or being written: the runtime renames a whole file into place.
            start_ticks = self._read_start_ticks(state.init_process_pid)
            if start_ticks is not None and state.init_process_start in (0, start_ticks):
                return Container(container_id, state.init_process_pid, start_ticks)
        return None

    def _find_by_pod_uid(self, uid: str) -> Container | None:
        """Returns any running container of the pod, for nodes where no cgroup leads to the pod's sandbox."""
        if not uid:
            return None
        for container_id in sorted(self.list_ids())[:MAX_CONTAINERS]:
            labels = self._read_labels(container_id) or {}
            if labels.get(_UID_LABEL) == uid and (container := self._find_by_state_file(container_id)):
                return container
        return None

    def _find_cached(self, container_id: str) -> Container | None:
        """Returns a container that an earlier cgroup scan found, or None if there is none or it has ended."""
        container = self._by_id.get(container_id)
        if container is None or self._read_start_ticks(container.pid) != container.start_ticks:
            return None
        return container

    def _find_by_cgroup(self, pods: Collection[PodRef]) -> dict[PodRef, Container]:
        """Finds the oldest process of each container, or else of its pod, in a single scan of /proc.

        A process in the node's own network is the last choice: it is a helper that the runtime keeps in the
        pod's cgroup.
        """
        # The process with the lowest rank wins.
        best: dict[PodRef, tuple[tuple[bool, bool, int, int], Container]] = {}
        if pods:
            for pid, start_ticks, member in self._iter_container_processes():
                for pod in pods:
                    container_id = strip_scheme(pod.container_id)
                    is_in_container = container_id in member.containers
                    if is_in_container or (pod.uid and pod.uid == member.pod):
                        rank = (self._is_in_node_network(pid), not is_in_container, start_ticks, pid)
                        if pod not in best or rank < best[pod][0]:
                            best[pod] = rank, Container(container_id, pid, start_ticks)
        if len(self._by_id) > MAX_CONTAINERS:
            self._by_id.clear()
        for (in_node_network, is_only_in_pod, *_), container in best.values():
            if not (in_node_network or is_only_in_pod):  # Else the container itself may be about to start.
                self._by_id[container.container_id] = container
        return {pod: container for pod, (_, container) in best.items()}

    def _list_by_cgroup(self) -> Iterator[Container]:
        """Returns every container that cgroups name, choosing its process as `_find_by_cgroup` does."""
        best: dict[str, tuple[bool, int, int]] = {}
        for pid, start_ticks, member in self._iter_container_processes():
            for container_id in member.containers[-1:]:  # Only the innermost container, if there is any.
                rank = (self._is_in_node_network(pid), start_ticks, pid)
                best[container_id] = min(rank, best.get(container_id, rank))
        return (Container(container_id, pid, ticks) for container_id, (_, ticks, pid) in best.items())

    def _iter_container_processes(self) -> Iterator[tuple[int, int, Membership]]:
        """Yields the pid, start time in ticks, and membership of every process in a container or a pod."""
        for pid in list_processes(self._proc):
            try:
                member = parse_membership((self._proc / str(pid) / "cgroup").read_text())
            except OSError:
                continue
            start_ticks = None if member is None else self._read_start_ticks(pid)
            if member is not None and start_ticks is not None:
                yield pid, start_ticks, member

    def _is_in_node_network(self, pid: int) -> bool:
        """Returns whether the process shares the network namespace of PID 1; False if unreadable."""
        try:
            return read_network_inode(pid, self._proc) == read_network_inode(1, self._proc)
        except OSError:
            return False

    def _read_start_ticks(self, pid: int) -> int | None:
        """Returns when a process started, in clock ticks since boot.

        Returns None if there is no such process, or if it is a zombie, whose namespaces are gone.
        """
        try:
            fields = read_stat(pid, self._proc)
        except OSError:
            return None
        return None if fields[STAT_STATE] in "ZX" else int(fields[STAT_START_TICKS])

    def _make_not_found_error(self, container_id: str) -> ContainerNotFound:
        """Returns the error for a missing container, which names the searched roots and likely causes."""
        roots = ", ".join(str(root) for root in self._roots) or "none"
        return ContainerNotFound(
            f"container {container_id} is not running on this node (looked under {roots} and in cgroups): "
            "it ended, or the agent needs hostPID and its --runtime-root"
        )


def strip_scheme(container_id: str) -> str:
    """Returns a container id without its scheme: `ID` for `containerd://ID`."""
    return container_id.rpartition("://")[2]
