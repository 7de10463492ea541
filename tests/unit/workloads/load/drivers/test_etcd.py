"""A load that speaks to etcd: the real one, and a gateway that answers as a test wants it to."""

import json
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import httpx
import pytest

from faultlab.checker import check
from faultlab.contract.load import Mix
from faultlab.load.drivers.contract import Misconfigured, NotSent, Unanswered
from faultlab.load.drivers.etcd import DEFINITE, EtcdConnection, SharedLogin
from faultlab.load.login import Login

from tests.unit.workloads.load.fake_member import serving
from tests.unit.workloads.load.stores import Load, etcd, members

pytestmark = pytest.mark.slow

REGISTERS = Mix(read=50, write=30, cas=20)
WRITES = Mix(read=0, write=1)
HEADER = {"header": {"raft_term": "3"}}

Answer = Callable[[str, dict[str, Any], str | None], tuple[int, dict[str, Any]]]
"""What comes of a path, a body and a token."""


class Gateway:
    """A fake of etcd's HTTP gateway."""

    def __init__(self, answer: Answer) -> None:
        self.answer = answer
        self.port = 0
        self.writes = 0
        self.version = {"etcdserver": "3.6.8"}


@contextmanager
def gateway(answer: Answer) -> Iterator[Gateway]:
    it = Gateway(answer)

    class Handler(BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"
        wbufsize = -1

        def do_GET(self) -> None:
            self._say(200, it.version)

        def do_POST(self) -> None:
            body = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            it.writes += self.path in ("/v3/kv/put", "/v3/kv/txn")
            self._say(*it.answer(self.path, body, self.headers["Authorization"]))

        def _say(self, status: int, document: dict[str, Any]) -> None:
            content = json.dumps(document).encode()
            self.send_response(status)
            if status == 200:
                self.send_header("Content-Length", str(len(content)))
            else:  # As etcd 3.4 does.
                self.send_header("Transfer-Encoding", "chunked")
                chunks = (b"%x\r\n%b\r\n" % (len(chunk), chunk) for chunk in (content[:1], content[1:]))
                content = b"".join(chunks) + b"0\r\nGrpc-Trailer-Content-Type: application/grpc\r\n\r\n"
            self.end_headers()
            self.wfile.write(content)

        def log_message(self, *_: Any) -> None: ...

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        server.daemon_threads = True
        it.port = server.server_address[1]
        thread = threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True)
        thread.start()
        try:
            yield it
        finally:
            server.shutdown()
            thread.join(5)


class Registers:
    """Two members of one store: the second has heard of nothing since `cut_off`."""

    def __init__(self) -> None:
        self._lock = threading.Lock()
        self._values: dict[str, str] = {}
        self._old: dict[str, str] | None = None

    def cut_off(self) -> None:
        self._old = dict(self._values)

    def first(self, path: str, body: dict[str, Any], _token: str | None) -> tuple[int, dict[str, Any]]:
        with self._lock:
            if path.endswith("range"):
                return 200, self._read(self._values, body["key"])
            if path.endswith("put"):
                self._values[body["key"]] = body["value"]
                return 200, HEADER
            (expected,), (put,) = body["compare"], body["success"]
            if self._values.get(expected["key"]) != expected["value"]:
                return 200, HEADER
            self._values[expected["key"]] = put["requestPut"]["value"]
            return 200, HEADER | {"succeeded": True}

    def second(self, path: str, body: dict[str, Any], token: str | None) -> tuple[int, dict[str, Any]]:
        if self._old is None:
            return self.first(path, body, token)
        if body.get("serializable"):
            return 200, self._read(self._old, body["key"])
        return 503, {"code": 14, "message": "etcdserver: request timed out"}

    def _read(self, values: dict[str, str], key: str) -> dict[str, Any]:
        return HEADER | ({"kvs": [{"value": values[key]}]} if key in values else {})


@pytest.mark.parametrize("reads", ["linearizable", "serializable"])
def test_registers_on_a_real_etcd_have_an_order(tmp_path: Path, reads: str) -> None:
    """One member has nobody to be behind."""
    with etcd(tmp_path) as port:
        load = Load(tmp_path, members(port), 4, speaks="etcd", mix=REGISTERS, reads=reads)
        load.each(100)
        events = load.finish()
    done = {event.f for event in events if event.type == "ok"}
    assert done == {"read", "write", "cas"}
    assert not [event for event in events if event.type == "info"]
    assert {event.term for event in events if event.type == "ok"} == {2}
    assert check(events, "cas-register").result == "valid"


@pytest.mark.parametrize(("reads", "verdict"), [("linearizable", "valid"), ("serializable", "invalid")])
def test_serializable_reads_at_a_member_that_is_cut_off_are_found_to_be_stale(
    tmp_path: Path, reads: str, verdict: str
) -> None:
    store = Registers()
    with gateway(store.first) as first, gateway(store.second) as second:
        load = Load(tmp_path, members(first.port, second.port), speaks="etcd", mix=REGISTERS, reads=reads)
        load.each(20)
        store.cut_off()
        load.each(20)
        assert check(load.events(), "cas-register").result == verdict
        last = [event.member for event in load.finish() if event.type == "ok"][-3:]
    assert last == ["m-0"] * 3, "the final read is linearizable in any case"


