"""Finds the cgroups that belong to one container, under cgroup v1 and v2."""

import os
from collections.abc import Iterable, Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path
from typing import Final, NamedTuple

from faultlab_chaos.agent.cgroups import parse_membership
from faultlab_chaos.agent.containers import Container
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.tracing.cgroup_namespace import enter_node_cgroup_namespace

MAX_CGROUPS: Final = 4096
_MEMORY_FILES: Final = (
    ("memory.max", "memory.current", "memory.events"),
    ("memory.limit_in_bytes", "memory.usage_in_bytes", "memory.oom_control"),
)
_UNLIMITED: Final = 2**62


class MemoryLimit(NamedTuple):
    """A container's memory cgroup, with its `limit` and the `unused` rest of it in bytes."""

    cgroup: Path
    limit: int
    events: Path
    """The file that counts `oom_kill`."""
    pod_events: Path
    """The `oom_kill` file of the pod's cgroup, which outlasts the container's."""
    unused: int


class Cgroups:
    """Reads the node's cgroup hierarchy."""

    def __init__(self, proc: Path = Path("/proc")) -> None:
        self._proc = proc
        self._root = proc / "1/root/sys/fs/cgroup"  # The node's view; the agent's own may be a subtree.

    def require_mounted(self) -> None:
        """Raises KernelRefused on a node without cgroups."""
        if not any((self._root / hierarchy / "cgroup.procs").exists() for hierarchy in ("", "memory")):
            raise KernelRefused(
                "pods here have no cgroups (the embedded world has none), so no memory limit would apply: "
                "run memory stress on a Kubernetes cluster"
            )

    def require_reachable(self) -> None:
        """Raises KernelRefused if no process could be moved into a pod's cgroup.

        It may leave the calling thread in the node's cgroup namespace.
        """
        # Under cgroup v1, and in the embedded world, the namespace does not matter.
        if not (self._root / "cgroup.procs").exists():
            return
        if "nsdelegate" not in (self._proc / "self/mounts").read_text():
            return
        try:
            enter_node_cgroup_namespace(self._proc)
        except OSError as error:
            raise KernelRefused(
                f"the agent cannot enter the node's cgroup namespace ({error.strerror}), so it cannot add "
                "a process to a container's cgroup"
            ) from error

    def find_own(self, container: Container, controller: str) -> Path | None:
        """Returns the container's cgroup for a controller, or None if it has none of its own.

        A cgroup qualifies only if it is named after the container and lists its process.
        """
        try:
            lines = (self._proc / str(container.pid) / "cgroup").read_text().splitlines()
        except OSError:
            return None
        paths: dict[str, str] = {}
        for line in lines:
            _, controllers, cgroup_path = line.split(":", 2)
            paths.update(dict.fromkeys(controllers.split(","), cgroup_path))
        hierarchy = controller if controller in paths else ""
        path = paths.get(hierarchy, "")
        if not _is_named_after(f"::{path}", container):
            return None
        for candidate in _iter_candidates(self._root / hierarchy, Path(path)):
            with suppress(OSError):
                if str(container.pid) in (candidate / "cgroup.procs").read_text().split():
                    return candidate
        return None

    def read_safe_memory_limit(self, container: Container, stressed: Iterable[Container] = ()) -> MemoryLimit:
        """Returns the container's memory limit, after checking that it protects the node.

        Raises KernelRefused unless this container and those that are already `stressed` would all reach their
        limits before the node runs out of memory.
        """
        found = self._read_limit(container)
        reserved = 0
        for other in set(stressed) - {container}:
            with suppress(KernelRefused):  # It has ended.
                reserved += self._read_limit(other).unused
        if found.unused > (available := max(0, self._read_available_bytes() - reserved)):
            beside = " beside the other containers under memory stress" if reserved else ""
            raise KernelRefused(
                f"its memory limit of {found.limit >> 20} MiB does not protect the node, which has "
                f"{available >> 20} MiB available{beside}: lower resources.limits.memory"
            )
        return found

    def _read_limit(self, container: Container) -> MemoryLimit:
        """Returns the container's memory limit. Raises KernelRefused without a limit or its own cgroup."""
        cgroup = self.find_own(container, "memory")
        if cgroup is None:
            raise KernelRefused(
                "its container has no memory cgroup of its own, so the node's memory would be used up: "
                "memory stress needs a cluster that enforces limits"
            )
        for limit_file, usage_file, events_file in _MEMORY_FILES:
            try:
                limit, usage = (int((cgroup / name).read_text()) for name in (limit_file, usage_file))
            except OSError, ValueError:  # The other version of cgroups, or "max".
                continue
            if limit >= _UNLIMITED:
                break
            # Not always the parent: crun puts the processes one level below the container's cgroup.
            pod = next(parent for parent in cgroup.parents if not _is_named_after(f"::{parent}", container))
            return MemoryLimit(cgroup, limit, cgroup / events_file, pod / events_file, limit - usage)
        raise KernelRefused("its container has no memory limit: set resources.limits.memory")

    def _read_available_bytes(self) -> int:
        """Returns the node's available memory, from `MemAvailable` in /proc/meminfo."""
        return int((self._proc / "meminfo").read_text().partition("MemAvailable:")[2].split()[0]) * 1024


def _is_named_after(line: str, container: Container) -> bool:
    """Returns whether the innermost container in a line of `/proc/PID/cgroup` is this container."""
    member = parse_membership(line)
    return member is not None and member.containers[-1:] == (container.container_id,)


def _iter_candidates(root: Path, path: Path) -> Iterator[Path]:
    """Yields the directories under `root` that may be the cgroup `path`.

    The path is relative to the agent's cgroup namespace, whose root may be above or below the mount's.
    """
    names = [name for name in path.parts[1:] if name != ".."]
    yield from (root.joinpath(*names[skipped:]) for skipped in range(len(names)))
    for folder, _, _ in islice(os.walk(root), MAX_CGROUPS):
        yield Path(folder, *names)
