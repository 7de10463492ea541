"""A pod that does not come back after a kill rules out a Pass, although its twin serves every request."""

from pathlib import Path

import pytest
import yaml

from .test_convert import SERVER, shop_manifests
from .weaknesses.manifests import Document, container, fault, of_store, workload
from tests.e2e.lab import Lab
from tests.e2e.proof import assert_story_is_true
from tests.support.programs import REDIS

pytestmark = [pytest.mark.e2e, pytest.mark.soak, pytest.mark.timeout(300)]
SCENARIO = """
apiVersion: faultlab.dev/v1alpha1
kind: Scenario
metadata: {name: kill-web}
spec:
  load: {system: {kind: ExistingSystem, name: shop}, users: 4}
  timeline:
    - at: 1s
      fault:
        kind: ProcessFault
        spec: {target: {labels: {app: web}, mode: one}, action: kill, duration: 5s}
  expect: [{check: recovered, atMost: 10s}]
"""


def run(lab: Lab, folder: Path, namespace: str, scenario: Document, *pods: Document) -> tuple[int, Document]:
    scenario["metadata"]["namespace"] = namespace
    (folder / "scenario.yaml").write_text(yaml.safe_dump(scenario))
    lab.make_namespace(namespace, {"faultlab.dev/chaos": "enabled"})
    try:
        applied = lab.apply(folder, namespace, *pods)
        assert applied.returncode == 0, applied.stderr
        return lab.run(folder / "scenario.yaml", folder / "out")
    finally:
        lab.begin_to_delete_namespace(namespace)


def shop(at_stale_lock: str) -> list[Document]:
    """Each web server takes a lock that outlasts its container."""
    web, *others = shop_manifests()
    pod = web["spec"]["template"]["spec"]
    pod["volumes"] = [{"name": "lock", "emptyDir": {}}]
    start = f"import os, time\ntry: os.mkdir('/lock/held')\nexcept OSError: {at_stale_lock}\n"
    pod["containers"][0] |= {
        "command": ["python", "-c", start + SERVER],
        "volumeMounts": [{"name": "lock", "mountPath": "/lock"}],
    }
    return [web, *others]


@pytest.mark.parametrize(
    ("name", "at_stale_lock", "reason"),
    [
        ("crash", "raise", "its container main had exited with code 1"),
        ("hang", "time.sleep(3600)", "its container main had been running for over a minute"),
    ],
)
def test_a_stale_lock_that_keeps_a_pod_down_is_no_pass(
    name: str, at_stale_lock: str, reason: str, world_lab: Lab, tmp_path: Path
) -> None:
    code, verdict = run(world_lab, tmp_path, f"t-{name}-loop", yaml.safe_load(SCENARIO), *shop(at_stale_lock))
    assert code == 2, (tmp_path / "out.log").read_text()
    assert sum(reason in stated for stated in verdict["reasons"]) == 1, verdict["reasons"]


def test_a_pod_that_starts_more_slowly_than_the_run_settles_passes(world_lab: Lab, tmp_path: Path) -> None:
    code, verdict = run(
        world_lab, tmp_path, "t-slow-start", yaml.safe_load(SCENARIO), *shop("time.sleep(25)")
    )
    assert code == 0, (tmp_path / "out.log").read_text()
    assert not any("not Ready again" in note for note in verdict["notes"])


def test_a_store_s_replica_that_crashes_for_good_is_named(world_lab: Lab, tmp_path: Path) -> None:
    script = """
        mkdir /data/held
        [ "$POD_NAME" = cache-0 ] || set -- --replicaof cache-0.cache 6379
        exec redis-server --dir /data --protected-mode no --repl-diskless-sync-delay 0 "$@"
    """
    main = container(
        "redis", REDIS, "sh", "-ec", script,
        env=[{"name": "POD_NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}],
        readinessProbe={"tcpSocket": {"port": 6379}, "periodSeconds": 1},
        volumeMounts=[{"name": "data", "mountPath": "/data"}],
    )  # fmt: skip
    pods, service = workload(
        "cache", 6379, [main], "StatefulSet", 2, volumes=[{"name": "data", "emptyDir": {}}]
    )
    service["spec"] |= {"clusterIP": "None", "publishNotReadyAddresses": True}
    kill = fault("ProcessFault", target={"members": ["cache-1"]}, action="kill")
    spec = of_store([], {"mix": {"read": 20, "write": 0, "append": 80}}, kill) | {
        "settle": "10s",
        "timeout": "90s",
    }
    scenario = yaml.safe_load(SCENARIO) | {"spec": spec}
    code, verdict = run(world_lab, tmp_path, "t-dead-replica", scenario, pods, service)
    printed = (tmp_path / "out.log").read_text()
    assert (code, verdict["doubts"]) == (2, ["memberNotServing"]), printed
    note = "cache-1 was not Ready again at the end: its container redis had exited with code 1"
    assert note in " ".join(printed.split())
    assert_story_is_true(tmp_path / "out", verdict)
