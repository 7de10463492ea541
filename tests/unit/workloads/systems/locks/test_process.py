"""Clients of a lock as a process: what they do, what they record, and how they end."""

import json
import re
import signal
import sys
import time
from pathlib import Path
from unittest.mock import Mock

import msgspec
import pytest

from faultlab.contract.group import GroupConfig, GroupMember
from faultlab.contract.load import TOKEN_DIGEST
from faultlab.contract.locks import LockersConfig
from faultlab.history.collection import Excerpt
from faultlab.history.events import Event
from faultlab.history.operations import pair_events
from faultlab.locks.servers import Servers
from faultlab.systems.locks.clients.process import LockClientsProcess

from tests.support.platforms import needs_linux
from tests.support.polling import MAX_WAIT_S, wait_until
from tests.unit.workloads.load.program import TOKEN, TOKEN_VARIABLE, fetch
from tests.unit.workloads.locks.servers import free_port, redis, started

pytestmark = needs_linux
BIN = Path(sys.executable).parent


def asked(port: int, path: str, method: str = "GET", token: str = TOKEN) -> bytes:
    return fetch(f"http://127.0.0.1:{port}{path}", method, token=token)


def read_history(page: int, *, is_closed: bool = False) -> list[Event]:
    """Returns the events so far in the order of time."""
    lines = b""
    while True:
        excerpt = msgspec.json.decode(asked(page, f"/faultlab/excerpt?offset={len(lines)}"), type=Excerpt)
        lines += excerpt.lines[1]
        if not excerpt.has_backlog:
            assert excerpt.is_last == is_closed
            return sorted(msgspec.json.Decoder(Event).decode_lines(lines), key=lambda event: event.time)


def holders(page: int) -> set[int | str]:
    return {event.process for event in read_history(page) if (event.f, event.type) == ("release", "ok")}


@pytest.mark.slow
def test_clients_share_a_lock_and_write_down_every_hold(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv(TOKEN_DIGEST, TOKEN_VARIABLE[TOKEN_DIGEST])
    store, client, peer, admin, own, page = (free_port() for _ in range(6))
    member = GroupMember("guard-0", "127.0.0.1", client, peer, admin, role="guard")
    (tmp_path / "guard.json").write_bytes(
        msgspec.json.encode(GroupConfig("locks", (member,), str(tmp_path / "guard")))
    )
    lockers = LockersConfig(
        "redis-clients", "redis", f"redis://127.0.0.1:{store}", f"127.0.0.1:{client}",
        clients=3, lease_ms=30_000, work_ms=5,
    )  # fmt: skip
    (tmp_path / "lockers.json").write_bytes(msgspec.json.encode(lockers))
    node = [str(BIN / "faultlab-node")]
    guard = [
        *node,
        "guard",
        "--config",
        f"{tmp_path}/guard.json",
        "--member",
        "guard-0",
        "--listen",
        "127.0.0.1",
    ]
    command = [*node, "lock-clients", "--config", f"{tmp_path}/lockers.json", "--listen", "127.0.0.1"]
    command += ["--dashboard", f"127.0.0.1:{free_port()}"]  # Nothing listens there, and the clients go on.
    with redis(store, tmp_path), started(guard, client):
        with started([*command, "--admin-port", str(own), "--port", str(page)], page) as process:
            # Redis has no queue, so one client may lose every race for a while.
            wait_until(
                lambda: len(holders(page)) >= 3 and json.loads(asked(own, "/status"))["holds"] >= 20,
                within_s=20,
            )
            # Locust would catch SIGWINCH, the mark before each write.
            caught = re.search(r"SigCgt:\s+(\w+)", Path(f"/proc/{process.pid}/status").read_text())
            assert caught is not None
            assert not int(caught[1], 16) & 1 << signal.SIGWINCH - 1
            with pytest.raises(OSError, match="403") as refusal:
                asked(page, "/faultlab/finish", "POST", token="")
            refusal.value.close()
            asked(page, "/faultlab/finish", "POST")
            wait_until(lambda: json.loads(asked(page, "/faultlab/status"))["phase"] == "finished")
            history = read_history(page, is_closed=True)
            with pytest.raises(OSError, match="400") as refusal:
                asked(page, "/faultlab/excerpt?offset=-1")
            refusal.value.close()
            process.send_signal(signal.SIGTERM)
            assert process.wait(30) == 0
        with Servers([("127.0.0.1", client)], MAX_WAIT_S) as guarded:
            counts = json.loads(guarded.send("COUNTS")[0])["redis"]
    tenures = [event for event in history if event.f == "release" and event.type == "ok"]
    (kept,) = [event.value for event in history if event.f == "contents" and event.type == "ok"]
    written = [event.value[0] for event in history if event.f == "guarded" and event.type == "ok"]
    assert kept["open"] == kept["fenced"]
    assert kept["open"] == {"value": written[-1], "writes": len(written), "ledger": written[-500:]}
    assert len(tenures) >= 20
    assert len({event.process for event in tenures}) == 3
    inside = 0
    for event in history:
        inside += (event.f, event.type) == ("acquire", "ok")
        inside -= (event.f, event.type) == ("release", "invoke")
        assert inside in (0, 1)
    waits = [op for op in pair_events(history) if op.f == "wait"]
    assert waits, "two of three always wait"
    # Redis has no queue: who waits asks again every 10 to 100 ms.
    assert all(1 <= op.result <= (op.end - op.start) / 10e6 for op in waits)
    assert (counts["holds"], counts["overlaps"], counts["staleAccepted"]) == (len(tenures), 0, 0)


@pytest.mark.slow
def test_clients_that_wait_for_their_turn_are_ready_and_leave_the_lock_alone(tmp_path: Path) -> None:
    store, own, page = (free_port() for _ in range(3))
    turn = int(time.time() // 60 + 10) % 1000  # in ten minutes
    lockers = LockersConfig(
        "redis-clients", "redis", f"redis://127.0.0.1:{store}", "127.0.0.1:1",
        clients=3, steps=(3,), step_ms=60_000, turn=turn, locks=1000,
    )  # fmt: skip
    (tmp_path / "lockers.json").write_bytes(msgspec.json.encode(lockers))
    command = [str(BIN / "faultlab-node"), "lock-clients", "--config", f"{tmp_path}/lockers.json"]
    ports = ["--listen", "127.0.0.1", "--admin-port", str(own), "--port", str(page)]
    with redis(store, tmp_path), started([*command, *ports], page):
        wait_until(lambda: json.loads(asked(page, "/faultlab/status")).get("runningSinceMonotonicNs"))
        assert read_history(page) == []


@pytest.mark.parametrize(("record", "signals"), [(False, [signal.SIGTERM]), (True, [])])
def test_a_client_that_crashes_ends_its_process_unless_that_has_a_history(
    monkeypatch: pytest.MonkeyPatch, record: bool, signals: list[int]
) -> None:
    sent: list[int] = []
    monkeypatch.setattr("os.kill", lambda _pid, number: sent.append(number))
    config = LockersConfig("pod", "redis", "redis://127.0.0.1:1", "127.0.0.1:1", record=record)
    user = Mock(run=Mock(side_effect=RuntimeError("broken")))
    with pytest.raises(RuntimeError):
        LockClientsProcess(config, "127.0.0.1", 0, 0)._run_user(user)
    assert sent == signals
