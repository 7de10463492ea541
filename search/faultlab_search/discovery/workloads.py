"""Describes the pods of one controller of any kind. Does no I/O."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from itertools import chain
from typing import Any, Final, Literal, NamedTuple

from faultlab_kube.label_selectors import matches_selector
from faultlab_operator.common.containers import (
    find_serving_container,
    find_unambiguous_container,
    get_container_spec,
    list_container_names,
    list_containers,
)
from faultlab_operator.systems.existing.selection import find_workload, is_serving
from faultlab_search.discovery import vocabulary
from faultlab_search.discovery.logins import CNPG_CLUSTER, Login, detect_cloudnativepg_login, detect_login
from faultlab_search.discovery.settings import (
    ConfigMaps,
    find_named_hosts,
    get_labels,
    read_mounted_text,
    resolve_config_maps,
)
from faultlab_search.discovery.stores import Server, Store, find_server, is_store_helper

Object = Mapping[str, Any]
Purpose = Literal["service", "store", "pooler", "tool"]

BUILT_IN_CONTROLLERS: Final = ("Deployment", "StatefulSet", "DaemonSet")
"""The controllers whose templates are read. All others are known by their pods."""
_ROLE: Final = re.compile(r"(^|[-/.])role$|instanceRole$")
_PRIMARY_ROLES: Final = ("primary", "master", "leader")
_REPLICA_ROLES: Final = ("replica", "slave", "standby")
_PER_POD_LABEL: Final = re.compile(r"hash$|revision|generation$|pod-?(name|index)$|instanceName$")
_PER_RELEASE_LABEL: Final = re.compile(r"(version|chart)$")


@dataclass(frozen=True, eq=False)
class Workload:
    """The pods of one controller, and what their settings show about them."""

    kind: str
    """The kind of the controller, or Pod for a pod without one."""
    name: str
    replicas: int
    ready: int
    labels: Mapping[str, str]
    """The labels that all pods have, and that their successors will have."""
    selector: Mapping[str, str]
    primary: Mapping[str, str]
    """The label that an operator has put on the pod that leads; empty if there is none."""
    pods: tuple[Object, ...] = field(repr=False)
    """The pod template, followed by the pods that exist."""
    containers: tuple[str, ...]
    """The containers' names, including native sidecars and containers injected into the pods."""
    container: str | None
    """The container that serves; None if nothing shows which. `image` describes the likeliest."""
    image: str
    purpose: Purpose
    server: Server | None
    login: Login
    hosts: frozenset[str]
    """The hosts that the workload's settings name."""
    zones: frozenset[str]
    ready_after_s: int | None
    """How long its probes may take to find a new container ready; None without a readiness probe."""
    grace_s: int
    rolls: bool
    """Whether `kubectl rollout restart` would replace all its pods."""
    has_volume: bool
    """Whether it has a claim or a host path. That does not show that its data is there."""
    owner: str | None = None
    """The kind of the resource that owns the controller. Its operator may undo a rollout."""
    recreates: bool = False
    """Whether its strategy is `Recreate`, so that a rollout stops all pods before it starts any."""

    @property
    def store(self) -> Store | None:
        """The store that the pods run, or None if they run no recognized store."""
        return self.server.store if self.server else None

    @property
    def may_be_store(self) -> bool:
        """Whether the pods run a recognized store, or have the stable identities that any store needs."""
        return self.server is not None or self.kind == "StatefulSet"

    @property
    def is_database(self) -> bool:
        """Whether the pods run a recognized store that is neither a cache nor a broker."""
        return self.store is not None and not self.may_be_broker

    @property
    def may_be_broker(self) -> bool:
        """Whether the pods run a store that can pass on messages or jobs."""
        return self.store is not None and self.store.family != "database"

    @property
    def has_liveness_probe(self) -> bool:
        """Whether the kubelet restarts one of its containers if that stops answering."""
        containers = chain.from_iterable(map(list_containers, self.pods))
        return any(container.get("livenessProbe") for container in containers)

    @property
    def title(self) -> str:
        """The controller's kind and name, such as "Deployment web"."""
        return f"{self.kind} {self.name}"

    @property
    def is_running(self) -> bool:
        """Whether it has pods, and not only a template."""
        return len(self.pods) > 1

    @property
    def restarts_containers(self) -> bool:
        """Whether the pods' `restartPolicy` is Always, so that a killed container starts again."""
        return bool(self.pods[0]["spec"].get("restartPolicy", "Always") == "Always")


