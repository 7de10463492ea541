"""A Scenario from its resource to its verdict, against controllers of a few lines and a real judge."""

import asyncio
from datetime import timedelta
from pathlib import Path
from typing import Any

import msgspec
import pytest

from faultlab.contract.labels import CHAOS, SCENARIO
from faultlab.contract.run import MemberView, VerdictDocument
from faultlab.history.events import Event, write_events
from faultlab.history.reading import read_events
from faultlab_operator.common.load_pods import get_load_pod_name
from faultlab_operator.errors import Unavailable
from faultlab_operator.http.live import LiveViews
from faultlab_operator.runs.reading import read_record
from faultlab_operator.scenario.collection import run_events
from faultlab_operator.scenario.diagnostics.collector import DiagnosticsCollector
from faultlab_operator.scenario.manifests import get_load_name
from faultlab_operator.scenario.observation import observe_load
from faultlab_operator.scenario.reconciler import ScenarioReconciler
from faultlab_operator.scenario.resource import Scenario

from tests.support.sentences import Mentioning, assert_mentions, find_mention
from tests.unit.operator.idle_time import skip_idle_time
from tests.unit.operator.scenario.surroundings import (
    LEADS,
    NAMESPACE,
    JudgeHere,
    Lab,
    elected,
    events_of,
    run,
)


