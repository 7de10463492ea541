"""The life of a Compose file's copy, with stand-ins for Compose, the cluster and the search."""

import json
from pathlib import Path

import httpx
import pytest
from typer.testing import CliRunner

from faultlab_cli.cluster import kube
from faultlab_cli.cluster.operator_pod import SELECTOR, OperatorPod
from faultlab_cli.compose import front, project, startup
from faultlab_cli.find.command import FindCommand
from faultlab_cli.main import app
from faultlab_cli.runs.secrets import with_copy_secret

WEB = {"image": "web", "ports": [{"target": 5678}]}


class Cluster(kube.Kube):
    """Has a namespace compose-shop already. A pod is ready, or has ended, at the second look."""

    def __init__(self) -> None:
        super().__init__(
            httpx.Client(base_url="http://api.invalid", transport=httpx.MockTransport(self.answer)), ""
        )
        self.namespaces = {"compose-shop"}
        self.kinds: dict[str, str] = {}
        self.events: list[str] = []
        self.secrets: dict[str, dict] = {}
        self.searches: list[FindCommand] = []

    def apply(self, document: dict, _namespace: str) -> None:
        if document["kind"] == "Secret":
            self.secrets[document["metadata"]["name"]] = document
        if document["kind"] in ("Deployment", "Job", "Pod"):
            name = document["metadata"]["name"].removesuffix("-first-0")
            self.kinds[name] = document["kind"]
            self.events.append(f"create {name}")

    def list_objects(self, _path: str, params: dict) -> list[dict]:
        selector = params.get("labelSelector", "")
        name = selector.partition("=")[2]
        if selector == SELECTOR:
            return [{"spec": {"containers": [{"image": "lab"}]}}]
        if name not in self.kinds:
            return []
        is_ready = f"run {name}" in self.events and name != "broken"
        self.events.append(f"ready {name}" if is_ready else f"run {name}")
        ends = self.kinds[name] == "Job" or name == "fixtures"
        state = {"terminated": {"exitCode": 0}} if is_ready and ends else {"running": {}}
        if name == "broken":
            state = {"waiting": {"reason": "CrashLoopBackOff"}}
        status = {
            "conditions": [{"type": "Ready", "status": str(is_ready)}],
            "containerStatuses": [{"state": state, "restartCount": 9 if name == "broken" else 0}],
        }
        return [{"metadata": {"name": name}, "status": status}]

    def answer(self, request: httpx.Request) -> httpx.Response:
        name = request.url.path.rpartition("/")[2]
        if request.url.path.startswith("/apis/apps"):
            return httpx.Response(200, json={"status": {"replicas": 1}})
        if name == "log":
            return httpx.Response(200, text="cannot use canary123")
        if request.method == "POST":
            name = json.loads(request.content)["metadata"]["name"]
            if name in self.namespaces:
                return httpx.Response(409, json={})
            self.namespaces.add(name)
        elif name not in self.namespaces:
            return httpx.Response(404, json={})
        elif request.method == "DELETE":
            self.namespaces.remove(name)
        return httpx.Response(200, json={"metadata": {"name": name, "uid": name}})


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Cluster:
    cluster = Cluster()
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(kube, "connect", lambda *_: cluster)
    monkeypatch.setattr(OperatorPod, "await_ready", lambda *_: ())
    monkeypatch.setattr(FindCommand, "execute", lambda command: cluster.searches.append(command) or 0)
    monkeypatch.setattr(project, "_find_compose", lambda _: ["sh", "-c", "cat compose.yaml"])
    monkeypatch.setattr(front, "_answers_http", lambda _startup, _name, port: port != 22)
    monkeypatch.setattr(front, "POLL_INTERVAL_S", 0)
    monkeypatch.setattr(startup, "POLL_INTERVAL_S", 0)
    return cluster


def find(options: str = "", **services: dict) -> str:
    """Returns the command's error, or else its output."""
    Path("compose.yaml").write_text(json.dumps({"name": "shop", "services": services}))
    result = CliRunner().invoke(app, ["find", "compose.yaml", "--context", "other", *options.split()])
    return str(result.exception or result.output)


