"""A LoadTest from waiting for its system to its end."""

from typing import Any

import msgspec
import pytest

from faultlab.contract.labels import SCENARIO
from faultlab.contract.load import Arrival, LoadChange, LoadConfig
from faultlab_embedded.store.errors import Invalid

from tests.support.polling import until
from tests.support.sentences import assert_mentions
from tests.unit.operator.lab import NAMESPACE, Lab
from tests.unit.operator.loads.fake_load import SPEC, FakeLoad, phase, started

pytestmark = [pytest.mark.slow, pytest.mark.usefixtures("short_waits")]


async def test_a_load_waits_for_its_system_and_says_which(lab: Lab) -> None:
    lab.apply("LoadTest", "demo", SPEC)
    await until(lambda: phase(lab) == "Waiting")
    condition = lab.condition("LoadTest", "demo", "Ready")
    assert condition["reason"] == "SystemNotFound"
    assert "there is no RaftCluster demo" in condition["message"]
    assert lab.get("Pod", "demo-load") is None
    lab.apply("RaftCluster", "demo", {})
    await until(lambda: lab.get("Pod", "demo-load"))


async def test_a_meshs_sidecar_leaves_the_loads_own_port_to_the_operator(lab: Lab) -> None:
    await started(lab)
    pod: Any = lab.get("Pod", "demo-load")
    (port,) = pod["spec"]["containers"][0]["ports"]
    excluded = pod["metadata"]["annotations"]["traffic.sidecar.istio.io/excludeInboundPorts"]
    assert excluded == str(port["containerPort"])


async def test_a_load_offers_its_operations_to_all_members(lab: Lab) -> None:
    await started(lab)
    found = lab.get("ConfigMap", "demo-load-config")
    assert found is not None
    config = msgspec.json.decode(found["data"]["config.json"], type=LoadConfig)
    assert [member.host for member in config.members] == [f"demo-{i}.demo.{NAMESPACE}.svc" for i in range(3)]
    assert config.key_prefix


async def test_numbers_and_page_are_in_the_status(lab: Lab, load: FakeLoad) -> None:
    load.ok = 100
    await started(lab)
    status = lab.get("LoadTest", "demo")["status"]  # type: ignore[index]
    assert (status["operations"], status["ok"], status["fail"], status["info"]) == (105, 100, 2, 3)
    assert (status["operationsPerSecond"], status["p50Ms"], status["p99Ms"]) == (400.0, 1.23, 9.88)
    assert status["url"] == f"http://loads.invalid/{NAMESPACE}/demo-load/"
    load.ok = 5000
    await until(lambda: lab.get("LoadTest", "demo")["status"]["ok"] == 5000)  # type: ignore[index]


async def test_a_load_follows_the_users_and_the_rate_of_its_spec(lab: Lab, load: FakeLoad) -> None:
    await started(lab)
    arrival = {"mode": "constantRate", "operationsPerSecond": 50}
    lab.apply("LoadTest", "demo", {**SPEC, "users": 4, "arrival": arrival})
    await until(lambda: (load.offer.users, load.offer.arrival) == (4, Arrival("constantRate", 50)))


async def test_a_recorded_load_follows_its_mix_but_cannot_rename_its_keys(lab: Lab, load: FakeLoad) -> None:
    await started(lab)
    load.refusal = "mix: faultlab has no order"
    lab.apply("LoadTest", "demo", {**SPEC, "mix": {"order": 1}})
    await until(lambda: lab.condition("LoadTest", "demo", "Ready")["reason"] == "ChangeNotApplied")
    assert load.refusal in lab.condition("LoadTest", "demo", "Ready")["message"]
    load.refusal = ""
    lab.apply("LoadTest", "demo", {**SPEC, "mix": {"incr": 7}})
    await until(lambda: load.offer.mix.incr == 7)
    with pytest.raises(Invalid, match=r"keys\.prefix"):
        lab.apply("LoadTest", "demo", {**SPEC, "keys": {"prefix": "shop"}})


async def test_a_load_that_does_not_keep_up_says_so(lab: Lab, load: FakeLoad) -> None:
    load.due = 600
    await started(lab)
    message = lab.condition("LoadTest", "demo", "Ready")["message"]
    assert_mentions(message, "20 users", "running", "400 of the 600")


async def test_settings_that_were_set_aside_are_named(lab: Lab, load: FakeLoad) -> None:
    load.plan = {"set_aside": ("master", "run-time")}
    await started(lab)
    assert lab.condition("LoadTest", "demo", "Ready")["message"].endswith("yours: master, run-time")


