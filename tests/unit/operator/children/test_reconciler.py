"""The steps that the reconcilers of all of the lab's own systems share."""

from collections.abc import AsyncIterator
from typing import Any, NamedTuple

import pytest

from faultlab.contract.postgres import FailoverAgentStatus
from faultlab_operator.children.rollout import get_update_revision
from faultlab_operator.common.readiness import is_pod_ready
from faultlab_operator.core import Key, Settings
from faultlab_operator.kube.client import FIELD_MANAGER
from faultlab_operator.systems.locks.reconciler import LockComparisonReconciler
from faultlab_operator.systems.sharding.children import build_store_children
from faultlab_operator.systems.sharding.resource import ShardedStore

from tests.support.polling import until
from tests.unit.operator.lab import CANNOT_PULL, NAMESPACE, NO_SUCH_IMAGE, WELL, Lab, resource_of, running_lab

pytestmark = pytest.mark.usefixtures("short_waits")


class Example(NamedTuple):
    kind: str
    spec: dict[str, Any]
    stateful_set: str
    """The name of a StatefulSet that the system `demo` creates."""


LOCKS = Example("LockComparison", {"backends": [{"name": "one", "type": "redis"}]}, "demo-guard")
EXAMPLES = [
    Example("RaftCluster", {}, "demo"),
    Example("ShardedStore", {"nodes": 3}, "demo"),
    Example("PaxosGroup", {"acceptors": 3}, "demo-acceptor"),
    LOCKS,
]
for_every_reconciler = pytest.mark.parametrize("example", EXAMPLES, ids=lambda example: example.kind)


@pytest.fixture
async def lab(members: list[Any]) -> AsyncIterator[Lab]:
    async with running_lab(members) as running:
        yield running


def list_reasons(lab: Lab, kind: str) -> list[str]:
    status = (lab.get(kind, "demo") or {}).get("status") or {}
    return [condition["reason"] for condition in status.get("conditions") or ()]


@pytest.mark.slow
@for_every_reconciler
async def test_a_successor_of_the_same_name_does_not_inherit_the_members(lab: Lab, example: Example) -> None:
    key = Key(example.kind, NAMESPACE, "demo")
    lab.apply(example.kind, "demo", example.spec)
    await until(lambda: lab.services.members.get_views(key) and lab.get("StatefulSet", example.stateful_set))

    # No reconcile runs between these two calls, so none sees that the resource was gone.
    lab.registry.delete(resource_of(example.kind), NAMESPACE, "demo")
    lab.apply(example.kind, "demo", example.spec)

    await until(lambda: "WaitingForPredecessor" in list_reasons(lab, example.kind))
    assert lab.services.members.get_views(key) == {}


@pytest.mark.slow
@for_every_reconciler
async def test_a_users_stateful_set_of_the_same_name_is_left_alone(lab: Lab, example: Example) -> None:
    labels = {"app": "mine"}
    template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "app", "image": "app"}]}}
    metadata = {"name": example.stateful_set, "namespace": NAMESPACE}
    metadata |= {"labels": {"app.kubernetes.io/managed-by": "faultlab"}}  # Only such ones are cached.
    spec = {"serviceName": "mine", "replicas": 0, "selector": {"matchLabels": labels}, "template": template}
    lab.registry.create("statefulsets.apps", {"metadata": metadata, "spec": spec})
    await until(lambda: lab.services.cache.get("StatefulSet", NAMESPACE, example.stateful_set))

    lab.apply(example.kind, "demo", example.spec)

    await until(lambda: list_reasons(lab, example.kind))
    assert "NameTaken" in list_reasons(lab, example.kind)
    assert (lab.get("StatefulSet", example.stateful_set) or {})["spec"]["replicas"] == 0


def list_pods(lab: Lab) -> list[dict[str, Any]]:
    return lab.registry.list("pods", NAMESPACE)


@pytest.mark.slow
@for_every_reconciler
async def test_pods_that_cannot_start_are_replaced_once_the_image_is_corrected(
    members: list[Any], example: Example
) -> None:
    async with running_lab(members, settings=Settings(image=NO_SUCH_IMAGE)) as lab:
        lab.apply(example.kind, "demo", example.spec)
        await until(lambda: lab.get("Pod", f"{example.stateful_set}-0"))
        assert not is_pod_ready(lab.get("Pod", f"{example.stateful_set}-0"))
        broken = [pod["metadata"]["name"] for pod in list_pods(lab) if not is_pod_ready(pod)]

        # A LockComparison has no image but the operator's.
        object.__setattr__(lab.services.settings, "image", "corrected:1")

        await until(lambda: all(is_pod_ready(lab.get("Pod", name)) for name in broken), within_s=30)


