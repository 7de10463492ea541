"""The objects that install the lab in the embedded world: namespaces, CRDs, the operator and the agent.

The embedded world itself knows nothing but Kubernetes. On a cluster, the Helm chart installs the same.
"""

# Imports inside functions are deferred to keep start-up fast.

import os
import sys
from typing import Any

from faultlab import __version__
from faultlab_cli.bundled.library import SCENARIOS
from faultlab_cli.options import DEFAULT_NAMESPACE
from faultlab_kube.crds import find_crd_folder

Document = dict[str, Any]

SYSTEM_NAMESPACE = "faultlab-system"
IMAGE = f"faultlab/faultlab:{__version__}"
INSTALLER = (sys.executable, "-P", "-m", "faultlab.load.service.packages")
"""The command that installs a load's requirements for `IMAGE`. It runs outside the world."""
RUNTIME_ROOT = "/run/faultlab/containers"
OPERATOR = "faultlab-operator"
OPERATOR_PORT = 8080
"""The port of the lab's web UI, live views and artifacts."""
LOCUST_PORT = 8089
"""The operator passes requests to this port on to the Locust pages of running loads."""
ARTIFACTS = "faultlab-artifacts"
"""The claim that holds the runs' files, so that a later world finds them again."""
AGENT_SECRET = "faultlab-agent"
"""The Secret with the agent's key. The operator creates it, and the agent's pod waits for it."""
_INHERITED_VARIABLES = ("FAULTLAB_KEEP_BYTES",)
"""Settings of the operator that come from the environment in which the world is started."""


def build_initial_objects() -> list[Document]:
    """Returns the namespaces, service accounts and volume claim to apply at the world's start, in order."""
    from faultlab.contract.labels import CHAOS

    return [
        _build_namespace(SYSTEM_NAMESPACE, {"pod-security.kubernetes.io/enforce": "privileged"}),
        _build_namespace(DEFAULT_NAMESPACE, {CHAOS: "enabled"}),
        _build_service_account(OPERATOR),
        _build_service_account("faultlab-agent"),
        _build_volume_claim(ARTIFACTS, "4Gi"),
    ]


def read_crds() -> list[str]:
    """Returns the YAML of each CRD."""
    return [file.read_text(encoding="utf-8") for file in sorted(find_crd_folder().glob("*.yaml"))]


def build_static_pods(pages_url: str) -> list[Document]:
    """Returns the pods of the operator and the agent."""
    return [build_operator_pod(pages_url), build_agent_pod()]


def build_locust_url(pages_url: str) -> str:
    """Returns the URL below `pages_url` that leads to Locust's dashboard, without a trailing slash."""
    pods = f"{pages_url}/api/v1/namespaces/{SYSTEM_NAMESPACE}/pods"
    return f"{pods}/{OPERATOR}:{LOCUST_PORT}/proxy"


def build_operator_pod(pages_url: str) -> Document:
    """Returns the manifest of the operator's Pod, configured for the embedded world and one user."""
    spec = {
        "serviceAccountName": OPERATOR,
        "restartPolicy": "Always",
        "terminationGracePeriodSeconds": 5,
        "containers": [
            {
                "name": "operator",
                "image": IMAGE,
                "command": [OPERATOR],
                "env": [
                    _build_field_variable("POD_NAME", "metadata.name"),
                    _build_field_variable("POD_UID", "metadata.uid"),
                    _build_field_variable("POD_NAMESPACE", "metadata.namespace"),
                    {"name": "FAULTLAB_WORLD", "value": "embedded"},
                    {"name": "FAULTLAB_SINGLE_USER", "value": "true"},
                    {"name": "FAULTLAB_IMAGE", "value": IMAGE},
                    {"name": "FAULTLAB_PAGES_URL", "value": pages_url},
                    {"name": "FAULTLAB_SCENARIOS", "value": str(SCENARIOS.folder)},
                    {
                        "name": "FAULTLAB_LOCUST_URL",
                        "value": build_locust_url(pages_url),
                    },
                    *(
                        {"name": name, "value": os.environ[name]}
                        for name in _INHERITED_VARIABLES
                        if name in os.environ
                    ),
                ],
                "ports": [
                    {"name": "http", "containerPort": OPERATOR_PORT},
                    {"name": "locust", "containerPort": LOCUST_PORT},
                ],
                "readinessProbe": {"httpGet": {"path": "/readyz", "port": OPERATOR_PORT}, "periodSeconds": 1},
                "volumeMounts": [
                    {"name": "data", "mountPath": "/data"},
                    {"name": "tmp", "mountPath": "/tmp"},
                ],
            }
        ],
        "volumes": [
            {"name": "data", "persistentVolumeClaim": {"claimName": ARTIFACTS}},
            {"name": "tmp", "emptyDir": {}},
        ],
    }
    return _build_pod(OPERATOR, spec)


def build_agent_pod() -> Document:
    """Returns the manifest of the agent's privileged Pod, which shares the host's network and PIDs."""
    spec = {
        "serviceAccountName": "faultlab-agent",
        "restartPolicy": "Always",
        "terminationGracePeriodSeconds": 3,
        "hostNetwork": True,
        "hostPID": True,
        "containers": [
            {
                "name": "agent",
                "image": IMAGE,
                "command": ["faultlab-agent", "--runtime-root", RUNTIME_ROOT],
                "env": [_build_field_variable("NODE_NAME", "spec.nodeName")],
                "securityContext": {"privileged": True},
                "readinessProbe": {"httpGet": {"path": "/healthz", "port": 7010}, "periodSeconds": 1},
                "volumeMounts": [
                    {"name": "agent-key", "mountPath": "/etc/faultlab/agent", "readOnly": True},
                    {"name": "runtime", "mountPath": RUNTIME_ROOT, "readOnly": True},
                ],
            }
        ],
        "volumes": [
            {"name": "agent-key", "secret": {"secretName": AGENT_SECRET}},
            {"name": "runtime", "hostPath": {"path": RUNTIME_ROOT}},
        ],
    }
    return _build_pod("faultlab-agent", spec)


def _build_pod(name: str, spec: Document) -> Document:
    """Returns the manifest of a Pod in the system namespace, with the lab's labels."""
    labels = {"app.kubernetes.io/name": name, "app.kubernetes.io/part-of": "faultlab"}
    metadata = {"name": name, "namespace": SYSTEM_NAMESPACE, "labels": labels}
    spec = {**spec, "enableServiceLinks": False}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec}


def _build_namespace(name: str, labels: dict[str, str]) -> Document:
    return {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": labels}}


def _build_service_account(name: str) -> Document:
    """Returns the manifest of a ServiceAccount in the system namespace."""
    metadata = {"name": name, "namespace": SYSTEM_NAMESPACE}
    return {"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata}


def _build_volume_claim(name: str, size: str) -> Document:
    """Returns the manifest of a ReadWriteOnce PersistentVolumeClaim in the system namespace."""
    metadata = {"name": name, "namespace": SYSTEM_NAMESPACE}
    spec = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": size}}}
    return {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata, "spec": spec}


def _build_field_variable(name: str, path: str) -> Document:
    """Returns an environment variable whose value is the pod's field at `path`."""
    return {"name": name, "valueFrom": {"fieldRef": {"fieldPath": path}}}