@pytest.fixture
async def lab(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Lab:
    skip_idle_time(asyncio.get_running_loop(), monkeypatch)
    monkeypatch.setattr("faultlab_operator.scenario.run.JudgeProcess", JudgeHere)
    return Lab(tmp_path)


@pytest.mark.slow
async def test_a_run_ends_with_a_verdict_its_files_and_a_clean_namespace(tmp_path: Path) -> None:
    lab = Lab(tmp_path)  # with the judge as the process that it is
    key = await lab.scenario()
    reconciler = ScenarioReconciler(lab.services, lab.store)
    status = await run(lab, key, reconciler)
    assert [phase["name"] for phase in status["phases"]] == [
        "Deploy", "Healthy", "WarmUp", "Fault", "Heal", "Settle", "FinalRead", "Check", "Done",
    ]  # fmt: skip
    # Far too little load for more, which is the judge's to say, and comes with its reasons.
    assert status["verdict"] == "Inconclusive"
    assert any("operations were invoked during run-fault-1" in reason for reason in status["reasons"])
    directory = lab.store.get_run_path(NAMESPACE, "run", "one")
    document = msgspec.json.decode((directory / "verdict.json").read_bytes(), type=VerdictDocument)
    assert document.faults[0].cut_off == ("demo-0",)
    assert {"faultlab", "python", "kernel", "kubernetes", "locust"} <= set(document.versions)
    assert "<!doctype html>" in (directory / "report.html").read_text()
    assert status["artifacts"] == [
        "verdict.json", "report.html", "repeat.yaml", "seconds.csv", "events.ndjson", "history.ndjson",
        "run.json",
        "containers.json", "locust.html", "locust-requests.csv",
    ]  # fmt: skip
    assert (directory / "locust-requests.csv").read_text() == "stats/requests/csv"
    assert lab.kube.events == ["VerdictInconclusive"]
    assert {kind for kind, _ in lab.kube.deleted} == {"LoadTest", "RaftCluster"}
    await reconciler.close()


async def test_a_run_without_a_load_is_judged_by_what_the_systems_own_clients_wrote(lab: Lab) -> None:
    locks = {"kind": "LockComparison", "metadata": {"name": "demo"}, "spec": {"backends": [{"type": "etcd"}]}}
    key = await lab.scenario(systems=[locks], load=None, expect=[{"check": "mutualExclusion"}])
    reconciler = ScenarioReconciler(lab.services, lab.store)
    await run(lab, key, reconciler, until="Fault")
    assert set(lab.hub.followed.values()) == {"ip of demo-etcd-clients", "ip of demo-etcd-holder"}
    status = await run(lab, key, reconciler)
    await reconciler.close()
    assert lab.hub.followed == {}
    assert not any("operations" in reason or "load" in reason for reason in status["reasons"])
    directory = lab.store.get_run_path(NAMESPACE, "run", "one")
    assert read_record(directory).history_complete
    events = list(read_events(directory / "history.ndjson"))
    # One of each pod. They wrote at the same time, so the estimates of their clocks decide the order.
    assert sorted(event.process for event in events if event.type == "ok") == [0, 1]


async def test_events_of_members_faults_and_phases_appear_on_the_history_clock(lab: Lab) -> None:
    key = await lab.scenario()
    reconciler = ScenarioReconciler(lab.services, lab.store)
    await run(lab, key, reconciler)
    await reconciler.close()
    events = events_of(lab)
    assert [event.type for event in events if event.source == "fault"] == [
        "Selected", "Injected", "EffectObserved", "Healed", "HealVerified",
    ]  # fmt: skip
    assert [event.subject for event in events if event.type == "PhaseChanged"][:3] == [
        "Deploy", "Healthy", "WarmUp",
    ]  # fmt: skip
    assert all(event.time_ns is not None for event in events)
    assert len({event.id for event in events}) == len(events)


async def test_who_was_a_member_for_a_while_is_held_to_the_same(lab: Lab) -> None:
    """The system has fewer members in the end than it had."""
    lab.hub.events += [msgspec.structs.replace(elected(1), id=2, member="demo-7")]
    key = await lab.scenario()
    reconciler = ScenarioReconciler(lab.services, lab.store)
    status = await run(lab, key, reconciler)
    await reconciler.close()
    assert "demo-7" in read_record(lab.store.get_run_path(NAMESPACE, "run", "one")).passing["demo"]
    assert_mentions(status["reasons"][0], "two leaders", "term 1", "demo-0 and demo-7")


async def test_a_system_that_breaks_before_it_is_ready_fails_without_a_wait(lab: Lab) -> None:
    """Two winners of the first election never agree on a leader."""
    rival = msgspec.structs.replace(elected(1), id=2, member="demo-1")
    message = "demo-1 detected a broken invariant"
    alarm = msgspec.structs.replace(rival, id=3, type="InvariantViolated", weight="alarm", message=message)
    lab.hub.events += [rival, alarm]
    lab.raft_ready = False
    key = await lab.scenario()
    reconciler = ScenarioReconciler(lab.services, lab.store)
    status = await run(lab, key, reconciler)
    await reconciler.close()
    assert [phase["name"] for phase in status["phases"]] == ["Deploy", "Healthy", "Heal", "Check", "Done"]
    assert status["verdict"] == "Fail"
    assert_mentions(status["reasons"][0], "two leaders", "term 1", "demo-0 and demo-1")
    find_mention(status["reasons"], "before", "healthy", message)


async def test_events_of_an_earlier_system_of_the_same_name_are_not_this_runs(lab: Lab) -> None:
    """The earlier system's members were elected in the same terms, which would look like two leaders in one
    term.
    """
    owner = {"kind": "Scenario", "name": "run", "uid": "an earlier one"}
    metadata = {"name": "demo", "namespace": NAMESPACE, "ownerReferences": [owner]}
    lab.kube.put({"kind": "RaftCluster", "metadata": metadata})
    lab.hub.lost = 1  # of that one as well
    reconciler = ScenarioReconciler(lab.services, lab.store)
    key = await lab.scenario()
    while "demo" not in [name for _, name in lab.kube.deleted]:
        await reconciler.reconcile(key)
        assert not lab.hub.subscribers
    lab.hub.lost = 0
    status = await run(lab, key, reconciler)
    await reconciler.close()
    assert [event.type for event in events_of(lab) if event.source == "member"] == ["LeaderElected"]
    assert not any("were lost" in reason for reason in status["reasons"])


async def test_an_operator_that_starts_again_goes_on_and_reports_nothing_twice(lab: Lab) -> None:
    key = await lab.scenario()
    first = ScenarioReconciler(lab.services, lab.store)
    await run(lab, key, first, until="Fault")
    await first.close()
    second = ScenarioReconciler(lab.services, lab.store)
    status = await run(lab, key, second)
    await second.close()
    assert [phase["name"] for phase in status["phases"]].count("Fault") == 1
    events = events_of(lab)
    assert [event.subject for event in events if event.type == "PhaseChanged"].count("WarmUp") == 1
    assert len([event for event in events if event.type == "LoadStarted"]) == 1


async def test_a_second_scenario_on_the_same_cluster_is_refused_and_disturbs_nothing(lab: Lab) -> None:
    first_key = await lab.scenario()
    reconciler = ScenarioReconciler(lab.services, lab.store)
    await run(lab, first_key, reconciler, until="WarmUp")
    second_key = await lab.scenario("other", uid="two")
    status = await run(lab, second_key, reconciler)
    accepted = next(condition for condition in status["conditions"] if condition["type"] == "Accepted")
    assert accepted["status"] == "False"
    assert_mentions(accepted["message"], "RaftCluster demo", "in use", "scenario run")
    assert status["verdict"] == "Inconclusive"
    assert lab.kube.deleted == []
    assert (await run(lab, first_key, reconciler))["phase"] == "Done"
    await reconciler.close()


async def test_what_an_api_server_would_not_take_is_refused_before_anything_is_made(lab: Lab) -> None:
    wrong = [{"kind": "RaftCluster", "metadata": {"name": name}, "spec": {"replicas": 4}} for name in "ab"]
    load = {"system": {"kind": "RaftCluster", "name": "c"}}
    key = await lab.scenario(systems=wrong, load=load)
    reconciler = ScenarioReconciler(lab.services, lab.store)
    status = await run(lab, key, reconciler)
    await reconciler.close()
    assert status["verdict"] == "Inconclusive"
    assert status["reasons"] == [
        Mentioning("no RaftCluster c", NAMESPACE, "systems"),
        Mentioning("RaftCluster a", "refused", "write replicas: 3"),
        Mentioning("RaftCluster b", "refused", "write replicas: 3"),
    ]
    accepted = next(condition for condition in status["conditions"] if condition["type"] == "Accepted")
    assert (accepted["status"], accepted["reason"]) == ("False", "Refused")
    assert accepted["message"] == f"{status['reasons'][0]} (and 2 more)"
    assert lab.cache.keys("RaftCluster") == set()


async def test_pods_of_its_own_are_waited_for_used_and_removed_with_the_run(lab: Lab) -> None:
    template = {"metadata": {"labels": {"app": "store"}}, "spec": {"containers": [{"name": "store"}]}}
    spec = {"replicas": 2, "selector": {"matchLabels": {"app": "store"}}, "template": template}
    own = {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "store"}, "spec": spec}
    existing = {"kind": "ExistingSystem", "metadata": {"name": "store"}}
    existing["spec"] = {"selector": {"matchLabels": {"app": "store"}}, "speaks": "redis"}
    load = {"system": {"kind": "ExistingSystem", "name": "store"}}
    key = await lab.scenario(systems=[own, existing], load=load)
    reconciler = ScenarioReconciler(lab.services, lab.store)
    await run(lab, key, reconciler, until="Healthy")
    for _ in range(3):
        await reconciler.reconcile(key)
    progressing = next(
        condition for condition in lab.status(key)["conditions"] if condition["type"] == "Progressing"
    )
    assert (progressing["reason"], progressing["message"]) == (
        "Healthy",
        Mentioning("store:", "not", "checked"),
    )
    made = lab.cache.get("StatefulSet", NAMESPACE, "store")
    assert made is not None
    failing = {"state": {"waiting": {"reason": "ErrImagePull"}}}
    metadata = {"name": "store-0", "namespace": NAMESPACE, "labels": {SCENARIO: "run"}}
    lab.kube.put({"kind": "Pod", "metadata": metadata, "status": {"containerStatuses": [failing]}})
    for _ in range(2):
        await reconciler.reconcile(key)
    complaints = [event.message for event in events_of(lab) if event.type == "Waiting"]
    assert complaints == ["store-0: ErrImagePull"]
    counts = dict.fromkeys(("replicas", "updatedReplicas", "readyReplicas"), 2)
    lab.kube.put({**made, "status": {"observedGeneration": 1, **counts}})
    await run(lab, key, reconciler)
    await reconciler.close()
    assert set(lab.kube.deleted) == {
        ("LoadTest", "store"), ("StatefulSet", "store"), ("ExistingSystem", "store"),
    }  # fmt: skip
    record = read_record(lab.store.get_run_path(NAMESPACE, "run", "one"))
    assert record.kinds == {"store": "ExistingSystem"}
    assert record.members == {"store": ("store-0", "store-1")}


