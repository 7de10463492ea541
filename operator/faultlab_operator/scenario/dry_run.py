"""Validates a scenario before any of its resources is created.

A Scenario contains the specs of other kinds, of which its own CRD knows little. So each resource that the run
would create is sent to the API server as a dry run, and the server's errors become the refusal.
"""

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from pydantic import ValidationError

from faultlab.masking.manifests import describe_placeholder_problem
from faultlab_operator.core import Cache, Key
from faultlab_operator.errors import Blocked, NotFound, Refused
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.errors import Refusal
from faultlab_operator.faults.scope import check_namespace
from faultlab_operator.judge import expectations
from faultlab_operator.judge.figures.bounds import find_period_errors
from faultlab_operator.loads.secrets import list_supplied_variables
from faultlab_operator.scenario.collection.capacity import find_capacity_errors
from faultlab_operator.scenario.hit_by import find_reference_errors
from faultlab_operator.scenario.load_changes import find_load_errors
from faultlab_operator.scenario.manifests import (
    build_all_manifests,
    build_fault_manifest,
    build_system_manifest,
    find_unrecorded_systems,
    get_all_systems,
    get_external_systems,
    get_loaded_system,
    get_own_systems,
    loads_a_service,
)
from faultlab_operator.scenario.nemesis.plan import find_plan_errors
from faultlab_operator.scenario.nemesis.targets import find_target_errors
from faultlab_operator.scenario.own_client import find_client_errors
from faultlab_operator.scenario.ownership import classify_ownership
from faultlab_operator.scenario.raw.changes import find_change_errors
from faultlab_operator.scenario.raw.manifests import find_spec_errors, is_plain
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.scenario.spec_patches import build_changed_manifests
from faultlab_operator.scenario.steady.validation import find_steady_state_errors
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS


async def find_refusals(services: Services, scenario: Scenario, seed: int) -> tuple[str, ...]:
    """Returns a sentence for each reason why the scenario cannot run. Empty if it can.

    Raises KubeError if the API server cannot be reached.
    """
    if problem := await _describe_masked_values(services, scenario):
        return (problem,)
    problems = [*_check_consent(services, scenario), *find_spec_errors(scenario)]
    problems += [
        *find_unsupported_expectations(scenario, services.cache),
        *find_faults_without_targets(scenario),
        *find_hit_by_errors(scenario),
        *find_splits_without_worker_pods(scenario),
        *find_load_errors(scenario),
    ]
    if scenario.spec.load is None:
        problems += find_unrecorded_systems(scenario, services.cache)
    problems += (change_errors := find_change_errors(scenario))
    changed = [] if change_errors else build_changed_manifests(scenario)
    problems += find_capacity_errors(scenario.spec, services.settings)
    problems += [*find_plan_errors(scenario.spec, seed), *_find_nemesis_errors(scenario, services.cache)]
    results = await asyncio.gather(
        *(_describe_missing_system(services, scenario, system) for system in get_external_systems(scenario)),
        *(_dry_run(services, manifest) for manifest in (*build_all_manifests(scenario, seed), *changed)),
    )
    return (*problems, *dict.fromkeys(filter(None, results)))


async def _describe_masked_values(services: Services, scenario: Scenario) -> str:
    """Names the fields with a placeholder that none of the load's Secrets replaces, or returns ""."""
    load = scenario.spec.load
    supplied = None
    if load is not None and (own_code := load.own_code) is not None and own_code.secrets:
        with suppress(Blocked):  # The load reports what is wrong with a Secret.
            supplied = await list_supplied_variables(
                services.kube, scenario.metadata.namespace, own_code.secrets
            )
    return await asyncio.to_thread(describe_placeholder_problem, scenario.spec.wire(), from_secrets=supplied)


def find_unsupported_expectations(scenario: Scenario, cache: Cache | None = None) -> list[str]:
    """Returns a message for each expectation that the scenario's systems and load cannot decide.

    `cache` has the external systems.
    """
    own = get_own_systems(scenario)
    parts = list[str]()
    for key in get_all_systems(scenario):
        manifest = build_system_manifest(scenario, own[key]) if key in own else cache and cache.get(*key)
        with suppress(ValidationError):  # then the API server refuses it, and says more
            parts += SYSTEMS[key.kind].topology.parts(manifest) if manifest else ()
    kinds = [system.kind for system in get_all_systems(scenario)]
    expect = [expectation.to_entry() for expectation in scenario.spec.expectations]
    has_load = scenario.spec.load is not None
    errors = expectations.find_expectation_errors(expect, kinds, parts, has_load=has_load)
    errors += find_client_errors(scenario.spec, _get_spec_under_load(scenario, cache))
    phases = [change.name for change in scenario.spec.changes if change.name]
    errors += find_period_errors(expect, len(scenario.spec.timeline), phases)
    return [*errors, *find_steady_state_errors(scenario.spec, of_requests=loads_a_service(scenario, cache))]


