"""A master with worker pods, as real processes: joining, shares, scaling, loss and return."""

import json
import signal
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

import psutil
import pytest
import zmq
from zmq.utils.monitor import recv_monitor_message

from faultlab.contract.load import JOIN_KEY, MASTER_HOST
from faultlab.load.roster import Roster, Worker

from tests.support.fork_server import ForkServer
from tests.support.polling import MAX_WAIT_S, wait_until
from tests.support.sentences import assert_mentions
from tests.unit.workloads.load.fake_member import FakeMember, serving, store
from tests.unit.workloads.load.program import AFTER_FORK, LOAD, MAIN, TIMEOUT_S, fetch
from tests.unit.workloads.load.worker_pods import HOUR_NS, IMPATIENT, IMPORTS, SHIFTED, Pods, pods_of, relay

pytestmark = pytest.mark.slow

RATE = 120


def _config(members: list[FakeMember], **settings: Any) -> dict[str, Any]:
    return {
        "name": "demo",
        "members": [
            {"name": f"m-{i}", "host": "127.0.0.1", "clientPort": m.port} for i, m in enumerate(members)
        ],
        "users": 12,
        "workerPods": 2,
        "operationTimeoutMs": 20_000,
        "arrival": {"mode": "constantRate", "operationsPerSecond": RATE},
        **settings,
    }


def _wait_for_users(pods: Pods, users: dict[str, list[int]]) -> dict[str, Any]:
    """Waits until exactly these pods are live, with these users in their processes, and offer the rate."""

    def holds(status: dict[str, Any]) -> bool:
        live = sorted(
            (worker["pod"], worker["users"]) for worker in status["workers"] if not worker["isLost"]
        )
        return live == [(pod, count) for pod in sorted(users) for count in users[pod]]

    pods.wait_for(holds)
    # Judged by what each process has scheduled, which a busy machine does not change.
    interval_ns = 1e9 * sum(map(len, users.values())) / RATE
    for pod in users:
        for history in (pods.folder / pod).glob("history-*.ndjson"):
            wait_until(
                lambda history=history: [event["intended"] for event in _read_invocations(history)],  # type: ignore[misc]
                holds=lambda times: _ends_with_interval(sorted(times), interval_ns),
            )
    return pods.wait_for(holds)


def _ends_with_interval(times: list[int], interval_ns: float) -> bool:
    return len(times) > 10 and abs(times[-1] - times[-11] - 10 * interval_ns) < 1000


def _read_invocations(history: Path) -> list[dict[str, Any]]:
    events = map(json.loads, history.read_bytes().split(b"\n")[:-1])
    return [event for event in events if event["type"] == "invoke" and "intended" in event]


def _list_invocations(pods: Pods, pod: str = "worker-*") -> list[dict[str, Any]]:
    paths = pods.folder.glob(f"{pod}/history-*.ndjson")
    return [event for path in paths for event in _read_invocations(path)]


def test_users_and_rate_are_shared_evenly_while_a_load_is_scaled(tmp_path: Path) -> None:
    answer = store()
    keys = {"count": 20_000, "distribution": "sequential"}
    with (
        serving(answer) as first,
        serving(answer) as second,
        pods_of(tmp_path, _config([first, second], workers=2, workerPods=3, keys=keys)) as pods,
    ):
        pods.start_master()
        pods.start_worker("worker-0")
        status = pods.wait_for(lambda status: [w["pod"] for w in status["workers"]] == ["worker-0"] * 2)
        assert (status["phase"], status["users"]) == ("starting", 0)
        assert_mentions(status["message"], "waiting", "2 of 6")
        pods.post("offer", {"workerPods": 1})
        assert _wait_for_users(pods, {"worker-0": [6, 6]})["told"]["workerPods"] == 1

        pods.post("offer", {"workerPods": 2})
        pods.start_worker("worker-1", program=SHIFTED)
        before = _wait_for_users(pods, {"worker-0": [3, 3], "worker-1": [3, 3]})

        pods.post("offer", {"workerPods": 1})
        pods.processes["worker-0"].terminate()
        assert pods.processes["worker-0"].wait(TIMEOUT_S) == 0
        status = _wait_for_users(pods, {"worker-1": [6, 6]})
        assert (len(status["workers"]), status["phase"], status["message"]) == (2, "running", "")
        assert status["ok"] > before["ok"]
        for member in status["members"].values():
            assert abs(member["servedNs"] - status["monotonicNs"]) < HOUR_NS / 10, "on the master's clock"
        wait_until(lambda: _has_tick_after(pods, _read_timeline(pods)["nowMs"]))

        pods.post("finish")
        status = pods.wait_for(lambda status: status["phase"] == "finished")
        pods.processes["master"].terminate()
        assert [pods.processes[name].wait(TIMEOUT_S) for name in ("master", "worker-1")] == [0, 0]
    events = _list_invocations(pods)
    assert status["ok"] >= len(events), "what the first pod did still counts"
    writes = [event for event in events if event["f"] == "write"]
    assert len({event["value"] for event in writes}) == len({event["key"] for event in writes}) == len(writes)
    processes = [{event["process"] for event in _list_invocations(pods, f"worker-{i}")} for i in (0, 1)]
    assert not processes[0] & processes[1]
    assert min(Counter(event["member"] for event in events).values()) > len(events) / 3
    assert not [path for path in tmp_path.rglob("*") if path.is_file() and pods.key in path.read_text()]


