"""Real clients that keep pools, and real servers, on both sides of a relay process."""

import asyncio
import re
import shutil
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import aiohttp
import grpc
import httpx
import pytest
import requests
from aiohttp import web
from h2 import events
from h2.config import H2Configuration
from h2.connection import H2Connection

from tests.unit.chaos.relay.fake_link import rule
from tests.unit.chaos.relay.running import TIMEOUT_S, RunningRelay, running_relay

pytestmark = [pytest.mark.slow, pytest.mark.xdist_group("relay-clients")]

PATHS = ("/other", "/hit", "/other")
SERVED: list[str] = []
"""The paths on which a server has acted."""


@pytest.fixture(autouse=True)
def _forget_what_was_served() -> None:
    SERVED.clear()


async def _handle(request: web.Request) -> web.StreamResponse:
    if request.path == "/socket":
        socket = web.WebSocketResponse()
        await socket.prepare(request)
        async for message in socket:
            await socket.send_str(message.data.upper())
        return socket
    body = await request.read()
    SERVED.append(request.path)
    response = web.json_response({"length": len(body), "price": 5})
    response.enable_compression(
        web.ContentCoding.gzip if request.path == "/gzip" else web.ContentCoding.identity
    )
    return response


async def _serve_http2(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    connection = H2Connection(H2Configuration(client_side=False, header_encoding="utf-8"))
    connection.initiate_connection()
    paths = {}
    while data := await reader.read(1 << 16):
        for event in connection.receive_data(data):
            if isinstance(event, events.RequestReceived):
                paths[event.stream_id] = dict(event.headers)[":path"]
            elif isinstance(event, events.StreamEnded):
                SERVED.append(paths[event.stream_id])
                connection.send_headers(event.stream_id, [(":status", "200")], end_stream=True)
        writer.write(connection.data_to_send())
    writer.close()


@pytest.fixture(scope="module")
def relays() -> Iterator[dict[str, RunningRelay]]:
    """Provides one relay in front of aiohttp, and one in front of h2."""

    async def serve() -> None:
        application = web.Application()
        application.router.add_route("*", "/{path}", _handle)
        runner = web.AppRunner(application)
        await runner.setup()
        await web.TCPSite(runner, "127.0.0.1", 0).start()
        http2 = await asyncio.start_server(_serve_http2, "127.0.0.1", 0)
        ports.extend([runner.addresses[0][1], http2.sockets[0].getsockname()[1]])
        ready.set()
        await asyncio.to_thread(stop.wait)
        http2.close()
        await runner.cleanup()

    ports: list[int] = []
    ready, stop = threading.Event(), threading.Event()
    thread = threading.Thread(target=asyncio.run, args=(serve(),))
    thread.start()
    try:
        assert ready.wait(TIMEOUT_S)
        with running_relay(ports[0]) as http1, running_relay(ports[1]) as http2:
            yield {"http1": http1, "h2c": http2}
    finally:
        stop.set()
        thread.join()


def _post_all(post: Callable[[str], int], error: type[Exception]) -> list[str]:
    results = []
    for path in PATHS:
        try:
            results.append(str(post(path)))
        except error:
            results.append("error")
    return results


def with_requests(url: str) -> list[str]:
    with requests.Session() as client:
        client.trust_env = False
        return _post_all(lambda path: client.post(url + path, "order").status_code, requests.ConnectionError)


def with_httpx(url: str) -> list[str]:
    with httpx.Client(base_url=url, trust_env=False, verify=False, timeout=TIMEOUT_S) as client:
        return _post_all(
            lambda path: client.post(path, content=iter([b"order"])).status_code, httpx.TransportError
        )


def curl(*arguments: str) -> str:
    if shutil.which("curl") is None:
        pytest.skip("no curl on the PATH")
    command = ["curl", "--silent", "--noproxy", "*", *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_S).stdout


def with_curl(url: str) -> list[str]:
    output = curl("--data", "order", "--write-out", "<%{http_code}>", *(url + path for path in PATHS))
    return [code.replace("000", "error") for code in re.findall(r"<(\d+)>", output)]


CASES = pytest.mark.parametrize(
    ("stage", "effects", "result"),
    [
        ("request", {"status_code": 503, "body": "down"}, "503"),
        ("response", {"status_code": 503}, "503"),
        ("request", {"reset": True}, "error"),
        ("response", {"reset": True}, "error"),
    ],
)


def check(
    relay: RunningRelay,
    client: Callable[[str], list[str]],
    stage: str,
    effects: dict[str, object],
    result: str,
) -> int:
    """Returns how many connections the client opened."""
    relay.apply(fault := rule(stage, path="/hit", **effects))
    before = relay.counts().connections
    assert client(relay.url) == ["200", result, "200"]
    affected = relay.counts_of(fault).affected
    assert affected >= 1  # curl sends a request again if a connection that it reused is reset.
    assert SERVED.count("/hit") == (affected if stage == "response" else 0)
    return relay.counts().connections - before


@CASES
@pytest.mark.parametrize("client", [with_requests, with_httpx, with_curl])
def test_a_client_meets_the_fault_and_keeps_its_connection_unless_it_is_reset(
    relays: dict[str, RunningRelay],
    client: Callable[[str], list[str]],
    stage: str,
    effects: dict[str, object],
    result: str,
) -> None:
    assert (check(relays["http1"], client, stage, effects, result) == 1) == (result != "error")


@pytest.fixture(scope="module")
def go_client(tmp_path_factory: pytest.TempPathFactory) -> Path:
    if shutil.which("go") is None:
        pytest.skip("no go on the PATH")
    if subprocess.run(["go", "doc", "net/http.Protocols"], capture_output=True).returncode != 0:
        pytest.skip("HTTP/2 without TLS needs Go 1.24")
    program = tmp_path_factory.mktemp("go") / "client"
    subprocess.run(["go", "build", "-o", program, Path(__file__).with_name("pooled_client.go")], check=True)
    return program


@CASES
@pytest.mark.soak
@pytest.mark.timeout(600)
@pytest.mark.parametrize("protocol", ["http1", "h2c"])
def test_gos_client_meets_the_fault(
    relays: dict[str, RunningRelay],
    go_client: Path,
    protocol: str,
    stage: str,
    effects: dict[str, object],
    result: str,
) -> None:
    def client(url: str) -> list[str]:
        return subprocess.check_output([go_client, url, protocol], text=True, timeout=TIMEOUT_S).split()

    connections = check(relays[protocol], client, stage, effects, result)
    assert connections == (2 if (protocol, result) == ("http1", "error") else 1)


def test_curls_expect_works_with_and_without_a_fault(relays: dict[str, RunningRelay]) -> None:
    relay = relays["http1"]
    relay.apply(rule(path="/hit", status_code=503, body="down"))
    options = ["--header", "Expect: 100-continue", "--expect100-timeout", "600", "--data", "order"]
    output = curl(*options, relay.url + "/hit", relay.url + "/other")
    assert output == 'down{"length": 5, "price": 5}'


def test_a_compressed_response_is_patched(relays: dict[str, RunningRelay]) -> None:
    relay = relays["http1"]
    relay.apply(rule("response", patch='{"price": null}'))
    assert httpx.get(relay.url + "/gzip", trust_env=False, verify=False).json() == {"length": 0}


async def test_a_websocket_passes(relays: dict[str, RunningRelay]) -> None:
    relay = relays["http1"]
    relay.apply(rule(path="/hit", reset=True))
    async with aiohttp.ClientSession() as client, client.ws_connect(relay.url + "/socket") as socket:
        await socket.send_str("hello")
        assert await socket.receive_str() == "HELLO"


def _echo(message: bytes, _: grpc.ServicerContext) -> bytes:
    SERVED.append("/shop/Echo")
    return message


@pytest.fixture(scope="module")
def grpc_port() -> Iterator[int]:
    handlers = {
        "Echo": grpc.unary_unary_rpc_method_handler(_echo),
        "Chat": grpc.stream_stream_rpc_method_handler(
            lambda messages, _: (message[::-1] for message in messages)
        ),
        "Fail": grpc.unary_unary_rpc_method_handler(
            lambda _, call: call.abort(grpc.StatusCode.NOT_FOUND, "no")
        ),
    }
    server = grpc.server(ThreadPoolExecutor(4), [grpc.method_handlers_generic_handler("shop", handlers)])
    port = server.add_insecure_port("127.0.0.1:0")
    server.start()
    yield port
    server.stop(0).wait()


def _channel(relay: RunningRelay) -> grpc.Channel:
    return grpc.insecure_channel(relay.url.removeprefix("http://"), [("grpc.enable_http_proxy", 0)])


@pytest.fixture(scope="module")
def grpc_relay(grpc_port: int) -> Iterator[tuple[RunningRelay, grpc.Channel]]:
    with running_relay(grpc_port) as relay, _channel(relay) as channel:
        yield relay, channel


def test_grpc_calls_streams_and_errors_pass(grpc_relay: tuple[RunningRelay, grpc.Channel]) -> None:
    relay, channel = grpc_relay
    relay.apply(rule(percent=50, delay_ms=5, jitter_ms=5))
    messages = [bytes(range(256)) * size for size in (0, 1, 300, 12_000)] * 3
    calls = [channel.unary_unary("/shop/Echo").future(message, TIMEOUT_S) for message in messages]
    assert list(channel.stream_stream("/shop/Chat")(iter(messages), TIMEOUT_S)) == [m[::-1] for m in messages]
    assert [call.result() for call in calls] == messages
    failed = channel.unary_unary("/shop/Fail").future(b"", TIMEOUT_S)
    assert (failed.code(), failed.details()) == (grpc.StatusCode.NOT_FOUND, "no")


@pytest.mark.parametrize("stage", ["request", "response"])
@pytest.mark.parametrize(
    ("effects", "code"),
    [
        ({"grpc_status": 8}, grpc.StatusCode.RESOURCE_EXHAUSTED),
        ({"status_code": 503, "body": "down"}, grpc.StatusCode.UNAVAILABLE),
        ({"reset": True}, grpc.StatusCode.INTERNAL),
    ],
)
def test_a_grpc_call_meets_the_fault_on_an_open_channel(
    grpc_relay: tuple[RunningRelay, grpc.Channel],
    stage: str,
    effects: dict[str, object],
    code: grpc.StatusCode,
) -> None:
    relay, channel = grpc_relay
    echo = channel.unary_unary("/shop/Echo")
    relay.apply(fault := rule(stage, **effects))
    assert echo.future(b"pay", TIMEOUT_S).code() == code
    assert len(SERVED) == (1 if stage == "response" else 0)
    assert channel.stream_stream("/shop/Chat")(iter([]), TIMEOUT_S).code() == code
    relay.apply()
    assert echo(b"pay", TIMEOUT_S) == b"pay"
    assert (relay.counts_of(fault).affected, relay.counts().connections) == (2, 1)


def test_a_grpc_call_under_way_survives_draining(grpc_port: int) -> None:
    with running_relay(grpc_port) as relay, _channel(relay) as channel:
        relay.apply(rule(delay_ms=3_600_000))
        call = channel.unary_unary("/shop/Echo").future(b"pay", TIMEOUT_S)
        relay.wait_for_counts(lambda counts: counts.requests)
        relay.call(drain_until=time.monotonic() + 3600)
        relay.apply()
        assert call.result() == b"pay"
        assert relay.wait_for_counts(lambda counts: counts.open_connections == 0).cut_connections == 0
