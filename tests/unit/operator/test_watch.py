"""What the cache believes, and whom a change wakes."""

import asyncio
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from faultlab_operator.core import Cache, Key
from faultlab_operator.core.settings import Settings
from faultlab_operator.errors import Refused
from faultlab_operator.kinds import KINDS, WATCHED
from faultlab_operator.process import Operator
from faultlab_operator.watch import find_keys_to_wake, relist, wake_on_changes

from tests.support.polling import until


def obj(kind: str, name: str, version: int = 1, uid: str = "u", **more: Any) -> dict[str, Any]:
    metadata = {"namespace": "ns", "name": name, "uid": uid, "resourceVersion": str(version)}
    return {"kind": kind, "metadata": {**metadata, **more.pop("metadata", {})}, **more}


def test_an_older_version_does_not_replace_a_newer_one() -> None:
    cache = Cache()
    cache.put(obj("RaftCluster", "demo", 10, spec=1))
    cache.put(obj("RaftCluster", "demo", 9, spec=0))
    assert cache.get("RaftCluster", "ns", "demo") == obj("RaftCluster", "demo", 10, spec=1)


def test_a_successor_of_the_same_name_replaces_and_survives_the_late_deletion_event_of_the_old_one() -> None:
    cache = Cache()
    cache.put(obj("RaftCluster", "demo", 10, uid="old"))
    cache.put(obj("RaftCluster", "demo", 5, uid="new"))
    cache.drop(obj("RaftCluster", "demo", 10, uid="old"))
    found = cache.get("RaftCluster", "ns", "demo")
    assert found is not None
    assert found["metadata"]["uid"] == "new"


def test_listeners_hear_of_changes_only() -> None:
    cache = Cache()
    received: list[tuple[Key, bool, bool]] = []
    cache.listen(lambda key, before, now: received.append((key, before is not None, now is not None)))
    one = obj("RaftCluster", "demo", 1)
    cache.put(one)
    cache.put(one)
    cache.put(obj("RaftCluster", "demo", 2))
    cache.drop(one)
    cache.drop(one)
    key = Key("RaftCluster", "ns", "demo")
    assert received == [(key, False, True), (key, True, True), (key, True, False)]


def test_list_selects_by_namespace_and_labels() -> None:
    cache = Cache()
    cache.put(obj("Pod", "b", metadata={"labels": {"app": "raft", "x": "y"}}))
    cache.put(obj("Pod", "a", metadata={"labels": {"app": "raft"}}))
    cache.put(obj("Pod", "c", metadata={"labels": {"app": "load"}}))
    cache.put(obj("Pod", "d", metadata={"namespace": "other", "labels": {"app": "raft"}}))
    assert [pod["metadata"]["name"] for pod in cache.list("Pod", "ns", {"app": "raft"})] == ["a", "b"]
    assert len(cache.list("Pod")) == 4


def test_a_pod_wakes_its_system_and_a_child_its_owner() -> None:
    cache = Cache()
    pod = obj(
        "Pod",
        "demo-0",
        metadata={
            "labels": {"faultlab.dev/system-kind": "RaftCluster", "faultlab.dev/system-name": "demo"},
            "ownerReferences": [{"kind": "StatefulSet", "name": "demo", "uid": "s"}],
        },
    )
    load = obj("Pod", "w-load", metadata={"ownerReferences": [{"kind": "LoadTest", "name": "w", "uid": "l"}]})
    partition = obj(
        "NetworkPartition",
        "cut",
        metadata={"ownerReferences": [{"kind": "Scenario", "name": "s", "uid": "x"}]},
    )
    assert find_keys_to_wake(Key("Pod", "ns", "demo-0"), pod, cache) == {Key("RaftCluster", "ns", "demo")}
    assert find_keys_to_wake(Key("Pod", "ns", "w-load"), load, cache) == {Key("LoadTest", "ns", "w")}
    assert find_keys_to_wake(Key("NetworkPartition", "ns", "cut"), partition, cache) == {
        Key("NetworkPartition", "ns", "cut"),
        Key("Scenario", "ns", "s"),
    }


def test_a_cluster_wakes_whoever_names_it() -> None:
    cache = Cache()
    system = {"kind": "RaftCluster", "name": "demo"}
    cache.put(obj("LoadTest", "w", spec={"system": system}))
    cache.put(obj("LoadTest", "other", spec={"system": {**system, "name": "other"}}))
    cache.put(obj("NetworkPartition", "cut", spec={"selector": {"system": system}}))
    woken = find_keys_to_wake(Key("RaftCluster", "ns", "demo"), obj("RaftCluster", "demo"), cache)
    assert woken == {
        Key("RaftCluster", "ns", "demo"),
        Key("LoadTest", "ns", "w"),
        Key("NetworkPartition", "ns", "cut"),
    }


class Lists:
    """An API server that is only listed; `meanwhile` happens during the list of RaftClusters."""

    def __init__(self, objects: list[dict[str, Any]], meanwhile: Any = None) -> None:
        self._objects, self._meanwhile = objects, meanwhile
        self.asked: dict[str, list[str | None]] = {}

    async def list(self, kind: str, namespace: str | None = None) -> list[dict[str, Any]]:
        assert kind in WATCHED
        self.asked.setdefault(kind, []).append(namespace)
        if kind == "RaftCluster" and self._meanwhile is not None:
            self._meanwhile()
        return [made for made in self._objects if made["kind"] == kind]


