"""What a Locust file raises or hides reaches the history. The real load process, on loopback."""

import textwrap
from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.users import USER_STOPPED, UserClass, UsersReport

from tests.support.sentences import Fact, assert_mentions
from tests.unit.workloads.load.program import fetch, running, wait_for_status
from tests.unit.workloads.load.service.fake_service import serving
from tests.unit.workloads.load.service.test_own_locustfile import _config, _requests

RAISING = """
    import os, socket

    import gevent
    from locust import FastHttpUser, HttpUser, SequentialTaskSet, User, constant, events, task
    from locust.exception import RescheduleTask, StopUser

    class Once(SequentialTaskSet):
        def ask(self, name, path="/", **options):
            return self.client.get(path, name=f"{type(self.user).__name__} {name}", **options)

        @task
        def asserts(self):
            assert self.ask("assert").text, "no items"  # assert

        @task
        def after_failure(self):
            self.ask("counted once", "/broken").raise_for_status()  # status

        @task
        def fine(self):
            self.ask(os.environ["GIVEN"])

        @task
        def before_request(self):
            self.ask(os.environ["NOT_GIVEN"])  # variable

        @task
        def in_greenlet(self):
            gevent.spawn(lambda: (self.ask("greenlet"), 1 / 0)).join()  # greenlet

        @task
        def after_success(self):
            with self.ask("accepted", catch_response=True) as answer:
                answer.success()
                int("many")  # accepted

        @task
        def reschedules(self):
            self.ask("rescheduled")
            raise RescheduleTask

        @task
        def hides_timeouts(self):
            for path in ("/hang", "/half"):
                for mark in ("failure", "success"):
                    with self.ask(f"{path} {mark}", path, catch_response=True, **self.user.limit) as answer:
                        answer.failure("no 200") if mark == "failure" else answer.success()

        @task
        def leaves(self):
            raise StopUser

    class Plain(HttpUser):
        fixed_count, tasks, limit = 1, [Once], {"timeout": 0.2}

    class Fast(FastHttpUser):
        fixed_count, tasks, limit, network_timeout = 1, [Once], {}, 0.2

    class Raw(User):
        fixed_count, wait_time = 1, constant(600)

        @task
        def talk(self):
            socket.create_connection(("127.0.0.1", int(self.host.rpartition(":")[2])), 0.2).recv(1)  # raw

    class Stillborn(User):
        fixed_count, tasks = 2, [print]

        def on_start(self):
            [].pop()  # on_start

    class Quits(User):
        fixed_count = 1

        @task
        def leave(self):
            self.stop()

    @events.test_start.add_listener
    def prepare(**_):
        open("no-such.csv")  # listener
"""


def line_of(mark: str) -> int:
    lines = textwrap.dedent(RAISING).lstrip().splitlines()
    return next(number for number, line in enumerate(lines, 1) if line.endswith(f"# {mark}"))


