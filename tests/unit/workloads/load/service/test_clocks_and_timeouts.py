"""What a load on a service measures itself: how long a request took, and whether its peer is still there."""

import socket
from pathlib import Path

import pytest

from faultlab.load.service.response_times import ResponseTimes

from tests.unit.workloads.load.program import running, wait_for_status
from tests.unit.workloads.load.service.fake_service import SLOW_S, serving
from tests.unit.workloads.load.service.test_own_locustfile import _config, _requests

MS = 1_000_000


@pytest.mark.parametrize(
    ("reported_ms", "is_in_task", "chosen_ms"),
    [
        (9.5, True, 9.5),
        (1, True, 1),  # The task has prepared its request for most of the time.
        (3000, True, 3000),  # A whole job, of which the load measured the last poll.
        (0.1, False, 0.1),  # The age of a message that a listener has waited for.
        (0, True, 0),
        (0.0095, True, 10),
        (0.001, True, 10),
        (0.0095, False, 10),
        (9500, True, 10),
        (9_500_000, False, 10),
    ],
)
def test_only_a_time_in_milliseconds_is_kept(reported_ms: float, is_in_task: bool, chosen_ms: float) -> None:
    chosen_ns = ResponseTimes().choose_ns(
        "redis", round(reported_ms * MS), 10 * MS, limit_ns=60_000 * MS, is_in_task=is_in_task
    )
    assert chosen_ns == pytest.approx(chosen_ms * MS, abs=1)


def test_one_odd_measurement_does_not_change_the_unit_of_a_client() -> None:
    times = ResponseTimes()

    def choose_ms(request_type: str, reported_ms: int, measured_ms: int) -> float:
        return (
            times.choose_ns(
                request_type, reported_ms * MS, measured_ms * MS, limit_ns=10**12, is_in_task=True
            )
            / MS
        )

    assert [choose_ms("ms", 2, measured_ms) for measured_ms in (2, 2, 900)] == [2, 2, 2]
    assert [choose_ms("us", 2000, measured_ms) for measured_ms in (2, 2, 9)] == [2, 2, 9]


UNITS = """
    from time import monotonic, sleep
    from urllib.request import urlopen

    from locust import User, constant, task

    class Seconds(User):
        wait_time = constant(600)
        units = 1

        @task
        def call(self):
            name = type(self).__name__
            sleep(0.5)
            began = monotonic()
            urlopen(f"{self.host}/slow").read()
            took = monotonic() - began
            with open("took", "a") as file:
                print(name, took, file=file)
            self.environment.events.request.fire(
                request_type=name, name="get", response_time=took * self.units, response_length=0
            )

    class Milliseconds(Seconds):
        units = 1000

    class Microseconds(Seconds):
        units = 1_000_000
"""


@pytest.mark.slow
def test_a_request_has_its_true_duration_in_any_unit(tmp_path: Path, unused_tcp_port: int) -> None:
    with (
        serving() as service,
        running(_config(tmp_path, service.server_port, UNITS, users=3), unused_tcp_port) as base,
    ):
        wait_for_status(base, lambda status: status["ok"] == 3)
        requests = _requests(base)
    took = dict(map(str.split, (tmp_path / "locustfile" / "took").read_text().splitlines()))
    assert len(took) == 3
    for name, took_s in took.items():
        (request,) = requests[f"{name} get"]
        assert request.completed is not None
        assert SLOW_S * 0.99 < (request.completed - request.start) / 1e9 < float(took_s) + 0.5


DEAD_AND_HANGING = """
    import os

    from locust import FastHttpUser, HttpUser, constant, task

    def ask(user):
        user.client.get(user.url, name=type(user).__name__)

    class Hanging(HttpUser):
        wait_time = constant(600)
        tasks = [ask]
        url = "/hang"

    class Dead(Hanging):
        url = os.environ["DEAD"]

    class FastDead(FastHttpUser):
        wait_time = constant(600)
        tasks = [ask]
        url = os.environ["DEAD"]
"""


@pytest.mark.slow
def test_a_request_is_given_up_if_its_peer_is_gone_and_not_if_it_hangs(
    tmp_path: Path, unused_tcp_port: int
) -> None:
    # With a full backlog, the kernel drops further handshakes in silence.
    with (
        serving() as service,
        socket.create_server(("127.0.0.1", 0), backlog=0) as dead,
        socket.create_connection(dead.getsockname()),
    ):
        own = {"env": {"DEAD": f"http://127.0.0.1:{dead.getsockname()[1]}/"}}
        config = _config(
            tmp_path, service.server_port, DEAD_AND_HANGING, own, users=3, timeouts={"requestMs": 1}
        )
        with running(config, unused_tcp_port) as base:
            wait_for_status(base, lambda status: status["fail"] + status["info"] == 2)
            requests = _requests(base)
    is_left_open = {key: "the load ended" in str(only.error) for key, (only,) in requests.items()}
    assert is_left_open == {"GET Hanging": True, "GET Dead": False, "GET FastDead": False}


RACING_CLOCK = """
    import time

    from locust import HttpUser, constant, task

    wall_clock = time.time
    began = wall_clock()
    time.time = lambda: began + (wall_clock() - began) * 10_000

    class Visitor(HttpUser):
        wait_time = constant(0.1)

        @task
        def look(self):
            self.client.get("/")
"""


@pytest.mark.slow
def test_workers_survive_steps_of_the_wall_clock(tmp_path: Path, unused_tcp_port: int) -> None:
    with serving() as service:
        config = _config(tmp_path, service.server_port, RACING_CLOCK, users=2, workers=2)
        with running(config, unused_tcp_port) as base:
            status = wait_for_status(base, lambda status: status["ok"] >= 80 or status["phase"] == "failed")
    assert status["phase"] == "running"
