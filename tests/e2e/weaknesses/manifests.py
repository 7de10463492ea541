"""Builds the workloads of the table, in the layouts that people give them."""

from pathlib import Path
from typing import Any

import yaml

from faultlab_cli.world.lab_manifests import IMAGE
from faultlab_operator.overrides import apply_overrides

from tests.support import ROOT
from tests.support.programs import REDIS

FOLDER = Path(__file__).parent
PYTHON = "python:3.15-slim"
Document = dict[str, Any]


def container(name: str, image: str, *command: str, **fields: Any) -> Document:
    security = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
    return {"name": name, "image": image, "command": list(command), "securityContext": security, **fields}


def idler(name: str, image: str, port: int, **fields: Any) -> Document:
    """Stands in for an exporter, a proxy or a log shipper."""
    return container(name, image, "sleep", "3600", ports=[{"name": name, "containerPort": port}], **fields)


def workload(
    name: str, port: int, containers: list[Document], kind: str = "Deployment", replicas: int = 1, **pod: Any
) -> list[Document]:
    """Returns a workload of this kind and its Service."""
    security = {"runAsNonRoot": True, "runAsUser": 999, "fsGroup": 999}
    pod.setdefault("terminationGracePeriodSeconds", 1)
    pod |= {
        "containers": containers,
        "securityContext": {**security, "seccompProfile": {"type": "RuntimeDefault"}},
    }
    spec = {
        "replicas": replicas,
        "selector": {"matchLabels": {"app": name}},
        "template": {"metadata": {"labels": {"app": name, "part-of": "subject"}}, "spec": pod},
        **({"serviceName": name, "podManagementPolicy": "Parallel"} if kind == "StatefulSet" else {}),
    }
    service = {"selector": {"app": name}, "ports": [{"port": port}]}
    return [
        {"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": name}, "spec": spec},
        {"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": service},
    ]


def code() -> Document:
    data = {"app.py": (FOLDER / "app.py").read_text()}
    return {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "code"}, "data": data}


def app(
    name: str,
    weakness: str = "",
    *,
    timeout_s: float = 0.1,
    drain_s: int = 0,
    probe: str = "tcpSocket",
    health_for: str = "",
    beside: tuple[Document, ...] = (),
    **settings: Any,
) -> list[Document]:
    """`beside` are containers that come before the application's own. `health_for` is a probe that asks for
    `/health`, such as `livenessProbe`."""
    check = {"port": 8080, "path": "/"} if probe == "httpGet" else {"port": 8080}
    env = {"WEAKNESS": weakness, "TIMEOUT_S": timeout_s, "DRAIN_S": drain_s}
    settings["terminationGracePeriodSeconds"] = drain_s + 1
    main = container(
        "app", PYTHON, "python", "/code/app.py",
        env=[{"name": variable, "value": str(value)} for variable, value in env.items()],
        readinessProbe={probe: check, "periodSeconds": 1, "failureThreshold": 1},
        volumeMounts=[{"name": "code", "mountPath": "/code"}],
    )  # fmt: skip
    if health_for:
        health = {"httpGet": {"port": 8080, "path": "/health"}, "periodSeconds": 1, "timeoutSeconds": 2}
        main["startupProbe"] = {**health, "failureThreshold": 120}
        main[health_for] = {**health, "failureThreshold": 2}
    return workload(
        name, 8080, [*beside, main], volumes=[{"name": "code", "configMap": {"name": "code"}}], **settings
    )


def redis(
    *options: str,
    before: tuple[Document, ...] = (),
    after: tuple[Document, ...] = (),
    volume_at: str = "/data",
    **settings: Any,
) -> list[Document]:
    """`before` and `after` are the pod's other containers."""
    main = container(
        "redis", REDIS, "redis-server", "--protected-mode", "no", *options,
        ports=[{"name": "redis", "containerPort": 6379}],
        readinessProbe={"tcpSocket": {"port": "redis"}, "periodSeconds": 1},
        volumeMounts=[{"name": "data", "mountPath": volume_at}],
    )  # fmt: skip
    return workload(
        "cache", 6379, [*before, main, *after], volumes=[{"name": "data", "emptyDir": {}}], **settings
    )


