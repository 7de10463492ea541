"""exec, attach and port-forward over both of Kubernetes' protocols, with a program and a pod that pretend."""

import asyncio
import os
import shutil
import ssl
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from faultlab_embedded.apiserver.subresources import connects
from faultlab_embedded.remote import sessions
from faultlab_kube.remote.channels import Channel
from faultlab_kube.remote.client import ApiServer, PodName, RemoteError, execute, listen

from tests.support.captured_output import CapturedOutput

DEADLINE_S = 20.0
POD = PodName("default", "p")
EXEC = "/api/v1/namespaces/default/pods/p/exec"
KUBECTL = shutil.which("kubectl")


@pytest.fixture
def server(api: Any) -> ApiServer:
    api.registry.create(
        "pods", {"metadata": {"name": "p"}, "spec": {"containers": [{"name": "c", "image": "i"}]}}
    )
    api.registry.patch("pods", "default", "p", {"status": {"phase": "Running"}}, "status")
    headers = {"Authorization": api.http.headers["Authorization"]}
    return ApiServer(api.url, lambda: headers, ssl.create_default_context(cafile=str(api.ca)))


async def typed(*lines: str) -> AsyncIterator[bytes]:
    for line in lines:
        yield f"{line}\n".encode()


async def test_a_program_gets_its_words_and_input_and_reports_output_and_exit_code(
    api: Any, server: ApiServer
) -> None:
    captured = CapturedOutput()
    assert await execute(server, POD, ["shout", "a b"], captured, stdin=typed("one", "exit 3")) == 3
    assert captured.all == {Channel.STDOUT: b"ONE", Channel.STDERR: b"!"}
    assert api.node.program.started == [(["shout", "a b"], True, False)]


async def test_a_program_learns_of_the_end_of_its_input(server: ApiServer) -> None:
    captured = CapturedOutput()
    assert await execute(server, POD, ["shout"], captured, stdin=typed("one")) == 0
    assert captured.all[Channel.STDOUT] == b"ONEbye"


async def test_a_terminal_has_a_size_and_one_output(api: Any, server: ApiServer) -> None:
    async def sizes() -> AsyncIterator[tuple[int, int]]:
        yield 77, 33

    async def until_sized() -> AsyncIterator[bytes]:
        await asyncio.wait_for(api.node.program.sized.wait(), DEADLINE_S)
        yield b"one\nexit 0"

    captured = CapturedOutput()
    assert await execute(server, POD, ["sh"], captured, stdin=until_sized(), terminal=sizes()) == 0
    assert api.node.program.started == [(["sh"], True, True)]
    assert (api.node.program.size, captured.all) == ((77, 33), {Channel.STDOUT: b"ONE", Channel.STDERR: b""})


async def test_what_cannot_be_started_or_is_not_there_is_reported(server: ApiServer) -> None:
    with pytest.raises(RemoteError, match="there is no such program"):
        await execute(server, POD, ["nosuch"], CapturedOutput())
    with pytest.raises(RemoteError, match="container x is not valid for pod p"):
        await execute(server, PodName("default", "p", "x"), ["ls"], CapturedOutput())
    with pytest.raises(RemoteError, match='pods "q" not found'):
        await execute(server, PodName("default", "q"), ["ls"], CapturedOutput())


