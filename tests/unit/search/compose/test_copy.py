"""The life of a Compose file's copy, with stand-ins for Compose, the cluster and the search."""

import itertools
import json
import shlex
from functools import partial
from pathlib import Path
from unittest.mock import Mock

import httpx
import pytest
import yaml
from typer.testing import CliRunner

from faultlab_cli.cluster import kube
from faultlab_cli.cluster.operator_pod import SELECTOR, OperatorPod
from faultlab_cli.main import app
from faultlab_cli.runs.secrets import with_copy_secret
from faultlab_search.compose import failures, front, isolation, project, setup, startup
from faultlab_search.compose.pods import Outcome, Pods
from faultlab_search.find.command import FindCommand

from tests.support.sentences import assert_mentions

WEB = {"image": "web", "ports": [{"target": 5678}]}


class Cluster(kube.Kube):
    """Has a namespace compose-shop already. A pod is ready, or has ended, at the second look."""

    def __init__(self) -> None:
        super().__init__(
            httpx.Client(base_url="http://api.invalid", transport=httpx.MockTransport(self.answer)), ""
        )
        self.namespaces = {"compose-shop"}
        self.kinds: dict[str, str] = {}
        self.specs: dict[str, dict] = {}
        self.events: list[str] = []
        self.secrets: dict[str, dict] = {}
        self.searches: list[FindCommand] = []
        self.policies: list[tuple[dict, list[str]]] = []
        """Each policy with the workloads that were created before it."""
        self.logs: dict[str, str] = {}
        self.restarts: dict[str, int] = {}
        """The services that exit, each with its restarts so far. It gets one more at each look."""
        self.delays: dict[str, int] = {}
        """The services that are slow, each with the number of looks until it is ready."""
        self.calls = (["silent", "answered"], ["silent"] * 3)
        """What the caller of the isolation's proof logs before the policy is applied, and after."""
        self.probes: dict[str, dict] = {}
        """The pods of that proof."""
        self.has_listener_failed = False
        self.other_policies: list[dict] = []

    def apply(self, document: dict, _namespace: str) -> None:
        if document["metadata"]["name"] in (isolation.LISTENER, isolation.CALLER):
            self.probes[document["metadata"]["name"]] = document
            self.policies.clear()
            return
        if document["kind"] == "NetworkPolicy":
            self.policies.append((document, list(self.kinds)))
        if document["kind"] == "Secret":
            self.secrets[document["metadata"]["name"]] = document
        if document["kind"] in ("Deployment", "Job", "Pod"):
            name = document["metadata"]["name"].removesuffix("-first-0")
            self.specs[name] = document["spec"]
            self.kinds[name] = document["kind"]
            self.events.append(f"create {name}")

    def list_objects(self, path: str, params: dict | None = None) -> list[dict]:
        if path.endswith("/networkpolicies"):
            return [*self.other_policies, *(policy for policy, _ in self.policies)]
        selector = params.get("labelSelector", "")
        name = selector.partition("=")[2]
        if selector == SELECTOR:
            return [{"spec": {"containers": [{"image": "lab"}]}}]
        if name not in self.kinds:
            return []
        self.delays[name] = self.delays.get(name, 1) - 1
        is_ready = self.delays[name] < 0 and name not in self.restarts
        self.events.append(f"ready {name}" if is_ready else f"run {name}")
        container = {"name": name, "state": {"running": {}}, "restartCount": 0, "ready": is_ready}
        if is_ready and (self.kinds[name] == "Job" or name == "fixtures"):
            container["state"] = {"terminated": {"exitCode": 0}}
        if name in self.restarts:
            self.restarts[name] += 1
            container["restartCount"] = self.restarts[name]
            container["state"] = {"waiting": {"reason": "CrashLoopBackOff"}}
            container["lastState"] = {"terminated": {"exitCode": 1, "reason": "Error"}}
        status = {
            "conditions": [{"type": "Ready", "status": str(is_ready)}],
            "containerStatuses": [container],
        }
        spec = self.specs[name].get("template", {}).get("spec", self.specs[name])
        return [{"metadata": {"name": name, "uid": name}, "spec": spec, "status": status}]

    def run_script(self, pod: dict, script: str, _timeout_s: float) -> Outcome:
        """Knows `migrate`, after which no service exits, and `fail`."""
        self.events.append(f"{script} in {pod['metadata']['name']}")
        if script == "migrate":
            self.restarts.clear()
        return Outcome(3, ["two heads"]) if script == "fail" else Outcome(0, [])

    def answer(self, request: httpx.Request) -> httpx.Response:
        name = request.url.path.rpartition("/")[2]
        if request.url.path.startswith("/apis/apps"):
            return httpx.Response(200, json={"status": {"replicas": 1}})
        if request.url.path.endswith(f"{isolation.CALLER}/log"):
            before, after = self.calls
            return httpx.Response(200, text="\n".join(before + after * len(self.policies)))
        if name in self.probes:
            is_ready = not (self.has_listener_failed and self.policies)
            status = {"conditions": [{"type": "Ready", "status": str(is_ready)}], "podIP": "10.0.0.5"}
            pod = self.probes.pop(name) if request.method == "DELETE" else self.probes[name]
            return httpx.Response(200, json=pod | {"status": status})
        if name == "log":
            return httpx.Response(200, text=self.logs.get(request.url.params["container"], ""))
        if request.method == "DELETE" and "/pods/" in request.url.path:
            self.events.append(f"delete {name}")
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
    monkeypatch.setattr(isolation, "ENFORCEMENT_TIMEOUT_S", -1)
    monkeypatch.setattr(FindCommand, "execute", lambda command: cluster.searches.append(command) or 0)
    monkeypatch.setattr(project, "_find_compose", lambda _: ["sh", "-c", "cat compose.yaml"])
    monkeypatch.setattr(front, "_answers_http", lambda _startup, _name, port: port != 22)
    monkeypatch.setattr(front, "POLL_INTERVAL_S", 0)
    monkeypatch.setattr(front, "OTHER_ANSWERS_TIMEOUT_S", 0)
    monkeypatch.setattr(startup, "POLL_INTERVAL_S", 0)
    monkeypatch.setattr(setup, "EXIT_DELAY_S", 0)
    monkeypatch.setattr(failures, "LOG_INTERVAL_S", 0)
    monkeypatch.setattr(Pods, "run_script", cluster.run_script)
    return cluster


