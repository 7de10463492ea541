"""A ShardedStore from its manifest to its status: the nodes are fakes, the API server is the embedded one."""

import json
from collections.abc import AsyncIterator
from typing import Any

import msgspec
import pytest

from faultlab.contract.labels import SYSTEM_KIND
from faultlab.contract.sharding import DecisionStatus, KeyLoad, Location, MoveStatus, RuleStatus, ShardsConfig
from faultlab_embedded.store.errors import Invalid
from faultlab_operator.core import Key
from faultlab_operator.systems import SYSTEMS

from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.fake_members import started
from tests.unit.operator.lab import NAMESPACE, WELL, Lab, running_lab
from tests.unit.operator.systems.sharding.helpers import FakeStore

pytestmark = pytest.mark.usefixtures("short_waits")

RESOURCE = "shardedstores.faultlab.dev"


@pytest.fixture
async def nodes() -> AsyncIterator[list[Any]]:
    async with started(6) as made:
        yield made


@pytest.fixture
async def lab(nodes: list[Any]) -> AsyncIterator[Lab]:
    async with running_lab(nodes) as made:
        yield made


def status(lab: Lab) -> dict[str, Any]:
    return (lab.get("ShardedStore", "demo") or {}).get("status") or {}


def is_ready(lab: Lab) -> bool:
    return lab.condition("ShardedStore", "demo", "Ready").get("status") == "True"


def settled(lab: Lab) -> dict[str, Any]:
    return lab.condition("ShardedStore", "demo", "Settled")


def pods_wanted(lab: Lab) -> int:
    return int((lab.get("StatefulSet", "demo") or {})["spec"]["replicas"])


def config(lab: Lab) -> ShardsConfig:
    written = lab.get("ConfigMap", "demo-config")
    assert written is not None
    return msgspec.json.decode(written["data"]["config.json"], type=ShardsConfig)


def change(lab: Lab, spec: dict[str, Any]) -> None:
    lab.registry.patch(RESOURCE, NAMESPACE, "demo", {"spec": spec})


def claims(lab: Lab) -> list[str]:
    return sorted(
        claim["metadata"]["name"] for claim in lab.registry.list("persistentvolumeclaims", NAMESPACE)
    )


async def begin(lab: Lab, spec: dict[str, Any]) -> None:
    lab.apply("ShardedStore", "demo", spec)
    await until(lambda: is_ready(lab))


async def test_a_store_becomes_ready_and_reports_what_the_directorys_leader_knows(
    lab: Lab, nodes: list[Any]
) -> None:
    store = FakeStore(nodes, 4)
    store.moves = (MoveStatus(7, "split", 3, 17, ("demo-1",), "demo-0 is hot"),)
    store.hot_keys = (KeyLoad("user:" + "x" * 200, 0.512),)
    store.decisions = (DecisionStatus("2026-01-01T00:00:00Z", "split", "shard 3 is split"),)
    store.rules = (
        RuleStatus("cache", "it is cached", "later", "k" * 200, not_before="2026-01-01T00:05:00Z"),
        RuleStatus("readReplicas", "followers read", "now", shard=3, forbidden_by=("allow",)),
    )
    await begin(
        lab,
        {
            "capacity": {"operationsPerSecond": 300, "slowNodes": {"demo-2": 100}},
            "partitioning": {"type": "range", "splitPoints": ["g", "n"]},
        },
    )
    reported = status(lab)
    assert reported["readyNodes"] == "4/4"
    assert (reported["leader"], reported["directory"]) == ("demo-0", ["demo-0", "demo-1", "demo-2"])
    assert (reported["shardCount"], reported["moveCount"], reported["maxToMean"]) == (4, 1, 1.23)
    assert reported["nodes"][3] | {"operationsPerSecond": 100} == {
        "name": "demo-3", "reachable": True, "ready": True, "leads": 1, "holds": 3,
        "operationsPerSecond": 100, "refusedPerSecond": 0,
    }  # fmt: skip
    assert reported["moves"][0]["reason"] == "demo-0 is hot"
    assert reported["hotKeys"] == [{"key": "user:" + "x" * 123, "share": 0.51}]
    assert reported["decisions"][0]["what"] == "shard 3 is split"
    cached, replicated = reported["rulesInForce"]
    assert (cached["key"], cached["notBefore"]) == ("k" * 128, "2026-01-01T00:05:00Z")
    assert (replicated["shard"], replicated["undone"], replicated["forbiddenBy"]) == (3, "now", ["allow"])
    written = config(lab)
    assert [node.capacity for node in written.settings.nodes] == [300, 300, 100, 300]
    assert written.directory == ("demo-0", "demo-1", "demo-2")
    assert written.partitioning.split_points == ("g", "n")
    store_manifest = lab.get("ShardedStore", "demo")
    assert store_manifest is not None
    assert SYSTEMS["ShardedStore"].topology.members(store_manifest) == tuple(
        f"demo-{index}" for index in range(4)
    )


