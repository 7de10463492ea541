"""The API client against the embedded API: what is written, and what is not."""

import asyncio
import sys
from collections.abc import AsyncIterator
from typing import Any

import pytest

from faultlab_operator.core import Cache
from faultlab_operator.errors import Conflict, NotFound, Refused, Unavailable
from faultlab_operator.kube.client import KubeClient

from tests.unit.operator.lab import NAMESPACE, TOKEN, client, serving

IN_THE_IMAGE = """
import asyncio, importlib.abc, re, sys

class Lacking(importlib.abc.MetaPathFinder):
    def find_spec(self, name, path, target=None):
        if re.match(r"kubernetes\\.(aio\\.)?client\\.(api$|api\\.|models\\.)", name):
            raise ModuleNotFoundError(name)

sys.meta_path.insert(0, Lacking())
import faultlab_operator.handlers
from faultlab_kube.kubeconfig import KubeContext
from faultlab_operator.core import Cache
from faultlab_operator.kube.client import KubeClient
from faultlab_operator.kube.connection import KubeConnection

async def main(address, token, name):
    chosen = KubeContext("tests", "", {"server": address}, {"token": token}, dict)
    async with KubeClient(KubeConnection(chosen), Cache()) as kube:
        await kube.patch("Namespace", "", name, {"metadata": {"labels": {"seen": "yes"}}})
        print((await kube.get("Namespace", "", name))["metadata"]["labels"]["seen"])

asyncio.run(main(*sys.argv[1:]))
"""


@pytest.fixture
async def api() -> AsyncIterator[tuple[Any, KubeClient, Cache]]:
    cache = Cache()
    async with serving(["RaftCluster"]) as (registry, address), client(address, cache) as kube:
        yield registry, kube, cache


def cluster(name: str = "demo", **spec: Any) -> dict[str, Any]:
    return {
        "apiVersion": "faultlab.dev/v1alpha1",
        "kind": "RaftCluster",
        "metadata": {"name": name, "namespace": NAMESPACE},
        "spec": spec,
    }


@pytest.mark.slow
async def test_apply_creates_and_then_changes_and_the_cache_knows_at_once(api: Any) -> None:
    _, kube, cache = api
    await kube.apply(cluster(reads="linearizable"))
    changed = await kube.apply(cluster(reads="stale"))
    assert changed["spec"]["reads"] == "stale"
    assert cache.get("RaftCluster", NAMESPACE, "demo") == changed


@pytest.mark.slow
async def test_the_server_says_its_version(api: Any) -> None:
    _, kube, _ = api
    assert (await kube.get_version()).startswith("v1.")


async def test_applying_the_same_again_changes_nothing(api: Any) -> None:
    _, kube, _ = api
    first = await kube.apply(cluster())
    second = await kube.apply(cluster())
    assert first["metadata"]["resourceVersion"] == second["metadata"]["resourceVersion"]


async def test_trying_an_object_out_leaves_nothing_and_says_what_is_wrong(api: Any) -> None:
    _, kube, cache = api
    await kube.validate(cluster("tried"))
    with pytest.raises(NotFound):
        await kube.get("RaftCluster", NAMESPACE, "tried")
    assert cache.get("RaftCluster", NAMESPACE, "tried") is None
    await kube.apply(cluster("there"))
    await kube.validate(cluster("there"))
    for spec, expected in (({"replicas": 4}, "replicas must be odd"), ({"replica": 3}, '"spec.replica"')):
        with pytest.raises(Refused) as refusal:
            await kube.validate(cluster("there", **spec))
        assert expected in refusal.value.server_message
        assert "POST" not in refusal.value.server_message


async def test_an_unchanged_status_is_not_written(api: Any) -> None:
    _, kube, cache = api
    uid = (await kube.apply(cluster()))["metadata"]["uid"]
    status = {"leader": "demo-0", "term": 3, "conditions": [], "members": []}
    assert await kube.patch_status("RaftCluster", NAMESPACE, "demo", status, uid=uid)
    version = cache.get("RaftCluster", NAMESPACE, "demo")["metadata"]["resourceVersion"]
    assert not await kube.patch_status("RaftCluster", NAMESPACE, "demo", dict(status), uid=uid)
    now = await kube.get("RaftCluster", NAMESPACE, "demo")
    assert now["metadata"]["resourceVersion"] == version


async def test_what_a_status_no_longer_says_is_removed(api: Any) -> None:
    _, kube, _ = api
    uid = (await kube.apply(cluster()))["metadata"]["uid"]
    await kube.patch_status("RaftCluster", NAMESPACE, "demo", {"leader": "demo-0", "term": 3}, uid=uid)
    await kube.patch_status("RaftCluster", NAMESPACE, "demo", {"term": 4}, uid=uid)
    status = (await kube.get("RaftCluster", NAMESPACE, "demo"))["status"]
    assert status["term"] == 4
    assert "leader" not in status


