"""Converted Chaos Mesh experiments act on a user's pods, and `faultlab witness` confirms the originals."""

import json
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.e2e.lab import Lab
from tests.e2e.proof import assert_story_is_true
from tests.support.kernel import skip_without_shaping
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.soak]
Document = dict[str, Any]
NAMESPACE = "t-convert"
SYSTEM = ("--system", "ExistingSystem/shop")
WEB, STOCK = ({"mode": "all", "selector": {"labelSelectors": {"app": app}}} for app in ("web", "stock"))
DELAY = {"action": "delay", "delay": {"latency": "100ms"}}
SERVER = """
import http.server as web
web.ThreadingHTTPServer.request_queue_size = 128  # With the default of 5, ten users time out without a fault.
web.test(web.SimpleHTTPRequestHandler, web.ThreadingHTTPServer, port=8080, bind="0.0.0.0")
"""


def deployment(name: str, replicas: int) -> Document:
    labels = {"app": name, "part-of": "shop"}
    container = {
        "name": "main",
        "image": "python:3.15-slim",
        "command": ["python", "-c", SERVER],
        "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1},
    }
    pod = {
        "metadata": {"labels": labels},
        "spec": {"terminationGracePeriodSeconds": 1, "containers": [container]},
    }
    spec = {"replicas": replicas, "selector": {"matchLabels": labels}, "template": pod}
    return {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec}


