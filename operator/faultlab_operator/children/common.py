"""Building blocks shared by all child objects: owners, labels, security settings and probes."""

import hashlib
from typing import Any, Final

import msgspec

from faultlab.contract.labels import SYSTEM_KIND, SYSTEM_NAME
from faultlab_operator.resources.base import API_VERSION, Metadata
from faultlab_operator.resources.containers import Resources

CONFIG_HASH: Final = "faultlab.dev/config-hash"
"""The pod annotation that holds a hash of the configuration and template with which the pod was created."""
IMAGE_ID: Final = "faultlab.dev/image-id"
"""The pod annotation that holds the id of the build of the lab's image with which the pod was created."""

Object = dict[str, Any]


def build_owner_reference(kind: str, owner: Metadata) -> Object:
    """Returns a reference that deletes the child with its owner, without blocking the owner's deletion."""
    return {
        "apiVersion": API_VERSION,
        "kind": kind,
        "name": owner.name,
        "uid": owner.uid,
        "controller": True,
        "blockOwnerDeletion": False,
    }


def build_child_labels(
    app: str, component: str, instance: str, system_kind: str, system_name: str
) -> dict[str, str]:
    """Returns the labels that every child object carries."""
    return {
        **build_selector_labels(app, component, instance),
        "app.kubernetes.io/managed-by": "faultlab",
        "app.kubernetes.io/part-of": "faultlab",
        SYSTEM_KIND: system_kind,
        SYSTEM_NAME: system_name,
    }


def build_selector_labels(app: str, component: str, instance: str) -> dict[str, str]:
    """Returns the immutable labels that select pods: the standard name, instance and component."""
    return {
        "app.kubernetes.io/name": app,
        "app.kubernetes.io/instance": instance,
        "app.kubernetes.io/component": component,
    }


def build_child_metadata(name: str, owner_kind: str, owner: Metadata, labels: dict[str, str]) -> Object:
    """Returns the `metadata` of an object that a resource owns, with the owner's namespace and reference."""
    return {
        "name": name,
        "namespace": owner.namespace,
        "labels": labels,
        "ownerReferences": [build_owner_reference(owner_kind, owner)],
    }


def build_config_map(
    name: str, owner_kind: str, owner: Metadata, labels: dict[str, str], config: Any
) -> Object:
    """Returns a ConfigMap that holds `config` as indented JSON in `config.json`."""
    text = msgspec.json.format(msgspec.json.encode(config), indent=2).decode() + "\n"
    return {
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": build_child_metadata(name, owner_kind, owner, labels),
        "data": {"config.json": text},
    }


def compute_digest(*documents: Any) -> str:
    """Returns a short hash of JSON-like documents, which is equal for equal content."""
    packed = b"\0".join(msgspec.json.encode(document, order="sorted") for document in documents)
    return hashlib.sha256(packed).hexdigest()[:16]


def build_http_probe(
    path: str, port: str, *, period_s: int, failures: int, timeout_s: int = 1, delay_s: int = 0
) -> Object:
    """Returns a container probe that GETs `path` at the named port, and fails after `failures` tries."""
    return {
        "httpGet": {"path": path, "port": port, "scheme": "HTTP"},
        "initialDelaySeconds": delay_s,
        "periodSeconds": period_s,
        "timeoutSeconds": timeout_s,
        "failureThreshold": failures,
        "successThreshold": 1,
    }


def build_container_resources(spec: Resources) -> Object:
    """Returns a container's `resources` field, leaving out empty requests or limits."""
    return {kind: amounts for kind, amounts in spec.wire().items() if amounts}


POD_SECURITY: Final[Object] = {
    "runAsNonRoot": True,
    "runAsUser": 65532,
    "runAsGroup": 65532,
    "fsGroup": 65532,
    "fsGroupChangePolicy": "OnRootMismatch",
    "seccompProfile": {"type": "RuntimeDefault"},
}

CONTAINER_SECURITY: Final[Object] = {
    "allowPrivilegeEscalation": False,
    "readOnlyRootFilesystem": True,
    "runAsNonRoot": True,
    "capabilities": {"drop": ["ALL"]},
    "seccompProfile": {"type": "RuntimeDefault"},
}
"""The security context that the Pod Security level `restricted` requires."""
