"""A client that is killed: where a fault finds it, and what its successor makes of its history."""

import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.locks import KILLED
from faultlab.history.events import Event
from faultlab.history.operations import Operation, pair_events
from faultlab.locks import Hold
from faultlab.systems.locks.clients import acquire_failpoint
from faultlab.systems.locks.clients.acquire_failpoint import AcquireFailpoint
from faultlab.systems.locks.clients.record import Recorder

START_NS = 5
TENURE = ["pod/0-1", 7]


def start(file: Path, start_ns: int = START_NS) -> Recorder:
    recorder = Recorder("redis", "pod", start_ns)
    recorder.continue_in(file)
    return recorder


def read_operations(recorder: Recorder) -> list[Operation]:
    events = msgspec.json.Decoder(Event).decode_lines(recorder.read_lines(0))
    return pair_events(sorted(events, key=lambda event: event.time))


def test_a_successor_ends_the_tenure_and_the_write_of_a_killed_holder(tmp_path: Path) -> None:
    killed = start(tmp_path / "history")
    killed.begin(0, "acquire").end("ok", TENURE)
    killed.begin(0, "guarded", TENURE[0])

    successor = start(tmp_path / "history", start_ns=10**9)
    successor.begin(0, "acquire").end("fail")

    assert (successor.start_ns, successor.holds) == (START_NS, 1)
    assert successor.read_lines(0).startswith(killed.read_lines(0)), "a collector keeps its offset"
    operations = read_operations(successor)
    assert {(op.f, op.outcome, op.error) for op in operations} == {
        ("acquire", "ok", None),
        ("guarded", "info", KILLED),
        ("release", "ok", KILLED),
        ("acquire", "fail", None),
    }
    (release,) = (op for op in operations if op.f == "release")
    assert release.value == TENURE
    assert release.end is not None
    assert release.end < operations[-1].start
    assert operations[-1].process not in {op.process for op in operations[:-1]}


@pytest.mark.parametrize(("f", "outcome"), [("acquire", "info"), ("release", "ok")])
def test_an_open_call_is_ended_once_however_often_the_client_is_killed(
    tmp_path: Path, f: str, outcome: str
) -> None:
    start(tmp_path / "history").begin(0, f, TENURE)
    with (tmp_path / "history").open("ab") as file:
        file.write(b'{"process": 0, "ty')
    start(tmp_path / "history")
    (operation,) = read_operations(start(tmp_path / "history"))
    assert (operation.f, operation.outcome, operation.error) == (f, outcome, KILLED)


class SendingLock:
    """A lock whose attempts make the given numbers of requests. The last attempt succeeds."""

    def __init__(self, connection: socket.socket, steps: list[str]) -> None:
        self.attempts = 0
        self.requests: list[int] = []
        self._connection = connection
        self._steps = steps

    def acquire(self, name: str, *_: Any) -> Hold:
        for requests in self.requests:
            self.attempts += 1
            for _request in range(requests):
                self._connection.sendall(b"x")
                self._steps.append("request")
        return Hold(name, "", 0)


@pytest.fixture
def connection() -> Iterator[socket.socket]:
    near, far = socket.socketpair()
    with near, far:
        yield near


@pytest.mark.parametrize(
    ("first", "second", "expected"),
    [
        ([1], [1, 1], ["request", "request", "failpoint"]),
        ([0], [0], ["failpoint"]),
        ([2], [1, 1, 2], ["request", "request", "request", "failpoint", "request"]),
        ([1, 3], [3], ["request", "request", "failpoint", "request"]),
    ],
    ids=["one request", "unseen requests", "expiry in a second request", "a handshake first"],
)
def test_the_failpoint_lies_before_the_last_request_of_the_successful_attempt(
    monkeypatch: pytest.MonkeyPatch,
    connection: socket.socket,
    first: list[int],
    second: list[int],
    expected: list[str],
) -> None:
    steps: list[str] = []
    monkeypatch.setattr(acquire_failpoint, "is_awaited", lambda _: True)
    monkeypatch.setattr(acquire_failpoint, "moment", lambda _: steps.append("failpoint"))
    lock: Any = SendingLock(connection, steps)
    failpoint = AcquireFailpoint()
    for lock.requests in (first, second):
        steps.clear()
        failpoint.acquire(lock, "name", 1, 1)
    assert steps == expected
