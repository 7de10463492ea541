"""An ExistingSystem behind a Service: its status comes from the Kubernetes API alone."""

from collections.abc import AsyncIterator
from typing import Any

import pytest

from faultlab_operator.core import Key
from faultlab_operator.systems import SYSTEMS

from tests.support.polling import until
from tests.unit.operator.lab import NAMESPACE, WELL, Lab, running_lab

KEY = Key("ExistingSystem", NAMESPACE, "shop")
SYSTEM = SYSTEMS["ExistingSystem"]


@pytest.fixture
async def lab(members: list[Any]) -> AsyncIterator[Lab]:
    async with running_lab(members) as made:
        yield made


def make_pod(lab: Lab, deployment: str, suffix: str, *, ready: bool = True) -> None:
    name = f"{deployment}-5d9c-{suffix}"
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": f"{deployment}-5d9c", "uid": "1"}
    metadata = {
        "name": name,
        "namespace": NAMESPACE,
        "labels": {"app": "shop", "tier": deployment, "pod-template-hash": "5d9c"},
        "ownerReferences": [owner | {"controller": True}],
    }
    lab.registry.create(
        "pods", {"metadata": metadata, "spec": {"containers": [{"name": "member", "image": "b"}]}}
    )
    conditions = [{"type": "Ready", "status": str(ready)}]
    lab.set_pod_status(name, {"phase": "Running", "podIP": "127.78.3.1", **WELL, "conditions": conditions})


def make_service(lab: Lab, name: str = "shop", **spec: Any) -> None:
    whole = {"selector": {"tier": "web"}, "ports": [{"port": 80, "targetPort": 8080}], **spec}
    lab.registry.create("services", {"metadata": {"name": name, "namespace": NAMESPACE}, "spec": whole})


def apply(lab: Lab, name: str = "shop", port: int = 80) -> None:
    selector = {"matchLabels": {"app": "shop"}}
    spec = {"selector": selector, "speaks": "http", "service": {"name": name, "port": port}}
    lab.apply("ExistingSystem", "shop", spec)


def ready(lab: Lab) -> dict[str, Any]:
    return lab.condition("ExistingSystem", "shop", "Ready")


@pytest.mark.slow
async def test_pods_of_several_deployments_are_members_and_are_followed_when_replaced(lab: Lab) -> None:
    make_service(lab)
    make_pod(lab, "web", "aaaaa")
    make_pod(lab, "database", "bbbbb")
    apply(lab)
    await until(lambda: ready(lab).get("status") == "True")
    shop = lab.get("ExistingSystem", "shop")
    assert shop is not None
    assert "leader" not in shop["status"]
    assert {name: location.part for name, location in SYSTEM.topology.places(shop).items()} == {
        "database-5d9c-bbbbb": "database",
        "web-5d9c-aaaaa": "web",
    }
    (endpoint,) = SYSTEM.clients.endpoints(SYSTEM.resource.parse(shop))
    assert (endpoint.host, endpoint.client_port) == ("shop", 80)
    assert lab.services.members.is_settled(KEY)

    lab.registry.delete("pods", NAMESPACE, "database-5d9c-bbbbb", grace_seconds=0)
    make_pod(lab, "database", "ccccc", ready=False)
    await until(lambda: ready(lab)["message"] == "not ready: database-5d9c-ccccc")
    assert list(lab.services.members.get_views(KEY)) == ["database-5d9c-ccccc", "web-5d9c-aaaaa"]
    assert not lab.services.members.is_settled(KEY)


@pytest.mark.slow
async def test_what_is_wrong_with_the_service_is_reported(lab: Lab) -> None:
    make_pod(lab, "web", "aaaaa")
    make_service(lab)
    make_service(lab, "empty", selector={"tier": "wbe"})
    make_service(lab, "named", ports=[{"port": 80, "targetPort": "web"}])
    make_service(lab, "headless", clusterIP="None")
    make_service(lab, "outside", type="ExternalName", externalName="shop.invalid")
    for name, port, says in (
        ("shpo", 80, "there is no Service shpo in namespace lab"),
        ("shop", 81, "has no TCP port 81: write 80 in spec.service.port"),
        ("empty", 80, "has no ready endpoints: no pod has the labels tier=wbe"),
        ("named", 80, "its targetPort is web, and no Ready pod has a port of that name"),
        ("headless", 80, "write 8080 in spec.service.port"),
        ("outside", 80, "is another name for shop.invalid"),
    ):
        apply(lab, name, port)
        await until(lambda says=says: says in ready(lab).get("message", ""))
        assert ready(lab)["status"] == "False"
    apply(lab, "headless", 8080)
    await until(lambda: ready(lab)["status"] == "True")


@pytest.mark.parametrize(("affinity", "sticky"), [("ClientIP", ["web-5d9c-aaaaa"]), ("None", [])])
async def test_the_members_behind_session_affinity_are_known(
    lab: Lab, affinity: str, sticky: list[str]
) -> None:
    make_service(lab, sessionAffinity=affinity)
    make_pod(lab, "web", "aaaaa")
    make_pod(lab, "database", "bbbbb")
    apply(lab)
    await until(lambda: ready(lab).get("status") == "True")
    assert SYSTEM.clients.sticky(lab.get("ExistingSystem", "shop")) == sticky
