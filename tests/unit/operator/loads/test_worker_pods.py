"""A load's worker pods follow its spec and its master, and only a standing load replaces them."""

import asyncio
import base64
from typing import Any

import pytest

from faultlab.contract.load import JOIN_KEY, MASTER_HOST, MAX_USERS_PER_PROCESS, WorkerStatus
from faultlab_embedded.store.errors import Invalid
from faultlab_operator.loads.pod import build_load_children
from faultlab_operator.loads.resource import MAX_NAME_WITH_WORKER_PODS, MAX_WORKERS, LoadTest
from faultlab_operator.loads.worker_pods import build_worker_pod
from faultlab_operator.resources.scheduling import NO_SCHEDULING, Scheduling

from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.lab import NAMESPACE, Lab
from tests.unit.operator.loads.fake_load import LOAD_ADDRESS, SPEC, FakeLoad, phase, started
from tests.unit.operator.machines import schedule, set_node

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("short_waits")]

RECORDING = {**SPEC, "workerPods": 2}
STANDING = {**RECORDING, "record": False}
FIRST = "demo-load-worker-0"
SECOND = "demo-load-worker-1"
THIRD = "demo-load-worker-2"


def get_uid(lab: Lab, name: str) -> str | None:
    pod = lab.get("Pod", name)
    return pod and pod["metadata"]["uid"]


def get_ready(lab: Lab) -> dict[str, Any]:
    return lab.condition("LoadTest", "demo", "Ready")


def get_env(pod: dict[str, Any]) -> dict[str, Any]:
    return {entry["name"]: entry for entry in pod["spec"]["containers"][0]["env"]}


def end_pod(lab: Lab, name: str, exit_code: int, log: str = "", **status: str) -> None:
    container = {"name": "load", "state": {"terminated": {"exitCode": exit_code, "message": log}}}
    lab.set_pod_status(name, {"phase": "Failed", "containerStatuses": [container], **status})


def connect(load: FakeLoad, *pods: str) -> None:
    load.plan = {"workers": tuple(WorkerStatus(pod, 10, is_lost=False) for pod in pods)}


async def run(lab: Lab, load: FakeLoad, spec: dict[str, Any]) -> None:
    connect(load, FIRST, SECOND)
    await started(lab, spec)
    await until(lambda: get_ready(lab)["status"] == "True")


async def start_master(lab: Lab, load: FakeLoad, spec: dict[str, Any]) -> None:
    load.phase = "starting"
    lab.apply("RaftCluster", "demo", {})
    lab.apply("LoadTest", "demo", spec)
    await until(lambda: lab.get("Pod", "demo-load"))
    assert lab.get("Pod", FIRST) is None
    lab.set_pod_status("demo-load", {"phase": "Running", "podIP": LOAD_ADDRESS})
    await until(lambda: lab.get("Pod", SECOND))


async def test_worker_pods_get_the_masters_files_address_and_key(lab: Lab, load: FakeLoad) -> None:
    await run(lab, load, RECORDING)
    master = lab.get("Pod", "demo-load")
    worker = lab.get("Pod", SECOND)
    assert worker["spec"]["volumes"] == master["spec"]["volumes"]
    assert get_env(worker) == get_env(master) | {MASTER_HOST: {"name": MASTER_HOST, "value": LOAD_ADDRESS}}
    secret = lab.get("Secret", get_env(worker)[JOIN_KEY]["valueFrom"]["secretKeyRef"]["name"])
    assert len(bytes.fromhex(base64.b64decode(secret["data"][JOIN_KEY]).decode())) == 32
    assert lab.get("LoadTest", "demo")["status"]["workerPods"] == 2
    assert lab.get("Pod", THIRD) is None


async def test_scaling_keeps_the_master_and_the_other_pods(lab: Lab, load: FakeLoad) -> None:
    await run(lab, load, STANDING)
    uids = [get_uid(lab, "demo-load"), get_uid(lab, FIRST)]
    lab.apply("LoadTest", "demo", STANDING | {"workerPods": 3})
    await until(lambda: get_uid(lab, THIRD) and load.offer.worker_pods == 3)
    await until(lambda: get_ready(lab)["reason"] == "WorkersMissing")
    lab.apply("LoadTest", "demo", STANDING | {"workerPods": 1})
    await until(lambda: not (get_uid(lab, SECOND) or get_uid(lab, THIRD)) and load.offer.worker_pods == 1)
    await until(lambda: get_ready(lab)["status"] == "True")
    assert [get_uid(lab, "demo-load"), get_uid(lab, FIRST)] == uids


