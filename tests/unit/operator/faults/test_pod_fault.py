"""PodFault: what it removes, what proves it, when it heals, and what it refuses."""

from collections.abc import AsyncIterator
from typing import Any

import pytest

from faultlab.contract.labels import SCENARIO, SYSTEM_KIND
from faultlab.contract.replacement import CONSENT_LABEL, POLICY_NAME, UnreadyWorkload
from faultlab_chaos.contract import traffic
from faultlab_operator.core import Key
from faultlab_operator.errors import Refused, Unavailable
from faultlab_operator.faults import FAULTS, continuity
from faultlab_operator.faults.pod.workloads import RESTARTED_AT
from faultlab_operator.faults.scope import find_scope
from faultlab_operator.faults.state import BEGIN_AT, HEAL_NOW
from faultlab_operator.faults.target_selection import choose_now, hand_over

from tests.support.sentences import assert_mentions, mentions
from tests.unit.operator.faults.fakes import NAMESPACE
from tests.unit.operator.faults.stepping import ProcessAgents
from tests.unit.operator.faults.workload_lab import WorkloadLab, owner

WEB, DB = {"labels": {"app": "web"}}, {"labels": {"app": "db"}}
HEALED = dict.fromkeys(("Selected", "Injected", "EffectObserved", "Healed", "HealVerified"), "True")


@pytest.fixture
async def lab() -> AsyncIterator[WorkloadLab]:
    made = WorkloadLab()
    yield made
    await made.reconciler.close()


def template_of(lab: WorkloadLab) -> Any:
    return (lab.cache.get("Deployment", NAMESPACE, "web") or {})["spec"]["template"]


async def test_a_deletion_is_proven_when_the_pod_is_gone_and_healed_when_its_successor_stays_ready(
    lab: WorkloadLab,
) -> None:
    key = await lab.begin("delete", "web-a")
    assert lab.requests == [("delete", "web-a", None)]
    assert [name for name, _ in lab.kube.pod_events] == ["web-a"]
    lab.run("web-c", ready=False)
    assert "observedAt" not in await lab.step(key, 1), "it is only terminating"
    lab.vanish("web-a")
    assert "observedAt" in await lab.step(key, 1)
    assert "healedAt" not in await lab.step(key, 5)
    lab.set_ready("web-c")
    await lab.step(key, 1)
    lab.set_ready("web-c", restarts=1)
    assert "healedAt" not in await lab.step(key, 3), "it crashed between two looks"
    await lab.step(key, 3)
    assert lab.conditions(key) == HEALED
    record = lab.parsed(key).status.replacement
    ((old,), (new,)) = record.removed, record.successors
    assert (old.name, old.workload, old.replicas, new.name) == ("web-a", "web", 2, "web-c")
    assert old.removed_at < new.seen_at < old.gone_at < new.ready_at < lab.status(key)["healedAt"]


@pytest.mark.parametrize(("written", "seconds"), [("0s", 0), ("1500ms", 2)])
async def test_the_grace_period_is_sent_in_whole_seconds(
    lab: WorkloadLab, written: str, seconds: int
) -> None:
    await lab.begin("evict", "web-a", gracePeriod=written)
    assert lab.requests == [("evict", "web-a", seconds)]


async def test_a_grace_period_does_not_use_up_the_duration(lab: WorkloadLab) -> None:
    key = await lab.begin("delete", "db-0", duration="5s")
    await lab.step(key)
    assert "healedAt" not in await lab.step(key, 30)
    lab.run("db-0", owner("StatefulSet", "db"))
    await lab.step(key, 1)
    await lab.step(key, 3)
    assert lab.conditions(key) == HEALED


async def test_a_pod_that_never_goes_proves_nothing_and_blames_nobody(lab: WorkloadLab) -> None:
    key = await lab.begin("delete", "db-0")
    status = await lab.step(key, 1) and await lab.step(key, 60)
    assert (status["reason"], status["unready"], "observedAt" in status) == ("PodNotGone", [], False)


@pytest.mark.parametrize("action", ["delete", "evict"])
async def test_an_operator_that_lost_its_last_write_spares_the_successor(
    lab: WorkloadLab, action: str
) -> None:
    key = lab.create("PodFault", "hit", action=action, target=DB)
    await lab.step(key)
    assert not lab.requests, "the choice is stored first"
    stored = dict(lab.cache.get(*key) or {})
    await lab.step(key)
    lab.run("db-0", owner("StatefulSet", "db"))
    lab.kube.put(stored)
    lab.restart_operator()
    for _ in range(3):
        await lab.step(key, 3)
    assert lab.requests == [(action, "db-0", None)]
    assert lab.conditions(key) == HEALED


