"""Locust's dashboard for a LockComparison: what it counts, and what it refuses."""

import signal
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import httpx
import msgspec
import pytest

from faultlab.contract.lock_reports import REPORTS_PATH, Call, ClientsReport, DashboardConfig
from faultlab.load.stats.ticks import Tick
from faultlab.systems.locks.dashboard.calls import TICK_DELAY_MS, CallCounts

from tests.support.free_ports import free_port
from tests.support.platforms import needs_linux
from tests.support.polling import wait_until
from tests.unit.workloads.locks.servers import started


@contextmanager
def dashboard(folder: Path, backends: dict[str, str], reports_port: int) -> Iterator[httpx.Client]:
    """Runs the dashboard's process, and yields a client of its page."""
    config, port = folder / "dashboard.json", free_port()
    config.write_bytes(msgspec.json.encode(DashboardConfig("locks", "lab", backends)))
    command = [str(Path(sys.executable).parent / "faultlab-node"), "lock-dashboard", "--config", str(config)]
    command += ["--listen", "127.0.0.1", "--port", str(port), "--reports-port", str(reports_port)]
    with (
        started(command, port) as process,
        httpx.Client(base_url=f"http://127.0.0.1:{port}", timeout=60, trust_env=False) as page,
    ):
        yield page
        process.send_signal(signal.SIGTERM)
        assert process.wait(60) == 0


def test_a_call_counts_in_the_tick_in_which_it_ended_unless_that_tick_is_drawn() -> None:
    counts = CallCounts()
    counts.add("a", "etcd", Call("acquire", "ok", 7, age_ms=400), now_s=10.0)
    counts.add("b", "etcd", Call("write", "fail", 1, age_ms=100, error="refused"), now_s=10.0)
    assert counts.close_ticks(9_749 + TICK_DELAY_MS) == []
    assert counts.close_ticks(9_750 + TICK_DELAY_MS) == [Tick(9_750, {"a": (1, 0, 0)}, 7, 7)]
    counts.add("a", "etcd", Call("acquire", "ok", 7, age_ms=6_000), now_s=11.0)
    assert counts.close_ticks(20_000) == [Tick(10_000, {"b": (0, 1, 0)})]
    assert counts.totals == {"ok": 2, "fail": 1}


def test_the_window_has_the_latencies_of_the_last_seconds_successful_calls() -> None:
    counts = CallCounts()
    counts.add("a", "etcd", Call("acquire", "ok", 900, age_ms=0), now_s=8.0)
    counts.add("a", "etcd", Call("acquire", "ok", 7, age_ms=400), now_s=10.0)
    counts.add("a", "etcd", Call("acquire", "fail", 1000, age_ms=0), now_s=10.0)
    window = counts.build_window(10_500)
    assert (window.ok, window.fail, window.p50_ms, window.p99_ms) == (1, 1, 7, 7)


def test_errors_that_differ_only_in_numbers_are_one_row() -> None:
    counts = CallCounts()
    for port in (1, 2):
        call = Call("release", "info", 1, 0, f"no answer from port {port}")
        assert counts.add("a", "redis", call, 5.0) == "no answer from port …"
    (error,) = counts.errors()
    assert (error.error, error.count, error.last_ms) == ("redis release: no answer from port …", 2, 5000)


@needs_linux
@pytest.mark.slow
def test_the_dashboard_counts_each_call_once_and_refuses_to_steer(tmp_path: Path) -> None:
    port = free_port()

    def send(report: Any) -> int:
        body = msgspec.json.encode(report)
        url = f"http://127.0.0.1:{port}{REPORTS_PATH}"
        return httpx.post(url, content=body, timeout=60, trust_env=False).status_code

    acquired, refused = Call("acquire", "ok", 30, 0), Call("write", "fail", 2, 0, "stale")
    with dashboard(tmp_path, {"a": "etcd", "b": "redis", "c": "redis"}, port) as page:
        assert send(ClientsReport("a", 0, [acquired], 1)) == 204
        # As after a lost acknowledgement.
        assert send(ClientsReport("a", 0, [acquired, refused], 1)) == 204
        # As after a restart of the dashboard.
        assert send(ClientsReport("b", 900, [acquired, acquired], 0, finished=True)) == 204
        assert send(ClientsReport("stranger", 0, [acquired], 1)) == 404
        assert send({"pod": "a", "firstCall": -1, "calls": [], "users": 1}) == 400
        assert page.post(REPORTS_PATH, json={}).status_code == 404

        for control in ("/stop", "/swarm"):
            answer = page.post(control, data={"user_count": 9, "spawn_rate": 9}).json()
            assert not answer["success"]
            assert answer["message"].endswith("kubectl -n lab delete lockcomparison locks")
        assert answer["message"] in page.get("/").text
        assert page.get("/stats/reset").status_code == 409

        def worker_states(statistics: Any) -> list[str]:
            return [worker["state"] for worker in statistics["workers"]]

        statistics = wait_until(
            lambda: page.get("/stats/requests").json(),
            holds=lambda statistics: worker_states(statistics) == ["missing", "stopped", "ready"],
        )
        rows = {
            (row["method"], row["name"]): (row["num_requests"], row["num_failures"], row["max_response_time"])
            for row in statistics["stats"][:-1]
        }
        assert rows == {
            ("etcd", "acquire"): (1, 0, 30),
            ("etcd", "write"): (1, 1, 2),
            ("redis", "acquire"): (2, 0, 30),
        }
        assert send(ClientsReport("a", 2, [], 4)) == 204
        status = page.get("/faultlab/status").json()
        assert (status["ok"], status["fail"]) == (3, 1)
        assert page.get("/faultlab/timeline").json()["errors"][0]["error"] == "etcd write: stale"
        for path in ("/tasks", "/logs", "/exceptions", "/stats/report", "/stats/failures/csv"):
            assert page.get(path).status_code == 200, path
        assert "<title>locks · Locust</title>" in page.get("/").text

        def download_history() -> str:
            send(ClientsReport("a", 2, [], 4))
            return page.get("/stats/requests_full_history/csv").text

        wait_until(download_history, holds=lambda table: ",etcd,acquire," in table)

        # A restarted client numbers its calls from 0 again.
        assert send(ClientsReport("a", 0, [acquired], 1, incarnation="second")) == 204
        assert page.get("/faultlab/status").json()["ok"] == 4
