"""Killed containers, and processes that are paused (at once or at their mark) and resume whoever dies."""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Collection, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from functools import partial
from pathlib import Path

import msgspec
import pytest

from faultlab_chaos.agent.containers import Container
from faultlab_chaos.contract.wire import InjectionState, PodRef, ProcessInjection
from faultlab_chaos.errors import ContainerNotFound, KernelRefused
from faultlab_chaos.injectors.process.injector import ProcessInjector
from faultlab_chaos.injectors.subject import TIMEOUT_S
from faultlab_chaos.tracing.attachments import Attacher, read_process_state
from faultlab_chaos.tracing.processes import list_threads, read_start_ticks, read_status

from tests.support.concurrently import concurrently
from tests.support.deadlines import assert_in_time, retry_if_late
from tests.support.polling import wait_until

POD = PodRef("lab", "demo-0", "embedded://demo-0")
LEASE_MS = 1000
HOUR_MS = 3_600_000
TREE = """
import subprocess, threading, time
for _ in range(4):
    threading.Thread(target=time.sleep, args=(60,), daemon=True).start()
subprocess.run(["sleep", "60"])
"""
MARKS = """
import signal, threading, time
threading.Thread(target=time.sleep, args=(60,), daemon=True).start()
while True:
    print("checked", flush=True)
    signal.pthread_kill(threading.get_ident(), signal.SIGWINCH)
    print("written", flush=True)
    time.sleep(0.02)
"""


class Pods:
    """A container finder whose containers are processes of the test."""

    def __init__(self) -> None:
        self.process: subprocess.Popen[bytes] | None = None
        self.container = POD.container_id

    def start(self, program: str, output: Path | None = None) -> int:
        out = subprocess.DEVNULL if output is None else output.open("wb")
        self.process = subprocess.Popen([sys.executable, "-ISc", program], stdout=out)
        return self.process.pid

    def find(self, pods: Collection[PodRef]) -> dict[PodRef, Container | ContainerNotFound]:
        assert self.process is not None
        here = Container("demo-0", self.process.pid, read_start_ticks(self.process.pid))
        return {
            pod: here if pod.container_id == self.container else ContainerNotFound("gone") for pod in pods
        }


@contextmanager
def own_pods() -> Iterator[Pods]:
    made = Pods()
    try:
        yield made
    finally:
        if made.process is not None:
            for process in list_threads(made.process.pid):
                with_suppress_kill(process)
            made.process.wait()


@pytest.fixture
def pods() -> Iterator[Pods]:
    with own_pods() as made:
        yield made


def with_suppress_kill(process: int) -> None:
    try:
        os.kill(process, signal.SIGKILL)
    except ProcessLookupError:
        return


@contextmanager
def injector(pods: Pods) -> Iterator[ProcessInjector]:
    made = ProcessInjector(pods, TIMEOUT_S)  # type: ignore[arg-type]
    try:
        yield made
    finally:
        made.close()


def one(states: list[InjectionState]) -> InjectionState:
    (state,) = states
    return state


@pytest.mark.slow
def test_a_container_is_paused_with_all_its_threads_and_children_until_its_lease_is_over(
    pods: Pods,
) -> None:
    process = pods.start(TREE)
    wait_until(lambda: len(list_threads(process)) == 6, "started its threads and its child")
    pause = ProcessInjection("f", HOUR_MS, held=(POD,))
    with injector(pods) as agent:
        agent.tidy()
        assert one(agent.apply("lab", [pause])).applied
        assert {read_process_state(thread) for thread in list_threads(process)} == {"t"}
        assert one(agent.active()).applied
        asked = time.monotonic()
        agent.apply("lab", [msgspec.structs.replace(pause, lease_ms=LEASE_MS)])
        renewed = time.monotonic()
        wait_until(lambda: read_process_state(process) != "t", "ended with its new lease", within_s=5)
        assert time.monotonic() - asked >= LEASE_MS / 1000, "it ended before its lease"
        # The agent counts the lease from a little later than its tracer.
        time.sleep(max(0.0, renewed + LEASE_MS / 1000 - time.monotonic()))
        assert agent.active() == []


def test_what_is_not_wanted_any_more_and_what_a_killed_agent_held_runs_again(pods: Pods) -> None:
    process = pods.start(TREE)
    with injector(pods) as agent:
        agent.apply("lab", [ProcessInjection("f", 60_000, held=(POD,))])
        assert read_process_state(process) == "t"
        agent.apply("lab", [])
        assert read_process_state(process) != "t"
    agents = f"""
import sys, time
from faultlab_chaos.agent.containers import Container
from faultlab_chaos.tracing.attachments import Attacher
Attacher({TIMEOUT_S}).attach(Container("demo-0", {process}, {read_start_ticks(process)}), 60_000)
print("held", flush=True)
time.sleep(60)
"""
    with subprocess.Popen([sys.executable, "-c", agents], stdout=subprocess.PIPE) as killed:
        assert killed.stdout is not None
        assert killed.stdout.readline() == b"held\n"
        assert read_process_state(process) == "t"
        killed.kill()
    wait_until(lambda: read_process_state(process) != "t", "let go by the kernel")


