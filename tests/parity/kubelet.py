"""Pods that go through their life, and what a real kubelet reported about them at each stage.

`make parity-record-kubelet` writes the recording from the cluster of `make kind-up`. The unit tests hold the
embedded node to it, and `make test-kind` holds kind to it.
"""

import difflib
import json
import re
import sys
import time
import uuid
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, NamedTuple

import httpx

from faultlab_cli.cluster.transport import create_http_client
from faultlab_cli.world.lab_manifests import IMAGE
from faultlab_kube.kubeconfig import KubeconfigFiles

Object = dict[str, Any]
FILE = Path(__file__).with_name("kubelet.json")
_DEADLINE_S = 90.0
_QUIET_S = 3.0
_TABLE = {"Accept": "application/json;as=Table;g=meta.k8s.io;v=v1"}
_SERVE = "trap 'exit 7' TERM; touch /shared/$NAME.up; while :; do sleep 0.1; done"
_GATE = "example.org/admitted"


def _await_step(step: str) -> str:
    return f"until grep -q {step} /pod/annotations; do sleep 0.1; done"


def _crash_once(step: str) -> str:
    crash = f"{_await_step(step)}; touch /shared/$NAME; echo -n bye > /dev/termination-log; exit 3"
    return f"test -e /shared/$NAME || {{ {crash}; }}; {_SERVE}"


def _container(name: str, script: str, **fields: Any) -> Object:
    return {
        "name": name,
        "image": IMAGE,
        "imagePullPolicy": "IfNotPresent",
        "command": ["sh", "-c", script],
        "env": [{"name": "NAME", "value": name}],
        "volumeMounts": [
            {"name": "shared", "mountPath": "/shared"},
            {"name": "pod", "mountPath": "/pod", "readOnly": True},
        ],
        **fields,
    }


def _sidecar(name: str, script: str = _SERVE) -> Object:
    return _container(name, script, restartPolicy="Always")


def _spec(policy: str, init: list[Object], main: list[Object], **fields: Any) -> Object:
    annotations = {"path": "annotations", "fieldRef": {"fieldPath": "metadata.annotations"}}
    return {
        "restartPolicy": policy,
        "automountServiceAccountToken": False,
        "securityContext": {"runAsUser": 1000, "runAsGroup": 2000},
        "initContainers": init,
        "containers": main,
        "volumes": [
            {"name": "shared", "emptyDir": {}},
            {"name": "pod", "downwardAPI": {"items": [annotations]}},
        ],
        **fields,
    }


_PROXY_IS_UP = "until test -e /shared/proxy.up; do sleep 0.1; done"
_AMOUNTS = {"requests": {"cpu": "10m", "memory": "16Mi"}, "limits": {"memory": "64Mi"}}
PODS = {
    "web": _spec(
        "Always",
        [_sidecar("proxy", _crash_once("crash")), _container("migrate", _await_step("migrated"))],
        [_container("web", _crash_once("crash"), resources=_AMOUNTS), _container("metrics", _SERVE)],
        readinessGates=[{"conditionType": _GATE}],
    ),
    "batch": _spec(
        "Never",
        [_sidecar("proxy")],
        [_container("work", f"{_PROXY_IS_UP}; echo done > /tmp/said", terminationMessagePath="/tmp/said")],
    ),
    "failing": _spec("Never", [], [_container("work", "exit 42"), _container("idle", "true")]),
    "halted": _spec(
        "Never",
        [_sidecar("proxy"), _container("migrate", f"{_PROXY_IS_UP}; exit 1")],
        [_container("web", _SERVE)],
    ),
    "gated": _spec("Never", [], [_container("web", _SERVE)], schedulingGates=[{"name": _GATE}]),
    "late": _spec("Always", [], [_container("web", _SERVE)]),
}


class Stage(NamedTuple):
    """After `patch`, the pod comes to rest with the columns READY, STATUS and RESTARTS in `shown`."""

    name: str
    pod: str
    shown: str
    patch: Object | None = None


def _step(name: str) -> Object:
    return {"metadata": {"annotations": {name: "yes"}}}


_ADMIT = {"status": {"conditions": [{"type": _GATE, "status": "True"}]}}
STAGES = (
    Stage("an init container works beside a sidecar", "web", "1/3 Init:1/2 0"),
    Stage("all run, behind a readiness gate", "web", "3/3 Running 0", _step("migrated")),
    Stage("the gate is open", "web", "3/3 Running 0", _ADMIT),
    Stage("a container and a sidecar have restarted", "web", "3/3 Running 2", _step("crash")),
    Stage("succeeded despite a sidecar", "batch", "0/2 Completed 0"),
    Stage("one of two containers failed", "failing", "0/2 Completed 0"),
    Stage("an init container failed after a sidecar", "halted", "0/2 Init:Error 0"),
    Stage("held by a scheduling gate", "gated", "0/1 SchedulingGated 0"),
    Stage("a single container runs", "late", "1/1 Running 0"),
    Stage("past its deadline", "late", "0/1 Error 0", {"spec": {"activeDeadlineSeconds": 1}}),
)

