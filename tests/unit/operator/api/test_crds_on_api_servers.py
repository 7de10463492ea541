"""What an API server makes of the CRDs: good specs in, bad ones refused with what to write instead."""

import json
import uuid
from pathlib import Path
from typing import Any, get_args

import pytest

from faultlab_kube.quantities import parse_quantity
from faultlab_operator.faults.partition.resource import TopologyType
from faultlab_operator.kinds import KINDS
from faultlab_operator.resources.base import API_VERSION
from faultlab_operator.scenario.manifests import build_all_manifests
from faultlab_operator.scenario.resource import Scenario

from tests.support import ROOT
from tests.support.sentences import Fact, assert_mentions
from tests.support.yaml_files import read_all_yaml, read_yaml

HERE = Path(__file__).parent
GOOD = read_yaml(HERE / "good_specs.yaml")
BAD = read_yaml(HERE / "bad_specs.yaml")
BAD_COMPONENTS = read_yaml(HERE / "bad_parts.yaml")
MANIFESTS = [
    file
    for folder in ("chaos/faults", "chaos/scenarios", "tests/e2e/broken", "tests/e2e/scenarios")
    for file in sorted((ROOT / folder).glob("*.yaml"))
]


def whole(resource: dict[str, Any]) -> dict[str, Any]:
    """Returns a copy of the resource with an API version and a namespace."""
    resource = json.loads(json.dumps(resource))
    return {
        "apiVersion": API_VERSION,
        **resource,
        "metadata": {"namespace": "default", **resource["metadata"]},
    }


@pytest.mark.slow
@pytest.mark.parametrize("case", GOOD, ids=lambda case: case["name"])
def test_good_spec_is_taken_and_understood_by_the_models(api: Any, case: dict[str, Any]) -> None:
    answer = api.create(whole(case["resource"]))
    assert answer.accepted, answer.message
    api.delete(case["resource"]["kind"], case["resource"]["metadata"]["name"])
    understood = KINDS[case["resource"]["kind"]].parse(answer.obj)
    manifests = build_all_manifests(understood, seed=1) if isinstance(understood, Scenario) else []
    assert [tried.message for manifest in manifests if not (tried := api.validate(manifest)).accepted] == []


@pytest.mark.slow
@pytest.mark.parametrize("case", GOOD, ids=lambda case: case["name"])
def test_defaults_of_the_server_are_those_of_the_models(api: Any, case: dict[str, Any]) -> None:
    model = KINDS[case["resource"]["kind"]]
    answer = api.create(whole(case["resource"]))
    assert answer.accepted, answer.message
    api.delete(case["resource"]["kind"], case["resource"]["metadata"]["name"])
    ours: Any = model.parse(whole(case["resource"]))
    assert ours.spec.wire() == answer.obj["spec"]


@pytest.mark.slow
@pytest.mark.parametrize("file", MANIFESTS, ids=lambda file: file.stem)
def test_every_manifest_that_the_project_offers_is_taken(api: Any, file: Path) -> None:
    for manifest in read_all_yaml(file):
        answer = api.create(whole(manifest))
        assert answer.accepted, answer.message
        children = (
            build_all_manifests(Scenario.parse(answer.obj), seed=1) if manifest["kind"] == "Scenario" else []
        )
        assert [tried.message for child in children if not (tried := api.validate(child)).accepted] == []
        api.delete(manifest["kind"], manifest["metadata"]["name"])


def test_every_topology_has_a_manifest_to_start_from() -> None:
    faults = [read_yaml(file) for file in (ROOT / "chaos/faults").glob("*.yaml")]
    covered = {fault["spec"]["topology"]["type"] for fault in faults if fault["kind"] == "NetworkPartition"}
    assert covered == set(get_args(TopologyType))


@pytest.mark.slow
@pytest.mark.parametrize("case", BAD, ids=lambda case: case["name"])
def test_bad_spec_is_refused_with_a_remedy(api: Any, case: dict[str, Any]) -> None:
    answer = api.create(whole(case["resource"]))
    if answer.accepted:
        api.delete(case["resource"]["kind"], case["resource"]["metadata"]["name"])
    assert not answer.accepted
    message = json.loads(answer.message)["message"]
    for phrase in case["says"]:
        assert phrase in message