@pytest.mark.parametrize("stuck", [False, True])
async def test_a_client_that_vanishes_hangs_its_program_up(
    api: Any, server: ApiServer, stuck: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Even where nobody reads what it sent, since the program takes nothing."""
    monkeypatch.setattr(sessions, "KEEP_ALIVE_S", 0.05)
    captured = CapturedOutput()

    async def much() -> AsyncIterator[bytes]:
        yield b"one"
        await captured.some.wait()
        api.node.program.stuck = stuck
        while stuck:
            yield bytes(32 * 1024)
        await asyncio.Event().wait()

    talk = asyncio.create_task(execute(server, POD, ["shout"], captured, stdin=much()))
    await asyncio.wait_for(captured.some.wait(), DEADLINE_S)
    assert not api.node.program.hung_up.is_set()
    talk.cancel()
    await asyncio.wait_for(api.node.program.hung_up.wait(), DEADLINE_S)


@pytest.mark.usefixtures("server")
@pytest.mark.parametrize(
    ("query", "protocol", "code", "says"),
    [
        ("command=ls&stdout=1", None, 400, "Upgrade request required"),
        ("command=ls", "v5.channel.k8s.io", 400, "at least 1 of stdin, stdout, stderr"),
        ("stdout=1", "v5.channel.k8s.io", 400, "at least one command"),
        ("command=ls&stdout=1", "v9.channel.k8s.io", 403, "server accepts v5.channel.k8s.io"),
    ],
)
async def test_requests_that_make_no_sense_get_a_status(
    api: Any, query: str, protocol: str | None, code: int, says: str
) -> None:
    upgrade = {"Connection": "Upgrade", "Upgrade": "websocket", "Sec-WebSocket-Protocol": str(protocol)}
    status, answer = await api.call("GET", f"{EXEC}?{query}", headers=upgrade if protocol else {})
    assert (status, answer["code"]) == (code, code)
    assert says in answer["message"]


async def test_connections_are_bounded(server: ApiServer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(connects, "MAX_CONNECTIONS", 1)
    captured = CapturedOutput()
    ended = asyncio.Event()

    async def waiting() -> AsyncIterator[bytes]:
        yield b"one"
        await ended.wait()

    first = asyncio.create_task(execute(server, POD, ["shout"], captured, stdin=waiting()))
    await asyncio.wait_for(captured.some.wait(), DEADLINE_S)
    with pytest.raises(RemoteError, match="1 connections to pods are open"):
        await execute(server, POD, ["ls"], CapturedOutput())
    ended.set()
    assert await asyncio.wait_for(first, DEADLINE_S) == 0


# Ports


@pytest.fixture
async def echo() -> AsyncIterator[int]:
    """Provides a port that echoes what each connection sent, and then closes it."""

    async def answer(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while data := await reader.read(1 << 16):
            writer.write(data)
            await writer.drain()
        writer.close()

    async with await asyncio.start_server(answer, "127.0.0.1", 0) as serving:
        yield serving.sockets[0].getsockname()[1]


async def ask(port: int, data: bytes) -> bytes:
    """Sends and receives concurrently, because no buffer on the way could hold all the data."""
    reader, writer = await asyncio.open_connection("127.0.0.1", port)

    async def say() -> None:
        writer.write(data)
        await writer.drain()

    async with asyncio.timeout(DEADLINE_S), asyncio.TaskGroup() as both:
        both.create_task(say())
        answer = both.create_task(reader.readexactly(len(data)))
    writer.close()
    return answer.result()


async def test_a_local_port_leads_to_the_pods(server: ApiServer, echo: int) -> None:
    async with listen(server, POD, echo) as port:
        assert await ask(port, b"hello") == b"hello"
        much = os.urandom(3_000_000)
        assert await asyncio.gather(ask(port, much), ask(port, b"x")) == [much, b"x"]


async def test_a_port_on_which_nobody_listens_says_so(server: ApiServer) -> None:
    failures: list[str] = []
    async with listen(server, POD, 1, on_failure=failures.append) as port:
        reader, _ = await asyncio.open_connection("127.0.0.1", port)
        assert await asyncio.wait_for(reader.read(), DEADLINE_S) == b""
    assert failures == ["error forwarding port 1 to pod p: localhost:1 in the pod: Connection refused"]


async def test_a_pod_that_ends_ends_its_connections(api: Any, server: ApiServer, echo: int) -> None:
    async with listen(server, POD, echo) as port:
        reader, writer = await asyncio.open_connection("127.0.0.1", port)
        writer.write(b"x")
        assert await asyncio.wait_for(reader.readexactly(1), DEADLINE_S) == b"x"
        api.node.pods["p"].gone.set()
        assert await asyncio.wait_for(reader.read(), DEADLINE_S) == b""


# kubectl, over both protocols


@pytest.fixture(params=["true", "false"], ids=["websocket", "spdy"])
def kubectl(request: pytest.FixtureRequest, api: Any, server: ApiServer, tmp_path: Path) -> Any:
    del server  # its pod is what they talk to
    if KUBECTL is None:
        pytest.skip("kubectl is not on the PATH")
    switches = ("KUBECTL_REMOTE_COMMAND_WEBSOCKETS", "KUBECTL_PORT_FORWARD_WEBSOCKETS")
    environment = {**os.environ, "KUBECONFIG": str(api.kubeconfig), "HOME": str(tmp_path)}
    environment |= dict.fromkeys(switches, request.param)

    async def start(*words: str) -> asyncio.subprocess.Process:
        pipes = dict.fromkeys(("stdin", "stdout", "stderr"), asyncio.subprocess.PIPE)
        return await asyncio.create_subprocess_exec(str(KUBECTL), *words, env=environment, **pipes)

    return start


@pytest.mark.slow
async def test_kubectl_runs_a_program(kubectl: Any) -> None:
    process = await kubectl("exec", "-i", "p", "--", "shout", "it")
    output, errors = await asyncio.wait_for(process.communicate(b"one\nexit 3\n"), DEADLINE_S)
    assert (process.returncode, output) == (3, b"ONE")
    assert errors == b"!command terminated with exit code 3\n"


@pytest.mark.slow
async def test_kubectl_forwards_a_port_until_the_pod_ends(api: Any, kubectl: Any, echo: int) -> None:
    process = await kubectl("port-forward", "p", f":{echo}")
    output = (await asyncio.wait_for(process.stdout.readline(), DEADLINE_S)).decode()
    port = int(output.partition(" -> ")[0].rpartition(":")[2])
    much = os.urandom(3_000_000)
    assert await asyncio.gather(ask(port, much), ask(port, b"x"), ask(port, b"y")) == [much, b"x", b"y"]
    api.node.pods["p"].gone.set()
    _, errors = await asyncio.wait_for(process.communicate(), DEADLINE_S)
    assert (process.returncode, b"lost connection to pod" in errors) == (1, True)


async def test_a_browsers_channels_without_a_version_tell_errors_as_text(api: Any, server: ApiServer) -> None:
    del server
    path = f"{api.url}{EXEC}?command=shout&stdin=1&stdout=1"
    async with api.http.ws_connect(path, protocols=["channel.k8s.io"]) as socket:
        await socket.send_bytes(b"\x00exit 4")
        messages = [message.data async for message in socket if message.type is aiohttp.WSMsgType.BINARY]
    assert messages == [b"\x01", b"\x03command terminated with non-zero exit code: 4"]
