"""Users that come and go and rates that change while the load runs, on a clock of the test's own."""

import random
from collections import Counter
from pathlib import Path

import pytest

from faultlab.contract.load import Arrival, LoadConfig, Mix
from faultlab.contract.member import PeerAddress
from faultlab.history.reading import read_events
from faultlab.load.client import LoadClient, MemberConnection
from faultlab.load.drivers.contract import Reply
from faultlab.load.worker import StoreWorker, history_path

from tests.support.sentences import Mentioning

MEMBERS = tuple(PeerAddress(f"m-{index}", f"h{index}", 6379, 7000) for index in range(3))
SECOND = 1_000_000_000


class Clock:
    """A clock that advances on each sleep, and runs the actions that have become due."""

    def __init__(self) -> None:
        self.now = 0
        self.at: dict[int, object] = {}

    def __call__(self) -> int:
        return self.now

    def sleep(self, seconds: float) -> None:
        self.now += int(seconds * 1e9)
        for due_s in sorted(time_s for time_s in self.at if time_s <= self.now):
            act = self.at.pop(due_s)
            assert callable(act)
            act()


class Stopped(BaseException):
    """A stand-in for gevent's GreenletExit."""


class Answering:
    """A member that answers at once, or never again."""

    def __init__(self, clock: Clock, took_ns: int = 0) -> None:
        self.clock = clock
        self.took_ns = took_ns
        self.stops = False

    def connect(self, _member: PeerAddress, _timeout_s: float) -> MemberConnection:
        return self

    def request(self, command: tuple[str, ...], timeout_s: float) -> Reply:
        assert timeout_s > 0
        if self.stops:
            raise Stopped
        self.clock.now += self.took_ns
        return Reply(1 if command[0] == "SESSION" else b"OK", "m-0", 1)

    def close(self) -> None:
        """Nothing is kept."""


def _worker(path: Path, clock: Clock, member: Answering, arrival: Arrival) -> StoreWorker:
    config = LoadConfig("demo", MEMBERS, arrival=arrival, mix=Mix(0, 1), data_dir=str(path))
    return StoreWorker(
        config, number=0, workers=1, start_ns=0, sleep=clock.sleep, clock=clock, connect=member.connect
    )


def _homes(worker: StoreWorker, clients: list[LoadClient], path: Path) -> Counter[str | None]:
    """Runs one operation of each client, and counts the operations by member."""
    for client in clients:
        worker.run_one(client)
    worker.recorder.flush()
    invoked = [event.member for event in read_events(history_path(str(path), 0)) if event.type == "invoke"]
    return Counter(invoked[-len(clients) :])


@pytest.mark.parametrize("seed", range(5))
def test_whichever_users_go_every_member_keeps_its_share_of_the_others(tmp_path: Path, seed: int) -> None:
    clock = Clock()
    worker = _worker(tmp_path, clock, Answering(clock), Arrival())
    clients = [worker.create_next_client() for _ in range(12)]
    random.Random(seed).shuffle(clients)
    while len(clients) > 3:
        worker.retire(clients.pop())
        shares = _homes(worker, clients, tmp_path)
        assert len(shares) == 3
        assert max(shares.values()) - min(shares.values()) <= 1


def test_a_client_that_waits_for_a_far_turn_hears_of_a_higher_rate(tmp_path: Path) -> None:
    clock = Clock()
    worker = _worker(tmp_path, clock, Answering(clock), Arrival("constantRate", 0.1))
    client = worker.create_next_client()
    worker.run_one(client)
    clock.at[2 * SECOND] = lambda: worker.reset_rate(100.0)
    worker.run_one(client)
    assert 2 * SECOND <= clock.now < 2.5 * SECOND


def test_an_operation_whose_client_is_stopped_has_an_end_in_the_history(tmp_path: Path) -> None:
    clock = Clock()
    member = Answering(clock)
    worker = _worker(tmp_path, clock, member, Arrival())
    client = worker.create_next_client()
    worker.run_one(client)
    member.stops = True
    with pytest.raises(Stopped):
        worker.run_one(client)
    assert worker.recorder.open == 0
    worker.recorder.flush()
    last = list(read_events(history_path(str(tmp_path), 0)))[-1]
    assert (last.type, last.error) == ("info", Mentioning("stopped", "answer"))


def test_the_pace_is_that_of_the_load_as_it_is_now(tmp_path: Path) -> None:
    clock = Clock()
    slow = Answering(clock, took_ns=SECOND // 50)
    worker = _worker(tmp_path, clock, slow, Arrival("constantRate", 100.0))
    client = worker.create_next_client()
    assert worker.pace() is None
    while clock.now < 6 * SECOND:
        worker.run_one(client)
    pace = worker.pace()
    assert pace is not None
    assert pace.seconds == 3
    assert pace.operations_per_second == pytest.approx(50, rel=0.05)
    assert (pace.p50_ms or 0) > 900
    worker.reset_rate(40.0)
    assert worker.pace() is None
    while clock.now < 9 * SECOND:
        worker.run_one(client)
    pace = worker.pace()
    assert pace is not None
    assert pace.operations_per_second == pytest.approx(40, rel=0.05)
    assert pace.p50_ms == pytest.approx(20, abs=0.1)
