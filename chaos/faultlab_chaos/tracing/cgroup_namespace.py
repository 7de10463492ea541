"""Leaves the agent's private cgroup namespace, from which no process can be moved into a pod's cgroup.

Docker gives even a privileged container such a namespace. If cgroup v2 is mounted with `nsdelegate`, as
systemd does, a write to `cgroup.procs` then fails with ENOENT for a cgroup outside it. See cgroups(7).
"""

from pathlib import Path

from faultlab_chaos.linux_calls import CLONE_NEWCGROUP, setns


def enter_node_cgroup_namespace(proc: Path = Path("/proc")) -> None:
    """Moves the calling thread into the cgroup namespace of PID 1. Raises OSError.

    Call it before opening `cgroup.procs`: the kernel goes by the namespace in which the file was opened.
    """
    node = proc / "1/ns/cgroup"
    if node.samefile(proc / "thread-self/ns/cgroup"):
        return  # Entering would need privileges that an ordinary user's embedded world lacks.
    with node.open("rb") as namespace:
        setns(namespace.fileno(), CLONE_NEWCGROUP)
