"""Loading stores whose replicas may differ: the hosted driver, roaming, sessions and the final read."""

from itertools import count
from pathlib import Path
from typing import Any

import pytest

from faultlab.contract.load import Keys, LoadConfig, Mix
from faultlab.contract.member import PeerAddress
from faultlab.history import Operation, pair_events, read_events
from faultlab.load.drivers import find_config_problem
from faultlab.load.drivers.contract import Connect, NotSent
from faultlab.load.reports import build_report
from faultlab.load.worker import StoreWorker, history_path
from faultlab_operator.judge.lost_writes import check_durability, find_stale_reads

from tests.unit.workloads.load.fake_member import meta, serving, store
from tests.unit.workloads.load.test_same_operations import MEMBERS, Members
from tests.unit.workloads.load.test_workloads import Forgetting, _history, _only

WRITES = Mix(read=0, write=1)


def run(
    folder: Path,
    members: tuple[PeerAddress, ...],
    operations: int,
    connect: Connect | None = None,
    **settings: Any,
) -> tuple[StoreWorker, list[Operation]]:
    """Runs one client and the final read of two keys, in virtual time."""
    config = LoadConfig("demo", members, keys=Keys(2), speaks="hosted", data_dir=str(folder), **settings)
    slept: list[float] = []
    ticks = count()
    worker = StoreWorker(
        config,
        number=0,
        workers=1,
        start_ns=0,
        sleep=slept.append,
        clock=lambda: next(ticks) + int(sum(slept) * 1e9),
        connect=connect,
    )
    client = worker.create_next_client()
    for _ in range(operations):
        worker.run_one(client)
    worker.retire(client)
    worker.drain()
    worker.finish()
    return worker, pair_events(read_events(history_path(str(folder), 0)))


def at(port: int) -> tuple[PeerAddress, ...]:
    return (PeerAddress("m-0", "127.0.0.1", client_port=port),)


def test_a_session_outlives_a_lost_reply_and_no_write_is_sent_twice(tmp_path: Path) -> None:
    working, calls = store(), count()
    with serving(lambda command: None if next(calls) == 1 else working(command)) as member:
        _, history = run(tmp_path, at(member.port), 3, mix=WRITES)
    assert [command[0] for command in member.commands] == [b"SET"] * 3 + [b"GET"] * 2
    assert [(op.outcome, op.process, op.session) for op in history[:3]] == [
        ("ok", 0, None),
        ("info", 0, None),
        ("ok", 1, 0),
    ]


def test_the_version_in_a_reply_is_recorded(tmp_path: Path) -> None:
    with serving(lambda _: b"*2\r\n+OK\r\n*3\r\n+m-0\r\n:0\r\n:42\r\n") as member:
        _, history = run(tmp_path, at(member.port), 1, mix=WRITES)
    assert history[0].version == 42


@pytest.mark.parametrize(("operations", "problem"), [(2, "ERR unknown command"), (3, ""), (4, "")])
def test_write_errors_are_reported_until_a_write_succeeds(
    tmp_path: Path, operations: int, problem: str
) -> None:
    calls = count()

    def answer(command: list[bytes]) -> bytes:
        return meta(b"+OK\r\n" if next(calls) == 2 or command[0] == b"GET" else b"-ERR unknown command\r\n")

    with serving(answer) as member:
        worker, _ = run(tmp_path, at(member.port), operations, mix=WRITES)
    assert build_report(worker).write_problem == problem


def test_a_roaming_client_visits_members_in_turn_and_keeps_its_connections(tmp_path: Path) -> None:
    members, connected = Members(), []

    def connect(member: PeerAddress, _timeout_s: float) -> Members:
        connected.append(member.name)
        return members

    _, history = run(tmp_path, MEMBERS, 9, connect, roam=True)
    assert [op.member for op in history[:9]] == ["m-1", "m-2", "m-0"] * 3
    assert len(connected) == 3 + 2  # and one for each key of the final read


def test_clients_that_follow_a_primary_cannot_roam() -> None:
    assert "cannot roam" in str(find_config_problem(LoadConfig("demo", MEMBERS, speaks="redis", roam=True)))


def test_the_final_read_can_wait_and_then_ask_every_member(tmp_path: Path) -> None:
    _, (last, *final) = run(
        tmp_path, MEMBERS, 1, Members().connect, read_every_member=True, quiet_ms=2000, roam=True
    )
    assert [(op.key, op.member) for op in final] == [(key, m.name) for key in ("k0", "k1") for m in MEMBERS]
    assert final[0].start - last.start >= 2e9


def test_a_member_that_is_down_leaves_keys_unread(tmp_path: Path) -> None:
    def connect(member: PeerAddress, _timeout_s: float) -> Members:
        if member is MEMBERS[2]:
            raise NotSent("down")
        return Members()

    assert run(tmp_path, MEMBERS, 0, connect, read_every_member=True)[0].unread == 2


@pytest.mark.parametrize("name", ["register", "siblings", "transaction"])
def test_lost_writes_and_stale_reads_are_found_only_in_a_store_that_forgets(
    tmp_path: Path, name: str
) -> None:
    members = Members()
    good = pair_events(_history(tmp_path, _only(name), members))
    kept = check_durability(good)
    assert kept.judged > 50
    assert kept.lost == find_stale_reads(good)[1] == []
    forgetful = Forgetting(sum(sent.startswith("REQ") for sent in members.sent))
    bad = pair_events(_history(tmp_path, _only(name), forgetful))
    assert check_durability(bad).lost
    assert find_stale_reads(bad)[1]