@pytest.mark.parametrize("cached", ["predecessor", "successor", "nothing"])
async def test_a_successor_is_not_given_its_predecessors_status(api: Any, cached: str) -> None:
    registry, kube, cache = api
    old = await kube.apply(cluster())
    registry.delete("raftclusters.faultlab.dev", NAMESPACE, "demo")
    new = registry.create("raftclusters.faultlab.dev", cluster())
    if cached == "nothing":
        cache.drop(old)
    elif cached == "successor":
        cache.put(new)
    status = {"leader": "demo-0"}
    assert not await kube.patch_status("RaftCluster", NAMESPACE, "demo", status, uid=old["metadata"]["uid"])
    assert "leader" not in ((await kube.get("RaftCluster", NAMESPACE, "demo")).get("status") or {})
    cache.put(new)
    assert await kube.patch_status("RaftCluster", NAMESPACE, "demo", status, uid=new["metadata"]["uid"])


async def test_an_answer_that_comes_after_its_objects_deletion_event_does_not_bring_it_back(
    api: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    _, kube, cache = api
    made = await kube.apply(cluster())
    call = kube._call

    async def late(*arguments: Any, **options: Any) -> Any:
        answer = await call(*arguments, **options)
        cache.drop(made)
        return answer

    monkeypatch.setattr(kube, "_call", late)
    status, uid = {"leader": "demo-0"}, made["metadata"]["uid"]
    assert await kube.patch_status("RaftCluster", NAMESPACE, "demo", status, uid=uid)
    assert cache.get("RaftCluster", NAMESPACE, "demo") is None


async def test_a_status_that_its_schema_refuses_is_an_error(api: Any) -> None:
    _, kube, _ = api
    uid = (await kube.apply(cluster()))["metadata"]["uid"]
    with pytest.raises(Refused, match=r"status\.term"):
        await kube.patch_status("RaftCluster", NAMESPACE, "demo", {"term": -1}, uid=uid)


async def test_the_status_of_an_object_that_is_gone_is_no_error(api: Any) -> None:
    _, kube, _ = api
    assert not await kube.patch_status("RaftCluster", NAMESPACE, "gone", {"leader": "x"}, uid="u")


async def test_delete_says_whether_there_was_anything(api: Any) -> None:
    _, kube, _ = api
    made = await kube.apply(cluster())
    assert not await kube.delete("RaftCluster", NAMESPACE, "demo", uid="another")
    assert await kube.delete("RaftCluster", NAMESPACE, "demo", uid=made["metadata"]["uid"])
    assert not await kube.delete("RaftCluster", NAMESPACE, "demo")


async def test_errors_name_what_the_server_reported(api: Any) -> None:
    _, kube, _ = api
    with pytest.raises(Refused, match="replicas must be odd"):
        await kube.apply(cluster(replicas=4))
    await kube.create(cluster())
    with pytest.raises(Conflict, match="already exists"):
        await kube.create(cluster())
    with pytest.raises(NotFound):
        await kube.get("RaftCluster", NAMESPACE, "gone")


async def test_no_server_is_unavailable() -> None:
    async with client("http://127.77.0.250:1", Cache()) as kube:
        with pytest.raises(Unavailable, match=r"no answer.*API server"):
            await kube.get("RaftCluster", NAMESPACE, "demo")


@pytest.mark.slow
async def test_the_librarys_models_are_not_needed_for_the_image_lacks_them() -> None:
    async with serving(kinds=()) as (_, address):
        running = await asyncio.create_subprocess_exec(
            sys.executable, "-c", IN_THE_IMAGE, address, TOKEN, NAMESPACE, stdout=asyncio.subprocess.PIPE
        )
        assert (await running.communicate())[0] == b"yes\n"


async def test_list_fills_in_kind_and_selects_by_label(api: Any) -> None:
    registry, kube, _ = api
    for name, app in (("a", "raft"), ("b", "load")):
        registry.create(
            "configmaps", {"metadata": {"name": name, "namespace": NAMESPACE, "labels": {"app": app}}}
        )
    found = await kube.list("ConfigMap", NAMESPACE, {"app": "raft"})
    assert [(obj["kind"], obj["metadata"]["name"]) for obj in found] == [("ConfigMap", "a")]


async def test_like_events_are_counted_and_too_many_are_dropped(api: Any) -> None:
    registry, kube, _ = api
    made = await kube.apply(cluster())
    for _ in range(3):
        await kube.create_event(made, "Normal", "LeaderElected", "demo-0 leads term 1")
    events = registry.list("events", NAMESPACE)
    assert [(event["reason"], event["count"]) for event in events] == [("LeaderElected", 3)]
    assert events[0]["involvedObject"]["uid"] == made["metadata"]["uid"]
    for number in range(100):
        await kube.create_event(made, "Normal", "LeaderElected", f"demo-0 leads term {number}")
    assert len(registry.list("events", NAMESPACE)) < 30


async def test_an_event_that_cannot_be_written_is_no_error(api: Any) -> None:
    _, kube, _ = api
    nowhere = {"kind": "RaftCluster", "metadata": {"name": "demo", "namespace": "no-such", "uid": "u"}}
    await kube.create_event(nowhere, "Normal", "LeaderElected", "somebody leads")
