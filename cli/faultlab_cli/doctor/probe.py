"""The program that `faultlab doctor` runs inside new namespaces to try the kernel's features.

It prints one JSON object that maps each feature to its error message, or to "" if it works. It is a program
of its own because it must be started inside the namespaces: `unshare [-Ur] -nmpf --mount-proc --kill-child
python -m faultlab_cli.doctor.probe`.
"""

import json
import subprocess
import sys
from collections.abc import Callable

from pyroute2 import IPRoute
from pyroute2.netlink.exceptions import NetlinkError

from faultlab_chaos.agent.capabilities import detect
from faultlab_chaos.errors import ChaosError
from faultlab_embedded.node.runtime.syscalls import set_read_only


def main() -> int:
    """Tries all features, and prints each one's error as JSON, empty if the feature works.

    Always returns 0, because failures are reported in the output.
    """
    errors = {"namespaces": "", "bridge": _attempt(_create_bridge), "veth": _attempt(_create_veth)}
    errors["readOnly"] = _attempt(lambda: set_read_only("/proc", read_only=False, recursive=False))
    for capability in detect().capabilities:
        errors[capability.name] = "" if capability.available else capability.message
    json.dump(errors, sys.stdout)
    return 0


def _attempt(work: Callable[[], None]) -> str:
    """Calls `work`, and returns its error message, or an empty string if it succeeds."""
    try:
        work()
    except (NetlinkError, ChaosError, OSError) as error:
        return str(error) or type(error).__name__
    return ""


def _create_bridge() -> None:
    """Creates a network bridge, to test whether the kernel allows that in this namespace."""
    with IPRoute() as route:
        route.link("add", ifname="doctor", kind="bridge")


def _create_veth() -> None:
    """Creates a veth pair into the network namespace of another process, as every pod needs."""
    with subprocess.Popen(["unshare", "--net", "cat"], stdin=subprocess.PIPE) as pod, IPRoute() as route:
        try:
            peer = {"ifname": "eth0", "net_ns_pid": pod.pid}
            route.link("add", ifname="doctor0", kind="veth", peer=peer)
        finally:
            pod.kill()


if __name__ == "__main__":
    sys.exit(main())
