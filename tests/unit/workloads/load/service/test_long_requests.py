"""The real load process, with an endpoint that has a longer timeout."""

from pathlib import Path

import pytest

from faultlab.contract.timeouts import Timeouts
from faultlab.load.service.long_requests import LongRequests
from faultlab.load.service.recorder import RequestRecorder

from tests.unit.workloads.load.program import running, wait_for_status
from tests.unit.workloads.load.service.fake_service import serving
from tests.unit.workloads.load.service.test_own_locustfile import _config

S = 10**9
POLLS = """
    from locust import HttpUser, task

    class Watcher(HttpUser):
        @task
        def watch(self):
            self.client.get(f"{self.host}/hang")
"""


@pytest.mark.parametrize(
    ("name", "took_s", "p99_ms"), [("/changes?since=1", 4, None), ("/changes", 9, 9000), ("/", 4, 4000)]
)
def test_the_latency_that_aborts_a_run_leaves_out_polls_in_time(
    name: str, took_s: int, p99_ms: float | None
) -> None:
    polls = LongRequests(Timeouts(endpoints_ms={"/changes": 5000}))
    recorder = RequestRecorder(
        None, service="web", worker=0, start_ns=0, clock=lambda: 10 * S, long_requests=polls
    )
    recorder.ended.append(([], "GET", name, (10 - took_s) * S, 10 * S, None, "ok", 200, None, None, None))
    pace = recorder.pace(0)
    assert pace is not None
    assert (pace.p99_ms, pace.operations_per_second > 0) == (p99_ms, True)


def test_a_request_counts_for_the_start_up_by_when_it_began() -> None:
    recorder = RequestRecorder(None, service="web", worker=0, start_ns=0, clock=lambda: 10 * S)
    for begin_s, end_s in ((2, 2), (2, 7), (3, 8), (4, 8), (9, 9)):
        recorder.ended.append(([], "GET", "/", begin_s * S, end_s * S, None, "ok", 200, None, None, None))
    recorder.pace(0)
    assert recorder.past_start_up == 2


@pytest.mark.slow
def test_an_open_poll_is_known_and_does_not_hang(tmp_path: Path, unused_tcp_port: int) -> None:
    with serving() as service:
        config = _config(tmp_path, service.server_port, POLLS, timeouts={"endpointsMs": {"/hang": 600_000}})
        with running(config, unused_tcp_port) as base:
            assert wait_for_status(base, lambda status: status["oldestRequestMs"] > 100)["longestWaitMs"] == 0
