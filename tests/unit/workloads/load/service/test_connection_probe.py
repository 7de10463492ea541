"""The probe of new connections, against sockets on the loopback interface."""

import select
import socket
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager

import pytest

from faultlab.contract.connections import Attempts
from faultlab.contract.probe_ports import PROBE_PORTS
from faultlab.load.service import probe_process
from faultlab.load.service.connection_probe import summarize_attempts
from faultlab.load.service.probe_process import Probe

MS = 1_000_000


def probe_of(*servers: socket.socket, ports=PROBE_PORTS) -> Probe:
    return Probe(lambda: [(socket.AF_INET, server.getsockname()) for server in servers], ports)


def listening() -> socket.socket:
    return socket.create_server(("127.0.0.1", 0))


def refusing() -> socket.socket:
    bound = socket.socket()
    bound.bind(("127.0.0.1", 0))
    return bound


@contextmanager
def silent() -> Iterator[socket.socket]:
    """The kernel ignores new connections to a server whose queue is full."""
    server = socket.create_server(("127.0.0.1", 0), backlog=0)
    with server, socket.create_connection(server.getsockname()):
        assert select.select([server], [], [], 30)[0]
        yield server


def test_it_sends_nothing_closes_at_once_and_takes_the_next_port_each_time():
    with listening() as server:
        probe, ports = probe_of(server), []
        for _ in range(3):
            assert probe.attempt()[1] == "opened"
            connection, (_, port) = server.accept()
            with connection:
                assert connection.recv(1) == b""
            ports.append(port)
    assert ports == sorted(set(ports))
    assert set(ports) <= set(PROBE_PORTS)


def test_a_busy_port_is_skipped_and_a_lack_of_ports_is_no_refusal():
    with listening() as server, listening() as occupant:
        busy = occupant.getsockname()[1]
        assert probe_of(server, ports=[busy, *PROBE_PORTS]).attempt()[1] == "opened"
        with pytest.raises(OSError, match="in use"):
            probe_of(server, ports=[busy]).attempt()


@pytest.mark.parametrize(
    ("servers", "outcome"),
    [
        ([], "unresolved"),
        ([refusing], "refused"),
        ([silent], "unanswered"),
        ([refusing, refusing], "refused"),
        ([refusing, silent], "unanswered"),
        ([refusing, refusing, listening], "opened"),
        ([silent, refusing, listening], "opened"),
    ],
)
def test_a_service_is_open_if_any_of_its_addresses_is(monkeypatch, servers, outcome):
    if outcome == "unanswered":
        monkeypatch.setattr(probe_process, "CONNECT_TIMEOUT_MS", 20)
    monkeypatch.setattr(probe_process, "STEP_MS", 10)
    with ExitStack() as stack:
        assert (
            probe_of(*(stack.enter_context(open_server()) for open_server in servers)).attempt()[1] == outcome
        )


def test_attempts_that_fared_alike_are_joined_in_the_order_in_which_they_began():
    lines = [
        f"{1000 * MS} opened 0\n",
        f"{1200 * MS} opened 0\n",
        f"{1600 * MS} opened 0\n",
        f"{1400 * MS} unanswered 10000\n",
        f"{5000 * MS} opened 0\n",
        f"{5200 * MS} ope",
    ]
    report = summarize_attempts(lines, 1000 * MS)
    assert report.attempts == (
        Attempts(0, 200 * MS, 2, "opened", 0),
        Attempts(400 * MS, 400 * MS, 1, "unanswered", 10_000),
        Attempts(600 * MS, 600 * MS, 1, "opened", 0),
        Attempts(4000 * MS, 4000 * MS, 1, "opened", 0),
    )
    assert list(Attempts(0, 400, 3, "opened", 0).times_ns()) == [0, 200, 400]
