"""Which pods an ExistingSystem means."""

import json
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.existing.problem import Unsuitable
from faultlab_operator.systems.existing.resource import ExistingSystem, PodSelector
from faultlab_operator.systems.existing.selection import find_external_pods, format_selector, matches_selector
from faultlab_operator.systems.existing.status import (
    build_refused_status,
    build_service_status,
    build_store_status,
)

from tests.support.sentences import assert_mentions

LABELS = {"app": "etcd", "tier": "data"}
MANIFEST = {
    "kind": "ExistingSystem",
    "metadata": {"name": "etcd", "namespace": "lab"},
    "spec": {"selector": {"matchLabels": {"app": "etcd"}}, "speaks": "etcd"},
}
CONTAINER = {"name": "etcd", "ports": [{"name": "client", "containerPort": 2379}, {"containerPort": 2380}]}
MAKER: dict[str, Any] = {
    "kind": "StatefulSet",
    "metadata": {"name": "etcd", "namespace": "lab"},
    "spec": {
        "replicas": 11,
        "template": {"metadata": {"labels": LABELS}, "spec": {"containers": [CONTAINER]}},
    },
}


@pytest.mark.parametrize(
    ("expression", "selected", "words"),
    [
        ({"key": "tier", "operator": "In", "values": ["data", "x"]}, True, "tier in (data,x)"),
        ({"key": "tier", "operator": "NotIn", "values": ["data"]}, False, "tier notin (data)"),
        ({"key": "zone", "operator": "NotIn", "values": ["a"]}, True, "zone notin (a)"),
        ({"key": "zone", "operator": "Exists"}, False, "zone"),
        ({"key": "zone", "operator": "DoesNotExist"}, True, "!zone"),
    ],
)
def test_expressions_mean_what_they_mean_to_kubectl(
    expression: dict[str, Any], selected: bool, words: str
) -> None:
    selector = PodSelector.model_validate({"matchExpressions": [expression]})
    assert matches_selector(selector, LABELS) is selected
    assert format_selector(selector) == words


def test_a_member_that_its_statefulset_is_about_to_make_is_still_a_member() -> None:
    system = ExistingSystem.parse(MANIFEST)
    maker = MAKER | {"spec": MAKER["spec"] | {"replicas": 3, "ordinals": {"start": 9}}}
    pod = {
        "kind": "Pod",
        "metadata": {"name": "etcd-10", "namespace": "lab", "labels": LABELS, "uid": "u"},
        "spec": {"containers": [{"name": "sidecar"}, CONTAINER]},
        "status": {
            "podIP": "10.0.0.1",
            "containerStatuses": [
                {"name": "sidecar", "state": {"running": {"startedAt": "2026-01-02T00:00:00Z"}}},
                {"name": "etcd", "state": {"running": {"startedAt": "2026-01-01T00:00:00Z"}}},
            ],
        },
    }
    found = find_external_pods(system, [pod], [maker])
    assert [(external.name, external.address) for external in found] == [
        ("etcd-9", None), ("etcd-10", "10.0.0.1"), ("etcd-11", None),
    ]  # fmt: skip
    assert found[1].started_at == "2026-01-01T00:00:00Z", "of the container that serves clients"
    assert found[1].ports == ("2379 (client)", "2380")
    selected = SYSTEMS["ExistingSystem"].topology.selects
    assert selected is not None
    assert selected(MANIFEST, pod)
    assert selected(MANIFEST, maker)
    assert not selected(MANIFEST, pod | {"metadata": pod["metadata"] | {"namespace": "another"}})  # type: ignore[operator]


def test_the_restart_of_a_sidecar_in_the_stores_image_is_no_restart_of_the_member() -> None:
    backup = {"name": "backup", "image": "etcd:3", "command": ["sh", "-c", "/backup.sh"]}
    starts = {"backup": "2026-01-02T00:00:00Z", "etcd": "2026-01-01T00:00:00Z"}
    statuses = [{"name": name, "state": {"running": {"startedAt": at}}} for name, at in starts.items()]
    pod = {
        "metadata": {"name": "etcd-0", "namespace": "lab", "labels": LABELS},
        "spec": {"containers": [backup, {"name": "etcd", "image": "etcd:3"}]},
        "status": {"containerStatuses": statuses},
    }
    (found,) = find_external_pods(ExistingSystem.parse(MANIFEST), [pod], [])
    assert found.started_at == starts["etcd"]


