"""etcd, 3.4 or later, by its JSON gateway: each operation is one request of the API v3, and none is retried.

| command | request | |
|---|---|---|
| GET | `kv/range` | `serializable` if the load's `reads` say so: the member answers from its own state |
| SET | `kv/put` | |
| CAS | `kv/txn` | puts where the value is the expected one |

etcd has no command that appends or counts: a client would have to read and swap until it wins, which is more
than one operation.

**What an error proves.** After the refusals in `DEFINITE`, the write will not happen. Every other error
leaves open whether it still will. That is true above all of 503, which ends a write that found no majority in
time. It is also true of "database space exceeded": etcd's `quotaApplierV3` applies the write first and
reports the full database afterwards.
"""

import base64
import re
import threading
import time
from collections.abc import Callable
from functools import partial
from typing import Any, Final

import hiredis
import msgspec

from faultlab.contract.load import LoadConfig
from faultlab.contract.member import PeerAddress
from faultlab.load.drivers.contract import (
    REFUSES_LOGIN,
    WANTS_LOGIN,
    ClientError,
    Connect,
    Driver,
    Indefinite,
    Misconfigured,
    NotSent,
    Reply,
    Unanswered,
)
from faultlab.load.drivers.tcp import TcpConnection
from faultlab.load.drivers.tls import TlsSettings, get_tls_settings
from faultlab.load.login import Login

_REFUSED_BEFORE_PROPOSAL: Final = "refused before it is proposed"
_REFUSED_WHEN_APPLIED: Final = "refused when it is applied, by every member alike"

DEFINITE: Final = {
    "etcdserver: too many requests": (
        f"{_REFUSED_BEFORE_PROPOSAL}: the member is too far behind with applying"
    ),
    "etcdserver: request is too large": _REFUSED_BEFORE_PROPOSAL,
    "etcdserver: no leader": (
        f"{_REFUSED_BEFORE_PROPOSAL}; a request that only waits for a leader ends in a timeout instead"
    ),
    "etcdserver: not capable": f"{_REFUSED_BEFORE_PROPOSAL}: the member is starting",
    "etcdserver: rpc not supported for learner": _REFUSED_BEFORE_PROPOSAL,
    "etcdserver: invalid auth token": f"{_REFUSED_BEFORE_PROPOSAL}: the member has forgotten the login",
    "etcdserver: user name is empty": f"{_REFUSED_BEFORE_PROPOSAL}: nobody is logged in",
    "raft proposal dropped": "the member's own Raft did not take it: no leader, or one that is handing over",
    "etcdserver: permission denied": _REFUSED_WHEN_APPLIED,
    "etcdserver: revision of auth store is old": (
        f"{_REFUSED_WHEN_APPLIED}: users or roles have changed since the login"
    ),
    "auth: revision in header is old": "the same, in other versions",
}
"""Messages after which a write certainly did not happen and will not, each with the reason (etcd's
`server/etcdserver/v3_server.go`, `apply` and `api/v3rpc`)."""

_LOGIN_EXPIRED_ERRORS: Final = (
    "etcdserver: invalid auth token",
    "etcdserver: revision of auth store is old",
    "auth: revision in header is old",
)


class _Header(msgspec.Struct):
    raft_term: str = "0"


class _KeyValue(msgspec.Struct):
    value: str = ""


class _GatewayResponse(msgspec.Struct):
    """The relevant fields of a gateway response, which omits zero, false and empty values."""

    header: _Header | None = None
    kvs: tuple[_KeyValue, ...] = ()
    succeeded: bool = False
    token: str = ""
    message: str = ""
    etcdserver: str = ""


_HEAD: Final = re.compile(
    rb"HTTP/1\.[01] (?P<status>\d{3}) .*\r\n"
    rb"(Content-Length: *(?P<length>\d{1,9})|Transfer-Encoding: *chunked)(\r\n|$)",
    re.DOTALL | re.IGNORECASE,
)
_CHUNK_SIZE: Final = re.compile(rb"[0-9a-fA-F]{1,7}\b")
MAX_HEAD_BYTES: Final = 65536
_DECODE: Final = msgspec.json.Decoder(_GatewayResponse).decode


class SharedLogin:
    """One login for all clients of a process: checking a password costs etcd a tenth of a second of CPU."""

    def __init__(self, login: Login | None) -> None:
        self.login = login
        self.lock = threading.Lock()
        self.token: str | None = None
        """The auth token; None if the next client has to log in."""