def find(options: str = "", **services: dict) -> str:
    """Returns the command's error, or else its output."""
    Path("compose.yaml").write_text(json.dumps({"name": "shop", "services": services}))
    result = CliRunner().invoke(app, ["find", "compose.yaml", "--context", "other", *shlex.split(options)])
    return str(result.exception or result.output)


def test_the_search_runs_in_a_new_namespace_and_removes_only_that(cluster: Cluster) -> None:
    find("--without extra", web=WEB | {"ports": [{"target": 22}, {"target": 5678}]}, extra=WEB)
    (search,) = cluster.searches
    assert (search.argument, search.service) == ("compose-shop-2", "web-published:5678")
    assert search.repeat_options == ["--compose", "compose.yaml", "--without=extra"]
    assert cluster.namespaces == {"compose-shop"}
    assert "faultlab delete namespace compose-shop-2" in find("--keep", web=WEB)
    assert cluster.namespaces == {"compose-shop", "compose-shop-2"}


@pytest.mark.parametrize(
    ("published", "host"),
    [
        ("8001", "localhost:8001"),
        ("8001-8009", "localhost:8001"),
        ("80", "localhost"),
        ("0", "localhost:5678"),
    ],
)
def test_the_host_header_has_the_published_port(cluster: Cluster, published: str, host: str) -> None:
    ports = [{"target": 22, "published": "2222"}, {"target": 5678, "published": published}]
    find(my_web={"image": "web", "ports": ports})
    assert cluster.searches[0].host_header == host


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
        ("--dry-run", {}, "only with proof"),
        ("--dry-run --allow-outside", {}, "can reach the outside"),
        ("--budget 1s", {}, "--budget"),
        ("--protect wbe", {}, "expected a service"),
        ("--openapi missing.yaml", {}, "an existing file"),
        ("--setup 'wbe: migrate'", {}, "SERVICE: COMMAND"),
        ("--setup web", {}, "SERVICE: COMMAND"),
        ("--setup 'web: seed __MASKED__'", {}, "by the secret"),
        ("--service nobody", {}, "nobody is no service"),
        ("--protect web --disposable web --dry-run", {}, "both name web"),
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


@pytest.mark.parametrize("command", ["celery -A shop flower --port=5555", "rq-dashboard -p 5678"])
def test_a_queues_dashboard_in_the_applications_image_gets_no_load(cluster: Cluster, command: str) -> None:
    find(web=WEB, monitor=WEB | {"command": command.split()})
    assert cluster.searches[0].service == "web-published:5678"


@pytest.mark.usefixtures("cluster")
def test_the_profiles_are_named_if_every_service_has_one(monkeypatch) -> None:
    script = 'case "$*" in *--profiles) echo dev; echo test;; *) cat compose.yaml; esac'
    monkeypatch.setattr(project, "_find_compose", lambda _: ["sh", "-c", script])
    error = find()
    assert "dev, test" in error
    assert "COMPOSE_PROFILES=dev" in error


