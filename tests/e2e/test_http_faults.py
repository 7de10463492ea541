"""HttpFault between two services with a pool of connections, behind a Service."""

import json
from pathlib import Path
from typing import Any

import pytest
import yaml

from faultlab_cli.cluster.kube import build_pod_proxy_path
from faultlab_embedded.world.credentials import make_certificates

from tests.e2e.lab import NEEDS_A_CORE, Lab
from tests.e2e.proof import assert_story_is_true
from tests.e2e.weaknesses.manifests import PYTHON, Document, app, container, fault, feed, of_service, workload
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.timeout(300)]

API = "faultlab.dev/v1alpha1"
PROGRAM = (Path(__file__).parent / "http_shop.py").read_text()
PAYMENTS = {"labels": {"app": "payments"}}
CHARGES = {"target": PAYMENTS, "port": "http", "match": {"method": "POST"}, "statusCode": 503}
NO_ERRORS = {"check": "errorRate", "during": "fault", "atMost": "0"}
OVER_TLS = """
from locust import HttpUser, constant, task
import urllib3

urllib3.disable_warnings()

class Visitor(HttpUser):
    wait_time = constant(0.1)

    @task
    def look(self):
        self.client.get("https://payments:8443/", verify=False)
"""


def service(role: str, replicas: int = 1, **env: str) -> list[Document]:
    """The Service of payments has another port than its pods."""
    main = container(
        "app", PYTHON, "python", "-c", PROGRAM,
        env=[{"name": name, "value": value} for name, value in {"ROLE": role, **env}.items()],
        ports=[{"name": "http", "containerPort": 8080}],
        readinessProbe={"httpGet": {"port": "http"}, "periodSeconds": 1, "timeoutSeconds": 5},
    )  # fmt: skip
    pods, front = workload(role, 8080, [main], replicas=replicas)
    if role == "payments":
        front["spec"]["ports"] = [
            {"name": "http", "port": 80, "targetPort": "http"},
            {"name": "tls", "port": 8443},
        ]
    return [pods, front]


def scenario_file(folder: Path, spec: Document) -> Path:
    file = folder / "scenario.yaml"
    file.write_text(
        yaml.safe_dump({"apiVersion": API, "kind": "Scenario", "metadata": {"name": "calls"}, "spec": spec})
    )
    return file


def run(lab: Lab, namespace: str, folder: Path, spec: Document) -> tuple[Document, str]:
    """The verdict, and what the command printed."""
    _, verdict = lab.run(scenario_file(folder, spec), folder / "out", "-n", namespace, timeout_s=240)
    return verdict, (folder / "out.log").read_text()


def assert_nothing_is_left(lab: Lab, namespace: str) -> None:
    def audit() -> str:
        done = lab.faultlab("doctor", "--faults", "--json", *lab.cluster_options(), timeout_s=90)
        return done.stdout if done.returncode != 2 and namespace not in done.stdout else ""

    wait_until(audit, "doctor finds nothing in the namespace", 120)


