"""The trial keeps what succeeds, writes only to its own objects, and derives audits that hold."""

import ast
import os
import subprocess
import sys
from base64 import b64encode

import httpx
import pytest

from faultlab.load.api_calls import Id
from faultlab.masking.locustfile import mask_source
from faultlab.masking.masker import Masker
from faultlab_search.openapi.locustfile import render_locustfile, save_locustfile
from faultlab_search.openapi.safety import Reason
from faultlab_search.openapi.service import Service

from tests.support.sentences import assert_mentions
from tests.unit.search.openapi.notes import TEXT, Notes, run_trial, serve, taking

DRIVER = """
import sys, locustfile, locust.env
environment = locust.env.Environment(host=sys.argv[1])
locustfile.Visitor.host = environment.host
locustfile.log_in(environment)
user = locustfile.Visitor(environment)
user.on_start()
locustfile.HEADERS["Authorization"] = "expired"
user.call()
user._in_flight.join()
print([user.api.send(call).ok for call in reversed(locustfile.CALLS)])
user.create()
user.call()
user._in_flight.join()
locustfile.acknowledged_creates_are_readable(environment)
"""


def test_without_permission_it_only_reads_and_says_why_operations_are_missing():
    api = Notes()
    api.paths["/broken"] = {"get": {}}
    api.answers["GET /broken"] = 500, {}
    trial = run_trial(api, allows_writes=False)
    assert api.list_writes() == trial.list_writes() == []
    assert [call.ids for call in trial.calls] == [(), (Id("GET /notes", "items.0.id"),)]
    assert_mentions("\n".join(trial.describe()), "2 of 7", "--allow-writes: POST /notes", "500: GET /broken")


def test_it_signs_up_only_with_permission():
    api = Notes(needs_login=True)
    assert run_trial(api, allows_writes=False).left_out["GET /notes"] == 401
    assert api.list_writes() == []


def test_writes_are_planned_and_go_only_to_its_own_objects():
    api = Notes()
    trial = run_trial(api)
    assert trial.left_out == {"DELETE /notes/{note_id}": Reason.UNSAFE}
    assert trial.list_writes() == [call.name for call in trial.calls if not call.name.startswith("GET")]
    assert not {"PUT /notes/1", "POST /notes/1/comments"} & set(api.requests)


@pytest.mark.parametrize("answer", [(403, {}), (200, {"id": 1})])
def test_an_id_of_a_list_an_example_or_an_existing_object_gets_no_write_and_no_audit(answer):
    api = Notes()
    api.answers["POST /notes"] = answer
    api.paths["/likes"] = {"post": taking(note_id={"type": "integer", "example": 1})}
    assert not any(call.audit for call in run_trial(api).calls)
    assert set(api.list_writes()) == {"POST /notes"}


def test_a_body_gets_the_id_of_a_create_that_is_later_in_the_document():
    api = Notes()
    api.document["paths"] = {"/likes": {"post": taking(noteId={"type": "integer"})}, **api.paths}
    api.answers["POST /likes"] = 201, {}
    assert run_trial(api).calls[-1].json == {"noteId": Id("POST /notes", "id")}


def test_a_required_object_is_filled_without_the_optional_fields_beside_it():
    api = Notes()
    operation = api.paths["/notes"]["post"] = taking(period={"properties": {"days": {"type": "integer"}}})
    operation["requestBody"]["content"]["application/json"]["schema"]["properties"]["color"] = TEXT
    api.create = lambda body: (201 if body == {"period": {"days": 1}} else 500, {})
    assert "POST /notes" not in run_trial(api).left_out


def test_an_unusable_optional_field_does_not_hide_the_status():
    api = Notes()
    api.paths["/notes"]["post"] = taking(style={"properties": {"mode": {"enum": ["reset"]}}})
    api.answers["POST /notes"] = 403, {}
    assert run_trial(api).left_out["POST /notes"] == 403


def test_the_file_defines_only_the_load_and_masking_leaves_it_unchanged():
    api = Notes(needs_login=True)
    api.paths["/notes"]["post"] = taking(title=TEXT, api_key=TEXT, token={"format": "uuid"})
    trial = run_trial(api)
    text = render_locustfile(trial.calls, trial.login, ["Authorization"])
    assert_mentions(text, "api_key", "password", "assert not lost")
    assert mask_source(Masker(), text) == text
    defined = [node.name for node in ast.parse(text).body if isinstance(node, ast.ClassDef | ast.FunctionDef)]
    assert defined == ["log_in", "Visitor", "acknowledged_creates_are_readable", "no_create_is_stored_twice"]