@pytest.mark.parametrize(("observed", "waits"), [(1, True), (2, False), (None, False)])
async def test_a_run_waits_while_the_ready_condition_is_for_an_earlier_generation(
    lab: Lab, observed: int | None, waits: bool
) -> None:
    lab.raft_ready = False
    key = await lab.scenario()
    reconciler = ScenarioReconciler(lab.services, lab.store)
    await run(lab, key, reconciler, until="Healthy")
    cluster = lab.cache.get("RaftCluster", NAMESPACE, "demo")
    assert cluster is not None
    ready = {"type": "Ready", "status": "True", "observedGeneration": observed}
    metadata = {**cluster["metadata"], "generation": 2}
    lab.kube.put({**cluster, "metadata": metadata, "status": {**cluster["status"], "conditions": [ready]}})
    for _ in range(3):
        await reconciler.reconcile(key)
    await reconciler.close()
    assert (lab.status(key)["phase"] == "Healthy") == waits


async def test_faults_are_refused_at_the_start_where_nobody_allowed_them(lab: Lab) -> None:
    lab.kube.put({"kind": "Namespace", "metadata": {"name": NAMESPACE}})
    key = await lab.scenario()
    reconciler = ScenarioReconciler(lab.services, lab.store)
    status = await run(lab, key, reconciler)
    await reconciler.close()
    assert len(status["reasons"]) == 1
    assert f"kubectl label namespace {NAMESPACE} {CHAOS}=enabled" in status["reasons"][0]


