"""Looks up a fault's possible targets in the cache: a system's members, their pods and their leader."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from faultlab.contract.labels import CHAOS, SCENARIO, SYSTEM_KIND, SYSTEM_NAME
from faultlab_kube.objects import format_labels
from faultlab_operator.common.containers import (
    find_serving_container,
    find_serving_ports,
    list_container_names,
)
from faultlab_operator.common.load_pods import list_load_pod_names
from faultlab_operator.common.workloads import split_ordinal
from faultlab_operator.core import Cache, Key
from faultlab_operator.faults.contract import Scope
from faultlab_operator.faults.errors import NotYet, Refusal
from faultlab_operator.faults.pods import (
    COMPONENT,
    ContainerChoice,
    PodLocation,
    explain_protection,
    locate_container,
    locate_network,
)
from faultlab_operator.faults.resource import BY_SYSTEM, ContainerSpec, FaultResource
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND


def find_scope(fault: FaultResource, cache: Cache) -> Scope:
    """Resolves the fault's selector to one system and its pods.

    Raises Refusal if faults are not allowed or the selector is wrong, and NotYet if nothing matches.
    """
    if not fault.spec.on_nodes:
        return _find_system(fault, cache)
    nodes = {node["metadata"]["name"]: node for node in cache.list("Node")}
    # A system only helps to choose the nodes. The fault and its proofs go on if the system is deleted.
    if fault.spec.selector is None or fault.status.is_true("Selected"):
        namespace = fault.target_namespace
        pods = locate_pods(
            fault, (pod["metadata"]["name"] for pod in fault.status.hit_pods), namespace, cache
        )
        return Scope(Key("", namespace, ""), (), (), pods, nodes=nodes)
    return replace(_find_system(fault, cache), nodes=nodes)


def _find_system(fault: FaultResource, cache: Cache) -> Scope:
    """Returns the scope of the system that the selector matches. Raises Refusal and NotYet."""
    selector = fault.spec.selector
    if selector is None:
        raise Refusal("NoSelector", f"write spec.selector: {BY_SYSTEM}")
    own_namespace = fault.metadata.namespace
    if selector.system is not None:
        check_namespace(own_namespace, cache)
        system = Key(selector.system.kind, own_namespace, selector.system.name)
        return _build_scope(fault, system, _list_system_members(system, cache), cache)
    labels = dict(selector.label_selectors or {})
    if not labels:
        raise Refusal(
            "SelectsEverything",
            f"empty labelSelectors match every pod: write at least one label, or selector: {BY_SYSTEM}",
        )
    namespaces = selector.namespaces or [own_namespace]
    for namespace in namespaces:
        check_namespace(namespace, cache)
    found = _find_own_members(labels, namespaces, cache) or _find_external_members(labels, namespaces, cache)
    system = _require_single_system(found, labels)
    if selector.whole_system:
        return _build_scope(fault, system, _list_system_members(system, cache), cache)
    return _build_scope(fault, system, tuple(sorted(found[system], key=split_ordinal)), cache)


def locate_pods(
    fault: FaultResource, names: Iterable[str], namespace: str, cache: Cache
) -> dict[str, PodLocation]:
    """Returns the locations of the named pods, by name, each at the container that the fault has chosen.

    Pods that are protected, or have no location yet, are left out.
    """
    named = fault.spec.container if isinstance(fault.spec, ContainerSpec) else None
    chosen = fault.status.container_names
    locations: dict[str, PodLocation] = {}
    for name in names:
        pod = cache.get("Pod", namespace, name)
        if pod is None or explain_protection(pod):
            continue
        location = (
            locate_network(pod) if fault.spec.on_links else locate_container(pod, chosen.get(name, named))
        )
        if location is not None:
            locations[name] = location
    return locations


def with_container_choices(
    fault: FaultResource, scope: Scope, cache: Cache, services: Sequence[Mapping[str, Any]]
) -> Scope:
    """Returns the scope with the container that the fault would hit in each member.

    `services` are the namespace's Services. A container that is already in the fault's status stays chosen.
    """
    if not isinstance(fault.spec, ContainerSpec):
        return scope
    manifest = cache.get(*scope.system)
    client = None if manifest is None else SYSTEMS[scope.system.kind].topology.client_port(manifest)
    choices: dict[str, ContainerChoice] = {}
    locations = dict(scope.pods)
    for member in scope.members:
        pod = cache.get("Pod", scope.system.namespace, member)
        if pod is None:
            continue
        named = fault.spec.container or fault.status.container_names.get(member)
        choice = choices[member] = ContainerChoice(
            named or find_serving_container(pod, services, client),
            list_container_names(pod),
            tuple(container["name"] for container in pod["spec"].get("initContainers") or ()),
            () if named else find_serving_ports(pod, services, client),
        )
        locations.pop(member, None)
        if not explain_protection(pod) and (location := locate_container(pod, choice.name)) is not None:
            locations[member] = location
    return replace(scope, pods=locations, containers=choices)


def _build_scope(fault: FaultResource, system: Key, members: tuple[str, ...], cache: Cache) -> Scope:
    """Returns the scope of a system's members and load, with pods, roles and labels from the cache."""
    load_pods = _list_load_pods(fault, system, cache)
    pods = locate_pods(fault, (*members, *load_pods), system.namespace, cache)
    manifest = cache.get(*system)
    places = {} if manifest is None else SYSTEMS[system.kind].topology.places(manifest)
    member_places = {name: places[name] for name in members if name in places}
    found = {name: cache.get("Pod", system.namespace, name) for name in members}
    labels = {name: pod["metadata"].get("labels") or {} for name, pod in found.items() if pod is not None}
    owners = {} if manifest is None else SYSTEMS[system.kind].topology.workloads(manifest)
    workloads = {name: workload.name for name, workload in owners.items()}
    return Scope(system, members, load_pods, pods, places=member_places, labels=labels, workloads=workloads)