def _read_timeline(pods: Pods) -> Any:
    return json.loads(fetch(f"{pods.base}/faultlab/timeline"))


def _has_tick_after(pods: Pods, at_ms: int) -> bool:
    """Waits for a tick after `at_ms`, and returns whether none is in the master's future."""
    update = wait_until(
        lambda: _read_timeline(pods),
        holds=lambda update: any("loads" in c and c["atMs"] > at_ms for c in update["changes"]),
    )
    return all(change["atMs"] <= update["nowMs"] for change in update["changes"])


def _start_two_pods(pods: Pods, relay_port: int) -> None:
    pods.start_master()
    pods.start_worker("worker-0")
    pods.wait_for(lambda _: True)  # The relay needs the master's port.
    pods.start_worker("worker-1", port=relay_port)
    _wait_for_users(pods, {"worker-0": [6], "worker-1": [6]})


def test_a_load_outlasts_workers_that_are_cut_off_killed_and_replaced(tmp_path: Path) -> None:
    with (
        serving(store()) as member,
        pods_of(tmp_path, _config([member]), IMPATIENT) as pods,
        relay(pods.master_port) as (port, is_open),
    ):
        _start_two_pods(pods, port)

        is_open.clear()
        status = _wait_for_users(pods, {"worker-0": [12]})
        assert {"pod": "worker-1", "users": 0, "isLost": True} in status["workers"]
        connections = psutil.Process(pods.processes["worker-1"].pid).net_connections
        wait_until(
            lambda: all(c.raddr.port != member.port for c in connections() if c.raddr), "its users stop"
        )
        is_open.set()
        before = _wait_for_users(pods, {"worker-0": [6], "worker-1": [6]})

        pods.kill("worker-0")
        pods.kill("worker-1")
        status = pods.wait_for(lambda status: all(worker["isLost"] for worker in status["workers"]))
        assert_mentions(status["message"], "all worker pods", "lost")
        assert (status["phase"], status["window"]["operationsPerSecond"]) == ("running", 0)
        assert status["ok"] >= before["ok"] > 0

        pods.start_worker("worker-2")
        assert not _wait_for_users(pods, {"worker-2": [12]})["message"]
        pods.kill("worker-2")
        pods.post("finish")
        status = pods.wait_for(lambda status: status["phase"] == "finished")
        assert not [change for change in status["changes"] if change["by"] != "machine"]


@pytest.mark.soak
def test_a_worker_returns_after_more_than_a_minute(tmp_path: Path) -> None:
    """Locust's own master forgets a worker after a minute, and then ignores it."""
    with (
        serving(store()) as member,
        pods_of(tmp_path, _config([member])) as pods,
        relay(pods.master_port) as (port, is_open),
    ):
        _start_two_pods(pods, port)
        is_open.clear()
        end_ns = _wait_for_users(pods, {"worker-0": [12]})["monotonicNs"] + 65 * 10**9
        wait_until(lambda: time.monotonic_ns() > end_ns, within_s=70)
        is_open.set()
        status = _wait_for_users(pods, {"worker-0": [6], "worker-1": [6]})
        assert status["missed"] < 10 * RATE, "the others offered its share meanwhile"


@pytest.mark.soak
def test_a_worker_pod_whose_master_is_gone_ends(tmp_path: Path) -> None:
    shorten = "from faultlab.load import master_link; master_link.GIVE_UP_AFTER_S = 12"
    program = ForkServer(f"{IMPORTS}; {shorten}", f"{AFTER_FORK}; {MAIN}")
    with serving(store()) as member, pods_of(tmp_path, _config([member], workerPods=1), program) as pods:
        pods.start_master()
        worker = pods.start_worker("worker-0")
        _wait_for_users(pods, {"worker-0": [12]})
        pods.kill("master")
        assert worker.wait(TIMEOUT_S) == 0
        assert_mentions(pods.read_log("worker-0"), "master has not answered")


