"""Locust's page of a real load: its Edit form, its missed operations and its full history."""

import csv
import io
import json
import subprocess
import sys
from pathlib import Path
from typing import Any
from urllib.parse import urlencode

import pytest

from faultlab.load.stats.full_history import MAX_NAMES

from tests.support.polling import wait_until
from tests.unit.workloads.load.fake_member import serving, store
from tests.unit.workloads.load.program import fetch, running, wait_for_status
from tests.unit.workloads.load.service import fake_service, test_own_locustfile
from tests.unit.workloads.load.test_locust_process import _asked_for, _config, _slow_store, _wait_for

pytestmark = pytest.mark.slow


def _edit(base: str, users: object, rate: object = None) -> str:
    """Submits the form, and returns the refusal, if any."""
    form = {"user_count": users, "spawn_rate": 100} | (
        {} if rate is None else {"operations_per_second": rate}
    )
    answer = json.loads(fetch(f"{base}/swarm", "POST", urlencode(form).encode()))
    return "" if answer["success"] else answer["message"]


def _patch(base: str, users: int, rate: int) -> None:
    """Sends the whole spec, as the operator does."""
    offer = {"users": users, "arrival": _constant(rate)}
    fetch(f"{base}/faultlab/offer", "POST", json.dumps(offer).encode())


def _constant(rate: int) -> dict[str, Any]:
    return {"mode": "constantRate", "operationsPerSecond": rate}


def _read_offer(base: str) -> tuple[int, float | None]:
    status = json.loads(fetch(f"{base}/faultlab/status"))
    return status["usersWanted"], status["offeredPerSecond"]


def test_an_edit_lasts_until_the_spec_changes_the_same_field(tmp_path: Path, unused_tcp_port: int) -> None:
    with (
        serving(store()) as member,
        running(_config(tmp_path, [member], arrival=_constant(50)), unused_tcp_port) as base,
    ):
        told = _wait_for(base, "running")["told"]
        for rate in ("", "fast", "0", "-5", "nan", "inf", "100001"):
            assert "from 1 to 100,000" in _edit(base, 9, rate)
        for users in ("", "1.5", "0", "2001"):
            assert "from 1 to 2,000" in _edit(base, users, 70)
        assert _read_offer(base) == (6, 50)

        assert not _edit(base, 9, 70)
        assert _wait_for(base, "running")["told"] == told, "so a new operator finds nothing to send"
        _patch(base, 6, 50)
        assert _read_offer(base) == (9, 70)
        _patch(base, 6, 60)
        assert _read_offer(base) == (9, 60)
        assert not _edit(base, 9, 80)
        _patch(base, 4, 60)
        assert _read_offer(base) == (4, 80)
        changes = _asked_for(wait_for_status(base, lambda status: status["users"] == 4)["changes"])
        fetch(f"{base}/faultlab/finish", "POST")
        _wait_for(base, "finished")
        assert "has ended" in _edit(base, 4, 90)
    assert [(change["what"], change["by"], change["newRate"]) for change in changes] == [
        ("users", "page", None), ("rate", "page", 70), ("rate", "spec", 60), ("rate", "page", 80),
        ("users", "spec", None),
    ]  # fmt: skip


