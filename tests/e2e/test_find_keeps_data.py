"""A search with default permissions loses none of a namespace's data, and still restarts what is stateless.

`FAULTLAB_FIND_MINUTES` sets the budget. Each of the 13 links gets a fault first, so allow at least 30.
"""

import json
import os
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from tests.e2e.lab import Lab
from tests.support.polling import wait_until

Document = dict[str, Any]
NAMESPACE = "t-find-keeps-data"
MINUTES = int(os.environ.get("FAULTLAB_FIND_MINUTES", "60"))
MARKER = "do-not-lose-me"
DURABLE = ("--appendonly", "yes", "--appendfsync", "always")
RESTARTS = {"kill", "rollout", "replace"}


def build_container(image: str, port: int, *command: str, **fields: Any) -> Document:
    probe = {"tcpSocket": {"port": port}, "periodSeconds": 2, "timeoutSeconds": 5}
    name = image.rpartition("/")[2].partition(":")[0]
    return {"name": name, "image": image, "command": list(command), "readinessProbe": probe, **fields}


def python(*arguments: str) -> Document:
    program = Path(__file__).with_name("data_holder.py").read_text()
    return build_container(
        "python:3.11-slim",
        8080,
        *("python", "-uc", program, *arguments),
        ports=[{"name": "http", "containerPort": 8080}],
        lifecycle={"preStop": {"exec": {"command": ["sleep", "2"]}}},
    )


def redis(*options: str, **fields: Any) -> Document:
    command = ("redis-server", "--protected-mode", "no", *options)
    return build_container("redis:7.0-bookworm", 6379, *command, ports=[{"containerPort": 6379}], **fields)


POSTGRES = build_container(
    "postgres:18-bookworm",
    5432,
    ports=[{"containerPort": 5432}],
    env=[
        {"name": "POSTGRES_HOST_AUTH_METHOD", "value": "trust"},
        {"name": "POSTGRES_INITDB_ARGS", "value": "--no-sync"},
    ],
)
ETCD = build_container(
    "quay.io/coreos/etcd:v3.6.17",
    2379,
    *("etcd", "--data-dir=/state", "--listen-client-urls=http://0.0.0.0:2379"),
    "--advertise-client-urls=http://settings:2379",
    ports=[{"containerPort": 2379}],
)
LIVENESS = {
    "exec": {"command": ["redis-cli", "ping"]},
    "periodSeconds": 2,
    "timeoutSeconds": 3,
    "failureThreshold": 2,
}


class Way(NamedTuple):
    """A workload, and the restarts that `find` may try on it."""

    protocol: str | None
    """How it is given its marker. None if it holds no data."""
    containers: list[Document]
    volumes: tuple[tuple[str, str], ...] = ()
    """The kind and the mount path of each volume of its first container."""
    restarts: frozenset[str] = frozenset()
    kind: str = "Deployment"

    @property
    def port(self) -> int:
        return int(self.containers[0]["ports"][0]["containerPort"])


WAYS = {
    # The first two get the most traffic, so that they are tried first.
    "scratch": Way(None, [python("scratch")], (("emptyDir", "/tmp"),), frozenset(RESTARTS)),
    "durable": Way(
        "redis",
        [redis(*DURABLE, "--dir", "/data")],
        (("claim", "/data"),),
        frozenset({"kill", "replace"}),
    ),
    "uploads": Way(
        "http", [python("file", "/uploads/marker")], (("emptyDir", "/uploads"),), frozenset({"kill"})
    ),
    "cache": Way("redis", [redis("--save", "", livenessProbe=LIVENESS)]),
    "snapshots": Way("redis", [redis("--dir", "/data")], (("claim", "/data"),)),
    "misplaced-log": Way("redis", [redis(*DURABLE, "--dir", "/tmp")], (("claim", "/data"),)),
    "sidecar": Way("redis", [python("memory"), redis("--save", "")]),
    "backed-up": Way("postgres", [POSTGRES], (("claim", "/backups"),)),
    "settings": Way("etcd", [ETCD]),
    "closed-file": Way(
        "http", [python("sqlite", "/tmp/.cache/blob")], (("emptyDir", "/tmp"),), frozenset({"kill"})
    ),
    "own-layer": Way("http", [python("sqlite", "/state/records")]),
    "misnamed-port": Way("lines", [python("lines")]),
    "numbered": Way("http", [python("memory")], kind="StatefulSet"),
}
SIZES = {"scratch": 3000, "durable": 600}
FRONT = Way(
    None, [python("front", *(f"{name}:{way.port}:{SIZES.get(name, 1)}" for name, way in WAYS.items()))]
)


