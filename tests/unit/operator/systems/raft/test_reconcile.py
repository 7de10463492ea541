"""A RaftCluster from its manifest to its status, on the embedded API with members of the test's own."""

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest

from faultlab.contract.member import PeerProgress
from faultlab_operator.children.apply import REAPPLY_S
from faultlab_operator.children.common import IMAGE_ID
from faultlab_operator.core import Key, Settings
from faultlab_operator.faults.pod.workloads import RESTARTED_AT
from faultlab_operator.systems.raft.children import build_raft_selector
from faultlab_operator.systems.raft.resource import RaftCluster

from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.lab import NAMESPACE, Lab, running_lab

pytestmark = pytest.mark.usefixtures("short_waits")


@pytest.fixture
async def lab(members: list[Any]) -> AsyncIterator[Lab]:
    async with running_lab(members) as made:
        yield made


def elect(members: list[Any], leader: int, term: int) -> None:
    """Makes all members follow `leader`, and report it."""
    for index, member in enumerate(members):
        member.term, member.leader, member.ready = term, members[leader].name, True
        member.role = "leader" if index == leader else "follower"
        member.peers = {}
    members[leader].peers = {
        member.name: PeerProgress(1, 0, "replicate") for member in members if member is not members[leader]
    }
    members[leader].emit("LeaderElected")


async def ready(lab: Lab) -> None:
    await until(lambda: lab.condition("RaftCluster", "demo", "Ready").get("status") == "True")


async def test_a_cluster_becomes_ready_and_says_who_leads(lab: Lab, members: list[Any]) -> None:
    elect(members, 1, 4)
    lab.apply("RaftCluster", "demo", {"replicas": 3})
    await ready(lab)
    cluster = lab.get("RaftCluster", "demo")
    assert cluster is not None
    status = cluster["status"]
    assert (status["leader"], status["term"], status["readyMembers"]) == ("demo-1", 4, "3/3")
    assert (status["replicas"], status["readyReplicas"], status["observedGeneration"]) == (3, 3, 1)
    assert [member["role"] for member in status["members"]] == ["follower", "leader", "follower"]
    assert lab.condition("RaftCluster", "demo", "Available")["status"] == "True"
    assert lab.condition("RaftCluster", "demo", "Progressing")["reason"] == "Complete"


async def test_the_operator_leaves_no_finalizer_and_no_annotation(lab: Lab, members: list[Any]) -> None:
    elect(members, 0, 1)
    lab.apply("RaftCluster", "demo", {})
    await ready(lab)
    for kind in ("RaftCluster", "StatefulSet", "Service", "PodDisruptionBudget"):
        found = lab.get(kind, "demo")
        assert found is not None, kind
        assert not found["metadata"].get("finalizers"), kind
        assert not found["metadata"].get("annotations"), kind
    assert lab.get("ConfigMap", "demo-config") is not None


@pytest.mark.slow
async def test_a_settled_cluster_is_not_written_to(lab: Lab, members: list[Any]) -> None:
    elect(members, 0, 1)
    lab.apply("RaftCluster", "demo", {})
    await ready(lab)
    await until(lambda: lab.condition("RaftCluster", "demo", "Progressing").get("reason") == "Complete")
    before = lab.get("RaftCluster", "demo")
    polls = members[0].polls
    members[0].emit("Applied", index=100, digest="x")
    with lab.services.members.poll_fast(Key("RaftCluster", NAMESPACE, "demo")):
        await until(lambda: members[0].polls >= polls + 3)
    assert lab.get("RaftCluster", "demo") == before


async def test_a_new_leader_is_in_the_status_and_in_an_event(lab: Lab, members: list[Any]) -> None:
    elect(members, 0, 1)
    lab.apply("RaftCluster", "demo", {})
    await ready(lab)
    members[1].emit("LeaderLost", detail="no heartbeat")
    members[2].emit("LeaderLost", detail="no heartbeat")
    elect(members, 2, 2)
    await until(lambda: (lab.get("RaftCluster", "demo") or {})["status"].get("leader") == "demo-2")
    await until(lambda: ("LeaderElected", "demo-2 leads term 2") in lab.events("demo"))
    lost = [message for reason, message in lab.events("demo") if reason == "LeaderLost"]
    assert len(lost) == 1, "each follower notices, and it is told once"
    assert "term 1" in lost[0]


async def test_a_leader_that_hands_over_is_in_an_event(lab: Lab, members: list[Any]) -> None:
    elect(members, 0, 1)
    lab.apply("RaftCluster", "demo", {})
    await ready(lab)
    members[0].emit("LeadershipTransfer", leader="demo-1", detail="begun")
    await until(lambda: ("LeadershipTransfer", "demo-0 hands over to demo-1 (begun)") in lab.events("demo"))