@pytest.mark.parametrize("created", [True, False])
async def test_a_successor_that_is_never_ready_ends_the_fault_and_is_recorded(
    lab: WorkloadLab, created: bool
) -> None:
    key = await lab.begin("delete", "web-a", repeat={"times": 2})
    await lab.step(key)
    lab.vanish("web-a")
    if created:
        lab.run("web-c", ready=False)
    await lab.step(key)
    assert "healedAt" not in await lab.step(key, 19)
    status = await lab.step(key, 2)
    assert (status["state"], status["reason"]) == ("Failed", "SuccessorNotReady")
    assert {"observedAt", "healedAt", "healVerifiedAt"} - status.keys() == {"healVerifiedAt"}
    expected = UnreadyWorkload("web", "web-c", "CrashLoopBackOff") if created else UnreadyWorkload("web")
    assert lab.parsed(key).status.replacement.unready == (expected,)
    assert (await lab.step(key, 60))["round"] == 1


async def test_a_workload_that_was_scaled_down_lacks_no_successor(lab: WorkloadLab) -> None:
    key = await lab.begin("delete", "web-a")
    lab.vanish("web-a")
    lab.workload("Deployment", "web", replicas=1)
    await lab.step(key)
    await lab.step(key, 21)
    assert lab.conditions(key) == HEALED


@pytest.mark.parametrize(("created", "named"), [(True, "web-c"), (False, "web")])
async def test_the_status_follows_a_successor_that_comes_too_late(
    lab: WorkloadLab, created: bool, named: str
) -> None:
    key = await lab.begin("delete", "web-a")
    lab.vanish("web-a")
    if created:
        lab.run("web-c", ready=False)
    for after_s in (0, 21, 1, 600):
        status = await lab.step(key, after_s)
    assert (status["reason"], lab.conditions(key)["Recovered"]) == ("SuccessorNotReady", "False")
    assert lab.message(key, "Recovered").startswith(f"{named} ")
    record = lab.parsed(key).status.replacement
    lab.run("web-c")
    status = await lab.step(key, 1)
    assert (status["state"], status["reason"]) == ("Failed", "RecoveredLate")
    assert (lab.conditions(key)["Healed"], lab.conditions(key)["Recovered"]) == ("False", "True")
    assert lab.parsed(key).status.replacement == record, "a run is judged by the fault's own time"


async def test_a_fault_that_is_ended_early_does_not_blame_the_successor(lab: WorkloadLab) -> None:
    key = await lab.begin("delete", "web-a", duration="1h")
    lab.vanish("web-a")
    lab.run("web-c", ready=False)
    await lab.kube.patch(*key, {"metadata": {"annotations": {HEAL_NOW: "now"}}})
    await lab.step(key)
    status = await lab.step(key, 11)
    assert (status["reason"], status["unready"], "healedAt" in status) == ("Cancelled", [], True)


async def test_a_budgets_refusal_proves_an_eviction(lab: WorkloadLab) -> None:
    lab.budgets["db-0"] = "keep-db"
    key = await lab.begin("evict", "db-0")
    assert "healedAt" not in await lab.step(key, 19)
    assert_mentions(lab.message(key, "EffectObserved"), "keep-db", "refused", "db-0")
    del lab.budgets["db-0"]
    await lab.step(key, 2)
    assert lab.conditions(key) == HEALED
    record = lab.parsed(key).status.replacement
    assert [(refusal.name, refusal.budget) for refusal in record.refused] == [("db-0", "keep-db")]
    assert not lab.requests, "it is not tried after its time"
    assert not record.removed


async def test_a_refused_eviction_is_tried_again_as_by_a_drain(lab: WorkloadLab) -> None:
    lab.budgets["web-b"] = "keep-web"
    key = await lab.begin("evict", "web-a", "web-b")
    lab.vanish("web-a")
    lab.run("web-c")
    await lab.step(key, 1)
    assert "healedAt" not in await lab.step(key, 5)
    lab.budgets.clear()
    await lab.step(key, 1)
    assert [name for _, name, _ in lab.requests] == ["web-a", "web-b"]
    lab.vanish("web-b")
    lab.run("web-d")
    await lab.step(key, 1)
    await lab.step(key, 3)
    assert lab.conditions(key) == HEALED


