"""Stress on real processes. The cgroups are plain directories, so no privileges are needed."""

import os
import shutil
import signal
import socket
import subprocess
import sys
import time
from contextlib import nullcontext
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from faultlab_chaos.contract.wire import (
    StressInjection,
)
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.stress.cgroups import Cgroups
from faultlab_chaos.injectors.stress.injector import StressInjector
from faultlab_chaos.injectors.subject import TIMEOUT_S
from faultlab_chaos.tracing.attachments import read_process_state
from faultlab_chaos.tracing.effects.hogs import OomKills
from faultlab_chaos.tracing.effects.process import Throttle
from faultlab_chaos.tracing.processes import read_cpu_seconds

from tests.support.platforms import UNSHARE, require_namespaces
from tests.support.polling import wait_until
from tests.support.sentences import assert_mentions
from tests.unit.chaos.tracing.nodes import LEASE_MS, Node, Program

MIB = 2**20
POD_SLICE = "kubepods-pod0b1c2d3e_0000_4000_8000_123456789abc.slice"


def stress(program: Program, name: str = "f", **fields: Any) -> StressInjection:
    return StressInjection(name, LEASE_MS, (program.pod,), **fields)


def add_cgroup(
    node: Node, program: Program, limit: object = 64 * MIB, *, v1: bool = False, name: str = ""
) -> Path:
    proc, name = node.folder / "proc", name or f"cri-containerd-{program.container.container_id}.scope"
    cgroup = proc / "1/root/sys/fs/cgroup" / ("memory" if v1 else "") / "kubepods" / name
    files = {
        proc / "meminfo": "MemAvailable: 1048576 kB",
        proc / f"{program.pid}/cgroup": f"4:memory:/docker/node/kubepods/{name}" if v1 else f"0::/../{name}",
        cgroup / "cgroup.procs": program.pid,
        cgroup / ("memory.limit_in_bytes" if v1 else "memory.max"): limit,
        cgroup / ("memory.usage_in_bytes" if v1 else "memory.current"): MIB,
    }
    for path, content in files.items():
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"{content}\n")
    node.injectors[StressInjection] = StressInjector(node, TIMEOUT_S, Cgroups(proc))
    return cgroup


def hogs(cgroup: Path) -> list[int]:
    return [int(pid) for pid in (cgroup / "cgroup.procs").read_text().split()[1:]]


@pytest.mark.parametrize("late_s", [0.0, 0.01])
def test_a_throttle_holds_for_its_share_of_the_time_though_it_wakes_late(
    monkeypatch: pytest.MonkeyPatch, late_s: float
) -> None:
    monkeypatch.setattr("faultlab_chaos.tracing.effects.process.read_status", lambda _: {"State": "t"})
    throttle = Throttle(os.getpid(), 0.8)
    throttle.begin()
    try:
        for _ in range(100):
            throttle.wake(throttle.wake_at + late_s)
    finally:
        throttle.end()
    assert throttle.counters["heldSeconds"] / throttle.counters["seconds"] == pytest.approx(0.8, abs=0.01)


@pytest.mark.slow
def test_without_its_own_cgroup_a_container_is_held_for_part_of_the_time(
    node: Node, program: Program
) -> None:
    shared = add_cgroup(node, program, name="f" * 64)
    fault = stress(program, cores=4)
    node.apply(fault)
    began, used = time.monotonic(), read_cpu_seconds(program.pid)
    program.send("any(iter(int, 1))")
    wait_until(lambda: node.state(fault).counters.get("seconds", 0) > 0.7, "measured")
    assert read_cpu_seconds(program.pid) - used < 0.4 * (time.monotonic() - began)
    counters = node.heal(fault).counters
    assert 0 < counters["heldSeconds"] < counters["seconds"]
    assert (hogs(shared), read_process_state(program.pid)) == ([], "R")


@pytest.mark.slow
def test_two_throttles_add_up_and_the_second_outlasts_the_first(node: Node, program: Program) -> None:
    first, second = stress(program, "a", held_percent=5), stress(program, "b", held_percent=90)
    node.apply(first, second)
    wait_until(lambda: node.state(first).counters.get("seconds", 0) > 0.5, "measured")
    counters = node.state(first).counters
    assert counters["heldSeconds"] > 0.3 * counters["seconds"]
    node.apply(second)
    wait_until(lambda: read_process_state(program.pid) != "t", "resumed")
    wait_until(lambda: read_process_state(program.pid) == "t", "held again")


