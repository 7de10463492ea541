"""Measures containers with the injectors' tools, but without asking any injector what it did."""

import time
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from typing import Final

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.contract.observation import Aspect, Observation, Observe
from faultlab_chaos.errors import ChaosError, KernelRefused, RequestRefused
from faultlab_chaos.injectors.clock.placement import find_patch
from faultlab_chaos.injectors.clock.probe import ClockProbe
from faultlab_chaos.injectors.stress.cgroups import Cgroups
from faultlab_chaos.injectors.traced import container_only
from faultlab_chaos.tracing.attachments import Attacher, read_process_state
from faultlab_chaos.tracing.processes import read_cpu_seconds, read_process_tree, read_status
from faultlab_chaos.tracing.vdso import read_vdso

_SAMPLE_S: Final = 0.003
_TIMEOUT_S: Final = 3.0


def observe(finder: ContainerFinder, request: Observe) -> Observation:
    """Measures one aspect of a container, blocking for the request's window.

    If the container is missing or dead, returns an observation with `running=False`. Raises RequestRefused if
    measuring fails.
    """
    (container,) = finder.find([container_only(request.pod)]).values()
    if isinstance(container, ChaosError) or read_process_state(container.pid) in ("", "Z"):
        return Observation(running=False)
    try:
        return Observation(figures=_OBSERVERS[request.aspect](container, request))
    except (ChaosError, OSError) as error:
        raise RequestRefused(f"cannot measure pod {request.pod.name}: {error}") from error


def _measure_activity(container: Container, request: Observe) -> dict[str, float]:
    """Samples the container for the request's window, and returns the share of the time that it is stopped.

    If it has its own cgroups, also returns the cores and bytes that foreign processes use there.
    """
    cpu, memory = (Cgroups().find_own(container, controller) for controller in ("cpu", "memory"))
    before = _read_foreign_cpu_times(container, cpu)
    began = time.monotonic()
    samples = [read_process_state(container.pid)]
    while time.monotonic() - began < request.window_ms / 1000:
        time.sleep(_SAMPLE_S)
        samples.append(read_process_state(container.pid))
    figures = {"stoppedShare": sum(state in ("t", "T") for state in samples) / len(samples)}
    if cpu is not None:
        used_s = sum(
            total - before.get(pid, 0.0) for pid, total in _read_foreign_cpu_times(container, cpu).items()
        )
        figures["foreignCores"] = used_s / (time.monotonic() - began)
    if memory is not None:
        statuses = [read_status(pid) for pid in _read_foreign_cpu_times(container, memory)]
        foreign_kb = 0
        for status in statuses:
            foreign_kb += sum(int(status.get(name, "0").split()[0]) for name in ("RssAnon", "RssShmem"))
        figures["foreignBytes"] = 1024 * foreign_kb
    return figures


def _read_foreign_cpu_times(container: Container, cgroup: Path | None) -> dict[int, float]:
    """Returns the CPU seconds, by pid, of the cgroup's processes that the container did not start."""
    members = set() if cgroup is None else set(map(int, (cgroup / "cgroup.procs").read_text().split()))
    found: dict[int, float] = {}
    for pid in members - read_process_tree(container.pid).keys():
        with suppress(OSError):
            found[pid] = read_cpu_seconds(pid)
    return found


def _measure_clocks(container: Container, _request: Observe) -> dict[str, float]:
    """Returns the offsets of the container's wall and monotonic clocks, in seconds.

    Raises KernelRefused if another program has patched the vDSO: a clock is read by running a copy of its
    patch, and unknown code must not be run.
    """
    try:
        find_patch(read_vdso(container.pid))
    except KernelRefused as error:
        reason = str(error).removesuffix(": restart the container")
        raise KernelRefused(f"{reason}, so the offset of its clocks cannot be read") from error
    with closing(ClockProbe(_TIMEOUT_S)) as probe:
        clocks = probe.read_clocks([container.pid]).get(container.pid)
    if clocks is None:
        raise KernelRefused("its process has ended")
    return {"wall": clocks.wall.shift_ns / 1e9, "monotonic": clocks.monotonic.shift_ns / 1e9}


def _measure_file_calls(container: Container, request: Observe) -> dict[str, float]:
    """Traces the container's calls on the requested path for a time window, and returns the counters."""
    lease_ms = request.window_ms + int(_TIMEOUT_S * 1000)
    with closing(Attacher(_TIMEOUT_S)) as attacher:
        attachment = attacher.attach(container, lease_ms, "watchCalls", {"path": request.path})
        time.sleep(request.window_ms / 1000)
        attachment.end()
    return attachment.report.counters


_OBSERVERS: Final[dict[Aspect, Callable[[Container, Observe], dict[str, float]]]] = {
    "activity": _measure_activity,
    "clocks": _measure_clocks,
    "fileCalls": _measure_file_calls,
}
