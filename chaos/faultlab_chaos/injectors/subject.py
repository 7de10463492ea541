"""A throwaway process on which a capability check injects a real fault, with the injector that pods get."""

import subprocess
import sys
import time
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from typing import Final

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.agent.limits import MAX_LEASE_MS, MAX_NAME_LENGTH
from faultlab_chaos.contract.wire import Injection, InjectionState, PodRef
from faultlab_chaos.errors import ContainerNotFound, KernelRefused
from faultlab_chaos.injectors.contract import Injector
from faultlab_chaos.tracing.processes import read_start_ticks

NAME: Final = "trial".ljust(MAX_NAME_LENGTH, "-")
"""A name of maximum length, so that a check cannot pass only because its names are short."""
POD: Final = PodRef(NAME, "trial", NAME)
LEASE_MS: Final = MAX_LEASE_MS
TIMEOUT_S: Final = 15.0
"""The timeout of a check.

It is long because the result is kept for the agent's lifetime, so a briefly busy node must not fail the
check.
"""

_PROGRAM: Final = """
import sys, time
def read_error():
    try:
        with open(sys.executable, "rb") as file:
            file.read(1)
    except OSError as error:
        return error.errno
    return 0
for line in sys.stdin:
    print(read_error() if line.strip() else time.time(), flush=True)
"""


class Subject(ContainerFinder):
    """The test process of a capability check, posing as a `ContainerFinder` that maps every pod to that
    process.
    """

    def __init__(self, process: subprocess.Popen[bytes]) -> None:
        super().__init__(())
        self.process = process
        self.container = Container("trial", process.pid, read_start_ticks(process.pid))

    def find(self, pods: Collection[PodRef]) -> dict[PodRef, Container | ContainerNotFound]:
        """Maps every pod to the test process."""
        return dict.fromkeys(pods, self.container)

    def iter_running(self) -> Iterator[Container]:
        """Yields the test process as the only running container."""
        yield self.container

    def read_clock_offset_s(self) -> float:
        """Asks the process for the time, and returns how far it is ahead. Raises KernelRefused or OSError."""
        return float(self._call(b"\n")) - time.time()

    def read_error(self) -> int:
        """Makes the process read a file, and returns the errno or 0. Raises KernelRefused or OSError."""
        return int(self._call(b"read\n"))

    def _call(self, line: bytes) -> bytes:
        """Sends a line to the test process and returns its reply. Raises KernelRefused if none comes."""
        assert self.process.stdin is not None
        assert self.process.stdout is not None
        self.process.stdin.write(line)
        reply = self.process.stdout.readline()
        if not reply:
            raise KernelRefused("the test process did not survive the fault")
        return reply


@contextmanager
def running_subject() -> Iterator[Subject]:
    """Runs a test process in the calling thread's network namespace, and kills it after the block."""
    command = [sys.executable, "-ISc", _PROGRAM]
    with subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            subject = Subject(process)
            subject.read_clock_offset_s()
            yield subject
        finally:
            process.kill()


@contextmanager
def injected[InjectionT: Injection](injector: Injector[InjectionT], injection: InjectionT) -> Iterator[None]:
    """Injects a fault, renews and verifies it, and heals it after the block.

    Raises ChaosError with the injector's reason if the fault is not applied.
    """
    injector.check(injection)
    try:
        _require_applied(injector.apply(NAME, [injection]))
        _require_applied(
            injector.apply(NAME, [injection])
        )  # A renewal takes another path than the first injection.
        _require_applied(injector.active())
        yield
    finally:
        injector.apply(NAME, [])


@contextmanager
def inject_and_measure[InjectionT: Injection](
    injector: Injector[InjectionT], injection: InjectionT
) -> Iterator[None]:
    """Injects a fault, runs the block, waits until the fault's effect has been measured, and heals it.

    Use it for a fault that shows only in what the process does inside the block. Raises ChaosError.
    """
    injector.check(injection)
    try:
        _require_applied(injector.apply(NAME, [injection]))
        yield
        deadline = time.monotonic() + TIMEOUT_S
        while not all(state.applied for state in injector.active()) and time.monotonic() < deadline:
            time.sleep(0.01)
        _require_applied(injector.active())
    finally:
        injector.apply(NAME, [])


def _require_applied(states: list[InjectionState]) -> None:
    """Raises KernelRefused unless there is at least one state and every state is applied."""
    if not states:
        raise KernelRefused("the fault was accepted but has no effect")
    for state in states:
        if not state.applied:
            raise KernelRefused(state.message)
