"""The scheduling fields of systems and loads, and the members' default spread."""

import json
from collections.abc import AsyncIterator
from typing import Any

import pytest

from faultlab_operator.children.common import Object, compute_digest
from faultlab_operator.children.group import build_group_children
from faultlab_operator.children.scheduling import INVALID_POD, build_node_spread, postpone_spread
from faultlab_operator.core import Settings
from faultlab_operator.errors import BadSetting
from faultlab_operator.kube.client import FIELD_MANAGER
from faultlab_operator.loads.pod import build_load_children
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.resources.scheduling import Scheduling
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.locks.children import build_client_children, build_server_children
from faultlab_operator.systems.postgres import plan as postgres
from faultlab_operator.systems.raft.children import build_raft_children
from faultlab_operator.systems.sharding.children import build_store_children
from faultlab_operator.systems.shop import plan as shop

from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.lab import NAMESPACE, Lab, running_lab

pytestmark = pytest.mark.usefixtures("short_waits")

IMAGE = "pinned:1"
ZONE = "topology.kubernetes.io/zone"
NODE = "kubernetes.io/hostname"
KINDS = ("RaftCluster", "ShardedStore", "ReplicatedStore", "OrderProcessing", "LockComparison")
LOAD_PARTS = ("demo-guard", "demo-locust")
TOLERATION = {"key": "lab", "operator": "Exists"}
BY_ZONE = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule"}
NODE_AFFINITY = {"nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": []}}
DEFAULTS = Scheduling.model_validate(
    {
        "nodeSelector": {"pool": "loads"},
        "tolerations": [{"key": "loads", "operator": "Exists"}],
        "resources": {"requests": {"cpu": "20m"}},
    }
)


def parse(kind: str, spec: Object) -> Any:
    metadata = {"name": "demo", "namespace": "faultlab", "uid": "u"}
    return SYSTEMS[kind].resource.parse({"metadata": metadata, "spec": spec})


def build_stateful_sets(kind: str, spec: Object, image: str = IMAGE) -> dict[str, Object]:
    """Returns the StatefulSets of the members, by name."""
    system = parse(kind, spec)
    if kind == "RaftCluster":
        children = build_raft_children(system, image)
    elif kind == "ShardedStore":
        children = build_store_children(system, image, 3, ["demo-0", "demo-1", "demo-2"])
    elif kind == "ReplicatedStore":
        children = build_group_children(system, postgres.build_plan(system.spec, "demo"), image)
    elif kind == "OrderProcessing":
        children = build_group_children(system, shop.build_plan(system.spec), image)
    else:
        children = build_server_children(system, image)
    stateful_sets = {child["metadata"]["name"]: child for child in children if child["kind"] == "StatefulSet"}
    return {name: child for name, child in stateful_sets.items() if name not in LOAD_PARTS}


def get_pod(child: Object) -> Object:
    pod: Object = child["spec"]["template"]["spec"] if child["kind"] == "StatefulSet" else child["spec"]
    return pod


def list_spread_keys(pod: Object) -> list[str]:
    """Returns the topology keys of the pod's preferred anti-affinity, the weightiest first."""
    anti_affinity = pod.get("affinity", {}).get("podAntiAffinity", {})
    terms = anti_affinity.get("preferredDuringSchedulingIgnoredDuringExecution", ())
    return [
        term["podAffinityTerm"]["topologyKey"] for term in sorted(terms, key=lambda term: -term["weight"])
    ]


@pytest.mark.parametrize("kind", KINDS)
def test_members_prefer_other_zones_and_then_other_nodes(kind: str) -> None:
    for stateful_set in build_stateful_sets(kind, {}).values():
        assert list_spread_keys(get_pod(stateful_set)) == [ZONE, NODE]


@pytest.mark.parametrize("kind", KINDS)
def test_every_member_gets_the_fields(kind: str) -> None:
    fields = {"nodeSelector": {"pool": "stores"}, "tolerations": [TOLERATION], "affinity": NODE_AFFINITY}
    for stateful_set in build_stateful_sets(kind, fields | {"topologySpreadConstraints": [BY_ZONE]}).values():
        pod = get_pod(stateful_set)
        assert {name: pod[name] for name in fields} == fields
        own_role = stateful_set["spec"]["selector"]
        assert pod["topologySpreadConstraints"] == [BY_ZONE | {"labelSelector": own_role}]


@pytest.mark.parametrize(
    ("affinity", "keys"),
    [(NODE_AFFINITY, [ZONE, NODE]), ({"podAntiAffinity": {}}, []), ({"podAffinity": {}}, [])],
)
def test_only_an_affinity_to_pods_replaces_the_spread(affinity: Object, keys: list[str]) -> None:
    pod = get_pod(build_stateful_sets("RaftCluster", {"affinity": affinity})["demo"])
    assert pod["affinity"].items() >= affinity.items()
    assert list_spread_keys(pod) == keys


