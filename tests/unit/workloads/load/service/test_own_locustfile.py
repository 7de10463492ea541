"""The real load process with a user's Locust file, against a service on the loopback interface."""

import datetime
import json
import re
import ssl
import subprocess
import textwrap
import zipfile
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import msgspec
import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from faultlab.history.events import Event
from faultlab.history.operations import Operation, pair_events
from faultlab.load.main import YEAR_S

from tests.support.polling import wait_until
from tests.support.sentences import Mentioning, assert_mentions
from tests.unit.workloads.load.program import COMMAND, fetch, running, wait_for_status
from tests.unit.workloads.load.service.fake_service import SLOW_S, Service, serving

pytestmark = pytest.mark.slow

PLAIN = """
    import time

    from locust import HttpUser, between, task


    class Visitor(HttpUser):
        host = "https://shop.invalid"
        wait_time = between(0.01, 0.03)

        def on_start(self):
            self.client.post("/login", json={"user": "ann"})

        @task
        def front_page(self):
            self.client.get("/")

        @task(3)
        def browse(self):
            for number in range(3):
                self.client.get(f"/product?id={number}", name="/product")
                time.sleep(0.01)
"""

EVERY_OUTCOME = """
    import socket
    from pathlib import Path

    import gevent
    from locust import FastHttpUser, HttpUser, User, constant, events, task

    from paths import BROKEN

    @events.test_stop.add_listener
    def stopped(**_):
        Path("stopped").touch()

    def everything(user):
        client, tag = user.client, type(user).__name__
        client.get("/login", name=f"{tag} login")
        client.get(f"/{tag}", name=f"{tag} login")
        client.get(BROKEN, name=f"{tag} status")
        client.post("/drop", name=f"{tag} dropped")
        with client.get("/", name=f"{tag} failure", catch_response=True) as answer:
            answer.failure("no cart")
        with client.get(BROKEN, name=f"{tag} success", catch_response=True) as answer:
            answer.success()
        try:
            with client.get("/", name=f"{tag} raises", catch_response=True):
                raise KeyError("price")
        except KeyError:
            pass
        client.get("/", name=f"{tag} forgotten", catch_response=True)
        gevent.joinall([gevent.spawn(client.get, "/slow", name=f"{tag} together") for _ in range(3)])
        client.get("/hang", name=f"{tag} hangs")

    class Plain(HttpUser):
        tasks = [everything]

    class Fast(FastHttpUser):
        tasks = [everything]

    class Impatient(HttpUser):
        wait_time = constant(600)

        @task
        def ask(self):
            self.client.get("/hang", name="timeout", timeout=0.2)

    class Custom(User):
        @task
        def talk(self):
            connection = socket.create_connection(("127.0.0.1", int(self.host.rpartition(":")[2])))
            with events.request.measure("RAW", "slow", context={"member": "db-0"}):
                connection.sendall(b"GET /slow HTTP/1.1\\r\\n\\r\\n")
                connection.recv(1000)
            connection.sendall(b"GET /hang HTTP/1.1\\r\\n\\r\\n")
            connection.recv(1000)
"""


def _config(path: Path, port: int, code: str | None, own: Any = None, **settings: Any) -> Path:
    members = [{"name": "shop", "host": "127.0.0.1", "clientPort": port}]
    document = {"name": "demo", "members": members, "speaks": "http", "users": 4, "dataDir": str(path)}
    if code is not None:
        (path / "own").mkdir(exist_ok=True)
        (path / "own" / "locustfile.py").write_text(textwrap.dedent(code).lstrip())
        settings["locustfile"] = {"path": str(path / "own" / "locustfile.py"), **(own or {})}
    (path / "config.json").write_text(json.dumps(document | settings))
    return path / "config.json"


def _requests(base: str) -> dict[str, list[Operation]]:
    """Ends the load, and returns its history by key, which must be well formed and agree with the status."""
    fetch(f"{base}/faultlab/finish", "POST")
    status = wait_for_status(base, lambda status: status["phase"] == "finished")
    events = msgspec.json.Decoder(Event).decode_lines(fetch(f"{base}/faultlab/history"))
    assert [event.time for event in events] == sorted(event.time for event in events)
    operations = pair_events(events)
    for outcome in ("ok", "fail", "info"):
        assert status[outcome] == sum(operation.outcome == outcome for operation in operations)
    by_key = defaultdict(list)
    for operation in operations:
        assert operation.f == "request"
        assert operation.completed is not None
        by_key[str(operation.key)].append(operation)
    return by_key


