"""A generated load keeps arriving while an endpoint hangs, within its bounds."""

import json
import subprocess
import sys

import pytest

from faultlab.load.api_calls import Call
from faultlab_search.openapi.locustfile import render_locustfile
from faultlab_search.openapi.pace import Pace, choose_pace

from tests.unit.search.openapi.notes import Notes, serve
from tests.unit.workloads.load.program import running, wait_for_status
from tests.unit.workloads.load.service.test_own_locustfile import _config

CALLS = [Call("GET /hang"), Call("GET /notes")]
USERS = 4


@pytest.mark.slow
def test_requests_pile_up_to_the_bound_while_another_endpoint_is_served(tmp_path, unused_tcp_port):
    api = Notes()
    code = render_locustfile(CALLS, None, [], pace=Pace(0.05, 5)).replace("timeout_s=5", "timeout_s=None")
    with (
        serve(api) as client,
        running(_config(tmp_path, client.base_url.port, code), unused_tcp_port) as base,
    ):
        status = wait_for_status(base, lambda status: status["longestWaitMs"] > 1500 and status["ok"] >= 16)
        assert (api.requests.count("GET /hang"), status["fail"]) == (5 * USERS, 0)


@pytest.mark.slow
def test_an_exception_in_the_background_is_reported(tmp_path, unused_tcp_port):
    code = render_locustfile([Call("GET /notes"), Call("nonsense")], None, [])
    with (
        serve(Notes()) as client,
        running(_config(tmp_path, client.base_url.port, code), unused_tcp_port) as base,
    ):
        wait_for_status(base, lambda status: status["fail"])


@pytest.mark.parametrize("latency_s", [0.001, 0.012, 0.02, 0.05, 0.3, 1.49])
def test_the_rate_is_no_higher_than_that_of_users_who_wait_and_then_pause(latency_s):
    assert choose_pace([latency_s]).interval_s >= latency_s + 0.2


OFFSETS = """
import json, locust.env, gevent, locustfile
offsets = []
gevent.sleep = offsets.append
locustfile.Visitor.host = "http://127.0.0.1"
for _ in range(20):
    user = locustfile.Visitor(locust.env.Environment())
    user.start_next(str, locustfile.CALLS)
    user.start_next(str, locustfile.CALLS)
print(json.dumps(offsets))
"""


@pytest.mark.slow
def test_users_that_are_spawned_together_begin_at_different_times(tmp_path):
    (tmp_path / "locustfile.py").write_text(render_locustfile(CALLS, None, [], pace=Pace(1)))
    offsets = json.loads(subprocess.check_output([sys.executable, "-c", OFFSETS], cwd=tmp_path))
    assert len(offsets) == len(set(offsets)) == 20
    assert all(0 <= offset <= 1.2 for offset in offsets)