@pytest.mark.smoke
@pytest.mark.shares_cluster
def test_a_pooled_client_meets_the_fault_until_it_is_healed(world_lab: Lab, namespace: str) -> None:
    lab, kube = world_lab, world_lab.kube()
    selector = {"selector": {"matchLabels": {"part-of": "subject"}}}
    system = {"speaks": "http", "service": {"name": "web", "port": 8080}, **selector}
    shop = {"apiVersion": API, "kind": "ExistingSystem", "metadata": {"name": "shop"}, "spec": system}
    lab.put(namespace, *service("payments"), *service("web"), shop)

    def get(role: str, path: str) -> int:
        (pod,) = lab.objects("pod", namespace, f"app={role}")
        return int(
            kube.request("GET", build_pod_proxy_path(namespace, pod["metadata"]["name"], 8080, path)).text
        )

    def status() -> dict[str, Any]:
        return lab.status_of("httpfault", "lost", namespace)

    def is_up() -> bool:
        members = lab.status_of("existingsystem", "shop", namespace).get("members", ())
        return (
            len(members) == 2
            and lab.holds("existingsystem", "shop", "Ready", namespace)
            and all(lab.holds("pod", member["name"], "Ready", namespace) for member in members)
        )

    def pool_is_ended() -> bool:
        relays = status().get("relays", ())
        return any(relay["endedConnections"] >= 4 and not relay["directConnections"] for relay in relays)

    wait_until(is_up, "both pods are Ready members", 120)
    assert get("web", "/charge") == 200
    spec = {
        "selector": {"system": {"kind": "ExistingSystem", "name": "shop"}},
        **CHARGES,
        "callers": {"labels": {"app": "web"}},
        "stage": "response",
        "duration": "5m",
    }
    manifest = {"apiVersion": API, "kind": "HttpFault", "metadata": {"name": "lost"}, "spec": spec}
    lab.put(namespace, manifest)
    wait_until(pool_is_ended, "the pool's connections are ended", 60)
    assert status()["openConnections"].startswith("ended ")
    assert not lab.holds("httpfault", "lost", "EffectObserved", namespace)

    assert [get("web", "/charge") for _ in range(6)] == [503] * 6
    assert get("payments", "/") == 7, "the server acted on each call"
    wait_until(lambda: status().get("observedAt"), "the effect is proven")
    lab.put(namespace, manifest | {"metadata": {"name": "lost", "annotations": {"faultlab.dev/heal": "now"}}})
    wait_until(lambda: status().get("healVerifiedAt"), "the heal is proven")
    assert status()["requests"] == {"seen": 7, "matched": 6, "affected": 6}, "probes are not counted"
    assert status().get("reason") is None
    wait_until(lambda: not [table for table in lab.tables() if "-http-" in table], "the table is gone")
    assert 503 not in [get("web", "/charge") for _ in range(6)]
    wait_until(lambda: get("web", "/charge") == 200, "calls succeed again")


@pytest.mark.soak
@NEEDS_A_CORE
def test_a_run_breaks_and_misses_no_connection_and_counts_the_retries(
    world_lab: Lab, namespace: str, tmp_path: Path
) -> None:
    storm = {"anomaly": "amplificationTooHigh", "atMost": "2"}
    calm = {"check": "errorRate", "during": "before", "atMost": "0"}
    systems = [*service("payments", 2), *service("web")]
    spec = of_service(systems, "plain", "/buy", fault("HttpFault", **CHARGES), storm, calm, NO_ERRORS)
    verdict, log = run(world_lab, namespace, tmp_path, spec | {"cleanup": "never"})

    assert verdict.get("verdict") == "Pass", log
    counts = verdict["faults"][0]["http"]
    assert counts["seen"] == counts["matched"] == counts["affected"] > 300
    assert (counts["endedConnections"], counts["bypassedBytes"]) == (0, 0)
    assert verdict["checks"][0]["damage"]["size"] == pytest.approx(3, abs=0.3)
    assert verdict["traffic"][0]["met"] == "work"
    assert "Calls and requests" in (tmp_path / "out" / "report.html").read_text()
    assert_story_is_true(tmp_path / "out", verdict)
    assert_nothing_is_left(world_lab, namespace)


@pytest.mark.soak
@NEEDS_A_CORE
def test_the_fault_stays_on_a_restarted_container_and_follows_a_replaced_pod(
    world_lab: Lab, namespace: str, tmp_path: Path
) -> None:
    systems = [*service("payments", 2), *service("web")]
    spec = of_service(systems, "plain", "/buy", fault("HttpFault", duration="30s", **CHARGES), NO_ERRORS)
    one = PAYMENTS | {"mode": "one"}
    spec["timeline"] += [
        fault("ProcessFault", "3s", "2s", target=one, action="kill"),
        fault("PodFault", "10s", "30s", target=one, action="delete"),
    ]
    verdict, log = run(world_lab, namespace, tmp_path, spec)
    record = verdict["faults"][0]
    assert (record["http"]["lost"], len(record["onsets"])) == ([], 3), log
    assert record["healVerifiedAt"], log
    # The new pod may get calls before its relay is in place, and then the verdict has to say so.
    assert set(verdict["doubts"]) <= {"relayBypassed", "relayBrokeCalls"}, log