async def test_a_master_that_still_waits_hears_of_scaling(lab: Lab, load: FakeLoad) -> None:
    await start_master(lab, load, STANDING)
    lab.apply("LoadTest", "demo", STANDING | {"workerPods": 1, "users": 7})
    await until(lambda: load.offer.worker_pods == 1)
    assert load.offer.users == 7, "fewer pods may be unable to run the earlier users"


async def test_the_first_worker_pods_need_a_new_master(lab: Lab) -> None:
    await started(lab, {**SPEC, "record": False})
    uid = get_uid(lab, "demo-load")
    lab.apply("LoadTest", "demo", STANDING)
    await until(lambda: get_uid(lab, "demo-load") not in (None, uid))
    assert JOIN_KEY in get_env(lab.get("Pod", "demo-load"))


def lose_node(lab: Lab) -> None:
    set_node(lab.services.cache, "lost", ready=True)
    schedule(lab, FIRST, "lost")
    set_node(lab.services.cache, "lost", ready=False)


LOSSES = {
    "kill": lambda lab: end_pod(lab, FIRST, 137),
    "eviction": lambda lab: end_pod(lab, FIRST, 1, reason="Evicted"),
    "no master": lambda lab: end_pod(lab, FIRST, 0),
    "deletion": lambda lab: lab.registry.delete("pods", NAMESPACE, FIRST, grace_seconds=0),
    "node": lose_node,
}


@pytest.mark.parametrize("loss", LOSSES)
async def test_a_standing_load_replaces_only_the_lost_pod(lab: Lab, load: FakeLoad, loss: str) -> None:
    await run(lab, load, STANDING)
    lost, *others = (get_uid(lab, name) for name in (FIRST, SECOND, "demo-load"))
    LOSSES[loss](lab)
    await until(lambda: get_uid(lab, FIRST) not in (None, lost), within_s=15)
    assert [get_uid(lab, SECOND), get_uid(lab, "demo-load")] == others


@pytest.mark.parametrize("loss", ["kill", "deletion"])
async def test_a_recording_load_goes_on_without_the_lost_pod(lab: Lab, load: FakeLoad, loss: str) -> None:
    await run(lab, load, RECORDING)
    lost = get_uid(lab, FIRST)
    LOSSES[loss](lab)
    await until(lambda: get_ready(lab)["reason"] == "WorkerLost")
    await asyncio.sleep(8)  # In virtual time, and longer than an ended pod is kept.
    assert get_uid(lab, FIRST) in (None, lost)
    assert phase(lab) == "Running"


async def test_a_workers_own_error_is_shown_and_not_repeated(lab: Lab, load: FakeLoad) -> None:
    await run(lab, load, STANDING)
    uid = get_uid(lab, FIRST)
    end_pod(lab, FIRST, 2, "KeyError: 'shop'")
    await until(lambda: get_ready(lab)["reason"] == "WorkerFailed")
    assert_mentions(get_ready(lab)["message"], FIRST, "KeyError")
    await asyncio.sleep(8)
    assert (get_uid(lab, FIRST), phase(lab)) == (uid, "Running")


async def test_a_workers_own_error_before_the_start_fails_the_load(lab: Lab, load: FakeLoad) -> None:
    await start_master(lab, load, RECORDING)
    end_pod(lab, FIRST, 2, "KeyError: 'shop'")
    await until(lambda: phase(lab) == "Failed" and not get_uid(lab, SECOND))
    await asyncio.sleep(3)
    assert (phase(lab), get_ready(lab)["reason"]) == ("Failed", "WorkerFailed")
    assert get_uid(lab, FIRST), "its log is kept"


async def test_a_pod_without_a_node_is_named(lab: Lab, load: FakeLoad) -> None:
    await start_master(lab, load, RECORDING)
    condition = {"type": "PodScheduled", "status": "False", "reason": "Unschedulable", "message": "no cpu"}
    lab.set_pod_status(SECOND, {"phase": "Pending", "conditions": [condition]})
    await until(lambda: get_ready(lab)["reason"] == "PodCannotStart")
    assert_mentions(get_ready(lab)["message"], SECOND, "no cpu")
    assert phase(lab) == "Starting"


async def test_worker_pods_end_with_the_load(lab: Lab, load: FakeLoad) -> None:
    await run(lab, load, RECORDING)
    load.phase = "finished"
    await until(lambda: not (get_uid(lab, FIRST) or get_uid(lab, SECOND)))
    assert phase(lab) == "Finished"


async def test_a_new_master_gets_new_worker_pods(lab: Lab, load: FakeLoad) -> None:
    await run(lab, load, STANDING)
    master = get_uid(lab, "demo-load")
    end_pod(lab, "demo-load", 137)
    await until(lambda: get_uid(lab, "demo-load") not in (None, master), within_s=15)
    assert not get_uid(lab, FIRST)
    lab.set_pod_status("demo-load", {"phase": "Running", "podIP": "127.77.1.2"})
    await until(lambda: get_uid(lab, FIRST))
    assert get_env(lab.get("Pod", FIRST))[MASTER_HOST]["value"] == "127.77.1.2"