def check_namespace(namespace: str, cache: Cache) -> None:
    """Raises Refusal unless the namespace has the label that allows faults."""
    known = cache.get("Namespace", "", namespace)
    labels = {} if known is None else known["metadata"].get("labels") or {}
    if labels.get(CHAOS) != "enabled":
        raise Refusal(
            "NamespaceNotEnabled",
            f"faults are not allowed in namespace {namespace}: to allow them, "
            f"`kubectl label namespace {namespace} {CHAOS}=enabled`",
        )


def _list_system_members(system: Key, cache: Cache) -> tuple[str, ...]:
    """Returns the names of the system's members. Raises NotYet if it is missing or has no members."""
    found = cache.get(*system)
    if found is None:
        raise NotYet("NoSystem", f"there is no {system.kind} {system.name} in namespace {system.namespace}")
    members = SYSTEMS[system.kind].topology.members(found)
    if not members:
        raise NotYet("NoSystem", f"{system.kind} {system.name} has no members yet")
    return members


def _find_own_members(labels: dict[str, str], namespaces: Sequence[str], cache: Cache) -> dict[Key, set[str]]:
    """Returns the members that have the labels, by system, among the pods that the lab has made."""
    found: dict[Key, set[str]] = {}
    for namespace in namespaces:
        for pod in cache.list("Pod", namespace, {**labels, COMPONENT: "member"}):
            if SYSTEM_NAME in pod["metadata"]["labels"]:
                found.setdefault(_get_system_key(pod), set()).add(pod["metadata"]["name"])
    return found


def _find_external_members(
    labels: dict[str, str], namespaces: Sequence[str], cache: Cache
) -> dict[Key, set[str]]:
    """Returns the members that have the labels, by system, among the pods that the lab has not made.

    Such a pod can be in several systems, such as a database that also belongs to a service. If some systems
    contain all the matching pods, the result has only the largest, which has the most links.
    """
    found: dict[Key, set[str]] = {}
    sizes: dict[Key, int] = {}
    for namespace in namespaces:
        labelled = {pod["metadata"]["name"] for pod in cache.list("Pod", namespace, labels)}
        for manifest in cache.list(EXTERNAL_SYSTEM_KIND, namespace):
            system = Key(EXTERNAL_SYSTEM_KIND, namespace, manifest["metadata"]["name"])
            members = SYSTEMS[system.kind].topology.members(manifest)
            if matching := labelled.intersection(members):
                found[system] = matching
                sizes[system] = len(members)
    for system in sorted(found, key=lambda candidate: (-sizes[candidate], candidate)):
        if all(other.namespace == system.namespace and found[other] <= found[system] for other in found):
            return {system: found[system]}
    return found


def _require_single_system(systems: Collection[Key], labels: dict[str, str]) -> Key:
    """Returns the only system that the labels matched. Raises NotYet for none, Refusal for several."""
    if not systems:
        raise NotYet("NothingSelected", f"no pod has the labels {format_labels(labels)}")
    first, *others = sorted(systems)
    if not others:
        return first
    namesakes = len({(system.namespace, system.name) for system in systems}) < len(systems)
    names = ", ".join(
        str(system) if namesakes else f"{system.namespace}/{system.name}" for system in sorted(systems)
    )
    advice = f"add a label that only one has, such as {SYSTEM_KIND if namesakes else SYSTEM_NAME}"
    if first.kind == EXTERNAL_SYSTEM_KIND:
        advice = f"add a label that only one has, or declare one {EXTERNAL_SYSTEM_KIND} with all these pods"
    raise Refusal(
        "SeveralSystems",
        f"the labels {format_labels(labels)} match members of several systems ({names}): {advice}",
    )


def _get_system_key(pod: Mapping[str, Any]) -> Key:
    """Returns the kind, namespace and name of the pod's system, going by the pod's labels."""
    labels = pod["metadata"]["labels"]
    return Key(labels.get(SYSTEM_KIND, ""), pod["metadata"]["namespace"], labels.get(SYSTEM_NAME, ""))


def _list_load_pods(fault: FaultResource, system: Key, cache: Cache) -> tuple[str, ...]:
    """Returns the pod names of the LoadTests that target the system. These names are fixed.

    A scenario's fault leaves out the loads beside the scenario's own, unless it names them. Their packets
    must not prove it, and their restarts must not interrupt it.
    """
    pods: dict[str, list[str]] = {}
    own: list[str] = []
    for load in cache.list("LoadTest", system.namespace):
        loaded = (load.get("spec") or {}).get("system") or {}
        if (loaded.get("kind"), loaded.get("name")) == (system.kind, system.name):
            name = load["metadata"]["name"]
            pods[name] = list_load_pod_names(name, load["spec"].get("workerPods"))
            if fault.scenario and (load["metadata"].get("labels") or {}).get(SCENARIO) == fault.scenario.name:
                own.append(name)
    loads = [name for name in pods if not own or name in (*own, *fault.spec.named_loads)]
    return tuple(pod for name in loads for pod in pods[name])
