"""A member that is killed and kept down does not run again before the fault ends."""

import itertools
import json
import os
import select
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import msgspec
import pytest

from faultlab_chaos.agent.containers import ContainerFinder
from faultlab_chaos.contract.wire import PodRef, ProcessInjection, Trigger
from faultlab_chaos.injectors.process.injector import ProcessInjector
from faultlab_chaos.injectors.subject import TIMEOUT_S
from faultlab_chaos.tracing.attachments import read_process_state
from faultlab_chaos.tracing.processes import awaits_exec, read_status

from tests.support.polling import wait_until

RUNTIME = """
import os, sys
if child := os.fork():
    print(child, flush=True)
    sys.exit(os.waitpid(child, 0)[1])
sys.stdin.readline()
os.execv("/bin/sh", ["sh", "-c", "echo served; exec sleep 60"])
"""


class Created:
    """A container as runc leaves it between `create` and `start`. Its program answers at once."""

    def __init__(self, directory: Path, namespace: str, pod: str, container: str) -> None:
        directory.mkdir()
        self.ref = PodRef(namespace, pod, f"containerd://{directory.name}")
        command = [sys.executable, "-ISc", RUNTIME]
        self.runtime = subprocess.Popen(command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.pid = int(self.runtime.stdout.readline())
        names = {"sandbox-namespace": namespace, "sandbox-name": pod, "container-name": container}
        labels = [f"io.kubernetes.cri.{key}={name}" for key, name in names.items()]
        (directory / "new").write_text(
            json.dumps({"init_process_pid": self.pid, "config": {"labels": labels}})
        )
        (directory / "new").rename(directory / "state.json")

    @property
    def traced(self) -> bool:
        return read_status(self.pid)["TracerPid"] != "0"

    def start(self) -> Created:
        self.runtime.stdin.write(b"\n")
        wait_until(lambda: not awaits_exec(self.pid), "got through the runtime's start")
        return self

    def start_paused(self) -> Created:
        wait_until(lambda: self.traced, "noticed by the agent")
        self.start()
        wait_until(lambda: read_process_state(self.pid) == "t", "paused")
        return self

    def served(self, within_s: float = 0.0) -> bool:
        return bool(select.select([self.runtime.stdout], [], [], within_s)[0])


class Node:
    def __init__(self, root: Path) -> None:
        self.agent = ProcessInjector(ContainerFinder([root]), TIMEOUT_S)
        self.containers: list[Created] = []
        self._directories = (root / f"container-{number}" for number in itertools.count())

    def create(self, namespace: str = "lab", pod: str = "demo-0", container: str = "server") -> Created:
        self.containers.append(Created(next(self._directories), namespace, pod, container))
        return self.containers[-1]

    def kill(self, lease_ms: int = 60_000) -> ProcessInjection:
        kill = ProcessInjection("f", lease_ms, killed=(self.create().start().ref,), keeps_down=True)
        assert all(state.applied for state in self.agent.apply("lab", [kill]))
        return kill


@pytest.fixture
def node(tmp_path: Path) -> Iterator[Node]:
    made = Node(tmp_path)
    yield made
    made.agent.close()
    for container in made.containers:
        if container.runtime.poll() is None:
            with suppress(ProcessLookupError):
                os.kill(container.pid, signal.SIGKILL)
        container.runtime.communicate()


@pytest.mark.slow
def test_no_successor_answers_before_the_heal_although_the_operator_names_none(node: Node) -> None:
    node.kill()
    first = node.create().start_paused()
    assert not first.served()
    os.kill(first.pid, signal.SIGKILL)
    first.runtime.wait(TIMEOUT_S)
    second = node.create().start_paused()
    assert not second.served()
    node.agent.apply("lab", [])
    assert second.served(TIMEOUT_S)
    assert node.create().start().served(TIMEOUT_S)


def test_the_operator_finds_the_successor_paused_and_its_memory_can_be_edited(node: Node) -> None:
    kill = node.kill()
    successor = node.create().start_paused()
    node.agent.apply("lab", [msgspec.structs.replace(kill, held=(successor.ref,))])
    assert [state.applied for state in node.agent.active()] == [True, True]
    with node.agent._attacher.pause_briefly(
        node.agent._finder.find([successor.ref])[successor.ref]
    ) as attachment:
        attachment.write(successor.pid, {})  # As a ClockFault does.
    assert not successor.served()
    node.agent.apply("lab", [])
    assert successor.served(TIMEOUT_S)


def test_neighbours_and_sidecars_are_not_touched(node: Node) -> None:
    node.kill()
    others = [node.create(namespace="other"), node.create(pod="demo-1"), node.create(container="sidecar")]
    node.create().start_paused()
    assert not any(other.traced for other in others)


def test_a_successor_runs_when_the_lease_is_over(node: Node) -> None:
    kill = node.kill()
    successor = node.create().start_paused()
    node.agent.apply("lab", [msgspec.structs.replace(kill, lease_ms=100)])
    assert successor.served(TIMEOUT_S)


def test_a_kill_at_a_failpoint_keeps_down_only_once_the_failpoint_is_reached(node: Node) -> None:
    victim = node.create().start()
    armed = ProcessInjection(
        "f", 60_000, killed=(victim.ref,), unseen=True, trigger=Trigger("committed"), keeps_down=True
    )
    node.agent.apply("lab", [armed])
    assert not node.agent._watches
    reached = msgspec.structs.replace(armed, unseen=False, trigger=Trigger("committed", 1, ("demo-0",)))
    node.agent.apply("lab", [reached])
    victim.runtime.wait(TIMEOUT_S)
    assert not node.create().start_paused().served()


def test_a_successor_that_was_told_to_stop_is_killed_since_as_pid_1_it_would_ignore_that(node: Node) -> None:
    node.kill()
    successor = node.create().start_paused()
    os.kill(successor.pid, signal.SIGTERM)
    node.agent.apply("lab", [])
    assert successor.runtime.wait(TIMEOUT_S) == signal.SIGKILL