async def test_a_restart_replaces_the_whole_workload_and_each_step_has_its_time(lab: WorkloadLab) -> None:
    key = await lab.begin("restart", "web-a")
    assert lab.status(key)["does"] == "restarts Deployment web"
    assert RESTARTED_AT in template_of(lab)["metadata"]["annotations"]
    for old, new in (("web-a", "web-c"), ("web-b", "web-d")):
        assert "healedAt" not in await lab.step(key, 15)
        lab.run(new, owner("ReplicaSet", "web-2"))
        lab.vanish(old)
        await lab.step(key, 1)
    await lab.step(key, 3)
    assert lab.conditions(key) == HEALED
    assert not lab.requests


async def test_a_workload_that_was_restarted_since_the_choice_is_not_restarted_again(
    lab: WorkloadLab,
) -> None:
    key = lab.create("PodFault", "hit", action="restart", target=WEB)
    await lab.step(key)
    template = {"metadata": {"annotations": {RESTARTED_AT: "by hand"}}}
    lab.workload("Deployment", "web", template=template)
    assert "injectedAt" in await lab.step(key)
    assert template_of(lab) == template


async def test_a_system_of_the_lab_can_be_restarted_since_the_operator_replaces_its_pods(
    lab: WorkloadLab,
) -> None:
    lab.workload("StatefulSet", "db", owner("ShardedStore", "db"), updateStrategy={"type": "OnDelete"})
    stateful_set = await lab.kube.get("StatefulSet", NAMESPACE, "db")
    labels = {SYSTEM_KIND: "ShardedStore"}
    lab.kube.put(stateful_set | {"metadata": stateful_set["metadata"] | {"labels": labels}})
    assert lab.status(await lab.begin("restart", "db-0"))["does"] == "restarts StatefulSet db"


@pytest.mark.parametrize("began", [True, False])
async def test_a_stuck_rollout_is_proven_only_if_it_began(lab: WorkloadLab, began: bool) -> None:
    key = await lab.begin("restart", "web-a")
    if began:
        lab.run("web-c", owner("ReplicaSet", "web-2"), ready=False)
    status = await lab.step(key, 21)
    assert ("observedAt" in status, bool(status["unready"]), status["state"]) == (began, began, "Failed")


@pytest.mark.parametrize(
    ("action", "controller", "spec", "reason", "says"),
    [
        ("delete", None, None, "NoController", "has no controller"),
        ("evict", "Node", None, "NoController", "is a static pod"),
        ("delete", "StatefulSet", None, "NotReplaced", "StatefulSet other has been deleted"),
        ("delete", "Job", {"backoffLimit": 0}, "NotReplaced", "raise its backoffLimit"),
        ("restart", "Cluster", None, "NotRestartable", "belongs to Cluster other"),
        ("restart", "ReplicaSet", {}, "NotRestartable", "belongs to ReplicaSet other"),
        ("restart", "DaemonSet", {"updateStrategy": {"type": "OnDelete"}}, "NotRestartable", "OnDelete"),
        ("restart", "Deployment", {"paused": True}, "NotRestartable", "is paused"),
    ],
)
async def test_what_would_not_be_replaced_is_refused(
    lab: WorkloadLab, action: str, controller: str | None, spec: dict[str, Any] | None, reason: str, says: str
) -> None:
    if controller and spec is not None:
        lab.workload(controller, "other", **spec)
    lab.run("other-0", owner(controller, "other") if controller else {})
    status = lab.status(await lab.begin(action, "web-a", "other-0"))
    assert (status["state"], status["reason"]) == ("Refused", reason)
    assert says in status["message"]
    assert (lab.requests, template_of(lab)) == ([], {})


async def test_a_finished_pod_is_refused(lab: WorkloadLab) -> None:
    lab.workload("Job", "other")
    lab.run("other-0", owner("Job", "other"))
    lab.change("other-0", status={"phase": "Succeeded"})
    assert "has finished" in lab.status(await lab.begin("delete", "other-0"))["message"]


async def test_a_pod_of_any_controller_can_be_deleted(lab: WorkloadLab) -> None:
    lab.run("pg-1", owner("Cluster", "pg"))
    key = await lab.begin("delete", "pg-1")
    lab.vanish("pg-1")
    lab.run("web-c")
    await lab.step(key)
    assert "healedAt" not in await lab.step(key, 3), "another workload's pod is no successor"
    lab.run("pg-1", owner("Cluster", "pg"))
    await lab.step(key)
    await lab.step(key, 3)
    assert lab.conditions(key) == HEALED