def _at_least(count: int, outcome: str = "ok") -> Callable[[dict[str, Any]], bool]:
    return lambda status: status[outcome] >= count


def test_a_crash_leaves_a_traceback_in_the_log(tmp_path: Path, unused_tcp_port: int) -> None:
    config = _config(tmp_path, 9, "import faulthandler\nfaulthandler._sigsegv()")
    with running(config, unused_tcp_port):
        wait_until(
            (tmp_path / "load.log").read_text, holds=lambda log: 'locustfile.py", line 2 in <module>' in log
        )
    assert "Segmentation fault" in (tmp_path / "load.log").read_text()


def test_a_greenlet_that_waited_since_before_an_audit_can_be_killed(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    code = """
import sys, gevent
waiting = gevent.spawn(lambda: gevent.sleep(60))
gevent.sleep(0)
sys.settrace(lambda *_: None)  # as during an audit
waiting.kill()
sys.settrace(None)
print("killed" + " the greenlet")
"""
    with running(_config(tmp_path, 9, code), unused_tcp_port):
        log = wait_until((tmp_path / "load.log").read_text, holds=re.compile("the greenlet|Fatal").search)
    assert "killed the greenlet" in log


def test_the_threads_of_the_resolver_outlast_the_load(tmp_path: Path, unused_tcp_port: int) -> None:
    code = "import gevent\nprint('idle for', gevent.get_hub().threadpool._idle_task_timeout)"
    with running(_config(tmp_path, 9, code), unused_tcp_port):
        log = wait_until((tmp_path / "load.log").read_text, holds=lambda log: "idle for" in log)
    assert f"idle for {YEAR_S}" in log


@pytest.mark.parametrize("workers", [1, pytest.param(2, marks=pytest.mark.soak)])
def test_a_plain_file_runs_as_it_is_and_its_requests_are_the_history(
    tmp_path: Path, workers: int, unused_tcp_port: int
) -> None:
    with serving() as service:
        config = _config(tmp_path, service.server_port, PLAIN, workers=workers)
        with running(config, unused_tcp_port) as base:
            status = wait_for_status(base, _at_least(100))
            assert (status["phase"], status["users"]) == ("running", 4)
            assert b"faultlab/page/tab.js" in fetch(base)
            requests = _requests(base)
            assert b"GET,/product," in fetch(f"{base}/stats/requests/csv") or workers > 1
            assert not [
                change for change in wait_for_status(base, bool)["changes"] if change["by"] != "machine"
            ]
    assert set(requests) == {"POST /login", "GET /", "GET /product"}
    assert len(requests["POST /login"]) == 4
    assert (service.cookies["/login"], service.cookies["/product?id=0"]) == (None, "session=1")
    everything = [request for same_key in requests.values() for request in same_key]
    assert {(request.outcome, request.result, request.last_member) for request in everything} == {
        ("ok", 200, "web-1")
    }
    assert len({request.process for request in everything}) == 4, "one for each user"
    assert 0 <= len(service.paths) - len(everything) <= 4 * 3, "all but the rest of the last tasks"


OTHER_CLIENTS = """
    import xmlrpc.client

    from locust import User, constant, task

    class LinkError(Exception):
        pass

    class Caller(User):
        wait_time = constant(600)

        @task
        def call(self):
            errors = xmlrpc.client.ProtocolError("/", 503, "Busy", {}), "Deadline Exceeded", LinkError("E42")
            for number, error in enumerate(errors):
                self.environment.events.request.fire(
                    request_type="RPC", name=number, response_time=1, response_length=0, exception=error
                )
            self.environment.events.request.fire(
                request_type="RPC", name="last", response_time=1, response_length=0
            )
            raise LinkError("E43")
"""


def test_the_errors_of_other_clients_are_in_the_history_with_their_kind_and_status(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    with serving() as service:
        config = _config(tmp_path, service.server_port, OTHER_CLIENTS, users=1)
        with running(config, unused_tcp_port) as base:
            wait_for_status(base, _at_least(3, "fail"))
            requests = _requests(base)
    assert {key: (only.error.partition(":")[0], only.result) for key, (only,) in requests.items()} == {
        "RPC 0": ("status", 503),
        "RPC 1": ("timeout", None),
        "RPC 2": ("unclassified", None),
        "RPC last": ("unclassified", None),
    }


def test_every_way_in_which_a_request_can_end_is_in_the_history(tmp_path: Path, unused_tcp_port: int) -> None:
    with serving() as service:
        config = _config(tmp_path, service.server_port, EVERY_OUTCOME)
        (tmp_path / "own" / "paths.py").write_text("BROKEN = '/broken'")
        with running(config, unused_tcp_port) as base:
            wait_for_status(base, lambda _: service.paths.count("/hang") == 4)
            requests = _requests(base)
            wait_for_status(base, lambda _: (tmp_path / "locustfile" / "stopped").exists())
    seen = {
        key: [(request.outcome, (request.error or "").partition(":")[0]) for request in some]
        for key, some in requests.items()
    }
    expected = {
        "GET timeout": [("info", "timeout")],
        "RAW slow": [("ok", "")],
        "TASK talk": [("info", "timeout")],
    }
    for user in ("Plain", "Fast"):
        expected |= {
            f"GET {user} login": [("ok", "")] * 2,
            f"GET {user} status": [("fail", "status")],
            f"POST {user} dropped": [("info", "connection")],
            f"GET {user} failure": [("fail", "rejected")],
            f"GET {user} success": [("ok", "")],
            f"GET {user} raises": [("fail", "rejected")],
            f"GET {user} forgotten": [("ok", "")],
            f"GET {user} together": [("ok", "")] * 3,
            f"GET {user} hangs": [("info", "timeout")],
        }
    assert seen == expected
    assert service.cookies["/Fast"] == "session=1"
    assert requests["GET Fast status"][0].error == "status: 503"
    assert requests["GET Plain failure"][0].error == "rejected: no cart"
    assert requests["GET Fast raises"][0].error == "rejected: KeyError: 'price'"
    assert requests["RAW slow"][0].last_member == "db-0"
    for request in (*requests["GET Plain together"], *requests["RAW slow"], *requests["GET Fast hangs"]):
        assert (request.latency or 0) >= SLOW_S * 1e9
    assert len({request.process for request in requests["GET Fast together"]}) == 3


@pytest.mark.soak
@pytest.mark.parametrize("workers", [1, 2])
def test_a_shape_sets_the_users_and_ends_the_load(tmp_path: Path, workers: int, unused_tcp_port: int) -> None:
    shape = """
    from locust import LoadTestShape

    class Short(LoadTestShape):
        def tick(self):
            return None if self.runner.stats.total.num_requests > 50 else (2, 10)
    """
    with serving() as service:
        config = _config(tmp_path, service.server_port, PLAIN + shape, workers=workers)
        with running(config, unused_tcp_port) as base:
            status = wait_for_status(base, lambda status: status["phase"] == "finished")
            assert len(_requests(base)["POST /login"]) == 2
    assert (status["shapedBy"], status["ended"]) == ("Short", Mentioning("locustfile"))
    assert [change["what"] for change in status["changes"] if change["by"] != "machine"] == ["ended"]


@pytest.mark.soak
@pytest.mark.parametrize(("speaks", "key"), [("http", "GET /"), ("tcp", "TCP connect")])
def test_without_a_file_users_keep_a_rate_and_notice_a_service_that_is_gone(
    tmp_path: Path, speaks: str, key: str, unused_tcp_port_factory: Callable[[], int]
) -> None:
    arrival = {"mode": "constantRate", "operationsPerSecond": 50}
    with serving() as service:
        config = _config(tmp_path, service.server_port, None, speaks=speaks, arrival=arrival)
        with running(config, unused_tcp_port_factory()) as base:
            wait_for_status(base, _at_least(50))
            requests = _requests(base)
    assert set(requests) == {key}
    due = sorted(request.due for request in requests[key])
    assert (due[40] - due[10]) / 1e9 == pytest.approx(30 / 50, rel=0.05)
    config = _config(tmp_path, service.server_port, None, speaks=speaks, stop={"operations": 10})
    with running(config, unused_tcp_port_factory()) as base:
        wait_for_status(base, lambda status: status["phase"] == "finished")
        errors = {(request.outcome, request.error) for request in _requests(base)[key]}
    assert errors == {("fail", "connection: Connection refused")}


@pytest.mark.soak
@pytest.mark.parametrize(
    ("code", "message"),
    [
        ("import locust\n\ndef f(:\n", "locustfile.py, line 3: SyntaxError: invalid syntax"),
        ("\n".join(["import os", "import no_such"]), "locustfile.py, line 2: ModuleNotFoundError: No module"),
        ("import os\n", "locustfile.py has no user class"),
    ],
)
def test_a_file_that_cannot_be_loaded_ends_the_process_with_one_line(
    tmp_path: Path, code: str, message: str
) -> None:
    command = [*COMMAND, "--config", str(_config(tmp_path, 1, code)), "--headless", "--run-time", "1s"]
    done = subprocess.run(command, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 2
    (line,) = done.stderr.splitlines()
    assert line.startswith(message)


@pytest.mark.soak
def test_a_file_whose_tasks_only_raise_fails_the_load(tmp_path: Path, unused_tcp_port: int) -> None:
    code = PLAIN.replace("self.client.post", "self.clint.post")
    with (
        serving() as service,
        running(_config(tmp_path, service.server_port, code), unused_tcp_port) as base,
    ):
        status = wait_for_status(base, lambda status: status["phase"] == "failed")
    assert_mentions(status["message"], "no user", "locustfile.py, line 11: AttributeError")


@contextmanager
def _serving_tls(folder: Path, name: str) -> Iterator[Service]:
    """The certificate, which is its own CA, is in `ca.crt`."""
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.datetime.now(datetime.UTC)
    subject = x509.Name.from_rfc4514_string(f"CN={name}")
    day = datetime.timedelta(days=1)
    certificate = (
        x509.CertificateBuilder(subject, subject, key.public_key(), 1, now - day, now + day)
        .add_extension(x509.SubjectAlternativeName([x509.DNSName(name)]), critical=False)
        .sign(key, hashes.SHA256())
    )
    pem = serialization.Encoding.PEM
    (folder / "ca.crt").write_bytes(certificate.public_bytes(pem))
    private = key.private_bytes(pem, serialization.PrivateFormat.PKCS8, serialization.NoEncryption())
    (folder / "tls.key").write_bytes(private)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(folder / "ca.crt", folder / "tls.key")
    with serving(context) as service:
        yield service


@pytest.mark.extended
@pytest.mark.parametrize(("name", "outcome"), [("shop.example", "ok"), ("other.example", "fail")])
def test_both_http_clients_verify_the_service_with_the_ca(
    tmp_path: Path, name: str, outcome: str, unused_tcp_port: int
) -> None:
    code = """
    from locust import FastHttpUser, HttpUser, constant

    def ask(user):
        user.client.get("/", name=type(user).__name__)

    class Plain(HttpUser):
        tasks, wait_time = [ask], constant(600)

    class Fast(FastHttpUser):
        tasks, wait_time = [ask], constant(600)
    """
    with _serving_tls(tmp_path, "shop.example") as service:
        config = _config(
            tmp_path, service.server_port, code, caFile=str(tmp_path / "ca.crt"), serverName=name
        )
        with running(config, unused_tcp_port) as base:
            wait_for_status(base, lambda status: status["ok"] + status["fail"] + status["info"] == 4)
            requests = _requests(base)
    assert set(requests) == {"GET Plain", "GET Fast"}
    for some in requests.values():
        assert {request.outcome for request in some} == {outcome}, some
        assert outcome == "ok" or "certificate verify failed" in (some[0].error or "")


@pytest.mark.soak
def test_requirements_are_installed_from_the_index(tmp_path: Path, unused_tcp_port: int) -> None:
    project = tmp_path / "index" / "shop-paths"
    project.mkdir(parents=True)
    name, info = "shop_paths-1.0-py3-none-any.whl", "shop_paths-1.0.dist-info"
    (project / "index.html").write_text(f'<a href="{name}">{name}</a>')
    with zipfile.ZipFile(project / name, "w") as wheel:
        wheel.writestr("shop_paths.py", "HOME = '/installed'")
        wheel.writestr(f"{info}/METADATA", "Metadata-Version: 2.1\nName: shop-paths\nVersion: 1.0\n")
        wheel.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr(f"{info}/RECORD", "")
    code = PLAIN.replace("import time", "import time, shop_paths").replace('"/login"', "shop_paths.HOME")
    own = {"requirements": ["shop-paths==1.0"], "indexUrl": (tmp_path / "index").as_uri()}
    with serving() as service:
        with running(_config(tmp_path, service.server_port, code, own), unused_tcp_port) as base:
            wait_for_status(base, _at_least(4))
        assert "/installed" in service.paths
