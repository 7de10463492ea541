"""Commands to several Redis servers through redis-py, when a server is silent, gone or unreachable."""

import os
import signal
import socket
import subprocess
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import NamedTuple

import pytest
from redis import Redis

from faultlab.locks.servers import NOT_AWAITED, NoAnswer, Refused, Servers

from tests.support.polling import wait_until
from tests.unit.workloads.locks.servers import free_port, redis

FOREVER_S = 3600.0
"""A call that waited for this long would run into the test's own timeout."""
SHORT_S = 0.05


class Server(NamedTuple):
    address: tuple[str, int]
    process: subprocess.Popen[bytes]
    admin: Redis


@pytest.fixture(scope="module")
def module_servers(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[Server]]:
    folder = tmp_path_factory.mktemp("servers")
    with ExitStack() as stack:
        servers = []
        for _ in range(3):
            address = ("127.0.0.1", free_port())
            process = stack.enter_context(redis(address[1], folder))
            servers.append(Server(address, process, stack.enter_context(Redis(*address, socket_timeout=30))))
        yield servers


@pytest.fixture
def three(module_servers: list[Server]) -> Iterator[list[Server]]:
    yield module_servers
    for server in module_servers:
        server.process.send_signal(signal.SIGCONT)


def pause(server: Server) -> None:
    server.process.send_signal(signal.SIGSTOP)
    os.waitid(os.P_PID, server.process.pid, os.WSTOPPED)


@pytest.mark.parametrize("greeting", [(), ("PING",)], ids=["connected", "connecting"])
def test_a_silent_server_delays_no_quorum_and_later_gets_every_command_in_order(
    three: list[Server], greeting: tuple[str, ...]
) -> None:
    key = f"order-{len(greeting)}"
    pause(three[0])
    with Servers([server.address for server in three], FOREVER_S, greeting=greeting) as servers:
        for number in (1, 2, 3):
            assert servers.send("RPUSH", key, number, quorum=2) == [NOT_AWAITED, number, number]
        three[0].process.send_signal(signal.SIGCONT)
        assert servers.send("LRANGE", key, 0, -1) == [[b"1", b"2", b"3"]] * 3


@pytest.mark.parametrize("password", [None, "secret"], ids=["connected", "logging in"])
def test_a_call_to_a_silent_server_ends(three: list[Server], password: str | None) -> None:
    pause(three[0])
    with Servers([three[0].address], SHORT_S, password=password) as servers:
        assert isinstance(servers.send("PING")[0], NoAnswer)


def test_a_call_ends_while_connecting_hangs_and_its_command_is_never_sent(
    three: list[Server], monkeypatch: pytest.MonkeyPatch
) -> None:
    resolves = threading.Event()
    resolve = socket.getaddrinfo
    monkeypatch.setattr(socket, "getaddrinfo", lambda *query: resolves.wait(FOREVER_S) and resolve(*query))
    with Servers([three[0].address], SHORT_S) as servers:
        assert isinstance(servers.send("SET", "abandoned", 1)[0], NoAnswer)
        resolves.set()
        wait_until(lambda: servers.send("PING") == [b"PONG"])
    assert not three[0].admin.exists("abandoned")


def test_a_server_that_has_stopped_reading_blocks_no_write(three: list[Server]) -> None:
    with Servers([server.address for server in three], FOREVER_S) as servers:
        servers.send("PING")
        pause(three[0])
        for _ in range(512):  # more than the kernel buffers
            assert servers.send("SET", "large", "x" * 2**14, quorum=2)[1:] == [b"OK", b"OK"]


def test_a_command_whose_reply_is_lost_is_not_sent_again(three: list[Server]) -> None:
    admin = three[0].admin
    with Servers([three[0].address], FOREVER_S) as servers, ThreadPoolExecutor(1) as pool:
        (client_id,) = servers.send("CLIENT", "ID")
        blocked = pool.submit(servers.send, "BLPOP", "empty", 0)
        wait_until(lambda: admin.info("clients")["blocked_clients"])
        admin.client_kill_filter(_id=client_id)
        admin.rpush("empty", "for a retry")
        assert isinstance(blocked.result()[0], NoAnswer)
        assert servers.send("LLEN", "empty") == [1]


def test_a_connection_that_the_server_closed_while_idle_costs_no_command(
    three: list[Server], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("faultlab.locks.servers.IDLE_S", 0.0)
    with Servers([three[0].address], FOREVER_S) as servers:
        three[0].admin.client_kill_filter(_id=servers.send("CLIENT", "ID")[0])
        three[0].admin.ping()  # the server has closed the socket by now
        assert servers.send("PING") == [b"PONG"]


def test_a_user_logs_in_and_gets_the_servers_own_errors(three: list[Server]) -> None:
    three[0].admin.execute_command("ACL", "SETUSER", "job", "on", ">secret", "+ping")
    with Servers([three[0].address], FOREVER_S, "job", "secret", greeting=("INFO",)) as servers:
        (refusal,) = servers.send("EVAL", "return 1", 0)
        assert isinstance(refusal, Refused)
        assert str(refusal).startswith("NOPERM ")
        assert isinstance(servers.greetings[0], Refused)
        assert servers.send("PING") == [b"PONG"]


def test_an_invalid_host_name_is_no_answer() -> None:
    with Servers([("a..b", 6379)], FOREVER_S) as servers:
        assert isinstance(servers.send("PING")[0], NoAnswer)
