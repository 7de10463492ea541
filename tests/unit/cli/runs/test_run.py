"""A run over a lab that comes and goes: replaced operators, deleted scenarios, Ctrl-C."""

import io
import json
import time
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import httpx
import pytest
from rich.console import Console

from faultlab_cli.cluster.kube import Kube
from faultlab_cli.errors import CliError
from faultlab_cli.runs import run as module
from faultlab_cli.runs.last_screen import print_last_screen
from faultlab_cli.runs.run import run_scenario
from faultlab_cli.terminal.browser import open_lab_page

from tests.support.sentences import assert_mentions
from tests.unit.cli.cli_cluster import Cluster, operator, proxied, refusal

SCENARIO: dict[str, Any] = {
    "kind": "Scenario",
    "apiVersion": "faultlab.dev/v1alpha1",
    "metadata": {"name": "s"},
    "spec": {"timeout": "30s"},
}
SCENARIOS = "/apis/faultlab.dev/v1alpha1/namespaces/ns/scenarios"
LIVE = "v1/namespaces/ns/scenarios/s/live"
VERDICT = {
    "lesson": {"title": "s", "tone": "broken", "happened": "An expectation was not met."},
    "verdict": "Fail",
    "reasons": [],
    "scenario": "s",
    "namespace": "ns",
    "world": "kubernetes",
    "seed": 1,
    "operations": {"ok": 10, "fail": 2, "info": 1},
    "failoverMs": None,
    "unavailabilityMs": None,
    "leaderBefore": None,
    "leaderAfter": None,
    "terms": [],
    "faults": [],
    "checks": [],
    "startedAt": "2026-01-01T10:00:00Z",
    "endedAt": "2026-01-01T10:01:00Z",
    "versions": {},
}


def view(phase: str, **changes: Any) -> dict[str, Any]:
    nothing: dict[str, Any] = {"phases": [], "members": [], "cutEdges": [], "load": None, "events": []}
    return {
        "name": "s",
        "namespace": "ns",
        "phase": phase,
        "elapsedMs": 0,
        "expectedMs": 1,
        **nothing,
        **changes,
    }


