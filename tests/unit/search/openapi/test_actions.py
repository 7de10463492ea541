"""A POST that is no create is sent only in an isolated copy, or if the user names it."""

import pytest

from faultlab.load.api_calls import Id
from faultlab_cli.errors import CliError

from tests.unit.search.openapi.notes import ID, TEXT, Notes, run_trial, taking

HARMLESS = ["/send_mail", "/reports/run", "/checkout"]
HARMFUL = ["/log-out", "/db/reset", "/shut-down", "/auth/refresh", "/sessions", "/cache/flush", "/migrations"]


@pytest.fixture
def api():
    api = Notes()
    for path in HARMLESS + HARMFUL:
        api.paths[path] = {"post": taking(text=TEXT)}
        api.answers[f"POST {path}"] = 200, {}
    return api


def list_sent(api):
    return [path for path in HARMLESS + HARMFUL if f"POST {path}" in api.requests]


def test_an_isolated_copy_gets_those_that_end_nothing(api):
    api.paths["/admin"] = {"post": taking(mode={"enum": ["shutdown"]})}
    api.paths["/tidy"] = {"post": {"summary": "Delete all notes"}}
    trial = run_trial(api, is_isolated=True)
    assert list_sent(api) == HARMLESS
    assert {"POST /admin", "POST /tidy"}.isdisjoint(api.requests)
    assert (
        {f"POST {path}" for path in HARMLESS}
        <= {call.name for call in trial.calls}
        <= {
            "GET /notes",
            "GET /notes/{note_id}",
            *trial.list_writes(),
        }
    )


def test_they_need_permission_to_write(api):
    trial = run_trial(api, is_isolated=True, allows_writes=False, actions=["POST /db/reset"])
    assert api.list_writes() == []
    assert "POST /checkout (--allow-writes)" in trial.list_candidates()


def test_elsewhere_only_a_named_one_is_sent_and_the_others_are_proposed(api):
    trial = run_trial(api, actions=["POST /checkout"])
    assert list_sent(api) == ["/checkout"]
    assert trial.list_candidates() == [f"POST {path} (--send 'POST {path}')" for path in HARMLESS[:2]]


def test_a_name_that_the_document_lacks_is_refused(api):
    with pytest.raises(CliError, match=r"expected a POST.*POST /checkout"):
        run_trial(api, actions=["POST /check-out"])


def test_an_action_gets_a_new_object_that_no_audit_reads():
    class ArchivingNotes(Notes):
        def answer(self, method, path, body, credential):
            if path.endswith("/archive"):
                return (200, {}) if self.notes.pop(path.split("/")[2], None) else (409, {})
            return super().answer(method, path, body, credential)

    api = ArchivingNotes()
    api.paths["/notes/{note_id}/archive"] = {**ID, "post": {}}
    calls = run_trial(api, is_isolated=True).calls
    assert (calls[-1].name, calls[-1].ids) == ("POST /notes/{note_id}/archive", (Id("POST /notes", "id"),))
    assert [call.name for call in calls if call.audit] == ["POST /notes"]
    assert "1" in api.notes


def test_an_action_that_is_seen_to_end_the_session_is_left_out():
    class ForgetfulNotes(Notes):
        def answer(self, method, path, body, credential):
            if path == "/leave":
                self.accounts.clear()
                return 200, {}
            return super().answer(method, path, body, credential)

    api = ForgetfulNotes(needs_login=True)
    api.paths["/leave"] = {"post": {}}
    calls = run_trial(api, is_isolated=True).calls
    assert "POST /leave" not in [call.name for call in calls]
    assert [call.name for call in calls if call.audit] == ["POST /notes"]
