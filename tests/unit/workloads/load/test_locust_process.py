"""The real process: Locust with its page, the lab's routes, and the history that it leaves."""

import json
import os
import signal
import subprocess
import time
import urllib.error
import urllib.request
from collections import Counter
from collections.abc import Callable
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import psutil
import pytest

from faultlab.checker import check
from faultlab.contract.load import PROCESSES_PER_WORKER, PROGRESS, TOKEN_DIGEST
from faultlab.history.reading import read_events

from tests.support.concurrently import concurrently
from tests.support.platforms import needs_linux
from tests.support.polling import wait_until
from tests.support.sentences import Fact, assert_mentions
from tests.unit.workloads.load.fake_member import Answer, FakeMember, serving, store
from tests.unit.workloads.load.program import (
    COMMAND,
    LOAD,
    TIMEOUT_S,
    TOKEN,
    TOKEN_VARIABLE,
    fetch,
    running,
    wait_for_status,
)

pytestmark = pytest.mark.slow


def _config(path: Path, fakes: list[FakeMember], **settings: Any) -> Path:
    config = path / "config.json"
    addresses = [{"name": f"m-{i}", "host": "127.0.0.1", "clientPort": m.port} for i, m in enumerate(fakes)]
    document = {
        "name": "demo",
        "members": addresses,
        "users": 6,
        "operationTimeoutMs": 20_000,  # A write that is sent again would upset the counts of commands.
        "dataDir": str(path),
        "keys": {"count": 5},
        "mix": {"read": 40, "write": 20, "cas": 10, "append": 20, "incr": 10},
        **settings,
    }
    config.write_text(json.dumps(document))
    return config


def _slow_store() -> Answer:
    """A store that takes 10 ms to answer, so that a closed loop does not use up a core."""
    answer = store()

    def slowly(command: list[bytes]) -> bytes | None:
        time.sleep(0.01)
        return answer(command)

    return slowly


def _wait_for(base: str, phase: str, at_least: int = 0) -> dict[str, Any]:
    return wait_for_status(base, lambda status: status["phase"] == phase and status["ok"] >= at_least)


@pytest.mark.parametrize("workers", [1, 2])
def test_a_run_offers_its_rate_to_every_member_and_leaves_a_complete_history(
    tmp_path: Path, workers: int, unused_tcp_port: int
) -> None:
    answer = store()
    with serving(answer) as first, serving(answer) as second:
        arrival = {"mode": "constantRate", "operationsPerSecond": 300}
        config = _config(tmp_path, [first, second], workers=workers, arrival=arrival)
        with running(config, unused_tcp_port) as base:
            _wait_for(base, "running", at_least=400)
            # A stall empties the window for a while, and catching up then overfills it.
            wait_for_status(base, lambda status: 200 < status["window"]["operationsPerSecond"] < 400)
            assert b"Locust" in fetch(base)
            _look_at_the_tab(base)
            fetch(f"{base}/faultlab/finish", "POST")
            status = _wait_for(base, "finished")
            history = [json.loads(line) for line in fetch(f"{base}/faultlab/history").splitlines()]
            # The load also writes down that a busy machine held it up.
            events = [e for e in history if e["process"] != "nemesis" or e["value"]["by"] != "machine"]
            stats = _counted_by_locust(base, sum(event["type"] == "invoke" for event in events) - 40)
    kinds = Counter(event["type"] for event in events)
    assert kinds["invoke"] == kinds["ok"] + kinds["fail"] + kinds["info"]
    assert kinds["ok"] == status["ok"] == sum(status["latencies"])
    assert 0 < kinds["invoke"] - stats["num_requests"] < 40, "all but the final read"
    seconds = (events[-1]["time"] - events[0]["time"]) / 1e9
    assert stats["num_requests"] / seconds < 400, "over the whole run, catching up only makes up for a stall"
    assert stats["median_response_time"] < 1000
    assert {event["member"] for event in events} == {"m-0", "m-1"}
    assert [event["time"] for event in history] == sorted(event["time"] for event in history)
    offered = {event["key"] for event in events if event["f"] != "read"}
    final = [event for event in events if event["type"] == "ok"][-len(offered) :]
    assert {event["f"] for event in final} == {"read"}
    assert {key[0] for key in offered} == set("klc")
    path = tmp_path / "history.ndjson"
    path.write_text("".join(json.dumps(event) + "\n" for event in history))
    assert check(read_events(path), "mixed").result == "valid"
    assert len(first.commands) + len(second.commands) == kinds["invoke"]


