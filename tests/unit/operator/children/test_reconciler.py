"""The steps that the reconcilers of all of the lab's own systems share."""

from collections.abc import AsyncIterator
from typing import Any, NamedTuple

import pytest

from faultlab_operator.core import Key
from faultlab_operator.systems.locks.reconciler import LockComparisonReconciler

from tests.support.polling import until
from tests.unit.operator.lab import NAMESPACE, Lab, resource_of, running_lab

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