@pytest.mark.slow
@pytest.mark.parametrize("case", BAD_COMPONENTS, ids=lambda case: case["name"])
def test_what_is_wrong_inside_a_scenario_is_reported_when_its_parts_are_tried(
    api: Any, case: dict[str, Any]
) -> None:
    stored = api.create(whole(case["resource"]))
    assert stored.accepted, stored.message
    answers = [api.validate(manifest) for manifest in build_all_manifests(Scenario.parse(stored.obj), seed=1)]
    api.delete("Scenario", case["resource"]["metadata"]["name"])
    refused = [json.loads(answer.message)["message"] for answer in answers if not answer.accepted]
    assert len(refused) == 1
    for expected in case["says"]:
        assert expected in refused[0]


def test_amounts_may_be_numbers_as_in_every_pod(api: Any) -> None:
    resources = {"requests": {"cpu": 1, "memory": "64Mi"}, "limits": {"cpu": 2, "memory": 268435456}}
    spec = {"storage": {"size": 268435456}, "resources": resources}
    made = api.create(whole({"kind": "RaftCluster", "metadata": {"name": "numbers"}, "spec": spec}))
    api.delete("RaftCluster", "numbers")
    assert made.accepted, made.message
    cluster: Any = KINDS["RaftCluster"].parse(made.obj)
    assert cluster.spec.resources.limits.wire() == {"cpu": "2", "memory": "268435456"}
    assert parse_quantity(cluster.spec.storage.size) == 2**28


def test_replicas_can_be_changed_to_another_odd_number(api: Any) -> None:
    made = api.create(whole({"kind": "RaftCluster", "metadata": {"name": "grown"}, "spec": {"replicas": 3}}))
    made.obj["spec"]["replicas"] = 5
    grown = api.update(made.obj)
    grown.obj["spec"]["replicas"] = 4
    even = api.update(grown.obj)
    api.delete("RaftCluster", "grown")
    assert grown.accepted, grown.message
    assert not even.accepted
    assert "write 1, 3, 5, 7 or 9" in even.message


def test_other_settings_of_a_cluster_can_be_changed(api: Any) -> None:
    made = api.create(whole({"kind": "RaftCluster", "metadata": {"name": "tuned"}}))
    made.obj["spec"]["electionTimeout"] = "1s"
    answer = api.update(made.obj)
    api.delete("RaftCluster", "tuned")
    assert answer.accepted, answer.message
    assert answer.obj["metadata"]["generation"] == 2


@pytest.mark.parametrize("field", ["replicas", "storage"], ids=["declared", "of the system's kind alone"])
def test_a_scenario_cannot_be_changed_and_the_refusal_says_what_to_do(api: Any, field: str) -> None:
    scenarios = (case for case in GOOD if case["resource"]["kind"] == "Scenario")
    case = next(case for case in scenarios if "systems" in case["resource"]["spec"])
    made = api.create(whole(case["resource"]))
    same = api.update(made.obj)
    changed = json.loads(json.dumps(same.obj))
    changed["spec"]["systems"][0]["spec"][field] = {"replicas": 3, "storage": {"size": "1Gi"}}[field]
    answer = api.update(changed)
    api.delete("Scenario", case["resource"]["metadata"]["name"])
    assert same.accepted, same.message
    assert not answer.accepted
    assert_mentions(answer.message, "delete", "apply")


def test_a_partition_can_be_paused_but_not_changed(api: Any) -> None:
    case = next(case for case in GOOD if case["resource"]["kind"] == "NetworkPartition")
    made = api.create(whole(case["resource"]))
    made.obj["spec"]["paused"] = True
    paused = api.update(made.obj)
    assert paused.accepted, paused.message
    paused.obj["spec"]["duration"] = "20s"
    answer = api.update(paused.obj)
    api.delete("NetworkPartition", case["resource"]["metadata"]["name"])
    assert not answer.accepted
    assert "delete it (which heals it)" in answer.message