def test_a_constraint_keeps_its_own_selector() -> None:
    constraints = [BY_ZONE | {"labelSelector": {"matchLabels": {"app": "other"}}}]
    stateful_set = build_stateful_sets("RaftCluster", {"topologySpreadConstraints": constraints})["demo"]
    assert get_pod(stateful_set)["topologySpreadConstraints"] == constraints


def build_load_pod(fields: Object) -> Object:
    spec = {"system": {"kind": "RaftCluster", "name": "demo"}, **fields}
    load = LoadTest.parse({"metadata": {"name": "demo"}, "spec": spec})
    return get_pod(build_load_children(load, (), 1, IMAGE, defaults=DEFAULTS)[1])


def test_a_load_adds_its_tolerations_to_the_defaults() -> None:
    pod = build_load_pod({"tolerations": [TOLERATION]})
    assert pod["nodeSelector"] == {"pool": "loads"}
    assert [toleration["key"] for toleration in pod["tolerations"]] == ["loads", "lab"]
    assert pod["containers"][0]["resources"] == {"requests": {"cpu": "20m"}, "limits": {"memory": "768Mi"}}


@pytest.mark.parametrize("fields", [{"nodeSelector": {}}, {"affinity": NODE_AFFINITY}])
def test_a_load_that_chooses_its_nodes_gets_no_default(fields: Object) -> None:
    pod = build_load_pod(fields)
    assert not pod.keys() & {"nodeSelector", "tolerations"}
    assert pod["containers"][0]["resources"]["requests"]["cpu"] == "100m"


def test_a_loads_requests_leave_its_limits_alone() -> None:
    (container,) = build_load_pod({"resources": {"requests": {"cpu": 2}}})["containers"]
    assert container["resources"] == {"requests": {"cpu": "2"}, "limits": {"memory": "768Mi"}}


@pytest.mark.parametrize(("load", "pool"), [(None, "loads"), ({"nodeSelector": {"pool": "own"}}, "own")])
def test_a_comparisons_clients_guard_and_dashboard_are_its_load(load: Object | None, pool: str) -> None:
    servers = {"nodeSelector": {"pool": "stores"}, "resources": {"limits": {"memory": "1Gi"}}}
    comparison = parse("LockComparison", servers | {"load": load})
    children = {
        child["metadata"]["name"]: child
        for child in build_server_children(comparison, IMAGE, defaults=DEFAULTS)
    }
    clients = [pod for _, pod in build_client_children(comparison, IMAGE, defaults=DEFAULTS)]
    for child in (*clients, *(children[name] for name in LOAD_PARTS)):
        assert get_pod(child)["nodeSelector"] == {"pool": pool}
    assert children["demo-raft"]["spec"] == {"replicas": 3, **servers}
    assert get_pod(children["demo-etcd"])["containers"][0]["resources"]["limits"] == {"memory": "1Gi"}


def test_the_defaults_for_loads_come_from_the_environment() -> None:
    variable = "FAULTLAB_LOAD_SCHEDULING"
    assert Settings.from_environment({variable: json.dumps(DEFAULTS.wire())}).load_scheduling == DEFAULTS
    for text in ("{", '{"tolerations": 1}'):
        with pytest.raises(BadSetting, match=variable):
            Settings.from_environment({variable: text})


# The upgrade.

EARLIER_TEMPLATES = {
    ("RaftCluster", "demo"): "0632ef2402009d6f",
    ("ShardedStore", "demo"): "a1d413ef6d10be95",
    ("ReplicatedStore", "demo-db"): "4a96c15bff8baf22",
    ("OrderProcessing", "demo-orders"): "56a602600c6cd709",
    ("OrderProcessing", "demo-orders-db"): "e54fd3158626d8e6",
    ("OrderProcessing", "demo-broker"): "456794e7639a5192",
    ("LockComparison", "demo-redlock"): "61400454c1c43a50",
    ("LockComparison", "demo-etcd"): "b00cc9bce49ad9cd",
}
"""The digests of the pod templates from before the spread over zones. The lock servers' are 0.6.0's."""


def build_earlier(kind: str, name: str) -> Object:
    stateful_set = build_stateful_sets(kind, {})[name]
    del get_pod(stateful_set)["affinity"]
    if kind != "LockComparison":
        get_pod(stateful_set)["affinity"] = build_node_spread(stateful_set["spec"]["selector"]["matchLabels"])
    return stateful_set


@pytest.mark.parametrize(("kind", "name"), EARLIER_TEMPLATES)
def test_an_upgrade_keeps_the_template_of_pods_whose_image_stays(kind: str, name: str) -> None:
    stateful_set = build_stateful_sets(kind, {})[name]
    postpone_spread(stateful_set, build_earlier(kind, name))
    assert compute_digest(stateful_set["spec"]["template"]) == EARLIER_TEMPLATES[kind, name]


