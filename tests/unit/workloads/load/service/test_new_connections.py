"""The real load process makes new connections: those of its probe, and those of users who reconnect."""

import socket
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from http.server import HTTPServer, SimpleHTTPRequestHandler
from pathlib import Path

import msgspec
import pytest

from faultlab.contract.connections import CONNECTIONS, ConnectionsReport
from faultlab.contract.probe_ports import PROBE_PORTS
from faultlab.history.events import Event
from faultlab.load.service.reconnecting import ConnectionLifetimes

from tests.support.platforms import needs_linux
from tests.unit.workloads.load.program import fetch, running, wait_for_status
from tests.unit.workloads.load.service.fake_service import Service, serving
from tests.unit.workloads.load.service.test_audits import _report
from tests.unit.workloads.load.service.test_own_locustfile import _at_least, _config, _requests

VISITOR = """
    from locust import {base}, constant, task

    class Visitor({base}):
        wait_time = constant(0.01)

        def on_start(self):
            self.client.get("/login")

        @task
        def look(self):
            self.client.get("/")
"""

BLOCKS = """
    from pathlib import Path

    from gevent.monkey import get_original
    from locust import HttpUser, constant, task

    class Visitor(HttpUser):
        wait_time = constant(0.01)

        @task
        def look(self):
            self.client.get("/")
            while not Path("{go_on}").exists():
                get_original("time", "sleep")(0.01)
"""

CONNECTS = """
    import socket
    from contextlib import suppress

    import requests
    from locust import FastHttpUser, HttpUser, constant, events, task
    from locust.clients import HttpSession

    class Visitor({base}):
        wait_time = constant(0.01)

        @task
        def look(self):
            {task}

    def anew(user, url):
        HttpSession(url, events.request, user).get(url)

    def refused():
        with suppress(OSError):
            socket.create_connection(("127.0.0.3", {port}))
"""


def source_ports(service: Service) -> list[int]:
    """Grows with each connection that the service accepts."""
    ports: list[int] = []
    service.verify_request = lambda _, address: ports.append(address[1]) or True
    return ports


