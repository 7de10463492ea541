"""Decides whether a run can share its system with other loads. Pure.

Each of the lab's own loads has keys of its own, and a run's checks read only its own history. So another load
changes nothing, unless the two share more than the servers, or a check counts what the members do.
"""

from collections.abc import Iterator, Mapping
from typing import Any, Final

from faultlab_kube.objects import get_phase
from faultlab_operator.common.readiness import get_condition
from faultlab_operator.core import Cache
from faultlab_operator.judge.check_registry import SYSTEM_MEASURES, get_check_name
from faultlab_operator.judge.figures.catalog import FIGURES
from faultlab_operator.judge.leaks.declaration import NO_LEAKS
from faultlab_operator.loads.resource import MAX_NAME_WITH_WORKER_PODS
from faultlab_operator.scenario.manifests import get_loaded_system, get_own_systems
from faultlab_operator.scenario.ownership import RUN_AGAIN, classify_ownership, is_busy, list_scenario_owners
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.systems import SYSTEMS

_SILENT_PHASES: Final = ("Stopped", "Finished", "Failed")
_PASSING_OBSTACLES: Final = ("SystemNotFound", "SystemNotReady", "WaitingForPredecessor")
"""The reasons of a waiting load that starts by itself once the run's system is Ready."""
_CHECKS_OF_ALL_WORK: Final = frozenset(
    {*SYSTEM_MEASURES, NO_LEAKS.name, *(name for name, figure in FIGURES.items() if figure.by.sampled)}
) - {"voters"}
"""The checks that measure the members, which work for every load."""


def choose_load_name(scenario: Scenario, cache: Cache) -> str | None:
    """Returns the name for the run's LoadTest: its system's, unless that is taken or too long."""
    key = get_loaded_system(scenario)
    if key is None:
        return None
    namesake = cache.get("LoadTest", key.namespace, key.name)
    is_taken = namesake is not None and classify_ownership(namesake, scenario, cache) == "foreign"
    name = f"{scenario.metadata.name}-run" if is_taken else key.name
    if scenario.spec.load and scenario.spec.load.worker_pods and len(name) > MAX_NAME_WITH_WORKER_PODS:
        return f"run-{scenario.metadata.uid[:8]}"
    return name


def describe_rival_run(scenario: Scenario, cache: Cache, own: Mapping[str, Any] | None) -> str:
    """Names a running scenario that began to load the same system first; empty if there is none.

    `own` is this run's LoadTest, if it exists.
    """
    for load in _iter_other_loads(scenario, cache):
        if is_busy(load, scenario, cache) and (own is None or _get_seniority(load) < _get_seniority(own)):
            system = load["spec"]["system"]
            return (
                f"{system['kind']} {system['name']} is in use by the scenario "
                f"{list_scenario_owners(load)[0]['name']}, and the two would spoil each other's verdict: "
                f"wait until it is done; {RUN_AGAIN}"
            )
    return ""


def describe_interference(scenario: Scenario, cache: Cache) -> str:
    """Says how a load that no running scenario owns can change the run's verdict; empty if none can."""
    for load in _iter_other_loads(scenario, cache):
        if _is_silent(load) or is_busy(load, scenario, cache):
            continue
        if cause := _find_cause(scenario, cache, load):
            metadata = load["metadata"]
            return (
                f"LoadTest {metadata['name']} also loads {load['spec']['system']['name']} and could change "
                f"the verdict, because {cause}: delete it for the time of the run (`kubectl -n "
                f"{metadata['namespace']} delete loadtest {metadata['name']}`); {RUN_AGAIN}"
            )
    return ""


def _is_silent(load: Mapping[str, Any]) -> bool:
    """Returns whether the load sends nothing until somebody acts, as by labelling a Secret for it."""
    phase = get_phase(load)
    if phase == "Waiting":
        return get_condition(load, "Ready").get("reason") not in _PASSING_OBSTACLES
    return phase in _SILENT_PHASES


def _find_cause(scenario: Scenario, cache: Cache, other: Mapping[str, Any]) -> str:
    """Returns a clause on why the verdict may depend on the other LoadTest; empty if it cannot."""
    other_spec = other["spec"]
    key = get_loaded_system(scenario)
    load = scenario.spec.load
    assert key is not None
    assert load is not None
    if load.own_code is not None or "locustfile" in other_spec or "client" in other_spec:
        return "a Locust file or a client of your own may use the same data and connections as the other load"
    if load.keys.prefix == ((other_spec.get("keys") or {}).get("prefix") or other["metadata"]["name"]):
        return f"both loads may use the keys with the prefix {load.keys.prefix}"
    own = get_own_systems(scenario).get(key)
    spec = own.spec.wire() if own else (cache.get(*key) or {}).get("spec") or {}
    if shared := SYSTEMS[key.kind].clients.shared_by_loads(spec):
        return f"all loads on the {key.kind} share {shared}"
    for entry in scenario.spec.expectations:
        check = get_check_name(entry.to_entry())
        if check in _CHECKS_OF_ALL_WORK:
            return f"the check {check} measures the members, which work for both loads"
    return ""


def _iter_other_loads(scenario: Scenario, cache: Cache) -> Iterator[Mapping[str, Any]]:
    """Yields somebody else's LoadTests on the system that the scenario loads."""
    if (key := get_loaded_system(scenario)) is None:
        return
    for load in cache.list("LoadTest", key.namespace):
        system = (load.get("spec") or {}).get("system") or {}
        is_on_system = (system.get("kind"), system.get("name")) == (key.kind, key.name)
        if is_on_system and classify_ownership(load, scenario, cache) == "foreign":
            yield load


def _get_seniority(load: Mapping[str, Any]) -> tuple[str, str]:
    """Returns a key that sorts LoadTests by their creation, and those of one second by name."""
    return load["metadata"].get("creationTimestamp", ""), load["metadata"]["name"]
