"""A LockComparison's reconciler: which pods come back, and what it does with the servers' volumes."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest

from faultlab.contract.load import TOKEN_DIGEST
from faultlab_operator.children import standing_pod
from faultlab_operator.core import Key
from faultlab_operator.systems.locks import reconciler
from faultlab_operator.systems.locks.children import build_client_children, build_server_children
from faultlab_operator.systems.locks.reconciler import LockComparisonReconciler
from faultlab_operator.systems.locks.resource import LockComparison

from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.lab import NAMESPACE, WELL, Lab, resource_of, running_lab
from tests.unit.operator.machines import schedule, set_node

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("short_waits")]

KIND = "LockComparison"
HOLDER = "demo-etcd-holder"
CLIENTS = ("demo-etcd-clients", HOLDER)
RECORDING: dict[str, Any] = {"backends": [{"type": "etcd"}]}
STANDING = RECORDING | {"record": False}


@pytest.fixture
async def lab(members: list[Any], monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Lab]:
    monkeypatch.setattr(standing_pod, "MIN_POD_LIFETIME_S", 0)
    async with running_lab(members) as running:
        yield running


def get_uid(lab: Lab, kind: str, name: str) -> str | None:
    obj = lab.get(kind, name)
    return None if obj is None else str(obj["metadata"]["uid"])


def get_ready(lab: Lab) -> dict[str, Any]:
    return lab.condition(KIND, "demo", "Ready")


async def start(lab: Lab, spec: dict[str, Any]) -> None:
    lab.apply(KIND, "demo", spec)
    await until(lambda: all(lab.get("Pod", name) for name in CLIENTS))
    for name in CLIENTS:
        lab.set_pod_status(name, {"phase": "Running", **WELL})
    await until(lambda: get_ready(lab).get("status") == "True")


async def test_the_clients_of_a_lock_class_wait_for_its_config_map(lab: Lab) -> None:
    backend = {"type": "etcd", "lockClass": {"name": "mine", "configMap": {"name": "absent"}}}
    lab.apply(KIND, "demo", {"backends": [backend]})
    await until(lambda: get_ready(lab).get("reason") == "InvalidPod")
    assert_mentions(get_ready(lab)["message"], "mine", "ConfigMap absent")
    assert lab.get("Pod", "demo-mine-holder") is None


def end_holder(lab: Lab, how: str) -> None:
    if how == "deleted":
        lab.registry.delete("pods", NAMESPACE, HOLDER, grace_seconds=0)
    else:
        lab.set_pod_status(HOLDER, {"phase": "Failed", "conditions": [{"type": "Ready", "status": "False"}]})


async def await_successor(lab: Lab, kind: str, name: str, uid: str | None) -> dict[str, Any]:
    await until(lambda: get_uid(lab, kind, name) not in (None, uid))
    return lab.get(kind, name) or {}


def apply_as_0_5_0(lab: Lab, spec: dict[str, Any]) -> None:
    """Creates a comparison whose servers have no volumes, and whose clients never restart."""
    comparison = LockComparison.parse(lab.apply(KIND, "demo", spec))
    for child in build_server_children(comparison, "old"):
        if child.get("spec", {}).pop("volumeClaimTemplates", None):
            child["spec"]["template"]["spec"]["volumes"].append({"name": "data", "emptyDir": {}})
            lab.services.cache.put(lab.registry.apply(child, manager="faultlab"))
    for _, pod in build_client_children(comparison, "old"):
        pod["spec"]["restartPolicy"] = "Never"
        lab.services.cache.put(lab.registry.apply(pod, manager="faultlab"))


def collect_etcd_pods(lab: Lab) -> None:
    for index in range(3):
        lab.registry.delete("pods", NAMESPACE, f"demo-etcd-{index}", grace_seconds=0)


async def test_the_clients_and_the_dashboard_demand_a_token(lab: Lab) -> None:
    await start(lab, STANDING)
    for pod in (lab.get("Pod", HOLDER), lab.get("StatefulSet", "demo-locust")["spec"]["template"]):
        assert TOKEN_DIGEST in [variable["name"] for variable in pod["spec"]["containers"][0]["env"]]


@pytest.mark.parametrize("how", ["deleted", "evicted"])
async def test_a_standing_client_comes_back(lab: Lab, how: str) -> None:
    await start(lab, STANDING)
    uid = get_uid(lab, "Pod", HOLDER)
    end_holder(lab, how)
    successor = await await_successor(lab, "Pod", HOLDER, uid)
    assert successor["spec"]["restartPolicy"] == "Always"


@pytest.mark.parametrize("how", ["deleted", "evicted"])
async def test_a_recording_client_runs_once_whichever_operator_looks(lab: Lab, how: str) -> None:
    await start(lab, RECORDING)
    assert (lab.get("Pod", HOLDER) or {})["spec"]["restartPolicy"] == "OnFailure"
    end_holder(lab, how)
    uid = get_uid(lab, "Pod", HOLDER)
    await until(lambda: get_ready(lab)["reason"] == "ClientsEnded")
    await LockComparisonReconciler(lab.services).reconcile(Key(KIND, NAMESPACE, "demo"))
    assert get_uid(lab, "Pod", HOLDER) == uid
    assert_mentions(get_ready(lab)["message"], HOLDER, "kubectl replace --force")


@pytest.mark.parametrize("spec", [STANDING, RECORDING], ids=["standing", "recording"])
async def test_only_standing_clients_and_their_dashboard_leave_a_lost_node(
    lab: Lab, spec: dict[str, Any]
) -> None:
    await start(lab, spec)
    uids = {
        name: get_uid(lab, "Pod", name) for name in (HOLDER, "demo-locust-0", "demo-guard-0", "demo-etcd-0")
    }
    for name in uids:
        schedule(lab, name, "worker")
    set_node(lab.services.cache, "worker", ready=False)
    await asyncio.sleep(15)  # In virtual time.
    moved = [name for name, uid in uids.items() if get_uid(lab, "Pod", name) not in (None, uid)]
    assert moved == ([HOLDER, "demo-locust-0"] if spec is STANDING else [])


async def test_servers_whose_machine_is_silent_do_not_count_although_their_pods_are_ready(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    silent: set[str] = set()

    async def is_answering(address: str, _port: int) -> bool:
        return address not in silent

    monkeypatch.setattr(reconciler, "is_answering", is_answering)
    for node in ("worker", "worker2"):
        set_node(lab.services.cache, node)
    await start(lab, STANDING)
    silent.update(lab.get("Pod", f"demo-etcd-{index}")["status"]["podIP"] for index in (0, 1))
    await until(lambda: lab.condition(KIND, "demo", "Available")["status"] == "False")
    assert_mentions(get_ready(lab)["message"], "demo-etcd-0", "demo-etcd-1")
    silent.clear()
    await until(lambda: get_ready(lab)["status"] == "True")


async def test_an_edit_replaces_only_the_clients_that_it_concerns(lab: Lab) -> None:
    await start(lab, STANDING)
    uids = {name: get_uid(lab, "Pod", name) for name in CLIENTS}
    lab.apply(KIND, "demo", STANDING | {"clients": 2})
    await until(lambda: get_ready(lab)["observedGeneration"] == 2)
    assert get_ready(lab)["status"] == "False"
    await await_successor(lab, "Pod", "demo-etcd-clients", uids["demo-etcd-clients"])
    assert get_uid(lab, "Pod", HOLDER) == uids[HOLDER]

    lab.apply(KIND, "demo", STANDING | {"lease": "9s"})
    await await_successor(lab, "Pod", HOLDER, uids[HOLDER])
    assert '"leaseMs": 9000' in (lab.get("ConfigMap", f"{HOLDER}-config") or {})["data"]["config.json"]


async def test_a_successor_counts_none_of_its_predecessors_pods(lab: Lab) -> None:
    await start(lab, STANDING)
    lab.registry.delete(resource_of(KIND), NAMESPACE, "demo")
    lab.apply(KIND, "demo", STANDING)
    await until(lambda: get_ready(lab))
    assert (lab.get(KIND, "demo") or {})["status"]["readyMembers"] == "0/6"


async def test_an_upgrade_gives_a_standing_comparison_volumes_and_new_clients(lab: Lab) -> None:
    apply_as_0_5_0(lab, STANDING)
    holder_uid = get_uid(lab, "Pod", HOLDER)
    etcd_uid = get_uid(lab, "StatefulSet", "demo-etcd")
    lab.make_pod(
        "demo-etcd-0", lab.get("StatefulSet", "demo-etcd") or {}, "127.0.0.1", get_etcd_template(lab)
    )
    await until(lambda: get_ready(lab).get("reason") == "WaitingForPredecessor")
    assert lab.get("StatefulSet", "demo-etcd") is None
    for pod in lab.registry.list("pods", NAMESPACE):
        if pod["metadata"]["labels"]["app.kubernetes.io/component"] == "etcd":
            lab.registry.delete("pods", NAMESPACE, pod["metadata"]["name"], grace_seconds=0)
    assert (await await_successor(lab, "StatefulSet", "demo-etcd", etcd_uid))["spec"]["volumeClaimTemplates"]
    assert (await await_successor(lab, "Pod", HOLDER, holder_uid))["spec"]["restartPolicy"] == "Always"


def get_etcd_template(lab: Lab) -> dict[str, Any]:
    return dict((lab.get("StatefulSet", "demo-etcd") or {})["spec"]["template"])


async def test_an_upgrade_leaves_the_servers_and_clients_of_a_history_alone(lab: Lab) -> None:
    apply_as_0_5_0(lab, RECORDING)
    uids = get_uid(lab, "StatefulSet", "demo-etcd"), get_uid(lab, "Pod", HOLDER)
    await start(lab, RECORDING)
    assert (get_uid(lab, "StatefulSet", "demo-etcd"), get_uid(lab, "Pod", HOLDER)) == uids


async def test_etcd_starts_again_only_if_a_member_has_lost_its_volume(lab: Lab) -> None:
    await start(lab, STANDING)
    etcd_uid = get_uid(lab, "StatefulSet", "demo-etcd")
    claim_uid = get_uid(lab, "PersistentVolumeClaim", "data-demo-etcd-0")
    unready = {"conditions": [{"type": "Ready", "status": "False"}]}
    lab.set_pod_status("demo-etcd-2", unready)
    await until(lambda: get_ready(lab)["status"] == "False")
    assert get_uid(lab, "StatefulSet", "demo-etcd") == etcd_uid

    lab.registry.delete("persistentvolumeclaims", NAMESPACE, "data-demo-etcd-2")
    await until(lambda: get_ready(lab)["reason"] == "WaitingForPredecessor")
    collect_etcd_pods(lab)
    await await_successor(lab, "PersistentVolumeClaim", "data-demo-etcd-0", claim_uid)


@pytest.mark.parametrize(
    ("backend", "has_volumes"),
    [
        ({"type": "etcd"}, True),
        ({"type": "redis", "persistence": "always"}, True),
        ({"type": "redis"}, False),
    ],
)
async def test_servers_with_volumes_wait_for_those_of_a_predecessor_to_go(
    lab: Lab, backend: dict[str, str], has_volumes: bool
) -> None:
    name = f"demo-{backend['type']}"
    labels = {"name": "locks", "instance": "demo", "component": backend["type"]}
    lab.make_claim(f"{name}-0", {f"app.kubernetes.io/{key}": value for key, value in labels.items()})
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": name, "uid": "gone"}
    patch = {"metadata": {"ownerReferences": [owner]}}
    lab.registry.patch("persistentvolumeclaims", NAMESPACE, f"data-{name}-0", patch)
    lab.apply(KIND, "demo", {"backends": [backend]})
    await until(lambda: get_ready(lab))
    assert (lab.get("StatefulSet", name) is None) == has_volumes

    lab.registry.delete("persistentvolumeclaims", NAMESPACE, f"data-{name}-0")
    await until(lambda: lab.get("StatefulSet", name))
    assert bool((lab.get("StatefulSet", name) or {})["spec"].get("volumeClaimTemplates")) == has_volumes
