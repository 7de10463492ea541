"""Finds a worker among a container's processes, and kills it as the kernel's OOM killer would.

A worker runs the same executable as its parent, as in a prefork server or a pool of processes. The program
that a shell, an init or `uv run` has started is therefore none. Killing it would end the whole container.
"""

import os
import re
import signal
from contextlib import suppress
from pathlib import Path
from typing import Final

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.contract.wire import ChildProcess, PodRef
from faultlab_chaos.errors import ContainerNotFound, RequestRefused
from faultlab_chaos.injectors.traced import container_only
from faultlab_chaos.tracing.processes import (
    awaits_exec,
    map_sockets,
    read_cpu_seconds,
    read_process_tree,
    read_start_ticks,
    read_status,
)

_SHELL: Final = re.compile(r"(a|ba|da|k|z)?sh|busybox")
_HELPER: Final = re.compile(rb"resource_tracker|semaphore_tracker|forkserver")
"""The command lines of the processes that Python's multiprocessing starts for its own bookkeeping."""


def find_worker(finder: ContainerFinder, pod: PodRef) -> ChildProcess:
    """Returns the container's busiest worker that has no workers itself. Its `pid` is 0 if there is none.

    Raises RequestRefused if the container does not run.
    """
    (container,) = finder.find([container_only(pod)]).values()
    if isinstance(container, ContainerNotFound):
        raise RequestRefused(str(container))
    parents: dict[int, int] = {}
    for pid in read_process_tree(container.pid).keys() - {container.pid}:
        with suppress(OSError, KeyError):  # It has just ended.
            parent = int(read_status(pid)["PPid"])
            if _may_be_worker(pid, parent):
                parents[pid] = parent
    workers: dict[ChildProcess, float] = {}
    for pid, parent in parents.items():
        with suppress(OSError, KeyError):
            # A launcher such as npm or a reloader executes one program, and only waits for it.
            has_siblings = list(parents.values()).count(parent) > 1
            is_worker = awaits_exec(pid) or has_siblings or map_sockets(parent).keys() - map_sockets(pid)
            if is_worker and pid not in parents.values():
                status = read_status(pid)
                label = f"{status['Name']} (PID {status['NSpid'].split()[-1]})"
                workers[ChildProcess(pid, read_start_ticks(pid), label)] = read_cpu_seconds(pid)
    return max(workers, key=lambda worker: workers[worker], default=ChildProcess())


def _may_be_worker(pid: int, parent: int) -> bool:
    """Returns whether the process runs its parent's executable, and is no shell or helper. Raises OSError."""
    executable = Path(f"/proc/{pid}/exe").readlink()
    # The children of a fork server inherit its command line.
    is_helper = _HELPER.search(Path(f"/proc/{pid}/cmdline").read_bytes()) and not awaits_exec(pid)
    is_shell = _SHELL.fullmatch(executable.name)
    return executable == Path(f"/proc/{parent}/exe").readlink() and not (is_helper or is_shell)


def kill_child(container: Container | ContainerNotFound, child: ChildProcess) -> None:
    """Sends SIGKILL to the process. Raises ContainerNotFound unless it runs in the container, below its main
    process.
    """
    if isinstance(container, ContainerNotFound):
        raise container
    with suppress(OSError):
        is_child = child.pid != container.pid and child.pid in read_process_tree(container.pid)
        if is_child and read_start_ticks(child.pid) == child.start_ticks:
            os.kill(child.pid, signal.SIGKILL)
            return
    raise ContainerNotFound(f"{child.label} ended before it could be killed")
