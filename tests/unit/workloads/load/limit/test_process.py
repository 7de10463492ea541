"""A real load's search, whose workers measure themselves."""

import json
import os
import threading
import time
from pathlib import Path

import pytest

from faultlab.load.limit.meter import BusyTime

from tests.support.free_ports import free_port
from tests.support.platforms import needs_linux
from tests.unit.workloads.load.fake_member import serving, store
from tests.unit.workloads.load.program import running, wait_for_status

pytestmark = pytest.mark.slow


@needs_linux
def test_the_busy_time_of_a_thread_stays_counted_after_its_end() -> None:
    busy = BusyTime()
    readings_ns = [busy.read_ns(os.getpid())]

    def compute() -> None:
        while time.thread_time() < 0.1:
            pass
        readings_ns.append(busy.read_ns(os.getpid()))

    thread = threading.Thread(target=compute)
    thread.start()
    thread.join()
    assert readings_ns[0] + 50_000_000 < readings_ns[1] <= busy.read_ns(os.getpid())


@pytest.mark.parametrize("workers", [1, 2])
def test_a_step_with_too_few_users_is_blamed_on_them(tmp_path: Path, workers: int) -> None:
    """Two users get 20 answers a second from a store that takes 100 ms, however busy the machine is."""
    answer = store()

    def answer_slowly(command: list[bytes]) -> bytes | None:
        time.sleep(0.1)
        return answer(command)

    with serving(answer_slowly) as member:
        config = {
            "name": "demo",
            "members": [{"name": "m-0", "host": "127.0.0.1", "clientPort": member.port}],
            "users": 2,
            "workers": workers,
            "operationTimeoutMs": 20_000,
            "dataDir": str(tmp_path),
            "arrival": {"mode": "constantRate", "operationsPerSecond": 200},
            "findLimit": {"p99Ms": 5000, "stepMs": 2000},
        }
        (tmp_path / "config.json").write_text(json.dumps(config))
        with running(tmp_path / "config.json", free_port()) as base:
            status = wait_for_status(base, lambda status: bool(status["limit"] and status["limit"]["steps"]))
            wait_for_status(base, lambda status: status["offeredPerSecond"] < 200)
    step = status["limit"]["steps"][0]
    # On a machine that has no CPU left, the generator is starved indeed.
    assert step["brokenBy"] == ("users" if step["generatorBusy"] < 0.9 else "generator")
    assert step["offeredPerSecond"] == 200
    assert step["usersBusy"] > 0.9
    assert step["missed"] > 0
    assert 0 < step["throughput"] < 22
    assert 100 <= step["serviceP99Ms"] < step["p99Ms"]
    assert step["generatorBusy"] > 0
