"""Observers measure a container without asking the injector of its fault."""

from unittest.mock import Mock

import pytest

from faultlab_chaos.contract.observation import Observe
from faultlab_chaos.contract.wire import ClockInjection, ProcessInjection
from faultlab_chaos.injectors import observers
from faultlab_chaos.injectors.subject import TIMEOUT_S

from tests.unit.chaos.tracing.nodes import LEASE_MS, Node, Program


def test_running_paused_and_ended_containers_are_told_apart(node: Node, program: Program) -> None:
    request = Observe(program.pod, "activity", window_ms=1)
    assert observers.observe(node, request).figures == {"stoppedShare": 0}
    node.apply(ProcessInjection("f", LEASE_MS, held=(program.pod,)))
    assert observers.observe(node, request).figures == {"stoppedShare": 1}
    program.crash()
    assert not observers.observe(node, request).running


def test_only_foreign_processes_count_towards_the_figures_of_a_cgroup(
    node: Node, program: Program, monkeypatch: pytest.MonkeyPatch
) -> None:
    """The cgroups are plain directories, and the clock and the processes' usage are scripted."""
    child = program("os.fork() or os._exit(0)")
    hog, latecomer, memory_hog, ended = range(2**22, 2**22 + 4)  # Above every real pid.
    cpu_seconds = {program.pid: 1.0, child: 1.0, hog: 10.0, memory_hog: 0.0}
    clock = Mock(monotonic=lambda: 100.0)

    def fill_cgroup(controller: str, *foreign: int) -> None:
        cgroup = node.folder / controller
        cgroup.mkdir(exist_ok=True)
        (cgroup / "cgroup.procs").write_text("\n".join(map(str, (program.pid, child, ended, *foreign))))

    def read_cpu_seconds(pid: int) -> float:
        if pid not in cpu_seconds:
            raise ProcessLookupError
        return cpu_seconds[pid]

    def oversleep(_seconds: float) -> None:
        clock.monotonic = lambda: 102.0
        cpu_seconds.update({program.pid: 3.0, child: 3.0, hog: 12.0, latecomer: 1.0})
        fill_cgroup("cpu", hog, latecomer)

    clock.sleep = oversleep
    fill_cgroup("cpu", hog)
    fill_cgroup("memory", hog, latecomer, memory_hog)
    status = {"RssAnon": "300 kB", "RssShmem": "20 kB", "RssFile": "5000 kB"}
    monkeypatch.setattr(observers, "time", clock)
    monkeypatch.setattr(observers, "Cgroups", lambda: Mock(find_own=lambda _, name: node.folder / name))
    monkeypatch.setattr(observers, "read_cpu_seconds", read_cpu_seconds)
    # The latecomer ends just before its memory is read.
    monkeypatch.setattr(observers, "read_status", lambda pid: {} if pid == latecomer else status)
    figures = observers.observe(node, Observe(program.pod, "activity", window_ms=1000)).figures
    assert figures == {"stoppedShare": 0, "foreignCores": 1.5, "foreignBytes": 2 * 320 * 1024}


def test_the_offset_of_each_clock_is_measured(
    node: Node, program: Program, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(observers, "_TIMEOUT_S", TIMEOUT_S)
    node.apply(ClockInjection("f", LEASE_MS, (program.pod,), jump_ms=3_600_000))
    figures = observers.observe(node, Observe(program.pod, "clocks")).figures
    assert figures == pytest.approx({"wall": 3600, "monotonic": 0}, abs=1)