class EtcdConnection(TcpConnection):
    """A keep-alive connection to one member."""

    def __init__(
        self,
        member: PeerAddress,
        timeout_s: float,
        logged_in: SharedLogin,
        serializable: bool,
        tls: TlsSettings | None = None,
    ) -> None:
        """Connects and verifies that the server is etcd within `timeout_s`; raises NotSent."""
        deadline = time.monotonic() + timeout_s
        super().__init__(member.host, member.client_port, timeout_s, tls)
        self._name = f"{member.name} ({self.address})"
        self._logged_in = logged_in
        self._serializable = serializable
        try:
            self._handshake(deadline)
        except ClientError:
            self.close()
            raise

    def request(self, command: tuple[str, ...], timeout_s: float) -> Reply:
        """Sends `command` once, after logging in if needed, and returns its reply; an error reply starts with
        UNKNOWN unless the failure is definite. Closes the connection and raises Indefinite if the command
        gets no answer, or NotSent if the login gets none.
        """
        deadline = time.monotonic() + timeout_s
        path, body, result = _REQUESTS[command[0]](*command[1:])
        if command[0] == "GET" and self._serializable:
            body["serializable"] = True
        try:
            token = self._get_token(deadline)
        except Indefinite as error:
            self.close()
            raise NotSent(f"nothing was sent, as the login had no answer: {error}") from error
        except ClientError as error:
            return Reply(hiredis.ReplyError(f"NOLOGIN nothing was sent: {error}"))
        try:
            status, document = self._exchange("POST", path, body, deadline, token)
        except Indefinite:
            self.close()
            raise
        if status == 200 and document.header:
            return Reply(result(document), term=int(document.header.raft_term))
        if document.message in _LOGIN_EXPIRED_ERRORS and self._logged_in.token == token:
            self._logged_in.token = None
        unsure = "" if document.message in DEFINITE else "UNKNOWN "
        return Reply(hiredis.ReplyError(f"{unsure}{document.message or f'HTTP status {status}'}"))

    def _handshake(self, deadline: float) -> None:
        """Checks that the member is etcd with a JSON gateway, and logs in if a login is configured.

        Raises Misconfigured or Unanswered if the check fails.
        """
        try:
            _, document = self._exchange("GET", "/version", None, deadline)
            if not document.etcdserver:
                raise Misconfigured(f"{self._name} speaks HTTP, but is not etcd: correct port or speaks")
            probe = {"key": "AA==", "serializable": True}
            status, document = self._exchange("POST", "/v3/kv/range", probe, deadline)
            if status == 404:
                raise Misconfigured(
                    f"{self._name} is etcd, but has no JSON gateway on this port: use its client port, and "
                    "start it with --enable-grpc-gateway=true"
                )
            if self._logged_in.login is None and document.message == "etcdserver: user name is empty":
                raise Misconfigured(f"{self._name} {WANTS_LOGIN}")
        except Indefinite as error:
            hint = "it may want TLS or a client certificate, or may not be etcd"
            raise Unanswered(f"{self._name} does not answer as etcd does ({error}): {hint}") from error
        self._get_token(deadline)

    def _get_token(self, deadline: float) -> str:
        """Returns the auth token, logging in if needed; empty if no login is required.

        Raises NotSent if another client's login lasts beyond the deadline.
        """
        logged_in = self._logged_in
        if logged_in.login is None or logged_in.token is not None:
            return logged_in.token or ""
        if not logged_in.lock.acquire(timeout=max(deadline - time.monotonic(), 0)):
            raise NotSent("timed out waiting for another client's login")
        try:
            if logged_in.token is None:
                logged_in.token = self._log_in(logged_in.login, deadline)
            return logged_in.token
        finally:
            logged_in.lock.release()

    def _log_in(self, login: Login, deadline: float) -> str:
        """Returns a new auth token, or an empty string if etcd has authentication off.

        Raises Misconfigured for a wrong user or password, and NotSent for any other refusal.
        """
        body = {"name": login.name, "password": login.password}
        status, document = self._exchange("POST", "/v3/auth/authenticate", body, deadline)
        if status == 200:
            return document.token
        if document.message == "etcdserver: authentication is not enabled":
            return ""
        if "invalid user ID or password" in document.message:
            raise Misconfigured(f"{self._name} {REFUSES_LOGIN}")
        raise NotSent(f"{self._name} refuses the login: {document.message}")

    def _exchange(
        self, method: str, path: str, body: Any, deadline: float, token: str = ""
    ) -> tuple[int, _GatewayResponse]:
        """Sends one HTTP request and returns its status and document; raises Indefinite.

        A body that cannot be decoded becomes the document's message.
        """
        content = msgspec.json.encode(body) if body is not None else b""
        lines = [f"{method} {path} HTTP/1.1", f"Host: {self.address}", f"Content-Length: {len(content)}"]
        if token:
            lines.append(f"Authorization: {token}")
        self.send("\r\n".join([*lines, "", ""]).encode() + content, deadline)
        status, received = self._read_response(deadline)
        try:
            return status, _DECODE(received)
        except msgspec.DecodeError:
            return status, _GatewayResponse(message=received[:100].decode("utf-8", "replace").strip())

    def _read_response(self, deadline: float) -> tuple[int, bytes]:
        """Reads a response, and returns its status and content.

        `http.client` would take a fifth of the time that an operation costs the load (90 us), and bring `ssl`
        into the process before gevent has patched it.
        """
        received = self.receive(deadline)
        while b"\r\n\r\n" not in received and len(received) < MAX_HEAD_BYTES and received.startswith(b"HTTP"):
            received += self.receive(deadline)
        head, _, content = received.partition(b"\r\n\r\n")
        match = _HEAD.match(head)
        if not match:
            raise Indefinite(f"not an answer in HTTP with a length: {head[:100]!r}")
        if match["length"] is None:
            return int(match["status"]), self._read_chunked_body(content, deadline)
        length = int(match["length"])
        while len(content) < length:
            content += self.receive(deadline)
        return int(match["status"]), content

    def _read_chunked_body(self, buffer: bytes, deadline: float) -> bytes:
        """Reads and returns the chunked body that begins in `buffer`, or raises Indefinite. etcd 3.4 sends
        errors that way, with trailers.
        """

        def read_line(at_least: int = 0) -> bytes:
            nonlocal buffer
            while (end := buffer.find(b"\r\n", at_least)) < 0:
                buffer += self.receive(deadline)
            taken = buffer[:end]
            buffer = buffer[end + 2 :]
            return taken

        content = b""
        while size := _CHUNK_SIZE.match(read_line()):
            if not (length := int(size[0], 16)):
                while read_line():  # Trailers.
                    pass
                return content
            content += read_line(length)
        raise Indefinite("invalid chunk size in an HTTP response")


