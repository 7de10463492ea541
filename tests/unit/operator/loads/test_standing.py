"""A standing load outlives its pods, unless it was stopped or has failed by itself."""

import asyncio
from pathlib import Path
from typing import Any

import pytest

from faultlab.contract.labels import SCENARIO
from faultlab.contract.load import TOKEN_DIGEST, may_serve
from faultlab_embedded.store.errors import Invalid
from faultlab_operator.loads.pod import build_load_config
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.loads.standing import read_progress
from faultlab_operator.resources.base import RecordingResource
from faultlab_operator.systems.locks.resource import LockComparison

from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.lab import NAMESPACE, WELL, Lab, resource_of
from tests.unit.operator.loads.fake_load import LOAD_ADDRESS, SPEC, FakeLoad, phase, started
from tests.unit.operator.machines import schedule, set_node

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("short_waits")]

STANDING = {**SPEC, "record": False}
LOG = "[12:00:00] locust.main: Starting Locust\n[12:00:01] locust.runners: Ramping to 20 users"


def get_status(lab: Lab) -> dict[str, Any]:
    return lab.get("LoadTest", "demo")["status"]


def get_pod_uid(lab: Lab) -> str | None:
    pod = lab.get("Pod", "demo-load")
    return pod and pod["metadata"]["uid"]


def end_pod(lab: Lab, exit_code: int, log: str = LOG, **status: str) -> None:
    container = {"name": "load", "state": {"terminated": {"exitCode": exit_code, "message": log}}}
    lab.set_pod_status("demo-load", {"phase": "Failed", "containerStatuses": [container], **status})


def delete_pod(lab: Lab) -> None:
    lab.registry.delete("pods", NAMESPACE, "demo-load", grace_seconds=0)


async def wait_for_successor(lab: Lab, uid: str | None) -> None:
    await until(lambda: get_pod_uid(lab) not in (None, uid), within_s=15)


async def assert_no_successor(lab: Lab, uid: str | None) -> None:
    await asyncio.sleep(8)  # In virtual time, and longer than an ended pod is kept.
    assert get_pod_uid(lab) in (None, uid)


LOSSES = {
    "kill": lambda lab: end_pod(lab, 137),
    "termination": lambda lab: end_pod(lab, 143),
    "reboot": lambda lab: end_pod(lab, 255),
    "eviction": lambda lab: end_pod(lab, 0, reason="Evicted"),
    "deletion": delete_pod,
}


@pytest.mark.parametrize("loss", LOSSES)
async def test_it_comes_back_and_goes_on_counting(lab: Lab, load: FakeLoad, loss: str) -> None:
    load.ok = 100
    load.plan = {"running_since_monotonic_ns": 0}
    await started(lab, STANDING)
    uid = get_pod_uid(lab)
    LOSSES[loss](lab)
    await wait_for_successor(lab, uid)
    assert get_status(lab)["ok"] == 100
    assert read_progress(lab.get("Pod", "demo-load")).started_at.year == 2026

    load.ok = 7
    lab.set_pod_status("demo-load", {"phase": "Running", "podIP": LOAD_ADDRESS})
    await until(lambda: phase(lab) == "Running")
    status = get_status(lab)
    assert (status["ok"], status["operations"], status["restarts"]) == (107, 117, 1)


