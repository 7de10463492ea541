"""Builds the full manifests of a scenario's systems, load and faults. Pure."""

import json
from collections.abc import Callable, Collection, Mapping
from typing import Any, Final

import msgspec

from faultlab.contract.audits import TIMEOUT_VARIABLE
from faultlab.contract.labels import SCENARIO
from faultlab.contract.load import FOLLOW_MEMBERS, PLANNED_MIXES
from faultlab.contract.responses import NO_RESPONSE_BODIES
from faultlab.contract.timeouts import DEFAULT_TIMEOUT_MS, TIMEOUTS
from faultlab.masking.locustfile import ENDPOINTS, SYSTEM_SECRETS
from faultlab.masking.manifests import ManifestSecrets
from faultlab_operator.children.common import build_owner_reference
from faultlab_operator.common.load_pods import list_load_pod_names
from faultlab_operator.core import Cache, Key
from faultlab_operator.faults import FAULTS
from faultlab_operator.loads.resource import LoadTest
from faultlab_operator.resources.base import API_VERSION, Model, Resource
from faultlab_operator.resources.user_code import MAX_VALUE_LENGTH, MAX_VARIABLES
from faultlab_operator.runs.record import sends_requests
from faultlab_operator.runs.scenario_spec import format_fault_name
from faultlab_operator.scenario.hit_by import choose_placeholder, replace_references
from faultlab_operator.scenario.load_changes import build_load_specs, list_planned_mixes
from faultlab_operator.scenario.nemesis.plan import DrawnFault, plan_faults
from faultlab_operator.scenario.nemesis.spec import list_nemesis_faults, outline_steps
from faultlab_operator.scenario.nemesis.targets import draw_spec
from faultlab_operator.scenario.raw.manifests import build_plain_spec, is_plain
from faultlab_operator.scenario.resource import Scenario, SystemManifest
from faultlab_operator.scenario.steady.timeouts import get_timeouts
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.reference import SystemReference

MAX_SYSTEM_SECRETS: Final = 256


def get_own_systems(scenario: Scenario) -> dict[Key, SystemManifest]:
    """Returns the systems that the scenario creates before its load."""
    namespace = scenario.metadata.namespace
    return {Key(system.kind, namespace, system.metadata.name): system for system in scenario.spec.systems}


def get_external_systems(scenario: Scenario) -> tuple[Key, ...]:
    """Returns the systems that the load and faults name, but that the scenario does not create."""
    named = [] if scenario.spec.load is None else [scenario.spec.load.system]
    for entry in scenario.spec.timeline:
        selector = entry.fault.spec.selector
        if selector is not None and selector.system is not None:
            named.append(selector.system)
    own = get_own_systems(scenario)
    return tuple(
        dict.fromkeys(key for reference in named if (key := _make_system_key(scenario, reference)) not in own)
    )


def get_all_systems(scenario: Scenario) -> tuple[Key, ...]:
    """Returns every system of the run, its own first. Plain Kubernetes objects are not systems."""
    return (
        *(key for key in get_own_systems(scenario) if not is_plain(key.kind)),
        *get_external_systems(scenario),
    )


def get_loaded_system(scenario: Scenario) -> Key | None:
    """Returns the system that the load is sent to, or None without a load."""
    return None if scenario.spec.load is None else _make_system_key(scenario, scenario.spec.load.system)


