"""The scenario's resources as the state machine sees them. Pure: objects in, observations out."""

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any, Final, NamedTuple

from faultlab.contract.load import LoadStatus
from faultlab.contract.run import FaultGap, FaultRecord
from faultlab_operator.common.pod_problems import find_awaited_images
from faultlab_operator.common.readiness import get_condition
from faultlab_operator.core import Cache, Key
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.extension import get_extension_limit
from faultlab_operator.faults.resource import FaultResource, TargetedStatus
from faultlab_operator.faults.state import is_finished, parse_fault
from faultlab_operator.scenario.environment import ObservedFault, ObservedLoad, ObservedSystem
from faultlab_operator.scenario.manifests import (
    get_external_systems,
    get_load_name,
    get_loaded_system,
    get_own_systems,
    list_fault_keys,
    list_load_pods,
    loads_a_service,
)
from faultlab_operator.scenario.other_loads import describe_rival_run
from faultlab_operator.scenario.ownership import classify_ownership, describe_name_conflict, is_busy
from faultlab_operator.scenario.raw.changes import describe_pending_change, find_last_progress
from faultlab_operator.scenario.raw.manifests import describe_pending_rollout
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.scenario.spec_patches import count_applied_changes, get_changed_at
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.contract import DEFAULT_PROFILE, LoadProfile

CANNOT_START: Final = ("ChildRefused", "PodCannotStart")
"""The reasons of a LoadTest that waits for more than a normal start."""

ParsedFaults = dict[Key, tuple[Mapping[str, Any], ObservedFault | None]]
"""Each fault of one run as it was last seen, with the state that was derived from it."""


class PlainObject(NamedTuple):
    """An object of one of Kubernetes' own kinds."""

    obj: Mapping[str, Any] | None
    """None if no object of that name exists."""
    pods: Sequence[Mapping[str, Any]] = ()
    """The pods of the scenario's own StatefulSets and Deployments that may explain a delay."""

    @property
    def is_rolling_out(self) -> bool:
        """Whether it is a workload that the scenario has changed, and whose rollout is not complete."""
        if self.obj is None or get_changed_at(self.obj) is None:
            return False
        return bool(describe_pending_change(self.obj, self.pods))


def observe_systems(
    scenario: Scenario, cache: Cache, plain: Mapping[Key, PlainObject]
) -> dict[Key, ObservedSystem]:
    """Returns the state of the scenario's own and external systems.

    `plain` has its objects of Kubernetes' own kinds.
    """
    systems: dict[Key, ObservedSystem] = {}
    for key in get_own_systems(scenario):
        if key in plain:
            systems[key] = _observe_plain(scenario, plain[key], cache)
        else:
            systems[key] = _observe_own_system(scenario, cache.get(*key), cache)
    for key in get_external_systems(scenario):
        systems[key] = _observe_external_system(scenario, key, cache)
    return systems


def observe_load(scenario: Scenario, cache: Cache, status: LoadStatus | None) -> ObservedLoad:
    """Returns whether the scenario's LoadTest exists, how far it is, and why it failed or cannot start.

    A leftover of an earlier run counts as absent, and another owner's LoadTest as a name conflict. `status`
    is what the load's pod last reported, and is passed on only once the LoadTest has started.
    """
    obj = cache.get("LoadTest", scenario.metadata.namespace, get_load_name(scenario))
    owner = None if obj is None else classify_ownership(obj, scenario, cache)
    if obj is not None and owner == "foreign":
        return ObservedLoad(foreign=describe_name_conflict(obj, scenario, cache))
    if obj is None or owner == "leftover":
        return ObservedLoad(foreign=describe_rival_run(scenario, cache, None))
    resource = obj.get("status") or {}
    failed = ""
    ready = get_condition(obj, "Ready")
    if resource.get("phase") == "Failed":
        failed = ready.get("message") or "see the load pod's log"
    elif status is not None and status.phase == "failed":
        failed = status.message or "see the load pod's log"  # The LoadTest's condition has not caught up.
    # The pod of an earlier run may have responded under this name, so trust the status only once the LoadTest
    # itself has started.
    trusted_status = status if resource.get("phase") not in (None, "Waiting", "Starting") else None
    profile = _load_profile(scenario, cache)
    pods = [cache.get("Pod", scenario.metadata.namespace, name) for name in list_load_pods(scenario)]
    return ObservedLoad(
        exists=True,
        foreign=describe_rival_run(scenario, cache, obj),
        status=trusted_status,
        failed=failed,
        complaint=ready.get("message", "") if ready.get("reason") in CANNOT_START else "",
        awaited_images=find_awaited_images(list(filter(None, pods))),
        late_ms=profile.late_ms,
        min_operations_per_fault=profile.min_operations_per_fault,
        defers_writes=profile.defers_writes,
        is_request_load=loads_a_service(scenario, cache),
    )


