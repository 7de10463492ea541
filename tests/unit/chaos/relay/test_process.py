"""The relay as a process: its sockets, its bounds, its privileges and its end."""

import os
import signal
import socket
import struct
import threading
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import psutil
import pytest

from faultlab_chaos.errors import KernelRefused

from tests.support.free_ports import free_port
from tests.unit.chaos.relay.fake_link import rule
from tests.unit.chaos.relay.running import TIMEOUT_S, RunningRelay, running_relay

pytestmark = [pytest.mark.slow, pytest.mark.xdist_group("relay-process")]

GET = b"GET / HTTP/1.1\r\n\r\n"
OK = b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok"


class Bench:
    """A relay whose server is played by the test."""

    def __init__(self, listener: socket.socket, relay: RunningRelay) -> None:
        listener.settimeout(TIMEOUT_S)
        self.relay = relay
        self._listener = listener
        self._sockets: list[socket.socket] = []

    def accept(self) -> socket.socket:
        server = self._listener.accept()[0]
        server.settimeout(TIMEOUT_S)
        self._sockets.append(server)
        return server

    def connect(self) -> tuple[socket.socket, socket.socket]:
        self._sockets.append(caller := self.relay.connect())
        return caller, self.accept()

    def hang_up(self) -> None:
        while self._sockets:
            self._sockets.pop().close()


def _bench(host: str = "127.0.0.1", **settings: int) -> Iterator[Bench]:
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    with (
        socket.create_server((host, 0), family=family) as listener,
        running_relay(listener.getsockname()[1], host, **settings) as relay,
    ):
        bench = Bench(listener, relay)
        yield bench
        bench.hang_up()


@pytest.fixture(scope="module")
def shared_bench() -> Iterator[Bench]:
    yield from _bench(max_connections=4)


@pytest.fixture
def bench(shared_bench: Bench) -> Iterator[Bench]:
    """Yields the shared bench, and then checks that the test's connections left nothing behind."""
    yield shared_bench
    shared_bench.hang_up()
    shared_bench.relay.apply()
    assert shared_bench.relay.wait_for_counts(lambda counts: counts.open_connections == 0).errors == 0


@pytest.fixture
def own_bench() -> Iterator[Bench]:
    yield from _bench()


def receive(peer: socket.socket, count: int) -> bytes:
    data = b""
    while len(data) < count and (piece := peer.recv(count - len(data))):
        data += piece
    return data


def exchange(caller: socket.socket, server: socket.socket) -> None:
    caller.sendall(GET)
    assert receive(server, len(GET)) == GET
    server.sendall(OK)
    assert receive(caller, len(OK)) == OK


def reset(peer: socket.socket) -> None:
    peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    peer.close()


@pytest.mark.parametrize("used", [False, True])
@pytest.mark.parametrize("closer", [0, 1], ids=["caller", "server"])
def test_a_close_and_a_reset_of_an_idle_connection_arrive_as_such(
    bench: Bench, closer: int, used: bool
) -> None:
    closed, was_reset = bench.connect(), bench.connect()
    if used:
        exchange(*closed)
        exchange(*was_reset)
    closed[closer].close()
    assert closed[1 - closer].recv(1) == b""
    reset(was_reset[closer])
    with pytest.raises(ConnectionResetError):
        was_reset[1 - closer].recv(1)


def test_a_caller_that_has_shut_down_its_side_gets_its_answer(bench: Bench) -> None:
    caller, server = bench.connect()
    caller.sendall(GET)
    caller.shutdown(socket.SHUT_WR)
    assert receive(server, 1000) == GET
    server.sendall(OK)
    server.close()
    assert receive(caller, 1000) == OK


def test_the_answer_with_which_a_server_ends_an_upload_arrives(bench: Bench) -> None:
    caller, server = bench.connect()
    caller.sendall(b"PUT / HTTP/1.1\r\nContent-Length: 999999999\r\n\r\n")
    caller.settimeout(0.1)
    with suppress(TimeoutError):
        caller.sendall(bytes(50_000_000))
    caller.settimeout(TIMEOUT_S)
    server.sendall(refusal := b"HTTP/1.1 413 Too Long\r\nContent-Length: 0\r\n\r\n")
    server.close()
    assert receive(caller, len(refusal)) == refusal
    with pytest.raises(ConnectionResetError):
        caller.recv(1)


def test_a_rule_acts_on_an_open_connection_and_its_reset_is_tcps(bench: Bench) -> None:
    caller, server = bench.connect()
    exchange(caller, server)
    bench.relay.apply(rule(reset=True))
    caller.sendall(GET)
    with pytest.raises(ConnectionResetError):
        caller.recv(1)


def test_a_rule_ends_with_its_lease_and_releases_what_it_delays(bench: Bench) -> None:
    caller, server = bench.connect()
    bench.relay.apply(slow := rule(delay_ms=3_600_000))
    caller.sendall(GET)
    bench.relay.wait_for_counts(lambda counts: counts.rules[-1].affected)
    bench.relay.apply(slow, seconds=0.05)
    assert receive(server, len(GET)) == GET
    assert not bench.relay.counts_of(slow).active


def test_a_delayed_request_gets_a_new_connection_if_the_server_closed_the_idle_one(bench: Bench) -> None:
    caller, server = bench.connect()
    bench.relay.apply(rule(delay_ms=3_600_000))
    caller.sendall(GET)
    bench.relay.wait_for_counts(lambda counts: counts.rules[-1].affected)
    server.close()
    bench.relay.counts()  # The close arrived before this question.
    bench.relay.apply()
    server = bench.accept()
    assert receive(server, len(GET)) == GET
    server.sendall(OK)
    assert receive(caller, len(OK)) == OK


