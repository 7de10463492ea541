"""The load reports how long a Locust file's own setup takes. The real load process, on loopback."""

from pathlib import Path
from typing import Any

import pytest

from tests.support.polling import wait_until
from tests.unit.workloads.load.program import running, wait_for_status
from tests.unit.workloads.load.service.fake_service import serving
from tests.unit.workloads.load.service.test_own_locustfile import _config

SEEDING = """
    import os, pathlib, time
    from locust import HttpUser, constant, events, task

    def wait_for_test(step):
        marker = pathlib.Path(os.environ["MARKERS"], step)
        marker.touch()
        while marker.exists():
            time.sleep(0.02)

    @events.test_start.add_listener
    def seed(**_):
        wait_for_test("test_start")

    class Visitor(HttpUser):
        wait_time = constant(0.1)

        def on_start(self):
            wait_for_test("on_start")

        @task
        def home(self):
            wait_for_test("task")
"""


def _is_in_setup(status: dict[str, Any]) -> bool:
    return bool(status["startedAtMonotonicNs"] + status["setupNs"] == status["monotonicNs"])


@pytest.mark.slow
def test_the_setup_lasts_until_the_first_task(tmp_path: Path, unused_tcp_port: int) -> None:
    with serving() as service:
        config = _config(tmp_path, service.server_port, SEEDING, {"env": {"MARKERS": str(tmp_path)}}, users=1)
        with running(config, unused_tcp_port) as base:
            for step in ("test_start", "on_start", "task"):
                wait_until((tmp_path / step).exists, within_s=30)
                assert _is_in_setup(wait_for_status(base, bool)) == (step != "task")
                (tmp_path / step).unlink()


LOGINS = f"""{SEEDING}
    class Visitor(HttpUser):
        wait_time = constant(0.05)

        @task
        def home(self):
            self.client.get("/")

    class Member(Visitor):
        def on_start(self):
            self.client.get("/")
            wait_for_test("on_start")
"""
SHORT_LIMIT = """
    from faultlab.load.service import worker
    worker.MAX_USER_START_NS = 10**8
"""


@pytest.mark.slow
@pytest.mark.parametrize("gives_up", [False, True])
def test_the_setup_waits_for_the_last_login_within_a_limit(
    tmp_path: Path, unused_tcp_port: int, gives_up: bool
) -> None:
    source = LOGINS + SHORT_LIMIT if gives_up else LOGINS
    with serving() as service:
        config = _config(tmp_path, service.server_port, source, {"env": {"MARKERS": str(tmp_path)}}, users=2)
        with running(config, unused_tcp_port) as base:
            wait_until((tmp_path / "test_start").exists, within_s=30)
            (tmp_path / "test_start").unlink()
            if not gives_up:
                status = wait_for_status(base, lambda status: status["ok"] > 30)
                assert _is_in_setup(status)
                assert not status["pastStartUp"]
                (tmp_path / "on_start").unlink()
            assert not _is_in_setup(wait_for_status(base, lambda status: status["pastStartUp"]))
