"""Validates a scenario's raw Kubernetes manifests, builds their objects and checks readiness. Pure."""

from collections.abc import Iterator, Mapping, Sequence
from copy import deepcopy
from typing import Any, Final

from faultlab.contract.labels import SCENARIO
from faultlab_kube.objects import get_labels, get_status
from faultlab_operator.scenario.raw.allowlist import SPECS, find_refused_fields
from faultlab_operator.scenario.resource import PLAIN_KINDS, WORKLOAD_KINDS, Scenario, SystemManifest
from faultlab_operator.systems import SYSTEMS

RESERVED_LABEL_PREFIX: Final = "faultlab.dev/"
"""Labels with this prefix say which system a pod belongs to, so only the operator may set them."""


def is_plain(kind: str) -> bool:
    """Returns whether the kind is one of Kubernetes' own."""
    return kind in PLAIN_KINDS


def build_plain_spec(scenario: Scenario, system: SystemManifest) -> dict[str, Any]:
    """Returns the spec with which a raw manifest is created.

    Its pods get the scenario's label, and what the Pod Security level `restricted` requires. Its selector
    gets that label too, so that it never adopts or guards anybody else's pods.
    """
    spec = deepcopy(system.spec.wire())
    scenario_label = {SCENARIO: scenario.metadata.name}
    if system.kind in (*WORKLOAD_KINDS, "PodDisruptionBudget"):
        _ensure_path(spec, "selector", "matchLabels").update(scenario_label)
    if system.kind in WORKLOAD_KINDS:
        _ensure_path(spec, "template", "metadata", "labels").update(scenario_label)
        _apply_security_defaults(_ensure_path(spec, "template", "spec"))
    return spec


def _apply_security_defaults(pod: dict[str, Any]) -> None:
    """Fills in a pod's unset security fields: no token, root, escalation or capabilities, and seccomp on."""
    pod.setdefault("automountServiceAccountToken", False)
    security = _ensure_path(pod, "securityContext")
    security.setdefault("runAsNonRoot", True)
    security.setdefault("seccompProfile", {"type": "RuntimeDefault"})
    for container in _iter_containers(pod):
        security = _ensure_path(container, "securityContext")
        security.setdefault("allowPrivilegeEscalation", False)
        _ensure_path(security, "capabilities").setdefault("drop", ["ALL"])


def _ensure_path(obj: dict[str, Any], *path: str) -> dict[str, Any]:
    """Returns the nested object at this path, and creates it if it is missing.

    A value that is not an object is left as it is, for the API server to refuse.
    """
    for name in path:
        if obj.get(name) is None:
            obj[name] = {}
        if not isinstance(obj[name], dict):
            return {}
        obj = obj[name]
    return obj


def _iter_containers(pod: Mapping[str, Any]) -> Iterator[dict[str, Any]]:
    """Yields the init containers and then the containers of a pod's spec, skipping malformed entries."""
    for name in ("initContainers", "containers"):
        for container in pod.get(name) or ():
            if isinstance(container, dict):
                yield container


def find_spec_errors(scenario: Scenario) -> list[str]:
    """Returns a sentence for each reason why the scenario's raw manifests cannot be created."""
    systems = scenario.spec.systems
    configs = {system.metadata.name for system in systems if system.kind == "ConfigMap"}
    makers = {system.metadata.name: system.kind for system in systems if _has_children(system.kind)}
    errors: list[str] = []
    for system in systems:
        if is_plain(system.kind):
            problems = [*_check_labels(system), *find_refused_fields(system.spec.wire(), SPECS[system.kind])]
            problems += _check_config_maps(system, configs)
            if maker := makers.get(system.metadata.name):
                problems.append(
                    f"the scenario's {maker} of this name has children of this name: write another"
                )
            errors += [f"{system.kind} {system.metadata.name}: {problem}" for problem in problems]
    return errors


def _has_children(kind: str) -> bool:
    """Returns whether the lab creates objects for this kind of system. Others adopt existing pods."""
    return kind in SYSTEMS and SYSTEMS[kind].topology.selects is None


def _check_labels(system: SystemManifest) -> Iterator[str]:
    """Yields an error for each reserved label on the object or its pods, and for the object's annotations."""
    template = (system.spec.wire().get("template") or {}) if system.kind in WORKLOAD_KINDS else {}
    pods = get_labels(template)
    for where, labels in (("metadata", system.metadata.labels or {}), ("spec.template.metadata", pods)):
        for label in labels:
            if label.startswith(RESERVED_LABEL_PREFIX):
                yield f"{where}.labels has {label}, which is the operator's to write: leave it out"
    if system.metadata.annotations:
        yield "metadata.annotations can trigger other controllers: leave them out"


def _check_config_maps(system: SystemManifest, configs: set[str]) -> Iterator[str]:
    """Yields an error for each ConfigMap that a workload reads from outside the scenario.

    The scenario's author may not be allowed to read those.
    """
    if system.kind not in WORKLOAD_KINDS:
        return
    named = {
        str(reference.get("name"))
        for key, reference in _iter_mappings(system.spec.wire())
        if key in ("configMap", "configMapRef", "configMapKeyRef")
    }
    for name in sorted(named - configs):
        yield f"reads the ConfigMap {name}, which is not the scenario's: write its manifest in systems"


def _iter_mappings(value: Any, key: str = "") -> Iterator[tuple[str, Mapping[str, Any]]]:
    """Yields every object in a document, with the name of the field that contains it."""
    if isinstance(value, Mapping):
        yield key, value
        for name, inner in value.items():
            yield from _iter_mappings(inner, name)
    elif isinstance(value, Sequence) and not isinstance(value, str):
        for inner in value:
            yield from _iter_mappings(inner, key)


def describe_pending_rollout(obj: Mapping[str, Any]) -> str:
    """Describes what the rollout still lacks, like `kubectl rollout status`; empty once it is done."""
    kind = obj["kind"]
    if kind not in WORKLOAD_KINDS:
        return ""
    status = get_status(obj)
    replicas = obj["spec"].get("replicas", 1)
    if status.get("observedGeneration", 0) < obj["metadata"].get("generation", 1):
        return "it has not been checked yet"
    updated = status.get("updatedReplicas") or 0
    ready = status.get("readyReplicas" if kind == "StatefulSet" else "availableReplicas") or 0
    if updated < min(ready, replicas):
        return f"{updated} of {replicas} pods are updated, and {ready} ready"
    if ready < replicas:
        return f"{ready} of {replicas} pods are ready"
    total = status.get("replicas") or 0
    return "" if total <= replicas else f"it still has {total} pods instead of {replicas}"
