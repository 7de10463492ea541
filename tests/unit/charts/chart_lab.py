"""The chart under test: what Helm makes of it with which values."""

import functools
import json
import os
import re
import shutil
import subprocess
from typing import Any

import pytest
import yaml

from tests.support import ROOT

CHART = ROOT / "charts" / "faultlab"
NAMESPACE = "faultlab-system"
KUBE_VERSION = "1.34.4"
"""The version that is passed to Helm, which without a cluster assumes the one it was built for, or none."""

Object = dict[str, Any]

# The CRDs are thousands of lines: PyYAML's C parser is ten times as fast, where it was built.
LOADER = getattr(yaml, "CSafeLoader", yaml.SafeLoader)
DUMPER = getattr(yaml, "CSafeDumper", yaml.SafeDumper)

EVERYTHING: Object = {
    "networkPolicies": {
        "enabled": True,
        "pagesFrom": [{"ipBlock": {"cidr": "10.0.0.0/8"}}],
        "metricsFrom": [
            {"namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": "monitoring"}}}
        ],
    },
    "podMonitor": {"enabled": True, "labels": {"release": "prometheus"}},
    "dashboards": {"enabled": True, "annotations": {"grafana_folder": "Faultlab"}},
    "alerts": {"enabled": True, "labels": {"release": "prometheus"}},
    "imagePullSecrets": [{"name": "registry"}],
    "image": {"repository": "registry.example.com:5000/team/faultlab", "digest": "sha256:" + "0" * 64},
    "operator": {
        "watchNamespaces": ["lab-1", "lab-2"],
        "podAnnotations": {"example.com/note": "operator"},
        "podLabels": {"example.com/team": "storage"},
        "nodeSelector": {"kubernetes.io/os": "linux"},
        "tolerations": [{"key": "lab", "operator": "Exists", "effect": "NoSchedule"}],
        "affinity": {"nodeAffinity": {}},
        "priorityClassName": "high",
    },
    "agent": {
        "podAnnotations": {"example.com/note": "agent"},
        "podLabels": {"example.com/team": "storage"},
        "nodeSelector": {"kubernetes.io/os": "linux"},
        "affinity": {"nodeAffinity": {}},
        "priorityClassName": "system-node-critical",
        "runtimeRoot": "/var/run/other",
    },
    "artifacts": {
        "persistence": {"storageClassName": "fast"},
        "keep": {"runs": 7, "bytes": "1Gi", "age": "12h"},
    },
    "pages": {
        "service": {
            "type": "NodePort",
            "nodePorts": {"pages": 30080, "locust": 30089},
            "annotations": {"example.com/note": "pages"},
        },
        "url": "http://localhost:8080",
        "locustURL": "http://localhost:8089",
    },
    "namespaces": ["lab-1", "lab-2"],
}
"""Values that enable every option of the chart."""


def program(name: str) -> str:
    """A program's path. Skips the test where it is missing, and fails it where a test bed has promised it."""
    bed = os.environ.get("KINDBED_CACHE")
    path = os.environ.get("PATH", "") + (f"{os.pathsep}{bed}/bin" if bed else "")
    found = shutil.which(name, path=path)
    if found is None:
        assert bed is None, f"{name} is not in the test bed {bed}, which is to have it"
        pytest.skip(f"no {name} on the PATH")
    return found


def helm(*arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(
        [program("helm"), *arguments], capture_output=True, text=True, check=False, cwd=ROOT
    )


def template(
    values: Object | None = None, *arguments: str, namespace: str = NAMESPACE
) -> subprocess.CompletedProcess[str]:
    """`helm template`, with values that go over the chart's own."""
    command = [program("helm"), "template", "faultlab", str(CHART), "--namespace", namespace]
    command += ["--kube-version", KUBE_VERSION, "--values", "-", *arguments]
    return subprocess.run(
        command, input=json.dumps(values or {}), capture_output=True, text=True, check=False, cwd=ROOT
    )


def render(values: Object | None = None, *arguments: str, namespace: str = NAMESPACE) -> list[Object]:
    """The objects that the chart makes of the values, hooks included. Fails where Helm refuses them."""
    objects: list[Object] = json.loads(_rendered(json.dumps(values or {}), arguments, namespace))
    return objects


@functools.cache
def _rendered(values: str, arguments: tuple[str, ...], namespace: str) -> str:
    """Returns the rendered manifests as JSON, so that every test gets a copy that it may change."""
    done = template(json.loads(values), *arguments, namespace=namespace)
    assert done.returncode == 0, done.stderr
    return json.dumps(documents(done.stdout))


def documents(text: str) -> list[Object]:
    return [document for document in yaml.load_all(text, LOADER) if document]


def refusal(values: Object) -> str:
    """Returns Helm's reason for refusing the values, and fails if Helm accepts them.

    Versions of Helm word the schema's refusals differently. The value's path is normalized to `a.b`.
    """
    done = template(values)
    assert done.returncode != 0, f"{values} was taken"
    return re.sub(r"- at '/([^']*)':", lambda found: f"- {found[1].replace('/', '.')}:", done.stderr)


def one(objects: list[Object], kind: str, name: str, namespace: str | None = None) -> Object:
    """The object of that kind and name."""
    found = [
        manifest
        for manifest in objects
        if (manifest["kind"], manifest["metadata"]["name"]) == (kind, name)
        and namespace in (None, manifest["metadata"].get("namespace"))
    ]
    assert len(found) == 1, f"{len(found)} objects are {kind} {name}"
    return found[0]


def is_hook(obj: Object) -> bool:
    return "helm.sh/hook" in (obj["metadata"].get("annotations") or {})
