"""Patches the specs of a scenario's systems step by step during the run. Pure."""

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from faultlab_kube.merge_patch import apply_merge_patch
from faultlab_kube.objects import get_annotations
from faultlab_operator.scenario.manifests import build_system_manifest, get_own_systems
from faultlab_operator.scenario.raw.changes import build_workload_patch
from faultlab_operator.scenario.resource import Scenario, ScenarioSpec, SystemChange

CHANGES_ANNOTATION: Final = "faultlab.dev/scenario-changes"
"""Records on a system how many of its scenario's changes have been applied."""
CHANGED_AT_ANNOTATION: Final = "faultlab.dev/scenario-changed-at"
"""Records on a Deployment or StatefulSet when the latest of these changes was applied."""


class ChangeTarget(NamedTuple):
    """A system that is changed, by kind and name."""

    kind: str
    name: str


def group_changes(spec: ScenarioSpec) -> dict[ChangeTarget, list[SystemChange]]:
    """Groups the spec patches that a scenario schedules by their system, each group ordered by time.

    A patch that names no system belongs to the system under load. Those of the load itself are left out.
    """
    changes: dict[ChangeTarget, list[SystemChange]] = {}
    for change in sorted(spec.changes, key=lambda change: change.at.ms):
        if change.is_for_load:
            continue
        system = change.system or (None if spec.load is None else spec.load.system)
        assert system is not None, "the rules of a Scenario see to it that a change has a system"
        changes.setdefault(ChangeTarget(system.kind, system.name or ""), []).append(change)
    return changes


def build_next_patch(spec: ScenarioSpec, system: ChangeTarget, applied: int) -> dict[str, Any] | None:
    """Returns the merge patch for a system's next change after `applied` ones, or None if none is left.

    The patch also records the new count, so that no change is applied twice.
    """
    changes = group_changes(spec)[system]
    if applied >= len(changes):
        return None
    return {
        "metadata": {"annotations": {CHANGES_ANNOTATION: str(applied + 1)}},
        "spec": changes[applied].spec.wire(),
    }


def build_next_workload_patch(
    spec: ScenarioSpec, workload: Mapping[str, Any], now: str
) -> dict[str, Any] | None:
    """Returns the merge patch for a Deployment's or StatefulSet's next change, or None if none is left.

    The patch fits only this version of the object, so it cannot reach another one of the same name.
    """
    metadata = workload["metadata"]
    target = ChangeTarget(workload["kind"], metadata["name"])
    patch = build_next_patch(spec, target, count_applied_changes(workload))
    if patch is None:
        return None
    patch["metadata"]["annotations"][CHANGED_AT_ANNOTATION] = now
    patch["metadata"] |= {"uid": metadata["uid"], "resourceVersion": metadata["resourceVersion"]}
    return {**patch, "spec": build_workload_patch(workload["spec"], patch["spec"])}


def get_changed_at(workload: Mapping[str, Any]) -> str | None:
    """Returns when the scenario last changed a Deployment or StatefulSet, or None if it has not."""
    changed_at: str | None = get_annotations(workload).get(CHANGED_AT_ANNOTATION)
    return changed_at


def count_applied_changes(obj: Mapping[str, Any]) -> int:
    """Returns how many of the scenario's changes have been applied to a system."""
    return int(get_annotations(obj).get(CHANGES_ANNOTATION, 0))


def build_changed_manifests(scenario: Scenario) -> list[dict[str, Any]]:
    """Returns every manifest that the systems will have as the scenario's scheduled patches are applied.

    There is one manifest for each patch, which includes the system's earlier patches.
    """
    own = {ChangeTarget(key.kind, key.name): system for key, system in get_own_systems(scenario).items()}
    manifests: list[dict[str, Any]] = []
    for system, changes in group_changes(scenario.spec).items():
        manifest = build_system_manifest(scenario, own[system])
        for change in changes:
            patch = change.spec.wire()
            if change.is_for_workload:
                patch = build_workload_patch(manifest["spec"], patch)
            manifest = {**manifest, "spec": apply_merge_patch(manifest["spec"], patch)}
            manifests.append(manifest)
    return manifests