async def test_a_load_that_was_stopped_on_its_page_says_so_and_is_left_alone(
    lab: Lab, load: FakeLoad
) -> None:
    await started(lab)
    offer, expected = load.offer, "the load was stopped on Locust's page, 3.0 s after its start"
    load.changes = (LoadChange("stopped", "page", 3, "2026-01-01T00:00:03Z", expected),)
    load.phase = "stopped"
    await until(lambda: phase(lab) == "Stopped")
    condition = lab.condition("LoadTest", "demo", "Ready")
    assert (condition["status"], condition["reason"]) == ("False", "Stopped")
    assert expected in condition["message"]
    assert load.offer is offer
    again = "the load was started again with 7 users on Locust's page, 5.0 s after its start"
    load.changes = (*load.changes, LoadChange("started", "page", 5, "2026-01-01T00:00:05Z", again))
    load.phase, load.users = "running", 7
    await until(lambda: phase(lab) == "Running")
    assert lab.get("LoadTest", "demo")["status"]["users"] == 7  # type: ignore[index]
    assert lab.condition("LoadTest", "demo", "Ready")["message"] == f"7 of 20 users; running; {again}"
    assert load.offer is offer


async def test_a_loads_shape_and_its_end_are_in_the_status(lab: Lab, load: FakeLoad) -> None:
    load.users, load.plan = 60, {"times": 3.0, "users_wanted": 60}
    await started(lab)
    assert lab.get("LoadTest", "demo")["status"]["times"] == 3  # type: ignore[index]
    assert lab.condition("LoadTest", "demo", "Ready")["message"] == "60 users; running"
    load.phase, load.plan = "finished", {"times": 3.0, "ended": "after 60 s"}
    await until(lambda: phase(lab) == "Finished")
    assert lab.get("LoadTest", "demo")["status"]["ended"] == "after 60 s"  # type: ignore[index]


async def test_a_load_that_is_asked_to_finish_says_so(lab: Lab, load: FakeLoad, tmp_path: Any) -> None:
    await started(lab)
    await lab.services.loads.finish(NAMESPACE, "demo")
    await until(lambda: phase(lab) == "Finished")
    size = await lab.services.loads.fetch_history(
        NAMESPACE, "demo", tmp_path / "history.ndjson", max_bytes=10**6
    )
    assert (tmp_path / "history.ndjson").read_bytes() == b'{"a": 1}\n'
    assert size == 9
    assert load.finished == 1


async def test_a_load_pod_that_was_deleted_is_not_started_again(lab: Lab) -> None:
    await started(lab)
    lab.registry.delete("pods", NAMESPACE, "demo-load", grace_seconds=0)
    await until(lambda: phase(lab) == "Failed")
    condition = lab.condition("LoadTest", "demo", "Ready")
    assert condition["reason"] == "PodGone"
    assert_mentions(condition["message"], "runs once", "kubectl replace --force")
    assert lab.get("Pod", "demo-load") is None


async def test_a_load_process_that_ended_fails_with_its_exit_code(lab: Lab) -> None:
    await started(lab)
    ended = {"terminated": {"exitCode": 3, "reason": "Error", "message": "no such member"}}
    container = {
        "name": "load",
        "image": "i",
        "imageID": "",
        "ready": False,
        "restartCount": 0,
        "state": ended,
    }
    lab.set_pod_status("demo-load", {"phase": "Failed", "containerStatuses": [container]})
    await until(lambda: phase(lab) == "Failed")
    message = lab.condition("LoadTest", "demo", "Ready")["message"]
    assert "exit code 3" in message
    assert "no such member" in message


@pytest.mark.parametrize(("labels", "expected"), [({}, "Starting"), ({SCENARIO: "run"}, "Failed")])
async def test_a_pod_that_cannot_start_says_why_and_only_a_run_gives_it_up(
    lab: Lab, labels: dict[str, str], expected: str
) -> None:
    lab.apply("RaftCluster", "demo", {})
    lab.apply("LoadTest", "demo", SPEC)
    lab.registry.patch("loadtests.faultlab.dev", NAMESPACE, "demo", {"metadata": {"labels": labels}})
    await until(lambda: lab.get("Pod", "demo-load"))
    container = {"name": "load", "state": {"waiting": {"reason": "ErrImageNeverPull"}}}
    lab.set_pod_status("demo-load", {"phase": "Pending", "containerStatuses": [container]})
    message = "the load's pod cannot start: demo-load: ErrImageNeverPull"
    await until(lambda: lab.condition("LoadTest", "demo", "Ready").get("message") == message)
    assert phase(lab) == expected
