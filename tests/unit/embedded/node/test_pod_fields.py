"""Hooks, termination messages, gates and other fields of a pod that change how it runs, in one real world."""

import urllib.error
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.support.polling import wait_until

pytestmark = pytest.mark.e2e

Until = Callable[..., Any]
PODS = "/api/v1/namespaces/default/pods"
JOBS = "/apis/batch/v1/namespaces/default/jobs"
IMAGE = "faultlab/faultlab:0.1.0"
SERVE = "while :; do sleep 0.05; done"


def sh(script: str) -> list[str]:
    return ["sh", "-c", script]


def hook(script: str) -> dict[str, Any]:
    return {"exec": {"command": sh(script)}}


def run_sharing(api: Any, name: str, shared: Path, script: str, **container: Any) -> None:
    """The test sees the pod's /shared at `shared`."""
    container["volumeMounts"] = [{"name": "shared", "mountPath": "/shared"}]
    volumes = [{"name": "shared", "hostPath": {"path": str(shared)}}]
    api.run(name, sh(script), container=container, volumes=volumes, terminationGracePeriodSeconds=60)


def test_a_forced_deletion_still_sends_sigterm(api: Any, tmp_path: Path) -> None:
    script = "trap 'sleep 0.2; touch /shared/ended; exit' TERM; touch /shared/began; sleep 1000 & wait"
    run_sharing(api, "forced", tmp_path, script)
    wait_until((tmp_path / "began").exists, "it has its handler")
    api.delete("pods", "forced", grace_s=0)
    assert api.pod("forced") is None
    wait_until((tmp_path / "ended").exists, "it has shut down")


def test_the_termination_message_is_the_end_of_the_file_before_the_log(api: Any) -> None:
    script = "echo logged; (head -c 5000 /dev/zero | tr '\\0' x; echo end) > /dev/termination-log; exit 1"
    container = {
        "terminationMessagePolicy": "FallbackToLogsOnError",
        "securityContext": {"readOnlyRootFilesystem": True, "runAsUser": 1000},
    }
    api.output("wordy", sh(script), container=container)
    assert api.container("wordy")["state"]["terminated"]["message"] == "x" * 4092 + "end\n"


def test_devices_work_beside_the_termination_log(api: Any) -> None:
    script = "import os; os.openpty(); open('/dev/shm/x', 'w'); print(open('/dev/zero', 'rb').read(1))"
    assert api.output("devices", ["python", "-c", script]) == "b'\\x00'\n"


def test_a_gated_pod_runs_when_its_last_gate_is_removed(api: Any) -> None:
    gates = [{"name": "example.org/a"}, {"name": "example.org/b"}]
    api.run("gated", ["true"], schedulingGates=gates)
    api.merge(f"{PODS}/gated", {"spec": {"schedulingGates": gates[1:]}})
    with pytest.raises(urllib.error.HTTPError, match="422"):
        api.merge(f"{PODS}/gated", {"spec": {"schedulingGates": gates}})
    api.output("overtaking", ["true"])
    assert "nodeName" not in api.pod("gated")["spec"]
    api.merge(f"{PODS}/gated", {"spec": {"schedulingGates": None}})
    wait_until(lambda: api.phase("gated") == "Succeeded")


def test_a_job_with_a_sidecar_completes_and_its_policy_sees_an_eviction(api: Any) -> None:
    def job(name: str, script: str) -> None:
        proxy = {"name": "proxy", "image": IMAGE, "command": sh(SERVE), "restartPolicy": "Always"}
        work = {"name": "work", "image": IMAGE, "command": sh(script)}
        pod = {"restartPolicy": "Never", "terminationGracePeriodSeconds": 1}
        pod |= {"initContainers": [proxy], "containers": [work]}
        rule = {"action": "FailJob", "onPodConditions": [{"type": "DisruptionTarget"}]}
        spec = {"template": {"spec": pod}, "podFailurePolicy": {"rules": [rule]}}
        api.call("POST", JOBS, {"metadata": {"name": name}, "spec": spec})

    def reasons(name: str) -> set[str]:
        return {
            condition["reason"]
            for condition in api.call("GET", f"{JOBS}/{name}")["status"].get("conditions", ())
        }

    job("meshed", "true")
    job("evicted", SERVE)
    (pod,) = wait_until(lambda: api.call("GET", f"{PODS}?labelSelector=job-name=evicted")["items"])
    name = pod["metadata"]["name"]
    wait_until(lambda: api.phase(name) == "Running")
    eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
    api.call("POST", f"{PODS}/{name}/eviction", eviction)
    assert wait_until(lambda: reasons("meshed")) == {"CompletionsReached"}
    assert wait_until(lambda: reasons("evicted")) == {"PodFailurePolicy"}