class Controller(NamedTuple):
    """A controller and its pods, as the API server has them."""

    kind: str
    name: str
    template: Object
    """The pod template. For a controller that is not built in, it is one of its pods."""
    labels: Mapping[str, str]
    selector: Mapping[str, str]
    replicas: int
    ready: int
    pods: Sequence[Object]
    spec: Object
    """The controller's spec if it is built in, otherwise empty."""
    owner: str | None = None


class RelatedObjects(NamedTuple):
    """The other objects that say something about a workload."""

    services: Sequence[Object]
    config_maps: ConfigMaps
    clusters: Mapping[str, Object]
    """CloudNativePG's Clusters, by name."""
    zones: Mapping[str, str | None]
    """The zone of each node, by the node's name."""


def find_controllers(built_in: Sequence[Object], pods: Sequence[Object]) -> Iterator[Controller]:
    """Yields each of the built-in controllers, and then each other controller that owns one of the pods.

    Pods that have ended or are being deleted are ignored.
    """
    owned: dict[tuple[str, str], list[Object]] = {}
    for pod in pods:
        has_ended = (pod.get("status") or {}).get("phase") in ("Succeeded", "Failed")
        if not has_ended and not pod["metadata"].get("deletionTimestamp"):
            owner = find_workload(pod)
            owned.setdefault((owner.kind, owner.name), []).append(pod)
    for manifest in built_in:
        kind = manifest["kind"]
        name = manifest["metadata"]["name"]
        spec = manifest["spec"]
        status = manifest.get("status") or {}
        own_pods = owned.pop((kind, name), [])
        replicas = spec.get("replicas", 1)
        ready = status.get("readyReplicas", 0)
        if kind == "DaemonSet":
            replicas = status.get("desiredNumberScheduled", len(own_pods))
            ready = status.get("numberReady", 0)
        selector = spec["selector"].get("matchLabels") or {}
        template = spec["template"]
        owners = manifest["metadata"].get("ownerReferences") or ()
        owner_kind = next((owner["kind"] for owner in owners if owner.get("controller")), None)
        yield Controller(
            kind, name, template, get_labels(template), selector, replicas, ready, own_pods, spec, owner_kind
        )
    for (kind, name), own_pods in owned.items():
        labels = _find_stable_labels(own_pods)
        selector = {key: value for key, value in labels.items() if not _PER_RELEASE_LABEL.search(key)}
        yield Controller(
            kind,
            name,
            own_pods[0],
            labels,
            selector,
            len(own_pods),
            sum(map(is_serving, own_pods)),
            own_pods,
            {},
        )


def build_workload(controller: Controller, related: RelatedObjects) -> Workload:
    """Describes a controller's pods, inferring their purpose, store, login and the hosts they name."""
    pod = resolve_config_maps(controller.template, related.config_maps)
    services = related.services
    files = read_mounted_text(pod, related.config_maps)
    server = find_server(pod, services, files)
    container = get_container_spec(pod, server.container if server else find_serving_container(pod, services))
    evident = (
        server.container if server and not server.is_guess else find_unambiguous_container(pod, services)
    )
    pods = (pod, *controller.pods)
    return Workload(
        kind=controller.kind,
        name=controller.name,
        replicas=controller.replicas,
        ready=controller.ready,
        labels=controller.labels,
        selector=controller.selector,
        primary=_find_primary_label(controller),
        pods=pods,
        containers=tuple(dict.fromkeys(chain.from_iterable(map(list_container_names, pods)))),
        container=evident if evident == container["name"] else None,
        image=container.get("image", ""),
        purpose="store" if server else _guess_purpose(container),
        server=server,
        login=_detect_login(controller, related, server, container, files),
        hosts=find_named_hosts(pod, files),
        zones=frozenset(
            filter(None, (related.zones.get(pod["spec"].get("nodeName")) for pod in controller.pods))
        ),
        ready_after_s=_estimate_readiness_delay_s(container),
        grace_s=pod["spec"].get("terminationGracePeriodSeconds", 30),
        rolls=controller.owner is None and _supports_rolling_restart(controller.spec),
        owner=controller.owner,
        recreates=(controller.spec.get("strategy") or {}).get("type") == "Recreate",
        has_volume=_has_volume(controller.spec, pods),
    )