def test_a_failed_start_shows_the_state_and_the_masked_log_and_leaves_nothing(cluster: Cluster) -> None:
    cluster.restarts["web"] = 0
    cluster.logs["web"] = "long ago\n" + "starting\n" * 50 + "cannot use canary123\x07\n" + "  at load\n" * 40
    error = find(web=WEB | {"environment": {"DB_PASSWORD": "canary123"}})
    assert_mentions(error, "web keeps exiting", "CrashLoopBackOff", "3 restarts", "exit code 1")
    assert "cannot use __MASKED__\\x07" in error
    assert "long ago" not in error
    assert "--without" not in error
    assert cluster.namespaces == {"compose-shop"}


def test_a_secret_is_masked_also_if_the_quoted_lines_begin_within_it(cluster: Cluster) -> None:
    secret = "first-half-0815\ncanary-half-4711"
    cluster.restarts["web"] = 0
    cluster.logs["web"] = secret + "\nstarting" * 49
    error = find(web=WEB | {"environment": {"SIGNING_SECRET": secret}})
    assert "__MASKED__" in error
    assert "canary" not in error


def test_a_failed_init_container_is_shown_in_place_of_the_service(cluster: Cluster, monkeypatch) -> None:
    def list_pods(_pods: Pods, _name: str) -> list[dict]:
        ended = {"exitCode": 137, "reason": "OOMKilled", "message": "killed by the kernel"}
        init = {"name": "fill", "restartCount": 3, "state": {"terminated": ended}}
        waiting = {"name": "web", "state": {"waiting": {"reason": "PodInitializing"}}}
        status = {"initContainerStatuses": [init], "containerStatuses": [waiting]}
        return [{"metadata": {"name": "web", "uid": "web"}, "status": status}]

    monkeypatch.setattr(Pods, "list_by_service", list_pods)
    cluster.logs["fill"] = "unpacking"
    assert_mentions(find(web=WEB), "fill", "137", "OOMKilled", "killed by the kernel", "unpacking")


def test_a_service_gets_a_second_try_after_the_store_is_ready(cluster: Cluster) -> None:
    cluster.restarts["web"] = 0
    cluster.delays["db"] = 2
    assert "web keeps exiting" in find(web=WEB, db={"image": "postgres"})
    assert cluster.restarts["web"] == 4


@pytest.mark.parametrize(
    ("warning", "check", "stops"),
    [
        ("Readiness probe failed: status 503", {}, True),
        ("Readiness probe failed: status 503", {"start_period": "1h"}, False),
        ("Readiness probe failed: status 503", {"retries": 100}, False),
        ("0/3 nodes have the claim", {}, False),
    ],
)
def test_a_failing_health_check_stops_the_start_unless_the_service_may_be_slow(
    cluster: Cluster, monkeypatch, warning: str, check: dict, stops: bool
) -> None:
    monkeypatch.setattr(failures, "time", Mock(monotonic=partial(next, itertools.count(step=5))))
    monkeypatch.setattr(Pods, "list_warnings", lambda *_: [warning])
    cluster.delays["web"] = 20
    output = find(web=WEB | {"healthcheck": {"test": ["CMD", "check"], **check}})
    assert warning in output if stops else cluster.searches


def test_services_that_keep_exiting_do_not_excuse_each_other(cluster: Cluster) -> None:
    cluster.restarts = {"web": 0, "worker": 0}
    assert "keeps exiting" in find(web=WEB, worker={"image": "web"})
    assert cluster.restarts == {"web": 3, "worker": 3}


def test_exits_do_not_count_while_a_store_is_starting(cluster: Cluster) -> None:
    cluster.restarts["web"] = 0
    cluster.delays["db"] = 20
    assert "web keeps exiting" in find(web=WEB, db={"image": "postgres"})
    assert cluster.restarts["web"] == 21


def test_a_service_that_never_listens_is_shown_while_the_command_waits(cluster, monkeypatch) -> None:
    monkeypatch.setattr(startup, "time", Mock(monotonic=partial(next, itertools.count(step=10))))
    cluster.delays["web"] = 8
    cluster.logs["web"] = "Waiting for the database"
    assert_mentions(find(web=WEB), "Still waiting", "running, not ready", "Waiting for the database")
    cluster.delays["web"] = 100
    assert_mentions(find(web=WEB), "10 minutes", "running, not ready", "Waiting for the database")


