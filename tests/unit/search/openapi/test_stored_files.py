"""The Locust files in stored searches still run, and their audits still decide."""

import pytest

from tests.unit.search.openapi.notes import Notes, serve
from tests.unit.workloads.load.program import running, wait_for_status
from tests.unit.workloads.load.service.test_audits import _report
from tests.unit.workloads.load.service.test_own_locustfile import _config

OF_RELEASE_0_5 = """
from locust import HttpUser, between, events, task

from faultlab.load.api_calls import Api, Call, Id

CALLS = [
    Call('POST /notes', json={'title': '{unique}'},
         audit=Call('GET /notes/{id}', ids=(Id('POST /notes', 'id'),)), shows='{unique}'),
]
API = Api(CALLS, {})


class Visitor(HttpUser):
    wait_time = between(0.1, 0.3)

    def on_start(self):
        self.api = API.connect(self.client, timeout_s=5)

    @task
    def call(self):
        self.api.send_any(CALLS)


@events.test_stop.add_listener
def acknowledged_creates_are_readable(environment, **_):
    lost = API.find_lost(environment.host)
    assert not lost, f"{len(lost)} of {len(API.acknowledged)} acknowledged creates are gone"
"""
OF_RELEASE_0_6 = """
from locust import between, events, task

from faultlab.load.api_calls import Api, Call, Id
from faultlab.load.open_loop import OpenLoopUser

CALLS = [
    Call('POST /notes', audit=Call('GET /notes/{id}', ids=(Id('POST /notes', 'id'),)), shows='{id}',
         pending={'status': 'pending'}),
]
API = Api(CALLS, {})


class Visitor(OpenLoopUser):
    wait_time = between(0.1, 0.3)

    def on_start(self):
        self.api = API.connect(self.client, timeout_s=5)

    @task
    def call(self):
        self.start_next(self.api.send, CALLS)


@events.test_stop.add_listener
def acknowledged_creates_are_readable(environment, **_):
    assert not API.find_lost(environment.host)


@events.test_stop.add_listener
def accepted_work_finishes(**_):
    assert not API.find_unsettled(redelivery_s=180)
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("code", "status", "outcomes"),
    [
        (OF_RELEASE_0_5, None, ["passed"]),
        (OF_RELEASE_0_6, "pending", ["passed", "failed"]),
        (OF_RELEASE_0_6, "done", ["passed", "passed"]),
    ],
    ids=["0.5.0", "0.6.0-unfinished", "0.6.0-finished"],
)
def test_a_stored_file_runs_with_its_audits(tmp_path, unused_tcp_port, code, status, outcomes):
    api = Notes()
    if status:
        api.read = lambda key: (200, {"id": key, "status": status})
    with serve(api) as client:
        config = _config(tmp_path, client.base_url.port, code, {"env": {"FAULTLAB_AUDIT_TIMEOUT": "1"}})
        with running(config, unused_tcp_port) as base:
            wait_for_status(base, lambda status: status["ok"] >= 4)
            report = _report(base)
    assert ([audit.outcome for audit in report.audits], list(report.exceptions)) == (outcomes, [])