async def test_a_system_that_was_there_before_is_used_recorded_and_left_standing(lab: Lab) -> None:
    metadata = {"name": "demo", "namespace": NAMESPACE}
    made = {"apiVersion": "faultlab.dev/v1alpha1", "kind": "RaftCluster", "metadata": metadata}
    lab.kube.put({**made, "spec": {"replicas": 3, "reads": "stale"}})
    lab.hub.views = {"demo-1": MemberView("demo-1", True, LEADS)}
    lab.hub.lost = 7  # before this run
    lab.hub.events = [msgspec.structs.replace(elected(3), wall_time="2026-01-01T10:00:00Z")]
    key = await lab.scenario(systems=[])
    reconciler = ScenarioReconciler(lab.services, lab.store)
    status = await run(lab, key, reconciler)
    await reconciler.close()
    assert [phase["name"] for phase in status["phases"]][:2] == ["Deploy", "Healthy"]
    assert lab.kube.deleted == [("LoadTest", "demo")]
    known = [event for event in events_of(lab) if event.type == "LeaderElected"]
    assert [(event.subject, event.term) for event in known] == [("demo-1", 4)]
    assert not any("were lost" in reason for reason in status["reasons"])
    record = read_record(lab.store.get_run_path(NAMESPACE, "run", "one"))
    assert record.existing == ("demo",)
    assert record.kinds == {"demo": "RaftCluster"}
    assert record.members == {"demo": ("demo-0", "demo-1", "demo-2")}
    assert record.spec["systems"][0]["spec"] == {"replicas": 3, "reads": "stale"}