async def test_a_recording_load_refuses_scaling(lab: Lab, load: FakeLoad) -> None:
    await run(lab, load, RECORDING)
    with pytest.raises(Invalid, match="workerPods is fixed"):
        lab.apply("LoadTest", "demo", RECORDING | {"workerPods": 3})


SPIKES = {"spikes": {"times": 2, "every": "10s", "duration": "1s"}}


@pytest.mark.parametrize(
    ("fits", "excess", "word"),
    [
        (
            {"users": MAX_USERS_PER_PROCESS},
            {"users": MAX_USERS_PER_PROCESS + 1},
            "in a process|a process runs",
        ),
        (
            {"users": 6 * MAX_USERS_PER_PROCESS, "workers": 2, "workerPods": 3},
            {"workers": 1},
            "a process runs",
        ),
        ({"users": MAX_USERS_PER_PROCESS, "workerPods": 2, "shape": SPIKES}, {"workerPods": 1}, "the shape"),
        ({"users": 6, "workers": 2, "workerPods": 3}, {"users": 5}, "without a user"),
        ({"users": 1000, "workerPods": MAX_WORKERS}, {"workers": 2}, "one master"),
    ],
)
async def test_limits_count_the_processes_of_all_pods(
    lab: Lab, fits: dict[str, Any], excess: dict[str, Any], word: str
) -> None:
    lab.apply("LoadTest", "fits", SPEC | fits)
    with pytest.raises(Invalid, match=word):
        lab.apply("LoadTest", "exceeds", SPEC | fits | excess)


async def test_a_name_leaves_room_for_the_worker_pods(lab: Lab) -> None:
    lab.apply("LoadTest", "x" * MAX_NAME_WITH_WORKER_PODS, RECORDING)
    with pytest.raises(Invalid, match="too long"):
        lab.apply("LoadTest", "x" * (MAX_NAME_WITH_WORKER_PODS + 1), RECORDING)


def build_pod_specs(own: dict[str, Any], defaults: Scheduling) -> tuple[dict[str, Any], dict[str, Any]]:
    metadata = {"name": "demo", "namespace": NAMESPACE, "uid": "1234"}
    load = LoadTest.parse({"metadata": metadata, "spec": RECORDING | own})
    _, master = build_load_children(load, (), 1, "image", defaults=defaults)
    worker = build_worker_pod(load, master | {"status": {"podIP": LOAD_ADDRESS}}, FIRST)
    return master["spec"], worker["spec"]


def test_the_charts_placement_is_the_masters_and_the_loads_own_the_workers() -> None:
    chart = Scheduling.model_validate({"nodeSelector": {"pool": "safe"}})
    master, worker = build_pod_specs({}, chart)
    assert (master["nodeSelector"], worker.get("nodeSelector")) == ({"pool": "safe"}, None)
    terms = worker["affinity"]["podAntiAffinity"]["preferredDuringSchedulingIgnoredDuringExecution"]
    assert "kubernetes.io/hostname" in [term["podAffinityTerm"]["topologyKey"] for term in terms]

    own = {"nodeSelector": {"pool": "big"}}
    assert [pod["nodeSelector"]["pool"] for pod in build_pod_specs(own, chart)] == ["safe", "big"]
    assert [pod["nodeSelector"]["pool"] for pod in build_pod_specs(own, NO_SCHEDULING)] == ["big", "big"]


async def test_an_edit_of_the_users_config_map_reaches_no_later_worker_pod(lab: Lab, load: FakeLoad) -> None:
    files = {"data": {"locustfile.py": "first"}, "binaryData": {"users.bin": "AAAA"}}
    own = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "files", "namespace": NAMESPACE}}
    await lab.services.kube.apply(own | files)
    spec = STANDING | {"locustfile": {"configMap": {"name": "files"}}}
    await run(lab, load, spec)
    await lab.services.kube.apply(own | {"data": {"locustfile.py": "second"}})
    lab.apply("LoadTest", "demo", spec | {"workerPods": 3})
    await until(lambda: get_uid(lab, THIRD))
    for pod in ("demo-load", THIRD):
        volumes = {volume["name"]: volume for volume in lab.get("Pod", pod)["spec"]["volumes"]}
        mounted = lab.get("ConfigMap", volumes["locustfile"]["configMap"]["name"])
        assert {field: mounted.get(field) for field in files} == files
    assert mounted["metadata"]["ownerReferences"][0]["kind"] == "LoadTest"
