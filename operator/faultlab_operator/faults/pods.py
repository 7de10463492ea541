"""Extracts from pod objects what faults need: the node, the addresses, and the reference for an agent."""

import posixpath
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from msgspec.structs import replace

from faultlab_chaos.contract.wire import PodRef
from faultlab_operator.common.containers import (
    get_container_spec,
    get_container_status,
    get_default_container,
    list_container_names,
    list_containers,
)
from faultlab_operator.kube.resources import AGENT_APP, APP_NAME

COMPONENT = "app.kubernetes.io/component"


@dataclass(frozen=True)
class PodLocation:
    """A pod that has an address and a container, with what an agent needs to find it."""

    ref: PodRef
    node: str
    addresses: tuple[str, ...]
    """The pod's IP addresses: one, or one of each family."""
    is_running: bool = True
    """False while the container waits to be restarted."""
    volumes: tuple[str, ...] = ()
    """The mount paths of the container's writable volumes that belong to the pod and not to the node."""
    writable_mounts: tuple[str, ...] = ()
    """The mount paths of all its writable volumes."""
    has_memory_limit: bool = False
    other_containers: tuple[tuple[str, PodRef], ...] = ()
    """The pod's other containers that have been started, each with its name."""
    containers: tuple[Mapping[str, Any], ...] = field(default=(), compare=False)
    """The specs of all its containers, with their ports and probes."""


@dataclass(frozen=True)
class ContainerChoice:
    """The container of a member that a fault would hit."""

    name: str
    candidates: tuple[str, ...]
    """The containers that a fault can hit in this pod. `name` is not one of them if the spec is wrong."""
    init_containers: tuple[str, ...] = ()
    """The names of the pod's init containers, including native sidecars."""
    ports: tuple[int, ...] = ()
    """The pod's ports to which clients connect, if the choice was left to the lab."""


def get_family(address: str) -> str:
    """Returns `IPv4` or `IPv6` for an address or a range."""
    return "IPv6" if ":" in address else "IPv4"


def find_reachable_addresses(source: Iterable[str], target: Iterable[str]) -> tuple[str, ...]:
    """Returns the target's addresses that a pod with the source's addresses can reach."""
    families = {get_family(address) for address in source}
    return tuple(address for address in target if get_family(address) in families)


def explain_protection(pod: Mapping[str, Any]) -> str:
    """Returns why no fault of any kind may affect this pod, or an empty string if faults may."""
    metadata = pod["metadata"]
    spec = pod.get("spec") or {}
    if (metadata.get("labels") or {}).get(APP_NAME) in (AGENT_APP, "faultlab-operator"):
        return "is part of the lab, which has to heal faults"
    if metadata.get("namespace") == "kube-system" or (spec.get("priorityClassName") or "").startswith(
        "system-"
    ):
        return "is part of the cluster's control plane or critical to its nodes"
    if spec.get("hostNetwork"):
        return "is in its node's own network (hostNetwork)"
    return "shares its node's processes (hostPID)" if spec.get("hostPID") else ""


def locate_container(pod: Mapping[str, Any], container: str | None = None) -> PodLocation | None:
    """Returns the location of the named container, or of the pod's default container.

    Returns None if the pod has no address or has finished, or if the container has never been started.
    """
    status = pod.get("status") or {}
    node = (pod.get("spec") or {}).get("nodeName")
    addresses = get_addresses(pod)
    name = container or get_default_container(pod)
    spec = get_container_spec(pod, name)
    reported = get_container_status(pod, name)
    if not (node and addresses and reported.get("containerID")) or (container and not spec):
        return None
    if status.get("phase") in ("Succeeded", "Failed"):
        return None
    metadata = pod["metadata"]
    ref = PodRef(metadata["namespace"], metadata["name"], reported["containerID"], metadata.get("uid", ""))
    ids = {other: get_container_status(pod, other).get("containerID") for other in list_container_names(pod)}
    others = [(other, replace(ref, container_id=id_)) for other, id_ in ids.items() if id_ and other != name]
    state = reported.get("state") or {}
    return PodLocation(
        ref,
        node,
        addresses,
        is_running=not ("waiting" in state or "terminated" in state),
        volumes=_list_own_volumes(pod, spec),
        writable_mounts=tuple(_map_writable_mounts(spec)),
        has_memory_limit="memory" in ((spec.get("resources") or {}).get("limits") or {}),
        other_containers=tuple(others),
        containers=tuple(list_containers(pod)),
    )


def locate_network(pod: Mapping[str, Any]) -> PodLocation | None:
    """Returns a location through which the pod's network can be reached, preferring a running container."""
    candidates = (locate_container(pod, name) for name in (None, *list_container_names(pod)))
    locations = [location for location in candidates if location is not None]
    if not locations:
        return None
    return next((location for location in locations if location.is_running), locations[0])


def _list_own_volumes(pod: Mapping[str, Any], container: Mapping[str, Any]) -> tuple[str, ...]:
    """Returns the paths at which the container mounts writable emptyDir, PVC or ephemeral volumes."""
    kinds = {"emptyDir", "persistentVolumeClaim", "ephemeral"}
    own = {volume["name"] for volume in pod["spec"].get("volumes") or () if kinds & volume.keys()}
    return tuple(path for path, name in _map_writable_mounts(container).items() if name in own)


def _map_writable_mounts(container: Mapping[str, Any]) -> dict[str, str]:
    """Returns the name of each volume that the container mounts for writing, by its mount path."""
    return {
        posixpath.normpath(f"/{mount['mountPath'].lstrip('/')}"): mount["name"]
        for mount in container.get("volumeMounts") or ()
        if not mount.get("readOnly")
    }


def get_addresses(pod: Mapping[str, Any]) -> tuple[str, ...]:
    """Returns the pod's IP addresses. With two address families, the cluster's primary family comes first."""
    status = pod.get("status") or {}
    addresses = tuple(str(pod_ip["ip"]) for pod_ip in status.get("podIPs") or () if pod_ip.get("ip"))
    return addresses or ((str(status["podIP"]),) if status.get("podIP") else ())