def _load_profile(scenario: Scenario, cache: Cache) -> LoadProfile:
    """Returns the load profile of the system under load, or the default if there is no such system."""
    key = get_loaded_system(scenario)
    if key is None or (system := cache.get(*key)) is None:
        return DEFAULT_PROFILE
    return SYSTEMS[key.kind].clients.load_profile(system.get("spec") or {})


def observe_faults(
    scenario: Scenario,
    cache: Cache,
    parsed: ParsedFaults | None = None,
    outside: Mapping[str, ObservedFault] | None = None,
) -> dict[str, ObservedFault]:
    """Returns the state of each of the run's faults that exists, by name.

    Only those that have changed since they were put into `parsed` are parsed again. `outside` has the faults
    that have no resource.
    """
    parsed = {} if parsed is None else parsed
    faults: dict[str, ObservedFault] = {}
    for key in list_fault_keys(scenario):
        if outside and key.name in outside:
            faults[key.name] = outside[key.name]
        obj = cache.get(*key)
        if obj is None:
            continue
        if key not in parsed or parsed[key][0] is not obj:  # The cache never changes an object in place.
            fault = parse_fault(obj) if classify_ownership(obj, scenario, cache) == "ours" else None
            parsed[key] = (obj, None if fault is None else observe_fault(fault))
        if (observed := parsed[key][1]) is not None:
            faults[key.name] = observed
    return faults


def observe_deleted_faults(
    scenario: Scenario, existing: Mapping[str, ObservedFault]
) -> dict[str, ObservedFault]:
    """Returns the faults of this run that somebody deleted. They count as over, and are not recreated."""
    deleted: dict[str, ObservedFault] = {}
    for recorded in scenario.status.faults:
        if recorded.name in existing:
            continue
        record = FaultRecord(
            name=recorded.name,
            kind=recorded.kind,
            injected_at=recorded.injected_at,
            observed_at=recorded.observed_at,
            healed_at=recorded.healed_at,
            heal_verified_at=recorded.heal_verified_at,
            cut_off=tuple(recorded.cut_off),
            message="deleted by somebody during the run",
        )
        reason = (
            "" if recorded.heal_verified_at else f"{recorded.name} was deleted before its heal was proven"
        )
        deleted[recorded.name] = ObservedFault(record, over=True, closed=True, interrupted=reason)
    return deleted


def observe_fault(fault: FaultResource) -> ObservedFault:
    """Returns the state machine's view of a fault: its record, and whether it is over or was refused."""
    status = fault.status
    failed = [status.condition(name) for name in ("Selected", "Injected") if status.is_false(name)]
    over = is_finished(fault)
    return ObservedFault(
        record=_build_record(fault),
        selected_at=status.condition("Selected").last_transition_time if status.is_true("Selected") else None,
        over=over,
        closed=over and bool(failed or status.heal_verified_at or status.is_false("HealVerified")),
        refused=failed[0].message if failed else "",
        interrupted=_describe_interruption(fault),
        kills=FAULTS[fault.kind_name].kills(fault),
        hit=_list_hit_members(fault),
        awaits_release=not over and get_extension_limit(fault) is not None,
    )


def _list_hit_members(fault: FaultResource) -> tuple[str, ...]:
    """Returns the fault's targets or cut-off side, without targets that have not reached its failpoint."""
    status = fault.status
    if fault.spec.triggered:
        return tuple(onset.name for onset in status.onsets)
    return tuple(status.targets) if isinstance(status, TargetedStatus) else status.separated


def _describe_interruption(fault: FaultResource) -> str:
    """Returns why the fault was not in effect for all of its time, or an empty string."""
    name = fault.metadata.name
    status = fault.status
    if status.is_true("Interrupted"):
        return f"{name} was interrupted: {status.condition('Interrupted').message}"
    if status.is_false("EffectObserved") and status.observed_at:
        reason = status.condition("EffectObserved").message
        return f"{name} was seen to take effect, and later not any more: {reason}"
    return ""