def _begun_load(api: Any, phase: str) -> dict[str, Any]:
    """Returns a LoadTest whose pod was started."""
    system = {"kind": "RaftCluster", "name": "demo"}
    made = api.create(whole({"kind": "LoadTest", "metadata": {"name": "begun"}, "spec": {"system": system}}))
    made.obj["status"] = {"pod": "begun-load", "phase": phase}
    return dict(api.update(made.obj, "status").obj)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("phase", "change", "says"),
    [
        ("Running", {"users": 4, "arrival": {"mode": "constantRate", "operationsPerSecond": 50}}, []),
        ("Running", {"mix": {"read": 1}, "keys": {"count": 7}}, []),
        ("Running", {"keys": {"valueBytes": 7}}, ["spec.keys.valueBytes is fixed"]),
        ("Running", {"seed": 7}, ["spec.seed is fixed"]),
        ("Stopped", {"workers": 2}, ["delete the LoadTest", "apply"]),
        ("Finished", {"users": 4}, ["this load is over"]),
    ],
)
def test_a_load_that_has_begun_can_change_in_what_it_follows(
    api: Any, phase: str, change: dict[str, Any], says: list[Fact]
) -> None:
    load = _begun_load(api, phase)
    answer = api.update({**load, "spec": {**load["spec"], **change}})
    api.delete("LoadTest", "begun")
    assert answer.accepted == (not says)
    assert_mentions(answer.message, *says)


def test_a_load_that_waits_can_change_in_everything(api: Any) -> None:
    system = {"kind": "RaftCluster", "name": "demo"}
    made = api.create(whole({"kind": "LoadTest", "metadata": {"name": "waits"}, "spec": {"system": system}}))
    made.obj["spec"] |= {"mix": {"read": 1}, "seed": 7, "system": {**system, "name": "other"}}
    answer = api.update(made.obj)
    api.delete("LoadTest", "waits")
    assert answer.accepted, answer.message


def test_status_is_a_subresource_and_leaves_the_generation_alone(api: Any) -> None:
    made = api.create(whole({"kind": "RaftCluster", "metadata": {"name": "seen"}}))
    made.obj["status"] = {
        "leader": "seen-0",
        "term": 3,
        "readyMembers": "3/3",
        "conditions": [{"type": "Ready", "status": "True", "reason": "AllMembersReady", "message": "all"}],
        "members": [
            {"name": "seen-0", "id": "seen-0", "part": "voter", "reachable": True, "ready": True, "term": 3},
            {"name": "seen-3", "id": "seen-3#17", "part": "joining", "reachable": False},
        ],
        "configuration": {
            "index": 17,
            "voters": [{"name": "seen-0", "id": "seen-0"}],
            "learners": [{"name": "seen-3", "id": "seen-3#17"}],
            "joint": False,
        },
    }
    answer = api.update(made.obj, "status")
    api.delete("RaftCluster", "seen")
    assert answer.accepted, answer.message
    assert answer.obj["status"]["leader"] == "seen-0"
    assert answer.obj["metadata"]["generation"] == 1


def test_unknown_fields_are_pruned(api: Any) -> None:
    made = api.create(whole({"kind": "RaftCluster", "metadata": {"name": "odd"}, "spec": {"colour": "red"}}))
    if made.accepted:
        api.delete("RaftCluster", "odd")
    assert made.accepted, made.message
    assert "colour" not in made.obj["spec"]


CHILDREN = [
    pytest.param(child, id=f"{file.stem} {child['kind']}")
    for file in sorted((HERE.parent / "children" / "golden").iterdir())
    for child in read_all_yaml(file)
]


@pytest.mark.parametrize("child", CHILDREN)
def test_rendered_child_is_taken(api: Any, child: dict[str, Any]) -> None:
    name = f"taken-{uuid.uuid4().hex[:8]}"
    answer = api.take({**child, "metadata": {**child["metadata"], "name": name, "namespace": "default"}})
    assert answer.accepted, answer.message
