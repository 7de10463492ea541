"""The load signs up unless it has a credential, and says which step of that failed."""

from unittest.mock import Mock

import pytest

from faultlab.load.api_calls import Api, Call, Login

from tests.support.sentences import assert_mentions
from tests.unit.search.openapi.notes import TEXT, Notes, run_trial, taking


@pytest.mark.slow
@pytest.mark.parametrize(
    ("header", "signs_up"),
    [("Accept-Language", True), ("X-CSRF-Token", True), ("Authorization", False), ("X-Api-Key", False)],
)
def test_only_a_credential_turns_the_sign_up_off(header, signs_up):
    assert bool(run_trial(Notes(needs_login=True), headers={header: "de"}).login) == signs_up


def test_the_loads_sign_up_has_the_given_headers(monkeypatch):
    request = Mock(return_value=Mock(status_code=200, json=lambda: {"token": "a"}, cookies={}, headers={}))
    monkeypatch.setattr("requests.request", request)
    api = Api([], {"Host": "localhost:8000"}, Login([Call("POST /signup")], "Key", "", is_basic=False))
    api.log_in("http://api.invalid")
    assert request.call_args.kwargs["headers"] == {"Host": "localhost:8000"}
    assert api.headers == {"Host": "localhost:8000", "Key": "a"}


@pytest.mark.parametrize(
    ("request_name", "answer", "message", "advises_header"),
    [
        ("POST /signup", (503, "no mail server"), "sign-up POST /signup answered 503: no mail server", False),
        ("POST /signup", (422, {"error": "bad address", "secret": "canary12"}), "bad address", False),
        ("POST /signup", (400, "no tenant canary-tenant in canary-db"), "400: no tenant", False),
        ("POST /signup", (403, "admins only"), "403: admins only", True),
        ("POST /login", (400, "not verified"), "The login POST /login answered 400: not verified", False),
        ("POST /login", (200, {"ticket": "canary12"}), "200 with no token or cookie", True),
        ("GET /notes", (403, "not verified"), "After the login, GET /notes answered 403: not verified", True),
    ],
)
def test_a_failure_is_quoted_without_secrets(request_name, answer, message, advises_header):
    api = Notes(needs_login=True)
    api.answers[request_name] = answer
    text = "\n".join(
        run_trial(api, headers={"Tenant": "Name canary-tenant"}, secrets=["canary-db"]).describe()
    )
    assert_mentions(text, message)
    assert ("--header" in text) == advises_header
    assert "canary" not in text


def test_a_server_error_is_data_and_its_sign_up_is_not_repeated():
    api = Notes(needs_login=True)
    api.answers["POST /signup"] = 500, {}
    assert run_trial(api).server_errors == {"POST /signup": 500}
    assert api.requests.count("POST /signup") == 1


def test_a_short_user_name_is_the_same_in_the_login_and_in_paths():
    class PersonalNotes(Notes):
        def answer(self, method, path, body, credential):
            if path.endswith("/posts"):
                return (201 if path == f"/{self.accounts[-1]['username']}/posts" else 403), {}
            return super().answer(method, path, body, credential)

    api = PersonalNotes(needs_login=True)
    api.paths["/signup"] = {"post": taking(email=TEXT, username={"maxLength": 8}, password=TEXT)}
    api.paths["/login"] = {"post": taking(email=TEXT, username=TEXT, password=TEXT)}
    api.paths["/{username}/posts"] = {"post": taking(text=TEXT)}
    assert "POST /{username}/posts" in [call.name for call in run_trial(api).calls]
    assert len(api.accounts[-1]["username"]) == 8
