"""Which container of a pod answers on a port. Run by test_in_namespaces.py inside namespaces of its own."""

import asyncio
import json
import signal
import subprocess
import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import contextmanager

import aiohttp
import pytest
import pytest_asyncio

from faultlab_chaos.contract import traffic
from faultlab_chaos.contract.wire import PodRef

from tests.unit.chaos.network_lab import NetworkLab
from tests.unit.chaos.pod_lab import Node, Pod

PORT = 8080
SERVER = """
import socket, sys
listener = socket.create_server(("", int(sys.argv[1])))
print(flush=True)
while True:
    with listener.accept()[0] as client:
        exec(sys.argv[2])
"""
REPLY = "client.recv(99); client.send(b'{}')"
HEALTHY = REPLY.format("HTTP/1.1 200 OK")
SILENT = "client.recv(99); client.recv(99)"


@pytest.fixture(scope="module")
def machine(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Node]:
    node = Node(tmp_path_factory.mktemp("node"))
    try:
        node.add_pods(1)
        yield node
    finally:
        node.end()


@pytest_asyncio.fixture
async def lab(machine: Node) -> AsyncIterator[NetworkLab]:
    async with aiohttp.ClientSession() as machine.http:
        await machine.start_agent()
        yield NetworkLab(machine)
        await asyncio.to_thread(machine.tidy)


@contextmanager
def container(
    pod: Pod, name: str, port: int, handler: str
) -> Iterator[tuple[PodRef, subprocess.Popen[bytes]]]:
    """A further container of the pod, in which a server runs `handler` for each client."""
    enter = ["nsenter", f"--net=/proc/{pod.process.pid}/ns/net"]
    with subprocess.Popen([*enter, sys.executable, "-ISc", SERVER, str(port), handler], stdout=-1) as process:
        try:
            assert process.stdout is not None
            process.stdout.readline()
            (pod.roots / name).mkdir(exist_ok=True)
            (pod.roots / name / "state.json").write_text(json.dumps({"init_process_pid": process.pid}))
            yield PodRef("faultlab", pod.ref.name, f"containerd://{name}"), process
        finally:
            process.kill()


async def answering(
    lab: NetworkLab, *among: PodRef, successor_may_run: bool = False, silent: bool = False
) -> dict[int, PodRef]:
    """Only a `silent` server uses up the wait, so any other gets as long as a busy machine may need."""
    wait_ms = 1000 if silent else traffic.MAX_WAIT_MS
    request = traffic.Ask(among, lab.node.pods[0].address, (PORT,), wait_ms, successor_may_run)
    return (await lab.post("node", "/v1/traffic/ask", request, traffic.Answered)).ports


async def test_a_server_answers_in_any_protocol_and_a_proxy_without_backend_does_not(lab: NetworkLab) -> None:
    answers = {
        HEALTHY: True,
        REPLY.format("-ERR unknown command"): True,
        "client.send(b'220 hello')": True,
        "client.recv(99)": True,
        "client.recv(1)": True,
        REPLY.format("HTTP/1.1 502 Bad Gateway"): False,
        "pass": False,
        SILENT: False,
    }
    for handler, expected in answers.items():
        with container(lab.node.pods[0], "app", PORT, handler) as (app, _):
            found = await answering(lab, app, silent=handler == SILENT)
            assert found == ({PORT: app} if expected else {}), handler


async def test_only_a_running_server_of_the_given_containers_answers(lab: NetworkLab) -> None:
    (pod,) = lab.node.pods
    with (
        container(pod, "app", PORT, HEALTHY) as (app, process),
        container(pod, "logs", 90, HEALTHY) as (logs, _),
    ):
        assert await answering(lab, logs, pod.ref) == {}, "the port is the successor's"
        assert await answering(lab, logs, app) == {PORT: app}
        assert await answering(lab, logs, app, successor_may_run=True) == {PORT: app}
        assert await answering(lab, app, successor_may_run=True) == {}, "app may be a proxy for a successor"
        process.send_signal(signal.SIGSTOP)
        assert await answering(lab, app, silent=True) == {}, "though the kernel accepts the connection"