@pytest.mark.slow
@pytest.mark.parametrize("workers", [1, pytest.param(2, marks=pytest.mark.soak)])
def test_each_exception_counts_once_and_is_reported_with_its_line(
    tmp_path: Path, workers: int, unused_tcp_port: int
) -> None:
    with serving() as service:
        own = {"env": {"GIVEN": "fine"}}
        config = _config(tmp_path, service.server_port, RAISING, own, users=6, workers=workers)
        with running(config, unused_tcp_port) as base:
            wait_for_status(base, lambda status: status["info"] == 9 and status["users"] == 1)
            requests = _requests(base)
            last = msgspec.json.decode(fetch(f"{base}/faultlab/history").splitlines()[-1])
    seen = {
        key: [(request.error or "ok").partition(":")[0] for request in some] for key, some in requests.items()
    }
    expected = {
        "TASK before_request": ["rejected"] * 2,
        "TASK talk": ["timeout"],
        "TASK (none)": ["rejected"] * (2 + workers),
    }
    for user in ("Plain", "Fast"):
        expected |= {f"GET {user} {name}": ["rejected"] for name in ("assert", "greenlet", "accepted")}
        expected |= {f"GET {user} {name}": ["ok"] for name in ("fine", "rescheduled")}
        expected[f"GET {user} counted once"] = ["status"]
        for hidden in ("/hang failure", "/hang success", "/half failure", "/half success"):
            expected[f"GET {user} {hidden}"] = ["timeout"]
            (request,) = requests[f"GET {user} {hidden}"]
            assert (request.outcome, request.result) == ("info", None)
            assert request.latency >= 0.19e9
    assert seen == expected
    error = f"rejected: locustfile.py, line {line_of('assert')}: AssertionError: no items"
    assert (requests["GET Fast assert"][0].error, requests["GET Fast assert"][0].result) == (error, 200)

    report = msgspec.convert(last["value"], UsersReport)
    counts: dict[tuple[int | None, str], int] = {}
    for exception in report.exceptions:
        counts[exception.line, exception.after] = (
            counts.get((exception.line, exception.after), 0) + exception.count
        )
    assert counts == {
        (line_of("assert"), "success"): 2,
        (line_of("status"), "failure"): 2,
        (line_of("variable"), "nothing"): 2,
        (line_of("greenlet"), "success"): 2,
        (line_of("accepted"), "success"): 2,
        (line_of("raw"), "nothing"): 1,
        (line_of("on_start"), "nothing"): 2,
        (line_of("listener"), "nothing"): 1 if workers == 1 else workers + 1,
    }
    assert {exception.type for exception in report.exceptions if exception.deaths} == {"IndexError"}
    assert {
        user_class.name: (user_class.started, user_class.running, user_class.died, user_class.stopped)
        for user_class in report.classes
    } == {
        "Plain": (1, 0, 0, 1),
        "Fast": (1, 0, 0, 1),
        "Raw": (1, 1, 0, 0),
        "Stillborn": (2, 0, 2, 0),
        "Quits": (1, 0, 0, 1),
    }
    assert {"Once.fine", "Once.reschedules"} <= set(report.completed_tasks)
    assert "Once.asserts" not in report.completed_tasks


VISITOR = """
    from locust import HttpUser, LoadTestShape, constant, task

    class Visitor(HttpUser):
        wait_time = constant(0.02)

        @task
        def look(self):
            self.client.get("/")
"""
BAD_SHAPE = """
    class Stages(LoadTestShape):
        def tick(self):
            return (2, 2) if self.get_run_time() < None else None
"""
BAD_CONSTRUCTOR = """
        def __init__(self, environment):
            super().__init__(environment)
            self.account = [].pop()
"""
SHAPE_RAISED = ["LoadTestShape Stages", "locustfile.py, line 12: TypeError"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("more", "workers", "message"),
    [
        (BAD_SHAPE, 1, SHAPE_RAISED),
        pytest.param(BAD_SHAPE, 2, SHAPE_RAISED, marks=pytest.mark.soak),
        (BAD_CONSTRUCTOR, 1, ["not be created", "locustfile.py, line 12: IndexError"]),
    ],
    ids=["shape", "shape-in-master", "constructor"],
)
def test_an_exception_that_keeps_users_from_starting_fails_the_load(
    tmp_path: Path, more: str, workers: int, message: list[Fact], unused_tcp_port: int
) -> None:
    with serving() as service:
        config = _config(tmp_path, service.server_port, VISITOR + more, workers=workers)
        with running(config, unused_tcp_port) as base:
            status = wait_for_status(base, lambda status: status["phase"] == "failed")
    assert_mentions(status["message"], *message)
    assert not status["ended"]


SHAPED = """
    import socket
    from pathlib import Path

    from locust import HttpUser, LoadTestShape, User, constant, task

    class Visitor(HttpUser):
        wait_time = constant(0.02)

        @task
        def look(self):
            self.client.get("/")

    class Waits(HttpUser):
        fixed_count = 1

        @task
        def ask(self):
            self.client.get("/hang")

    class Raw(User):
        fixed_count = 1

        @task
        def talk(self):
            connection = socket.create_connection(("127.0.0.1", int(self.host.rpartition(":")[2])))
            connection.sendall(b"GET /hang HTTP/1.1\\r\\n\\r\\n")
            connection.recv(1)

    class Stages(LoadTestShape):
        def tick(self):
            return None if Path("end").exists() else (0 if Path("fewer").exists() else 4, 100)
"""


def _users(base: str) -> dict[str, UserClass]:
    last = msgspec.json.decode(fetch(f"{base}/faultlab/history").splitlines()[-1])
    return {user_class.name: user_class for user_class in msgspec.convert(last["value"], UsersReport).classes}