def test_pods_that_restart_anyway_get_the_spread() -> None:
    stateful_set = build_stateful_sets("ReplicatedStore", {}, "next:2")["demo-db"]
    postpone_spread(stateful_set, build_earlier("ReplicatedStore", "demo-db"))
    assert list_spread_keys(get_pod(stateful_set)) == [ZONE, NODE]


@pytest.mark.parametrize("fields", [{"topologySpreadConstraints": [BY_ZONE]}, {"affinity": NODE_AFFINITY}])
def test_the_spread_comes_back_when_the_users_fields_are_removed(fields: Object) -> None:
    stateful_set = build_stateful_sets("LockComparison", {})["demo-etcd"]
    postpone_spread(stateful_set, build_stateful_sets("LockComparison", fields)["demo-etcd"])
    assert stateful_set == build_stateful_sets("LockComparison", {})["demo-etcd"]


# With an API server.


@pytest.fixture
async def lab(members: list[Any]) -> AsyncIterator[Lab]:
    for member in members:
        member.leader = "demo-0"
    members[0].role = "leader"
    async with running_lab(members, settings=Settings(load_scheduling=DEFAULTS)) as running:
        yield running


REDLOCK = {"backends": [{"type": "redlock", "servers": 3}], "record": False}


@pytest.mark.slow
async def test_lock_servers_outlast_the_upgrade_and_roll_for_a_new_field(lab: Lab) -> None:
    comparison = SYSTEMS["LockComparison"].resource.parse(lab.apply("LockComparison", "demo", REDLOCK))
    (servers,) = [
        c for c in build_server_children(comparison, "old") if c["metadata"]["name"] == "demo-redlock"
    ]
    del get_pod(servers)["affinity"]
    lab.services.cache.put(lab.registry.apply(servers, manager=FIELD_MANAGER))
    await until(lambda: lab.get("Pod", "demo-redlock-holder"))
    assert lab.get("StatefulSet", "demo-redlock")["metadata"]["generation"] == 1
    for kind, name in (("Pod", "demo-redlock-holder"), ("StatefulSet", "demo-guard")):
        assert get_pod(lab.get(kind, name))["nodeSelector"] == {"pool": "loads"}

    lab.apply("LockComparison", "demo", REDLOCK | {"tolerations": [TOLERATION]})
    await until(lambda: lab.deleted_pods == [f"demo-redlock-{index}" for index in (2, 1, 0)])
    assert list_spread_keys(get_pod(lab.get("StatefulSet", "demo-redlock"))) == [ZONE, NODE]


MISTAKES = {
    "nodeAfinity": {"affinity": {"nodeAfinity": {}}},
    "spec.tolerations[0].operator": {"tolerations": [{"key": "a", "operator": "Is"}]},
    "16 KiB": {"tolerations": [{"key": "a" * 20_000}]},
}


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "word"), list(zip(KINDS, MISTAKES, strict=False)))
async def test_a_mistake_shows_in_the_status_and_reaches_no_stateful_set(
    lab: Lab, kind: str, word: str
) -> None:
    lab.apply(kind, "demo", MISTAKES[word])
    await until(lambda: lab.condition(kind, "demo", "Ready").get("reason") == INVALID_POD)
    assert_mentions(lab.condition(kind, "demo", "Ready")["message"], word)
    assert lab.registry.list("statefulsets.apps", NAMESPACE) == []


@pytest.mark.slow
async def test_a_load_reports_its_mistake_and_starts_once_it_is_corrected(lab: Lab) -> None:
    lab.apply("RaftCluster", "demo", {})
    spec = {"system": {"kind": "RaftCluster", "name": "demo"}}
    lab.apply("LoadTest", "demo", spec | MISTAKES["nodeAfinity"])
    await until(lambda: lab.condition("LoadTest", "demo", "Ready").get("reason") == INVALID_POD)
    assert_mentions(lab.condition("LoadTest", "demo", "Ready")["message"], "nodeAfinity")

    lab.apply("LoadTest", "demo", spec)
    await until(lambda: lab.get("Pod", "demo-load"))
    assert get_pod(lab.get("Pod", "demo-load"))["nodeSelector"] == {"pool": "loads"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "spec", "pod"),
    [("ShardedStore", {"nodes": 3}, "demo-1"), ("LockComparison", REDLOCK, "demo-redlock-1")],
)
async def test_a_member_that_cannot_be_scheduled_says_why(
    lab: Lab, kind: str, spec: Object, pod: str
) -> None:
    lab.apply(kind, "demo", spec)
    await until(lambda: lab.get("Pod", pod))
    unscheduled = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable"}
    unscheduled["message"] = "no pool" + " fits" * 40
    lab.registry.patch(
        "pods", NAMESPACE, pod, {"status": {"conditions": [unscheduled]}}, subresource="status"
    )
    await until(
        lambda: f"{pod}: Unschedulable: no pool" in lab.condition(kind, "demo", "Ready").get("message", "")
    )
    assert lab.condition(kind, "demo", "Ready")["message"].count("no pool") == 1