def test_a_delayed_request_reaches_the_server_before_its_callers_reset(bench: Bench) -> None:
    caller, server = bench.connect()
    bench.relay.apply(rule(delay_ms=3_600_000))
    caller.sendall(GET)
    bench.relay.wait_for_counts(lambda counts: counts.rules[-1].affected)
    reset(caller)
    bench.relay.counts()  # The reset arrived before this question.
    bench.relay.apply()
    assert receive(server, len(GET)) == GET
    with pytest.raises(ConnectionResetError):
        server.recv(1)


def test_a_connection_beyond_the_bound_is_reset_and_the_others_go_on(bench: Bench) -> None:
    pairs = [bench.connect() for _ in range(4)]
    with pytest.raises(ConnectionResetError), bench.relay.connect() as extra:
        extra.recv(1)
    exchange(*pairs[0])
    assert bench.relay.counts().refused_connections == 1


@pytest.mark.parametrize("direction", ["upload", "download"])
def test_a_body_streams_through_in_flat_memory_although_its_reader_stalls(
    bench: Bench, direction: str
) -> None:
    caller, server = bench.connect()
    process = psutil.Process(bench.relay.client.pid)
    before = process.memory_info().rss
    size = 64 << 20
    if direction == "upload":
        writer, reader, head = caller, server, b"PUT / HTTP/1.1\r\nContent-Length: %d\r\n\r\n" % size
    else:
        caller.sendall(GET)
        receive(server, len(GET))
        writer, reader, head = server, caller, b"HTTP/1.1 200 OK\r\nContent-Length: %d\r\n\r\n" % size
    unsent = memoryview(head + bytes(size))
    writer.settimeout(0.2)
    with suppress(TimeoutError):
        while unsent:
            unsent = unsent[writer.send(unsent) :]
    assert unsent, "the relay took the whole body although nobody read it"
    writer.settimeout(TIMEOUT_S)
    threading.Thread(target=writer.sendall, args=(unsent,), daemon=True).start()
    left = len(head) + size
    while left:
        piece = reader.recv(1 << 20)
        assert piece
        left -= len(piece)
    assert process.memory_info().rss - before < 8 << 20


def test_the_process_has_no_privileges(bench: Bench) -> None:
    lines = Path(f"/proc/{bench.relay.client.pid}/status").read_text().splitlines()
    status = dict(line.split(":\t", 1) for line in lines if ":\t" in line)
    assert {int(status[name], 16) for name in ("CapEff", "CapPrm", "CapInh", "CapAmb")} == {0}
    assert status["NoNewPrivs"] == "1"
    if Path("/proc/self/uid_map").read_text().split() == ["0", "0", "4294967295"]:
        assert "0" not in status["Uid"].split()


def test_a_caller_is_reset_if_the_server_refuses() -> None:
    with running_relay(free_port()) as relay:
        with pytest.raises(ConnectionResetError), relay.connect() as caller:
            caller.recv(1)
        assert relay.counts().unreachable_connections == 1


def test_ipv6_is_carried() -> None:
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6 on loopback")
    for bench in _bench("::1"):
        exchange(*bench.connect())
        assert bench.relay.counts().callers == {"::1": 1}


def test_draining_closes_idle_connections_finishes_requests_and_cuts_the_rest(own_bench: Bench) -> None:
    relay = own_bench.relay
    idle, busy, stuck = (own_bench.connect() for _ in range(3))
    exchange(*idle)
    for caller, server in (busy, stuck):
        caller.sendall(GET)
        receive(server, len(GET))
    relay.call(drain_until=time.monotonic() + 3600)
    with pytest.raises(ConnectionRefusedError):
        relay.connect()
    assert idle[0].recv(1) == b""
    busy[1].sendall(OK)
    assert receive(busy[0], 1000).endswith(b"Connection: close\r\n\r\nok")
    relay.call(drain_until=time.monotonic())
    with pytest.raises(ConnectionResetError):
        stuck[0].recv(1)
    assert relay.wait_for_counts(lambda counts: counts.open_connections == 0).cut_connections == 1


def test_without_its_agent_the_relay_ends_its_rules_finishes_requests_and_exits(own_bench: Bench) -> None:
    relay = own_bench.relay
    caller, server = own_bench.connect()
    relay.apply(rule(delay_ms=3_600_000, status_code=503))
    caller.sendall(GET)
    relay.wait_for_counts(lambda counts: counts.requests)
    closing = threading.Thread(target=relay.client.close, args=(2 * TIMEOUT_S,))
    closing.start()
    assert receive(server, len(GET)) == GET
    server.sendall(OK)
    assert receive(caller, 1000).endswith(b"ok")
    caller.close()
    closing.join(TIMEOUT_S)
    assert not closing.is_alive()


def test_a_dead_relay_is_noticed_and_leaves_no_listener(own_bench: Bench) -> None:
    relay = own_bench.relay
    os.kill(relay.client.pid, signal.SIGKILL)
    os.waitid(os.P_PID, relay.client.pid, os.WEXITED | os.WNOWAIT)
    with pytest.raises(KernelRefused, match="has ended"):
        relay.counts()
    assert not relay.client.is_alive()
    with pytest.raises(ConnectionRefusedError):
        relay.connect()