def shop_manifests() -> list[Document]:
    ports = {"selector": {"app": "web"}, "ports": [{"port": 8080}]}
    service = {"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}, "spec": ports}
    system = {
        "apiVersion": "faultlab.dev/v1alpha1",
        "kind": "ExistingSystem",
        "metadata": {"name": "shop"},
        "spec": {
            "selector": {"matchLabels": {"part-of": "shop"}},
            "speaks": "http",
            "service": {"name": "web", "port": 8080},
        },
    }
    return [deployment("web", 3), deployment("stock", 1), service, system]


@pytest.fixture(scope="module")
def shop(world_lab: Lab, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Lab]:
    # Without Pod Security, as these pods are written as most users' are.
    world_lab.make_namespace(NAMESPACE, {"faultlab.dev/chaos": "enabled"})
    try:
        done = world_lab.apply(tmp_path_factory.mktemp("shop"), NAMESPACE, *shop_manifests())
        assert done.returncode == 0, done.stderr
        yield world_lab
    finally:
        world_lab.begin_to_delete_namespace(NAMESPACE)


def convert(lab: Lab, folder: Path, kind: str, spec: Document, *options: str) -> tuple[Path, Path]:
    """Returns the original and its conversion, once all pods are members."""
    original, converted = folder / "original.json", folder / "converted.yaml"
    metadata = {"generateName": "chaos-", "namespace": NAMESPACE}
    original.write_text(
        json.dumps(
            {"apiVersion": "chaos-mesh.org/v1alpha1", "kind": kind, "metadata": metadata, "spec": spec}
        )
    )
    done = lab.faultlab("convert", "chaos-mesh", str(original), *options)
    assert done.returncode == 0, done.stderr
    converted.write_text(done.stdout)
    wait_until(
        lambda: lab.status_of("ExistingSystem", "shop", NAMESPACE).get("readyMembers") == "4/4",
        "all pods are ready",
        120,
    )
    return original, converted


def proven(lab: Lab, kind: str, name: str) -> Document:
    try:
        wait_until(lambda: lab.status_of(kind, name, NAMESPACE).get("observedAt"), f"{name} is proven", 90)
    finally:
        print(lab.status_of(kind, name, NAMESPACE).get("message"))
    return lab.status_of(kind, name, NAMESPACE)


@contextmanager
def acting(lab: Lab, converted: Path) -> Iterator[Document]:
    """Yields the fault's status once it is proven, and waits for its heal."""
    fault, kube = yaml.safe_load(converted.read_text()), lab.kube()
    kind, path = fault["kind"], kube.find_resource(fault["kind"]).build_path(NAMESPACE, "chaos")
    kube.apply(fault, NAMESPACE)
    try:
        yield proven(lab, kind, "chaos")
        if kind != "PodFault":
            fault["metadata"]["annotations"] = {"faultlab.dev/heal": "now"}
            kube.apply(fault, NAMESPACE)
        wait_until(lambda: lab.status_of(kind, "chaos", NAMESPACE).get("healVerifiedAt"), "it has healed", 90)
    finally:
        kube.delete(path, wait_s=10)


def witness(lab: Lab, original: Path, *options: str) -> str:
    done = lab.faultlab("witness", str(original), *options, "-o", "json", *lab.cluster_options())
    assert done.stdout, done.stderr
    (report,) = json.loads(done.stdout)["experiments"]
    print(report["summary"], [(finding["subject"], finding["measured"]) for finding in report["findings"]])
    return str(report["verdict"])


def test_labels_alone_delay_all_links_of_their_pods(shop: Lab, tmp_path: Path) -> None:
    skip_without_shaping()
    original, converted = convert(shop, tmp_path, "NetworkChaos", STOCK | DELAY)
    with acting(shop, converted):
        assert witness(shop, original) == "confirmed"
    assert witness(shop, original) == "mismatch"


@pytest.mark.parametrize("options", [(), SYSTEM], ids=["by labels", "with a system"])
def test_half_of_one_service_is_slow_towards_another(
    shop: Lab, tmp_path: Path, options: tuple[str, ...]
) -> None:
    skip_without_shaping()
    spec = WEB | DELAY | {"mode": "fixed-percent", "value": "50", "target": STOCK}
    original, converted = convert(shop, tmp_path, "NetworkChaos", spec, *options)
    with acting(shop, converted) as status:
        assert [name.partition("-")[0] for name in status["targets"]] == ["web", "web"]
        assert witness(shop, original) == "confirmed"


@pytest.mark.parametrize(
    "effect",
    [
        {"target": "Request", "abort": True},
        {"target": "Response", "replace": {"code": 503, "body": "ZG93bg=="}},
    ],
    ids=["abort", "replace"],
)
def test_an_http_chaos_spoils_the_answers(shop: Lab, tmp_path: Path, effect: Document) -> None:
    original, converted = convert(shop, tmp_path, "HTTPChaos", STOCK | {"port": 8080, "path": "/*", **effect})
    assert witness(shop, original) == "mismatch"
    # Only requests prove this fault, and those of the witness are the first.
    fault, kube = yaml.safe_load(converted.read_text()), shop.kube()
    kube.apply(fault, NAMESPACE)
    try:
        wait_until(
            lambda: shop.status_of("HttpFault", "chaos", NAMESPACE).get("injectedAt"), "it is injected", 90
        )
        assert witness(shop, original) == "confirmed"
        proven(shop, "HttpFault", "chaos")
    finally:
        kube.delete(kube.find_resource("HttpFault").build_path(NAMESPACE, "chaos"), wait_s=10)


def test_a_pod_kill_deletes_one_pod(shop: Lab, tmp_path: Path) -> None:
    original, converted = convert(shop, tmp_path, "PodChaos", WEB | {"action": "pod-kill", "mode": "one"})
    since = ("--since", datetime.now(UTC).isoformat())
    assert witness(shop, original, *since) == "mismatch"
    with acting(shop, converted) as status:
        (victim,) = status["targets"]
    assert shop.object("Pod", victim, NAMESPACE) is None
    assert witness(shop, original, *since) == "confirmed"


def test_a_workflow_runs_as_a_scenario(shop: Lab, tmp_path: Path) -> None:
    skip_without_shaping()
    templates = [
        {"name": "all", "templateType": "Serial", "children": ["wait", "both"]},
        {"name": "wait", "templateType": "Suspend", "deadline": "2s"},
        {"name": "both", "templateType": "Parallel", "deadline": "30s", "children": ["slow", "kill"]},
        {"name": "slow", "templateType": "NetworkChaos", "networkChaos": WEB | DELAY | {"target": WEB}},
        {
            "name": "kill",
            "templateType": "PodChaos",
            "deadline": "5s",
            "podChaos": STOCK | {"action": "pod-kill"},
        },
    ]
    original, converted = convert(
        shop, tmp_path, "Workflow", {"entry": "all", "templates": templates}, *SYSTEM
    )
    scenario = yaml.safe_load(converted.read_text())
    (kill,) = (entry for entry in scenario["spec"]["timeline"] if entry["fault"]["kind"] == "PodFault")
    kill["idleTarget"] = True  # No request of this shop reaches the stock.
    # Unpaced users would measure how much CPU is left, and any change of that would look like the fault's.
    scenario["spec"]["load"]["arrival"] = {"mode": "constantRate", "operationsPerSecond": 50}
    converted.write_text(yaml.safe_dump(scenario))
    since = datetime.now(UTC).isoformat()
    run = shop.begin("run", str(converted), "--out", str(tmp_path / "out"))
    try:
        proven(shop, "NetworkFault", "chaos-fault-1")
        assert witness(shop, original, "--step", "slow") == "confirmed"
        printed, _ = run.communicate(timeout=150)
    finally:
        run.kill()
    print(printed)
    assert witness(shop, original, "--step", "kill", "--since", since) == "confirmed"
    verdict = json.loads((tmp_path / "out" / "verdict.json").read_text())
    assert [bool(fault["observedAt"] and fault["healVerifiedAt"]) for fault in verdict["faults"]] == [
        True,
        True,
    ]
    assert run.returncode == 0
    assert_story_is_true(tmp_path / "out", verdict)
