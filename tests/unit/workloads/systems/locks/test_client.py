"""What a client does when it cannot keep its lock, and when it takes too long itself."""

import functools
import threading
import time
from typing import Any
from unittest.mock import Mock

import msgspec
import pytest

from faultlab.contract.locks import LOST, LockersConfig
from faultlab.history.events import Event
from faultlab.history.operations import Operation, pair_events
from faultlab.locks import Busy, Hold, Lost, Unsure
from faultlab.locks.servers import NoAnswer
from faultlab.systems.locks.clients import client
from faultlab.systems.locks.clients.client import Client
from faultlab.systems.locks.clients.record import Recorder

from tests.support.deadlines import assert_in_time, retry_if_late

pytestmark = pytest.mark.slow

LEASE_S = 1.2


class Lock:
    """A lock that is granted once, and extended as long as `answers` allows."""

    attempts = 1

    def __init__(self, stopping: threading.Event, *, answers: bool) -> None:
        self.stopping, self.answers = stopping, answers
        self.until = 0.0

    def acquire(self, name: str, lease_s: float, _wait_s: float | None) -> Hold:
        self.until = time.monotonic() + lease_s
        return Hold(name, "secret", self.until)

    def extend(self, tenure: Hold, lease_s: float) -> Hold:
        if not self.answers:
            raise Unsure("no answer")
        self.until = time.monotonic() + lease_s
        return tenure._replace(valid_until=self.until)

    def release(self, _tenure: Hold) -> None:
        self.stopping.set()

    def close(self) -> None:
        pass


class Guard:
    """A guard that replies at once, except to a write, which waits for `writable`."""

    def __init__(self, writable: threading.Event, _timeout_s: float) -> None:
        self.writable = writable

    def send(self, command: str, *_: Any) -> list[Any]:
        if command == "WRITE":
            assert self.writable.wait(30)
        return [{"CLOCK": 1, "WRITE": [1, 1], "CONTENTS": b"{}"}.get(command, b"OK")]

    def close(self) -> None:
        pass


@pytest.mark.parametrize(("answers", "work_s", "notice"), [(False, 30.0, 0.5), (True, 0.1, 0.05)])
def test_a_client_hears_before_the_end_that_it_loses_its_lock_and_keeps_none_for_ever(
    monkeypatch: pytest.MonkeyPatch, answers: bool, work_s: float, notice: float
) -> None:
    """One that gets no answer, and one that hangs in its write."""
    monkeypatch.setattr(client, "NOTICE_SHARE", notice)
    retry_if_late(functools.partial(_loses_its_lock, monkeypatch, answers, work_s))


def _loses_its_lock(monkeypatch: pytest.MonkeyPatch, answers: bool, work_s: float, scale: int) -> None:
    lease_s = LEASE_S * scale
    stopping = threading.Event()
    lock = Lock(stopping, answers=answers)
    config = LockersConfig(
        "pod", "x", "", "", clients=1, lease_ms=round(lease_s * 1000), work_ms=int(work_s * 1000)
    )
    recorder = Recorder("x", "pod", time.monotonic_ns())
    writable, begin = threading.Event(), recorder.begin

    def begin_and_free_the_write(number: int, f: str, *args: Any, **options: Any) -> Any:
        attempt = begin(number, f, *args, **options)
        if f == LOST or not answers:
            writable.set()
        return attempt

    monkeypatch.setattr(recorder, "begin", begin_and_free_the_write)
    guard: Any = functools.partial(Guard, writable)
    contender = Client(0, config, lambda: lock, guard, recorder, stopping)  # type: ignore[arg-type,return-value]
    contender.open()
    while not contender.is_stopping:
        contender.contend()
    contender.close()
    events = sorted(msgspec.json.Decoder(Event).decode_lines(recorder.read_lines(0)), key=lambda e: e.time)
    by_name: dict[str, Operation] = {op.f: op for op in pair_events(events)}
    lost_s = by_name["lost"].start / 1e9
    lease_ends_s = lock.until - recorder.start_ns / 1e9
    assert_in_time(lost_s < lease_ends_s, "the notice")
    if answers:
        limit_s = by_name["enter"].start / 1e9 + work_s + lease_s
        assert_in_time(limit_s < lost_s, "every renewal up to the limit")
        wrote = by_name["guarded"]
        assert wrote.end is not None
        assert lost_s < wrote.end / 1e9
    else:
        assert_in_time(by_name["release"].start / 1e9 < lease_ends_s, "the release")