def pod_of(name: str, owner: tuple[str, str] | None, labels: dict[str, str]) -> dict[str, Any]:
    owners = [{"kind": owner[0], "name": owner[1], "controller": True}] if owner else []
    return {"metadata": {"name": name, "labels": LABELS | labels, "ownerReferences": owners}}


@pytest.mark.parametrize(
    ("owner", "labels", "workload"),
    [
        (("ReplicaSet", "web-5d8"), {"pod-template-hash": "5d8"}, ("Deployment", "web")),
        (("ReplicaSet", "web-5d8"), {"rollouts-pod-template-hash": "5d8"}, ("Rollout", "web")),
        (("ReplicaSet", "web-5d8"), {}, ("ReplicaSet", "web-5d8")),
        (("Cluster", "db"), {}, ("Cluster", "db")),
        (None, {}, ("Pod", "one")),
    ],
)
def test_the_status_names_each_members_workload(
    owner: tuple[str, str] | None, labels: dict[str, str], workload: tuple[str, str]
) -> None:
    system = ExistingSystem.parse(MANIFEST)
    pods = find_external_pods(system, [pod_of("one", owner, labels)], [])
    status = build_service_status(system, pods, None, datetime.now(UTC))
    assert SYSTEMS["ExistingSystem"].topology.workloads({"status": status.wire()}) == {"one": workload}


def test_a_system_has_250_pods_and_no_more() -> None:
    system = ExistingSystem.parse(MANIFEST)
    pods = [pod_of(f"{'w' * 59}-{index}", ("DaemonSet", "w" * 59), {}) for index in range(251)]
    status = build_service_status(system, find_external_pods(system, pods[:250], []), None, datetime.now(UTC))
    assert status.ready_members == "0/250"
    assert status.conditions[1].message.endswith("-7 and 242 more")
    assert len(json.dumps(status.wire())) < 150_000
    with pytest.raises(Unsuitable, match="more than 250 pods"):
        find_external_pods(system, pods, [])


def test_a_rollouts_surge_does_not_cost_a_full_system_its_members() -> None:
    def pods(template_hash: str, count: int) -> list[dict[str, Any]]:
        owner, labels = ("ReplicaSet", f"web-{template_hash}"), {"pod-template-hash": template_hash}
        return [pod_of(f"web-{template_hash}-{index}", owner, labels) for index in range(count)]

    system, old, new = ExistingSystem.parse(MANIFEST), pods("old", 250), pods("new", 63)
    system.status = build_service_status(system, find_external_pods(system, old, []), None, datetime.now(UTC))
    names = [pod.name for pod in find_external_pods(system, [*new, *old[10:]], [])]
    assert (len(names), sum("-old-" in name for name in names)) == (250, 240)


def test_a_system_between_its_old_pod_and_the_new_one_is_not_refused() -> None:
    system, now, pod = ExistingSystem.parse(MANIFEST), datetime.now(UTC), pod_of("old", None, {})
    pod["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    accepted = []
    for pods, after_s in (([pod], 0), ([], 30), ([], 31), ([], 34)):
        with pytest.raises(Unsuitable) as caught:
            find_external_pods(system, pods, [])
        system.status = build_refused_status(system, caught.value, now + timedelta(seconds=after_s))
        accepted.append(system.status.conditions[0].status)
    assert accepted == ["True", "Unknown", "Unknown", "False"]


def test_the_status_says_why_a_pod_does_not_start() -> None:
    system, now = ExistingSystem.parse(MANIFEST), datetime.now(UTC)
    state = {"waiting": {"reason": "ImagePullBackOff", "message": "no such image"}}
    pod = pod_of("one", None, {}) | {"status": {"containerStatuses": [{"name": "etcd", "state": state}]}}
    pods = find_external_pods(system, [pod], [])
    for status in (
        build_service_status(system, pods, None, now),
        build_store_status(system, pods, {}, {}, now),
    ):
        assert_mentions(
            status.conditions[1].message, "not ready: one", "one: ImagePullBackOff: no such image"
        )


def test_a_new_problem_does_not_inherit_the_age_of_an_earlier_one() -> None:
    system, start = ExistingSystem.parse(MANIFEST), datetime(2026, 1, 2, tzinfo=UTC)
    since = []
    for minutes, reason in enumerate(("NoAnswer", "NoAnswer", "NoDatabase", "NoDatabase")):
        system.status = build_refused_status(
            system, Unsuitable(reason, "why"), start + timedelta(minutes=minutes)
        )
        since.append(datetime.fromisoformat(system.status.conditions[0].last_transition_time).minute)
    assert since == [0, 0, 2, 2]