def journal(weakness: str) -> list[Document]:
    """The store of `journal.py`, in the place of a Redis."""
    main = container(
        "store", PYTHON, "python", "/code/journal.py",
        env=[{"name": "WEAKNESS", "value": weakness}],
        ports=[{"name": "redis", "containerPort": 6379}],
        readinessProbe={"tcpSocket": {"port": "redis"}, "periodSeconds": 1},
        volumeMounts=[{"name": "data", "mountPath": "/data"}, {"name": "code", "mountPath": "/code"}],
    )  # fmt: skip
    data = {"journal.py": (FOLDER / "journal.py").read_text()}
    source = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "journal"}, "data": data}
    volumes = [{"name": "data", "emptyDir": {}}, {"name": "code", "configMap": {"name": "journal"}}]
    return [source, *workload("cache", 6379, [main], kind="StatefulSet", volumes=volumes)]


def feed(role: str, weakness: str, **settings: Any) -> list[Document]:
    """A service of `feeds.py` as `web`. The lab's own image has gRPC."""
    main = container(
        "app", IMAGE if role == "grpc" else PYTHON,
        "python", "-c", (FOLDER / "feeds.py").read_text(),
        env=[{"name": "ROLE", "value": role}, {"name": "WEAKNESS", "value": weakness}],
        readinessProbe={"tcpSocket": {"port": 8080}, "periodSeconds": 1},
    )  # fmt: skip
    return workload("web", 8080, [main], **settings)


def fault(kind: str, at: str = "1s", duration: str = "6s", **spec: Any) -> Document:
    return {"at": at, "fault": {"kind": kind, "spec": {**spec, "duration": duration}}}


def of_service(
    systems: list[Document], locustfile: str, page: str, breaks: Document, *expect: Document
) -> Document:
    """The spec of a scenario with ten users on the Service `web`, who ask for `page`."""
    own = {"inline": (FOLDER / "locustfiles" / f"{locustfile}.py").read_text(), "env": {"PAGE": page}}
    system = {"speaks": "http", "service": {"name": "web", "port": 8080}}
    return _spec([code(), *systems], system, {"users": 10, "locustfile": own}, [breaks], list(expect))


def of_store(systems: list[Document], load: Document, *timeline: Document) -> Document:
    """The spec of a scenario that expects a Redis to keep its writes."""
    load = {"users": 12, "arrival": {"mode": "constantRate", "operationsPerSecond": 200}, **load}
    return _spec(systems, {"speaks": "redis"}, load, list(timeline), [{"check": "acknowledgedWritesKept"}])


def _spec(
    systems: list[Document],
    system: Document,
    load: Document,
    timeline: list[Document],
    expect: list[Document],
) -> Document:
    selector = {"matchLabels": {"part-of": "subject"}}
    existing = {
        "kind": "ExistingSystem",
        "metadata": {"name": "subject"},
        "spec": {"selector": selector, **system},
    }
    return {
        "systems": [*systems, existing],
        "load": {"system": {"kind": "ExistingSystem", "name": "subject"}, **load},
        "warmUp": {"duration": "3s"},
        "timeline": timeline,
        "settle": "2s",
        "expect": expect,
    }


def of_example(name: str, *settings: str) -> Document:
    """The spec of a scenario in examples/audits with its Locust file. `settings` are as for `--set`."""
    folder = ROOT / "examples" / "audits"
    spec: Document = apply_overrides(yaml.safe_load((folder / f"{name}.yaml").read_text()), settings)["spec"]
    spec["load"]["locustfile"] = {"inline": (folder / f"{name}.py").read_text()}
    return spec