async def test_the_guards_cover_every_pod_that_a_restart_replaces(lab: WorkloadLab) -> None:
    assert lab.status(await lab.begin("restart", "web-a", maxAffected=1))["reason"] == "TooManyAffected"
    lab.change("web-b", spec={"priorityClassName": "system-node-critical"})
    assert lab.status(await lab.begin("restart", "web-a"))["reason"] == "Protected"
    assert template_of(lab) == {}


async def test_a_dry_run_removes_nothing(lab: WorkloadLab) -> None:
    status = lab.status(await lab.begin("delete", "web-a", gracePeriod="0s", dryRun=True))
    assert (status["does"], lab.requests) == ("would delete web-a at once", [])


async def test_an_outage_of_the_api_server_is_waited_for_and_a_refusal_is_not(lab: WorkloadLab) -> None:
    lab.failure = Unavailable(503, "ServiceUnavailable", "later")
    key = await lab.begin("delete", "web-a")
    assert lab.conditions(key)["Injected"] == "Unknown"
    lab.failure = Refused(403, "Forbidden", "no right")
    assert (await lab.step(key, 1))["reason"] == "ApiRefused"


@pytest.mark.parametrize(
    ("policy", "metadata", "label", "allowed"),
    [
        (None, {}, False, False),
        (None, {}, True, True),
        (POLICY_NAME, {}, False, True),
        ("faultlab-cross-namespace", {}, False, False),
        (POLICY_NAME, {"creationTimestamp": "2019-01-01T00:00:00Z"}, False, False),
        (POLICY_NAME, {"labels": {SCENARIO: "orphaned"}}, False, False),
    ],
)
async def test_a_fault_that_no_policy_has_checked_needs_the_namespaces_consent(
    policy: str | None, metadata: dict[str, Any], label: bool, allowed: bool
) -> None:
    lab = WorkloadLab(single_user=False)
    if policy:
        lab.install_policy(name=policy)
    if label:
        await lab.kube.patch("Namespace", "", NAMESPACE, {"metadata": {"labels": {CONSENT_LABEL: "enabled"}}})
    key = lab.create("PodFault", "hit", action="delete", target=DB)
    due = {BEGIN_AT: lab.clock.now().isoformat()}  # An old fault would otherwise have expired.
    await lab.kube.patch(*key, {"metadata": {**metadata, "annotations": due}})
    await lab.step(key)
    status = await lab.step(key)
    assert bool(lab.requests) is allowed
    assert allowed or f"kubectl label namespace lab {CONSENT_LABEL}=enabled" in status["message"]


async def partition(lab: WorkloadLab, side: dict[str, Any], duration: str = "1h", **towards: Any) -> Key:
    async def handshake(*_: Any) -> traffic.Opened:
        return traffic.Opened("timeout", 0.2)

    lab.agents.post = handshake  # type: ignore[attr-defined]
    topology = {"type": "isolate", "with": side, "towards": DB | towards}
    key = lab.create("NetworkPartition", "cut", topology=topology, duration=duration)
    assert "observedAt" in await lab.step(key)
    return key


@pytest.mark.parametrize("first", ["web-0", "web-z"])
async def test_a_partition_moves_to_the_successor_of_the_one_pod_that_it_chose(
    lab: WorkloadLab, first: str
) -> None:
    cut = await partition(lab, WEB | {"mode": "one"})
    (chosen,) = lab.status(cut)["cutOff"]
    (spared,) = {"web-a", "web-b"} - {chosen}
    key = await lab.begin("delete", chosen)
    await lab.step(cut)
    lab.vanish(chosen)
    await lab.step(cut)
    lab.run(first)
    await lab.step(key)
    status = await lab.step(cut)
    assert status["cutOff"] == [first]
    assert lab.agents.is_cut(first, "db-0")
    assert not lab.agents.is_cut(spared, "db-0")
    assert lab.conditions(cut) == dict.fromkeys(("Selected", "Injected", "EffectObserved"), "True")


async def test_a_delay_is_handed_over_with_all_its_links(lab: WorkloadLab) -> None:
    key = lab.create("NetworkFault", "slow", between=[DB, WEB], delay={"time": "100ms"})
    fault = lab.parsed(key)
    scope = find_scope(fault, lab.cache)
    fault.status = choose_now(lab.services, fault, scope)
    fault.status.measured = "so far"
    moved = hand_over(fault, scope, {"web-a": "web-c"})
    assert moved is not None
    links = {(edge.source, edge.target) for edge in moved[0].degraded}
    assert links == {("db-0", "web-b"), ("db-0", "web-c"), ("web-b", "db-0"), ("web-c", "db-0")}
    assert moved[0].measured == "so far"