def restart(lab: Lab, stateful_set: str) -> None:
    """Changes the template as `kubectl rollout restart` does."""
    template = {"metadata": {"annotations": {"kubectl.kubernetes.io/restartedAt": "now"}}}
    lab.registry.patch("statefulsets.apps", NAMESPACE, stateful_set, {"spec": {"template": template}})


async def await_passes(lab: Lab, kind: str, name: str) -> None:
    """Waits until the operator has had the chance to act on the StatefulSet's template."""
    await until(lambda: get_update_revision(lab.get("StatefulSet", name) or {}))
    for _ in range(3):
        stale = {"status": {"observedGeneration": 0}}
        lab.registry.patch(resource_of(kind), NAMESPACE, "demo", stale, subresource="status")
        await until(lambda: (lab.get(kind, "demo") or {})["status"]["observedGeneration"])


@pytest.mark.slow
async def test_a_restart_waits_for_the_first_node_and_then_takes_one_at_a_time(lab: Lab) -> None:
    lab.apply("ShardedStore", "demo", {"nodes": 3})
    await until(lambda: len(list_pods(lab)) == 3)
    lab.set_pod_status("demo-0", {"conditions": CANNOT_PULL["conditions"]})
    restart(lab, "demo")
    await await_passes(lab, "ShardedStore", "demo")
    assert lab.deleted_pods == []

    lab.set_pod_status("demo-0", WELL)
    await until(lambda: lab.deleted_pods == ["demo-2", "demo-1", "demo-0"])


@pytest.mark.slow
async def test_no_postgres_leader_restarts_while_another_takes_writes_too(
    lab: Lab, members: list[Any]
) -> None:
    leaders = {"demo-db-0": "demo-db-0", "demo-db-1": "demo-db-1"}
    for member, name in zip(members, leaders, strict=False):
        member.say_status = lambda name=name: FailoverAgentStatus(
            system="keeper", cluster="demo", member=name, leader=leaders[name], ready=True, started_at="t"
        )
    lab.apply("ReplicatedStore", "demo", {"replicas": 2})
    await until(lambda: "SeveralLeaders" in list_reasons(lab, "ReplicatedStore"))
    restart(lab, "demo-db")
    await await_passes(lab, "ReplicatedStore", "demo-db")
    assert lab.deleted_pods == []

    leaders["demo-db-1"] = "demo-db-0"
    await until(lambda: len(lab.deleted_pods) == 2, within_s=30)


@pytest.mark.slow
async def test_a_shops_new_projection_replaces_only_its_projectors(lab: Lab) -> None:
    lab.apply(
        "OrderProcessing", "demo", {"readModel": {"projectors": 2, "projection": "ignoresCancellations"}}
    )
    await until(lambda: lab.get("Pod", "demo-projector-1"))
    lab.apply("OrderProcessing", "demo", {"readModel": {"projectors": 2, "projection": "correct"}})
    await until(lambda: lab.deleted_pods == ["demo-projector-1", "demo-projector-0"])


@pytest.mark.slow
async def test_the_operator_takes_over_the_rolling_update_of_an_earlier_release(lab: Lab) -> None:
    store = ShardedStore.parse(lab.apply("ShardedStore", "demo", {"nodes": 3}))
    _, _, stateful_set, _ = build_store_children(store, "earlier:1", 3, ["demo-0", "demo-1", "demo-2"])
    del stateful_set["spec"]["updateStrategy"]
    stored = lab.registry.apply(stateful_set, manager=FIELD_MANAGER)
    assert "rollingUpdate" in stored["spec"]["updateStrategy"]

    await until(
        lambda: (lab.get("StatefulSet", "demo") or {})["spec"]["updateStrategy"] == {"type": "OnDelete"}
    )


async def test_nothing_is_kept_of_a_deleted_comparison(lab: Lab) -> None:
    reconciler, key = LockComparisonReconciler(lab.services), Key(LOCKS.kind, NAMESPACE, "demo")
    lab.apply(LOCKS.kind, "demo", LOCKS.spec)
    await until(lambda: list_reasons(lab, LOCKS.kind))
    await reconciler.reconcile(key)
    assert reconciler._children._applied

    lab.registry.delete(resource_of(LOCKS.kind), NAMESPACE, "demo")
    await until(lambda: lab.services.cache.get(*key) is None)
    await reconciler.reconcile(key)

    assert not reconciler._children._applied
