"""A scenario scales its own Deployments and StatefulSets, and changes their images."""

import asyncio
from collections.abc import Callable
from copy import deepcopy
from pathlib import Path
from typing import Any

import pytest

from faultlab.contract.load import FOLLOW_MEMBERS
from faultlab_kube.merge_patch import apply_merge_patch
from faultlab_operator.core import Key
from faultlab_operator.scenario.dry_run import find_unsupported_expectations
from faultlab_operator.scenario.manifests import build_load_manifest
from faultlab_operator.scenario.raw.changes import describe_pending_change, find_change_errors
from faultlab_operator.scenario.reconciler import ScenarioReconciler
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.scenario.spec_patches import build_changed_manifests

from tests.support.sentences import Fact, Mentioning, find_mention
from tests.unit.operator.idle_time import skip_idle_time
from tests.unit.operator.scenario.surroundings import NAMESPACE, JudgeHere, Lab, events_of, run

CONTAINERS = [{"name": "web", "image": "web:1", "args": ["-v"]}, {"name": "proxy", "image": "proxy:1"}]
WEB = {
    "apiVersion": "apps/v1",
    "kind": "Deployment",
    "metadata": {"name": "web"},
    "spec": {"replicas": 2, "template": {"spec": {"containers": CONTAINERS}}},
}
KEY = Key("Deployment", NAMESPACE, "web")


def containers(*entries: Any) -> dict[str, Any]:
    return {"template": {"spec": {"containers": list(entries)}}}


NEW_IMAGE = containers({"name": "web", "image": "web:2"})


def spec_of(*changes: dict[str, Any], workload: dict[str, Any] = WEB) -> dict[str, Any]:
    """Returns a spec in which the changes are three seconds apart."""
    system = {"kind": workload["kind"], "name": "web"}
    return {
        "systems": [{"kind": "RaftCluster", "metadata": {"name": "demo"}}, workload],
        "load": {"system": {"kind": "RaftCluster", "name": "demo"}},
        "timeline": [],
        "changes": [{"at": f"{3 * n}s", "system": system, "spec": spec} for n, spec in enumerate(changes)],
        "expect": [{"check": "linearizable"}],
    }


def parse(spec: dict[str, Any]) -> Scenario:
    return Scenario.parse({"metadata": {"name": "run", "namespace": NAMESPACE, "uid": "u"}, "spec": spec})


@pytest.mark.parametrize(
    ("change", "says"),
    [
        ({"image": "web:2"}, ["spec.image", "containers: [{name: NAME, image: IMAGE}]"]),
        ({"template": {"spec": {"hostPID": True}}}, ["spec.template.spec.hostPID", "cannot be changed"]),
        ({"template": {"metadata": {"labels": {}}}}, ["spec.template.metadata"]),
        ({"template": "web:2"}, ["spec.template", "cannot be changed"]),
        (containers("web:2"), ["spec.template.spec.containers"]),
        (containers({"name": "web", "image": "web:2", "command": ["sh"]}), ["containers[0].command"]),
        (containers({"name": "wob", "image": "web:2"}), ["web or proxy"]),
        (containers({"name": "web"}), ["needs an image"]),
        ({"replicas": 10}, ["at most 9"]),
        ({}, ["changes nothing"]),
    ],
)
def test_anything_but_replicas_and_images_is_refused_with_advice(change: Any, says: list[Fact]) -> None:
    errors = find_change_errors(parse(spec_of({"replicas": 0, **NEW_IMAGE}, change)))
    assert errors == [Mentioning("changes[1]", *says)]


@pytest.mark.parametrize("strategy", [{"type": "OnDelete"}, {"rollingUpdate": {"partition": 1}}])
def test_a_new_image_is_refused_if_the_stateful_set_would_never_roll_it_out(strategy: Any) -> None:
    workload: dict[str, Any] = deepcopy({**WEB, "kind": "StatefulSet"})
    workload["spec"]["updateStrategy"] = strategy
    errors = find_change_errors(parse(spec_of({"replicas": 3}, NEW_IMAGE, workload=workload)))
    assert errors == [Mentioning("changes[1]", "updateStrategy")]


def test_a_new_image_leaves_the_other_fields_and_containers_as_they_were_created() -> None:
    scaled, upgraded = build_changed_manifests(parse(spec_of({"replicas": 3}, NEW_IMAGE)))
    expected = deepcopy(scaled["spec"])
    expected["template"]["spec"]["containers"][0]["image"] = "web:2"
    assert upgraded["spec"] == expected
    assert expected["replicas"] == 3


def test_the_period_change_needs_a_change_to_a_workload() -> None:
    expect = [{"check": "errorRate", "during": "change", "atMost": "0"}]
    assert find_unsupported_expectations(parse({**spec_of(NEW_IMAGE), "expect": expect})) == []
    assert find_unsupported_expectations(parse({**spec_of(), "expect": expect})) == [
        Mentioning("expect[0]", "changes")
    ]


def test_by_default_a_service_is_bounded_during_and_after_the_change() -> None:
    expectations = parse({**spec_of(NEW_IMAGE), "expect": None}).spec.expectations
    assert [expectation.during for expectation in expectations] == ["change", "after"]


@pytest.mark.parametrize(("change", "follows"), [({"replicas": 3}, True), (NEW_IMAGE, False)])
def test_the_load_follows_the_members_only_if_their_number_changes(change: Any, follows: bool) -> None:
    metadata = build_load_manifest(parse(spec_of(change)), 1)["metadata"]
    assert (FOLLOW_MEMBERS in metadata.get("annotations", {})) == follows