def test_an_edited_rate_reaches_all_workers_under_a_shape_and_the_tab_has_what_they_miss(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    def count_missed() -> int:
        changes = json.loads(fetch(f"{base}/faultlab/timeline"))["changes"]
        return sum(change.get("loads", {}).get("load", {}).get("missed", 0) for change in changes)

    settings = {"users": 2, "workers": 2, "arrival": _constant(10), "shape": {"steps": [{"times": 2}]}}
    with (
        serving(_slow_store()) as member,
        running(_config(tmp_path, [member], **settings), unused_tcp_port) as base,
    ):
        wait_for_status(base, lambda status: status["times"] == 2)
        assert json.loads(fetch(f"{base}/faultlab/form")) == {"userCount": 2, "operationsPerSecond": 10}
        assert not _edit(base, 2, 1000)
        assert _read_offer(base) == (2, 2000)
        wait_until(count_missed, holds=lambda missed: missed > 1000)
        fetch(f"{base}/stop", "POST")
        first_seen_ns: dict[int, int] = {}

        def has_stopped_missing(status: dict[str, Any]) -> bool:
            now_ns = status["monotonicNs"]
            return bool(now_ns - first_seen_ns.setdefault(status["missed"], now_ns) > 1.5e9)

        assert wait_for_status(base, has_stopped_missing)["missed"] >= count_missed()


def test_a_closed_loop_has_no_rate_to_edit(tmp_path: Path, unused_tcp_port: int) -> None:
    with serving(_slow_store()) as member, running(_config(tmp_path, [member]), unused_tcp_port) as base:
        _wait_for(base, "running")
        assert b"operations_per_second" not in fetch(base)
        assert "closed loop" in _edit(base, 3, 100)
        assert _read_offer(base) == (6, None)
        _patch(base, 6, 50)
        assert b"operations_per_second" in fetch(base)


def test_a_search_for_the_highest_rate_sets_the_rate_itself(tmp_path: Path, unused_tcp_port: int) -> None:
    settings = {"arrival": _constant(10), "findLimit": {"p99Ms": 1000}, "heldBack": True}
    with (
        serving(store()) as member,
        running(_config(tmp_path, [member], **settings), unused_tcp_port) as base,
    ):
        _wait_for(base, "running")
        assert b"operations_per_second" not in fetch(base)
        assert "searches" in _edit(base, 6, 100)


OWN_RATE = """
    from locust import HttpUser, constant, events, task

    @events.init_command_line_parser.add_listener
    def _(parser):
        parser.add_argument("--operations-per-second", default="slow")
        parser.add_argument("--token", default="marker-of-a-secret", is_secret=True)

    class Visitor(HttpUser):
        wait_time = constant(0.05)

        @task
        def home(self):
            options = self.environment.parsed_options
            self.client.get(f"/{options.operations_per_second}", name=f"=1+1,{options.token}")
"""


def test_a_locust_file_keeps_its_own_argument_and_its_names_are_safe_in_the_full_history(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    with (
        fake_service.serving() as service,
        running(
            test_own_locustfile._config(tmp_path, service.server_port, OWN_RATE), unused_tcp_port
        ) as base,
    ):
        _wait_for(base, "running")
        assert not _edit(base, 4, "fast")
        wait_until(lambda: "/fast" in service.paths)
        table = wait_until(
            lambda: fetch(f"{base}/stats/requests_full_history/csv").decode(),
            holds=lambda text: "GET" in text,
        )
    (name,) = {row["Name"] for row in csv.DictReader(io.StringIO(table))} - {"Aggregated"}
    assert name.startswith("'=1+1,")
    assert "marker" not in table


# Locust patches the process that imports it, so it gets one of its own.
LONG_LOAD = """
import json, sys, time
from locust.env import Environment
from locust.stats import PERCENTILES_TO_REPORT, StatsCSVFileWriter
from faultlab.load.stats import full_history

full_history.MAX_ROWS = 1000
environment = Environment()
stats = environment.stats
for took_ms in range(200):
    stats.log_request("GET", "/a,b", took_ms, 10)
stats.log_error("GET", "/a,b", "no")
history = full_history.FullHistory(lambda: None)
history.add_sample(stats, 0, 1)
first = b"".join(history.format_csv(str)).decode()
own = StatsCSVFileWriter(environment, PERCENTILES_TO_REPORT, sys.argv[1], full_history=True)
own.stats_history_csv_writer.writerow(own.stats_history_csv_columns)
own._stats_history_data_rows(own.stats_history_csv_writer, 1)
own.close_files()
for second in range(2, 201):
    stats.log_request("GET", f"/{second}", 1, 10)
    history.add_sample(stats, 0, second)
print(json.dumps([first, b"".join(history.format_csv(str)).decode()]))
"""


def test_the_full_history_is_in_locusts_format_and_stays_bounded(tmp_path: Path) -> None:
    command = [sys.executable, "-c", LONG_LOAD, str(tmp_path / "own")]
    first, last = json.loads(subprocess.run(command, check=True, stdout=subprocess.PIPE).stdout)
    assert first == (tmp_path / "own_stats_history.csv").read_bytes().decode()
    rows = list(csv.DictReader(io.StringIO(last)))
    assert 500 < len(rows) <= 1000
    assert len({row["Name"] for row in rows}) == MAX_NAMES + 1
    totals = {
        int(row["Timestamp"]): row["Total Request Count"] for row in rows if row["Name"] == "Aggregated"
    }
    assert {1, *range(185, 201)} <= totals.keys()
    assert totals[200] == "399"
