"""Gives each pytest worker, with all that it starts, an equal share of the processors.

The scheduler shares time among processes, and pods run at a fifth of the usual weight. So a world that is
starting, or injects faults as fast as it can, starves the pods of the other worker's world for seconds: its
load sends too little, and the run is rightly Inconclusive. In a cgroup of its own, a worker keeps its share
whatever the others start, and may still use what they leave.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

CGROUPS = Path("/sys/fs/cgroup")
USUAL_SHARES = 1024


def can_share_cpu() -> bool:
    """Returns whether this user may make a cgroup with the cpu controller."""
    try:
        return os.access(_cpu_cgroup(), os.W_OK)
    except OSError:
        return False


@contextmanager
def own_cpu_share() -> Iterator[None]:
    """Does nothing where this user may not make a cgroup with the cpu controller."""
    try:
        parent = _cpu_cgroup()
        own = parent / _own_name()
        own.mkdir(exist_ok=True)
    except OSError:
        yield
        return
    with suppress(OSError):
        (own / "cgroup.procs").write_text(str(os.getpid()))
    try:
        yield
    finally:
        with suppress(OSError):
            for pid in (own / "cgroup.procs").read_text().split():
                with suppress(ProcessLookupError):
                    (parent / "cgroup.procs").write_text(pid)
            own.rmdir()


@contextmanager
def double_cpu_share() -> Iterator[None]:
    """Within the block, one worker of three keeps half of the processors. Needs `own_cpu_share`."""
    _set_own_shares(2 * USUAL_SHARES)
    try:
        yield
    finally:
        _set_own_shares(USUAL_SHARES)


def _set_own_shares(shares: int) -> None:
    with suppress(OSError):
        cgroup = _cpu_cgroup()
        if cgroup.name == _own_name():
            (cgroup / "cpu.shares").write_text(str(shares))


def _own_name() -> str:
    return f"faultlab-tests-{os.getpid()}"


def _cpu_cgroup() -> Path:
    """Only under version 1: version 2 gives no controller to the children of a cgroup that has processes."""
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, controllers, path = line.split(":", 2)
        if "cpu" in controllers.split(","):
            return CGROUPS / controllers / path.lstrip("/")
    raise FileNotFoundError("no cgroup of version 1 has the cpu controller")