def rolled_out(workload: dict[str, Any]) -> dict[str, Any]:
    counts = dict.fromkeys(("replicas", "updatedReplicas", "availableReplicas"), workload["spec"]["replicas"])
    generation = workload["metadata"].get("generation", 1)
    return {**workload, "status": {"observedGeneration": generation, **counts}}


@pytest.mark.parametrize(("owner", "is_pending"), [("web-abc", True), ("web-api-abc", False)])
def test_a_rollout_lasts_until_its_own_old_pods_have_ended(owner: str, is_pending: bool) -> None:
    metadata = {
        "name": f"{owner}-x",
        "labels": {"pod-template-hash": "abc"},
        "ownerReferences": [{"kind": "ReplicaSet", "name": owner, "controller": True}],
        "deletionTimestamp": "2026-01-31T00:00:00Z",
    }
    assert bool(describe_pending_change(rolled_out(WEB), [{"metadata": metadata}])) == is_pending


@pytest.fixture
async def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    """Returns a lab whose Deployment rolls out at once, unless it has the image `broken`."""
    skip_idle_time(asyncio.get_running_loop(), monkeypatch, has_sockets=False)
    monkeypatch.setattr("faultlab_operator.scenario.run.JudgeProcess", JudgeHere)
    made = Lab(tmp_path)

    def control(key: Key, _before: Any, now: Any) -> None:
        if key != KEY or now is None:
            return
        wanted = rolled_out(now)
        if now["spec"]["template"]["spec"]["containers"][0]["image"] == "broken":
            wanted["status"]["updatedReplicas"] = 0
        if wanted != now:
            made.kube.put(wanted)

    async def patch(kind: str, namespace: str, name: str, fields: Any) -> dict[str, Any]:
        generation = get_workload(made)["metadata"]["generation"] + 1
        return await plain_patch(
            kind, namespace, name, apply_merge_patch(fields, {"metadata": {"generation": generation}})
        )

    plain_patch = made.kube.patch
    monkeypatch.setattr(made.kube, "patch", patch)
    made.cache.listen(control)
    return made


async def play(lab: Lab, spec: dict[str, Any], meddle: Callable[[], object] = dict) -> dict[str, Any]:
    """Runs the scenario, and calls `meddle` just before its first change. Returns the last status."""
    key = await lab.scenario(**spec, cleanup="never")
    reconciler = ScenarioReconciler(lab.services, lab.store)
    await run(lab, key, reconciler, until="Fault")
    meddle()
    status = await run(lab, key, reconciler, poll_s=0.5)
    await reconciler.close()
    return status


def get_workload(lab: Lab) -> dict[str, Any]:
    return deepcopy(dict(lab.cache.get(*KEY) or {}))


async def test_a_restarted_operator_applies_and_reports_each_change_once(lab: Lab) -> None:
    key = await lab.scenario(**spec_of({"replicas": 3}, NEW_IMAGE), cleanup="never")
    first = ScenarioReconciler(lab.services, lab.store)
    await run(lab, key, first, until="Fault")
    for _ in range(2):
        await first.reconcile(key)
    await first.close()
    assert get_workload(lab)["spec"]["replicas"] == 3
    second = ScenarioReconciler(lab.services, lab.store)
    await run(lab, key, second)
    await second.close()
    pod = get_workload(lab)["spec"]["template"]["spec"]
    assert [container["image"] for container in pod["containers"]] == ["web:2", "proxy:1"]
    events = [event for event in events_of(lab) if event.type.startswith("Rollout")]
    assert [event.type for event in events] == ["RolloutStarted", "RolloutCompleted"] * 2
    assert [event.message for event in events[::2]] == [Mentioning("3 replicas"), Mentioning("web:2")]


async def test_a_workload_that_is_no_longer_the_scenarios_is_not_changed(lab: Lab) -> None:
    def replace_workload() -> None:
        lab.kube.put({**get_workload(lab), "metadata": {"name": "web", "namespace": NAMESPACE}})

    status = await play(lab, spec_of({"replicas": 3}), replace_workload)
    assert get_workload(lab)["spec"]["replicas"] == 2
    find_mention(status["reasons"], "Deployment web", "replaced")


@pytest.mark.slow
@pytest.mark.parametrize("deadline", [{"progressDeadlineSeconds": 70}, {}])
async def test_a_rollout_that_stands_still_ends_the_run_at_its_deadline_or_the_timeout(
    lab: Lab, deadline: dict[str, int]
) -> None:
    workload: dict[str, Any] = deepcopy(WEB)
    workload["spec"] |= deadline
    spec = spec_of(containers({"name": "web", "image": "broken"}), workload=workload)
    status = await play(lab, {**spec, "timeout": "100s"})
    reason = find_mention(status["reasons"], "rollout of web", "0 of 2")
    assert ("timeout" in str(reason)) == (not deadline)
    assert "Settle" not in [phase["name"] for phase in status["phases"]]


@pytest.mark.slow
async def test_a_later_change_can_roll_a_broken_image_back(lab: Lab) -> None:
    spec = spec_of(containers({"name": "web", "image": "broken"}), NEW_IMAGE)
    spec["changes"][1]["at"] = "70s"
    status = await play(lab, spec)
    assert "Settle" in [phase["name"] for phase in status["phases"]]
