"""Builds a run's `run.json`, whichever world it ran in. Pure."""

from collections.abc import Mapping, Sequence, Set
from dataclasses import dataclass
from typing import Any

from faultlab.contract.limit import Limit
from faultlab.contract.run import OUTSIDE_FAULT, FaultRecord
from faultlab_operator.core import Key
from faultlab_operator.faults import FAULTS
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.scenario.environment import Progress
from faultlab_operator.scenario.manifests import (
    build_system_manifest,
    fill_defaults,
    get_all_systems,
    get_external_systems,
    get_load_name,
    get_loaded_system,
    get_own_systems,
)
from faultlab_operator.scenario.raw.manifests import is_plain
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.external_pods import EXTERNAL_SYSTEM_KIND


@dataclass(frozen=True)
class LoadInfo:
    """Information about the load that its history does not contain."""

    started_at: str | None = None
    """The load's start time; see `RunRecord.load_started_at`."""
    missed: int = 0
    history_complete: bool = False
    shaped: bool = False
    limit: Limit | None = None


def build_run_record(
    scenario: Scenario,
    progress: Progress,
    faults: Sequence[FaultRecord],
    load: LoadInfo,
    *,
    world: str,
    seed: int,
    systems: Mapping[Key, Mapping[str, Any]],
    active: Mapping[Key, Set[str]],
    versions: Mapping[str, str],
) -> RunRecord:
    """Returns the record of a run in its current state.

    `systems` has the systems' current manifests, and `active` the members that emitted events in the run.
    """
    manifests = {**_build_own_manifests(scenario), **systems}
    names = name_systems(get_all_systems(scenario))
    members = {
        names[key]: SYSTEMS[key.kind].topology.members(manifests[key]) for key in names if key in manifests
    }
    passing = {
        names[key]: tuple(sorted(gone))
        for key, reporters in active.items()
        if key in names and (gone := reporters - {*members.get(names[key], ())})
    }
    loaded = get_loaded_system(scenario)
    sides: dict[str, tuple[tuple[str, ...], ...]] = {}
    if loaded is not None:
        under_load = members.get(names[loaded], ())
        serves = SYSTEMS[loaded.kind].clients.serves_clients
        if loaded.kind == EXTERNAL_SYSTEM_KIND:  # A Deployment's pods may have had other names under a fault.
            under_load += passing.get(names[loaded], ())
        for fault in faults:
            fault_sides = compute_client_sides(fault, under_load)
            sides[fault.name] = tuple(side for side in fault_sides if any(map(serves, side)))
    sticky = SYSTEMS[loaded.kind].clients.sticky(manifests[loaded]) if loaded and loaded in manifests else ()
    workloads: dict[str, str] = {}
    for key in names:
        if key in manifests:
            by_member = SYSTEMS[key.kind].topology.workloads(manifests[key])
            workloads.update((member, workload.name) for member, workload in by_member.items())
    return RunRecord(
        scenario=scenario.metadata.name,
        namespace=scenario.metadata.namespace,
        world=world,
        seed=seed,
        started_at=progress.phases[0].started_at,
        spec=_build_recorded_spec(scenario, manifests),
        phases=progress.phases,
        faults=tuple(faults),
        members=members,
        passing=passing,
        kinds={names[key]: key.kind for key in names},
        existing=tuple(names[key] for key in get_external_systems(scenario)),
        client_sides=sides,
        reasons=progress.reasons,
        early_end=progress.early_end,
        pull_s=progress.pull_s,
        load_started_at=load.started_at,
        history_complete=load.history_complete,
        missed=load.missed,
        load_shaped=load.shaped,
        limit=load.limit,
        versions=dict(versions),
        sticky=tuple(sticky),
        workloads=workloads,
        load_name=get_load_name(scenario),
    )


def name_systems(systems: Sequence[Key]) -> dict[Key, str]:
    """Returns each system's name in the record, prefixed with its kind if two kinds share the name."""
    names = [key.name for key in systems]
    return {key: key.name if names.count(key.name) == 1 else f"{key.kind}/{key.name}" for key in systems}


def find_corrupted_pods(faults: Sequence[FaultRecord]) -> tuple[str, ...]:
    """Returns the pods whose files a fault corrupted: the targets of actions that need checksums."""
    pods: set[str] = set()
    for fault in faults:
        action = fault.spec.get("action")
        if isinstance(action, Mapping) and any(
            drawable.needs_checksums and action.get(drawable.name) for drawable in FAULTS[fault.kind].nemesis
        ):
            pods.update(fault.pods or ())
    return tuple(sorted(pods))


def compute_client_sides(fault: FaultRecord, members: tuple[str, ...]) -> tuple[tuple[str, ...], ...]:
    """Returns the sets of members that clients were meant to reach during the fault.

    `members` are those of the system under load. If a cut does not split them in two, each member is a side
    of its own. If no network is cut, they all form one side.
    """
    if not fault.cut_off:
        return tuple((name,) for name in members) if fault.cut_edges else (members,)
    unreached: dict[str, set[str]] = {}
    for edge in fault.cut_edges:
        if edge.source not in members:
            unreached.setdefault(edge.source, set()).add(edge.target)
    # Under `clients: split`, each side has worker pods of its own.
    kept_from = set.intersection(*unreached.values()) if unreached else set()
    rest = tuple(name for name in members if name not in fault.cut_off)
    return tuple(side for side in (fault.cut_off, rest) if set(side) - kept_from)


def _build_own_manifests(scenario: Scenario) -> dict[Key, dict[str, Any]]:
    """Returns the manifests of the scenario's own systems, with their defaults filled in."""
    manifests: dict[Key, dict[str, Any]] = {}
    for key, system in get_own_systems(scenario).items():
        if is_plain(key.kind):
            continue
        manifest = build_system_manifest(scenario, system)
        manifests[key] = {**manifest, "spec": fill_defaults(system.kind, manifest["spec"])}
    return manifests


def _build_recorded_spec(scenario: Scenario, manifests: Mapping[Key, Mapping[str, Any]]) -> dict[str, Any]:
    """Returns the scenario's spec with all defaults, and with the external systems after its own."""
    spec = {
        **scenario.spec.wire(),
        "expect": [expectation.wire() for expectation in scenario.spec.expectations],
    }
    for system in spec["systems"]:
        if not is_plain(system["kind"]):
            system["spec"] = fill_defaults(system["kind"], system["spec"])
    for key in get_external_systems(scenario):
        if key in manifests:
            manifest = manifests[key]
            system = {"apiVersion": manifest["apiVersion"], "kind": key.kind, "metadata": {"name": key.name}}
            spec["systems"].append({**system, "spec": manifest.get("spec") or {}})
    for entry in spec["timeline"]:
        if entry["fault"]["kind"] != OUTSIDE_FAULT:
            entry["fault"]["spec"] = fill_defaults(entry["fault"]["kind"], entry["fault"]["spec"])
    return spec
