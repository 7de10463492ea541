"""Effects end whoever dies, overlap, and leave nothing behind."""

import os
import random
import signal
import subprocess
import sys
import time
from contextlib import ExitStack, closing, suppress

import pytest
from msgspec.structs import replace

from faultlab_chaos.contract.wire import (
    ClockInjection,
    DiskInjection,
    ProcessInjection,
    StressInjection,
)
from faultlab_chaos.errors import KernelRefused
from faultlab_chaos.injectors.clock import placement
from faultlab_chaos.injectors.process.injector import ProcessInjector
from faultlab_chaos.injectors.subject import TIMEOUT_S
from faultlab_chaos.linux_calls import pidfd_open, pidfd_send_signal
from faultlab_chaos.tracing import attachments
from faultlab_chaos.tracing.architectures import NATIVE
from faultlab_chaos.tracing.processes import read_process_tree

from tests.support.platforms import require_namespaces
from tests.support.polling import wait_until
from tests.unit.chaos.tracing.nodes import LEASE_MS, Node, Program

AGENT = """
import sys
from faultlab_chaos.agent.containers import Container
from faultlab_chaos.tracing.attachments import Attacher
settings = dict(path="/", calls=["fsync"], delay_s=3600, error=0, share=1, seed=0)
Attacher(15).attach({container}, 60_000, "fileCalls", settings)
print(flush=True)
sys.stdin.read()
"""


def stall(node: Node, program: Program) -> DiskInjection:
    """Leaves the program inside a write that takes an hour."""
    fault = DiskInjection("stall", LEASE_MS, (program.pod,), calls=("write",), delay_ms=3_600_000)
    node.apply(fault)
    program.send("os.write(log, b'once')")
    node.proven(fault)
    return fault


@pytest.mark.slow
@pytest.mark.parametrize("number", [0, signal.SIGKILL, signal.SIGSTOP])
def test_a_delayed_call_completes_after_the_lease_whatever_happens_to_the_worker(
    node: Node, program: Program, number: int
) -> None:
    fault = replace(stall(node, program), lease_ms=300)
    worker = pidfd_open(program.tracer)
    node.apply(fault, replace(fault, id="its answer confirms the renewal"))
    with suppress(ProcessLookupError):  # On a busy machine the lease may be over already.
        pidfd_send_signal(worker, number)
    os.close(worker)
    assert program.receive() == 4
    wait_until(lambda: not program.tracer, "detached")


def test_a_fault_ends_with_its_agent_and_is_a_leftover_to_another(node: Node, program: Program) -> None:
    command = [sys.executable, "-c", AGENT.format(container=program.container)]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as agent:
        assert agent.stdout is not None
        agent.stdout.readline()
        program.send("os.fsync(log)")
        assert "still traced" in ProcessInjector(node).leftovers()[0].description
        agent.kill()
    assert program.receive() is None
    wait_until(lambda: not ProcessInjector(node).leftovers(), "detached")