class Lab:
    """A cluster in which a run can be made; keeps the Scenario as it is."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.screen = io.StringIO()
        cluster.answers |= {
            "/apis/faultlab.dev/v1alpha1": {"resources": []},
            "/api/v1/namespaces/ns": {"metadata": {"labels": {"faultlab.dev/chaos": "enabled"}}},
            SCENARIOS: self._create,
            f"{SCENARIOS}/s": self._scenario,
        }
        cluster.has_pods(operator())
        self.uid: str | None = None

    def _create(self, request: httpx.Request) -> dict[str, Any]:
        assert json.loads(request.content)["metadata"]["namespace"] == "ns"
        assert request.url.params["fieldValidation"] == "Strict", "a typing error would be dropped unseen"
        self.uid = "u1"
        return {"metadata": {"uid": "u1"}}

    def _scenario(self, request: httpx.Request) -> Any:
        if self.uid is None:
            return refusal(404, "NotFound", "not found")
        found = {"metadata": {"uid": self.uid}, "status": {"reportURL": "http://page/u1"}}
        if request.method == "DELETE":
            self.uid = None
        return found

    def lives(self, *answers: Any, pod: str = "op-1") -> None:
        self.cluster.answers[proxied(LIVE, pod)] = list(answers)

    def has_verdict(self, pod: str = "op-1") -> None:
        self.cluster.answers[proxied("v1/runs/u1/artifacts/verdict.json", pod)] = VERDICT

    def run(self, out: Path, kube: Kube | None = None, **options: Any) -> int:
        console = Console(file=self.screen, width=200, force_terminal=False)
        kube = kube or self.cluster.kube()
        outcome = run_scenario(kube, SCENARIO, namespace="ns", out=out, console=console, **options)
        print_last_screen(console, outcome)
        return outcome.exit_code


@pytest.fixture
def lab(cluster: Cluster, monkeypatch: pytest.MonkeyPatch) -> Lab:
    monkeypatch.setattr(module, "POLL_S", 0.001)
    monkeypatch.setattr(module, "SILENCE_NOTICE_S", -1.0)
    return Lab(cluster)


def test_a_run_ends_with_its_verdicts_code_and_says_where_the_report_is(lab: Lab, tmp_path: Path) -> None:
    lab.lives(view("Fault"), view("Done", artifacts=["verdict.json"], verdict="Fail"))
    lab.has_verdict()
    assert lab.run(tmp_path) == 1
    assert (tmp_path / "verdict.json").exists()
    assert "http://page/u1" in lab.screen.getvalue()


def test_the_view_is_polled_less_often_only_in_the_long_phases(
    lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pauses: list[float] = []
    clock = SimpleNamespace(monotonic=module.time.monotonic, sleep=pauses.append)
    monkeypatch.setattr(module, "time", clock)
    phases = ("Deploy", "WarmUp", "Fault", "Settle", "Check")
    lab.lives(*map(view, phases), view("Done", artifacts=["verdict.json"], verdict="Fail"))
    lab.has_verdict()
    lab.run(tmp_path)
    assert [pause / module.POLL_S for pause in pauses] == [1, 4, 4, 1, 1]


def test_the_title_is_printed_before_the_run_is_over(
    lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setitem(SCENARIO["spec"], "title", "A failover loses writes")
    lab.lives(view("Done", artifacts=["verdict.json"], verdict="Fail"))
    lab.has_verdict()
    lab.run(tmp_path)
    assert lab.screen.getvalue().startswith("A failover loses writes\n")


def test_a_run_begins_with_the_page_and_ends_with_no_address_that_goes_with_it(
    lab: Lab, tmp_path: Path
) -> None:
    lab.cluster.answers[proxied("v1/lab")] = {"type": "lab", "atMs": 1, "page": "http://here/"}
    lab.lives(view("Done", artifacts=["verdict.json"], verdict="Fail"))
    lab.has_verdict()
    kube = lab.cluster.kube()
    kube.is_temporary = lambda: True
    lab.run(tmp_path, kube)
    assert lab.screen.getvalue().startswith("Watch it live: http://here/\n")
    assert "http://page/u1" not in lab.screen.getvalue()


@pytest.mark.parametrize(
    ("asked", "own_world", "screen", "opened"),
    [
        (None, True, True, True),
        (None, True, False, False),
        (None, False, True, False),
        (False, True, True, False),
        (True, False, False, True),
    ],
)
def test_the_page_is_opened_where_nobody_can_have_it_open_yet(
    lab: Lab,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
    asked: bool | None,
    own_world: bool,
    screen: bool,
    opened: bool,
) -> None:
    pages: list[str] = []
    monkeypatch.setattr(module, "open_lab_page", pages.append)
    monkeypatch.setattr(module, "can_open_browser", lambda: screen)
    lab.cluster.answers[proxied("v1/lab")] = {"type": "lab", "atMs": 1, "page": "http://here/"}
    lab.lives(view("Done", artifacts=["verdict.json"], verdict="Pass"))
    lab.has_verdict()
    kube = lab.cluster.kube()
    kube.is_temporary = lambda: own_world
    lab.run(tmp_path, kube, open_page=asked)
    assert pages == (["http://here/"] if opened else [])


def test_a_browser_is_not_given_the_token(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """All users of a machine can read the arguments of its programs."""
    browser, opened_url = tmp_path / "browser", tmp_path / "told"
    browser.write_text(f'#!/bin/sh\necho "$@" > {opened_url}.new && mv {opened_url}.new {opened_url}\n')
    browser.chmod(0o755)
    monkeypatch.setenv("BROWSER", f"{browser} %s")
    open_lab_page("http://127.0.0.1:8088/#token=secret")
    deadline = time.monotonic() + 20
    while not opened_url.exists() and time.monotonic() < deadline:
        time.sleep(0.02)
    assert "secret" not in opened_url.read_text()
    assert "#token=secret" in Path(opened_url.read_text().strip().removeprefix("file://")).read_text()


def test_a_run_survives_the_operators_replacement(lab: Lab, tmp_path: Path) -> None:
    def replaced(_request: httpx.Request) -> httpx.Response:
        lab.cluster.has_pods(operator("op-2"))
        return refusal(503, "ServiceUnavailable", "no pod")

    lab.lives(view("Fault"), replaced)
    lab.lives(
        httpx.Response(404, text="no such scenario (yet)"),
        view("Done", artifacts=["verdict.json"]),
        pod="op-2",
    )
    lab.has_verdict("op-2")
    assert lab.run(tmp_path) == 1
    assert_mentions(lab.screen.getvalue(), "Waiting", "operator", "no pod")
    assert "The operator is responding again." in lab.screen.getvalue()


@pytest.mark.parametrize("uid", [None, "another"])
def test_a_scenario_that_is_gone_or_replaced_ends_the_run(lab: Lab, tmp_path: Path, uid: str | None) -> None:
    def deleted(_request: httpx.Request) -> httpx.Response:
        lab.uid = uid
        return httpx.Response(404, text="no such scenario")

    lab.lives(deleted)
    with pytest.raises(CliError, match=r"ns/s.*deleted"):
        lab.run(tmp_path)


def test_an_operator_that_stays_away_is_given_up_and_what_is_left_is_reported(
    lab: Lab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(module, "OPERATOR_SILENCE_LIMIT_S", 0.05)
    lab.lives(httpx.Response(502, text="bad gateway"))
    with pytest.raises(CliError, match=r"bad gateway.*faultlab report s -n ns.*faultlab delete scenario s"):
        lab.run(tmp_path)


def test_a_cluster_that_has_ended_is_not_waited_for(lab: Lab, tmp_path: Path) -> None:
    def gone(_request: httpx.Request) -> httpx.Response:
        lab.cluster.answers[f"{SCENARIOS}/s"] = httpx.ConnectError("refused")
        raise httpx.ConnectError("refused")

    lab.lives(gone)
    kube = lab.cluster.kube()
    kube.has_ended = lambda: True
    with pytest.raises(CliError, match=r"context test.*ended.*ns/s"):
        lab.run(tmp_path, kube)


def test_a_missing_permission_ends_the_run_at_once(lab: Lab, tmp_path: Path) -> None:
    lab.lives(refusal(403, "Forbidden", "not you"))
    with pytest.raises(CliError, match="not you"):
        lab.run(tmp_path)


def test_an_interrupted_run_deletes_its_scenario_and_says_so(lab: Lab, tmp_path: Path) -> None:
    def interrupt(_request: httpx.Request) -> httpx.Response:
        raise KeyboardInterrupt

    lab.lives(view("Fault"), interrupt)
    with pytest.raises(KeyboardInterrupt):
        lab.run(tmp_path)
    assert lab.uid is None
    assert "deleting scenario ns/s" in lab.screen.getvalue()
    assert "only what the scenario created" in " ".join(lab.screen.getvalue().split())
    assert "Scenario ns/s is deleted." in lab.screen.getvalue()


def test_an_interrupted_run_that_cannot_delete_says_what_to_do(lab: Lab, tmp_path: Path) -> None:
    def interrupt(_request: httpx.Request) -> httpx.Response:
        lab.cluster.answers[f"{SCENARIOS}/s"] = refusal(403, "Forbidden", "not you")
        raise KeyboardInterrupt

    lab.lives(interrupt)
    with pytest.raises(KeyboardInterrupt):
        lab.run(tmp_path)
    assert_mentions(lab.screen.getvalue(), "not be deleted", "not you")
    assert "faultlab delete scenario s -n ns" in lab.screen.getvalue()


def test_a_scenario_that_is_under_way_is_not_disturbed(lab: Lab, tmp_path: Path) -> None:
    lab.uid = "other"
    with pytest.raises(CliError, match="ns/s is running"):
        lab.run(tmp_path)
    assert lab.uid == "other"


def test_a_scenario_that_was_refused_leaves_no_files_and_says_why_once(lab: Lab, tmp_path: Path) -> None:
    expected = ("RaftCluster a is refused: replicas must be odd", "there is no RaftCluster b")
    event = {"id": 1, "source": "scenario", "type": "NotCounting", "message": expected[0]}
    event["wallTime"] = "2026-01-01T10:00:00Z"
    done = {"name": "Done", "startedAt": "2026-01-01T10:00:00Z", "endedAt": "2026-01-01T10:00:00Z"}
    lab.lives(view("Done", phases=[done], events=[event], reasons=expected, verdict="Inconclusive"))
    with pytest.raises(CliError) as refused:
        lab.run(tmp_path / "out")
    assert refused.value.code == 2
    assert str(refused.value).splitlines()[1:] == [f"  {line}" for line in expected]
    assert "is refused" not in lab.screen.getvalue()
    assert not (tmp_path / "out").exists()


@pytest.mark.parametrize(
    ("is_terminal", "ci", "printed"), [(False, "", False), (True, "true", False), (True, "", True)]
)
def test_the_token_is_not_printed_into_a_log(lab, tmp_path, monkeypatch, is_terminal, ci, printed):
    monkeypatch.setenv("CI", ci)
    monkeypatch.setattr(Console, "is_terminal", is_terminal)
    monkeypatch.setattr(module, "open_lab_page", lambda _page: None)
    monkeypatch.setattr(module, "get_page_url", lambda _operator: "http://here/#token=secret")
    lab.lives(view("Done", artifacts=["verdict.json"], verdict="Fail"))
    lab.has_verdict()
    lab.run(tmp_path)
    assert "http://here/" in lab.screen.getvalue()
    assert ("token=secret" in lab.screen.getvalue()) is printed
