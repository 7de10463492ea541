"""Native sidecars (init containers with `restartPolicy: Always`), in one real world."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from tests.support.polling import wait_until

pytestmark = pytest.mark.e2e

Until = Callable[..., Any]
SERVE = "while :; do sleep 0.05; done"


def container(name: str, script: str, **fields: Any) -> dict[str, Any]:
    mounts = [{"name": "shared", "mountPath": "/shared"}]
    image = "faultlab/faultlab:0.1.0"
    return {"name": name, "image": image, "command": ["sh", "-c", script], "volumeMounts": mounts, **fields}


def sidecar(name: str, script: str, **fields: Any) -> dict[str, Any]:
    return container(name, script, restartPolicy="Always", **fields)


def exists(path: str) -> dict[str, Any]:
    return {"exec": {"command": ["test", "-e", path]}, "periodSeconds": 1, "failureThreshold": 60}


def run(api: Any, name: str, shared: Path, init: list[Any], main: list[Any], **spec: Any) -> None:
    """The test sees the pod's /shared at `shared`."""
    volumes = [{"name": "shared", "hostPath": {"path": str(shared)}}]
    api.run(name, [], initContainers=init, containers=main, volumes=volumes, **spec)


def status_of(api: Any, pod: str, name: str) -> dict[str, Any]:
    status = api.pod(pod)["status"]
    statuses = [*status.get("initContainerStatuses", ()), *status.get("containerStatuses", ())]
    return next((status for status in statuses if status["name"] == name), {})


def condition(api: Any, pod: str, kind: str) -> dict[str, Any]:
    return next(
        (
            condition
            for condition in api.pod(pod)["status"].get("conditions", ())
            if condition["type"] == kind
        ),
        {},
    )


def test_what_follows_a_sidecar_waits_for_its_startup_probe(api: Any, tmp_path: Path) -> None:
    init = [sidecar("proxy", SERVE, startupProbe=exists("/shared/up")), container("setup", "true")]
    run(api, "waits", tmp_path, init, [container("web", SERVE), container("metrics", SERVE)])
    events = "/api/v1/namespaces/default/events?fieldSelector=involvedObject.name=waits,reason=Unhealthy"
    wait_until(
        lambda: any(event["count"] > 1 for event in api.call("GET", events)["items"]), "two probes failed"
    )
    assert api.phase("waits") == "Pending"
    assert status_of(api, "waits", "setup")["state"] == {"waiting": {"reason": "PodInitializing"}}

    (tmp_path / "up").touch()
    wait_until(lambda: condition(api, "waits", "Ready")["status"] == "True")
    status = api.pod("waits")["status"]
    assert [container["name"] for container in status["initContainerStatuses"]] == ["proxy", "setup"]
    assert [container["name"] for container in status["containerStatuses"]] == ["metrics", "web"]
    api.delete("pods", "waits", 0)


def test_a_sidecar_restarts_whatever_the_pods_policy_and_counts_for_readiness(
    api: Any, tmp_path: Path
) -> None:
    script = "echo hello; until rm /shared/quit 2>/dev/null; do sleep 0.05; done"
    ports = [{"name": "front", "containerPort": 15001}]
    proxy = sidecar("proxy", script, readinessProbe=exists("/shared/ready"), ports=ports)
    service = {"selector": {"app": "meshed"}, "ports": [{"port": 80, "targetPort": "front"}]}
    api.create("services", "Service", "meshed", spec=service)
    run(api, "meshed", tmp_path, [proxy], [container("web", SERVE)], labels={"app": "meshed"})
    wait_until(lambda: api.phase("meshed") == "Running")
    assert condition(api, "meshed", "Ready")["message"] == "containers with unready status: [proxy]"

    (tmp_path / "quit").touch()
    wait_until(lambda: (it := status_of(api, "meshed", "proxy"))["restartCount"] == 1 and it["started"])
    (tmp_path / "ready").touch()
    wait_until(lambda: condition(api, "meshed", "Ready")["status"] == "True")
    assert status_of(api, "meshed", "web")["restartCount"] == 0
    assert api.logs("meshed", "?container=proxy&previous=true") == "hello\n"
    (subset,) = api.call("GET", "/api/v1/namespaces/default/endpoints/meshed")["subsets"]
    assert subset["ports"] == [{"port": 15001, "protocol": "TCP"}]
    identifier = status_of(api, "meshed", "proxy")["containerID"].removeprefix("embedded://")
    state = Path(f"/proc/{api.info.world_pid}/root/run/faultlab/containers/{identifier}/state.json")
    assert "io.kubernetes.cri.container-name=proxy" in json.loads(state.read_text())["config"]["labels"]
    api.delete("pods", "meshed", 0)


def test_sidecars_stop_after_the_containers_and_in_reverse_order(api: Any, tmp_path: Path) -> None:
    def script(name: str, lingers_s: float) -> str:
        leave = f"sleep {lingers_s}; echo {name} >> /shared/order; exit"
        return f"trap '{leave}' TERM; touch /shared/{name}; {SERVE}"

    # Signalled together, they would end in the opposite order.
    init = [sidecar("first", script("first", 0)), sidecar("second", script("second", 0.2))]
    run(api, "leaves", tmp_path, init, [container("web", script("web", 0.5))])
    wait_until(lambda: len(list(tmp_path.iterdir())) == 3, "all have their handlers")
    api.delete("pods", "leaves", 30)
    wait_until(lambda: api.pod("leaves") is None)
    assert (tmp_path / "order").read_text().split() == ["web", "second", "first"]


def test_a_sidecar_gets_its_signal_even_if_a_container_uses_up_the_grace(api: Any, tmp_path: Path) -> None:
    script = f"trap 'touch /shared/flushed; exit' TERM; touch /shared/up; {SERVE}"
    run(api, "stubborn", tmp_path, [sidecar("shipper", script)], [container("web", SERVE)])
    wait_until(lambda: api.phase("stubborn") == "Running" and (tmp_path / "up").exists())
    api.delete("pods", "stubborn", 1)
    wait_until(lambda: api.pod("stubborn") is None)
    assert (tmp_path / "flushed").exists()


@pytest.mark.parametrize(
    ("setup", "work", "phase"),
    [("true", "true", "Succeeded"), ("true", "false", "Failed"), ("false", "true", "Failed")],
)
def test_a_pod_ends_with_its_work_however_its_sidecar_ends(
    api: Any, tmp_path: Path, setup: str, work: str, phase: str
) -> None:
    name = f"ends-{setup}-{work}"
    wait = "until test -e /shared/up; do sleep 0.05; done"
    proxy = sidecar("proxy", f"trap 'exit 7' TERM; touch /shared/up; {SERVE}")
    run(api, name, tmp_path, [proxy, container("setup", f"{wait}; {setup}")], [container("work", work)])
    wait_until(lambda: api.phase(name) in ("Succeeded", "Failed"))
    assert api.phase(name) == phase
    assert status_of(api, name, "proxy")["state"]["terminated"]["exitCode"] == 7