def test_a_tracer_that_attaches_during_the_search_is_no_leftover(
    node: Node, program: Program, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Observers attach in other threads than the search's."""
    with closing(attachments.Attacher(TIMEOUT_S)) as attacher, ExitStack() as pauses:

        def attach_and_read(process):
            pauses.enter_context(attacher.pause_briefly(program.container))
            return read_process_tree(process)

        monkeypatch.setattr(attachments, "read_process_tree", attach_and_read)
        assert not ProcessInjector(node).leftovers()
        assert program.tracer


@pytest.mark.slow
def test_a_killed_worker_is_replaced_and_never_garbles_a_call(node: Node, program: Program) -> None:
    fault = DiskInjection("f", LEASE_MS, (program.pod,), action="error", calls=("write",), percent=50)
    # See `arm64._skip_call`: a tracer that dies while it fails a call may leave another error.
    errors = ("EIO", "ENOSYS") if NATIVE.name == "arm64" else ("EIO",)
    loop = f"""
written = 0
while not os.path.exists("stop"):
    try:
        written += os.write(log, b"x")
    except OSError as error:
        assert errno.errorcode[error.errno] in {errors}
    time.sleep(0.0001)
"""
    program.send(f"exec({loop!r}) or written")
    for _ in range(4):
        node.apply(fault)
        node.proven(fault)
        worker = program.tracer
        assert worker
        os.kill(worker, signal.SIGKILL)
        wait_until(lambda: node.state(fault).message == "its tracer was killed", "noticed")
    (node.folder / "stop").touch()
    assert program.receive() == (node.folder / "log").stat().st_size


def test_disk_pause_and_clock_faults_overlap_and_heal_one_by_one(
    node: Node, program: Program, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(placement.get_trampoline(), "tail", None)  # The delayed thread has to map pages.
    slow = stall(node, program)
    pause = ProcessInjection("p", LEASE_MS, held=(program.pod,))
    jump = ClockInjection("c", LEASE_MS, (program.pod,), jump_ms=3_600_000)
    for active in ((slow, pause, jump), (slow, jump), (slow, pause, jump), (pause, jump)):
        node.apply(*active)
        for injection in active:
            node.proven(injection)
        assert (node.folder / "log").read_bytes() == b""
    node.apply(jump)
    assert program.receive() == 4
    assert (node.folder / "log").read_bytes() == b"once"
    assert program("time.time()") > time.time() + 3000


def test_a_program_that_a_second_thread_executes_inherits_no_delay_and_can_be_paused(
    node: Node, program: Program
) -> None:
    """The exec ends the main thread inside its delayed call, and gives its id to the second thread."""
    slow = DiskInjection("f", LEASE_MS, (program.pod,), calls=("write",), delay_ms=3_600_000)
    node.apply(slow)
    execute = "lambda: os.read(0, 1) and os.execv('/bin/sh', ['sh', '-c', ': > started; exec cat'])"
    program.send(f"__import__('_thread').start_new_thread({execute}, ()), os.write(log, b'never')")
    node.proven(slow)
    program.send("")
    wait_until((node.folder / "started").exists, "the new program runs")
    assert program("1") == 1
    pause = ProcessInjection("p", LEASE_MS, held=(program.pod,))
    node.apply(slow, pause)
    node.proven(pause)
    node.apply()
    assert program("2") == 2
    assert (node.folder / "log").read_bytes() == b""


def test_a_traced_pid_1_still_dies_of_a_segmentation_fault(node: Node) -> None:
    require_namespaces()
    code = "import ctypes; print(0, flush=True); input(); ctypes.string_at(0)"
    program = node.start(command=["unshare", "-Urpf", "--kill-child", sys.executable, "-ISc", code])
    program.receive()
    node.apply(DiskInjection("f", LEASE_MS, (program.pod,), delay_ms=1))
    program.send("")
    assert program.process.wait(TIMEOUT_S) != 0


@pytest.mark.slow
@pytest.mark.parametrize(
    "rounds", [20, pytest.param(1000, marks=[pytest.mark.soak, pytest.mark.timeout(900)])]
)
def test_random_overlaps_act_exactly_and_leak_nothing(node: Node, program: Program, rounds: int) -> None:
    pods, draw = (program.pod,), random.Random(1)
    failing = DiskInjection("a", LEASE_MS, pods, action="error", calls=("write",))
    no_descriptors = StressInjection("b", LEASE_MS, pods, descriptors=True)
    faults = [
        failing,
        no_descriptors,
        DiskInjection("c", LEASE_MS, pods, delay_ms=1, calls=("write",)),
        DiskInjection("d", LEASE_MS, pods, action="loseUnsynced"),
        StressInjection("e", LEASE_MS, pods, held_percent=5),
    ]
    descriptors, children = len(os.listdir("/proc/self/fd")), set(read_process_tree(os.getpid()))
    for _ in range(rounds):
        active = draw.sample(faults, draw.randint(0, len(faults)))
        node.apply(*active)
        assert program("os.write(log, b'x')") == ("EIO" if failing in active else 1)
        assert program("os.close(os.open('log', 0))") == ("EMFILE" if no_descriptors in active else None)
        assert bool(program.tracer) == bool(active)
    node.apply()
    assert len(os.listdir("/proc/self/fd")) <= descriptors
    assert set(read_process_tree(os.getpid())) <= children


def test_a_worker_that_is_slow_to_start_is_kept_for_the_next_attempt(program, monkeypatch):
    start_worker, workers = attachments._start_worker, []

    def record_start():
        workers.append(start_worker())
        return workers[-1]

    monkeypatch.setattr(attachments, "_start_worker", record_start)
    monkeypatch.setattr(attachments, "_WORKER_PROGRAM", "import signal; signal.pause()")
    with closing(attachments.Attacher(0.01)) as holder:
        for _ in range(2):
            with pytest.raises(KernelRefused):
                holder.attach(program.container, LEASE_MS)
        assert [worker.poll() for worker in workers] == [None]


def test_a_hog_that_cannot_join_its_cgroup_is_removed_and_other_faults_go_on(
    node: Node, program: Program
) -> None:
    node.apply(DiskInjection("f", LEASE_MS, (program.pod,), action="error", calls=("write",)))
    settings = {"cgroups": [str(node.folder / "missing")], "cores": 1}
    with closing(attachments.Attacher(TIMEOUT_S)) as attacher, pytest.raises(KernelRefused, match="cgroup"):
        attacher.attach(program.container, LEASE_MS, "cpuHogs", settings)
    wait_until(lambda: len(read_process_tree(program.tracer)) == 1, "the hog has ended")
    assert program("os.write(log, b'x')") == "EIO"
    assert not attachments.describe_stray_tracer(program.container)


def test_a_worker_that_does_not_answer_the_heal_is_killed(program: Program) -> None:
    with closing(attachments.Attacher(TIMEOUT_S)) as attacher:
        pause = attacher.attach(program.container, LEASE_MS)
    os.kill(program.tracer, signal.SIGSTOP)
    pause._timeout_s = 0.01
    pause.end()
    assert not program.tracer
    assert program("1") == 1


@pytest.mark.parametrize("kind", ["pause", "clock"])
def test_a_fault_on_a_container_that_has_ended_is_not_applied(
    node: Node, program: Program, kind: str
) -> None:
    fault = {
        "pause": ProcessInjection("f", LEASE_MS, held=(program.pod,)),
        "clock": ClockInjection("f", LEASE_MS, (program.pod,), jump_ms=1000),
    }[kind]
    node.apply(fault)
    program.crash()
    assert node.request(fault) == ["gone"]
    assert not any(state.applied for state in node.injectors[type(fault)].active())
