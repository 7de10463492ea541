"""A throwaway process on which a trial injects a real fault, through the same injector as for a pod."""

import subprocess
import sys
import time
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from typing import Final, TypeVar

from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.agent.limits import MAX_LEASE_MS, MAX_NAME_LENGTH
from faultlab_chaos.contract.wire import Injection, InjectionState, PodRef
from faultlab_chaos.errors import ContainerNotFound, KernelRefused
from faultlab_chaos.injectors.contract import Injector
from faultlab_chaos.tracing.worker import started_ticks

NAME: Final = "trial".ljust(MAX_NAME_LENGTH, "-")
"""A name of maximum length, so that a check cannot pass only because its names are short."""
POD: Final = PodRef(NAME, "trial", NAME)
LEASE_MS: Final = MAX_LEASE_MS
PATIENCE_S: Final = 15.0
"""A trial's result is kept for the agent's lifetime, so a busy moment must not fail it."""

_PROGRAM: Final = "import sys, time\nfor _ in sys.stdin: print(time.time(), flush=True)"
_Wish = TypeVar("_Wish", bound=Injection)


class Subject(ContainerFinder):
    """Finds every pod in the one process."""

    def __init__(self, process: "subprocess.Popen[bytes]") -> None:
        super().__init__(())
        self.process = process
        self.container = Container("trial", process.pid, started_ticks(process.pid))

    def find(self, pods: Collection[PodRef]) -> dict[PodRef, Container | ContainerNotFound]:
        return dict.fromkeys(pods, self.container)

    def running(self) -> Iterator[Container]:
        yield self.container

    def clock_offset_s(self) -> float:
        """Asks the process for the time, and returns how far it is ahead. Raises KernelRefused or OSError."""
        assert self.process.stdin is not None
        assert self.process.stdout is not None
        self.process.stdin.write(b"\n")
        answer = self.process.stdout.readline()
        if not answer:
            raise KernelRefused("the test process did not survive the fault")
        return float(answer) - time.time()


@contextmanager
def running_subject() -> Iterator[Subject]:
    """Started in the calling thread's network namespace, and killed afterwards."""
    command = [sys.executable, "-ISc", _PROGRAM]
    with subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as process:
        try:
            subject = Subject(process)
            subject.clock_offset_s()
            yield subject
        finally:
            process.kill()


@contextmanager
def injected(injector: Injector[_Wish], wish: _Wish) -> Iterator[None]:
    """Injects and verifies a fault, and heals it afterwards. Raises ChaosError with the injector's reason."""
    injector.check(wish)
    try:
        _require(injector.apply(NAME, [wish]))
        _require(injector.apply(NAME, [wish]))  # A renewal takes another path than the first injection.
        _require(injector.standing())
        yield
    finally:
        injector.apply(NAME, [])


def _require(states: list[InjectionState]) -> None:
    if not states:
        raise KernelRefused("the fault was accepted but has no effect")
    for state in states:
        if not state.applied:
            raise KernelRefused(state.message)
