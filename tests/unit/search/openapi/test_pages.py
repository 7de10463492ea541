"""Without a document, the load follows links and submits forms, and connects only to the service."""

from dataclasses import replace

import pytest

from faultlab.load.browser import Form
from faultlab.masking.masker import Masker
from faultlab_search.openapi import pages
from faultlab_search.openapi.locustfile import render_pages
from faultlab_search.openapi.options import LoadOptions
from faultlab_search.openapi.safety import Reason
from faultlab_search.openapi.service import Service

from tests.support.sentences import assert_mentions
from tests.unit.search.openapi.guestbook import CREDENTIALS, Guestbook, serve
from tests.unit.search.openapi.test_trial import mask_source
from tests.unit.workloads.load.program import running, wait_for_status
from tests.unit.workloads.load.service.test_own_locustfile import _config

COPY = LoadOptions(
    explores=True,
    allows_writes=True,
    headers={},
    host_header="localhost:8000",
    paths=(),
    actions=(),
    is_copy=True,
    is_isolated=True,
)


@pytest.fixture(autouse=True)
def nothing_is_slow(monkeypatch):
    monkeypatch.setattr(pages, "SLOW_S", 60)


def run_trial(site, **changes):
    trial = pages.PageTrial(replace(COPY, **changes), [])
    with serve(site) as client:
        trial.run(Service(client, {}))
    return trial


def with_form(fields, action="/notes", response=(200, "Thanks")):
    """Returns a site whose only page has this form."""
    site = Guestbook()
    site.pages = {"/": f'<form method=POST action="{action}">{fields}</form>'}
    site.pages |= dict.fromkeys(("/login", "/signup"), (404, ""))
    site.posts[action] = response
    return site


def test_it_signs_up_and_submits_the_form_behind_the_login():
    site = Guestbook()
    trial = run_trial(site)
    assert [form.action for form in trial.login] == ["/signup", "/login"]
    assert trial.forms == [Form("/book", "/book", "Save", {"title": "{unique}", "text": "{unique}"}, (), 302)]
    assert site.entries[0].keys() == {"title", "text", "mood"}
    assert site.entries[0]["mood"] == "glad"
    assert "GET /logout" not in site.requests
    assert_mentions(trial.describe(), "signs up at /signup", "submits POST /book")


def test_the_file_has_no_token_and_no_page_of_the_trials_account():
    text = render_pages(run_trial(Guestbook()), COPY)
    assert "canary" not in text
    assert "/users/" not in text
    assert mask_source(Masker(), text) == text


def test_requests_pile_up_only_in_a_load_that_was_asked_for():
    trial = run_trial(Guestbook())
    assert "max_in_flight = 20\n" in render_pages(trial, COPY)
    assert "max_in_flight = 1\n" in render_pages(trial, replace(COPY, explores=False))


@pytest.mark.parametrize("change", [{"allows_writes": False}, {"is_copy": False, "is_isolated": False}])
def test_forms_need_permission_and_a_copy(change):
    site = Guestbook()
    trial = run_trial(site, paths=["/signup"], **change)
    assert not site.list_posts()
    assert trial.left_out["POST /signup"] in (Reason.WRITE, Reason.ACTION)


@pytest.mark.parametrize("body", ["size=1&name={unique}", '{"name": "{unique}"}'])
def test_send_with_a_body_needs_no_form(body):
    site = with_form("", "/other")
    site.posts["/tasks"] = (202, "")
    trial = run_trial(site, actions=[f"POST /tasks {body}", "POST //other.invalid/tasks a=1"])
    assert Form("/", "/tasks", status=202, body=body) in trial.forms
    assert trial.left_out == {"POST //other.invalid/tasks": Reason.NO_FORM}
    assert ascii(body) in render_pages(trial, COPY)


def test_send_names_a_form_outside_a_copy():
    actions = ["POST /notes", "POST /typo"]
    trial = run_trial(with_form("<input name=a>"), is_copy=False, is_isolated=False, actions=actions)
    assert [form.name for form in trial.forms] == ["POST /notes"]
    assert trial.left_out == {"POST /typo": Reason.NO_FORM}