def test_a_pod_fails_at_its_deadline_and_stays(api: Any) -> None:
    api.run("late", sh(SERVE), restartPolicy="Always", activeDeadlineSeconds=1)
    wait_until(lambda: api.phase("late") == "Failed")
    assert api.pod("late")["status"]["reason"] == "DeadlineExceeded"


def test_a_container_runs_only_after_its_post_start_hook(api: Any, tmp_path: Path) -> None:
    waits = hook("touch /shared/begun; until test -e /shared/go; do sleep 0.05; done")
    run_sharing(api, "warming", tmp_path, SERVE, lifecycle={"postStart": waits})
    wait_until((tmp_path / "begun").exists)
    assert api.phase("warming") == "Pending"
    (tmp_path / "go").touch()
    wait_until(lambda: api.container("warming")["ready"])
    api.delete("pods", "warming", 0)


def test_a_failed_post_start_hook_ends_the_container(api: Any) -> None:
    api.run("cold", sh(SERVE), container={"lifecycle": {"postStart": hook("exit 9")}})
    wait_until(lambda: api.phase("cold") == "Failed")


def test_a_failed_probe_runs_the_pre_stop_hook_and_has_its_own_grace(api: Any) -> None:
    server = ["python", "-u", "-m", "http.server", "8080"]
    container = {
        "startupProbe": {"tcpSocket": {"port": 8080}, "periodSeconds": 1, "failureThreshold": 60},
        "livenessProbe": {**hook("false"), "failureThreshold": 1, "terminationGracePeriodSeconds": 1},
        "lifecycle": {"preStop": {"httpGet": {"port": 8080, "path": "/drain"}}},
    }
    assert "GET /drain" in api.output("sick", server, container=container, terminationGracePeriodSeconds=60)


def test_a_sleeping_pre_stop_hook_delays_the_signal(api: Any, tmp_path: Path) -> None:
    script = f"trap 'touch /shared/signalled; exit' TERM; touch /shared/up; {SERVE}"
    run_sharing(api, "draining", tmp_path, script, lifecycle={"preStop": {"sleep": {"seconds": 1}}})
    wait_until((tmp_path / "up").exists)
    (tmp_path / "deleted").touch()
    api.delete("pods", "draining")
    wait_until(lambda: api.pod("draining") is None)
    assert (tmp_path / "signalled").stat().st_mtime - (tmp_path / "deleted").stat().st_mtime > 0.9


def test_a_container_that_gets_another_image_is_started_again(api: Any) -> None:
    api.run("changed", sh(SERVE), container={"image": "example.org/unknown:1"}, restartPolicy="Always")
    wait_until(
        lambda: "Pull" in api.container("changed").get("state", {}).get("waiting", {}).get("reason", "")
    )
    for restarts, image in enumerate((IMAGE, "faultlab/faultlab:0.2.0")):
        patch = [{"op": "replace", "path": "/spec/containers/0/image", "value": image}]
        api.call("PATCH", f"{PODS}/changed", patch, "application/json-patch+json")
        wait_until(lambda image=image: (it := api.container("changed"))["ready"] and it["image"] == image)
        assert api.container("changed")["restartCount"] == restarts
    api.delete("pods", "changed", 0)


def test_services_aliases_and_resources_reach_the_container(api: Any) -> None:
    service = api.create("services", "Service", "my-db", spec={"ports": [{"name": "sql", "port": 5432}]})
    address = service["spec"]["clusterIP"]
    script = 'echo "$MY_DB_PORT,$MY_DB_SERVICE_PORT_SQL,$LIMIT"; getent hosts my-db | cut -d" " -f1'
    container = {
        "resources": {"limits": {"memory": "1Ki"}},
        "env": [{"name": "LIMIT", "valueFrom": {"resourceFieldRef": {"resource": "limits.memory"}}}],
    }
    aliases = [{"ip": "127.0.0.9", "hostnames": ["my-db"]}]
    linked = api.output("linked", sh(script), container=container, hostAliases=aliases)
    assert linked.split() == [f"tcp://{address}:5432,5432,1024", "127.0.0.9"]
    assert api.output("unlinked", sh(script), enableServiceLinks=False).split() == [",,", address]