def test_a_process_is_paused_while_it_waits_for_the_child_of_a_vfork(pods: Pods, tmp_path: Path) -> None:
    fifo = tmp_path / "fifo"
    os.mkfifo(fifo)
    process = pods.start(f"""
import os
opening = (os.POSIX_SPAWN_OPEN, 3, {str(fifo)!r}, os.O_RDONLY, 0)
os.posix_spawnp("sleep", ["sleep", "60"], os.environ, file_actions=[opening])
os.wait()
""")
    wait_until(lambda: len(list_threads(process)) == 2, "began to start its child")
    (child,) = list_threads(process) - {process}
    wait_until(lambda: read_process_state(child) == "S", "the child waits for the FIFO")
    switches = read_status(child)["voluntary_ctxt_switches"]
    with injector(pods) as agent, ThreadPoolExecutor() as pool:
        pausing = pool.submit(agent.apply, "lab", [ProcessInjection("f", 60_000, held=(POD,))])
        wait_until(lambda: read_status(child)["voluntary_ctxt_switches"] != switches, "the child was stopped")
        with fifo.open("r+b", buffering=0):
            assert one(pausing.result()).applied
        assert {read_process_state(thread) for thread in list_threads(process)} == {"t"}


def test_a_process_is_held_exactly_at_its_mark(pods: Pods, tmp_path: Path) -> None:
    output = tmp_path / "out"
    process = pods.start(MARKS, output)
    pause = ProcessInjection("f", 60_000, held=(POD,), mark=True)
    wait_until(lambda: len(output.read_bytes()) > 100, "at work")
    before = time.time_ns()
    with injector(pods) as agent:
        agent.apply("lab", [pause])
        wait_until(lambda: (agent.apply("lab", [pause]), one(agent.active()))[1].applied, "held at the mark")
        wait_until(
            lambda: {read_process_state(thread) for thread in list_threads(process)} == {"t"},
            "held as a whole",
        )
        assert output.read_text().split()[-1] == "checked"
        held = time.time_ns()
        assert before < one(agent.active()).marked_unix_ns < held
        agent.apply("lab", [])
    wait_until(lambda: output.read_text().split()[-1] == "written", "went on where it was")


def test_a_container_is_killed_and_its_successor_is_not(pods: Pods) -> None:
    first = pods.start(TREE)
    kill = ProcessInjection("f", 3000, killed=(POD,))
    with injector(pods) as agent:
        assert one(agent.apply("lab", [kill])).applied
        assert read_process_state(first) in ("", "Z")
        second = pods.start(TREE)
        pods.container = "embedded://the-next"
        assert one(agent.apply("lab", [kill])).applied
        assert read_process_state(second) not in ("", "Z")


@pytest.mark.slow
def test_whoever_started_a_killed_container_learns_of_its_end_when_it_may_start_the_next() -> None:
    def check(number: int) -> None:
        retry_if_late(partial(_end_stays_unseen_while_it_is_renewed, number))

    concurrently(check, [signal.SIGKILL, signal.SIGTERM])


def _end_stays_unseen_while_it_is_renewed(number: int, scale: int) -> None:
    lease_ms = LEASE_MS * scale
    kill = ProcessInjection("f", HOUR_MS, killed=(POD,), signal=number, unseen=True)
    with own_pods() as pods, injector(pods) as agent:
        killed = pods.start(TREE)
        wait_until(lambda: len(list_threads(killed)) == 6, "started its threads and its child")
        agent.tidy()
        asked = time.monotonic()
        assert one(agent.apply("lab", [msgspec.structs.replace(kill, lease_ms=lease_ms)])).applied
        assert pods.process is not None
        pods.container = "embedded://ended"
        assert one(agent.apply("lab", [kill])).applied
        assert_in_time(time.monotonic() - asked < lease_ms / 1000, "the renewal")
        time.sleep(1.5 * lease_ms / 1000)  # The first lease is over.
        assert (read_process_state(killed), pods.process.poll()) == ("Z", None)
        agent.apply("lab", [msgspec.structs.replace(kill, unseen=False)])
        assert pods.process.wait(timeout=TIMEOUT_S) == -number


@pytest.mark.slow
def test_an_end_that_nobody_renews_is_learnt_of_with_its_lease(pods: Pods) -> None:
    pods.start(TREE)
    with injector(pods) as agent:
        asked = time.monotonic()
        agent.apply("lab", [ProcessInjection("f", 3000, killed=(POD,), unseen=True)])
        assert pods.process is not None
        assert pods.process.wait(timeout=TIMEOUT_S) == -signal.SIGKILL
        assert time.monotonic() - asked >= 3, "the end was seen before the lease was over"


def test_the_agent_does_not_hold_itself(pods: Pods) -> None:
    pods.process = subprocess.Popen(["true"])
    pods.process.wait()
    me = Container("me", os.getpid(), read_start_ticks(os.getpid()))
    pods.find = lambda found: dict.fromkeys(found, me)  # type: ignore[assignment]
    with injector(pods) as agent:
        state = one(agent.apply("lab", [ProcessInjection("f", 3000, held=(POD,))]))
    assert not state.applied
    assert "the agent itself" in state.message
    pods.process = None


def test_a_process_that_reuses_the_pid_of_a_container_is_not_paused(pods: Pods) -> None:
    process = pods.start(MARKS)
    ended = Container("demo-0", process, read_start_ticks(process) - 1)
    with closing(Attacher(TIMEOUT_S)) as attacher, pytest.raises(KernelRefused, match="container has ended"):
        attacher.attach(ended, HOUR_MS).end()
    assert read_status(process)["TracerPid"] == "0"


def test_a_process_with_another_tracer_is_refused(pods: Pods) -> None:
    process = pods.start(MARKS)
    with closing(Attacher(TIMEOUT_S)) as other, injector(pods) as agent:
        pause = other.attach(Container("other", process, read_start_ticks(process)), HOUR_MS)
        state = one(agent.apply("lab", [ProcessInjection("f", HOUR_MS, held=(POD,))]))
        pause.end()
    assert not state.applied
    assert "another tracer" in state.message