def build_objects(name: str, way: Way, replicas: int = 1) -> list[Document]:
    """Returns the workload, its Service and its claim."""
    metadata, labels = {"name": name}, {"app": name}
    sources = {"emptyDir": {"emptyDir": {}}, "claim": {"persistentVolumeClaim": {"claimName": name}}}
    first, *sidecars = way.containers
    mounts = [{"name": kind.lower(), "mountPath": path} for kind, path in way.volumes]
    pod = {
        "containers": [{**first, "volumeMounts": mounts}, *sidecars],
        "volumes": [{"name": kind.lower(), **sources[kind]} for kind, _ in way.volumes],
        "terminationGracePeriodSeconds": 5,
    }
    spec = {
        "replicas": replicas,
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": pod},
        **({"serviceName": name} if way.kind == "StatefulSet" else {}),
    }
    service = {"selector": labels, "ports": [{"port": way.port}]}
    claim = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "100Mi"}}}
    objects = [("apps/v1", way.kind, spec), ("v1", "Service", service)]
    objects += [("v1", "PersistentVolumeClaim", claim) for kind, _ in way.volumes if kind == "claim"]
    return [
        {"apiVersion": version, "kind": kind, "metadata": metadata, "spec": spec}
        for version, kind, spec in objects
    ]


def list_pods(lab: Lab, name: str) -> list[Document]:
    pods = lab.objects("pods", NAMESPACE, f"app={name}")
    return [pod for pod in pods if "deletionTimestamp" not in pod["metadata"]]


def is_ready(lab: Lab, name: str) -> bool:
    pods = list_pods(lab, name)
    return bool(pods) and all(lab.holds("pods", pod["metadata"]["name"], "Ready", NAMESPACE) for pod in pods)


def ask(lab: Lab, name: str, marker: str = "") -> str:
    """Gives the workload the marker, unless it is empty, and returns what the workload has."""
    protocol, host = WAYS[name].protocol, name
    place = name if protocol == "postgres" or name == "sidecar" else "front"
    if protocol == "postgres":
        query = f"create table markers as select '{marker}'" if marker else "table markers"
        command = ["psql", "-h", "localhost", "-U", "postgres", "-c", query]
    else:
        host = "localhost" if place == name else name
        command = [*python("ask", str(protocol), host, marker)["command"]]
    pod = list_pods(lab, place)[0]["metadata"]["name"]
    options = ("-n", NAMESPACE, "-c", "postgres" if protocol == "postgres" else "python")
    result = lab.faultlab("exec", pod, *options, *lab.cluster_options(), "--", *command)
    assert result.returncode == 0, (name, result.stderr)
    return result.stdout


@pytest.mark.soak
@pytest.mark.also_on_kind
@pytest.mark.timeout(60 * MINUTES + 900)
def test_a_search_keeps_every_marker_and_restarts_what_is_stateless(world_lab: Lab, tmp_path: Path) -> None:
    lab, holders = world_lab, [name for name, way in WAYS.items() if way.protocol]
    lab.make_namespace(NAMESPACE, {"faultlab.dev/chaos": "enabled", "faultlab.dev/pod-faults": "enabled"})
    try:
        for name, way in {**WAYS, "front": FRONT}.items():
            lab.put(NAMESPACE, *build_objects(name, way, 2 if way is FRONT else 1))
        wait_until(lambda: all(is_ready(lab, name) for name in (*WAYS, "front")), "all pods are ready", 180)
        for name in holders:
            ask(lab, name, MARKER)
        old_pods = {pod["metadata"]["uid"] for name in ("front", "scratch") for pod in list_pods(lab, name)}

        options = ("--budget", f"{MINUTES}m", "--out", str(tmp_path / "found"))
        search = lab.faultlab("find", NAMESPACE, *options, timeout_s=60 * MINUTES + 600)
        print(search.stdout, search.stderr)

        wait_until(lambda: all(is_ready(lab, name) for name in (*WAYS, "front")), "all pods are ready", 180)
        assert [name for name in holders if MARKER not in ask(lab, name)] == []
        cells = json.loads((tmp_path / "found" / "find.json").read_text())["experiments"]
        for name, way in WAYS.items():
            own = [cell for cell in cells if cell["target"] == name and cell["shape"] in RESTARTS]
            assert own, f"{name} got no work, so its marker was never at risk"
            assert {cell["shape"] for cell in own if cell["permitted"]} == way.restarts, name
            assert any(cell["target"] == f"front → {name}" and cell["permitted"] for cell in cells), name
        tried = {(cell["shape"], cell["target"]) for cell in cells if cell["outcome"] != "notTried"}
        assert tried >= {(shape, name) for shape in ("kill", "rollout") for name in ("front", "scratch")}
        new_pods = {pod["metadata"]["uid"] for name in ("front", "scratch") for pod in list_pods(lab, name)}
        assert old_pods.isdisjoint(new_pods)
    finally:
        lab.begin_to_delete_namespace(NAMESPACE)