@pytest.mark.soak
@pytest.mark.parametrize("workers", [1, 2])
def test_users_whom_a_shape_takes_away_did_not_stop_by_themselves_and_their_hangs_are_kept(
    tmp_path: Path, workers: int, unused_tcp_port: int
) -> None:
    with serving() as service:
        config = _config(tmp_path, service.server_port, SHAPED, workers=workers)
        with running(config, unused_tcp_port) as base:
            wait_for_status(base, lambda status: status["ok"] and service.paths.count("/hang") == 2)
            (tmp_path / "locustfile" / "fewer").touch()
            wait_for_status(base, lambda status: status["users"] == 0)
            requests, users = _requests(base), _users(base)
    assert [request.error for request in (*requests["GET /hang"], *requests["TASK talk"])] == [
        USER_STOPPED
    ] * 2
    assert {
        name: (user_class.started, user_class.running, user_class.died, user_class.stopped)
        for name, user_class in users.items()
    } == {
        "Visitor": (2, 0, 0, 0),
        "Waits": (1, 0, 0, 0),
        "Raw": (1, 0, 0, 0),
    }
    assert all(user_class.first_dismissed_ns for user_class in users.values())


@pytest.mark.soak
@pytest.mark.parametrize("workers", [1, 2])
def test_the_end_of_a_shape_takes_no_user_away_and_keeps_what_hangs(
    tmp_path: Path, workers: int, unused_tcp_port: int
) -> None:
    with serving() as service:
        config = _config(tmp_path, service.server_port, SHAPED, workers=workers, heldBack=True)
        with running(config, unused_tcp_port) as base:
            wait_for_status(base, lambda status: status["ok"] and service.paths.count("/hang") == 2)
            (tmp_path / "locustfile" / "end").touch()
            status = wait_for_status(base, lambda status: status["ended"])
            requests, users = _requests(base), _users(base)
    assert [(change["what"], change["by"]) for change in status["changes"] if change["by"] != "machine"] == [
        ("ended", "file")
    ]
    assert {name: user_class.running for name, user_class in users.items()} == {
        "Visitor": 2,
        "Waits": 1,
        "Raw": 1,
    }
    for key in ("GET /hang", "TASK talk"):
        (request,) = requests[key]
        assert str(request.error).endswith("when the load ended")


@pytest.mark.soak
def test_a_worker_that_stands_still_is_noticed(tmp_path: Path, unused_tcp_port: int) -> None:
    blocks = """
        @task
        def block(self):
            import gevent.monkey, pathlib, time

            if self.environment.runner.worker_index and (flag := pathlib.Path("block")).exists():
                flag.unlink()
                pathlib.Path("since").write_text(str(time.monotonic_ns()))
                gevent.monkey.get_original("time", "sleep")(2.5)
    """
    since = tmp_path / "locustfile" / "since"

    def is_noticed(status: dict[str, Any]) -> bool:
        if not (since.exists() and (text := since.read_text())):
            return False
        since_ns = int(text) - status["startedAtMonotonicNs"]
        stalls = ((change["timeNs"] - since_ns, change["lastedNs"]) for change in status["changes"])
        return any(start_ns <= 0.5e9 and start_ns + lasted_ns >= 2.4e9 for start_ns, lasted_ns in stalls)

    with serving() as service:
        config = _config(tmp_path, service.server_port, VISITOR + blocks, workers=2)
        with running(config, unused_tcp_port) as base:
            wait_for_status(base, lambda status: status["ok"] > 50 and status["users"] == 4)
            (tmp_path / "locustfile" / "block").touch()
            wait_for_status(base, is_noticed)
            _requests(base)
            lines = map(msgspec.json.decode, fetch(f"{base}/faultlab/history").splitlines())
    stalls = [(line["value"]["timeNs"], line["value"]["lastedNs"]) for line in lines if line["f"] == "load"]
    assert len(stalls) == len(set(stalls)) > 0, "each once, although every report repeats it"


@pytest.mark.soak
def test_what_abort_conditions_need_is_measured_while_users_come_and_a_worker_has_none(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    churn = """
            self.stop()

    class Comes(LoadTestShape):
        def tick(self):
            return 1, 50 + self.get_run_time()  # Each new tick replaces the user who has stopped.
    """
    with serving() as service:
        config = _config(tmp_path, service.server_port, VISITOR + churn, workers=2)
        with running(config, unused_tcp_port) as base:
            wait_for_status(base, lambda status: status["ok"])
            wait_for_status(
                base, lambda status: status["ok"] > 3 and (status["pace"] or {}).get("seconds") == 3
            )