async def test_more_pods_can_be_deleted_than_an_agent_could_trace(lab: WorkloadLab) -> None:
    for number in range(18):
        lab.run(f"web-{number}")
    await lab.begin("delete", target=WEB)
    assert len(lab.requests) == 20


async def test_a_partition_follows_a_whole_rollout(lab: WorkloadLab) -> None:
    cut = await partition(lab, WEB)
    key = await lab.begin("restart", "web-a")
    for old, new in (("web-b", "web-c"), ("web-a", "web-d")):
        lab.run(new, owner("ReplicaSet", "web-2"))
        lab.terminate(old)
        for fault_key in (cut, key, cut):
            await lab.step(fault_key)
        assert lab.agents.is_cut(new, "db-0")
    assert "Interrupted" not in lab.conditions(cut)


@pytest.mark.parametrize("why", ["named", "operator restarted"])
async def test_a_partition_that_cannot_follow_says_so(lab: WorkloadLab, why: str) -> None:
    cut = await partition(lab, {"members": ["web-a"]} if why == "named" else WEB)
    if why != "named":
        await lab.reconciler.close()
        lab.restart_operator()
    key = await lab.begin("delete", "web-a")
    lab.run("web-c")
    await lab.step(key)
    assert (await lab.step(cut))["reason"] == "PodReplaced"


async def test_a_replaced_container_is_no_restart_under_another_fault(lab: WorkloadLab) -> None:
    cut = await partition(lab, WEB)
    await lab.begin("delete", "db-0")
    lab.run("db-0", owner("StatefulSet", "db"))
    assert (await lab.step(cut))["restarts"] == []
    assert lab.agents.is_cut("web-a", "db-0")


async def step_and_get_interruption(lab: WorkloadLab, fault: Key, seconds: float) -> str:
    """Returns why the fault was interrupted, if it was. A test has the 3 s of one lease."""
    await lab.step(fault, seconds)
    interrupted = lab.parsed(fault).status.condition("Interrupted")
    return interrupted.message if interrupted.status == "True" else ""


@pytest.mark.parametrize(("side", "escapes"), [(WEB, True), (WEB | {"mode": "one"}, False)])
async def test_a_rollouts_extra_pod_may_not_serve_for_long_beside_a_fault_on_its_whole_workload(
    lab: WorkloadLab, side: dict[str, Any], escapes: bool
) -> None:
    cut = await partition(lab, side, duration="8s")
    key = await lab.begin("restart", "web-a")
    lab.run("web-c", owner("ReplicaSet", "web-2"))
    await lab.step(key)
    assert not await step_and_get_interruption(lab, cut, 1.5)
    assert mentions(await step_and_get_interruption(lab, cut, 1), "web-c", "unaffected", "2 s") is escapes


async def test_a_partition_covers_both_a_terminating_pod_and_its_successor(lab: WorkloadLab) -> None:
    cut = await partition(lab, WEB, duration="8s")
    key = await lab.begin("delete", "web-a")
    lab.run("web-c")
    await lab.step(key)
    assert not await step_and_get_interruption(lab, cut, 1.5)
    for pod in ("web-a", "web-c"):
        assert lab.agents.is_cut(pod, "db-0")
        assert lab.agents.is_cut("db-0", pod)
    assert not lab.agents.is_cut("web-a", "web-b")
    assert not await step_and_get_interruption(lab, cut, 1)


@pytest.mark.parametrize("exits", [True, False])
async def test_a_terminating_pod_may_not_run_for_long_after_a_fault_has_left_it(
    lab: WorkloadLab, monkeypatch: pytest.MonkeyPatch, exits: bool
) -> None:
    # Like a NetworkFault, whose proof the fake agents cannot give.
    kind = FAULTS["NetworkPartition"]._replace(covers_predecessors=False)
    monkeypatch.setattr(continuity, "FAULTS", {**FAULTS, "NetworkPartition": kind})
    cut = await partition(lab, WEB, duration="8s")
    key = await lab.begin("delete", "web-a")
    lab.run("web-c")
    await lab.step(key)
    assert not await step_and_get_interruption(lab, cut, 1.5)
    assert not lab.agents.is_cut("web-a", "db-0")
    if exits:
        lab.vanish("web-a")
    interruption = await step_and_get_interruption(lab, cut, 1)
    assert not interruption if exits else interruption.startswith("web-a ran unaffected")