_GUARDED = [
    *(("GET", path) for path in ("", "stats/requests", "logs", "faultlab/history", "faultlab/timeline")),
    *(("POST", path) for path in ("stop", "swarm", "faultlab/finish", "faultlab/offer", "faultlab/lab")),
]


@needs_linux
@pytest.mark.parametrize("workers", [1, 2])
def test_a_load_answers_and_moves_to_a_members_new_address_only_with_the_token(
    tmp_path: Path, workers: int, unused_tcp_port: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    def relocate(address: str | None, token: str = TOKEN, pod: str = "m-0") -> None:
        fetch(f"{base}/faultlab/addresses", "POST", json.dumps({pod: address}).encode(), token)

    monkeypatch.setenv(TOKEN_DIGEST, TOKEN_VARIABLE[TOKEN_DIGEST])
    answer = _slow_store()
    with serving(answer) as old, serving(answer, "127.0.0.2", old.port) as new:
        config = _config(tmp_path, [old], workers=workers, sessions=False, retries=False)
        with running(config, unused_tcp_port) as base:
            assert _wait_for(base, "running", at_least=20)["addresses"] == {"m-0": "127.0.0.1"}
            for refusal, *request in (("403", "127.0.0.2", "wrong"), ("400", "a-name")):
                with pytest.raises(urllib.error.HTTPError, match=refusal):
                    relocate(*request)
            for method, path in _GUARDED:
                with pytest.raises(urllib.error.HTTPError, match="403"):
                    fetch(f"{base}/{path}", method, token="")
            assert json.loads(fetch(f"{base}/faultlab/status", token=""))["phase"] == "running"
            relocate("127.0.0.2")
            old.answer = lambda _: None
            wait_for_status(base, lambda _: len(new.commands) > 100)
            relocate(None)
            new.answer = lambda _: None
            wait_for_status(base, lambda _: b"is gone, and no other" in fetch(f"{base}/faultlab/history"))
            old.answer, before = answer, len(old.commands)
            relocate("127.0.0.1", pod="successor")
            wait_for_status(base, lambda _: len(old.commands) > before + 20)
            wait_for_status(base, lambda _: b'"member":"successor"' in fetch(f"{base}/faultlab/history"))


def test_a_load_accepts_only_a_members_own_host_name_and_learns_of_its_removal(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    def relocate(addresses: dict[str, str | None]) -> None:
        fetch(f"{base}/faultlab/addresses", "POST", json.dumps(addresses).encode())

    with serving(_slow_store()) as member:
        members = [{"name": name, "host": "localhost", "clientPort": member.port} for name in ("m-0", "m-1")]
        with running(_config(tmp_path, [], members=members, sessions=False), unused_tcp_port) as base:
            assert _wait_for(base, "running")["addresses"] == {"m-0": "localhost", "m-1": "localhost"}
            with pytest.raises(urllib.error.HTTPError, match="400"):
                relocate({"m-0": "a-name", "m-1": None})
            relocate({"m-0": "localhost", "m-1": None})
            assert _wait_for(base, "running")["addresses"] == {"m-0": "localhost", "m-1": None}


def _counted_by_locust(base: str, more_than: int) -> dict[str, Any]:
    """Waits until Locust's statistics exceed `more_than` operations, and returns them.

    Workers report their counts only periodically.
    """
    return wait_until(
        lambda: json.loads(fetch(f"{base}/stats/requests"))["stats"][-1],
        holds=lambda stats: stats["num_requests"] > more_than,
    )


def _look_at_the_tab(base: str) -> None:
    """Polls the Faults tab until it has reported a hundred operations at each member."""
    deadline, after, done = time.monotonic() + TIMEOUT_S, "", Counter[str]()
    while min(done["load m-0"], done["load m-1"]) < 100:
        assert time.monotonic() < deadline, done
        update = json.loads(fetch(f"{base}/faultlab/timeline?after={after}"))
        assert update["whole"] == (not after)
        after = update["id"]
        for change in update["changes"]:
            done.update({load: slice_.get("ok", 0) for load, slice_ in change.get("loads", {}).items()})
        time.sleep(0.1)
    assert done["load"] == done["load m-0"] + done["load m-1"]


def test_errors_by_kind_start_anew_when_the_statistics_are_reset(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    refusals: list[bytes] = []
    answer = _slow_store()

    def count_errors() -> list[int]:
        return [error["count"] for error in json.loads(fetch(f"{base}/faultlab/timeline"))["errors"]]

    with serving(lambda command: refusals.pop() if refusals else answer(command)) as member:
        config = _config(tmp_path, [member], users=1, sessions=False, retries=False)
        with running(config, unused_tcp_port) as base:
            _wait_for(base, "running", at_least=1)
            refusals += [b"-ERR broken\r\n"] * 3
            wait_until(lambda: count_errors() == [3])
            fetch(f"{base}/stats/reset", "POST")
            assert count_errors() == []
            refusals += [b"-ERR broken\r\n"] * 2
            wait_until(lambda: count_errors() == [2])


def _asked_for(changes: list[dict[str, Any]]) -> list[dict[str, Any]]:
    """Returns the requested changes of the load, without those that a busy machine causes."""
    return [change for change in changes if change["by"] != "machine"]


def test_whoever_changes_the_load_is_recorded_with_the_time(tmp_path: Path, unused_tcp_port: int) -> None:
    with serving(store()) as member:
        arrival = {"mode": "constantRate", "operationsPerSecond": 200}
        config = _config(tmp_path, [member], arrival=arrival)
        with running(config, unused_tcp_port) as base:
            assert not _asked_for(_wait_for(base, "running", at_least=20)["changes"])
            load = int((tmp_path / "pid").read_text())
            os.kill(load, signal.SIGSTOP)
            time.sleep(1.5)
            os.kill(load, signal.SIGCONT)
            wait_for_status(
                base, lambda status: any(change["what"] == "heldUp" for change in status["changes"])
            )
            fetch(f"{base}/swarm", "POST", b"user_count=2&spawn_rate=100")
            wait_for_status(base, lambda status: status["users"] == 2)
            fetch(f"{base}/stats/reset", "POST")
            fetch(f"{base}/stop", "POST")
            assert wait_for_status(base, lambda status: status["users"] == 0)["phase"] == "stopped"
            for wrong in (b"{", b'{"users": 0}', b'{"atMost": -1}', b'{"arrival": {"mode": "constantRate"}}'):
                with pytest.raises(urllib.error.HTTPError, match="400"):
                    fetch(f"{base}/faultlab/offer", "POST", wrong)
            faster = {"users": 3, "arrival": {"mode": "constantRate", "operationsPerSecond": 400}}
            fetch(f"{base}/faultlab/offer", "POST", json.dumps(faster).encode())
            wait_for_status(base, lambda status: status["users"] == 3 and status["phase"] == "running")
            fetch(f"{base}/faultlab/offer", "POST", b'{"atMost": 100}')
            status = wait_for_status(base, lambda status: 80 < status["window"]["operationsPerSecond"] < 120)
            assert (status["usersWanted"], status["offeredPerSecond"]) == (3, 100)
            fetch(f"{base}/faultlab/finish", "POST")
            changes = _wait_for(base, "finished")["changes"]
            lines = fetch(f"{base}/faultlab/history").splitlines()
    asked_for = _asked_for(changes)
    assert [(change["what"], change["by"]) for change in asked_for] == [
        ("users", "page"), ("statistics", "page"), ("stopped", "page"), ("rate", "spec"), ("started", "spec"),
        ("rate", "lab"),
    ]  # fmt: skip
    assert max(change["lastedNs"] for change in changes) > 1e9
    assert_mentions(asked_for[0]["message"], "from 6 to 2", "Locust's page")
    assert_mentions(asked_for[-1]["message"], "reduced", "to 100", "machine")
    events = [json.loads(line) for line in lines]
    assert [event["value"] for event in events if event["process"] == "nemesis"] == changes
    assert [event["time"] for event in events] == sorted(event["time"] for event in events)
    kinds = Counter(event["type"] for event in events if event["process"] != "nemesis")
    assert kinds["invoke"] == kinds["ok"] + kinds["fail"] + kinds["info"]


def test_a_load_follows_its_shape_and_ends_by_itself(
    tmp_path: Path, unused_tcp_port_factory: Callable[[], int]
) -> None:
    shape = {"steps": [{"times": 1, "durationMs": 1500}, {"times": 4}]}
    arrival = {"mode": "constantRate", "operationsPerSecond": 50}

    def check_load(workers: int) -> None:
        base = bases[workers]
        wait_for_status(base, lambda status: status["offeredPerSecond"] == 200 and status["times"] == 4)
        status = _wait_for(base, "finished")
        with pytest.raises(urllib.error.HTTPError, match="409"):
            fetch(f"{base}/faultlab/offer", "POST", b'{"users": 9}')
        assert status["ended"] == "after 4.5 s"
        changes = [(change["what"], change["by"]) for change in _asked_for(status["changes"])]
        assert changes == [("rate", "plan"), ("ended", "plan")]
        assert 400 < status["ok"] < 900

    with ExitStack() as stack:
        bases = {}
        for workers in (1, 2):
            member = stack.enter_context(serving(store()))
            (folder := tmp_path / f"workers-{workers}").mkdir()
            config = _config(
                folder, [member], workers=workers, arrival=arrival, shape=shape, stop={"afterMs": 4500}
            )
            bases[workers] = stack.enter_context(running(config, unused_tcp_port_factory()))
        concurrently(check_load, bases)


def test_users_follow_a_shape_that_waits_for_the_lab(tmp_path: Path, unused_tcp_port: int) -> None:
    shape = {"steps": [{"times": 0.5, "durationMs": 2500}, {"times": 2}]}
    with serving(_slow_store()) as member:
        config = _config(tmp_path, [member], shape=shape, heldBack=True, stop={"afterMs": 7000})
        with running(config, unused_tcp_port) as base:
            assert _wait_for(base, "running", at_least=50)["times"] == 1
            fetch(f"{base}/faultlab/offer", "POST", b'{"begin": true}')
            wait_for_status(base, lambda status: status["users"] == 3)
            wait_for_status(base, lambda status: status["users"] == 12)
            # Faults may still be active: the load stops, and the lab finishes it once they have healed.
            assert _wait_for(base, "finishing")["ended"] == "after 7 s"
            time.sleep(0.5)
            assert _wait_for(base, "finishing")["ok"]
            fetch(f"{base}/faultlab/finish", "POST")
            _wait_for(base, "finished")


@needs_linux
@pytest.mark.parametrize("stop", [{"operations": 1_000_020}, {"afterMs": 3_601_000}])
def test_a_stop_condition_counts_what_earlier_pods_did(
    tmp_path: Path, unused_tcp_port: int, monkeypatch: pytest.MonkeyPatch, stop: dict[str, int]
) -> None:
    started_at = datetime.now(UTC) - timedelta(hours=1)
    monkeypatch.setenv(
        PROGRESS, json.dumps({"restarts": 1, "ok": 1_000_000, "startedAt": started_at.isoformat()})
    )
    with (
        serving(_slow_store()) as member,
        running(_config(tmp_path, [member], stop=stop), unused_tcp_port) as base,
    ):
        status = _wait_for(base, "finished")
        assert status["ended"]
        assert "after its last restart" in status["changes"][-1]["message"]


@needs_linux
@pytest.mark.parametrize("workers", [1, 2])
def test_a_terminated_pod_exits_with_the_code_of_the_signal(
    tmp_path: Path, unused_tcp_port: int, workers: int
) -> None:
    with serving(_slow_store()) as member, (tmp_path / "load.log").open("wb") as log:
        config = _config(tmp_path, [member], workers=workers)
        arguments = ["--config", str(config), "--listen", "127.0.0.1", "--port", str(unused_tcp_port)]
        process = LOAD.start(arguments, log, log, env=os.environ | {PROGRESS: "{}"})
        try:
            _wait_for(f"http://127.0.0.1:{unused_tcp_port}", "running")
        finally:
            process.terminate()
        assert process.wait(TIMEOUT_S) == 128 + signal.SIGTERM


def test_headless_runs_for_its_time_and_ends_by_itself(tmp_path: Path) -> None:
    with serving(_slow_store()) as member:
        config = _config(tmp_path, [member])
        ended = subprocess.run(
            [*COMMAND, "--config", str(config), "--headless", "--run-time", "2s"],
            capture_output=True,
            timeout=TIMEOUT_S,
            check=False,
        )
    assert ended.returncode == 0, ended.stderr
    assert (tmp_path / "history-0.ndjson").read_bytes().count(b'"ok"') > 20


def test_a_load_whose_members_are_something_else_ends_at_once_with_the_reason(tmp_path: Path) -> None:
    with serving(lambda _: b"HTTP/1.1 400 Bad Request\r\n\r\n") as member:
        ended = LOAD.run(["--config", _config(tmp_path, [member], speaks="redis"), "--headless"])
    assert ended.returncode == 1
    assert "the load ends: m-0 (127.0.0.1" in ended.stderr, ended.stderr


@pytest.mark.parametrize(
    ("settings", "hint"),
    [
        ({"members": []}, ["name at least one"]),
        ({"workers": 9}, ["one worker", "user"]),
        ({"arrival": {"mode": "constantRate"}}, ["operationsPerSecond"]),
        ({"mix": {"read": 0, "write": 0, "cas": 0}}, ["above 0"]),
        ({"mix": {"incr": -1}}, ["negative"]),
        ({"colour": "red"}, ["colour"]),
        ({"loginDir": "/nowhere"}, ["/nowhere/username"]),
        ({"speaks": "esperanto"}, ["faultlab, redis, redis-cluster, etcd"]),
        ({"speaks": "etcd", "mix": {"append": 1}}, ["etcd", "no append", "read, write, cas"]),
        (
            {"speaks": "redis", "reads": "serializable"},
            ["it has linearizable"],
        ),
    ],
)
def test_a_bad_configuration_is_refused_with_a_hint(
    tmp_path: Path, settings: dict[str, Any], hint: list[Fact]
) -> None:
    config = _config(tmp_path, [FakeMember(store())], **settings)
    ended = LOAD.run(["--config", config])
    assert ended.returncode == 2
    assert_mentions(ended.stderr, *hint)


def test_two_loads_with_workers_share_a_machine_and_a_killed_worker_fails_its_own(
    tmp_path: Path, unused_tcp_port_factory: Callable[[], int]
) -> None:
    arrival = {"mode": "constantRate", "operationsPerSecond": 100}
    with serving(store()) as member, ExitStack() as stack:
        bases = []
        for name in ("other", "one"):
            (tmp_path / name).mkdir()
            config = _config(tmp_path / name, [member], workers=2, arrival=arrival)
            bases.append(stack.enter_context(running(config, unused_tcp_port_factory())))
        for base in bases:
            _wait_for(base, "running", at_least=20)

        other, base = bases
        workers = psutil.Process(int((tmp_path / "one" / "pid").read_text())).children()
        part = next(Path(file.path) for file in workers[0].open_files() if file.path.endswith(".ndjson"))
        workers[0].kill()
        assert f"(process {workers[0].pid}) died" in _wait_for(base, "failed")["message"]
        # The history is still served, though the worker was killed in the middle of a line.
        part.write_bytes(part.read_bytes() + b'{"process":1,"ty')
        assert len([json.loads(line) for line in fetch(f"{base}/faultlab/history").splitlines()]) >= 40
        _wait_for(other, "running")


@pytest.mark.parametrize("workers", [1, 2])
def test_every_worker_follows_a_new_mix_and_only_a_phase_counts_as_planned(
    tmp_path: Path, workers: int, unused_tcp_port: int
) -> None:
    def offer(**fields: Any) -> None:
        fetch(f"{base}/faultlab/offer", "POST", json.dumps(fields).encode())

    def list_writes() -> list[dict[str, Any]]:
        events = map(json.loads, fetch(f"{base}/faultlab/history").splitlines())
        return [event for event in events if event["type"] == "invoke" and event["f"] != "read"]

    def count_workers(f: str) -> int:
        return len({event["process"] // PROCESSES_PER_WORKER for event in list_writes() if event["f"] == f})

    with serving(_slow_store()) as member:
        config = _config(tmp_path, [member], workers=workers, mix={"read": 0, "write": 1})
        with running(config, unused_tcp_port) as base:
            _wait_for(base, "running", at_least=20)
            with pytest.raises(urllib.error.HTTPError, match="400"):
                offer(mix={"order": 1})
            offer(mix={"read": 0, "write": 0, "incr": 1}, phase="rush")
            wait_until(lambda: count_workers("incr") == workers, within_s=30)
            offer(keys={"count": 1}, phase="rush")
            fetch(f"{base}/faultlab/finish", "POST")
            changes = _asked_for(_wait_for(base, "finished")["changes"])
            written = {event["key"] for event in list_writes()}
            history = [json.loads(line) for line in fetch(f"{base}/faultlab/history").splitlines()]
    causes = [(change["what"], change["by"]) for change in changes]
    assert causes == [("phase", "scenario"), ("traffic", "scenario"), ("traffic", "spec")]
    assert {key[0] for key in written} == set("kc")
    assert {event["key"] for event in history if (event["type"], event["f"]) == ("ok", "read")} == written