@pytest.mark.slow
async def test_new_settings_are_resent_until_applied_and_restart_no_node(lab: Lab, nodes: list[Any]) -> None:
    store = FakeStore(nodes, 4)
    await begin(lab, {})
    template = (lab.get("StatefulSet", "demo") or {})["spec"]["template"]
    sent, store.slow = len(store.orders), 1

    change(lab, {"mitigator": {"mode": "act", "staleReads": "1s"}, "readReplicas": 1})

    await until(lambda: settled(lab).get("status") == "False")
    assert "shards on their way" in settled(lab)["message"]
    await until(lambda: settled(lab).get("status") == "True" and is_ready(lab))
    assert len(store.orders) - sent == 2
    assert (store.orders[-1].mitigator.mode, store.orders[-1].mitigator.stale_reads_ms) == ("act", 1000)
    assert store.orders[-1].read_replicas == 1
    assert config(lab).settings == store.orders[-1], "a node that starts finds it too"
    assert (lab.get("StatefulSet", "demo") or {})["spec"]["template"] == template
    assert lab.deleted_pods == []
    assert len({proof for node in nodes for proof in node.proofs}) == 1


@pytest.mark.slow
async def test_nodes_that_join_are_reported_once_they_answer(lab: Lab, nodes: list[Any]) -> None:
    store = FakeStore(nodes, 4)
    await begin(lab, {})
    await nodes[5].stop()
    sent = len(store.orders)

    change(lab, {"nodes": 6})

    await until(lambda: len(store.known) == 5)
    assert pods_wanted(lab) == 6
    assert all(len(order.nodes) == 5 for order in store.orders[sent:]), "demo-5 gets nothing yet"
    await until(lambda: "demo-5 has to start" in settled(lab)["message"])
    assert not is_ready(lab)
    store.rejoining.add("demo-5")
    await nodes[5].start()
    await until(lambda: "it has lost" in lab.condition("ShardedStore", "demo", "Ready")["message"])
    assert len(store.known) == 5, "nor before it is admitted"
    store.rejoining.clear()
    nodes[5].emit("MapChanged")
    await until(lambda: is_ready(lab))
    assert len(store.known) == 6
    assert status(lab)["replicas"] == 6


@pytest.mark.slow
async def test_nodes_that_leave_give_everything_away_before_their_pods_and_volumes_go(
    lab: Lab, nodes: list[Any]
) -> None:
    store = FakeStore(nodes, 6)
    await begin(lab, {"nodes": 6})
    store.slow = 1000

    change(lab, {"nodes": 4})

    await until(lambda: settled(lab).get("reason") == "ScalingDown")
    await until(lambda: [node.get("leaving") for node in status(lab)["nodes"]] == [None] * 4 + [True] * 2)
    assert pods_wanted(lab) == 6
    store.slow = 0
    await until(lambda: pods_wanted(lab) == 4)
    await until(lambda: claims(lab) == [f"data-demo-{index}" for index in range(4)])
    await until(lambda: is_ready(lab) and len(status(lab)["nodes"]) == 4)


async def test_a_number_of_pods_that_somebody_else_wrote_costs_no_data(lab: Lab, nodes: list[Any]) -> None:
    FakeStore(nodes, 4)
    await begin(lab, {})

    lab.registry.patch("statefulsets.apps", NAMESPACE, "demo", {"spec": {"replicas": 2}})

    await until(lambda: pods_wanted(lab) == 4)
    await until(lambda: is_ready(lab))
    assert len(claims(lab)) == 4


async def test_without_a_leader_no_change_is_sent_and_no_pod_is_deleted(lab: Lab, nodes: list[Any]) -> None:
    store = FakeStore(nodes, 5)
    await begin(lab, {"nodes": 5})
    store.leader, sent = None, len(store.orders)
    for node in nodes:
        node.emit("LeaderLost")
    await until(lambda: lab.condition("ShardedStore", "demo", "Ready").get("reason") == "NoLeader")

    change(lab, {"nodes": 4})

    await until(lambda: settled(lab)["observedGeneration"] == 2)
    assert settled(lab)["reason"] == "NoLeader"
    assert (len(store.orders), pods_wanted(lab)) == (sent, 5)
    assert status(lab)["shardCount"] == 5, "what was known of the map stays"


