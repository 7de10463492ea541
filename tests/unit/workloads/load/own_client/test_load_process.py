"""`faultlab-load` with a client, under gevent and with a real Redis."""

from pathlib import Path

import msgspec
import pytest

from faultlab.contract.load import Arrival, Keys, LoadConfig, Locustfile, OwnClient
from faultlab.contract.own_client import CLIENT_WORKLOADS
from faultlab_cli.own_client.check import try_locally
from faultlab_cli.own_client.new import render_starter_files
from faultlab_operator.judge.checks.levels import LEVEL_CHECKS

from tests.support import ROOT
from tests.support.free_ports import free_ports
from tests.unit.workloads.load import program, stores
from tests.unit.workloads.load.own_client import runs

pytestmark = pytest.mark.slow

PASSWORD = "marker-Zq81xw"
CARELESS = """
class Client(Client):
    calls = 0
    def add(self, value):
        Client.calls += 1
        if Client.calls == 10:
            print("logging in with", os.environ["FAULTLAB_PASSWORD"])
            raise RuntimeError("x " * 174 + os.environ["FAULTLAB_PASSWORD"])  # The history cuts it in two.
        super().add(value)
    def leader(self):
        return self.address
    def open(self, member, members):
        assert "gevent" not in __import__("sys").modules
        self.address = member
        super().open(member, members)
"""


def _load(folder: Path, code: str, workload: str, members, **fields) -> Path:
    (folder / "given").mkdir()
    (folder / "given/client.py").write_text(code)
    client = OwnClient(Locustfile(str(folder / "given/client.py")), workload)
    settings = {"users": 4, "operation_timeout_ms": 10_000, "key_prefix": "run-", **fields}
    config = LoadConfig("store", members, speaks="client", client=client, data_dir=str(folder), **settings)
    (folder / "console").mkdir()  # What the process prints is put beside its configuration.
    (folder / "console/config.json").write_bytes(msgspec.json.encode(config))
    return folder / "console/config.json"


def _history(base: str) -> bytes:
    program.fetch(f"{base}/faultlab/finish", "POST", b"")
    program.wait_for_status(base, lambda status: status["phase"] == "finished")
    return program.fetch(f"{base}/faultlab/history")


def test_two_workers_share_a_set_and_the_login_reaches_none_of_their_files(tmp_path, monkeypatch):
    login = {"FAULTLAB_USERNAME": "default", "FAULTLAB_PASSWORD": PASSWORD}
    for name, value in {**login, "FAULTLAB_SECRET_VARIABLES": ",".join(login)}.items():
        monkeypatch.setenv(name, value)
    with stores.redis(tmp_path, "--requirepass", PASSWORD) as port:
        code = render_starter_files("set")["client.py"] + CARELESS
        config = _load(
            tmp_path, code, "set", stores.members(port), workers=2, arrival=Arrival("constantRate", 200)
        )
        with program.running(config, *free_ports(1)) as base:
            program.wait_for_status(
                base, lambda s: s["ok"] > 60 and s["info"] == 2 and s["leaders"] == {"m-0": "m-0"}
            )
            history = _history(base)
            log, status = (program.fetch(f"{base}/faultlab/{name}") for name in ("log", "status"))
            failures = program.fetch(f"{base}/stats/failures/csv")
    assert b"logging in with __MASKED__" in log
    assert b"Traceback" in log
    assert b"RuntimeError in add (client.py, line" in history
    console = (tmp_path / "console/load.log").read_bytes()
    assert PASSWORD[:6].encode() not in history + log + status + failures + console
    assert runs.judged(tmp_path, history, "set").verdict == "Pass"


def test_concurrent_transactions_on_redis_meet_every_isolation_level(tmp_path):
    with stores.redis(tmp_path) as port:
        code = render_starter_files("list-append")["client.py"]
        fields = {"keys": Keys(count=1), "arrival": Arrival("constantRate", 2000)}
        config = _load(tmp_path, code, "list-append", stores.members(port), **fields)
        with program.running(config, *free_ports(1)) as base:
            program.wait_for_status(base, lambda status: status["ok"] > 300)
            history = _history(base)
    verdict = runs.judged(tmp_path, history, "list-append", [*LEVEL_CHECKS, "acknowledgedWritesKept"])
    assert (verdict.verdict, verdict.reasons) == ("Pass", ())


def test_under_gevent_a_call_that_blocks_in_c_stops_nobody_and_a_crash_is_survived(tmp_path):
    rough = f"""
class Client(Client):
    calls = __import__("itertools").count()
    def enqueue(self, value):
        number = next(self.calls)
        if number in (10, 40) and not os.path.exists({str(tmp_path / "crashed")!r}):
            if number == 10:
                __import__("ctypes").CDLL(None).sleep(3600)
            open({str(tmp_path / "crashed")!r}, "w").close()
            os._exit(1)
        super().enqueue(value)
"""
    with stores.redis(tmp_path) as port:
        code = render_starter_files("queue")["client.py"] + rough
        config = _load(tmp_path, code, "queue", stores.members(port), arrival=Arrival("constantRate", 200))
        with program.running(config, *free_ports(1)) as base:
            program.wait_for_status(base, lambda status: status["ok"] > 200 and status["info"] >= 2)
            history = _history(base)
    verdict = runs.judged(tmp_path, history, "queue")
    assert (verdict.doubts, verdict.lost_writes) == (("clientRestarted",), 0)


def test_every_client_that_comes_with_the_lab_works(tmp_path):
    files = {ROOT / "examples/clients/redis_set.py": "set"}
    for workload in CLIENT_WORKLOADS:
        files[file := tmp_path / f"my_{workload}.py"] = workload
        file.write_text(render_starter_files(workload)["client.py"])
    with stores.redis(tmp_path) as port:
        for file, workload in files.items():
            assert try_locally(file, workload, stores.members(port), runs.TIMEOUT_S, print), file
