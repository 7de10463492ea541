"""Validates and applies a scenario's changes to its own Deployments and StatefulSets. Pure.

A change is written like the patch of `kubectl patch`, and may set only `replicas` and containers' images.
"""

from collections.abc import Iterator, Mapping, Sequence
from copy import deepcopy
from datetime import datetime
from typing import Any, Final

from faultlab.text import format_count, join_names
from faultlab_operator.common.controllers import Pod, find_workload
from faultlab_operator.common.times import parse_time
from faultlab_operator.scenario.raw.allowlist import SPECS, find_refused_fields
from faultlab_operator.scenario.raw.manifests import describe_pending_rollout
from faultlab_operator.scenario.resource import Scenario

_CONTAINER_LISTS: Final = ("initContainers", "containers")
_ADVICE: Final = (
    "write only replicas: NUMBER, or template: {spec: {containers: [{name: NAME, image: IMAGE}]}}"
)

Spec = Mapping[str, Any]


def find_change_errors(scenario: Scenario) -> list[str]:
    """Returns a sentence for each reason why a change to one of the scenario's workloads is refused."""
    specs = {(system.kind, system.metadata.name): system.spec.wire() for system in scenario.spec.systems}
    errors: list[str] = []
    for index, change in enumerate(scenario.spec.changes):
        if change.system is not None and change.is_for_workload:
            kind = change.system.kind
            name = change.system.name or ""
            problems = _check_change(kind, specs.get((kind, name), {}), change.spec.wire())
            errors += [f"changes[{index}]: {problem}" for problem in problems]
    return errors


def _check_change(kind: str, spec: Spec, change: Spec) -> Iterator[str]:
    """Yields what is wrong with one change to a workload that was created with `spec`."""
    if refused := list(_find_unchangeable_fields(change)):
        yield f"{join_names(refused)} of a {kind} cannot be changed: {_ADVICE}"
        return
    images = list(_iter_images(change))
    if not images and "replicas" not in change:
        yield f"it changes nothing: {_ADVICE}"
    yield from find_refused_fields(change, SPECS[kind])
    for field, name, image in images:
        names = [str(container.get("name")) for container in _list_containers(spec, field)]
        if name not in names:
            advice = f"write name: {' or '.join(names)}" if names else f"leave {field} out"
            yield f"the {kind} has no such entry in {field}: {advice}"
        elif not isinstance(image, str) or image.split() != [image]:
            yield f"the container {name} needs an image without spaces: write for example image: shop:2"
    if images and _holds_back_updates(spec):
        yield "the updateStrategy keeps pods on the old image: leave OnDelete and partition out"


def _find_unchangeable_fields(change: Spec) -> Iterator[str]:
    """Yields the path of each field that is neither `replicas` nor a container's name or image."""
    node: Any = change
    for path, allowed in (
        ("spec", ("replicas", "template")),
        ("spec.template", ("spec",)),
        ("spec.template.spec", _CONTAINER_LISTS),
    ):
        if not isinstance(node, Mapping):
            yield path
            return
        yield from (f"{path}.{field}" for field in node if field not in allowed)
        if allowed != _CONTAINER_LISTS:
            node = node.get(allowed[-1], {})
    for field in _CONTAINER_LISTS:
        containers = node.get(field, [])
        if not isinstance(containers, list) or not all(isinstance(entry, Mapping) for entry in containers):
            yield f"spec.template.spec.{field}"
            continue
        for index, container in enumerate(containers):
            others = (name for name in container if name not in ("name", "image"))
            yield from (f"spec.template.spec.{field}[{index}].{name}" for name in others)


def _holds_back_updates(spec: Spec) -> bool:
    """Returns whether a StatefulSet leaves some of its pods as they are when its template changes."""
    match spec.get("updateStrategy"):
        case {"type": "OnDelete"}:
            return True
        case {"rollingUpdate": {"partition": partition}}:
            return bool(partition)
    return False


def _list_containers(spec: Spec, field: str) -> list[dict[str, Any]]:
    """Returns the `containers` or `initContainers` of a workload's spec, without malformed entries."""
    match spec:
        case {"template": {"spec": dict(pod)}} if isinstance(pod.get(field), list):
            return [container for container in pod[field] if isinstance(container, dict)]
    return []


def _iter_images(change: Spec) -> Iterator[tuple[str, Any, Any]]:
    """Yields each container that a change names, as (its list in the pod, its name, its new image)."""
    for field in _CONTAINER_LISTS:
        for container in _list_containers(change, field):
            yield field, container.get("name"), container.get("image")


def build_workload_patch(spec: Spec, change: Spec) -> dict[str, Any]:
    """Returns the merge patch that makes the change in a workload's spec. It ignores all other fields.

    A merge patch replaces a list as a whole, so the patch repeats the containers of `spec`.
    """
    patch: dict[str, Any] = {"replicas": change["replicas"]} if "replicas" in change else {}
    pod: dict[str, list[dict[str, Any]]] = {}
    for field, name, image in _iter_images(change):
        for container in pod.setdefault(field, deepcopy(_list_containers(spec, field))):
            if container.get("name") == name:
                container["image"] = image
    return {**patch, "template": {"spec": pod}} if pod else patch


def describe_change(kind: str, name: str, change: Spec) -> str:
    """Returns a clause such as `the Deployment web was scaled to 3 replicas`."""
    predicates = []
    if "replicas" in change:
        predicates.append(f"was scaled to {format_count(change['replicas'], 'replica')}")
    if images := list(dict.fromkeys(str(image) for _, _, image in _iter_images(change))):
        predicates.append(f"was given the image{'s' if len(images) > 1 else ''} {join_names(images)}")
    return f"the {kind} {name} {' and '.join(predicates)}"


def select_pods(workload: Spec, pods: Sequence[Pod]) -> list[Pod]:
    """Returns the pods that the Deployment or StatefulSet controls."""
    return [pod for pod in pods if find_workload(pod) == (workload["kind"], workload["metadata"]["name"])]


def describe_pending_change(workload: Spec, pods: Sequence[Pod]) -> str:
    """Describes what the rollout of a change still lacks; empty once it is complete.

    Unlike `kubectl rollout status`, it waits for the old pods to end, since they may drop requests then.
    """
    if missing := describe_pending_rollout(workload):
        return missing
    names = [
        pod["metadata"]["name"]
        for pod in select_pods(workload, pods)
        if pod["metadata"].get("deletionTimestamp")
    ]
    return f"waiting for {join_names(names)} to end" if names else ""


def find_last_progress(workload: Spec, pods: Sequence[Pod], changed_at: str) -> datetime:
    """Returns when the rollout last moved: the time of the change, or of a pod's creation or deletion.

    That may be in the future, because a pod's deletion is dated by the end of its grace period.
    """
    times = [changed_at]
    for pod in select_pods(workload, pods):
        times += filter(None, map(pod["metadata"].get, ("creationTimestamp", "deletionTimestamp")))
    return max(map(parse_time, times))