_VARYING = {
    *("startTime", "startedAt", "finishedAt", "lastTransitionTime"),
    *("containerID", "imageID", "image", "ip", "hostIP", "podIP"),
}


def _comparable(value: Any, key: str = "") -> Any:
    """Times, ids and addresses only have to be there. Go's zero values are a declared difference.

    Whether a container has a `user` depends on the runtime: containerd reports it from version 2 on.
    """
    if isinstance(value, dict):
        value = {name: field for name, field in value.items() if name != "user"}
        zero = [("lastProbeTime", None), ("lastState", {})]
        return {name: _comparable(field, name) for name, field in value.items() if (name, field) not in zero}
    if isinstance(value, list):
        # A cluster may have two address families.
        return [_comparable(element) for element in (value[:1] if key in ("hostIPs", "podIPs") else value)]
    return "..." if key in _VARYING and value else value


class Pods:
    """The pods of `PODS` in one namespace."""

    def __init__(self, http: httpx.Client, namespace: str) -> None:
        self._http = http
        self._path = f"/api/v1/namespaces/{namespace}/pods"

    def create(self) -> None:
        for name, spec in PODS.items():
            pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": spec}
            self._http.post(self._path, json=pod).raise_for_status()

    def reach(self, stage: Stage, settled: Callable[[Object], bool]) -> Object:
        """Applies the stage's patch. Returns the first report that is `settled`, or the last one."""
        if stage.patch:
            to_status = "status" in stage.patch
            kind = "strategic-merge" if to_status else "merge"
            url = f"{self._path}/{stage.pod}{'/status' if to_status else ''}"
            headers = {"Content-Type": f"application/{kind}-patch+json"}
            self._http.patch(url, json=stage.patch, headers=headers).raise_for_status()
        deadline = time.monotonic() + _DEADLINE_S
        while not settled(report := self._report(stage.pod)) and time.monotonic() < deadline:
            time.sleep(0.1)
        return report

    def _report(self, pod: str) -> Object:
        answer = self._http.get(f"{self._path}/{pod}", params={"includeObject": "Object"}, headers=_TABLE)
        (row,) = answer.raise_for_status().json()["rows"]
        shown = re.sub(r" \(.* ago\)", "", " ".join(row["cells"][1:4]))
        return {"shown": shown, "status": _comparable(row["object"]["status"])}


@contextmanager
def started(http: httpx.Client) -> Iterator[Pods]:
    """The pods in a namespace of their own, which is deleted afterwards."""
    name = f"parity-kubelet-{uuid.uuid4().hex[:4]}"
    http.post("/api/v1/namespaces", json={"metadata": {"name": name}}).raise_for_status()
    try:
        deadline = time.monotonic() + _DEADLINE_S
        account = f"/api/v1/namespaces/{name}/serviceaccounts/default"
        while http.get(account).is_error and time.monotonic() < deadline:
            time.sleep(0.1)
        pods = Pods(http, name)
        pods.create()
        yield pods
    finally:
        http.delete(f"/api/v1/namespaces/{name}")


def assert_as_recorded(http: httpx.Client) -> None:
    recorded = json.loads(FILE.read_text())
    with started(http) as pods:
        for stage in STAGES:
            expected = recorded[stage.name]
            report = pods.reach(stage, expected.__eq__)
            assert report == expected, f"{stage.name}:\n{_difference(expected, report)}"


def _difference(expected: Object, report: Object) -> str:
    texts = [json.dumps(status, indent=1, sort_keys=True).splitlines() for status in (expected, report)]
    return "\n".join(difflib.unified_diff(*texts, "recorded", "reported", lineterm="", n=8))


def _at_rest(stage: Stage) -> Callable[[Object], bool]:
    """A kubelet writes a status in several steps, and nothing says which is the last."""
    last: Object = {}
    since = 0.0

    def settled(report: Object) -> bool:
        nonlocal last, since
        if report != last:
            last, since = report, time.monotonic()
        return report["shown"] == stage.shown and time.monotonic() - since > _QUIET_S

    return settled


def record(context: str) -> None:
    with create_http_client(KubeconfigFiles().select_context(context)) as http, started(http) as pods:
        reports = {stage.name: pods.reach(stage, _at_rest(stage)) for stage in STAGES}
    lines = [f"{json.dumps(name)}: {json.dumps(report, sort_keys=True)}" for name, report in reports.items()]
    FILE.write_text("{\n" + ",\n".join(lines) + "\n}\n")


if __name__ == "__main__":
    record(sys.argv[1])