def test_cpu_hogs_join_the_cgroup_and_die_with_the_worker(node: Node, program: Program) -> None:
    cgroup = add_cgroup(node, program)
    fault = stress(program, cores=1.2)
    node.apply(fault)
    assert 0 < node.proven(fault).counters["hogSeconds"] <= sum(map(read_cpu_seconds, hogs(cgroup)))
    assert len(hogs(cgroup)) == 2
    worker = program.tracer
    assert worker
    os.kill(worker, signal.SIGKILL)
    wait_until(lambda: all(read_process_state(hog) in ("", "Z") for hog in hogs(cgroup)), "ended")


@pytest.mark.slow
@pytest.mark.parametrize("v1", [False, True])
@pytest.mark.parametrize("oom_kills", [0, 1])
def test_memory_is_taken_and_only_an_oom_kill_is_attributed_to_it(
    node: Node, program: Program, v1: bool, oom_kills: int
) -> None:
    cgroup = add_cgroup(node, program, v1=v1)
    fault = stress(program, memory_percent=25)
    node.apply(fault)
    node.proven(fault)
    (hog,) = hogs(cgroup)
    assert 16 * MIB < int(Path(f"/proc/{hog}/statm").read_text().split()[1]) * 4096 < 40 * MIB
    (cgroup / ("memory.oom_control" if v1 else "memory.events")).write_text(f"oom_kill {oom_kills}\n")
    program.crash()
    assert node.heal(fault).counters.get("memberKills", 0) == oom_kills
    wait_until(lambda: read_process_state(hog) in ("", "Z"), "ended")


@pytest.mark.slow
@pytest.mark.parametrize("below", ["", "/container"], ids=["runc", "crun"])
@pytest.mark.parametrize("oom_kills", [0, 2])
def test_an_oom_kill_is_attributed_although_systemd_has_removed_the_cgroup(
    node: Node, program: Program, below: str, oom_kills: int
) -> None:
    """Under cgroup v2 the kernel kills hog and member together, and counts them in the pod's cgroup too."""
    scope = f"crio-{program.container.container_id}.scope"
    cgroup = add_cgroup(node, program, name=f"{POD_SLICE}/{scope}{below}")
    pod = next(parent for parent in cgroup.parents if parent.name == POD_SLICE)
    (cgroup / "memory.events").write_text("oom 0\noom_kill 0\n")
    (pod / "memory.events").write_text("oom 3\noom_kill 5\n")  # Of earlier containers.
    fault = stress(program, memory_percent=25)
    node.apply(fault)
    node.proven(fault)
    shutil.rmtree(pod / scope)
    (pod / "memory.events").write_text(f"oom 3\noom_kill {5 + oom_kills}\n")
    program.crash()
    assert node.heal(fault).counters.get("memberKills", 0) == bool(oom_kills)


def test_a_sidecars_oom_kill_is_not_counted_and_a_removed_cgroup_loses_none(tmp_path: Path) -> None:
    own, pod = tmp_path / "container", tmp_path / "pod"
    own.write_text("oom_kill 1\n")
    pod.write_text("oom_kill 4\n")
    kills = OomKills(str(own), str(pod))
    own.write_text("oom_kill 2\n")
    pod.write_text("oom_kill 8\n")
    assert kills.count() == 1
    own.unlink()
    assert kills.count() == 1
    pod.write_text("oom_kill 10\n")
    assert kills.count() == 3
    pod.unlink()
    assert kills.count() == 3


@pytest.mark.parametrize(
    ("cgroup", "refusal"),
    [
        ({"name": "user.slice"}, "memory cgroup"),
        ({"limit": "max"}, "no memory limit"),
        ({"limit": 2**63 - 4096, "v1": True}, "no memory limit"),
        ({"limit": 2048 * MIB}, "does not protect the node"),
        ({"limit": 4 * MIB}, "more than its memory limit"),
    ],
)
def test_memory_is_refused_without_a_limit_that_holds(
    node: Node, program: Program, cgroup: dict[str, Any], refusal: str
) -> None:
    add_cgroup(node, program, **cgroup)
    assert refusal in node.request(stress(program, memory_bytes=8 * MIB))[0]
    assert not program.tracer


def test_the_limits_of_all_stressed_containers_must_fit_the_node(node: Node, program: Program) -> None:
    programs = program, node.start("demo-1")
    for target in programs:
        add_cgroup(node, target, 600 * MIB)
    first, second = (stress(program, program.pod.name, memory_bytes=MIB) for program in programs)
    (refusal,) = node.request(first, second)
    assert_mentions(refusal, "425 MiB available", "other containers")
    node.apply(second)


