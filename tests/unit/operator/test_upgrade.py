"""What earlier releases left in a cluster is upgraded, and what a later one left is refused."""

from typing import Any
from unittest.mock import Mock

import pytest

from faultlab_operator.children.common import build_owner_reference
from faultlab_operator.core import Cache, Key, SystemClock
from faultlab_operator.errors import OperatorError
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.loads.standing import can_restart
from faultlab_operator.resources.base import API_VERSION
from faultlab_operator.upgrade import refuse_later_release, upgrade_resource

from tests.unit.operator.lab import NAMESPACE, client, find, resource_of, serving

pytestmark = pytest.mark.slow

CRDS = "customresourcedefinitions.apiextensions.k8s.io"
READY = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
ENDED = {"phase": "Succeeded"}
RUNNING = {"phase": "Running"}


def fail(reason: str) -> dict[str, Any]:
    return {"phase": "Failed", "conditions": [{"type": "Ready", "status": "False", "reason": reason}]}


LOADS_OF_0_5_0 = [
    # The system, the load's status, its pod's status, whether the load comes back, whether the pod stays.
    ("RaftCluster", RUNNING, READY, True, True),
    ("RaftCluster", RUNNING, ENDED, True, False),
    ("RaftCluster", fail("PodGone"), None, True, False),
    ("RaftCluster", fail("PodEnded"), ENDED, True, False),
    ("RaftCluster", fail("Failed"), ENDED, False, True),
    ("RaftCluster", {"phase": "Finished"}, None, False, False),
    ("ExistingSystem", RUNNING, READY, True, True),
    ("ExistingSystem", RUNNING, ENDED, False, True),
    ("ExistingSystem", RUNNING, None, False, False),
    ("ExistingSystem", fail("PodGone"), None, False, False),
]


async def test_only_a_system_of_0_6_0_is_taken_for_one_that_has_been_ready() -> None:
    not_ready = {"type": "Ready", "status": "False", "reason": "MembersNotReady"}
    of_today = not_ready | {"type": "SurvivesNodeLoss"}
    cases = {"old": ([not_ready], True), "new": ([], None), "starting": ([not_ready, of_today], None)}
    async with serving(["PaxosGroup"]) as (registry, address), client(address, cache := Cache()) as kube:
        for name, (conditions, expected) in cases.items():
            key = Key("PaxosGroup", NAMESPACE, name)
            metadata = {"name": name, "namespace": NAMESPACE}
            stored = await kube.apply({"apiVersion": API_VERSION, "kind": key.kind, "metadata": metadata})
            await kube.patch_status(*key, {"conditions": conditions}, uid=stored["metadata"]["uid"])
            await upgrade_resource(Mock(cache=cache, kube=kube), key)
            assert find(registry, key.kind, name)["status"].get("hasBeenReady") is expected, name


async def test_a_load_that_ended_under_0_5_0_returns_only_to_the_labs_own_systems() -> None:
    cache = Cache()
    async with serving(["LoadTest"]) as (registry, address), client(address, cache) as kube:
        services = Mock(cache=cache, kube=kube, clock=SystemClock())
        for number, case in enumerate(LOADS_OF_0_5_0):
            kind, status, pod_status, comes_back, pod_stays = case
            key = Key("LoadTest", NAMESPACE, f"demo-{number}")
            pod_name = f"{key.name}-load"
            stored = await kube.apply(
                {
                    "apiVersion": API_VERSION,
                    "kind": "LoadTest",
                    "metadata": {"name": key.name, "namespace": NAMESPACE},
                    "spec": {"system": {"kind": kind, "name": "demo"}, "record": False},
                }
            )
            await kube.patch(*key, {"status": status | {"pod": pod_name}}, "status")
            if pod_status is not None:
                owner = build_owner_reference("LoadTest", LoadTest.parse(stored).metadata)
                metadata = {"name": pod_name, "namespace": NAMESPACE, "ownerReferences": [owner]}
                spec = {"containers": [{"name": "load", "image": "none"}]}
                pod = registry.create("pods", {"metadata": metadata, "spec": spec})
                cache.put({**pod, "kind": "Pod", "status": pod_status})

            if not await upgrade_resource(services, key):
                cache.drop(cache.get("Pod", NAMESPACE, pod_name))  # As the watch reports.
                assert await upgrade_resource(services, key), case

            upgraded = find(registry, "LoadTest", key.name)
            assert upgraded["status"]["restarts"] == 0, case
            assert can_restart(LoadTest.parse(upgraded)) is comes_back, case
            assert (find(registry, "Pod", pod_name) is not None) is pod_stays, case


async def test_the_api_version_of_a_later_release_is_refused() -> None:
    async with serving([]) as (_, address), client(address, Cache()) as kube:
        await refuse_later_release(kube)  # The operator waits for CRDs that are missing.
    async with serving(["LoadTest"]) as (registry, address), client(address, Cache()) as kube:
        await refuse_later_release(kube)
        name = resource_of("LoadTest")
        (version,) = registry.get(CRDS, "", name)["spec"]["versions"]
        versions = [version | {"storage": False}, version | {"name": "v1beta1"}]
        registry.patch(CRDS, "", name, {"spec": {"versions": versions}})
        with pytest.raises(OperatorError, match="v1beta1 of a later release"):
            await refuse_later_release(kube)
