"""Reads processes and threads from /proc."""

import os
import time
from collections.abc import Iterator
from contextlib import suppress
from itertools import chain

STAT_STATE, _STAT_PARENT, _STAT_FLAGS, STAT_START_TICKS = 0, 1, 6, 19
"""Positions in the result of `read_stat`."""
_FORKED_WITHOUT_EXEC = 0x40
"""The kernel's PF_FORKNOEXEC."""


def read_stat(process: int, proc: str | os.PathLike[str] = "/proc") -> list[str]:
    """Returns the fields of /proc/PID/stat that follow the command's name. Raises OSError."""
    with open(f"{proc}/{process}/stat", encoding="utf-8", errors="replace") as stat:
        # The name is in brackets, and may itself contain spaces and brackets.
        return stat.read().rpartition(")")[2].split()


def read_start_ticks(process: int) -> int:
    """Returns the process's start time, which detects PID reuse. Raises OSError."""
    return int(read_stat(process)[STAT_START_TICKS])


def awaits_exec(process: int) -> bool:
    """Returns whether the process still runs the program that forked it. Raises OSError."""
    return bool(int(read_stat(process)[_STAT_FLAGS]) & _FORKED_WITHOUT_EXEC)


def list_processes(proc: str | os.PathLike[str] = "/proc") -> list[int]:
    """Returns the ids of all processes on the node."""
    return [int(name) for name in os.listdir(proc) if name.isdecimal()]


def read_network_inode(process: int | str, proc: str | os.PathLike[str] = "/proc") -> int:
    """Returns the inode of the network namespace of a process, or of `thread-self`. Raises OSError."""
    return os.stat(f"{proc}/{process}/ns/net").st_ino


def iter_descriptors(process: int) -> Iterator[tuple[int, str]]:
    """Yields the number and the link's target of each open file descriptor; none if they cannot be read."""
    with suppress(OSError):
        for name in os.listdir(f"/proc/{process}/fd"):
            with suppress(FileNotFoundError):
                yield int(name), os.readlink(f"/proc/{process}/fd/{name}")


def map_sockets(process: int) -> dict[int, int]:
    """Returns a file descriptor for each of the process's sockets, by the socket's inode."""
    return {
        int(target.removeprefix("socket:[").removesuffix("]")): number
        for number, target in iter_descriptors(process)
        if target.startswith("socket:[")
    }


def find_ancestors() -> set[int]:
    """Returns this process and its ancestors, which must never be traced."""
    found: set[int] = set()
    process = os.getpid()
    while process and process not in found:
        found.add(process)
        process = int(read_stat(process)[_STAT_PARENT])
    return found


def list_threads(process: int) -> set[int]:
    """Returns the current thread ids of the process and of its descendants."""
    return set(chain.from_iterable(read_process_tree(process).values()))


def read_process_tree(process: int) -> dict[int, list[int]]:
    """Returns the thread ids of the process and of each of its descendants, by pid."""
    found: dict[int, list[int]] = {}
    processes = [process]
    # The list grows during the loop, which makes this a breadth-first search.
    for pid in processes:
        try:
            threads = [int(name) for name in os.listdir(f"/proc/{pid}/task")]
        except OSError:
            continue
        found[pid] = threads
        for thread in threads:
            processes += _list_children(thread)
    return found


def _list_children(thread: int) -> list[int]:
    """Returns the processes that the thread has started, oldest first. Empty if the thread is gone."""
    try:
        with open(f"/proc/{thread}/task/{thread}/children", encoding="ascii") as children:
            return [int(child) for child in children.read().split()]
    except OSError:
        return []


def find_vfork_child(thread: int) -> int | None:
    """Returns the child for whose exec the thread seems to wait, as the caller of vfork does."""
    with suppress(OSError):
        children = _list_children(thread)
        if children and read_stat(thread)[STAT_STATE] == "D" and awaits_exec(children[-1]):
            return children[-1]
    return None


def read_status(thread: int) -> dict[str, str]:
    """Returns the fields of /proc/PID/status, or an empty dict if the thread is gone."""
    try:
        with open(f"/proc/{thread}/status", encoding="utf-8", errors="replace") as lines:
            fields = (line.partition(":") for line in lines)
            return {name: value.strip() for name, _, value in fields}
    except OSError:
        return {}


def read_cpu_seconds(process: int) -> float:
    """Returns the CPU time of all threads of a process. Raises OSError."""
    return time.clock_gettime(~process << 3 | 2)  # The clock id that clock_getcpuclockid(3) computes.


class CpuMeter:
    """Measures the CPU time of a process and its descendants."""

    def __init__(self, process: int) -> None:
        self._process = process
        self._before: dict[int, float] = {}

    def read_s(self) -> float:
        """Returns the CPU seconds that the process and its descendants have used since the last call."""
        before = self._before
        self._before = {}
        for process in read_process_tree(self._process):
            with suppress(OSError):
                self._before[process] = read_cpu_seconds(process)
        return sum(max(0.0, total - before.get(process, 0.0)) for process, total in self._before.items())
