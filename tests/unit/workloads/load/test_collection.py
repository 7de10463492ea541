"""A master and its worker pods, as real processes with folders and clocks of their own, give one history."""

import json
import textwrap
import time
import zipfile
from collections import Counter
from pathlib import Path
from typing import Any

import msgspec
import pytest
import redis

from faultlab.checker import check
from faultlab.contract.connections import CONNECTIONS
from faultlab.contract.load import PROCESSES_PER_WORKER
from faultlab.contract.users import USERS, UsersReport
from faultlab.history.events import Event
from faultlab.history.gaps import GAP, Gap
from faultlab.history.operations import Operation, pair_events
from faultlab.load.workloads.lists import LIST_LENGTH
from faultlab_cli.own_client.new import render_starter_files

from tests.support.polling import wait_until
from tests.unit.workloads.load import stores
from tests.unit.workloads.load.fake_member import serving, store
from tests.unit.workloads.load.own_client import runs
from tests.unit.workloads.load.program import fetch
from tests.unit.workloads.load.service import fake_service
from tests.unit.workloads.load.worker_pods import IMPATIENT, SHIFTED, Pods, pods_of, relay

pytestmark = pytest.mark.slow

PASSWORD = "marker-Zq81xw"


def _config(port: int, **settings: Any) -> dict[str, Any]:
    return {
        "name": "demo",
        "members": [{"name": "m-0", "host": "127.0.0.1", "clientPort": port}],
        "users": 4,
        "workerPods": 2,
        "operationTimeoutMs": 20_000,
        "arrival": {"mode": "constantRate", "operationsPerSecond": 200},
        **settings,
    }


def _read_own_events(pods: Pods, pod: str) -> list[Event]:
    """Returns the operations' events that a worker pod has in its own folder."""
    files = [*(pods.folder / pod).glob("history-*"), *(pods.folder / pod).glob("late-*")]
    lines = [line for file in files for line in file.read_bytes().split(b"\n")[:-1]]
    events = [msgspec.json.decode(line, type=Event) for line in lines]
    return [event for event in events if event.process != "nemesis"]


def _start(pods: Pods, **second: Any) -> None:
    """Starts the master, and the pods `near` and `far`, and waits until both have recorded operations."""
    pods.start_master()
    pods.start_worker("near")
    pods.start_worker("far", **second)
    wait_until(lambda: all(len(_read_own_events(pods, pod)) > 20 for pod in ("near", "far")), within_s=30)


def _fetch_history(pods: Pods) -> list[Event]:
    events = msgspec.json.Decoder(Event).decode_lines(fetch(f"{pods.base}/faultlab/history"))
    assert [event.time for event in events] == sorted(event.time for event in events)
    return events


def _finish(pods: Pods) -> tuple[dict[str, Any], list[Event]]:
    pods.post("finish")
    return pods.wait_for(lambda status: status["phase"] == "finished"), _fetch_history(pods)


def _split_final_reads(events: list[Event]) -> tuple[list[Operation], list[Operation]]:
    """Returns the workers' operations and the master's, which must provably come after them."""
    operations = pair_events(events)
    reads = [operation for operation in operations if int(operation.process) < PROCESSES_PER_WORKER]
    others = [operation for operation in operations if int(operation.process) >= PROCESSES_PER_WORKER]
    assert min(read.start for read in reads) > max(operation.end or 0 for operation in others)
    return others, reads


def _assert_is_whole(pods: Pods, events: list[Event], pod: str) -> list[Event]:
    """Asserts that the history has each event of the pod once, and returns those."""
    own = _read_own_events(pods, pod)
    processes = {event.process for event in own}
    merged = [event for event in events if event.process in processes]
    assert Counter((e.process, e.type, e.key) for e in merged) == Counter(
        (e.process, e.type, e.key) for e in own
    )
    return merged