def list_member_pods(cache: Cache, system: Key, manifest: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    """Returns the pods of the system's members, without those that are missing."""
    names = SYSTEMS[system.kind].topology.members(manifest)
    return [pod for name in names if (pod := cache.get("Pod", system.namespace, name))]


def loads_a_service(scenario: Scenario, cache: Cache | None) -> bool:
    """Returns whether the load sends requests to a service. `cache` has the external systems."""
    load = scenario.spec.load
    key = get_loaded_system(scenario)
    if load is None or key is None:
        return False
    if (own := get_own_systems(scenario).get(key)) is not None:
        return sends_requests(load.wire(), own.spec.wire())
    system = None if cache is None else cache.get(*key)
    return sends_requests(load.wire(), (system or {}).get("spec") or {})


def list_history_writers(scenario: Scenario, cache: Cache) -> tuple[str, ...]:
    """Returns the pods that write their own histories. Empty if the scenario has a load."""
    if scenario.spec.load is not None:
        return ()
    pods: list[str] = []
    for key in get_all_systems(scenario):
        obj = cache.get(*key)
        histories = SYSTEMS[key.kind].clients.histories
        if obj is not None and histories is not None:
            pods += histories(obj)
    return tuple(pods)


def find_unrecorded_systems(scenario: Scenario, cache: Cache) -> list[str]:
    """Returns an error for each system whose own clients should supply the run's history, but keep none."""
    own = get_own_systems(scenario)
    errors = list[str]()
    for key in get_all_systems(scenario):
        spec = own[key].spec.wire() if key in own else (cache.get(*key) or {}).get("spec") or {}
        if SYSTEMS[key.kind].clients.histories is not None and spec.get("record") is False:
            copy = "" if key in own else "copy it into the scenario's systems under another name, and "
            errors.append(
                f"{key.kind} {key.name} keeps no history that could be judged: {copy}leave record: false out"
            )
    return errors


def _make_system_key(scenario: Scenario, system: SystemReference) -> Key:
    return Key(system.kind, scenario.metadata.namespace, system.name)


def build_system_manifest(scenario: Scenario, system: SystemManifest) -> dict[str, Any]:
    """Returns the system's full manifest, in the scenario's namespace and owned by the scenario."""
    metadata = system.metadata
    spec = build_plain_spec(scenario, system) if is_plain(system.kind) else system.spec.wire()
    manifest = _build_owned_manifest(
        scenario,
        system.kind,
        metadata.name,
        spec,
        labels=metadata.labels,
        annotations=metadata.annotations,
    )
    manifest["apiVersion"] = system.api_version
    if system.kind == "ConfigMap" and not spec:
        del manifest["spec"]
    return manifest if system.data is None else {**manifest, "data": system.data}


def get_load_name(scenario: Scenario) -> str:
    """Returns the name of the scenario's LoadTest, or an empty string without a load.

    That is the name of the system under load, unless the run has chosen another.
    """
    return "" if scenario.spec.load is None else scenario.status.load_name or scenario.spec.load.system.name


def list_load_pods(scenario: Scenario) -> list[str]:
    """Returns the names of the pods of the scenario's LoadTest; empty without a load."""
    load = scenario.spec.load
    return [] if load is None else list_load_pod_names(get_load_name(scenario), load.worker_pods)


def build_load_manifest(scenario: Scenario, seed: int) -> dict[str, Any]:
    """Returns the manifest of the scenario's LoadTest, with the run's seed unless it has its own.

    Adds what the load needs from the rest of the scenario, such as timeouts, named endpoints and secrets to
    mask.
    """
    load = scenario.spec.load
    assert load is not None, "a scenario without a load creates none"
    spec = load.wire()
    spec.setdefault("seed", seed)
    if any(
        entry.check == "eventual" or entry.anomaly == "eventualViolated"
        for entry in scenario.spec.expectations
    ):
        spec.setdefault("convergeFor", "2s")
    if load.locustfile is not None:
        if (timeout := scenario.spec.audit_timeout) is not None:
            spec["locustfile"]["env"] = (load.locustfile.env or {}) | {
                TIMEOUT_VARIABLE: f"{timeout.seconds:g}"
            }
        _add_system_secrets(spec["locustfile"], scenario)
        _add_endpoints(spec["locustfile"], scenario)
    if load.client is not None:
        _add_system_secrets(spec["client"], scenario)
    timeouts = get_timeouts(scenario.spec)
    annotations = {} if scenario.spec.keeps_response_bodies else {NO_RESPONSE_BODIES: "true"}
    if any(change.is_for_workload and change.spec.replicas is not None for change in scenario.spec.changes):
        annotations[FOLLOW_MEMBERS] = "true"
    if mixes := list_planned_mixes(scenario.spec):
        annotations[PLANNED_MIXES] = json.dumps(mixes)
    # A shorter `requestTimeout` changes nothing in the load.
    if timeouts.endpoints_ms or timeouts.request_ms > DEFAULT_TIMEOUT_MS:
        annotations[TIMEOUTS] = msgspec.json.encode(timeouts).decode()
    return _build_owned_manifest(
        scenario, "LoadTest", get_load_name(scenario), spec, annotations=annotations or None
    )


def _add_system_secrets(locustfile: dict[str, Any], scenario: Scenario) -> None:
    """Adds the secrets of the scenario's systems to `locustfile`'s `env`, so that the load can mask them.

    Adds as many as fit into one variable.
    """
    systems = [system.wire() for system in scenario.spec.systems]
    secrets = ManifestSecrets(systems)
    fitting = list[str]()
    for value in secrets.values[:MAX_SYSTEM_SECRETS]:
        if secrets.masker.mask(value) != value and len(json.dumps([*fitting, value])) <= MAX_VALUE_LENGTH:
            fitting.append(value)
    variables = locustfile.get("env") or {}
    if fitting and len(variables) < MAX_VARIABLES:
        locustfile["env"] = variables | {SYSTEM_SECRETS: json.dumps(fitting)}


def _add_endpoints(locustfile: dict[str, Any], scenario: Scenario) -> None:
    """Adds the scenario's named endpoints to `locustfile`'s `env`, as many as fit into one variable."""
    named = [expectation.endpoint for expectation in scenario.spec.expectations if expectation.endpoint]
    named += [entry.endpoint for entry in scenario.spec.endpoint_timeouts or ()]
    endpoints = list(dict.fromkeys(named))
    while len(json.dumps(endpoints)) > MAX_VALUE_LENGTH:
        endpoints.pop()
    variables = locustfile.get("env") or {}
    if endpoints and len(variables) < MAX_VARIABLES:
        locustfile["env"] = variables | {ENDPOINTS: json.dumps(endpoints)}


def list_fault_keys(scenario: Scenario) -> list[Key]:
    """Returns the keys that the run's faults may have, whether or not they exist yet.

    A drawn fault may be of any of the nemesis's kinds, since those that a node cannot do are replaced.
    """
    metadata = scenario.metadata
    planned = plan_faults(scenario.spec, scenario.status.seed or 0)
    drawable = list_nemesis_faults()
    nemesis = scenario.spec.nemesis
    kinds_in_shapes: set[str] = set()
    if nemesis:
        for name in nemesis.faults:
            kinds_in_shapes.update(step.kind for step in outline_steps(drawable[name]))
    drawn_kinds = sorted(kinds_in_shapes)
    keys: list[Key] = []
    for index, fault in enumerate(planned):
        kinds = drawn_kinds if isinstance(fault, DrawnFault) else [fault.kind]
        keys += [Key(kind, metadata.namespace, format_fault_name(metadata.name, index)) for kind in kinds]
    return keys


def build_fault_manifest(
    scenario: Scenario,
    index: int,
    name: str,
    seed: int,
    system: Mapping[str, Any] | None = None,
    left_out: Collection[str] = (),
    choose_hit: Callable[[int], Mapping[str, Any]] = choose_placeholder,
) -> dict[str, Any]:
    """Returns the manifest of planned fault number `index`.

    A fault without a selector targets the system under load, or the only system if there is no load. With
    several systems and no load it stays without one, and is refused. A drawn fault needs `system`, the system
    under load, and avoids the nemesis faults in `left_out`. `choose_hit` returns the fields that replace a
    `hitBy`, given the index of the entry that it names.
    """
    fault = plan_faults(scenario.spec, seed, left_out)[index]
    if isinstance(fault, DrawnFault):
        assert system is not None, "the nemesis draws from the members of the system under load"
        assert scenario.spec.nemesis is not None
        spec = draw_spec(scenario.spec.nemesis, fault, system)
    else:
        spec = replace_references(fault.entry.fault.spec.wire(), choose_hit)
        spec.pop("repeat", None)  # Each round is a resource of its own.
        if fault.after is not None and "seed" in spec:
            spec["seed"] = (spec["seed"] + index) % 2**53
    loaded = get_loaded_system(scenario)
    all_systems = get_all_systems(scenario)
    target = all_systems[0] if loaded is None and len(all_systems) == 1 else loaded
    if target is not None:
        spec.setdefault("selector", {"system": {"kind": target.kind, "name": target.name}})
    if loaded is not None and isinstance(named := (spec.get("topology") or {}).get("loads"), list):
        # The author knows the scenario's load by its usual name.
        spec["topology"]["loads"] = [
            get_load_name(scenario) if load == loaded.name else load for load in named
        ]
    spec.setdefault("seed", (seed + index) % 2**53)
    return _build_owned_manifest(scenario, fault.kind, name, spec)


def build_all_manifests(scenario: Scenario, seed: int) -> list[dict[str, Any]]:
    """Returns the manifests of the scenario's systems, its load and the faults that its timeline creates.

    The load has one more for each of its changes.
    """
    faults = [
        build_fault_manifest(scenario, index, format_fault_name(scenario.metadata.name, index), seed)
        for index, entry in enumerate(scenario.spec.timeline)
        if not entry.fault.is_outside
    ]
    systems = [build_system_manifest(scenario, system) for system in scenario.spec.systems]
    loads = [] if scenario.spec.load is None else [build_load_manifest(scenario, seed)]
    loads += [{**loads[0], "spec": spec} for spec in build_load_specs(scenario.spec)]
    return [*systems, *loads, *faults]


def fill_defaults(kind: str, spec: Mapping[str, Any]) -> dict[str, Any]:
    """Returns the spec of one of the lab's resources with its defaults, as an API server stores it.

    Raises pydantic.ValidationError if the spec is invalid.
    """
    resources: dict[str, type[Resource]] = {
        Scenario.kind_name: Scenario,
        LoadTest.kind_name: LoadTest,
        **{name: system.resource for name, system in SYSTEMS.items()},
        **{name: fault.resource for name, fault in FAULTS.items()},
    }
    model = resources[kind].model_fields["spec"].annotation
    assert isinstance(model, type), f"{kind} has no spec of its own"
    assert issubclass(model, Model), f"{kind} has no spec of its own"
    return model.model_validate(spec).wire()


def _build_owned_manifest(
    scenario: Scenario,
    kind: str,
    name: str,
    spec: dict[str, Any],
    labels: dict[str, str] | None = None,
    annotations: dict[str, str] | None = None,
) -> dict[str, Any]:
    """Returns the manifest of a lab resource in the scenario's namespace, labelled and owned by it."""
    metadata: dict[str, Any] = {
        "name": name,
        "namespace": scenario.metadata.namespace,
        "labels": {
            **(labels or {}),
            "app.kubernetes.io/managed-by": "faultlab",
            SCENARIO: scenario.metadata.name,
        },
        "ownerReferences": [build_owner_reference("Scenario", scenario.metadata)],
    }
    if annotations:
        metadata["annotations"] = annotations
    return {"apiVersion": API_VERSION, "kind": kind, "metadata": metadata, "spec": spec}
