"""Maps a process to its container and pod by its cgroup names.

Kubelet and the runtimes use the names below. `ID` has 64 hex digits. `UID` has `_` for `-` under systemd,
where a dash separates a slice from its parent.

| | cgroup driver systemd | cgroup driver cgroupfs |
|---|---|---|
| pod | `kubepods-besteffort-podUID.slice`, in kind `kubelet-kubepods-...` | `podUID` |
| containerd | `cri-containerd-ID.scope` | `ID` |
| CRI-O | `crio-ID.scope`, and with crun a `container` below it | `crio-ID` |
| Docker (cri-dockerd) | `docker-ID.scope` | `ID` |
| CRI-O's monitor of a container | `crio-conmon-ID.scope` | `crio-conmon-ID` |

The monitor (conmon) does not belong to the container: it is in the node's own network. It runs beside the
container in the pod's cgroup or in `system.slice`, depending on CRI-O's configuration.

With cgroup v1 a process has a path for each controller, and with v2 a single path. In a cgroup namespace the
path begins with `..`. If kubelet uses the systemd driver and the runtime uses cgroupfs, a single name
contains both the pod and the container: `SLICE:PREFIX:ID`.
"""

import re
from typing import Final, NamedTuple

_CONTAINER: Final = re.compile(r"(?:(?P<runtime>[a-z][a-z0-9-]*)-)?(?P<id>[0-9a-f]{64})(?:\.scope)?")
_POD: Final = re.compile(
    r"(?:[a-z-]+-)?pod(?P<uid>[0-9a-f]{8}(?:[-_]?[0-9a-f]{4}){3}[-_]?[0-9a-f]{12})(?:\.slice)?"
)
_SEPARATOR: Final = re.compile("[/:]")
_MONITOR: Final = "conmon"


class Membership(NamedTuple):
    """The container and pod of a process."""

    pod: str
    """The pod's uid. Empty if the process is in no pod, or if the runtime names its cgroups differently."""
    containers: tuple[str, ...]
    """The container ids, outermost first: a kind node is a container itself, and some pods run containers."""


def parse_membership(cgroups: str) -> Membership | None:
    """Returns the pod uid and the container ids that the text of `/proc/PID/cgroup` names.

    Returns None for conmon, and for a process in no pod or container.
    """
    pod = ""
    containers = dict[str, None]()
    for line in cgroups.splitlines():
        for name in _SEPARATOR.split(line.split(":", 2)[-1]):
            if match := _CONTAINER.fullmatch(name):
                if _MONITOR in (match["runtime"] or ""):
                    return None
                containers[match["id"]] = None
            elif match := _POD.fullmatch(name):
                pod = match["uid"].replace("_", "-")
    return Membership(pod, tuple(containers)) if pod or containers else None