def _get_spec_under_load(scenario: Scenario, cache: Cache | None) -> Mapping[str, Any] | None:
    """Returns the spec of the system under load, from the scenario or else the cache; None if unknown."""
    key = get_loaded_system(scenario)
    own = get_own_systems(scenario)
    if key in own:
        return own[key].spec.wire()
    system = cache.get(*key) if cache is not None and key is not None else None
    return None if system is None else system.get("spec")


def find_faults_without_targets(scenario: Scenario) -> list[str]:
    """Returns a message for each fault that names no system, in a scenario that has no default."""
    faults = [build_fault_manifest(scenario, index, "", 0) for index in range(len(scenario.spec.timeline))]
    return [
        f"timeline[{index}]: this scenario has no load and several systems, so the fault has to say which it "
        "is for: write spec.selector: {system: {kind: KIND, name: NAME}}"
        for index, fault in enumerate(faults)
        if "selector" not in fault["spec"]
    ]


def find_splits_without_worker_pods(scenario: Scenario) -> list[str]:
    """Returns a message for each fault that would split the clients of a load that has only one pod."""
    if scenario.spec.load is not None and scenario.spec.load.worker_pods:
        return []
    return [
        f"timeline[{index}]: clients: split needs a load with worker pods: write load.workerPods"
        for index, entry in enumerate(scenario.spec.timeline)
        if entry.fault.spec.wire().get("clients") == "split"
    ]


def find_hit_by_errors(scenario: Scenario) -> list[str]:
    """Returns a message for each `hitBy` that does not name an earlier fault of the timeline."""
    timeline = [entry.wire() for entry in scenario.spec.timeline]
    errors: list[str] = []
    for index in range(len(timeline)):
        for path, message in find_reference_errors(timeline, index):
            errors.append(f"timeline[{index}].fault.spec.{'.'.join(map(str, path))}: {message}")
    return errors


def _find_nemesis_errors(scenario: Scenario, cache: Cache) -> list[str]:
    """Returns why the nemesis cannot target the system under load; nothing if the system is unknown."""
    key = get_loaded_system(scenario)
    own = get_own_systems(scenario)
    if scenario.spec.nemesis is None or key is None:
        return []
    system = build_system_manifest(scenario, own[key]) if key in own else cache.get(*key)
    with suppress(ValueError, TypeError):  # The API server refuses such a system, and says why.
        return [] if system is None else find_target_errors(scenario.spec.nemesis, system)
    return []


def _check_consent(services: Services, scenario: Scenario) -> list[str]:
    """Returns an error if the installation allows none of a fault's kind, or if the scenario injects faults
    or has raw pods, and its namespace has not opted in.
    """
    spec = scenario.spec
    kinds = [FAULTS[entry.fault.kind] for entry in spec.timeline if not entry.fault.is_outside]
    try:
        for kind in kinds:
            kind.check_installation(services)
        if kinds or spec.nemesis or any(is_plain(system.kind) for system in spec.systems):
            check_namespace(scenario.metadata.namespace, services.cache)
    except Refusal as error:
        return [str(error)]
    return []


async def _dry_run(services: Services, manifest: Mapping[str, Any]) -> str:
    """Sends the manifest as a dry run, and returns why it was refused or an empty string."""
    try:
        await services.kube.validate(manifest)
    except (Refused, NotFound) as error:
        return describe_refusal(manifest, error.server_message)
    return ""


def describe_refusal(manifest: Mapping[str, Any], message: str) -> str:
    """Formats the API server's `message` about a manifest that it refused."""
    return f"{manifest['kind']} {manifest['metadata']['name']} is refused: {message}"


async def _describe_missing_system(services: Services, scenario: Scenario, system: Key) -> str:
    """Returns an error if an external system does not exist or is being deleted, and otherwise ""."""
    objects = await services.kube.list(system.kind, system.namespace)  # a watch may be behind
    staying = [obj for obj in objects if classify_ownership(obj, scenario, services.cache) != "leftover"]
    names = [obj["metadata"]["name"] for obj in staying]
    if system.name in names:
        return ""
    instead = f", or name one that is there ({', '.join(names)})" if names else ""
    return (
        f"there is no {system.kind} {system.name} in namespace {system.namespace}: write its manifest in "
        f"systems{instead}"
    )