async def test_elections_before_the_operator_started_are_not_reported_again(
    lab: Lab, members: list[Any]
) -> None:
    elect(members, 0, 7)
    members[0].emit("LeaderElected", term=3, wall_time="2020-01-01T00:00:00.000000Z")
    lab.apply("RaftCluster", "demo", {})
    await until(lambda: ("LeaderElected", "demo-0 leads term 7") in lab.events("demo"))
    assert ("LeaderElected", "demo-0 leads term 3") not in lab.events("demo")


async def test_members_that_are_cut_off_are_named(lab: Lab, members: list[Any]) -> None:
    elect(members, 0, 1)
    lab.apply("RaftCluster", "demo", {})
    await ready(lab)
    members[2].ready, members[2].leader = False, None
    members[2].emit("LeaderLost")
    await until(lambda: lab.condition("RaftCluster", "demo", "Ready").get("status") == "False")
    assert "demo-2" in lab.condition("RaftCluster", "demo", "Ready")["message"]
    assert lab.condition("RaftCluster", "demo", "Available")["status"] == "True"


async def test_a_spec_that_only_the_operator_can_refuse_is_refused(lab: Lab, members: list[Any]) -> None:
    resources = {"requests": {"memory": "1Gi"}, "limits": {"memory": "512Mi"}}
    lab.apply("RaftCluster", "demo", {"resources": resources})
    await until(lambda: lab.condition("RaftCluster", "demo", "Ready"))
    condition = lab.condition("RaftCluster", "demo", "Ready")
    assert (condition["status"], condition["reason"]) == ("False", "InvalidSpec")
    assert_mentions(condition["message"], "smaller request", "larger limit")
    assert lab.get("StatefulSet", "demo") is None
    lab.apply("RaftCluster", "demo", {"resources": {"limits": {"memory": "2Gi"}}})
    elect(members, 0, 1)
    await ready(lab)


async def test_a_foreign_statefulset_of_the_same_name_is_left_alone(lab: Lab) -> None:
    lab.registry.create(
        "statefulsets.apps",
        {
            "metadata": {
                "name": "demo",
                "namespace": NAMESPACE,
                "labels": {"app.kubernetes.io/managed-by": "faultlab"},
            },
            "spec": {
                "serviceName": "x",
                "replicas": 0,
                "selector": {"matchLabels": {"a": "b"}},
                "template": {
                    "metadata": {"labels": {"a": "b"}},
                    "spec": {"containers": [{"name": "c", "image": "i"}]},
                },
            },
        },
    )
    lab.apply("RaftCluster", "demo", {})
    await until(lambda: lab.condition("RaftCluster", "demo", "Ready").get("reason") == "NameTaken")
    assert "another name" in lab.condition("RaftCluster", "demo", "Ready")["message"]
    assert lab.get("StatefulSet", "demo")["spec"]["replicas"] == 0  # type: ignore[index]


@pytest.mark.slow
async def test_a_changed_setting_is_rolled_out_one_member_at_a_time_and_the_leader_last(
    lab: Lab, members: list[Any]
) -> None:
    elect(members, 1, 1)
    lab.apply("RaftCluster", "demo", {"electionTimeout": "500ms"})
    await ready(lab)
    lab.apply("RaftCluster", "demo", {"electionTimeout": "1s"})
    await until(lambda: len(lab.deleted_pods) >= 3, within_s=15)
    await until(lambda: lab.condition("RaftCluster", "demo", "Progressing").get("reason") == "Complete")
    assert lab.deleted_pods == ["demo-2", "demo-0", "demo-1"]


@pytest.mark.slow
async def test_a_rollout_waits_for_a_member_that_is_behind(lab: Lab, members: list[Any]) -> None:
    elect(members, 0, 1)
    lab.apply("RaftCluster", "demo", {"electionTimeout": "500ms"})
    await ready(lab)
    members[0].peers = {**members[0].peers, "demo-1": PeerProgress(0, 0, "probe")}
    lab.apply("RaftCluster", "demo", {"electionTimeout": "1s"})
    await until(lambda: lab.condition("RaftCluster", "demo", "Progressing").get("reason") == "RollingOut")
    polls = members[0].polls
    with lab.services.members.poll_fast(Key("RaftCluster", NAMESPACE, "demo")):
        await until(lambda: members[0].polls > polls + 3)
    assert lab.deleted_pods == []
    elect(members, 0, 1)
    await until(lambda: lab.deleted_pods)


