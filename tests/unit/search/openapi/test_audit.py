"""The lab's real load process runs a generated file, and tells a loss from a service that is down."""

from unittest.mock import Mock

import pytest

from faultlab.contract.audits import LOSS_AUDIT, SETTLING_AUDIT
from faultlab.load.api_calls import Call, Id
from faultlab_search.openapi.locustfile import render_locustfile

from tests.support.sentences import assert_mentions
from tests.unit.search.openapi.notes import Notes, serve
from tests.unit.workloads.load.program import running, wait_for_status
from tests.unit.workloads.load.service.test_audits import _report
from tests.unit.workloads.load.service.test_own_locustfile import _config

STATES = [{"status": "pending"}, {"status": "done"}]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("read", "outcome"),
    [
        (None, "passed"),
        (lambda _: (200, {}), "failed"),
        (lambda _: (404, {}), "failed"),
        (lambda _: (503, {}), "unanswered"),
        (Mock(side_effect=ConnectionResetError), "unanswered"),
    ],
)
def test_only_an_object_that_is_gone_fails_the_audit(tmp_path, unused_tcp_port, read, outcome):
    api = Notes()
    api.read = read or api.read
    create = Call("POST /notes", audit=Call("GET /notes/{id}", [Id("POST /notes", "id")]), shows="{id}")
    code = render_locustfile([create], None, [])
    with serve(api) as client:
        config = _config(tmp_path, client.base_url.port, code, {"env": {"FAULTLAB_AUDIT_TIMEOUT": "1"}})
        with running(config, unused_tcp_port) as base:
            assert wait_for_status(base, lambda status: status["ok"] >= 4)["mayAudit"]
            assert [audit.outcome for audit in _report(base).audits] == [outcome]


@pytest.mark.slow
def test_unfinished_work_is_not_reported_as_lost(tmp_path, unused_tcp_port):
    api = Notes()
    api.read = lambda key: (200, {"id": key, "status": "failed"})
    read = Call("GET /notes/{id}", [Id("POST /notes", "id")])
    create = Call("POST /notes", audit=read, shows="{id}", states=STATES)
    code = render_locustfile([create], None, [])
    with serve(api) as client:
        config = _config(tmp_path, client.base_url.port, code, {"env": {"FAULTLAB_AUDIT_TIMEOUT": "1"}})
        with running(config, unused_tcp_port) as base:
            wait_for_status(base, lambda status: status["ok"] >= 40)
            report = _report(base)
    assert [audit.outcome for audit in report.audits] == ["passed", "failed"]
    assert [audit.name for audit in report.audits] == [LOSS_AUDIT, SETTLING_AUDIT]
    assert_mentions(report.audits[1].message, "unfinished", "1 s", "auditTimeout")
    assert not report.exceptions