@pytest.mark.parametrize(("store_delay", "new_pods"), [(0, 0), (5, 1)])
def test_a_quiet_service_that_started_before_its_store_gets_one_new_pod(
    cluster: Cluster, monkeypatch, store_delay: int, new_pods: int
) -> None:
    monkeypatch.setattr(failures, "QUIET_S", -1)
    cluster.delays = {"web": 20, "db": store_delay}
    find(web=WEB, db={"image": "postgres"})
    assert (cluster.events.count("delete web"), len(cluster.searches)) == (new_pods, 1)


def test_a_silent_candidate_is_passed_over_with_its_log(cluster: Cluster) -> None:
    cluster.logs["shop"] = "app crashed"
    output = find(shop=WEB | {"ports": [{"target": 22}]}, gauge=WEB)
    assert_mentions(output, "shop", "no load", "running, ready", "app crashed")


def test_a_candidate_that_has_crashed_is_not_passed_over(cluster: Cluster, monkeypatch) -> None:
    def answer(_startup: object, name: str, _port: int) -> bool:
        cluster.restarts.setdefault("shop", 0)  # It was ready until now.
        return name == "gauge"

    monkeypatch.setattr(front, "_answers_http", answer)
    monkeypatch.setattr(front, "OTHER_ANSWERS_TIMEOUT_S", 0.2)
    assert "shop keeps exiting" in find(shop=WEB, gauge=WEB)
    assert cluster.searches == []


def test_a_candidate_that_crashes_before_the_first_fault_stops_the_search(cluster, monkeypatch) -> None:
    def search(command: FindCommand) -> None:
        cluster.restarts["worker"] = 9  # That is for the run without faults to report.
        command.check_services()
        cluster.restarts["shop"] = 0
        command.check_services()

    monkeypatch.setattr(FindCommand, "execute", search)
    worker = {"image": "web", "restart": "always"}
    assert "shop keeps exiting" in find(shop=WEB | {"ports": [{"target": 22}]}, gauge=WEB, worker=worker)


def test_the_setup_runs_in_order_once_all_are_ready_and_is_repeated_without_secrets(cluster: Cluster) -> None:
    cluster.delays["db"] = 5
    database = {"image": "postgres", "restart": "always", "environment": {"POSTGRES_PASSWORD": "canary123"}}
    output = find("--setup 'web: migrate' --setup 'db:seed canary123'", web=WEB, db=database)
    events = [
        event for event in dict.fromkeys(cluster.events) if event.startswith(("ready db", "mig", "seed"))
    ]
    assert events == ["ready db", "migrate in web", "seed canary123 in db"]
    assert cluster.searches[0].repeat_options[2:] == [
        "--setup",
        "web: migrate",
        "--setup",
        "db: seed __MASKED__",
    ]
    assert "canary123" not in output


def test_a_failed_setup_stops_with_its_output(cluster: Cluster) -> None:
    assert "exit code 3:\n  two heads" in find("--setup 'web: fail' --setup 'web: migrate'", web=WEB)
    assert (cluster.searches, "migrate in web" in cluster.events) == ([], False)


def test_a_service_that_exits_for_lack_of_tables_is_set_up_in_a_spare_pod(cluster: Cluster) -> None:
    cluster.restarts["web"] = 0
    cluster.logs["web"] = 'relation "jars" does not exist'
    assert "--setup 'web: COMMAND'" in find(web=WEB)
    find("--setup 'web: migrate'", web=WEB)
    (spare,) = (name for name in cluster.kinds if name != "web")
    assert cluster.events.index(f"migrate in {spare}") < cluster.events.index("delete web")
    assert cluster.events.count(f"delete {spare}") == 1
    assert len(cluster.searches) == 1


def test_a_server_error_is_explained_by_the_service_that_logged_it(cluster: Cluster, monkeypatch) -> None:
    notes = []
    cluster.logs["api"] = 'Error: relation "canary123" does not exist\n' + '"GET /ping HTTP/1.1" 200 -\n' * 20
    cluster.logs["web"] = "Listening on port 5678"
    monkeypatch.setattr(
        FindCommand,
        "execute",
        lambda command: notes.extend(command.explain_server_errors({"GET /jars": 500})),
    )
    find(web=WEB, api={"image": "api", "restart": "always", "environment": {"DB_PASSWORD": "canary123"}})
    assert_mentions(notes[0], "GET /jars", "500")
    assert_mentions(notes[1], "api", 'relation "__MASKED__" does not exist')
    assert "/ping" not in notes[1]
    assert "--setup 'api: COMMAND'" in notes[2]


def test_a_file_that_was_not_copied_is_named_with_its_remedy(cluster: Cluster) -> None:
    Path(".env").write_text("COLOUR=green")
    cluster.restarts["web"] = 0
    error = find(web=WEB | {"volumes": [{"type": "bind", "source": str(Path.cwd()), "target": "/app"}]})
    assert_mentions(error, "Not copied: .env", "env_file")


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