@pytest.mark.soak
@NEEDS_A_CORE
def test_grpc_calls_fail_by_their_method(world_lab: Lab, namespace: str, tmp_path: Path) -> None:
    aim = {"target": {"labels": {"app": "web"}}, "port": 8080, "match": {"path": "/Shop/Items"}}
    breaks = fault("HttpFault", **aim, callers={"load": True}, grpcStatus="UNAVAILABLE")
    expect = [
        {"anomaly": "errorRateTooHigh", "during": "fault", "endpoint": "/Shop/Items", "atMost": "0.8"},
        {**NO_ERRORS, "endpoint": "/Shop/Home"},
        {"check": "amplification", "atMost": "1.5"},
    ]
    spec = of_service([*feed("grpc", ""), *app("stock")], "grpc_callers", "/Shop/Items", breaks, *expect)
    verdict, log = run(world_lab, namespace, tmp_path, spec)
    assert verdict.get("verdict") == "Pass", log
    assert "UNAVAILABLE" in (tmp_path / "out" / "history.ndjson").read_text()


@pytest.mark.soak
@NEEDS_A_CORE
def test_tls_passes_unchanged_and_the_run_says_so(world_lab: Lab, namespace: str, tmp_path: Path) -> None:
    made = make_certificates([], ["payments"])
    systems = [*service("payments", CERTIFICATE=(made.key + made.certificate).decode()), *service("web")]
    breaks = fault("HttpFault", target=PAYMENTS, port=8443, statusCode=503)
    spec = of_service(systems, "plain", "/", breaks, NO_ERRORS)
    spec["load"]["locustfile"] = {"inline": OVER_TLS}
    verdict, log = run(world_lab, namespace, tmp_path, spec)
    assert (verdict.get("verdict"), verdict.get("doubts")) == ("Inconclusive", ["noRequestAffected"]), log
    assert "use TLS" in verdict["reasons"][0]
    assert verdict["checks"][0]["result"] == "pass"


@pytest.mark.soak
@NEEDS_A_CORE
@pytest.mark.parametrize("killed", ["agent", "operator"])
def test_a_run_whose_agent_or_operator_is_killed_leaves_no_relay(
    world_lab: Lab, namespace: str, tmp_path: Path, killed: str
) -> None:
    lab, systems = world_lab, [*service("payments"), *service("web")]
    after = {"check": "errorRate", "during": "after", "atMost": "0"}
    spec = of_service(systems, "plain", "/buy", fault("HttpFault", duration="20s", **CHARGES), after)
    file, out = scenario_file(tmp_path, spec | {"cleanup": "never", "settle": "4s"}), tmp_path / "out"
    with lab.begin("run", str(file), "-n", namespace, "--out", str(out)) as running:
        try:
            wait_until(
                lambda: lab.holds("httpfault", "calls-fault-1", "EffectObserved", namespace),
                "the effect",
                150,
            )
            if killed == "agent":
                lab.kill_agent(
                    lab.objects("pod", namespace, "app=payments")[0]["metadata"]["name"], namespace
                )
            else:
                lab.kill_operator()
            log = running.communicate(timeout=200)[0]
        finally:
            running.kill()
    verdict = json.loads((out / "verdict.json").read_text())
    assert verdict["checks"][0]["result"] == "pass", log
    assert ("relayLost" in verdict["doubts"]) == (killed == "agent"), log
    assert killed == "operator" or verdict["verdict"] == "Inconclusive"
    assert_nothing_is_left(lab, namespace)
