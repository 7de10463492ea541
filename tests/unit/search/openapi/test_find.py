"""`faultlab find` generates a load only when it may, and gives it to the search."""

import json
from dataclasses import replace
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from typer.testing import CliRunner

from faultlab.contract.audits import DUPLICATES_AUDIT
from faultlab.contract.labels import CHAOS
from faultlab.contract.run import CheckRecord
from faultlab_cli.errors import CliError
from faultlab_cli.main import app
from faultlab_cli.world import contexts
from faultlab_search.find import command
from faultlab_search.openapi import generator, trial

from tests.support.sentences import assert_mentions
from tests.unit.search.discovery.objects import app as deployment
from tests.unit.search.find.fakes import PASS
from tests.unit.search.find.test_command import serve as serve_namespace
from tests.unit.search.openapi.notes import TEXT, Notes, serve, taking
from tests.unit.search.openapi.test_derived_audit import Jobs


@pytest.fixture
def lab(cluster, monkeypatch, tmp_path):
    """A namespace whose Service leads to the notes. The search is replaced with a mock."""
    objects = deployment("web")
    container = objects[0]["spec"]["template"]["spec"]["containers"][0]
    container["readinessProbe"] = {"exec": {"command": ["curl", "http://localhost:8080/health"]}}
    serve_namespace(cluster, "api", objects)
    lab = SimpleNamespace(
        api=Notes(), search=Mock(), labels={CHAOS: "enabled"}, file=tmp_path / "out/locustfile.py"
    )
    cluster.answers["/api/v1/namespaces/api"]["metadata"]["labels"] = lab.labels
    monkeypatch.setattr(contexts, "connect_existing", lambda *_, **__: cluster.kube())
    monkeypatch.setattr(generator, "connect", lambda *_: serve(lab.api))
    monkeypatch.setattr(trial, "SLOW_S", 60)
    monkeypatch.setattr(command, "ClusterRunner", Mock())
    monkeypatch.setattr(command, "Search", lab.search)
    monkeypatch.chdir(tmp_path)
    return lab


def find(*arguments):
    result = CliRunner().invoke(app, ["find", "api", "--out", "out", *arguments])
    assert isinstance(result.exception, SystemExit | CliError | None), result.exception
    return f"{result.output}{result.exception}"


def test_a_dry_run_lists_the_writes_and_tries_nothing(lab):
    assert_mentions(find("--allow-writes", "--dry-run"), "POST /notes", "PUT /notes/{note_id}")
    assert lab.api.requests == ["GET /openapi.json"]


def test_a_namespace_that_allows_no_faults_gets_no_request(lab):
    lab.labels.clear()
    assert "does not allow faults" in find("--allow-writes")
    assert lab.api.requests == []


def test_without_an_option_the_default_load_stays(lab):
    lab.api.answers["GET /"] = 200, ""
    assert "--openapi" in find()
    assert lab.api.requests == ["GET /"]
    assert "locustfile" not in lab.search.call_args.args[0].load


def test_a_root_that_answers_404_is_replaced_with_the_probes(lab):
    assert "--path /api/notes/" in find()
    lab.api.answers["GET /health"] = 200, ""
    assert "GET / answers 404" in find()
    assert "'/health'" in lab.search.call_args.args[0].load["locustfile"]["inline"]
    assert set(lab.api.requests) == {"GET /", "GET /health"}


def test_without_a_document_it_uses_own_links_and_follows_nothing_to_another_host(lab):
    other = Notes()
    with serve(other) as client:
        lab.api.answers = {
            "GET /openapi.json": (302, "", ("Location", f"{client.base_url}/openapi.json")),
            "GET /": (302, "", ("Location", "/home")),
            "GET /home": (200, f'<a href="notes"><a href="/logout"><a href="{client.base_url}/notes/1">'),
        }
        assert_mentions(find("--allow-writes"), "only gets /home and /notes.", "shows little")
    assert other.requests == []
    assert "GET /logout" not in lab.api.requests


def test_a_path_joins_the_load_of_a_document(lab):
    lab.api.answers["GET /report?year=1"] = 200, ""
    assert "status 404: GET /typo" in find("--path", "/report?year=1", "--path", "/typo")
    assert_mentions(lab.file.read_text(), "GET /notes", "GET /report?year=1")


def test_a_header_reaches_the_load_through_a_secret_and_no_file(lab, cluster):
    lab.api.needs_login = True
    lab.api.accounts = [{"email": "canary"}]
    cluster.answers["/api/v1/namespaces/api/secrets"] = {}
    output = find("--openapi", "/openapi.json", "--header", "Authorization: Token canary")
    load = lab.search.call_args.args[0].load
    assert "canary" not in str([output, load, *(file.read_text() for file in lab.file.parent.iterdir())])
    assert "HEADERS['Authorization'] = os.environ['HEADER_1_TOKEN']" in lab.file.read_text()
    created, deleted = [
        request for request in cluster.asked if request.method != "GET" and "/secrets" in request.url.path
    ]
    assert json.loads(created.content)["stringData"] == {"HEADER_1_TOKEN": "Token canary"}
    assert deleted.url.path.endswith(load["locustfile"]["secrets"][0]["name"])


