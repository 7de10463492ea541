"""Building blocks shared by all child objects: owners, labels, security settings and probes."""

import hashlib
from collections.abc import Mapping, Sequence
from typing import Any, Final

import msgspec

from faultlab.contract.labels import SYSTEM_KIND, SYSTEM_NAME
from faultlab_operator.core.images import PullPolicies
from faultlab_operator.resources.base import API_VERSION, Metadata
from faultlab_operator.resources.containers import ResourceOverrides

CONFIG_HASH: Final = "faultlab.dev/config-hash"
"""The pod annotation that holds a hash of the configuration and template with which the pod was created."""
IMAGE_ID: Final = "faultlab.dev/image-id"
"""The pod annotation that holds the id of the build of the lab's image with which the pod was created."""

Object = dict[str, Any]
Mount = tuple[str, str, Object]
"""A read-only volume's name, its path in the container, and its source."""

POD_NAME_VARIABLE: Final = {"name": "POD_NAME", "valueFrom": {"fieldRef": {"fieldPath": "metadata.name"}}}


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


def build_container_resources(spec: ResourceOverrides | None, **defaults: Object) -> Object:
    """Returns a container's `resources` field, leaving out empty requests or limits.

    `defaults` has the `requests` and `limits` that apply if `spec` lacks them.
    """
    resources = defaults | (spec.wire() if spec else {})
    return {kind: amounts for kind, amounts in resources.items() if amounts}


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


def mount_config(config_map: str) -> Mount:
    """Returns the mount of a ConfigMap from `build_config_map`, where `build_lab_container` expects it."""
    return "config", "/config", {"configMap": {"name": config_map}}


def build_lab_container(name: str, image: str, pulls: PullPolicies, *program: str) -> Object:
    """Returns the common fields of a container that runs one of the lab's programs with its configuration."""
    return {
        "name": name,
        "image": image,
        "imagePullPolicy": pulls.for_image(image),
        "command": [*program, "--config", "/config/config.json"],
        # Puts the reason why the program refused to start into its pod's status.
        "terminationMessagePolicy": "FallbackToLogsOnError",
    }


def build_ports(**ports: int) -> list[Object]:
    """Returns a container's TCP ports, given by name."""
    return [{"name": name, "containerPort": port, "protocol": "TCP"} for name, port in ports.items()]


def build_pod_spec(
    container: Object, files: Sequence[Mount], grace_period_s: int, scratch: Mapping[str, Object | None]
) -> Object:
    """Returns the spec of an unprivileged pod with this container, and adds the container's mounts.

    Each entry of `scratch` is a writable volume at /NAME: the settings of an `emptyDir`, or None for a volume
    that the StatefulSet claims.
    """
    mounts = [
        *({"name": name, "mountPath": path, "readOnly": True} for name, path, _ in files),
        *({"name": name, "mountPath": f"/{name}"} for name in scratch),
    ]
    return {
        "terminationGracePeriodSeconds": grace_period_s,
        "automountServiceAccountToken": False,
        "enableServiceLinks": False,
        "securityContext": POD_SECURITY,
        "containers": [{"securityContext": CONTAINER_SECURITY, **container, "volumeMounts": mounts}],
        "volumes": [
            *({"name": name, **source} for name, _, source in files),
            *({"name": name, "emptyDir": source} for name, source in scratch.items() if source is not None),
        ],
    }