def test_new_descriptors_are_refused_and_open_ones_work(node: Node, program: Program) -> None:
    program("exec('import _socket')")
    fault = stress(program, descriptors=True)
    node.apply(fault)
    assert not node.state(fault).applied
    for call in ("os.open('log', 0)", "os.pipe()", "_socket.socket()", "os.dup(log)"):
        assert program(call) == "EMFILE", call
    assert program("os.write(log, b'x'), os.get_blocking(log)") == (1, True)
    assert node.heal(fault).counters == {"affected": 4}
    assert len(program("os.pipe()")) == 2


@pytest.mark.parametrize(
    ("family", "host"), [("AF_INET", "127.0.0.1"), ("AF_INET6", "::ffff:127.0.0.1")], ids=["tcp", "tcp6"]
)
def test_a_shortage_of_descriptors_is_probed_only_at_the_containers_own_server(
    node: Node, program: Program, monkeypatch: pytest.MonkeyPatch, family: str, host: str
) -> None:
    """The pod's network is a mock, so that a wrong probe cannot reach another server on this machine."""
    client = Mock(connect=Mock(side_effect=TimeoutError))
    network = Mock(inode=0, run=lambda _: nullcontext(client))
    monkeypatch.setattr(node, "open", lambda _: nullcontext(network))
    program("exec('import _socket; outgoing = _socket.socket()')")
    if error := program(f"(server := _socket.socket(_socket.{family})).bind(({host!r}, 0))"):
        pytest.skip(f"cannot bind to {host}: {error}")
    fault = stress(program, descriptors=True)
    with socket.create_server(("127.0.0.1", 0)) as sidecar:
        assert program(f"outgoing.connect({sidecar.getsockname()})") is None
        node.apply(fault)
        client.connect.assert_not_called()

        assert program("server.listen()") is None
        node.apply(fault)
        client.connect.assert_called_once_with(("127.0.0.1", program("server.getsockname()[1]")))

        client.reset_mock()
        network.inode = Path("/proc/self/ns/net").stat().st_ino  # As in a pod with hostNetwork.
        node.apply(fault)
        client.connect.assert_not_called()


@pytest.mark.usefixtures("node")
def test_the_capability_check_passes() -> None:
    StressInjector.capability_checks["stress"].attempt()


SPAWN_HOG = """
import os
from faultlab_chaos.tracing.effects import hogs

def report(*_):
    print(os.path.samefile("/proc/thread-self/ns/cgroup", "/proc/1/ns/cgroup"))

hogs._write = lambda path, _: path.endswith("cgroup.procs") and report()
effect = hogs.CpuHogs(os.getpid(), ["cgroup"], 0.1)
report()
effect.begin()
effect.end()
"""
"""Prints whether it is in the cgroup namespace of PID 1: at first, and when it writes to `cgroup.procs`."""


@pytest.mark.slow
def test_a_hog_is_moved_from_the_nodes_cgroup_namespace_if_the_agent_has_a_private_one() -> None:
    require_namespaces()
    node = [*UNSHARE, "--cgroup"]
    # Without a path, BusyBox's shell would run its own unshare, which lacks --cgroup.
    unshare = shutil.which("unshare") or "unshare"
    agent = ["sh", "-c", '"$0" --cgroup "$@"; exit', unshare, sys.executable, "-c", SPAWN_HOG]
    assert subprocess.check_output([*node, *agent], text=True, timeout=60).split() == ["False", "True"]


@pytest.mark.parametrize(
    ("options", "is_private", "is_refused"),
    [("rw,nsdelegate", True, True), ("rw,nsdelegate", False, False), ("rw", True, False)],
)
def test_a_node_says_so_if_its_cgroup_namespace_is_needed_and_cannot_be_entered(
    tmp_path: Path, options: str, is_private: bool, is_refused: bool
) -> None:
    """The namespaces are plain files, which the kernel lets nobody enter."""
    for name in ("1/root/sys/fs/cgroup/cgroup.procs", "1/ns/cgroup", "thread-self/ns/cgroup", "self/mounts"):
        (tmp_path / name).parent.mkdir(parents=True)
        (tmp_path / name).touch()
    (tmp_path / "self/mounts").write_text(f"cgroup /sys/fs/cgroup cgroup2 {options} 0 0\n")
    if not is_private:
        (tmp_path / "thread-self/ns/cgroup").unlink()
        (tmp_path / "thread-self/ns/cgroup").symlink_to(tmp_path / "1/ns/cgroup")
    with pytest.raises(KernelRefused, match="cgroup namespace") if is_refused else nullcontext():
        Cgroups(tmp_path).require_reachable()