def test_local_files_are_neither_overwritten_nor_sent(lab, tmp_path):
    lab.file.parent.mkdir()
    lab.file.write_text("edited")
    (tmp_path / "salaries").write_text("private")
    lab.api.paths["/notes"]["post"] = taking(**{"./salaries": TEXT})
    find("--allow-writes")
    assert lab.file.read_text() == "edited"
    assert not lab.search.call_args.args[0].load["locustfile"].keys() & {"files", "packedFiles"}


def test_in_a_copy_only_protected_workloads_are_not_the_labs_own(lab):
    find("--allow-writes")
    subject = lab.search.call_args.args[0]
    assert replace(subject, is_copy=True).build_data_rule().created == list(subject.members)


@pytest.mark.parametrize(
    ("options", "message"),
    [
        (["--openapi", "http://a.invalid/api.json"], "a path of the service"),
        (["--openapi", "missing.json"], "an existing file"),
        (["--openapi", "/missing.json"], "answers 404"),
        (["--openapi", "/deep"], "levels deep"),
        (["--allow-writes", "--header", "canary"], "NAME: VALUE"),
        (["--header", "Key: canary"], "add --openapi"),
        (["--path", "http://localhost:8000/canary"], "without a host"),
        (["--path", "//localhost/canary"], "without a host"),
        (["--allow-writes", "--send", "DELETE /notes"], "expected POST"),
        (["--send", "POST /notes"], "add --allow-writes"),
    ],
)
def test_bad_options_are_explained(lab, options, message):
    lab.api.answers["GET /deep"] = 200, '{"a":' * 500 + "1" + "}" * 500
    output = find(*options)
    assert message in output
    assert "canary" not in output


def test_ctrl_c_during_the_cleanup_still_cleans_up_and_prints_the_summary(lab):
    lab.api.answers["GET /"] = 200, ""
    close = command.ClusterRunner.return_value.close
    close.side_effect = [KeyboardInterrupt, None]
    assert "Report of the search" in find()
    assert close.call_count == 2


def test_an_audit_of_duplicates_that_decides_nothing_without_a_fault_is_a_dropped_check(lab):
    def search():
        assert DUPLICATES_AUDIT in lab.file.read_text()
        check = CheckRecord(f"audit {DUPLICATES_AUDIT}", "unknown", 0, 0, check="audit")
        assert lab.search.call_args.kwargs["reduce_load"](replace(PASS, open_checks=[check]))

    lab.search.return_value.run.side_effect = search
    assert_mentions(find("--allow-writes"), "duplicates", "no list shows all objects")
    assert DUPLICATES_AUDIT not in lab.file.read_text()


def test_work_that_does_not_finish_without_a_fault_is_no_longer_audited(lab):
    def search():
        reduce_load = lab.search.call_args.kwargs["reduce_load"]
        assert "accepted_work_finishes" in lab.file.read_text()
        assert reduce_load(replace(PASS, has_unsettled_work=True))
        assert reduce_load(replace(PASS, has_unsettled_work=True)) is None

    lab.api = Jobs()
    lab.search.return_value.run.side_effect = search
    assert_mentions(find("--allow-writes"), "Dropped the check of accepted work")
    assert "accepted_work_finishes" not in lab.file.read_text()
    assert "acknowledged_creates_are_readable" in lab.file.read_text()


def test_a_rate_limited_call_leaves_the_file_with_those_that_need_its_ids(lab):
    def search():
        reduce_load = lab.search.call_args.kwargs["reduce_load"]
        subject = reduce_load(replace(PASS, rate_limited={"POST /notes"}))
        assert subject.load["locustfile"]["inline"] == lab.file.read_text()
        assert "POST /notes" in subject.left_out_operations
        assert reduce_load(replace(PASS, rate_limited={"GET /notes"})) is None

    lab.search.return_value.run.side_effect = search
    assert_mentions(find("--allow-writes"), "Dropped the check of POST /notes", "429")
    assert lab.file.read_text().count("Call('") == 1


@pytest.mark.parametrize(
    ("options", "expected"), [((), (None, True)), (("--budget=1m", "--no-require-complete"), (60, False))]
)
def test_by_default_a_search_has_no_budget_and_must_be_complete(lab, options, expected):
    find("--allow-writes", *options)
    results = lab.search.call_args.args[3]
    assert (results.budget_s, results.requires_complete) == expected