async def test_a_deleted_cluster_is_no_longer_followed(lab: Lab, members: list[Any]) -> None:
    elect(members, 0, 1)
    lab.apply("RaftCluster", "demo", {})
    await ready(lab)
    lab.registry.delete("raftclusters.faultlab.dev", NAMESPACE, "demo")
    await until(lambda: lab.services.members.get_views(Key("RaftCluster", NAMESPACE, "demo")) == {})


async def test_a_successor_waits_for_what_an_earlier_cluster_leaves_and_inherits_none_of_it(
    lab: Lab, members: list[Any]
) -> None:
    elect(members, 0, 1)
    lab.apply("RaftCluster", "demo", {})
    await ready(lab)
    lab.registry.delete("raftclusters.faultlab.dev", NAMESPACE, "demo")
    lab.apply("RaftCluster", "demo", {})  # at the same time
    reason = lambda: lab.condition("RaftCluster", "demo", "Ready").get("reason")  # noqa: E731
    await until(lambda: reason() == "WaitingForPredecessor")
    assert lab.services.members.get_views(Key("RaftCluster", NAMESPACE, "demo")) == {}
    assert "leader" not in lab.get("RaftCluster", "demo")["status"]  # type: ignore[index]


async def test_volumes_that_are_still_to_go_are_waited_for(lab: Lab, members: list[Any]) -> None:
    """Or the new members would begin with the data of the old ones."""
    elect(members, 0, 1)
    lab.make_claim("demo-0", build_raft_selector(RaftCluster.parse({"metadata": {"name": "demo"}})))
    owner = {"apiVersion": "apps/v1", "kind": "StatefulSet", "name": "demo", "uid": "an earlier one"}
    patch = {"metadata": {"ownerReferences": [owner]}}
    lab.registry.patch("persistentvolumeclaims", NAMESPACE, "data-demo-0", patch)
    lab.apply("RaftCluster", "demo", {})
    message = lambda: lab.condition("RaftCluster", "demo", "Ready").get("message", "")  # noqa: E731
    await until(lambda: "volumes of an earlier RaftCluster demo" in message())
    assert lab.get("StatefulSet", "demo") is None
    lab.registry.delete("persistentvolumeclaims", NAMESPACE, "data-demo-0")
    await ready(lab)


async def test_a_stateful_set_that_somebody_scaled_is_put_right_at_once(lab: Lab, members: list[Any]) -> None:
    elect(members, 0, 1)
    lab.apply("RaftCluster", "demo", {})
    await ready(lab)
    lab.registry.patch("statefulsets.apps", NAMESPACE, "demo", {"spec": {"replicas": 1}})
    await until(lambda: (lab.get("StatefulSet", "demo") or {})["spec"]["replicas"] == 3, within_s=2)


@pytest.mark.slow
async def test_the_members_run_the_specs_image_and_another_one_is_rolled_out(
    lab: Lab, members: list[Any]
) -> None:
    elect(members, 0, 1)
    lab.apply("RaftCluster", "demo", {"image": "faultlab/faultlab:one"})
    await ready(lab)
    image = lambda: lab.get("StatefulSet", "demo")["spec"]["template"]["spec"]["containers"][0]["image"]  # type: ignore[index] # noqa: E731
    assert image() == "faultlab/faultlab:one"
    lab.apply("RaftCluster", "demo", {"image": "faultlab/faultlab:two"})
    await until(lambda: len(lab.deleted_pods) >= 3, within_s=15)
    await until(lambda: lab.condition("RaftCluster", "demo", "RolledOut").get("status") == "True")
    assert image() == "faultlab/faultlab:two"
    assert sorted(lab.deleted_pods) == ["demo-0", "demo-1", "demo-2"]
    reasons = [reason for reason, _ in lab.events("demo")]
    assert reasons.count("MemberRestarted") == 3
    assert reasons.count("RolloutStarted") == 1
    await until(lambda: "RolledOut" in [reason for reason, _ in lab.events("demo")])


@pytest.mark.slow
async def test_a_pod_that_is_not_ready_is_waited_for_by_the_rollout_and_by_the_clusters_ready(
    lab: Lab, members: list[Any]
) -> None:
    elect(members, 0, 1)
    lab.apply("RaftCluster", "demo", {"electionTimeout": "500ms"})
    await ready(lab)
    lab.set_pod_status("demo-1", {"conditions": [{"type": "Ready", "status": "False"}]})
    await until(lambda: lab.condition("RaftCluster", "demo", "Ready").get("reason") == "PodsNotReady")
    lab.set_pod_status("demo-2", {"conditions": [{"type": "Ready", "status": "False"}]})
    lab.apply("RaftCluster", "demo", {"electionTimeout": "1s"})
    await until(lambda: lab.condition("RaftCluster", "demo", "Progressing").get("reason") == "RollingOut")
    assert lab.deleted_pods == []
    for name in ("demo-1", "demo-2"):
        lab.set_pod_status(name, {"conditions": [{"type": "Ready", "status": "True"}]})
    await until(lambda: len(lab.deleted_pods) >= 3, within_s=15)