def test_the_events_of_a_pod_with_another_clock_enclose_their_true_times(tmp_path: Path) -> None:
    answer = store()
    arrivals_ns: dict[str, int] = {}

    def note_arrival(command: list[bytes]) -> bytes:
        if b"RPUSH" in command:
            arrivals_ns[command[-1].decode()] = time.monotonic_ns()
        return answer(command)

    settings = {"mix": {"read": 1, "write": 0, "append": 9}, "keys": {"count": 1}}
    with serving(note_arrival) as member, pods_of(tmp_path, _config(member.port, **settings)) as pods:
        _start(pods, program=SHIFTED)
        wait_until(lambda: len(arrivals_ns) > 5 * LIST_LENGTH, within_s=30)
        status, events = _finish(pods)
    assert GAP not in {event.f for event in events}
    assert not any(event.uncertainty_ns for event in _assert_is_whole(pods, events, "near"))
    assert all(event.uncertainty_ns for event in _assert_is_whole(pods, events, "far"))
    operations, reads = _split_final_reads(events)
    appends = [operation for operation in operations if operation.f == "append"]
    assert len(appends) == len(arrivals_ns)
    for append in appends:
        assert append.start < arrivals_ns[append.value] - status["startedAtMonotonicNs"] < (append.end or 0)
    assert {read.key for read in reads} >= {append.key for append in appends}
    assert check(events, "append").result == "valid"


def test_only_a_worker_that_does_not_return_leaves_a_gap(tmp_path: Path) -> None:
    def is_lost(pod: str) -> bool:
        return any(w["pod"] == pod and w["isLost"] for w in pods.wait_for(bool)["workers"])

    with (
        serving(store()) as member,
        pods_of(tmp_path, _config(member.port, mix={"write": 0, "cas": 50}), IMPATIENT) as pods,
        relay(pods.master_port) as (port, is_open),
    ):
        _start(pods, port=port)
        is_open.clear()
        wait_until(lambda: is_lost("far"), within_s=30)
        is_open.set()
        wait_until(lambda: not is_lost("far"), within_s=30)
        pods.start_worker("leaving")
        wait_until(lambda: _read_own_events(pods, "leaving"), within_s=30)
        pods.processes["leaving"].terminate()
        assert pods.processes["leaving"].wait(90) == 0
        processes = {event.process for event in _read_own_events(pods, "near")}
        before = sum(event.process in processes for event in _fetch_history(pods))
        pods.kill("near")
        status, events = _finish(pods)
    _assert_is_whole(pods, events, "far")
    _assert_is_whole(pods, events, "leaving")
    (gap,) = [event for event in events if event.f == GAP]
    assert msgspec.convert(gap.value, Gap) == Gap("near", ("cas", "read", "write"))
    processes = {event.process for event in _read_own_events(pods, "near")}
    kept = [event for event in events if event.process in processes]
    assert len(kept) >= before > 0
    assert gap.time == kept[-1].time
    assert (len(_split_final_reads(events)[1]), status["unread"]) == (50, 0)


CLIENT = """
class Client(Client):
    def setup(self):
        self.store.rpush("setups", os.getcwd())
    def add(self, value):
        print("in", os.environ["POD_NAME"], "with", os.environ["FAULTLAB_PASSWORD"])
        assert self.store.exists("setups")
        super().add(value)
    def leader(self):
        return "m-0"
"""