async def test_what_can_never_change_is_refused(lab: Lab, nodes: list[Any]) -> None:
    FakeStore(nodes, 4)
    await begin(lab, {"replicas": 1, "nodes": 4})

    for spec, reported in [
        ({"partitioning": {"type": "range"}}, "it determines where keys are stored"),
        ({"partitioning": {"hashFunction": "crc32"}}, "it determines where keys are stored"),
        ({"shards": 8}, "delete this ShardedStore and create it again"),
        ({"storage": {"size": "1Gi"}}, "create it again with the new storage"),
        ({"nodes": 2}, "keep the store's map"),
    ]:
        with pytest.raises(Invalid, match=reported):
            change(lab, spec)
    change(lab, {"partitioning": {"hashFunction": "crc16"}})  # as it was, written out
    change(lab, {"nodes": 3})


@pytest.mark.slow
async def test_a_store_that_begins_small_keeps_its_map_where_it_is(lab: Lab, nodes: list[Any]) -> None:
    store = FakeStore(nodes, 2)
    await begin(lab, {"nodes": 2, "replicas": 1})
    change(lab, {"nodes": 4})
    await until(lambda: is_ready(lab) and len(store.known) == 4)

    assert config(lab).directory == ("demo-0",)
    change(lab, {"nodes": 1})
    await until(lambda: pods_wanted(lab) == 1)


async def test_what_happens_in_the_store_becomes_events(lab: Lab, nodes: list[Any]) -> None:
    FakeStore(nodes, 4)
    await begin(lab, {})
    for number in range(40):
        nodes[0].emit("LoadSeen", detail=json.dumps({"second": number}))
    nodes[0].emit("MoveBegun", message="shard 3 goes to demo-1")
    nodes[0].emit("MoveDone", message="shard 3 is on demo-1")
    nodes[0].emit("HotSpotFound", message="demo-0 has 2.1 times the mean load")

    await until(lambda: ("HotSpotFound", "demo-0 has 2.1 times the mean load") in lab.events("demo"))

    sent = [reason for reason, _ in lab.events("demo")]
    assert "MoveDone" in sent
    assert not {"LoadSeen", "MoveBegun"} & {*sent}
    assert lab.services.members.get_views(Key("ShardedStore", NAMESPACE, "demo"))


async def test_a_node_that_does_not_start_is_named_with_its_error(lab: Lab, nodes: list[Any]) -> None:
    FakeStore(nodes, 4)
    await begin(lab, {})
    await nodes[3].stop()
    waiting = {"reason": "ImagePullBackOff", "message": "no such image"}
    container = {**WELL["containerStatuses"][0], "ready": False, "state": {"waiting": waiting}}
    lab.set_pod_status("demo-3", {"containerStatuses": [container]})

    await until(lambda: not is_ready(lab))

    reported = lab.condition("ShardedStore", "demo", "Ready")["message"]
    assert_mentions(reported, "demo-3", "not ready", "ImagePullBackOff: no such image")
    assert status(lab)["readyNodes"] == "3/4"


async def test_of_many_nodes_that_are_not_ready_only_one_gives_its_cause(lab: Lab, nodes: list[Any]) -> None:
    store = FakeStore(nodes, 4)
    await begin(lab, {})
    store.rejoining.update(("demo-2", "demo-3"))
    for node in nodes[2:4]:
        node.emit("MapChanged")

    await until(lambda: status(lab)["readyNodes"] == "2/4")

    reported = lab.condition("ShardedStore", "demo", "Ready")["message"]
    assert_mentions(reported, "demo-2", "demo-3", "not ready")
    assert reported.count("lost its disk") == 1


async def test_a_store_is_overloaded_but_ready_while_a_node_refuses_operations(
    lab: Lab, nodes: list[Any]
) -> None:
    def get_overloaded() -> dict[str, Any]:
        return lab.condition("ShardedStore", "demo", "Overloaded")

    store = FakeStore(nodes, 4)
    await begin(lab, {})
    assert get_overloaded()["status"] == "False"

    store.refused = {"demo-1": 0.6, "demo-2": 30.0}
    nodes[0].emit("HotSpotFound")
    await until(lambda: get_overloaded()["status"] == "True")
    assert "demo-2" in get_overloaded()["message"]
    assert "demo-1" not in get_overloaded()["message"]
    assert is_ready(lab)

    store.refused = {}
    store.silent = {"demo-2"}
    nodes[0].emit("HotSpotGone")
    await until(lambda: get_overloaded()["status"] == "Unknown")
    assert "demo-2" in get_overloaded()["message"]

    store.silent = set()
    nodes[0].emit("HotSpotGone")
    await until(lambda: get_overloaded()["status"] == "False")