def _detect_login(
    controller: Controller, related: RelatedObjects, server: Server | None, container: Object, files: str
) -> Login:
    """Returns how clients log in to the workload's store, or the default Login if there is no store."""
    if server is None:
        return Login()
    if cluster := controller.labels.get(CNPG_CLUSTER):
        return detect_cloudnativepg_login(cluster, related.clusters.get(cluster, {}))
    return detect_login(server.store.speaks, container, files)


def _has_volume(controller_spec: Object, pods: Sequence[Object]) -> bool:
    """Returns whether the pods have persistent storage: a claim template, a claim or a host path."""
    volumes = [volume for pod in pods for volume in pod["spec"].get("volumes") or ()]
    return bool(controller_spec.get("volumeClaimTemplates")) or any(
        "persistentVolumeClaim" in volume or "hostPath" in volume for volume in volumes
    )


def _guess_purpose(container: Object) -> Purpose:
    """Classifies a workload that is not a store as a tool, pooler or service."""
    if is_store_helper(container) or vocabulary.matches_name(vocabulary.TOOL, container):
        return "tool"
    return "pooler" if vocabulary.is_pooler(container) else "service"


def _find_stable_labels(pods: Sequence[Object]) -> dict[str, str]:
    """Returns the labels that all pods have, except those that change at a failover or with a new pod."""
    labels = {}
    for key, value in get_labels(pods[0]).items():
        changes_at_failover = _ROLE.search(key) and value in (*_PRIMARY_ROLES, *_REPLICA_ROLES)
        if (
            not changes_at_failover
            and not _PER_POD_LABEL.search(key)
            and all(get_labels(pod).get(key) == value for pod in pods)
        ):
            labels[key] = value
    return labels


def _find_primary_label(controller: Controller) -> dict[str, str]:
    """Returns the label that marks the primary among the pods, or an empty dict."""
    for pod in controller.pods:
        for key, value in get_labels(pod).items():
            if _ROLE.search(key) and value in _PRIMARY_ROLES and key not in controller.labels:
                return {key: value}
    return {}


def _estimate_readiness_delay_s(container: Object) -> int | None:
    """Returns how long the probes may take to find a new container ready; None without a readiness probe."""
    if not container.get("readinessProbe"):
        return None
    probes = [container[kind] for kind in ("startupProbe", "readinessProbe") if container.get(kind)]
    delay: int = max(probe.get("initialDelaySeconds", 0) for probe in probes)
    periods: int = sum(probe.get("periodSeconds", 10) for probe in probes)
    return delay + periods


def _supports_rolling_restart(spec: Object) -> bool:
    """Returns whether a restart would replace every pod.

    It would not with an empty or paused spec, `OnDelete` or a partition.
    """
    strategy = spec.get("updateStrategy") or {}
    is_held_back = strategy.get("type") == "OnDelete" or (strategy.get("rollingUpdate") or {}).get(
        "partition"
    )
    return bool(spec) and not spec.get("paused") and not is_held_back


def select_by_labels(labels: Mapping[str, str], workloads: Sequence[Workload]) -> list[Workload]:
    """Returns the workloads that have a pod with all of the labels."""
    return [
        workload
        for workload in workloads
        if any(labels.items() <= get_labels(pod).items() for pod in workload.pods)
    ]


def select_workloads(selector: Object | None, workloads: Sequence[Workload]) -> list[Workload]:
    """Returns the workloads that have a pod which the selector matches."""
    return [
        workload
        for workload in workloads
        if any(matches_selector(selector, get_labels(pod)) for pod in workload.pods)
    ]


def choose_container(workloads: Sequence[Workload]) -> str | None:
    """Returns the container that a fault should name, or None if the pods have only one.

    If the container's name varies, the fault finds it by its port. A guess is never returned: the lab checks
    its own choice during the fault, but trusts a name.
    """
    serving = {workload.container for workload in workloads}
    has_several = any(len(workload.containers) > 1 for workload in workloads)
    return serving.pop() if has_several and len(serving) == 1 else None