def _build_record(fault: FaultResource) -> FaultRecord:
    """Copies what the judge needs from a fault's spec and status into a record."""
    status = fault.status
    action = getattr(fault.spec, "action", None)
    return FaultRecord(
        name=fault.metadata.name,
        kind=fault.kind_name,
        injected_at=status.injected_at,
        observed_at=status.observed_at,
        healed_at=status.healed_at,
        heal_verified_at=status.heal_verified_at,
        cut_off=status.separated,
        cut_edges=status.severed,
        degraded_edges=status.degraded,
        message=status.message or "",
        does=status.condition("Selected").message if status.is_true("Selected") else "",
        refusal=status.condition("Selected").reason if status.is_false("Selected") else "",
        began_at=status.began_at,
        onsets={onset.name: onset.began_at for onset in status.onsets},
        when=getattr(fault.spec, "when", None) or "",
        # The judge takes a member under an action as stopped, but one that lost a child process runs on.
        action=action if isinstance(action, str) and action != "killChild" else "",
        restarts={restart.name: restart.count for restart in status.restarts},
        nth=getattr(fault.spec, "nth", None) or 1,
        kept_down=getattr(fault.spec, "down_until_heal", True),
        restart_cause=fault.spec.restart_cause,
        measured=status.measured or "",
        power_failures=fault.power_failures,
        gaps=tuple(FaultGap(gap.number, gap.started_at, gap.ended_at) for gap in status.gaps),
        lapses=tuple(FaultGap(gap.number, gap.started_at, gap.ended_at) for gap in status.lapses),
        leader=status.leader_at_injection,
        spec=fault.spec.wire() | {"duration": str(status.extended_to or fault.spec.duration)},
        containers=status.container_names,
        spared_containers=status.spared_containers,
        matched_traffic=status.matched_traffic,
        external_networks=status.external_networks,
        exempt_networks=status.exempt_networks,
        http=status.http_counts,
        members=status.present,
        nodes=status.node_names,
        pods=tuple(sorted(FAULTS[fault.kind_name].touches(fault))) if status.is_true("Selected") else (),
        replacement=replaces(fault) if (replaces := FAULTS[fault.kind_name].replaces) else None,
    )


def _observe_plain(scenario: Scenario, plain: PlainObject, cache: Cache) -> ObservedSystem:
    """Returns the state of a plain Kubernetes object, which is ready once no rollout is pending."""
    state = _observe_own_system(scenario, plain.obj, cache)
    if plain.obj is None or not state.exists:
        return state
    if (changed_at := get_changed_at(plain.obj)) is None:
        missing = describe_pending_rollout(plain.obj)
        return replace(state, ready=not missing, message=missing)
    missing = describe_pending_change(plain.obj, plain.pods)
    progressed_at = find_last_progress(plain.obj, plain.pods, changed_at) if missing else None
    state = replace(state, ready=not missing, message=missing, changed_at=changed_at)
    deadline_s = plain.obj["spec"].get("progressDeadlineSeconds", state.progress_deadline_s)
    return replace(state, progressed_at=progressed_at, progress_deadline_s=deadline_s)


def _observe_own_system(scenario: Scenario, obj: Mapping[str, Any] | None, cache: Cache) -> ObservedSystem:
    """Returns the state of a system that the scenario creates.

    An object of the same name that is foreign or left from an earlier run does not count as existing.
    """
    if obj is None:
        return ObservedSystem()
    owner = classify_ownership(obj, scenario, cache)
    if owner == "foreign":
        return ObservedSystem(foreign=describe_name_conflict(obj, scenario, cache))
    if owner == "leftover":
        return ObservedSystem(message="waits for that of an earlier run to go")
    return replace(_observe_readiness(obj), applied_changes=count_applied_changes(obj))


def _observe_external_system(scenario: Scenario, key: Key, cache: Cache) -> ObservedSystem:
    """Returns whether a system that the run did not create exists and is ready.

    While another run is using the system, the result's `foreign` describes the conflict.
    """
    obj = cache.get(*key)
    if obj is None or classify_ownership(obj, scenario, cache) == "leftover":
        return ObservedSystem(external=True, message=f"there is no {key.kind} of this name any more")
    busy = is_busy(obj, scenario, cache)
    return replace(
        _observe_readiness(obj),
        external=True,
        foreign=describe_name_conflict(obj, scenario, cache) if busy else "",
    )


def _observe_readiness(obj: Mapping[str, Any]) -> ObservedSystem:
    """Returns a system's state from its `Ready` condition, which must be for the current generation."""
    ready = get_condition(obj, "Ready")
    is_ready = ready.get("status") == "True"
    generation = obj["metadata"].get("generation")
    if is_ready and generation is not None and (ready.get("observedGeneration") or generation) < generation:
        return ObservedSystem(exists=True, message="its latest change has not been reconciled yet")
    return ObservedSystem(exists=True, ready=is_ready, message=ready.get("message") or "")