LOCUSTFILE = """
import os
from locust import HttpUser, constant, task

class Visitor(HttpUser):
    wait_time = constant(0.2)

    @task
    def visit(self):
        self.client.get("/", name=f"key: {os.environ.get('FAULTLAB_LOAD_JOIN_KEY')}")
"""


@contextmanager
def _serving_http(folder: Path, code: str) -> Iterator[dict[str, Any]]:
    """Runs a service that answers with errors, and yields the configuration of a Locust file's load on it."""
    (file := folder / "locustfile.py").write_text(code)
    with ThreadingHTTPServer(("127.0.0.1", 0), BaseHTTPRequestHandler) as service:
        threading.Thread(target=service.serve_forever, daemon=True).start()
        members = [{"name": "shop", "host": "127.0.0.1", "clientPort": service.server_port}]
        try:
            yield _config([], speaks="http", locustfile={"path": str(file)}, arrival={}) | {
                "members": members
            }
        finally:
            service.shutdown()


@pytest.mark.soak
def test_a_locust_file_is_stopped_started_and_scaled_in_worker_pods(tmp_path: Path) -> None:
    def wait_for_users(*users: int) -> None:
        pods.wait_for(lambda status: tuple(worker["users"] for worker in status["workers"]) == users)

    with _serving_http(tmp_path, LOCUSTFILE) as config, pods_of(tmp_path, config) as pods:
        pods.start_master()
        leaving = pods.start_worker("worker-0")
        pods.start_worker("worker-1", program=SHIFTED)
        wait_for_users(6, 6)
        assert pods.wait_for(lambda status: status["fail"] + status["info"])["setupNs"] < HOUR_NS / 10
        fetch(f"{pods.base}/stop", "POST")
        pods.wait_for(lambda status: status["phase"] == "stopped" and not status["users"])
        assert not json.loads(fetch(f"{pods.base}/swarm", "POST", b"user_count=4001&spawn_rate=9"))["success"]
        pods.post("offer", {"users": 4})
        wait_for_users(2, 2)
        leaving.terminate()
        assert leaving.wait(TIMEOUT_S) == 0
        wait_for_users(4)
        pods.post("finish")
        pods.wait_for(lambda status: status["phase"] == "finished")
        assert b"key: None" in fetch(f"{pods.base}/stats/requests")


QUITS = """
import gevent
from locust import events
from locust.runners import MasterRunner

@events.spawning_complete.add_listener
def quit_on_the_master(**_):
    if isinstance(RUNNERS[0], MasterRunner):
        gevent.spawn(RUNNERS[0].quit)

RUNNERS = []
events.init.add_listener(lambda runner, **_: RUNNERS.append(runner))
"""


@pytest.mark.soak
@pytest.mark.parametrize("worker_pods", [None, 1])
def test_a_locust_file_that_quits_on_the_master_lets_the_workers_finish(
    tmp_path: Path, worker_pods: int | None
) -> None:
    with (
        _serving_http(tmp_path, LOCUSTFILE + QUITS) as config,
        pods_of(tmp_path, config | {"workers": 2, "workerPods": worker_pods}) as pods,
    ):
        pods.start_master()
        if worker_pods:
            pods.start_worker("worker-0")
        status = pods.wait_for(lambda status: status["phase"] in ("finished", "failed"))
        assert (status["phase"], status["ended"]) == ("finished", "at the request of its locustfile")
        assert b'"gap"' not in fetch(f"{pods.base}/faultlab/history")


def _fails_handshake(port: int) -> bool:
    """Connects as stock Locust does, and returns whether the handshake fails."""
    with zmq.Context() as context, context.socket(zmq.DEALER) as client:
        with client.get_monitor_socket() as monitor:
            client.connect(f"tcp://127.0.0.1:{port}")
            while monitor.poll(MAX_WAIT_S * 1000):
                event = recv_monitor_message(monitor)["event"]
                if "HANDSHAKE" in event.name:
                    return bool(event != zmq.Event.HANDSHAKE_SUCCEEDED)
        return False


