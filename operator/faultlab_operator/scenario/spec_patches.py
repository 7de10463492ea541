"""Patches the specs of a scenario's systems step by step during the run. Pure."""

from collections.abc import Mapping
from typing import Any, Final, NamedTuple

from faultlab_operator.runs.merge_patch import merged
from faultlab_operator.scenario.manifests import own_systems, system_manifest
from faultlab_operator.scenario.resource import Scenario, ScenarioSpec, SystemChange

CHANGED: Final = "faultlab.dev/scenario-changes"
"""Records on a system how many of its scenario's changes have been applied."""


class Changed(NamedTuple):
    """A system that is changed, by kind and name."""

    kind: str
    name: str


def changes_of(spec: ScenarioSpec) -> dict[Changed, list[SystemChange]]:
    """Returns the changes of each system, ordered by time."""
    changes: dict[Changed, list[SystemChange]] = {}
    for change in sorted(spec.changes, key=lambda change: change.at.ms):
        system = change.system or (None if spec.load is None else spec.load.system)
        assert system is not None, "the rules of a Scenario see to it that a change has a system"
        changes.setdefault(Changed(system.kind, system.name), []).append(change)
    return changes


def patch_for(spec: ScenarioSpec, system: Changed, given: int) -> dict[str, Any] | None:
    """Returns the merge patch for a system's next change after `applied` ones, or None if none is left.

    The patch also records the new count, so that no change is applied twice.
    """
    changes = changes_of(spec)[system]
    if given >= len(changes):
        return None
    return {"metadata": {"annotations": {CHANGED: str(given + 1)}}, "spec": changes[given].spec.wire()}


def given_to(obj: Mapping[str, Any]) -> int:
    """Returns how many of the scenario's changes have been applied to a system."""
    return int((obj["metadata"].get("annotations") or {}).get(CHANGED, 0))


def changed_manifests(scenario: Scenario) -> list[dict[str, Any]]:
    """Returns the manifest of each changed system after each of its changes."""
    own = {Changed(key.kind, key.name): system for key, system in own_systems(scenario).items()}
    manifests: list[dict[str, Any]] = []
    for system, changes in changes_of(scenario.spec).items():
        manifest = system_manifest(scenario, own[system])
        for change in changes:
            manifest = {**manifest, "spec": merged(manifest["spec"], change.spec.wire())}
            manifests.append(manifest)
    return manifests
