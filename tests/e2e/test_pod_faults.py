"""PodFault on real workloads: the pods go, their successors come, and other faults follow."""

from collections.abc import Iterator
from typing import Any

import pytest
import yaml

from tests.e2e import clusters
from tests.e2e.lab import CHAOS_NAMESPACE_LABELS, ROOT, Lab
from tests.support.polling import wait_until

pytestmark = [pytest.mark.e2e, pytest.mark.soak]
NAMESPACE = "t-pod-faults"
WITHIN_S = 90
Object = dict[str, Any]


def pod(app: str) -> Object:
    container = {
        "name": app,
        "image": "python:3.15-slim",
        "command": ["python", "-m", "http.server", "8080", "--directory", "/usr/share"],
        "ports": [{"containerPort": 8080}],
        "readinessProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1},
        "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
    }
    user = {"runAsNonRoot": True, "runAsUser": 65532, "seccompProfile": {"type": "RuntimeDefault"}}
    spec = {"terminationGracePeriodSeconds": 1, "securityContext": user, "containers": [container]}
    return {"metadata": {"name": app, "labels": {"app": app, "shop": "yes"}}, "spec": spec}


def document(version: str, kind: str, name: str, **spec: Any) -> Object:
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def workload(kind: str, app: str, **spec: Any) -> Object:
    template = pod(app)
    del template["metadata"]["name"]
    return document("apps/v1", kind, app, selector={"matchLabels": {"app": app}}, template=template, **spec)


def uids(lab: Lab, app: str) -> dict[str, str]:
    found = lab.objects("pods", NAMESPACE, f"app={app}")
    return {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in found}


@pytest.fixture(scope="module")
def shop(world_lab: Lab) -> Iterator[Lab]:
    world_lab.make_namespace(NAMESPACE, CHAOS_NAMESPACE_LABELS)
    selector = {"matchLabels": {"shop": "yes"}}
    try:
        for manifest in (
            workload("Deployment", "web", replicas=2),
            workload("StatefulSet", "db", serviceName="db"),
            {"apiVersion": "v1", "kind": "Pod", **pod("bare")},
            document("v1", "Service", "web", selector={"app": "web"}, ports=[{"port": 8080}]),
            document(
                "policy/v1",
                "PodDisruptionBudget",
                "keep-db",
                minAvailable=1,
                selector={"matchLabels": {"app": "db"}},
            ),
            document(
                clusters.API,
                "ExistingSystem",
                "shop",
                selector=selector,
                speaks="http",
                service={"name": "web", "port": 8080},
            ),
        ):
            wait_until(lambda manifest=manifest: apply(world_lab, manifest), "it is accepted")
        yield world_lab
    finally:
        world_lab.begin_to_delete_namespace(NAMESPACE)


def apply(lab: Lab, manifest: Object) -> bool:
    """A bare pod is refused until the new namespace has its service account."""
    if manifest["kind"] == "Pod" and lab.object("serviceaccounts", "default", NAMESPACE) is None:
        return False
    lab.kube().apply(manifest, NAMESPACE)
    return True


def create(lab: Lab, name: str, kind: str = "PodFault", **spec: Any) -> None:
    def is_whole() -> bool:
        members = {
            member["name"] for member in lab.status_of("ExistingSystem", "shop", NAMESPACE).get("members", ())
        }
        pods = {pod["metadata"]["name"] for pod in lab.objects("pods", NAMESPACE, "shop=yes")}
        return (
            len(pods) == 4
            and members == pods
            and all(lab.holds("pods", pod_name, "Ready", NAMESPACE) for pod_name in pods)
        )

    wait_until(is_whole, "the shop is whole", WITHIN_S)
    spec = {"selector": {"system": {"kind": "ExistingSystem", "name": "shop"}}, "duration": "1m", **spec}
    apply(lab, document(clusters.API, kind, name, **spec))


def ended(lab: Lab, name: str, namespace: str = NAMESPACE) -> Object:
    def status() -> Object | None:
        found = lab.status_of("PodFault", name, namespace)
        return found if found.get("state") in ("Healed", "Failed", "Refused") else None

    return wait_until(status, f"{name} has ended", WITHIN_S)


@pytest.mark.parametrize(
    ("action", "app", "more"),
    [
        ("delete", "db", {"gracePeriod": "0s"}),
        ("evict", "web", {}),
        ("restart", "db", {}),
    ],
)
def test_the_old_pods_go_and_ready_ones_take_their_place(
    shop: Lab, action: str, app: str, more: Object
) -> None:
    create(shop, action, action=action, target={"labels": {"app": app}, "mode": "one"}, **more)
    status = ended(shop, action)
    assert status["observedAt"] <= status["healVerifiedAt"], status
    assert len(status["pods"]) == len(status["successors"]) == 1
    running = uids(shop, app)
    assert not {pod["uid"] for pod in status["pods"]} & {*running.values()}
    assert all(
        running[successor["name"]] == successor["uid"] and successor["readyAt"]
        for successor in status["successors"]
    )


def test_a_partition_follows_the_pods_of_a_restarted_deployment(shop: Lab) -> None:
    topology = {"type": "isolate", "with": {"labels": {"app": "web"}}, "towards": {"labels": {"app": "db"}}}
    create(shop, "cut", "NetworkPartition", topology=topology, duration="5m")
    try:
        wait_until(lambda: shop.holds("partition", "cut", "EffectObserved", NAMESPACE), "the cut is proven")
        before = uids(shop, "web")
        create(shop, "roll", action="restart", target={"labels": {"app": "web"}, "mode": "one"})
        assert ended(shop, "roll")["state"] == "Healed"
        after = uids(shop, "web")
        assert len(after) == 2
        assert not before.keys() & after.keys()
        wait_until(lambda: shop.holds("partition", "cut", "EffectObserved", NAMESPACE), "it is proven again")
        assert {*shop.status_of("partition", "cut", NAMESPACE)["cutOff"]} == after.keys()
        assert not shop.holds("partition", "cut", "Interrupted", NAMESPACE)
    finally:
        shop.kube().delete(
            shop.kube().find_resource("NetworkPartition").build_path(NAMESPACE, "cut"), wait_s=10
        )


def test_a_budget_refuses_an_eviction_which_proves_it(shop: Lab) -> None:
    create(shop, "protected", action="evict", target={"labels": {"app": "db"}}, duration="3s")
    status = ended(shop, "protected")
    assert status["observedAt"] <= status["healVerifiedAt"], status
    assert [(pod["budget"], pod["uid"]) for pod in status["pods"]] == [("keep-db", uids(shop, "db")["db-0"])]


def test_a_pod_without_a_controller_is_refused(shop: Lab) -> None:
    create(shop, "bare", action="delete", target={"members": ["bare"]})
    assert ended(shop, "bare")["reason"] == "NoController"
    assert uids(shop, "bare")


def test_the_examples_replace_members_of_the_labs_own_cluster(world_lab: Lab, namespace: str) -> None:
    clusters.start(world_lab, namespace)
    for example, count in (("pod-delete", 1), ("pod-evict", 3)):
        wait_until(lambda: clusters.is_settled(world_lab, namespace, 3), "all members serve", WITHIN_S)
        before = clusters.uids(world_lab, namespace)
        fault = yaml.safe_load((ROOT / "chaos" / "faults" / f"{example}.yaml").read_text())
        world_lab.put(namespace, fault)
        status = ended(world_lab, example, namespace)
        assert status["state"] == "Healed", status
        after = clusters.uids(world_lab, namespace)
        assert [name for name in before if before[name] != after[name]] == status["targets"]
        assert len(status["targets"]) == count
