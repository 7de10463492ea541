"""Translates a stress injection into an effect of the container's tracer."""

import socket
from contextlib import closing, suppress
from typing import ClassVar, Final

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.agent.namespaces import read_host_inodes
from faultlab_chaos.contract.wire import PodRef, StressInjection
from faultlab_chaos.errors import ChaosError, KernelRefused, RequestRefused
from faultlab_chaos.injectors.contract import ALLOW_PTRACE, CapabilityCheck
from faultlab_chaos.injectors.stress.cgroups import Cgroups
from faultlab_chaos.injectors.subject import (
    LEASE_MS,
    NAME,
    POD,
    TIMEOUT_S,
    inject_and_measure,
    running_subject,
)
from faultlab_chaos.injectors.traced import EffectRequest, TracedInjector
from faultlab_chaos.tracing.attachments import Report
from faultlab_chaos.tracing.processes import map_sockets
from faultlab_chaos.traffic.servers import read_listeners

MAX_CORES: Final = 16


def _check_capability() -> None:
    """Throttles a test process by half, and raises KernelRefused if that fails or the process dies."""
    with (
        running_subject() as subject,
        closing(StressInjector(subject, TIMEOUT_S)) as injector,
        inject_and_measure(injector, StressInjection(NAME, LEASE_MS, (POD,), held_percent=50)),
    ):
        subject.read_clock_offset_s()


class StressInjector(TracedInjector[StressInjection]):
    """Makes a container short of CPU, memory or file descriptors."""

    capability_checks: ClassVar[dict[str, CapabilityCheck]] = {
        "stress": CapabilityCheck(
            "StressFault: take CPU, memory or descriptors from a container", _check_capability, ALLOW_PTRACE
        ),
        "cgroups": CapabilityCheck("StressFault: memory under a limit", Cgroups().require_mounted),
        "joinCgroups": CapabilityCheck(
            "StressFault: start competing processes in a container's cgroup",
            Cgroups().require_reachable,
            "run the agent in a privileged container with hostPID, or stress the CPU with `percent`",
        ),
    }

    def __init__(
        self, finder: ContainerFinder, timeout_s: float | None = None, cgroups: Cgroups | None = None
    ) -> None:
        super().__init__(finder, timeout_s)
        self._cgroups = cgroups or Cgroups()

    def check(self, injection: StressInjection) -> None:
        """Raises RequestRefused unless exactly one kind of stress is requested, within its limits."""
        super().check(injection)
        amounts = (
            injection.cores,
            injection.held_percent,
            injection.memory_bytes,
            injection.memory_percent,
            injection.descriptors,
        )
        is_within_limits = (
            injection.cores <= MAX_CORES and injection.held_percent < 100 and injection.memory_percent <= 100
        )
        if sum(map(bool, amounts)) != 1 or min(amounts) < 0 or not is_within_limits:
            raise RequestRefused(
                f"{injection.id}: expected exactly one of cores (up to {MAX_CORES}), "
                "heldPercent (below 100), memoryBytes, memoryPercent (up to 100) and descriptors"
            )

    def effect(
        self, injection: StressInjection, _pod: PodRef, container: Container, _earlier: Report
    ) -> EffectRequest:
        """Returns the name and arguments of the tracer effect that causes the requested shortage.

        Raises KernelRefused if the memory cannot be taken within the container's limit.
        """
        if injection.descriptors:
            return "noDescriptors", {}
        if injection.held_percent:
            return "throttle", {"share": injection.held_percent / 100}
        if cores := injection.cores:
            if cpu := self._cgroups.find_own(container, "cpu"):
                controllers = ("cpuacct", "cpuset")
                cgroups = {
                    cpu,
                    *(self._cgroups.find_own(container, controller) for controller in controllers),
                }
                return "cpuHogs", {"cgroups": [str(cgroup) for cgroup in cgroups if cgroup], "cores": cores}
            # Without a CPU cgroup, take the share that one busy thread would lose to this many competitors on
            # one core.
            return "throttle", {"share": cores / (cores + 1)}
        memory = self._cgroups.read_safe_memory_limit(container, self.list_containers_with("memoryHog"))
        limit = memory.limit
        size = injection.memory_bytes or limit * injection.memory_percent // 100
        if size > limit:
            raise KernelRefused(f"{size >> 20} MiB is more than its memory limit of {limit >> 20} MiB")
        return "memoryHog", {
            "cgroups": [str(memory.cgroup)],
            "size": size,
            "limit": limit,
            "events": str(memory.events),
            "pod_events": str(memory.pod_events),
        }

    def probe(self, injection: StressInjection, container: Container) -> None:
        """Connects to the container's server, so that a shortage of descriptors shows.

        A server with steady clients needs no new descriptor until it has to accept a connection.
        """
        if injection.descriptors:
            with suppress(ChaosError, OSError), self._finder.open(container) as network:
                if network.inode not in read_host_inodes() and (port := _find_listening_port(container.pid)):
                    with network.run(socket.socket) as client:
                        client.settimeout(0.05)
                        client.connect(("127.0.0.1", port))


def _find_listening_port(pid: int) -> int | None:
    """Returns a TCP port on which this process, and not a sidecar, listens, or None if there is none.

    Raises OSError.
    """
    own_sockets = map_sockets(pid)
    return next((port for inode, port in read_listeners(pid).items() if port and inode in own_sockets), None)