async def test_its_pod_demands_the_token_that_the_operator_sends(
    lab: Lab, load: FakeLoad, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    await started(lab, STANDING)
    await lab.services.loads.finish(NAMESPACE, "demo")
    await lab.services.loads.fetch_history(NAMESPACE, "demo", tmp_path / "history", max_bytes=100)
    env = lab.get("Pod", "demo-load")["spec"]["containers"][0]["env"]
    monkeypatch.setenv(TOKEN_DIGEST, next(entry["value"] for entry in env if entry["name"] == TOKEN_DIGEST))
    for path in ("/faultlab/finish", "/faultlab/history"):
        assert (may_serve(path, load.authorizations[path]), may_serve(path, "")) == (True, False)


async def test_a_new_key_replaces_its_pod(lab: Lab) -> None:
    await started(lab, STANDING)
    uid = get_pod_uid(lab)
    lab.key = "a new key"
    await wait_for_successor(lab, uid)


async def test_its_own_error_is_final(lab: Lab) -> None:
    await started(lab, STANDING)
    uid = get_pod_uid(lab)
    end_pod(lab, 1, f"{LOG}\nKeyError: 'shop'\n")
    await until(lambda: phase(lab) == "Failed")
    message = lab.condition("LoadTest", "demo", "Ready")["message"]
    assert "KeyError: 'shop'" in message
    assert "Locust" not in message
    delete_pod(lab)
    await assert_no_successor(lab, uid)
    assert phase(lab) == "Failed"


@pytest.mark.parametrize(("reported", "final"), [("stopped", "Stopped"), ("finishing", "Finished")])
@pytest.mark.parametrize("loss", ["kill", "deletion"])
async def test_a_stop_is_final(lab: Lab, load: FakeLoad, reported: str, final: str, loss: str) -> None:
    await started(lab, STANDING)
    load.phase = reported
    await until(lambda: phase(lab) == reported.title())
    await load.stop()
    lab.services.loads.forget(NAMESPACE, "demo")  # As a restarted operator, which has no answer yet.
    await asyncio.sleep(2)
    uid = get_pod_uid(lab)
    LOSSES[loss](lab)
    await assert_no_successor(lab, uid)
    assert phase(lab) == final


async def test_somebody_elses_pod_of_its_name_does_not_revive_a_stopped_load(
    lab: Lab, load: FakeLoad
) -> None:
    await started(lab, STANDING)
    load.phase = "stopped"
    await until(lambda: phase(lab) == "Stopped")
    uid = get_pod_uid(lab)
    lab.registry.patch("pods", NAMESPACE, "demo-load", {"metadata": {"ownerReferences": None}})
    await asyncio.sleep(3)  # In virtual time.
    delete_pod(lab)
    await assert_no_successor(lab, uid)
    assert phase(lab) == "Stopped"


@pytest.mark.parametrize("stop", [{"operations": 100}, {"after": "1h"}])
async def test_a_limit_that_has_passed_starts_no_pod(lab: Lab, load: FakeLoad, stop: dict[str, Any]) -> None:
    load.ok = 100
    load.plan = {"running_since_monotonic_ns": 0}  # In 2026.
    await started(lab, {**STANDING, "stop": stop})
    delete_pod(lab)
    await until(lambda: phase(lab) == "Finished")
    assert get_status(lab)["ended"]
    assert get_pod_uid(lab) is None


async def test_only_an_edit_that_the_pod_cannot_follow_replaces_it(lab: Lab, load: FakeLoad) -> None:
    await started(lab, STANDING)
    uid = get_pod_uid(lab)
    lab.apply("LoadTest", "demo", {**STANDING, "users": 4, "mix": {"incr": 7}, "keys": {"count": 8}})
    await until(lambda: load.offer.users == 4)
    assert (get_pod_uid(lab), load.offer.mix.incr, load.offer.keys.count) == (uid, 7, 8)
    lab.apply("LoadTest", "demo", {**STANDING, "keys": {"count": 9, "valueBytes": 100}})
    await wait_for_successor(lab, uid)
    assert '"count": 9' in lab.get("ConfigMap", "demo-load-config")["data"]["config.json"]
    with pytest.raises(Invalid, match=r"spec\.record"):
        lab.apply("LoadTest", "demo", {**STANDING, "record": True})


async def test_it_moves_to_a_rebuilt_image(lab: Lab) -> None:
    await started(lab, STANDING)
    uid = get_pod_uid(lab)
    object.__setattr__(lab.services.settings, "image_id", "sha256:new")
    await wait_for_successor(lab, uid)


async def test_a_load_with_a_history_runs_once_and_says_what_to_type(lab: Lab) -> None:
    await started(lab)
    uid = get_pod_uid(lab)
    end_pod(lab, 137)
    await assert_no_successor(lab, uid)
    message = lab.condition("LoadTest", "demo", "Ready")["message"]
    assert phase(lab) == "Failed"
    assert_mentions(message, "137", "get loadtest demo", "kubectl replace --force")
    assert "Locust" not in message


async def test_a_load_with_a_history_does_not_claim_to_start_while_its_pod_terminates(lab: Lab) -> None:
    await started(lab)
    lab.registry.patch("pods", NAMESPACE, "demo-load", {"metadata": {"finalizers": ["tests.dev/keep"]}})
    delete_pod(lab)
    await until(lambda: phase(lab) != "Running")
    assert (phase(lab), lab.condition("LoadTest", "demo", "Ready")["reason"]) == ("Failed", "PodGone")


async def test_a_load_that_does_not_answer_is_not_ready(lab: Lab, load: FakeLoad) -> None:
    await started(lab, STANDING)
    await load.stop()
    await until(lambda: lab.condition("LoadTest", "demo", "Ready")["status"] == "False")
    assert "operationsPerSecond" not in get_status(lab)


async def test_it_does_not_claim_to_run_while_its_ready_pod_is_silent(lab: Lab, load: FakeLoad) -> None:
    await started(lab, STANDING)
    lab.set_pod_status("demo-load", WELL)
    await load.stop()
    await until(lambda: phase(lab) == "Unknown", within_s=15)
    assert "operationsPerSecond" not in get_status(lab)
    await load.start()
    await until(lambda: phase(lab) == "Running")


async def test_it_leaves_a_lost_node_and_keeps_off_it_until_it_returns(lab: Lab, load: FakeLoad) -> None:
    await started(lab, STANDING)
    uid = get_pod_uid(lab)
    schedule(lab, "demo-load", "worker")
    set_node(lab.services.cache, "worker", ready=False)
    await assert_no_successor(lab, uid)  # It still answers.
    await load.stop()
    await wait_for_successor(lab, uid)
    affinity = lab.get("Pod", "demo-load")["spec"]["affinity"]["nodeAffinity"]
    (term,) = affinity["requiredDuringSchedulingIgnoredDuringExecution"]["nodeSelectorTerms"]
    assert term["matchFields"] == [{"key": "metadata.name", "operator": "NotIn", "values": ["worker"]}]

    # No other node has taken it, so it gets a pod that may run on the one that has returned.
    uid = get_pod_uid(lab)
    set_node(lab.services.cache, "worker")
    await wait_for_successor(lab, uid)
    assert "NotIn" not in str(lab.get("Pod", "demo-load")["spec"])


async def test_a_load_with_a_history_stays_on_a_lost_node(lab: Lab, load: FakeLoad) -> None:
    await started(lab)
    uid = get_pod_uid(lab)
    schedule(lab, "demo-load", "worker")
    set_node(lab.services.cache, "worker", ready=False)
    await load.stop()
    await asyncio.sleep(15)  # In virtual time.
    assert get_pod_uid(lab) == uid


async def test_only_a_standing_load_starts_on_a_degraded_system_that_has_been_ready(
    lab: Lab, members: list[Any]
) -> None:
    def is_waiting(name: str) -> bool:
        return lab.condition("LoadTest", name, "Ready").get("reason") == "SystemNotReady"

    def is_degraded() -> bool:
        statuses = [
            lab.condition("RaftCluster", "demo", kind).get("status") for kind in ("Ready", "Available")
        ]
        return statuses == ["False", "True"]

    lab.apply("RaftCluster", "demo", {})
    await until(lambda: lab.condition("RaftCluster", "demo", "Ready").get("status") == "True")
    await members[2].stop()
    await until(is_degraded, within_s=15)
    lab.apply("LoadTest", "recording", SPEC)
    lab.apply("LoadTest", "demo", STANDING)
    await until(lambda: get_pod_uid(lab) and is_waiting("recording"))

    # A new system of the same name has never been Ready. No garbage collector runs here.
    lab.registry.delete(resource_of("RaftCluster"), NAMESPACE, "demo")
    for kind in ("StatefulSet", "Secret", "PersistentVolumeClaim", "Pod"):
        for obj in lab.registry.list(resource_of(kind), NAMESPACE):
            lab.registry.delete(resource_of(kind), NAMESPACE, obj["metadata"]["name"], grace_seconds=0)
    lab.apply("RaftCluster", "demo", {})
    await until(is_degraded, within_s=15)
    lab.apply("LoadTest", "late", STANDING)
    await until(lambda: is_waiting("late"))


def parse_load(kind: str, **spec: Any) -> LoadTest:
    metadata = {"name": "demo", "uid": "8f1bf8b9-0000"}
    spec |= {"system": {"kind": kind, "name": "demo"}, "record": False}
    return LoadTest.parse({"metadata": metadata, "spec": spec})


@pytest.mark.parametrize("kind", [LoadTest, LockComparison])
def test_only_clients_without_a_history_and_a_scenario_are_standing(kind: type[RecordingResource]) -> None:
    def is_standing(labels: dict[str, str], **spec: Any) -> bool:
        spec["system"] = {"kind": "RaftCluster", "name": "demo"}
        return kind.parse({"metadata": {"name": "demo", "labels": labels}, "spec": spec}).is_standing

    assert is_standing({}, record=False)
    assert not is_standing({})
    assert not is_standing({}, record=True)
    assert not is_standing({SCENARIO: "run"}, record=False)


def test_a_new_pod_repeats_no_order_and_a_plain_load_keeps_a_readable_key() -> None:
    def list_prefixes(load: LoadTest) -> list[str]:
        return [build_load_config(load, (), 1, restarts=restarts).key_prefix for restarts in (0, 1)]

    orders = parse_load("OrderProcessing", mix={"order": 1, "write": 0})
    assert list_prefixes(orders) == ["8f1bf8b9-", "8f1bf8b9r1-"]
    assert list_prefixes(parse_load("ExistingSystem")) == ["8f1bf8b9-", "8f1bf8b9r1-"]
    assert list_prefixes(parse_load("ShardedStore")) == ["demo-", "demo-"]
    assert list_prefixes(parse_load("ShardedStore", mix={"incr": 1})) == ["demo-", "demo-"]
