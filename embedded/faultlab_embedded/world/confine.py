"""Confines the world's process at startup: its mounts, its limits and its link to its parent."""

import errno
import os
import resource
import select
from contextlib import suppress
from pathlib import Path

from faultlab_embedded.node.paths import NODE_NAME, RUN_DIRECTORY
from faultlab_embedded.node.runtime import syscalls as sc
from faultlab_embedded.world.errors import WorldError

_MAX_FILES = 65_536


def get_outer_pid() -> int:
    """Returns this process's PID as the machine sees it. Call it before `confine` mounts a new /proc."""
    return int(os.readlink("/proc/self"))


def is_parent_gone(lifeline_fd: int) -> bool:
    """Returns whether the supervisor died before the parent-death signal was set up."""
    poll = select.poll()
    poll.register(lifeline_fd, 0)
    return bool(poll.poll(0))


def confine(home: Path) -> None:
    """Sets up private mounts, this PID namespace's /proc, an empty /run and a host name. Raises OSError.

    `home` stays visible even if it is below /run. Raises WorldError if containers could write to the host.
    """
    sc.mount("none", "/", flags=sc.MS_REC | sc.MS_PRIVATE)
    home_fd = os.open(home, os.O_PATH | os.O_CLOEXEC)
    sc.mount("proc", "/proc", "proc", sc.MS_NOSUID | sc.MS_NODEV | sc.MS_NOEXEC)
    sc.mount("run", "/run", "tmpfs", sc.MS_NOSUID | sc.MS_NODEV, "mode=0755,size=1g")
    try:
        sc.set_read_only("/run", read_only=False)
    except OSError as error:
        if error.errno != errno.ENOSYS:
            raise
        raise WorldError(
            "this kernel cannot make your files read-only for containers, which needs Linux 5.12 or later;"
            " use a kind cluster (`make kind-up`), or `faultlab run --world simulation` for a RaftCluster"
        ) from error
    if home.is_relative_to("/run"):
        home.mkdir(parents=True)
        sc.mount(f"/proc/self/fd/{home_fd}", str(home), flags=sc.MS_BIND | sc.MS_REC)
    os.close(home_fd)
    with suppress(OSError):  # shows the machine's interfaces if it stays; no harm beyond that
        sc.mount("sysfs", "/sys", "sysfs", sc.MS_NOSUID | sc.MS_NODEV | sc.MS_NOEXEC)
    for name in ("containers", "rootfs", "memory"):
        (RUN_DIRECTORY / name).mkdir(parents=True)
    sc.sethostname(NODE_NAME)
    _, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    soft = _MAX_FILES if hard == resource.RLIM_INFINITY else min(hard, _MAX_FILES)
    resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
