"""Which process of a container counts as a worker, and that only this one is killed."""

import os
import signal
import subprocess
import sys
from collections.abc import Collection, Iterator
from contextlib import closing, contextmanager
from pathlib import Path

import msgspec
import pytest

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.contract.wire import ChildProcess, PodRef, ProcessInjection
from faultlab_chaos.errors import ContainerNotFound
from faultlab_chaos.injectors.process.children import find_worker
from faultlab_chaos.injectors.process.injector import ProcessInjector
from faultlab_chaos.injectors.subject import TIMEOUT_S
from faultlab_chaos.tracing.attachments import read_process_state
from faultlab_chaos.tracing.processes import read_start_ticks

POD = PodRef("lab", "api-0", "embedded://api-0")
# Each program prints the pid of the process that should be chosen, or 0.
POOL = """
import multiprocessing, os, socket, sys, time
from concurrent.futures import ProcessPoolExecutor
if __name__ == "__main__":
    listener = socket.socket()
    pool = ProcessPoolExecutor(1, multiprocessing.get_context(sys.argv[1]))
    print(pool.submit(os.getpid).result(), flush=True)
    time.sleep(60)
"""
PREFORK = """
import os, time
for is_busy in (False, True, False):
    if not os.fork():
        while is_busy and time.process_time() < 0.05:
            pass
        if is_busy:
            print(os.getpid(), flush=True)
        break
time.sleep(60)
"""
SINGLE = "import time; print(0, flush=True); time.sleep(60)"
LAUNCHER = f"import subprocess, sys; subprocess.run([sys.executable, '-ISc', {SINGLE!r}])"
ONLY_HELPER = (
    "import socket; from multiprocessing import resource_tracker; listener = socket.socket(); "
    f"resource_tracker.ensure_running(); {SINGLE}"
)


class Program(ContainerFinder):
    """A container finder whose only container is a process of the test."""

    def __init__(self, pid: int, expected: int) -> None:
        super().__init__(())
        self.container = Container("api-0", pid, read_start_ticks(pid))
        self.expected = expected

    def find(self, pods: Collection[PodRef]) -> dict[PodRef, Container | ContainerNotFound]:
        return dict.fromkeys(pods, self.container)


@contextmanager
def running(folder: Path, source: str, argument: str = "") -> Iterator[Program]:
    """Runs the program below a shell that also has a subshell, as an entrypoint script may."""
    (folder / "main.py").write_text(source)
    command = ["sh", "-c", f'(sleep 60; true) & "$0" -IS main.py {argument}; true', sys.executable]
    with subprocess.Popen(command, cwd=folder, stdout=subprocess.PIPE, start_new_session=True) as shell:
        try:
            assert shell.stdout is not None
            yield Program(shell.pid, int(shell.stdout.readline()))
        finally:
            os.killpg(shell.pid, signal.SIGKILL)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("source", "argument"),
    [(POOL, "fork"), (POOL, "spawn"), (POOL, "forkserver"), (PREFORK, "")],
    ids=["fork", "spawn", "forkserver", "prefork"],
)
def test_the_busiest_worker_is_chosen(tmp_path: Path, source: str, argument: str) -> None:
    with running(tmp_path, source, argument) as program:
        assert find_worker(program, POD).pid == program.expected


@pytest.mark.parametrize("source", [SINGLE, LAUNCHER, ONLY_HELPER], ids=["single", "launcher", "helper"])
def test_a_main_program_or_a_helper_is_no_worker(tmp_path: Path, source: str) -> None:
    with running(tmp_path, source) as program:
        assert find_worker(program, POD) == ChildProcess()


def test_the_child_is_killed_once_and_its_container_runs_on(tmp_path: Path) -> None:
    with running(tmp_path, PREFORK) as program, closing(ProcessInjector(program, TIMEOUT_S)) as injector:
        injection = ProcessInjection("f", 60_000, children=((POD, find_worker(program, POD)),))
        states = [*injector.apply("me", [injection]), *injector.apply("me", [injection]), *injector.active()]
        assert [state.applied for state in states] == [True] * 3
        assert read_process_state(program.expected) == "Z"
        assert read_process_state(program.container.pid) == "S"


def test_no_other_process_is_killed_in_place_of_the_chosen_one(tmp_path: Path) -> None:
    with running(tmp_path, PREFORK) as program, running(tmp_path, SINGLE) as stranger:
        worker = find_worker(program, POD)
        reused_pid = msgspec.structs.replace(worker, start_ticks=1)
        for child in (reused_pid, *(ChildProcess(*each.container[1:]) for each in (program, stranger))):
            with closing(ProcessInjector(program, TIMEOUT_S)) as injector:
                injection = ProcessInjection("f", 60_000, children=((POD, child),))
                (state,) = injector.apply("me", [injection])
                assert not state.applied
                assert "ended before it could be killed" in state.message
                (state,) = injector.apply("me", [msgspec.structs.replace(injection, children_killed=True)])
                assert state.applied, "a restarted agent takes over a confirmed kill"
                assert read_process_state(child.pid) in ("S", "R")