_Request = tuple[str, dict[str, Any], Callable[[_GatewayResponse], Any]]


def _build_get(key: str) -> _Request:
    """Returns the path, body and reply decoder of a range request for one key."""
    return "/v3/kv/range", {"key": _encode_base64(key)}, _decode_value


def _build_set(key: str, value: str) -> _Request:
    """Returns the path, body and reply decoder of a put. The decoded reply is always `OK`."""
    return "/v3/kv/put", {"key": _encode_base64(key), "value": _encode_base64(value)}, lambda _: b"OK"


def _build_cas(key: str, expected: str, new: str) -> _Request:
    """Returns a transaction that writes `new` if the key holds `expected`. Its reply decodes to 1 or 0."""
    compare = {
        "key": _encode_base64(key),
        "target": "VALUE",
        "result": "EQUAL",
        "value": _encode_base64(expected),
    }
    put = {"key": _encode_base64(key), "value": _encode_base64(new)}
    body = {"compare": [compare], "success": [{"requestPut": put}]}
    return "/v3/kv/txn", body, lambda document: int(document.succeeded)


def _decode_value(document: _GatewayResponse) -> bytes | None:
    """Returns the value in a range response, or None if the key does not exist."""
    return base64.b64decode(document.kvs[0].value) if document.kvs else None


def _encode_base64(text: str) -> str:
    return base64.b64encode(text.encode("utf-8", "surrogateescape")).decode()


_REQUESTS: Final[dict[str, Callable[..., _Request]]] = {
    "GET": _build_get,
    "SET": _build_set,
    "CAS": _build_cas,
}


def _make_connect(config: LoadConfig, login: Login | None) -> Connect:
    """Returns a function that opens etcd connections, which all share one login token."""
    return partial(
        EtcdConnection,
        logged_in=SharedLogin(login),
        serializable=config.reads == "serializable",
        tls=get_tls_settings(config),
    )


DRIVER: Final = Driver(
    ("read", "write", "cas"), _make_connect, reads=("linearizable", "serializable"), protocol="HTTP"
)