@contextmanager
def neighbours(port: int, directory: Path) -> Iterator[None]:
    """On the Service's port, 127.0.0.2 answers and 127.0.0.3 refuses."""
    handler = partial(SimpleHTTPRequestHandler, directory=str(directory))
    with HTTPServer(("127.0.0.2", port), handler) as other, socket.socket() as closed:
        closed.bind(("127.0.0.3", port))
        threading.Thread(target=other.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield
        finally:
            other.shutdown()


def reports_of(base: str) -> list[ConnectionsReport]:
    events = msgspec.json.Decoder(Event).decode_lines(fetch(f"{base}/faultlab/history"))
    return [msgspec.convert(event.value, ConnectionsReport) for event in events if event.f == CONNECTIONS]


@pytest.mark.slow
def test_the_probe_goes_on_while_the_load_is_blocked_and_makes_no_request(tmp_path: Path, unused_tcp_port):
    go_on, probed = tmp_path / "go-on", []

    def accept(_, address) -> bool:
        if service.paths and address[1] in PROBE_PORTS:
            probed.append(address[1])
            if len(probed) == 5:
                go_on.touch()
        return True

    with serving() as service:
        service.verify_request = accept
        config = _config(tmp_path, service.server_port, BLOCKS.format(go_on=go_on), users=1, heldBack=True)
        with running(config, unused_tcp_port) as base:
            wait_for_status(base, _at_least(3))
            requests, [report] = _requests(base), reports_of(base)
    assert set(requests) == {"GET /"}
    assert {attempts.outcome for attempts in report.attempts} == {"opened"}
    assert sum(attempts.count for attempts in report.attempts) >= 5


@pytest.mark.soak
def test_a_load_with_several_workers_has_one_probe_and_all_reconnect(tmp_path: Path, unused_tcp_port):
    with serving() as service:
        ports, settings = source_ports(service), {"workers": 2, "heldBack": True, "reconnectEveryMs": 30}
        with running(_config(tmp_path, service.server_port, None, **settings), unused_tcp_port) as base:
            wait_for_status(base, lambda _: len(ports) >= 200 and len(set(ports) & set(PROBE_PORTS)) >= 3)
            _requests(base)
            [report] = reports_of(base)
    assert sum(attempts.count for attempts in report.attempts) >= len(
        [port for port in ports if port in PROBE_PORTS]
    )


@pytest.mark.slow
def test_by_default_users_keep_their_connections_and_the_probe_can_be_off(tmp_path: Path, unused_tcp_port):
    with serving() as service:
        ports = source_ports(service)
        config = _config(tmp_path, service.server_port, None, heldBack=True, connectionProbe=False)
        with running(config, unused_tcp_port) as base:
            wait_for_status(base, _at_least(100))
            _requests(base)
            assert not reports_of(base)
    assert len(ports) == 4


@pytest.mark.slow
@pytest.mark.parametrize("base_class", ["HttpUser", "FastHttpUser", None])
def test_users_reconnect_without_an_error_and_keep_their_cookies(tmp_path: Path, unused_tcp_port, base_class):
    with serving() as service:
        ports, code = source_ports(service), base_class and VISITOR.format(base=base_class)
        config = _config(tmp_path, service.server_port, code, reconnectEveryMs=30)
        with running(config, unused_tcp_port) as base:
            wait_for_status(base, lambda _: len(ports) >= 20)
            requests = _requests(base)
    assert {request.outcome for request in requests["GET /"]} == {"ok"}
    assert service.cookies["/"] == (base_class and "session=1")


@needs_linux
@pytest.mark.slow
@pytest.mark.parametrize(
    ("base_class", "task", "settings", "are_all_new"),
    [
        ("HttpUser", "self.client.get('/')", {"reconnectEveryMs": 0, "users": 1}, True),
        ("FastHttpUser", "self.client.get('/')", {"reconnectEveryMs": 0, "users": 1}, True),
        ("HttpUser", "requests.get(OTHER); self.client.get('/')", {}, False),
        ("HttpUser", "requests.get(self.host); self.client.get('/')", {}, False),
        ("HttpUser", "anew(self, OTHER)", {}, False),
        # Only a user's 20th request is on an old connection, and the test waits for 30 in all.
        ("HttpUser", "[anew(self, self.host) for _ in range(9)]; self.client.get('/')", {"users": 1}, False),
        ("HttpUser", "refused(); anew(self, self.host)", {}, False),
    ],
    ids=[
        "new",
        "new-fast",
        "other-host",
        "unrecorded",
        "recorded-elsewhere",
        "most-are-new",
        "hides-refusals",
    ],
)
def test_only_requests_that_connect_to_the_service_are_new(
    tmp_path: Path, unused_tcp_port, base_class, task, settings, are_all_new
):
    with serving() as service, neighbours(service.server_port, tmp_path):
        task = task.replace("OTHER", f"'http://127.0.0.2:{service.server_port}/'")
        code = CONNECTS.format(base=base_class, task=task, port=service.server_port)
        config = _config(
            tmp_path, service.server_port, code, heldBack=True, connectionProbe=False, **settings
        )
        with running(config, unused_tcp_port) as base:
            wait_for_status(base, _at_least(30))
            spans = _report(base).old_connections
    assert spans is not None
    assert (not spans) == are_all_new


class Connection:
    pass


def test_a_connection_lives_between_half_of_its_time_and_all_of_it():
    now, connections = 0.0, [Connection() for _ in range(200)]
    lifetimes, closing = ConnectionLifetimes(10, 1000, lambda: now), {}
    for now in (0.0, 4.9, 7.5, 10.0):
        closing[now] = sum(map(lifetimes.must_close, connections))
    assert closing[0.0] == closing[4.9] == 0 < closing[7.5] < closing[10.0] == 200


def test_only_so_many_are_replaced_each_second():
    now, connections = 0.0, [Connection() for _ in range(10)]
    lifetimes, closing = ConnectionLifetimes(0, 3, lambda: now), {}
    for now in (0.0, 0.1, 0.9, 1.0):
        closing[now] = sum(map(lifetimes.must_close, connections))
    assert list(closing.values()) == [0, 3, 0, 3]