@pytest.mark.parametrize(
    ("command", "error", "expected"),
    [
        ("", None, [("acquire", "ok"), ("write", "ok"), ("release", "ok")]),
        ("acquire", Busy("held"), [("acquire", "fail")]),
        ("acquire", Unsure("silent"), [("acquire", "info")]),
        ("WRITE", [1, 0], [("acquire", "ok"), ("write", "fail"), ("release", "ok")]),
        ("WRITE", NoAnswer("silent"), [("acquire", "ok"), ("write", "info"), ("release", "ok")]),
        ("release", Lost("expired"), [("acquire", "ok"), ("write", "ok"), ("release", "fail")]),
        ("release", Unsure("silent"), [("acquire", "ok"), ("write", "ok"), ("release", "info")]),
    ],
)
def test_a_client_reports_each_call_with_its_outcome(
    command: str, error: Any, expected: list[tuple[str, str]]
) -> None:
    lock, guard = Mock(attempts=0), Mock()
    lock.acquire.return_value = Hold("x", "secret", time.monotonic() + 3600, 7)
    if command in ("acquire", "release"):
        getattr(lock, command).side_effect = error
    answers = {"CLOCK": 1, "WRITE": [1, 1], command: error}
    guard.send.side_effect = lambda name, *_: [answers.get(name, b"OK")]
    config = LockersConfig("pod", "x", "", "", clients=1, work_ms=0, extend=False)
    contender = Client(0, config, lambda: lock, lambda _: guard, Recorder("x", "pod", 0), threading.Event())
    contender.on_call = on_call = Mock()
    contender.open()
    contender.contend()
    calls = [call.args for call in on_call.call_args_list]
    assert [(name, outcome) for name, _, outcome, _ in calls] == expected
    assert all(bool(message) == (outcome != "ok") for _, _, outcome, message in calls)


def start_standing_client(lock: Mock, guard: Mock) -> Client:
    config = LockersConfig("pod", "x", "", "", clients=1, work_ms=0, extend=False, record=False)
    contender = Client(0, config, lambda: lock, lambda _: guard, Recorder("x", "pod", 0), threading.Event())
    contender.open()
    return contender


def list_commands(guard: Mock, name: str) -> list[tuple[Any, ...]]:
    return [call.args[2:] for call in guard.send.call_args_list if call.args[0] == name]


def test_a_standing_client_follows_the_guards_clock_and_names_no_tenure_twice() -> None:
    lock, guard = Mock(attempts=0), Mock()
    lock.acquire.return_value = Hold("x", "secret", time.monotonic() + 3600)
    clock_ms = iter([10**9, 0, 0])
    guard.send.side_effect = lambda name, *_: [next(clock_ms) if name == "CLOCK" else [1, 1]]
    contender = start_standing_client(lock, guard)
    contender.contend()
    contender.contend()
    start_standing_client(lock, guard).contend()
    names, _, ends_ms = zip(*list_commands(guard, "ENTER"), strict=True)
    assert len(set(names)) == 3
    assert ends_ms[1] <= 3_600_000 < 10**9 < ends_ms[0]


def test_a_standing_client_reports_a_long_wait_from_its_first_attempt(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    now_s = 100.0
    outcomes = iter([False, False, True, True])

    def acquire(name: str, *_: float) -> Hold:
        nonlocal now_s
        now_s += 0.75
        if not next(outcomes):
            raise Busy("held")
        return Hold(name, "secret", now_s + 2)

    monkeypatch.setattr(client, "time", Mock(wraps=time, monotonic=lambda: now_s))
    guard = Mock()
    guard.send.side_effect = lambda name, *_: [1 if name == "CLOCK" else [1, 1]]
    contender = start_standing_client(Mock(attempts=0, acquire=acquire), guard)
    for _ in range(4):
        contender.contend()
    assert [waited_ms for _, waited_ms in list_commands(guard, "WAITED")] == [2250]


def test_the_statistics_that_clients_share_change_only_under_the_recorders_lock() -> None:
    unguarded: list[str] = []

    class WatchedRecorder(Recorder):
        def __setattr__(self, name: str, value: Any) -> None:
            if hasattr(self, name) and not self._lock.locked():
                unguarded.append(name)
            super().__setattr__(name, value)

    recorder = WatchedRecorder("redis", "clients-0", time.monotonic_ns())
    lock, guard = Mock(attempts=0), Mock()
    lock.acquire.return_value = Hold("x", "secret", time.monotonic() + 3600, 7)
    lock.release.side_effect = Lost("expired")
    guard.send.side_effect = lambda name, *_: [{"CLOCK": 1, "WRITE": [1, 1]}.get(name, b"OK")]
    config = LockersConfig("pod", "x", "", "", clients=1, work_ms=0, extend=False)
    contender = Client(0, config, lambda: lock, lambda _: guard, recorder, threading.Event())
    contender.open()
    contender.contend()
    assert (recorder.lost, unguarded) == (1, [])


@pytest.mark.parametrize(("keeps_history", "events"), [(True, 2), (False, 0)])
def test_a_recorder_counts_with_or_without_a_history(keeps_history: bool, events: int) -> None:
    recorder = Recorder("x", "pod", 0, keeps_history=keeps_history)
    recorder.begin(0, "acquire").end("ok")
    assert (recorder.read_lines(0).count(b"\n"), recorder.totals["ok"], recorder.missed) == (events, 1, 0)
