"""Real processes that stand in for containers, and an agent's injectors around them."""

import ast
import subprocess
import sys
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Any

from faultlab.runtime import failpoints
from faultlab_chaos.agent.containers import Container, ContainerFinder
from faultlab_chaos.contract.wire import Injection, InjectionState, PodRef
from faultlab_chaos.errors import ContainerNotFound
from faultlab_chaos.injectors import INJECTORS
from faultlab_chaos.injectors.subject import TIMEOUT_S
from faultlab_chaos.tracing.attachments import read_process_state
from faultlab_chaos.tracing.processes import read_start_ticks, read_status

from tests.support.polling import wait_until

LEASE_MS = 60_000
LOAD_IO_CALLS = f"exec(open({str(Path(__file__).with_name('io_calls.py'))!r}).read())"
_INTERPRETER = """
import errno, os, sys, time
def timed(call, *arguments):
    began = time.monotonic()
    call(*arguments)
    return time.monotonic() - began
log = os.open("log", os.O_RDWR | os.O_CREAT)
for line in sys.stdin:
    try:
        result = eval(line)
    except OSError as error:
        result = errno.errorcode[error.errno]
    print(repr(result), flush=True)
"""


class Program:
    """Evaluates Python expressions: returns the value or the name of the errno. `log` is an open file."""

    def __init__(self, name: str, folder: Path, command: list[str]) -> None:
        self.process = subprocess.Popen(
            command, cwd=folder, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE
        )
        self.pid = self.process.pid
        self.container = Container(f"{self.pid:064x}", self.pid, read_start_ticks(self.pid))
        self.pod = PodRef("lab", name, self.container.container_id)

    def __call__(self, expression: str) -> Any:
        self.send(expression)
        return self.receive()

    def send(self, expression: str) -> None:
        assert self.process.stdin is not None
        self.process.stdin.write(expression.encode() + b"\n")

    def receive(self) -> Any:
        assert self.process.stdout is not None
        return ast.literal_eval(self.process.stdout.readline().decode())

    def import_failpoints(self) -> None:
        packages = str(Path(failpoints.__file__).parents[2])  # The program runs without `site`.
        self(f"__import__('sys').path.append({packages!r})")
        self(f"exec(open({failpoints.__file__!r}).read())")

    def crash(self) -> None:
        self.process.kill()
        self.process.wait(TIMEOUT_S)

    @property
    def tracer(self) -> int:
        return int(read_status(self.pid)["TracerPid"])


class Node(ContainerFinder):
    def __init__(self, folder: Path) -> None:
        super().__init__(())
        self.folder = folder
        self.programs: list[Program] = []
        self.injectors: dict[type[Injection], Any] = {}

    def start(self, name: str = "demo-0", command: list[str] | None = None) -> Program:
        program = Program(name, self.folder, command or [sys.executable, "-ISc", _INTERPRETER])
        self.programs.append(program)
        if command is None:
            program("0")
        return program

    def iter_running(self) -> Iterator[Container]:
        return (
            program.container for program in self.programs if read_process_state(program.pid) not in ("", "Z")
        )

    def find(self, pods: Collection[PodRef]) -> dict[PodRef, Container | ContainerNotFound]:
        running = {container.container_id: container for container in self.iter_running()}
        return {pod: running.get(pod.container_id) or ContainerNotFound("gone") for pod in pods}

    def request(self, *injections: Injection) -> list[str]:
        """Makes these the only injections, and returns the refusals."""
        for injection in injections:
            if type(injection) not in self.injectors:
                self.injectors[type(injection)] = INJECTORS[type(injection)](self, TIMEOUT_S)  # type: ignore[call-arg]
            self.injectors[type(injection)].check(injection)
        refusals: list[str] = []
        for kind, injector in self.injectors.items():
            of_kind = [injection for injection in injections if type(injection) is kind]
            refusals += [state.message for state in injector.apply("lab", of_kind) if not state.applied]
        return refusals

    def apply(self, *injections: Injection) -> None:
        refusals = self.request(*injections)
        assert not refusals, refusals

    def state(self, injection: Injection) -> InjectionState:
        return next(state for state in self.injectors[type(injection)].active() if state.id == injection.id)

    def proven(self, injection: Injection) -> InjectionState:
        wait_until(lambda: self.state(injection).applied, "proven")
        return self.state(injection)

    def heal(self, injection: Injection) -> InjectionState:
        """Ends all injections, and returns the final state of this one."""
        self.apply()
        return next(state for state in self.injectors[type(injection)].ended() if state.id == injection.id)

    def stop_agent(self) -> None:
        while self.injectors:
            self.injectors.popitem()[1].close()

    def close(self) -> None:
        self.stop_agent()
        for program in self.programs:
            program.process.kill()
            program.process.communicate()