@pytest.mark.parametrize(
    ("action", "fields"),
    [
        ("/notes/1/delete", ""),
        ("/notes/1", '<input type="hidden" name="_method" value="DELETE">'),
        ("/me", "<button><i></i> Log <b>out</b></button>"),
        ("/me", '<input type="submit" value="Go" formaction="/reset">'),
        ("/me", '<input type="password" name="old"><input type="password" name="new">'),
        ("/__debug__/sql", ""),
        ("http://other.invalid/notes", ""),
    ],
)
def test_forms_that_end_a_session_remove_data_or_leave_the_service_are_not_submitted(action, fields):
    site = with_form(fields, action)
    run_trial(site)
    assert not site.list_posts()


def test_a_form_that_may_reach_the_outside_needs_an_isolated_copy():
    site = with_form('<input name="text"><button>Send</button>')
    assert run_trial(site, is_isolated=False).left_out == {"POST /notes": Reason.ACTION}
    assert not site.list_posts()
    assert run_trial(site).forms


def test_a_form_that_is_shown_again_with_errors_is_not_called_a_write():
    site = with_form("<input name=a>")
    site.posts["/notes"] = 200, site.pages["/"]
    assert "submits POST /notes" in run_trial(site).describe()
    site.posts["/notes"] = 200, f'<ul class="errorlist">{site.pages["/"]}'
    assert_mentions(run_trial(site).describe(), "POST /notes, which the service refuses", "tests no writes")


def test_without_an_account_the_load_tries_a_login_and_says_so():
    site = Guestbook()
    site.accepts_sign_ups = False
    trial = run_trial(site)
    assert (trial.login, trial.forms, trial.left_out) == ([], [], {"POST /signup": Reason.REFUSED})
    assert_mentions(trial.describe(), "log in at /login without an account", "tests no writes")


@pytest.mark.parametrize(("status", "is_used"), [(422, True), (429, False)])
def test_a_login_may_be_refused_with_a_status_but_not_by_a_lock(status, is_used):
    site = with_form(CREDENTIALS, "/session")
    site.posts["/session"] = status, site.pages["/"]
    assert bool(run_trial(site).refused_login) is is_used


def test_a_file_is_uploaded_and_a_server_error_is_noted():
    site = with_form('<input type="file" name="photo">', response=(500, ""))
    trial = run_trial(site)
    assert b'name="photo"; filename="fl' in site.body
    assert trial.server_errors == trial.left_out == {"POST /notes": 500}


def test_links_are_followed_to_a_depth_and_similar_ones_only_twice():
    site = with_form("")
    site.pages["/"] = '<a href="/a">' + "".join(f'<a href="/items/{number}">' for number in range(9))
    site.pages |= {f"/items/{number}": "" for number in range(9)}
    site.pages |= {
        "/a": '<a href="b">',
        "/b": '<a href="c">',
        "/c": '<a href="d">',
        "/d": "",
    }
    assert run_trial(site).pages == ["/", "/a", "/items/0", "/items/1", "/b", "/c"]
    assert run_trial(site, is_copy=False).pages == ["/", "/a", "/items/0", "/items/1"]


@pytest.mark.parametrize(
    "text", ["<form <![x", "<form method=post action='//['>", "<form><option>a<textarea>"]
)
def test_malformed_pages_are_just_pages(text):
    site = with_form("")
    site.pages["/"] = text
    assert run_trial(site).pages == ["/"]


def test_a_rate_limit_drops_a_form_with_its_page_but_never_the_last_page():
    trial = run_trial(Guestbook())
    assert trial.drop([f"GET {page}" for page in trial.pages]) == []
    assert trial.drop(["GET /book"]) == ["GET /book", "POST /book"]
    assert "/book" not in render_pages(trial, COPY)


@pytest.mark.slow
def test_the_load_writes_to_a_new_copy_and_never_dials_the_host_that_it_names(tmp_path, unused_tcp_port):
    real = Guestbook()
    with serve(real) as real_client:
        host = f"localhost:{real_client.base_url.port}"
        code = render_pages(run_trial(Guestbook(host)), replace(COPY, host_header=host))
        copy = Guestbook(host)
        with (
            serve(copy) as client,
            running(_config(tmp_path, client.base_url.port, code), unused_tcp_port) as base,
        ):
            assert wait_for_status(base, lambda _: len(copy.entries) >= 2)["fail"] == 0
            copy.sessions.clear()
            wait_for_status(base, lambda status: status["fail"] > 0)
    assert real.requests == []
