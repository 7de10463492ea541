"""Validates a scenario's changes of its load, and turns them into patches of its LoadTest. Pure.

The LoadTest's reconciler passes each patch on to the load, as it does one from `kubectl patch`. A change
counts as applied once the load reports its phase, so the load sees every change, and in order.
"""

import json
from collections.abc import Iterator, Mapping
from typing import Any, Final

from faultlab.contract.load import LoadStatus
from faultlab.text import join_names
from faultlab_kube.merge_patch import apply_merge_patch
from faultlab_operator.loads.offers import (
    OFFERED_FIELDS,
    TRAFFIC_FIELDS,
    build_phase_annotations,
)
from faultlab_operator.loads.resource import FIXED_KEY_FIELDS, LoadTestSpec
from faultlab_operator.scenario.resource import Scenario, ScenarioSpec, SystemChange
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND

_ADVICE: Final = f"a running load can change only its {join_names(OFFERED_FIELDS)}"


def list_load_changes(spec: ScenarioSpec) -> list[tuple[str, SystemChange]]:
    """Returns the changes of the load, each with its phase, in the order of time."""
    changes = [(phase, change) for phase, change in spec.changes_by_phase.items() if change.is_for_load]
    return sorted(changes, key=lambda pair: pair[1].at.ms)


def count_applied_load_changes(spec: ScenarioSpec, status: LoadStatus | None) -> int:
    """Returns how many of the scenario's changes the load has carried out."""
    phases = [phase for phase, _ in list_load_changes(spec)]
    told = status.told.phase if status and status.told else None
    return phases.index(told) + 1 if told in phases else 0


def build_load_specs(spec: ScenarioSpec) -> list[dict[str, Any]]:
    """Returns the load's spec as it is after each of its changes."""
    current = {} if spec.load is None else spec.load.wire()
    specs: list[dict[str, Any]] = []
    for _, change in list_load_changes(spec):
        current = apply_merge_patch(current, _build_spec_patch(change))
        specs.append(current)
    return specs


def list_planned_mixes(spec: ScenarioSpec) -> list[Any]:
    """Returns the mix after each change of the mix."""
    return [
        changed.get("mix") or {}
        for (_, change), changed in zip(list_load_changes(spec), build_load_specs(spec), strict=True)
        if "mix" in change.spec.wire()
    ]


def build_load_patch(spec: ScenarioSpec, applied: int) -> dict[str, Any]:
    """Returns the LoadTest's merge patch for the change after `applied` ones. It can be sent repeatedly."""
    phase, change = list_load_changes(spec)[applied]
    result = LoadTestSpec.model_validate(build_load_specs(spec)[applied])
    return {
        "metadata": {"annotations": build_phase_annotations(phase, result)},
        "spec": _build_spec_patch(change),
    }


def _build_spec_patch(change: SystemChange) -> dict[str, Any]:
    """Returns the change's spec. A change to a closed loop also removes the rate."""
    patch = change.spec.wire()
    match patch:
        case {"arrival": {"mode": "closedLoop"}}:
            patch["arrival"] = {"operationsPerSecond": None, **patch["arrival"]}
    return patch


def find_load_errors(scenario: Scenario) -> Iterator[str]:
    """Yields a sentence for each reason why the load's prefix or one of its changes is refused.

    The values in a change are left to the LoadTest's own schema.
    """
    spec = scenario.spec
    if (load := spec.load) is None:
        return
    system = load.system
    is_new = any((own.kind, own.metadata.name) == (system.kind, system.name) for own in spec.systems)
    if load.keys.prefix is not None and (not is_new or system.kind == EXTERNAL_SYSTEM_KIND):
        yield (
            f"load.keys.prefix: {system.name} may already have keys of these names, which would spoil the "
            "verdict: leave the prefix out, or use one of the lab's own systems and write it in systems"
        )
    names = (None, system.name, scenario.metadata.name, f"{scenario.metadata.name}-run")
    for index, change in enumerate(spec.changes):
        if change.system is None or not change.is_for_load:
            continue
        if change.system.name not in names:
            yield (
                f"changes[{index}]: a scenario changes only its own load, and {change.system.name} is not "
                "its name: write system: {kind: LoadTest}"
            )
        patch = change.spec.wire()
        if fixed := list(_find_fixed_fields(patch)):
            yield f"changes[{index}]: {join_names(fixed)} cannot change: {_ADVICE}"
        elif load.own_code is not None and patch.keys() & TRAFFIC_FIELDS:
            yield (
                f"changes[{index}]: a load with a {load.own_field} of your own cannot change its mix or its "
                "keys while it runs: leave them out"
            )
        elif load.mix is None and patch.keys() & TRAFFIC_FIELDS:
            yield f"changes[{index}]: other keys or another mix would change the default mix: write load.mix"


def _find_fixed_fields(patch: Mapping[str, Any]) -> Iterator[str]:
    """Yields the path of each field in the patch that a running load cannot follow."""
    yield from (field for field in patch if field not in OFFERED_FIELDS)
    if isinstance(keys := patch.get("keys"), Mapping):
        yield from (f"keys.{field}" for field in FIXED_KEY_FIELDS if field in keys)


def format_settings(patch: Mapping[str, Any], path: str = "") -> Iterator[str]:
    """Yields each field of a patch as `--set` writes it, such as `mix.incr=90`."""
    for field, value in patch.items():
        if isinstance(value, Mapping):
            yield from format_settings(value, f"{path}{field}.")
        else:
            yield f"{path}{field}={value if isinstance(value, str) else json.dumps(value)}"