@pytest.mark.parametrize(
    ("status", "message", "outcome"),
    [
        *((400, message, "fail") for message in DEFINITE),
        (503, "etcdserver: request timed out", "info"),
        (503, "etcdserver: request timed out, possibly due to previous leader failure", "info"),
        (503, "etcdserver: request timed out, possibly due to connection lost", "info"),
        (503, "etcdserver: leader changed", "info"),
        (503, "etcdserver: server stopped", "info"),
        (429, "etcdserver: mvcc: database space exceeded", "info"),
        (500, "what nobody has heard of", "info"),
    ],
)
def test_a_write_has_failed_only_where_etcd_says_that_it_will_never_happen(
    tmp_path: Path, status: int, message: str, outcome: str
) -> None:
    refusal = {"code": 14, "message": message}
    with gateway(lambda path, *_: (status, refusal) if "put" in path else (200, HEADER)) as server:
        load = Load(tmp_path, members(server.port), speaks="etcd", mix=WRITES)
        load.each(1)
        completion = load.events()[-1]
    assert (completion.type, server.writes) == (outcome, 1)
    assert message in str(completion.error)


def test_a_login_is_shared_and_made_anew_when_the_member_has_forgotten_it(tmp_path: Path) -> None:
    known: list[str] = []

    def answer(path: str, body: dict[str, Any], token: str | None) -> tuple[int, dict[str, Any]]:
        if path.endswith("authenticate"):
            assert body == {"name": "ada", "password": "secret"}
            known.append(f"token-{len(known)}")
            return 200, HEADER | {"token": known[-1]}
        if token not in known[-1:]:
            return 401, {"code": 16, "message": "etcdserver: invalid auth token"}
        return 200, HEADER

    (tmp_path / "username").write_text("ada")
    (tmp_path / "password").write_text("secret")
    with gateway(answer) as server:
        load = Load(tmp_path, members(server.port), 3, speaks="etcd", mix=WRITES, login_dir=str(tmp_path))
        load.each(5)
        assert len(known) == 1
        known.append("of another")
        for client in load.clients:
            load.worker.run_one(client)
        events = [event for event in load.events() if event.type != "invoke"]
    assert [event.type for event in events[-3:]] == ["fail", "ok", "ok"]
    assert server.writes == len(events)


def test_a_real_etcd_admits_known_users_and_explains_refusals(tmp_path: Path) -> None:
    def connect(port: int, login: Login | None) -> EtcdConnection:
        return EtcdConnection(members(port)[0], 5, SharedLogin(login), False)

    with etcd(tmp_path, "--bcrypt-cost", "4") as port:
        connect(port, Login("root", "not asked for yet"))
        for path, body in (
            ("user/add", {"name": "root", "password": "secret"}),
            ("role/add", {"name": "root"}),
            ("user/grant", {"user": "root", "role": "root"}),
            ("enable", {}),
        ):
            url = f"http://127.0.0.1:{port}/v3/auth/{path}"
            assert httpx.post(url, json=body, trust_env=False).is_success
        assert connect(port, Login("root", "secret")).request(("SET", "k", "v"), 5).value == b"OK"
        with pytest.raises(NotSent, match="correct username and password"):
            connect(port, Login("root", "guess"))
        with pytest.raises(NotSent, match="name a Secret"):
            connect(port, None)


def test_what_is_no_etcd_is_reported_with_what_to_write() -> None:
    def connect(port: int) -> None:
        EtcdConnection(members(port)[0], 1, SharedLogin(None), False)

    with gateway(lambda *_: (200, HEADER)) as server:
        connect(server.port)
        server.version = {"version": "1.2"}
        with pytest.raises(Misconfigured, match=r"HTTP.*not etcd.*port or speaks"):
            connect(server.port)
    with serving(lambda _: None) as redis, pytest.raises(Unanswered, match="TLS"):
        connect(redis.port)


@pytest.mark.parametrize("login", [None, Login("root", "secret")])
def test_an_etcd_without_its_gateway_is_refused_with_the_flag_to_set(login: Login | None) -> None:
    with gateway(lambda *_: (404, {})) as server, pytest.raises(Misconfigured, match="--enable-grpc-gateway"):
        EtcdConnection(members(server.port)[0], 30, SharedLogin(login), False)


def test_values_are_the_bytes_that_they_were(tmp_path: Path) -> None:
    odd = "\udcff\x00é\r\n"
    with etcd(tmp_path) as port:
        way = EtcdConnection(members(port)[0], 5, SharedLogin(None), False)
        assert way.request(("GET", odd), 5).value is None
        way.request(("SET", odd, odd), 5)
        assert way.request(("GET", odd), 5).value == odd.encode("utf-8", "surrogateescape")
        assert way.request(("CAS", odd, odd, ""), 5).value == 1
        assert way.request(("CAS", odd, odd, ""), 5).value == 0
        assert way.request(("GET", odd), 5).value == b""