async def test_a_long_wait_for_a_system_reports_what_it_lacks(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(run_events, "SLOW_TO_START", timedelta())
    made = {"kind": "ExistingSystem", "metadata": {"name": "store", "namespace": NAMESPACE}}
    lab.kube.put(made)
    lacking = {"type": "Ready", "status": "False", "message": "write spec.credentials"}
    lab.kube.put({**made, "status": {"conditions": [lacking]}})
    key = await lab.scenario(systems=[], load={"system": {"kind": "ExistingSystem", "name": "store"}})
    reconciler = ScenarioReconciler(lab.services, lab.store)
    await run(lab, key, reconciler, until="Healthy")
    for _ in range(3):
        await asyncio.sleep(0.01)  # Virtual time passes only while the loop waits.
        await reconciler.reconcile(key)
    await reconciler.close()
    messages = [event.message for event in events_of(lab) if event.type == "NotReadyYet"]
    assert messages == [Mentioning("waiting", "store:", "spec.credentials")]


async def test_a_refused_fault_ends_the_run_with_its_message(lab: Lab) -> None:
    lab.refuse_faults = True
    key = await lab.scenario()
    reconciler = ScenarioReconciler(lab.services, lab.store)
    status = await run(lab, key, reconciler)
    await reconciler.close()
    assert "run-fault-1 was refused: not here" in status["reasons"]
    stored = msgspec.json.decode((lab.store.get_run_path(NAMESPACE, "run", "one") / "run.json").read_bytes())
    assert stored["earlyEnd"] == status["earlyEnd"]
    assert (stored["earlyEnd"]["cause"], stored["earlyEnd"]["fault"]) == ("faultRefused", "run-fault-1")
    assert status["verdict"] == "Inconclusive"


async def test_a_fault_that_somebody_deletes_is_not_made_again(lab: Lab) -> None:
    key = await lab.scenario()
    reconciler = ScenarioReconciler(lab.services, lab.store)
    await run(lab, key, reconciler, until="Settle")
    fault = lab.cache.get("NetworkPartition", NAMESPACE, "run-fault-1")
    assert fault is not None
    lab.cache.drop(fault)
    status = await run(lab, key, reconciler)
    await reconciler.close()
    assert lab.cache.get("NetworkPartition", NAMESPACE, "run-fault-1") is None
    assert status["faults"][0]["name"] == "run-fault-1"


async def test_a_cleanup_that_failed_is_made_up_for(lab: Lab, monkeypatch: pytest.MonkeyPatch) -> None:
    async def fails(*_: Any, **__: Any) -> bool:
        raise Unavailable(503, "Down", "the API server is away")

    key = await lab.scenario()
    reconciler = ScenarioReconciler(lab.services, lab.store)
    with monkeypatch.context() as broken:
        broken.setattr(lab.kube, "delete", fails)
        status = await run(lab, key, reconciler)
    assert status["verdict"] is not None
    assert lab.cache.get("RaftCluster", NAMESPACE, "demo") is not None
    assert await reconciler.reconcile(key) is not None
    assert lab.cache.get("RaftCluster", NAMESPACE, "demo") is None
    assert await reconciler.reconcile(key) is None
    await reconciler.close()


async def test_lost_events_make_the_run_inconclusive(lab: Lab) -> None:
    lab.hub.lost = 3
    key = await lab.scenario()
    reconciler = ScenarioReconciler(lab.services, lab.store)
    status = await run(lab, key, reconciler)
    await reconciler.close()
    assert any("events of members were lost" in reason for reason in status["reasons"])


async def test_the_live_view_follows_the_run(lab: Lab) -> None:
    key = await lab.scenario()
    reconciler = ScenarioReconciler(lab.services, lab.store)
    views = LiveViews(lab.services, lab.store)
    await run(lab, key, reconciler, until="Fault")
    view = views.build_view(NAMESPACE, "run", 0)
    assert view is not None
    assert view.phase == "Fault"
    assert view.load is not None
    later = views.build_view(NAMESPACE, "run", view.events[-1].id)
    assert later is not None
    assert later.events == ()
    status = await run(lab, key, reconciler)
    await reconciler.close()
    after = views.build_view(NAMESPACE, "run", 0)
    assert after is not None
    assert after.verdict == status["verdict"]
    assert "verdict.json" in after.artifacts
    assert [event.id for event in after.events] == sorted({event.id for event in after.events})
    assert views.build_view(NAMESPACE, "nobody", 0) is None


async def test_a_load_that_fails_at_once_is_quoted_before_its_resource_has_caught_up(lab: Lab) -> None:
    key = await lab.scenario()
    await run(lab, key, ScenarioReconciler(lab.services, lab.store), until="Fault")
    scenario = Scenario.parse(lab.cache.get(*key))
    load = lab.cache.get("LoadTest", NAMESPACE, get_load_name(scenario))
    load["status"] = {"phase": "Starting", "conditions": [{"type": "Ready", "message": "it is starting"}]}
    status = msgspec.structs.replace(
        lab.hub.get_status("", "load"), phase="failed", message="the shape raised"
    )
    assert observe_load(scenario, lab.cache, status).failed == "the shape raised"


@pytest.mark.slow
async def test_a_run_tells_which_image_its_load_waits_for(lab: Lab) -> None:
    key = await lab.scenario(settle="10s")
    reconciler = ScenarioReconciler(lab.services, lab.store)
    await run(lab, key, reconciler, until="WarmUp")
    name = get_load_pod_name(get_load_name(Scenario.parse(lab.cache.get(*key))))
    creating = {"name": "load", "state": {"waiting": {"reason": "ContainerCreating"}}}
    lab.kube.put(
        {
            "kind": "Pod",
            "metadata": {"name": name, "namespace": NAMESPACE},
            "spec": {"containers": [{"name": "load", "image": "my-load:1"}]},
            "status": {"containerStatuses": [creating]},
        }
    )
    status = await run(lab, key, reconciler)
    assert status["pullingSince"]
    assert [event.message for event in events_of(lab) if event.type == "Waiting"] == [Mentioning("my-load:1")]


async def test_a_secret_of_a_pod_that_the_run_did_not_create_is_masked(
    lab: Lab, monkeypatch: pytest.MonkeyPatch
) -> None:
    pod = {"metadata": {"name": "web"}, "spec": {"env": [{"name": "DB_PASSWORD", "value": "Mk7Server"}]}}

    async def fetch_history(_namespace: str, _name: str, path: Path, **_: Any) -> int:
        failure = Event(1, "fail", "write", "k", 1, 200, error="saw Mk7Server")
        return write_events(path, [Event(1, "invoke", "write", "k", 1, 100), failure])

    monkeypatch.setattr(DiagnosticsCollector, "list_pods", lambda _: [pod])
    monkeypatch.setattr(lab.hub, "fetch_history", fetch_history)
    reconciler = ScenarioReconciler(lab.services, lab.store)
    await run(lab, await lab.scenario(), reconciler)
    await reconciler.close()
    history = lab.store.get_run_path(NAMESPACE, "run", "one") / "history.ndjson"
    assert [event.error for event in read_events(history)] == [None, "saw __MASKED__"]


async def test_the_stored_title_does_not_repeat_a_secret_of_the_manifest(lab: Lab) -> None:
    key = await lab.scenario(title="With Mk7Here", description="Set API_TOKEN=Mk7Here")
    reconciler = ScenarioReconciler(lab.services, lab.store)
    await reconciler.reconcile(key)
    await reconciler.close()
    assert [stored.summary.title for stored in lab.store.list_runs()] == ["With __MASKED__"]