def test_the_master_sets_up_and_reads_with_a_users_client(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    login = {"FAULTLAB_USERNAME": "default", "FAULTLAB_PASSWORD": PASSWORD}
    for name, value in {**login, "FAULTLAB_SECRET_VARIABLES": ",".join(login)}.items():
        monkeypatch.setenv(name, value)
    (tmp_path / "given").mkdir()
    (tmp_path / "given/client.py").write_text(render_starter_files("set")["client.py"] + CLIENT)
    client = {"code": {"path": str(tmp_path / "given/client.py")}, "workload": "set"}
    with (
        stores.redis(tmp_path, "--requirepass", PASSWORD) as port,
        pods_of(tmp_path, _config(port, speaks="client", client=client, keyPrefix="run-")) as pods,
    ):
        _start(pods, program=SHIFTED)
        pods.wait_for(lambda status: status["leaders"] == {"m-0": "m-0"})
        _, events = _finish(pods)
        history, log = (fetch(f"{pods.base}/faultlab/{name}") for name in ("history", "log"))
        with redis.Redis("127.0.0.1", port, password=PASSWORD) as server:
            assert server.lrange("setups", 0, -1) == [str(tmp_path / "master/locustfile").encode()]
    operations, reads = _split_final_reads(events)
    assert reads[-1].result["count"] == sum(operation.f == "add" for operation in operations) > 0
    for pod in ("master", "near", "far"):
        assert f"in {pod} with __MASKED__".encode() in log
    assert PASSWORD.encode() not in log
    assert runs.judged(tmp_path, history, "set").verdict == "Pass"


def test_a_client_that_fails_its_trial_on_the_master_fails_the_load(tmp_path: Path) -> None:
    (tmp_path / "given").mkdir()
    broken = "\nclass Client(Client):\n    def read(self):\n        return 7\n"
    (tmp_path / "given/client.py").write_text(render_starter_files("set")["client.py"] + broken)
    client = {"code": {"path": str(tmp_path / "given/client.py")}, "workload": "set"}
    with (
        stores.redis(tmp_path) as port,
        pods_of(tmp_path, _config(port, speaks="client", client=client, workerPods=1)) as pods,
    ):
        pods.start_master()
        pods.start_worker("near")
        status = pods.wait_for(lambda status: status["phase"] == "failed" and status["workers"])
    assert ("does not work" in status["message"], status["ok"]) == (True, 0)


LOCUSTFILE = """
    import os, shop_paths
    from locust import HttpUser, constant, events, task

    PAGE = open("page.txt").read()
    ORDERS = []

    class Buyer(HttpUser):
        wait_time = constant(0.05)

        def on_start(self):
            self.client.get("/slow")

        @task
        def buy(self):
            ORDERS.append(self.client.get(f"{shop_paths.HOME}/{PAGE}/{os.environ['API_TOKEN']}"))
            self.client.get("/gzip/500")
            raise KeyError(os.environ["POD_NAME"])

    @events.test_stop.add_listener
    def has_orders(**_):
        assert ORDERS, "no orders"
"""


def _write_index(folder: Path) -> str:
    """Writes an index with the package shop-paths, and returns its URL."""
    (project := folder / "shop-paths").mkdir(parents=True)
    name = "shop_paths-1.0-py3-none-any.whl"
    (project / "index.html").write_text(f'<a href="{name}">{name}</a>')
    with zipfile.ZipFile(project / name, "w") as wheel:
        info = "shop_paths-1.0.dist-info"
        wheel.writestr("shop_paths.py", "HOME = '/installed'")
        wheel.writestr(f"{info}/METADATA", "Metadata-Version: 2.1\nName: shop-paths\nVersion: 1.0\n")
        wheel.writestr(f"{info}/WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr(f"{info}/RECORD", "")
    return folder.as_uri()


def test_a_locust_file_has_its_data_packages_secrets_and_audits_in_every_pod(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("API_TOKEN", PASSWORD)
    monkeypatch.setenv("FAULTLAB_SECRET_VARIABLES", "API_TOKEN")
    (tmp_path / "given").mkdir()
    (tmp_path / "given/locustfile.py").write_text(textwrap.dedent(LOCUSTFILE))
    (tmp_path / "given/page.txt").write_text("cart")
    own = {
        "path": str(tmp_path / "given/locustfile.py"),
        "requirements": ["shop-paths==1.0"],
        "indexUrl": _write_index(tmp_path / "index"),
    }
    settings = {"speaks": "http", "locustfile": own, "heldBack": True, "arrival": {}}
    with (
        fake_service.serving() as service,
        pods_of(tmp_path, _config(service.server_port, **settings)) as pods,
    ):
        _start(pods, program=SHIFTED)
        status, events = _finish(pods)
        samples = json.loads(fetch(f"{pods.base}/faultlab/responses"))
    assert f"/installed/cart/{PASSWORD}" in service.paths
    for pod in ("near", "far"):
        assert list((tmp_path / pod).glob("late-*"))
        assert "GET /installed/cart/__MASKED__" in {e.key for e in _assert_is_whole(pods, events, pod)}
    assert len(pair_events(events)) == status["ok"] + status["fail"] + status["info"]
    assert {sample["endpoint"] for sample in samples} == {"GET /gzip/500"}
    notes = {event.f: event for event in events if event.process == "nemesis"}
    assert GAP not in notes
    assert notes[CONNECTIONS].value["attempts"]
    report = msgspec.convert(notes[USERS].value, UsersReport)
    assert [(users.name, users.started) for users in report.classes] == [("Buyer", 4)]
    assert {audit.process: audit.message for audit in report.audits} == {0: "", 1: "", "master": "no orders"}
    assert sorted(error.message for error in report.exceptions) == ["'far'", "'near'"]
    assert all(0 < error.first_ns <= error.last_ns < notes[USERS].time for error in report.exceptions)
    assert 0 < report.setup_ns < notes[USERS].time


def _service_config(folder: Path, port: int, code: str, **settings: Any) -> dict[str, Any]:
    (folder / "given").mkdir()
    (file := folder / "given/locustfile.py").write_text(textwrap.dedent(code))
    return _config(port, speaks="http", locustfile={"path": str(file)}, arrival={}, **settings)


VISITOR = """
    import os
    from locust import HttpUser, constant, events, task

    class Visitor(HttpUser):
        wait_time = constant(0.05)

        @task
        def visit(self):
            self.client.get("/")
"""
AUDIT = """
    @events.test_stop.add_listener
    def has_a_name(**_):
        assert os.environ["POD_NAME"]
"""


@pytest.mark.parametrize(("audit", "unaudited"), [(AUDIT, ["far"]), ("", [])], ids=["audit", "none"])
def test_a_pod_that_leaves_before_its_audit_is_named(
    tmp_path: Path, audit: str, unaudited: list[str]
) -> None:
    with (
        fake_service.serving() as service,
        pods_of(tmp_path, _service_config(tmp_path, service.server_port, VISITOR + audit)) as pods,
    ):
        _start(pods)
        pods.processes["far"].terminate()
        assert pods.processes["far"].wait(90) == 0
        _, events = _finish(pods)
    notes = {event.f: event for event in events if event.process == "nemesis"}
    assert GAP not in notes
    assert notes[USERS].value.get("unauditedPods", []) == unaudited


OUTAGE = """
    class Visitor(Visitor):
        def __init__(self, *arguments):
            super().__init__(*arguments)
            if os.environ["POD_NAME"] == "late":
                raise ConnectionError("the database is down")
"""


@pytest.mark.parametrize(("record", "first"), [(False, "near"), (True, "near"), (False, "late")])
def test_only_a_standing_load_that_has_worked_outlasts_a_failed_worker(
    tmp_path: Path, record: bool, first: str
) -> None:
    with fake_service.serving() as service:
        config = _service_config(tmp_path, service.server_port, VISITOR + OUTAGE, workerPods=1, record=record)
        with pods_of(tmp_path, config) as pods:
            pods.start_master()
            pods.start_worker(first)
            if first == "near":
                pods.wait_for(lambda status: status["ok"])
                pods.start_worker("late")
            late = pods.processes["late"]
            status = pods.wait_for(lambda status: status["phase"] == "failed" or late.poll() is not None)
            if record or first == "late":
                assert (status["phase"], "the database is down" in status["message"]) == ("failed", True)
                return
            assert (status["phase"], status["message"]) == ("running", "")
            assert late.poll() == 0, "the operator replaces a pod that exits with 0"
            assert "the database is down" in pods.read_log("master")
            pods.start_worker("successor")
            pods.wait_for(lambda status: [worker["users"] for worker in status["workers"]] == [2, 2])
            assert _finish(pods)[0]["message"] == ""


HANGS = """
    class Hanger(HttpUser):
        fixed_count = 1

        @task
        def hang(self):
            self.client.get("/hang")
"""


def test_the_gap_of_a_locust_file_begins_with_the_oldest_open_request(tmp_path: Path) -> None:
    with fake_service.serving() as service:
        config = _service_config(tmp_path, service.server_port, VISITOR + HANGS, workerPods=1)
        with pods_of(tmp_path, config, IMPATIENT) as pods:
            pods.start_master()
            pods.start_worker("near")
            wait_until(lambda: "/hang" in service.paths, within_s=30)
            hung_ns = time.monotonic_ns() - pods.wait_for(bool)["startedAtMonotonicNs"]
            wait_until(
                lambda: any(op.start > hung_ns for op in pair_events(_fetch_history(pods))), within_s=30
            )
            pods.kill("near")
            _, events = _finish(pods)
    (gap,) = [event for event in events if event.f == GAP]
    assert 0 < gap.time < hung_ns


QUITS = """
    class Quitter(HttpUser):
        fixed_count = 1

        @task
        def quit(self):
            self.client.get("/last")
            self.environment.runner.quit()
            self.client.get("/never")
"""


@pytest.mark.parametrize(
    "layout", [{"workerPods": 2}, {"workerPods": None, "workers": 2}], ids=["pods", "local"]
)
def test_a_task_that_quits_in_a_worker_ends_the_load(tmp_path: Path, layout: dict[str, Any]) -> None:
    with fake_service.serving() as service:
        config = _service_config(tmp_path, service.server_port, VISITOR + QUITS + AUDIT, **layout)
        with pods_of(tmp_path, config, IMPATIENT) as pods:
            pods.start_master()
            for index in range(layout["workerPods"] or 0):
                pods.start_worker(f"worker-{index}")
            status = pods.wait_for(
                lambda status: status["phase"] in ("finished", "failed") or service.paths.count("/last") > 1
            )
            assert (status["phase"], status["ended"]) == ("finished", "at the request of its locustfile")
            events = _fetch_history(pods)
    assert "GET /last" in {event.key for event in events}
    assert "/never" not in service.paths
    notes = {event.f: event for event in events if event.process == "nemesis"}
    assert GAP not in notes
    assert {audit["process"] for audit in notes[USERS].value["audits"]} == {0, 1, "master"}


ENDS_WHILE_WORKERS_ARE_BUSY = """
    import gevent
    from gevent.monkey import get_original
    from locust.runners import MasterRunner

    @events.test_start.add_listener
    def end_early(environment, **_):
        if isinstance(environment.runner, MasterRunner):
            gevent.spawn_later(0.2, environment.runner.quit)
        else:
            get_original("time", "sleep")(1)  # Blocks the process, so the master's messages queue up.
"""


def test_a_worker_that_is_stopped_before_its_first_user_still_audits(tmp_path: Path) -> None:
    with fake_service.serving() as service:
        config = _service_config(tmp_path, service.server_port, VISITOR + ENDS_WHILE_WORKERS_ARE_BUSY + AUDIT)
        with pods_of(tmp_path, config) as pods:
            pods.start_master()
            for index in range(2):
                pods.start_worker(f"worker-{index}")
            pods.wait_for(lambda status: status["phase"] in ("finished", "failed"))
            events = _fetch_history(pods)
    notes = {event.f: event for event in events if event.process == "nemesis"}
    assert {audit["process"] for audit in notes[USERS].value.get("audits", ())} == {0, 1, "master"}
