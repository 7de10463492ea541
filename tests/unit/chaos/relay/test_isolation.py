"""What goes wrong with one connection ends only that one. The relay runs in the test's own process."""

import asyncio
import socket
from collections.abc import AsyncIterator
from typing import NoReturn

import pytest

from faultlab_chaos.relay import connection
from faultlab_chaos.relay.http1 import session
from faultlab_chaos.relay.messages import Lease, Request, Settings
from faultlab_chaos.relay.server import Relay

from tests.unit.chaos.relay.fake_link import rule

Running = tuple[Relay, int]


@pytest.fixture
async def running() -> AsyncIterator[Running]:
    """A relay and its port. It answers all itself, except for /slow, which it holds."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        listener = socket.create_server(("127.0.0.1", 0))
        relay = Relay(asyncio.get_running_loop(), [listener], Settings(server.getsockname()[1]))
        rules = (rule(path="/slow", delay_ms=3_600_000), rule(status_code=204))
        relay.handle_request(Request(leases=tuple(Lease(rule, float("inf")) for rule in rules)))
        yield relay, listener.getsockname()[1]
        relay.handle_request(Request(leases=(), drain_until=0))
        await relay.drained


async def only_the_sender_is_reset(port: int, request: bytes) -> None:
    bystander_reader, bystander = await asyncio.open_connection("127.0.0.1", port)
    reader, sender = await asyncio.open_connection("127.0.0.1", port)
    sender.write(request)
    with pytest.raises(ConnectionResetError):
        await reader.read()
    bystander.write(b"GET / HTTP/1.1\r\n\r\n")
    assert await bystander_reader.readline() == b"HTTP/1.1 204 No Content\r\n"
    sender.close()
    bystander.close()


async def test_a_connection_that_exceeds_the_shared_memory_is_reset(
    running: Running, monkeypatch: pytest.MonkeyPatch
) -> None:
    relay, port = running
    monkeypatch.setattr(connection, "MAX_BUFFERED_BYTES", 1000)
    await only_the_sender_is_reset(port, b"PUT /slow HTTP/1.1\r\nContent-Length: 2000\r\n\r\n" + bytes(2000))
    assert relay.handle_request(Request()).refused_connections == 1


async def test_a_bug_is_counted_and_logged_without_the_requests_text(
    running: Running, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    relay, port = running
    body_of = session.make_body

    def fail(head: session.Head) -> NoReturn:
        monkeypatch.setattr(session, "make_body", body_of)
        raise ValueError(head.raw)

    monkeypatch.setattr(session, "make_body", fail)
    await only_the_sender_is_reset(port, b"GET / HTTP/1.1\r\nAuthorization: hunter2\r\n\r\n")
    logged = capsys.readouterr().err
    assert ("ValueError" in logged, "hunter2" in logged) == (True, False)
    assert relay.handle_request(Request()).errors == 1
