"""Programs started in running containers, and pods' ports reached from outside, in a real world."""

import asyncio
import ssl
from collections.abc import AsyncIterator, Callable
from pathlib import Path
from typing import Any

import pytest
import yaml

from faultlab_kube.remote.channels import Channel
from faultlab_kube.remote.client import ApiServer, PodName, RemoteError, attach, execute, listen

from tests.support.captured_output import CapturedOutput
from tests.support.polling import wait_until

pytestmark = pytest.mark.e2e
Until = Callable[..., Any]
DEADLINE_S = 20.0
POD = PodName("default", "host")
LISTENER = """
import socket
listener = socket.create_server(("127.0.0.1", 7777))
while True:
    connection, _ = listener.accept()
    connection.sendall(connection.recv(100).upper())
    connection.close()
"""


@pytest.fixture(scope="module")
def server(api: Any) -> ApiServer:
    config = yaml.safe_load(Path(api.info.kubeconfig).read_text())
    token = config["users"][0]["user"]["token"]
    api.run(
        "host",
        ["python", "-c", LISTENER],
        container={"workingDir": "/tmp", "env": [{"name": "A", "value": "b"}]},
    )
    return ApiServer(api.info.api_url, lambda: {"Authorization": f"Bearer {token}"}, _trust(config))


def _trust(config: Any) -> ssl.SSLContext:
    import base64

    authority = config["clusters"][0]["cluster"]["certificate-authority-data"]
    return ssl.create_default_context(cadata=base64.b64decode(authority).decode())


@pytest.fixture(autouse=True)
def _running(api: Any, server: ApiServer) -> None:
    del server
    wait_until(lambda: api.phase("host") == "Running")


async def shell(server: ApiServer, script: str, **more: Any) -> tuple[int, str, str]:
    """Exit code, output and errors."""
    captured = CapturedOutput()
    code = await asyncio.wait_for(execute(server, POD, ["sh", "-c", script], captured, **more), DEADLINE_S)
    return code, captured.all[Channel.STDOUT].decode(), captured.all[Channel.STDERR].decode()


async def typed(*pieces: bytes) -> AsyncIterator[bytes]:
    for piece in pieces:
        yield piece


async def sizes() -> AsyncIterator[tuple[int, int]]:
    yield 77, 33


async def test_a_command_runs_in_the_container_with_its_own_streams(server: ApiServer) -> None:
    script = "hostname; pwd; echo $A; cat /proc/1/comm; echo trouble >&2; exit 3"
    assert await shell(server, script) == (3, "host\n/tmp\nb\npython\n", "trouble\n")


async def test_input_reaches_it_whole_and_ends(server: ApiServer) -> None:
    pieces = [bytes([number]) * 100_000 for number in range(30)]
    assert await shell(server, "wc -c", stdin=typed(*pieces)) == (0, "3000000\n", "")
    assert await shell(server, "head -c 1 | wc -c", stdin=typed(*pieces)) == (0, "1\n", "")


async def test_output_that_nobody_waits_for_does_not_hold_the_end(server: ApiServer) -> None:
    code, output, _ = await shell(server, "sleep 1000 & echo $!; head -c 300000 /dev/zero | tr '\\0' x")
    number, _, rest = output.partition("\n")
    assert (code, len(rest)) == (0, 300_000)
    assert await shell(server, f"kill {number}") == (0, "", "")


async def test_a_terminal_is_one(server: ApiServer) -> None:
    script = 'read line; stty size; echo "$TERM $line"; ps -o tty= -p $$ | grep -c pts; exit 4'
    code, output, _ = await shell(server, script, stdin=typed(b"hello\r"), terminal=sizes())
    assert code == 4
    assert output.splitlines() == ["hello", "33 77", "xterm hello", "1"]


async def test_what_is_not_a_program_is_named(server: ApiServer) -> None:
    with pytest.raises(RemoteError, match='exec: "nosuch": executable file not found'):
        await execute(server, POD, ["nosuch"], CapturedOutput())


@pytest.mark.parametrize("terminal", [False, True])
async def test_a_client_that_vanishes_leaves_no_process(server: ApiServer, terminal: bool) -> None:
    captured = CapturedOutput()
    script = "trap '' HUP; sleep 4321 & (sleep 4321; :) & echo; wait"
    more: dict[str, Any] = {"terminal": sizes()} if terminal else {}
    client = asyncio.create_task(execute(server, POD, ["sh", "-c", script], captured, **more))
    await asyncio.wait_for(captured.some.wait(), DEADLINE_S)
    count = "ps ax -o stat=,args= | grep -v ^Z | grep -c '[s]leep 4321'"
    assert int((await shell(server, count))[1]) >= 2
    client.cancel()
    async with asyncio.timeout(DEADLINE_S):
        while (await shell(server, count))[1] != "0\n":
            pass


async def test_a_port_is_reached_on_the_pods_own_loopback(server: ApiServer) -> None:
    async with asyncio.timeout(DEADLINE_S), listen(server, POD, 7777) as port:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"hello")
        assert await reader.read() == b"HELLO"


async def test_attached_is_who_hears_and_talks_to_the_containers_own_program(
    api: Any, server: ApiServer
) -> None:
    container = {"stdin": True, "stdinOnce": True}
    api.run("talker", ["sh", "-c", "cat; exit 6"], container=container)
    wait_until(lambda: api.phase("talker") == "Running")
    captured = CapturedOutput()
    talker = PodName("default", "talker")
    await asyncio.wait_for(attach(server, talker, captured, stdin=typed(b"hello\n")), DEADLINE_S)
    assert captured.all[Channel.STDOUT] == b"hello\n"
    wait_until(lambda: api.phase("talker") == "Failed")
    assert api.logs("talker") == "hello\n"


async def test_a_pod_that_ends_takes_its_programs_and_ports(api: Any, server: ApiServer) -> None:
    api.run("brief", ["python", "-c", LISTENER])
    wait_until(lambda: api.phase("brief") == "Running")
    brief, captured = PodName("default", "brief"), CapturedOutput()
    running = asyncio.create_task(execute(server, brief, ["sh", "-c", "echo; sleep 1000"], captured))
    await asyncio.wait_for(captured.some.wait(), DEADLINE_S)
    async with listen(server, brief, 7777) as port:
        reader, _ = await asyncio.open_connection("127.0.0.1", port)
        await asyncio.to_thread(api.delete, "pods", "brief", 0)
        assert await asyncio.wait_for(running, DEADLINE_S) == 137
        assert await asyncio.wait_for(reader.read(), DEADLINE_S) == b""
    with pytest.raises(RemoteError, match="not found"):
        await execute(server, brief, ["true"], captured)
