"""The errors of client libraries get their kind, as exceptions, wrapped, or as text.

Libraries that the lab depends on raise their errors here. For the others, the classes and messages are those
that the real library gave against a server that refused, reset or ignored the connection.
"""

import http.server
import socket
import threading
import xmlrpc.client
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from enum import IntEnum
from typing import Any

import grpc
import httpx
import psycopg
import pytest
import redis
import websocket

from faultlab.load.service.error_kinds import find_status
from faultlab.load.service.outcomes import classify_failure, describe_rejection, is_unanswered


def kind_of(error: object, status: int | None = None) -> str:
    return classify_failure(error, status)[1].partition(":")[0]


def raised(call: Callable[[], object]) -> Exception:
    try:
        call()
    except Exception as error:
        return error
    raise AssertionError("nothing was raised")


def wrapped(error: Exception) -> Exception:
    outer = RuntimeError("the checkout failed")
    outer.__cause__ = error
    return outer


@contextmanager
def port_that(does: str) -> Iterator[int]:
    with socket.socket() as server:
        server.bind(("127.0.0.1", 0))
        if does == "is silent":
            server.listen()
        yield server.getsockname()[1]


def call_grpc(port: int, timeout_s: float) -> None:
    with grpc.insecure_channel(f"127.0.0.1:{port}", [("grpc.enable_http_proxy", 0)]) as channel:
        channel.unary_unary("/Quotes/Get")(b"", timeout=timeout_s)


CLIENTS: dict[str, Callable[[int, float], object]] = {
    "grpc": call_grpc,
    "httpx": lambda port, wait: httpx.get(f"http://127.0.0.1:{port}", timeout=wait, trust_env=False),
    "redis": lambda port, wait: redis.Redis("127.0.0.1", port, socket_timeout=wait, retry=None).get("a"),
    "websocket": lambda port, wait: websocket.create_connection(f"ws://127.0.0.1:{port}", wait),
    "psycopg": lambda port, wait: psycopg.connect(host="127.0.0.1", port=port, connect_timeout=max(wait, 2)),
}


@pytest.mark.slow
@pytest.mark.parametrize("client", CLIENTS)
@pytest.mark.parametrize(
    ("does", "timeout_s", "kind"), [("refuses", 30, "connection"), ("is silent", 0.1, "timeout")]
)
def test_a_real_clients_error_keeps_its_kind_in_any_form(
    client: str, does: str, timeout_s: float, kind: str
) -> None:
    with port_that(does) as port:
        error = raised(lambda: CLIENTS[client](port, timeout_s))
    forms = error, str(error), wrapped(error), Exception(error), Exception(f"call failed: {error}")
    assert [kind_of(form) for form in forms] == [kind] * len(forms)
    assert is_unanswered(error)