def test_the_search_runs_in_a_new_namespace_and_removes_only_that(cluster: Cluster) -> None:
    find("--without extra", web=WEB | {"ports": [{"target": 22}, {"target": 5678}]}, extra=WEB)
    (search,) = cluster.searches
    assert (search.argument, search.service) == ("compose-shop-2", "web-published:5678")
    assert search.repeat_options == ["--compose", "compose.yaml", "--without=extra"]
    assert cluster.namespaces == {"compose-shop"}
    assert "faultlab delete namespace compose-shop-2" in find("--keep", web=WEB)
    assert cluster.namespaces == {"compose-shop", "compose-shop-2"}


def test_services_wait_for_their_dependencies(cluster: Cluster) -> None:
    find(
        web=WEB | {"depends_on": {"schema": {"condition": "service_completed_successfully"}}},
        schema={"image": "web", "depends_on": {"db": {"condition": "service_healthy"}}},
        db={"image": "postgres"},
    )
    events = [event for event in dict.fromkeys(cluster.events) if not event.startswith("run")]
    assert events == ["create db", "ready db", "create schema", "ready schema", "create web", "ready web"]


def test_a_service_that_may_end_gets_a_deployment_only_if_it_keeps_running(cluster, monkeypatch) -> None:
    monkeypatch.setattr(startup, "ONE_OFF_S", 0)
    find(web=WEB, fixtures={"image": "web"}, worker={"image": "web"})
    assert cluster.kinds == {"web": "Deployment", "fixtures": "Pod", "worker": "Deployment"}


@pytest.mark.parametrize(
    ("options", "settings", "message"),
    [
        ("-n compose-shop", {}, "exists"),
        ("--dry-run", {}, "can reach the outside"),
        ("--budget 1s", {}, "--budget"),
        ("--protect wbe", {}, "expected a service"),
        ("--openapi missing.yaml", {}, "an existing file"),
        ("--service nobody", {}, "--service NAME:PORT"),
        ("", {"environment": {"SMTP_HOST": "mail.invalid"}}, "SMTP_HOST of web"),
        ("", {"build": {"context": "."}}, "never pushes"),
    ],
)
def test_nothing_is_started(cluster: Cluster, options: str, settings: dict, message: str) -> None:
    assert message in find(options, web=WEB | settings)
    assert (cluster.events, cluster.namespaces) == ([], {"compose-shop"})


def test_several_http_services_need_a_choice(cluster: Cluster) -> None:
    assert "--service admin:5678" in find(web=WEB, admin=WEB)
    find("--service admin", web=WEB, admin=WEB)
    assert [search.service for search in cluster.searches] == ["admin-published:5678"]


def test_a_failed_start_shows_the_masked_log_and_leaves_nothing(cluster: Cluster) -> None:
    assert "cannot use __MASKED__" in find(broken=WEB | {"environment": {"DB_PASSWORD": "canary123"}})
    assert cluster.namespaces == {"compose-shop"}


def test_a_run_gets_the_values_that_it_must_mask(cluster: Cluster) -> None:
    find(web=WEB | {"environment": {"URL": "redis://:canary123@web", "MODE": "production"}})
    scenario = with_copy_secret({"spec": {"load": {"locustfile": {"inline": "pass"}}}})
    (source,) = scenario["spec"]["load"]["locustfile"]["secrets"]
    assert cluster.secrets[source["name"]]["stringData"] == {"COMPOSE_SECRETS": '["canary123"]'}


@pytest.mark.usefixtures("cluster")
def test_only_the_unset_variables_of_the_compose_file_are_named(monkeypatch) -> None:
    Path("warnings").write_text(r"The \"TYPO\" variable is not set. The \"canary\" variable is not set.")
    monkeypatch.setattr(
        project, "_find_compose", lambda _: ["sh", "-c", "cat compose.yaml; cat warnings >&2"]
    )
    output = find("--dry-run", web=WEB | {"environment": {"FIRST": "${TYPO}", "SECOND": "$PRESENT"}})
    assert [name for name in ("TYPO", "PRESENT", "canary") if name in output] == ["TYPO"]