@pytest.mark.slow
async def test_kubectl_rollout_restart_restarts_the_members_and_the_leader_last(
    lab: Lab, members: list[Any]
) -> None:
    elect(members, 1, 1)
    lab.apply("RaftCluster", "demo", {})
    await ready(lab)
    template = {"metadata": {"annotations": {RESTARTED_AT: "2027-01-01T00:00:00Z"}}}
    lab.registry.patch("statefulsets.apps", NAMESPACE, "demo", {"spec": {"template": template}})
    await until(lambda: len(lab.deleted_pods) >= 3, within_s=15)
    await until(lambda: lab.condition("RaftCluster", "demo", "Progressing").get("reason") == "Complete")
    assert lab.deleted_pods == ["demo-2", "demo-0", "demo-1"]


@pytest.mark.slow
async def test_a_rebuilt_image_is_rolled_out(members: list[Any]) -> None:
    elect(members, 1, 1)
    async with running_lab(members, settings=Settings(image_id="sha256:old")) as lab:
        lab.apply("RaftCluster", "demo", {})
        await ready(lab)
        object.__setattr__(lab.services.settings, "image_id", "sha256:new")
        await until(lambda: len(lab.deleted_pods) >= 3, within_s=90)
        assert lab.deleted_pods == ["demo-2", "demo-0", "demo-1"]
        await until(lambda: lab.get("Pod", "demo-1"))
        assert lab.get("Pod", "demo-1")["metadata"]["annotations"][IMAGE_ID] == "sha256:new"


async def test_the_volumes_outlive_a_deleted_stateful_set(lab: Lab, members: list[Any]) -> None:
    elect(members, 0, 1)
    uid = lab.apply("RaftCluster", "demo", {})["metadata"]["uid"]
    await ready(lab)
    for index in range(3):
        (owner,) = lab.get("PersistentVolumeClaim", f"data-demo-{index}")["metadata"]["ownerReferences"]
        assert (owner["uid"], owner["controller"]) == (uid, False)
    lab.registry.delete("statefulsets.apps", NAMESPACE, "demo")
    await until(lambda: lab.get("StatefulSet", "demo"))


async def test_a_new_pod_finds_the_objects_that_somebody_deleted(lab: Lab, members: list[Any]) -> None:
    elect(members, 0, 1)
    lab.apply("RaftCluster", "demo", {})
    await ready(lab)
    deleted_at = lab.services.clock.monotonic()
    lab.registry.delete("configmaps", NAMESPACE, "demo-config")
    lab.registry.delete("pods", NAMESPACE, "demo-2", grace_seconds=0)
    await until(lambda: lab.get("ConfigMap", "demo-config"), within_s=2 * REAPPLY_S)
    assert lab.services.clock.monotonic() - deleted_at < REAPPLY_S / 2


@pytest.mark.slow
async def test_a_new_key_restarts_all_members_once(lab: Lab, members: list[Any]) -> None:
    elect(members, 0, 1)
    lab.apply("RaftCluster", "demo", {})
    await ready(lab)
    lab.registry.delete("secrets", NAMESPACE, "demo-peers")
    await until(lambda: len(lab.deleted_pods) >= 3, within_s=150)
    await ready(lab)
    await asyncio.sleep(5)  # In virtual time.
    assert sorted(lab.deleted_pods) == ["demo-0", "demo-1", "demo-2"]


async def test_members_get_no_secret_that_has_not_opted_in(lab: Lab) -> None:
    metadata = {"name": "private", "namespace": NAMESPACE}
    secret = {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"users.json": "e30="}}
    await lab.services.kube.create(secret)
    lab.apply("RaftCluster", "demo", {"clientAuth": {"secretName": "private"}})
    await until(lambda: lab.condition("RaftCluster", "demo", "Ready").get("reason") == "SecretNotEnabled")
    assert lab.get("StatefulSet", "demo") is None
    labels = {"faultlab.dev/load": "enabled"}
    await lab.services.kube.patch("Secret", NAMESPACE, "private", {"metadata": {"labels": labels}})
    await until(lambda: lab.get("StatefulSet", "demo"))