def test_a_copys_inputs_change_with_its_variables_and_files_but_not_its_path(cluster, monkeypatch) -> None:
    def describe(folder: str, code: str = "pass", **variables: str) -> object:
        Path(root, folder, "app").mkdir(parents=True, exist_ok=True)
        monkeypatch.chdir(root / folder)
        Path("app/main.py").write_text(code)
        mount = {"type": "bind", "source": str(Path.cwd() / "app"), "target": "/app"}
        find(web=WEB | {"volumes": [mount], "environment": {"DB_PASSWORD": "canary123", **variables}})
        return cluster.searches.pop().copy_inputs

    root = Path.cwd()
    first = describe("first")
    assert "canary123" not in str(first)
    assert describe("second") == first
    assert describe("first", "repaired()") != first
    assert describe("first", REPAIRED="1") != describe("first", REPAIRED="0")


def test_the_policy_precedes_every_pod_and_is_among_the_manifests(cluster: Cluster) -> None:
    find("--lab-namespace lab --out found", web=WEB)
    ((policy, earlier_workloads),) = cluster.policies
    assert earlier_workloads == []
    assert policy == isolation.build_egress_policy("lab")
    assert cluster.probes == {}
    assert policy in yaml.safe_load_all(Path("found/compose-manifests.yaml").read_text())
    for options, count in (([], 1), (["--allow-outside"], 0)):
        output = CliRunner().invoke(app, ["convert", "compose", *options]).stdout
        assert (output.count("kind: NetworkPolicy"), output.count("kind: Deployment")) == (count, 1)


@pytest.mark.parametrize(
    ("condition", "reason"),
    [
        ({"calls": (["answered"], ["answered"])}, "does not enforce"),
        ({"calls": (["answered"], ["silent", "answered", "silent", "silent"])}, "does not enforce"),
        ({"calls": (["silent"] * 3, ["silent"] * 3)}, "no answer even without"),
        ({"has_listener_failed": True}, "listener failed"),
        ({"other_policies": [{"metadata": {"name": "open"}, "spec": {"egress": [{}]}}]}, "open permits"),
    ],
)
def test_without_proof_of_isolation_nothing_starts_or_stays(cluster, condition: dict, reason: str) -> None:
    vars(cluster).update(condition)
    assert_mentions(find("--keep --out found", web=WEB), reason, "--allow-outside")
    assert (cluster.kinds, cluster.secrets, cluster.namespaces) == ({}, {}, {"compose-shop"})
    assert not Path("found").exists()


def test_a_reproducer_needs_the_proof_too(cluster: Cluster) -> None:
    cluster.calls = (["answered"], ["answered"])
    Path("compose.yaml").write_text(json.dumps({"name": "shop", "services": {"web": WEB}}))
    arguments = ["run", "raft-leader-partition", "--compose", "compose.yaml", "--context", "other"]
    assert isinstance(CliRunner().invoke(app, arguments).exception, isolation.NotIsolated)
    assert cluster.kinds == {}


def test_with_the_permission_a_copy_needs_no_policy(cluster: Cluster) -> None:
    cluster.calls = (["answered"], ["answered"])
    find("--allow-outside", web=WEB)
    assert (cluster.searches[0].repeat_options[-1], cluster.policies) == ("--allow-outside", [])


@pytest.mark.parametrize("option", ["--protect web", "--allow-outside"])
def test_a_copy_that_may_have_a_users_data_is_not_started_afresh(cluster: Cluster, option: str) -> None:
    find(option, web=WEB)
    assert cluster.searches[0].start_afresh is None


def test_a_fresh_start_deletes_the_volumes_and_repeats_the_setup(cluster: Cluster, monkeypatch) -> None:
    def search(command: FindCommand) -> int:
        cluster.events.clear()
        monkeypatch.setattr(startup.Startup, "_build_path", lambda _, manifest: f"/{manifest['kind']}")
        monkeypatch.setattr(cluster, "delete", lambda path, **_: cluster.events.append(f"delete {path}"))
        command.start_afresh(60)
        return 0

    monkeypatch.setattr(FindCommand, "execute", search)
    find("--setup 'web: migrate'", web=WEB | {"volumes": [{"type": "volume", "target": "/data"}]})
    steps = [event for event in cluster.events if not event.startswith(("ready", "run"))]
    assert steps[:4] == [
        "delete /Deployment",
        "delete /PersistentVolumeClaim",
        "create web",
        "migrate in web",
    ]
