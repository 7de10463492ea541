"""Clients of a sharded store: refusals that are soon over are met again, what is unknown never is."""

from collections.abc import Callable
from itertools import count
from pathlib import Path
from typing import Any

import pytest

from faultlab.contract.load import Keys, LoadConfig, Mix
from faultlab.contract.member import PeerAddress
from faultlab.history.events import Event
from faultlab.history.reading import read_events
from faultlab.load.worker import StoreWorker, history_path

from tests.unit.workloads.load.fake_member import FakeMember, meta, serving

OK = meta(b"+OK\r\n")


class Lab:
    """A worker with one client, at home at the first of these members, on a clock that sleeping moves."""

    def __init__(self, folder: Path, *members: FakeMember, **settings: Any) -> None:
        self.folder = folder
        self.now_ns = 0
        addresses = tuple(
            PeerAddress(f"m-{index}", "127.0.0.1", member.port) for index, member in enumerate(members)
        )
        config = LoadConfig(
            "demo", addresses, mix=Mix(0, 1), keys=Keys(1), data_dir=str(folder), speaks="sharded", **settings
        )
        self.worker = StoreWorker(
            config, number=0, workers=1, start_ns=0, sleep=self._sleep, clock=lambda: self.now_ns
        )
        self.client = self.worker.create_next_client()

    def _sleep(self, seconds: float) -> None:
        self.now_ns += int(seconds * 1e9)

    def write(self) -> Event:
        self.worker.run_one(self.client)
        self.worker.recorder.flush()
        return list(read_events(history_path(str(self.folder), 0)))[-1]


def refusing(error: bytes, times: int) -> Callable[[list[bytes]], bytes]:
    asked = count()
    return lambda _: meta(b"-%b\r\n" % error) if next(asked) < times else OK


@pytest.mark.parametrize("error", [b"NOTLEADER of shard 3", b"TRYAGAIN shard 3 moves", b"MOVED 7 10.0.0.9:1"])
def test_what_was_refused_while_a_shard_moves_is_sent_again_and_stays_one_operation(
    tmp_path: Path, error: bytes
) -> None:
    with serving(refusing(error, 2)) as member:
        written = Lab(tmp_path, member).write()
    assert (written.type, written.attempts) == ("ok", 3)
    assert member.commands == [[b"SET", b"k0", b"0-1"]] * 3


def test_it_ends_in_bounded_time_and_at_once_where_no_retries_are_wanted(tmp_path: Path) -> None:
    with serving(refusing(b"NOTLEADER nobody leads", 10**9)) as member:
        lab = Lab(tmp_path, member, retry_limit_ms=1000)
        assert (lab.write().type, lab.now_ns) == ("fail", pytest.approx(1e9, rel=0.1))
        assert Lab(tmp_path, member, retries=False).write().attempts == 1


@pytest.mark.parametrize("reply", [None, meta(b"-UNKNOWN the leader has changed\r\n")])
def test_a_write_whose_outcome_is_unknown_is_never_sent_again(tmp_path: Path, reply: bytes | None) -> None:
    with serving(lambda _: reply) as member:
        written = Lab(tmp_path, member).write()
    assert (written.type, len(member.commands)) == ("info", 1)


def test_what_there_was_no_capacity_for_is_offered_once_and_counted(tmp_path: Path) -> None:
    with serving(refusing(b"BUSY m-0 serves 300 operations/s", 1)) as member:
        lab = Lab(tmp_path, member)
        assert [lab.write().type for _ in range(3)] == ["fail", "ok", "ok"]
    assert len(member.commands) == 3
    assert (lab.worker.recorder.busy, lab.worker.recorder.totals["fail"]) == (1, 1)


def test_who_is_sent_elsewhere_for_one_key_is_back_at_home_for_the_next(tmp_path: Path) -> None:
    with (
        serving(lambda _: OK) as owner,
        serving(refusing(b"MOVED 7 127.0.0.1:%d" % owner.port, 1)) as home,
    ):
        lab = Lab(tmp_path, home, owner)
        assert [lab.write().member for _ in range(2)] == ["m-1", "m-0"]
    assert (len(home.commands), len(owner.commands)) == (2, 1)


def test_who_was_at_home_at_a_node_that_has_left_finds_another_home(tmp_path: Path) -> None:
    with serving(lambda _: OK) as member:
        lab = Lab(tmp_path, member)
        stays = lab.client.member
        gone = PeerAddress("m-9", "m-9.store.invalid", 1)
        lab.client = lab.worker.create_next_client()
        lab.client._members[gone.host, gone.client_port] = gone
        lab.client.set_home(gone)
        assert lab.write().type == "fail"
        lab.now_ns += int(2.5e9)
        assert lab.write().type == "fail"
        written = lab.write()
    assert (written.type, written.member) == ("ok", stays.name)
