"""Builds the objects that all of the lab's own members need, such as their pod, StatefulSet and Service."""

from collections.abc import Sequence
from typing import Any, Final

from faultlab.contract.ports import ADMIN_PORT, CLIENT_PORT, PEER_PORT
from faultlab_operator.children.common import (
    CONFIG_HASH,
    POD_NAME_VARIABLE,
    Mount,
    Object,
    build_child_metadata,
    build_container_resources,
    build_http_probe,
    build_lab_container,
    build_pod_spec,
    build_ports,
    compute_digest,
    mount_config,
)
from faultlab_operator.children.scheduling import build_node_spread, schedule_pod, spread_members
from faultlab_operator.core.images import PullPolicies
from faultlab_operator.resources.base import Metadata
from faultlab_operator.resources.containers import Resources
from faultlab_operator.resources.scheduling import Scheduling

_PEERS_FOLDER: Final = "/etc/faultlab/peers"
PEER_KEY_FILE: Final = f"{_PEERS_FOLDER}/key"
"""The key's path, for the members' configuration."""

_MAX_UNRESPONSIVE_S: Final = 3900
"""How long the liveness probe may fail.

This is longer than the longest fault (1 h), because a kubelet cannot tell a paused member from a hung one.
"""

_PORTS: Final = {"client": CLIENT_PORT, "peer": PEER_PORT, "admin": ADMIN_PORT}


def list_member_mounts(name: str) -> list[Mount]:
    """Returns a member's read-only mounts. `name` is the system's."""
    return [
        mount_config(f"{name}-config"),
        ("peers", _PEERS_FOLDER, {"secret": {"secretName": _get_peer_secret_name(name)}}),
    ]


def build_member_pod(
    program: str,
    image: str,
    pulls: PullPolicies,
    files: Sequence[Mount],
    container_resources: Resources,
    grace_period_s: int,
) -> Object:
    """Returns the spec of a pod that runs `faultlab-node PROGRAM`."""
    container = {
        **build_lab_container("member", image, pulls, "faultlab-node", program),
        "env": [POD_NAME_VARIABLE],
        "ports": build_ports(**_PORTS),
        "resources": build_container_resources(container_resources),
        "livenessProbe": build_http_probe(
            "/healthz", "admin", period_s=5, failures=_MAX_UNRESPONSIVE_S // 5, timeout_s=3, delay_s=10
        ),
        "readinessProbe": build_http_probe("/readyz", "admin", period_s=1, failures=2),
    }
    return build_pod_spec(container, files, grace_period_s, {"data": None, "tmp": {}})


def hash_member(config: object, pod: Object, selector: dict[str, str]) -> str:
    """Returns the `config_hash` of members with this configuration and pod.

    The affinity is part of the hashes in existing StatefulSets. Without it, an upgrade would restart members
    whose image is pinned.
    """
    return compute_digest(config, pod | {"affinity": build_node_spread(selector)})


def build_stateful_set(
    metadata: Object,
    *,
    service_name: str,
    replicas: int,
    selector: dict[str, str],
    pod: Object,
    scheduling: Scheduling,
    config_hash: str | None = None,
    data_claim: Object | None = None,
) -> Object:
    """Returns a StatefulSet whose pods have the spec `pod` with `scheduling`, and the labels in `metadata`.

    A different `config_hash` changes the pod template, so that the pods are replaced. `data_claim` is the
    template of each pod's volume.
    """
    # The pods start in parallel, because members need each other to become ready.
    spec: Object = {"serviceName": service_name, "replicas": replicas, "podManagementPolicy": "Parallel"}
    spec["updateStrategy"] = {"type": "OnDelete"}  # The operator replaces the pods: see `rollout.py`.
    if data_claim is not None:
        # A later system of this name must not start from this one's data. Scaling the StatefulSet by hand
        # must not lose data, so the operator itself deletes removed members' volumes.
        spec["persistentVolumeClaimRetentionPolicy"] = {"whenDeleted": "Delete", "whenScaled": "Retain"}
    spec["selector"] = {"matchLabels": selector}

    pod_metadata = {"labels": metadata["labels"]}
    if config_hash is not None:
        pod_metadata["annotations"] = {CONFIG_HASH: config_hash}
    pod = spread_members(schedule_pod(pod, scheduling, selector), selector)
    spec["template"] = {"metadata": pod_metadata, "spec": pod}
    if data_claim is not None:
        spec["volumeClaimTemplates"] = [data_claim]
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": metadata, "spec": spec}


def build_disruption_budget(metadata: Object, selector: dict[str, str], max_unavailable: int) -> Object:
    """Returns a PodDisruptionBudget that limits how many of the selected pods can be evicted at once."""
    return {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": metadata,
        "spec": {"maxUnavailable": max_unavailable, "selector": {"matchLabels": selector}},
    }


def build_headless_service(metadata: Object, selector: dict[str, str]) -> Object:
    """Returns a headless Service that also resolves unready members, which must connect to become ready."""
    return {
        "apiVersion": "v1",
        "kind": "Service",
        "metadata": metadata,
        "spec": {
            "clusterIP": "None",
            "publishNotReadyAddresses": True,
            "selector": selector,
            "ports": [
                {"name": name, "port": port, "targetPort": name, "protocol": "TCP"}
                for name, port in _PORTS.items()
            ],
        },
    }


def build_data_claim(labels: dict[str, str], size: str, storage_class_name: str | None) -> Object:
    """Returns the PersistentVolumeClaim template for the volume that each member has at /data.

    Without `storage_class_name`, the claim uses the cluster's default class.
    """
    spec: dict[str, Any] = {
        "accessModes": ["ReadWriteOnce"],
        "resources": {"requests": {"storage": size}},
    }
    if storage_class_name is not None:
        spec["storageClassName"] = storage_class_name
    return {
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": "data", "labels": labels},
        "spec": spec,
    }


def build_peer_secret_metadata(kind: str, owner: Metadata, labels: dict[str, str]) -> Object:
    """Returns the metadata of the Secret whose key authenticates the members to each other.

    The Secret is created once and never written again, so it is not among the children that are applied.
    """
    return build_child_metadata(_get_peer_secret_name(owner.name), kind, owner, labels)


def _get_peer_secret_name(name: str) -> str:
    """Returns `NAME-peers`, the name of the Secret that the members of system `name` share."""
    return f"{name}-peers"
