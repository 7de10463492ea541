"""What a Locust file reports when its load ends reaches the history. The real load process, on loopback."""

from pathlib import Path

import msgspec
import pytest

from faultlab.contract.users import UsersReport

from tests.unit.workloads.load.program import fetch, running, wait_for_status
from tests.unit.workloads.load.service.fake_service import serving
from tests.unit.workloads.load.service.test_own_locustfile import _config, _requests

pytestmark = pytest.mark.slow

AUDITS = """
    import gevent
    from locust import HttpUser, TaskSet, constant, events, tag, task

    class Scans(TaskSet):
        @task
        def scan(self):
            self.client.get("/")

        def on_stop(self):
            gevent.spawn(self.client.get, "/broken").join()
            raise KeyError("tasks")

    class Scanner(HttpUser):
        weight, tasks, wait_time = 30, [Scans], constant(0.05)

        def on_stop(self):
            with self.client.get("/", name="audit", catch_response=True) as answer:
                answer.failure("4 scans lost")
            raise KeyError("user")

    class Exporter(HttpUser):
        tasks = [print]

    class Off(HttpUser):
        weight, tasks = 0, [print]

    class Excluded(HttpUser):
        weight, tasks = 0.001, [tag("slow")(lambda user: None)]

    @events.test_stopping.add_listener
    def stopping(**_):
        raise KeyError("stopping")

    @events.test_stop.add_listener
    def stop(**_):
        gevent.sleep(0.3)
        raise KeyError("stop")

    @events.quitting.add_listener
    def quitting(environment, **_):
        environment.process_exit_code = 3
        raise KeyError("quitting")
"""
SOUND = """
    import time

    from locust import HttpUser, LoadTestShape, task

    from faultlab.load.service import ending

    ending.ON_STOP_LIMIT_S = 0.5

    class Visitor(HttpUser):
        @task
        def outlasts_the_load(self):
            self.client.get("/broken")
            while self.environment.runner.state in ("spawning", "running"):
                time.sleep(0.01)
            self.client.get("/broken")
            raise KeyError("task")

        def on_stop(self):
            self.client.get("/hang")

    class LeftOut(HttpUser):
        tasks = [print]

    class Stages(LoadTestShape):
        def tick(self):
            return 4, 100, [Visitor]
"""
WORKERS = [1, pytest.param(2, marks=pytest.mark.soak)]


def _report(path: Path, code: str, workers: int, port: int) -> UsersReport:
    with serving() as service:
        own = {"settings": {"exclude-tags": "slow"}}
        with running(_config(path, service.server_port, code, own, workers=workers), port) as base:
            wait_for_status(base, lambda status: status["users"] == 4 and len(service.paths) >= 4)
            _requests(base)
            last = msgspec.json.decode(fetch(f"{base}/faultlab/history").splitlines()[-1])
    return msgspec.convert(last["value"], UsersReport)


@pytest.mark.parametrize("workers", WORKERS)
def test_a_finished_load_has_all_that_its_file_reported_and_the_classes_without_users(
    tmp_path: Path, workers: int, unused_tcp_port: int
) -> None:
    report = _report(tmp_path, AUDITS, workers, unused_tcp_port)
    assert {failure.endpoint: (failure.error, failure.count) for failure in report.failed_at_end} == {
        "GET /broken": ("status: 503", 4),
        "GET audit": ("rejected: 4 scans lost", 4),
    }
    raised: dict[str, int] = {}
    for exception in report.exceptions:
        assert exception.at_end
        raised[exception.message.strip("'")] = raised.get(exception.message.strip("'"), 0) + exception.count
    processes = 1 if workers == 1 else workers + 1
    assert raised == {"tasks": 4, "user": 4, "stopping": processes, "stop": processes, "quitting": processes}
    assert (report.exit_code, report.unfinished) == (3, False)
    assert [user_class.name for user_class in report.classes] == ["Scanner"]
    assert report.needed_users == {"Scanner": 1, "Exporter": 14}


@pytest.mark.parametrize("workers", WORKERS)
def test_failures_of_tasks_and_an_on_stop_that_is_cut_off_are_no_reports(
    tmp_path: Path, workers: int, unused_tcp_port: int
) -> None:
    report = _report(tmp_path, SOUND, workers, unused_tcp_port)
    assert not any(exception.at_end for exception in report.exceptions)
    assert (report.failed_at_end, report.exit_code, report.unfinished) == ((), 0, False)
    assert report.needed_users == {"Visitor": 1}