def test_only_a_holder_of_the_key_joins_and_a_dead_process_ends_its_pod(tmp_path: Path) -> None:
    stock_file = tmp_path / "stock.py"
    stock_file.write_text(
        "from locust import User, task\nclass MemberUser(User):\n  @task\n  def work(self): 1/0\n"
    )
    with serving(store()) as member, pods_of(tmp_path, _config([member], workers=2, workerPods=1)) as pods:
        pods.start_master()
        pods.wait_for(lambda status: status["phase"] == "starting")
        assert _fails_handshake(pods.master_port)
        other = pods.start_worker("other", **{JOIN_KEY: "ab" * 32})
        # It gives up after one attempt of two seconds.
        impatience = (
            "from locust import runners, main; runners.CONNECT_RETRY_COUNT = 0; runners.CONNECT_TIMEOUT = 2"
        )
        stock = subprocess.run(
            [
                sys.executable,
                "-c",
                f"{impatience}; main.main()",
                "-f",
                stock_file,
                "--worker",
                "--master-port",
                str(pods.master_port),
            ],
            capture_output=True,
            text=True,
            timeout=TIMEOUT_S,
            check=False,
        )
        assert "Failed to connect" in stock.stderr
        own = pods.start_worker("worker-0")
        assert len(_wait_for_users(pods, {"worker-0": [6, 6]})["workers"]) == 2
        assert not list((tmp_path / "other").glob("history-*"))
        other.terminate()
        assert other.wait(TIMEOUT_S) == 0

        psutil.Process(own.pid).children()[0].kill()
        assert own.wait(TIMEOUT_S) == 128 + signal.SIGKILL


def test_a_worker_pod_whose_locust_file_cannot_be_imported_exits_with_the_reason(tmp_path: Path) -> None:
    (file := tmp_path / "locustfile.py").write_text("import no_such_package\n")
    config = _config(
        [FakeMember(store())], speaks="http", workers=2, locustfile={"path": str(file)}, arrival={}
    )
    with pods_of(tmp_path, config) as pods:
        assert pods.start_worker("worker-0").wait(TIMEOUT_S) == 2
        assert "no_such_package" in pods.read_log("worker-0").splitlines()[-1]


@pytest.mark.parametrize(
    ("settings", "variables", "hint"),
    [
        ({}, {JOIN_KEY: ""}, JOIN_KEY),
        ({}, {JOIN_KEY: "secret" * 10 + "four"}, "32 random bytes"),
        ({"workerPods": None}, {}, MASTER_HOST),
        ({"workerPods": 0}, {}, "at least 1"),
        ({"workerPods": 13}, {}, "13 workers for 12 users"),
        ({"users": 4001}, {}, "at most 2000 users"),
    ],
)
def test_a_worker_pod_refuses_bad_settings(
    tmp_path: Path, settings: dict[str, Any], variables: dict[str, Any], hint: str
) -> None:
    with pods_of(tmp_path, _config([FakeMember(store())], **settings), LOAD) as pods:
        assert pods.start_worker("worker-0", **variables).wait(TIMEOUT_S) == 2
        assert hint in pods.read_log("worker-0")
        assert "secret" not in pods.read_log("worker-0")


def test_home_members_are_evenly_covered_as_locust_divides_the_users() -> None:
    ids = ["b_2", "a_9", "c_5", "a_1", "b_7"]
    code = f"""
import json
from locust import User, dispatch, runners
dispatcher = dispatch.UsersDispatcher(list(map(runners.WorkerNode, {ids})), [User])
dispatcher.new_dispatch(7, 7)
print(json.dumps(next(dispatcher)))
"""
    output = subprocess.run([sys.executable, "-c", code], capture_output=True, timeout=TIMEOUT_S, check=True)
    roster = Roster(len(ids), is_remote=True)
    roster.workers = {id_: Worker(id_, index) for index, id_ in enumerate(ids)}
    shares = roster.assign_shares()
    turns = [
        index * len(ids) + shares[id_].rank
        for id_, users in json.loads(output.stdout).items()
        for index in range(users["User"])
    ]
    assert sorted(turns) == list(range(7))


def test_a_master_that_still_waits_starts_with_the_users_of_its_latest_offer(tmp_path: Path) -> None:
    with _serving_http(tmp_path, LOCUSTFILE) as config, pods_of(tmp_path, config | {"users": 2001}) as pods:
        pods.start_master()
        pods.wait_for(bool)
        pods.post("offer", {"workerPods": 1, "users": 4})
        pods.start_worker("worker-0")
        wait_until(lambda: "No run time limit" in pods.read_log("master"), "Locust's own start", within_s=30)
        status = pods.wait_for(lambda status: status["phase"] == "running" and status["users"])
        assert (status["users"], status["usersWanted"]) == (4, 4)
        assert [change["what"] for change in status["changes"] if change["by"] == "spec"] == ["users"]
        assert pods.read_log("master").count("Ramping to") == pods.read_log("master").count("Ramping to 4 ")