async def test_a_list_reports_a_deletion_that_no_watch_reported() -> None:
    cache = Cache()
    gone, stays = obj("RaftCluster", "gone"), obj("RaftCluster", "stays")
    cache.put(gone)
    received: list[Key] = []
    cache.listen(lambda key, _before, now: received.append(key) if now is None else None)
    await relist(cache, Lists([stays]), (), "")  # type: ignore[arg-type]
    assert received == [Key("RaftCluster", "ns", "gone")]
    assert cache.keys("RaftCluster") == {Key("RaftCluster", "ns", "stays")}


async def test_with_named_namespaces_only_agents_are_searched_for_elsewhere() -> None:
    lists = Lists([])
    await relist(Cache(), lists, ("a", "b"), "home")  # type: ignore[arg-type]
    assert all(lists.asked[kind] == ["a", "b"] for kind in KINDS)
    assert lists.asked["Pod"] == ["a", "b", "home"]
    assert lists.asked["Namespace"] == [None]


class Forbids(Lists):
    """Refuses every list in the namespace `ns`."""

    async def list(self, kind: str, namespace: str | None = None) -> list[dict[str, Any]]:
        if namespace == "ns":
            raise Refused(403, "Forbidden", "no Role")
        return await super().list(kind, namespace)


@pytest.mark.parametrize("exists", [True, False])
async def test_a_forbidden_namespace_is_skipped_and_forgotten_only_if_it_is_gone(exists: bool) -> None:
    namespaces = [{"kind": "Namespace", "metadata": {"name": "ns"}}] if exists else []
    served = {"kind": "RaftCluster", "metadata": {"name": "served", "namespace": "other"}}
    cache = Cache()
    for cached in (*namespaces, obj("RaftCluster", "unseen")):
        cache.put(cached)
    await relist(cache, Forbids([*namespaces, served]), ("ns", "other"), "home")  # type: ignore[arg-type]
    assert {key.name for key in cache.keys("RaftCluster")} == ({"served", "unseen"} if exists else {"served"})


async def test_the_operators_own_namespace_must_be_readable() -> None:
    with pytest.raises(Refused):
        await relist(Cache(), Forbids([]), ("other",), "ns")  # type: ignore[arg-type]


async def test_what_comes_during_a_list_is_not_lost() -> None:
    cache = Cache()
    await relist(cache, Lists([], meanwhile=lambda: cache.put(obj("RaftCluster", "new"))), (), "")  # type: ignore[arg-type]
    assert cache.keys("RaftCluster") == {Key("RaftCluster", "ns", "new")}


async def test_what_is_deleted_during_a_list_does_not_return() -> None:
    cache = Cache()
    cluster = obj("RaftCluster", "gone")
    cache.put(cluster)
    await relist(cache, Lists([cluster], meanwhile=lambda: cache.drop(cluster)), (), "")  # type: ignore[arg-type]
    assert not cache.keys("RaftCluster")


@pytest.mark.slow
@pytest.mark.usefixtures("virtual_time")
async def test_what_was_deleted_before_the_watches_began_is_noticed_within_seconds(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("faultlab_operator.process.find_connection", Mock())
    operator = Operator(Settings(data_dir=tmp_path))
    monkeypatch.setattr(operator, "_kube", Lists([]))
    operator.cache.put(obj("RaftCluster", "gone"))
    relisting = asyncio.create_task(operator._relist_periodically())
    try:
        await until(lambda: not operator.cache.keys("RaftCluster"), within_s=5)
    finally:
        relisting.cancel()


async def test_the_addresses_of_foreign_pods_are_known_while_they_have_them() -> None:
    cache = Cache()
    cache.pod_addresses[Key("Pod", "ns", "gone")] = ("10.0.0.1",)
    runs = obj("Pod", "runs", status={"podIP": "10.0.0.2"})
    done = obj("Pod", "done", status={"podIP": "10.0.0.3", "phase": "Succeeded"})
    await relist(cache, Lists([runs, done]), (), "")  # type: ignore[arg-type]
    assert cache.pod_addresses == {Key("Pod", "ns", "runs"): ("10.0.0.2",)}


async def test_foreign_pods_are_not_kept() -> None:
    cache = Cache()
    ours = obj("Pod", "ours", metadata={"labels": {"app.kubernetes.io/managed-by": "faultlab"}})
    agent = obj("Pod", "agent", metadata={"labels": {"app.kubernetes.io/name": "faultlab-agent"}})
    await relist(cache, Lists([ours, agent, obj("Pod", "foreign")]), (), "")  # type: ignore[arg-type]
    assert {key.name for key in cache.keys("Pod")} == {"ours", "agent"}


def test_a_node_wakes_the_systems_of_its_pods_unless_it_only_sent_a_heartbeat() -> None:
    def node(version: int, ready: str) -> dict[str, Any]:
        conditions = [{"type": "Ready", "status": ready, "lastHeartbeatTime": str(version)}]
        return obj("Node", "a", version, metadata={"namespace": ""}, status={"conditions": conditions})

    cache = Cache()
    for system, node_name in (("here", "a"), ("elsewhere", "b")):
        labels = {"faultlab.dev/system-kind": "RaftCluster", "faultlab.dev/system-name": system}
        cache.put(obj("Pod", f"{system}-0", metadata={"labels": labels}, spec={"nodeName": node_name}))
    cache.put(node(1, "True"))
    queue = Mock()
    wake_on_changes(cache, queue)
    cache.put(node(2, "True"))
    queue.wake.assert_not_called()
    cache.put(node(3, "Unknown"))
    queue.wake.assert_called_once_with(Key("RaftCluster", "ns", "here"))