def test_actions_are_never_called():
    api = Notes()
    actions = ["/reset", "/db/migrations", "/resetUsers", "/frobnicate", "/settings", "/webhooks", "/status"]
    api.paths.update({path: {"post": taking(name=TEXT)} for path in actions})
    api.paths["/log-out"] = api.paths["/cache/flush"] = {"get": {}}
    api.paths["/resetdb"] = api.paths["/cron/run"] = {"get": {}}
    api.paths["/expire-orders"] = {"post": taking(name=TEXT)}
    api.paths["/jobs"] = {"post": taking(type={"example": "purge_all"})}
    api.paths["/transfers"] = {"post": taking(to={"example": 42})}
    api.paths["/tables"] = {"post": {"summary": "Drop all tables", **taking(name=TEXT)}}
    run_trial(api)
    assert {request.split("/")[1] for request in api.requests} == {"openapi.json", "notes"}


@pytest.mark.slow
def test_an_object_that_a_read_consumes_has_no_audit():
    api = Notes()
    api.read = lambda key: (200, api.notes.pop(key)) if key in api.notes else (404, {})
    (create,) = [call for call in run_trial(api).calls if call.name == "POST /notes"]
    assert create.audit is None


def test_a_queued_object_is_read_only_by_the_audit():
    api = Notes()
    api.create = lambda body: (202, Notes.create(api, body)[1])
    calls = run_trial(api).calls
    assert [call.name for call in calls if call.audit] == ["POST /notes"]
    assert not any(Id("POST /notes", "id") in call.ids for call in calls)


@pytest.mark.slow
@pytest.mark.parametrize("loses_notes", [False, True])
def test_the_file_runs_on_an_empty_copy_and_its_audit_notices_a_loss(tmp_path, loses_notes):
    api = Notes(needs_login=True)
    code = '\'"""\n{{ 1/0 }}\nraise OSError(7) #\\'
    api.paths["/notes"]["post"] = taking(title=TEXT, **{code: {"example": code}})
    trial = run_trial(api)
    text = render_locustfile(trial.calls, trial.login, [])
    assert not any(value in text for value in api.accounts[-1].values())
    save_locustfile(text, tmp_path)
    copy = Notes(needs_login=True)
    copy.notes = {}
    copy.next_id = 1000
    copy.loses_notes = loses_notes
    with serve(copy) as client:
        command = [sys.executable, "-c", DRIVER, str(client.base_url)]
        variables = os.environ | {"FAULTLAB_AUDIT_TIMEOUT": "0", "no_proxy": "*"}
        result = subprocess.run(
            command, cwd=tmp_path, env=variables, capture_output=True, text=True, check=False
        )
    if loses_notes:
        assert "acknowledged creates are gone, such as /notes/1000" in result.stderr
    else:
        assert (result.returncode, result.stdout.strip()) == (0, str([True] * 5)), result.stderr
        assert len(copy.accounts) == 1
        assert copy.notes["1000"][code] == code


@pytest.mark.parametrize("scheme", [{"type": "http", "scheme": "basic"}, {"type": "apiKey", "in": "cookie"}])
def test_it_logs_in_with_basic_authentication_or_a_cookie(scheme):
    class GuardedNotes(Notes):
        def answer(self, method, path, body, credential):
            for account in self.accounts:
                pair = f"{account['username']}:{account['password']}".encode()
                cookie = f"session={account['username']}"
                if path == "/login" and body == account:
                    return 200, {}, ("Set-Cookie", cookie)
                if credential == (cookie if "in" in scheme else f"Basic {b64encode(pair).decode()}"):
                    return super().answer(method, path, body, f"Token {account['email']}")
            return super().answer(method, path, body, None)

    api = GuardedNotes(needs_login=True)
    api.document["components"]["securitySchemes"] = {"key": scheme}
    for path in ("/signup", "/login"):
        api.paths[path] = {"post": taking(username=TEXT, email=TEXT, password=TEXT)}
    assert "POST /notes" in [call.name for call in run_trial(api).calls if call.audit]


def test_a_server_error_is_not_read_to_its_end_so_that_its_connection_is_not_reused():
    chunks = iter([b"crashed", b"again"])
    response = httpx.Response(500, content=chunks)
    with httpx.Client(
        base_url="http://api.invalid", transport=httpx.MockTransport(lambda _: response)
    ) as client:
        assert Service(client, {}).request("GET", "/").text == "crashed"
    assert list(chunks) == [b"again"]