async def test_a_pause_does_not_follow_and_says_so(lab: WorkloadLab) -> None:
    lab.agents = ProcessAgents(clock=lab.clock)
    lab.restart_operator()
    pause = lab.create("ProcessFault", "pause", action="pause", target=WEB)
    assert "injectedAt" in await lab.step(pause)
    await lab.begin("delete", "web-a")
    assert (await step_and_get_interruption(lab, pause, 1)).startswith("web-a left the system")


async def test_a_fault_that_is_ended_after_its_choice_removes_nothing(lab: WorkloadLab) -> None:
    key = lab.create("PodFault", "hit", action="delete", target=DB)
    await lab.step(key)
    await lab.kube.patch(*key, {"metadata": {"annotations": {HEAL_NOW: "now"}}})
    assert (await lab.step(key))["reason"] == "Cancelled"
    assert not lab.requests


@pytest.mark.parametrize("is_removed", [False, True])
async def test_a_fault_that_is_ended_in_an_api_outage_does_not_deny_its_requests(
    lab: WorkloadLab, is_removed: bool
) -> None:
    lab.failure = Unavailable(503, "ServiceUnavailable", "later")
    key = await lab.begin("delete", "web-a")
    if is_removed:
        lab.vanish("web-a")
    await lab.kube.patch(*key, {"metadata": {"annotations": {HEAL_NOW: "now"}}})
    assert (await lab.step(key))["reason"] == "Cancelled"
    assert_mentions(lab.message(key, "Injected"), "may have been removed")
    assert [onset.name for onset in lab.parsed(key).status.onsets] == (["web-a"] if is_removed else [])


async def test_pausing_a_scenarios_eviction_stops_its_retries_and_interrupts_it(lab: WorkloadLab) -> None:
    lab.budgets["db-0"] = "keep-db"
    key = await lab.begin("evict", "db-0")
    lab.budgets.clear()
    await lab.kube.patch(
        *key, {"spec": {"paused": True}, "metadata": {"ownerReferences": [{"kind": "Scenario"}]}}
    )
    await lab.step(key, 1)
    assert (lab.conditions(key)["Interrupted"], lab.requests) == ("True", [])


async def test_the_retries_of_an_eviction_outlast_an_outage_of_the_api_server(lab: WorkloadLab) -> None:
    lab.budgets["db-0"] = "keep-db"
    key = await lab.begin("evict", "db-0")
    lab.budgets.clear()
    lab.failure = Unavailable(503, "ServiceUnavailable", "later")
    await lab.step(key, 1)
    lab.failure = None
    await lab.step(key, 1)
    assert lab.requests == [("evict", "db-0", None)]


async def test_a_deletion_in_two_workloads_heals_when_both_have_a_successor(lab: WorkloadLab) -> None:
    key = await lab.begin("delete", "web-a", "db-0")
    lab.vanish("web-a")
    lab.run("web-c")
    await lab.step(key)
    assert "healedAt" not in await lab.step(key, 3)
    lab.run("db-0", owner("StatefulSet", "db"))
    await lab.step(key)
    await lab.step(key, 3)
    assert lab.conditions(key) == HEALED


async def test_a_pod_that_a_custom_controller_never_replaces_fails_the_heal(lab: WorkloadLab) -> None:
    lab.run("pg-1", owner("Cluster", "pg"))
    key = await lab.begin("delete", "pg-1")
    lab.vanish("pg-1")
    await lab.step(key)
    assert (await lab.step(key, 21))["reason"] == "SuccessorNotReady"


async def test_the_pod_of_a_suspended_job_is_not_deleted(lab: WorkloadLab) -> None:
    lab.workload("Job", "other")
    status = {"conditions": [{"type": "Suspended", "status": "True"}]}
    lab.kube.put({**lab.cache.get("Job", NAMESPACE, "other"), "status": status})
    lab.run("other-0", owner("Job", "other"))
    assert lab.status(await lab.begin("delete", "other-0"))["reason"] == "NotReplaced"
    assert not lab.requests


async def test_a_stateful_set_that_updates_only_some_pods_is_not_restarted(lab: WorkloadLab) -> None:
    lab.workload("StatefulSet", "db", updateStrategy={"rollingUpdate": {"partition": 1}})
    assert lab.status(await lab.begin("restart", "db-0"))["reason"] == "NotRestartable"