class Unavailable(http.server.BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_error(503)

    def log_message(self, *_: Any) -> None:
        pass


@pytest.mark.parametrize(
    "call",
    [
        lambda url: xmlrpc.client.ServerProxy(url).quote(),
        lambda url: httpx.post(f"{url}/timeout", content=b"x", trust_env=False).raise_for_status(),
    ],
)
def test_a_status_is_found_in_the_error_of_a_client_that_reports_no_response(call: Any) -> None:
    with http.server.HTTPServer(("127.0.0.1", 0), Unavailable) as server:
        threading.Thread(target=server.handle_request, daemon=True).start()
        error = raised(lambda: call(f"http://127.0.0.1:{server.server_port}"))
    assert (classify_failure(error, None), find_status(error)) == (("fail", "status: 503"), 503)
    assert not is_unanswered(error)


def like(classes: str, *arguments: object, **fields: object) -> Exception:
    """`classes` are the name of its class, and those of its ancestors."""
    kind: type[Exception] = Exception
    for name in reversed(classes.split()):
        kind = type(name, (kind,), {})
    error = kind(*arguments)
    vars(error).update(fields)
    return error


def rpc_error(code: str, details: str = "") -> Exception:
    return grpc.aio.AioRpcError(grpc.StatusCode[code], grpc.aio.Metadata(), grpc.aio.Metadata(), details)


MQTTErrorCode = IntEnum("MQTTErrorCode", {"MQTT_ERR_NO_CONN": 4, "MQTT_ERR_CONN_LOST": 7})
ERRORS: dict[str, list[object]] = {
    "timeout": [
        rpc_error("DEADLINE_EXCEEDED"),
        grpc.StatusCode.DEADLINE_EXCEEDED,
        "DEADLINE_EXCEEDED",
        "Deadline Exceeded",
        "timeout",
        "Keep alive timeout",
        psycopg.errors.QueryCanceled("canceling statement"),
        like(
            "ConnectionError SocketIOError", "HTTPConnectionPool(port=80): Read timed out. (read timeout=1)"
        ),
        like("KafkaTimeoutError KafkaError", "Failed to update metadata after 1.0 secs."),
        'KafkaError{code=_MSG_TIMED_OUT,val=-192,str="Local: Message timed out"}',
        like("CatchResponseError", "Page.goto: Timeout 1000ms exceeded."),
        like("TimeoutException WebDriverException"),
        like("OperationalError", 'connection to server at "db", port 5432 failed: timeout expired'),
        like("OperationalError", 2013, "Lost connection to MySQL server during query (timed out)"),
        like("ExecutionTimeout OperationFailure", "operation exceeded time limit"),
        like("OperationTimedOut DriverException"),
        like("AMQPConnectorStackTimeout"),
        ExceptionGroup("in a task group", [TimeoutError()]),
    ],
    "connection": [
        rpc_error("UNAVAILABLE", "upstream timed out"),
        "UNAVAILABLE",
        "Socket closed",
        MQTTErrorCode.MQTT_ERR_NO_CONN,
        MQTTErrorCode.MQTT_ERR_CONN_LOST,
        'KafkaError{code=_ALL_BROKERS_DOWN,val=-187,str="1/1 brokers are down"}',
        like("BadNamespaceError", "/ is not a connected namespace."),
        websocket.WebSocketConnectionClosedException(),
        like("CatchResponseError", "Page.goto: net::ERR_EMPTY_RESPONSE at http://web/"),
        like("Error", "APIRequestContext.get: socket hang up (ECONNRESET)"),
        like("ServerDisconnectedError ClientError"),
        psycopg.errors.AdminShutdown(),
        like("OperationalError", "server closed the connection unexpectedly"),
        like("InterfaceError", "connection already closed"),
        like("InterfaceError", 0, ""),
        like("InterfaceError", "2013: Lost connection to MySQL server during query", sqlstate="HY000"),
        like("ServerSelectionTimeoutError ConnectionFailure", "db:27017: [Errno 111] Connection refused"),
        like("AutoReconnect ConnectionFailure", "connection closed (socketTimeoutMS: 20000.0ms)"),
        like("NoHostAvailable", "Unable to complete the operation against any hosts", {}),
        like("AMQPConnectionError"),
        like("ConnectionClosedError HTTPClientError"),
    ],
    "status": [
        like("ClientResponseError", status=503),
        like("ApiError", status_code=429),
        like("ClientError", response={"ResponseMetadata": {"HTTPStatusCode": 503}}),
        "HTTP 504 Gateway Timeout",
        "503 Server Error: Service Unavailable for url: http://web/",
    ],
    "rejected": [
        rpc_error("NOT_FOUND", "no such timeout"),
        str(rpc_error("INVALID_ARGUMENT", "connection refused")),
        wrapped(psycopg.errors.UniqueViolation("Key (name)=(timeout) already exists")),
        redis.ResponseError("timeout is negative"),
        xmlrpc.client.Fault(1, "connection refused"),
        AssertionError("expected status 404 after the timeout"),
        KeyError("timeout"),
        like("CatchResponseError", "the cart is empty"),
    ],
    "unclassified": [
        rpc_error("INTERNAL"),
        like("LinkError", "E42"),
        Exception("GET /timeout gave no items"),
        'duplicate key value violates unique constraint "timeout_idx"',
        7,
    ],
}


@pytest.mark.parametrize(("kind", "error"), [(kind, error) for kind in ERRORS for error in ERRORS[kind]])
def test_an_error_has_its_kind(kind: str, error: object) -> None:
    assert kind_of(error) == kind


def test_a_grpc_error_is_recorded_by_its_code_and_may_have_taken_effect() -> None:
    error = rpc_error("DEADLINE_EXCEEDED", "Deadline Exceeded")
    assert classify_failure(error, None) == ("info", "timeout: DEADLINE_EXCEEDED: Deadline Exceeded")


@pytest.mark.parametrize("words", ["upstream timed out", "StatusCode.UNAVAILABLE", "got status 503"])
def test_the_words_in_which_a_file_fails_an_answer_are_not_read(words: str) -> None:
    assert classify_failure(like("CatchResponseError", words), 200) == ("fail", f"rejected: {words}")


def test_an_exception_that_is_its_own_cause_or_whose_property_raises_does_no_harm() -> None:
    error = type("Odd", (Exception,), {"status_code": property(lambda _: 1 / 0)})()
    error.original = error
    assert classify_failure(error, None) == ("fail", "unclassified: Odd")


def test_a_tasks_exception_is_unclassified_only_if_it_may_be_a_clients() -> None:
    assert describe_rejection(ValueError("no price"), "line 3") == "rejected: line 3"
    assert describe_rejection(rpc_error("NOT_FOUND"), "line 3") == "rejected: line 3"
    for error in (wrapped(rpc_error("INTERNAL")), Exception("StatusCode.INTERNAL"), Exception("HTTP 503")):
        assert describe_rejection(error, "line 3") == "unclassified: line 3"