async def add_machines(lab: Lab, monkeypatch: pytest.MonkeyPatch, schedule: dict[str, str]) -> None:
    """Adds the machines a, b and c, each in its own zone, and gives new pods the machine in `schedule`."""
    create = lab.registry.create
    for name in "abc":
        create(
            "nodes", {"metadata": {"name": name, "labels": {"topology.kubernetes.io/zone": f"zone-{name}"}}}
        )

    def create_scheduled(resource: str, obj: dict[str, Any], *rest: Any, **options: Any) -> dict[str, Any]:
        if resource == "pods" and obj["metadata"]["name"] in schedule:
            obj["spec"]["nodeName"] = schedule[obj["metadata"]["name"]]
        return create(resource, obj, *rest, **options)

    monkeypatch.setattr(lab.registry, "create", create_scheduled)
    await until(lambda: len(lab.services.cache.list("Node")) == 3)


def list_sent_machines(store: FakeStore) -> list[str | None]:
    return [node.location.node if node.location else None for node in store.orders[-1].nodes]


SCHEDULE = {"demo-0": "a", "demo-1": "a", "demo-2": "b", "demo-3": "c"}


@pytest.mark.slow
async def test_the_directory_is_spread_once_all_pods_are_scheduled_and_then_stays(
    lab: Lab, nodes: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    store = FakeStore(nodes, 4)
    schedule = {name: machine for name, machine in SCHEDULE.items() if name != "demo-3"}
    await add_machines(lab, monkeypatch, schedule)
    leftover = {"name": "demo-config", "namespace": NAMESPACE, "labels": {SYSTEM_KIND: "ShardedStore"}}
    lab.registry.create("configmaps", {"metadata": leftover})
    lab.apply("ShardedStore", "demo", {})
    await until(lambda: status(lab).get("readyNodes") == "4/4")
    assert "scheduled" in settled(lab)["message"]
    assert (status(lab)["directory"], lab.get("ConfigMap", "demo-config")) == ([], None)
    template = (lab.get("StatefulSet", "demo") or {})["spec"]["template"]

    schedule["demo-3"] = "c"
    lab.registry.delete("pods", NAMESPACE, "demo-3", grace_seconds=0)
    await until(lambda: is_ready(lab))
    assert config(lab).directory == ("demo-0", "demo-2", "demo-3")
    assert store.orders[-1].nodes[3].location == Location("c", "zone-c")
    with pytest.raises(Invalid, match="keep the store's map"):
        change(lab, {"nodes": 3})

    schedule["demo-1"] = "c"
    lab.registry.delete("pods", NAMESPACE, "demo-1", grace_seconds=0)
    await until(lambda: list_sent_machines(store) == ["a", "c", "b", "c"])
    assert config(lab).directory == ("demo-0", "demo-2", "demo-3")
    assert not any(node.location for node in config(lab).settings.nodes), "an older image would refuse it"
    assert (lab.get("StatefulSet", "demo") or {})["spec"]["template"] == template


@pytest.mark.slow
async def test_the_directory_avoids_a_node_that_the_stores_scenario_will_remove(
    lab: Lab, nodes: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    FakeStore(nodes, 4)
    await add_machines(lab, monkeypatch, SCHEDULE | {"demo-3": "c"})
    api = {"apiVersion": "faultlab.dev/v1alpha1"}
    identity = {"name": "shrink", "namespace": NAMESPACE, "uid": "1", "resourceVersion": "1"}
    changes = [{"at": "1s", "spec": {"nodes": 3}}]
    lab.services.cache.put(api | {"kind": "Scenario", "metadata": identity, "spec": {"changes": changes}})
    owners = [api | {"kind": "Scenario", "name": "shrink", "uid": "1"}]
    metadata = {"name": "demo", "namespace": NAMESPACE, "ownerReferences": owners}
    store = api | {"kind": "ShardedStore", "metadata": metadata, "spec": {}}
    lab.registry.apply(store, manager="test")
    await until(lambda: status(lab).get("directory"))
    assert status(lab)["directory"] == ["demo-0", "demo-1", "demo-2"]
    change(lab, {"nodes": 3})


@pytest.mark.slow
async def test_no_location_is_sent_to_an_older_leader_or_for_a_machine_that_is_down_or_gone(
    lab: Lab, nodes: list[Any], monkeypatch: pytest.MonkeyPatch
) -> None:
    store = FakeStore(nodes, 4)
    store.accepts_locations = False
    await add_machines(lab, monkeypatch, SCHEDULE)
    await begin(lab, {})
    assert list_sent_machines(store) == [None] * 4

    store.accepts_locations = True
    nodes[0].emit("MapChanged")
    await until(lambda: list_sent_machines(store) == ["a", "a", "b", "c"])

    down = {"status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}}
    lab.registry.patch("nodes", "", "b", down, subresource="status")
    lab.registry.delete("nodes", "", "c")
    await until(lambda: list_sent_machines(store) == ["a", "a", None, None])
