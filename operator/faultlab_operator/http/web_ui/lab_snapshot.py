"""Builds documents of the lab's current state from the operator's caches, without any request."""

import logging
from collections.abc import Callable, Hashable, Iterator
from typing import Any, Final

from msgspec.structs import replace
from pydantic import ValidationError

from faultlab.contract.load import LoadStatus
from faultlab.contract.web_ui import (
    CheckResult,
    Fault,
    FaultPhase,
    Holds,
    Load,
    Onset,
    PhaseSpan,
    Run,
    Spread,
    System,
)
from faultlab_operator.common.load_pods import get_load_pod_name
from faultlab_operator.common.readiness import get_condition
from faultlab_operator.common.times import parse_unix_ms
from faultlab_operator.core import Key
from faultlab_operator.core.cache import Object
from faultlab_operator.core.keys import get_object_key
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.machines import Machines, find_machines
from faultlab_operator.faults.resource import FaultResource
from faultlab_operator.faults.rounds import is_waiting
from faultlab_operator.faults.state import (
    FaultIndex,
    is_heal_requested,
    is_healing,
    is_wanted,
)
from faultlab_operator.http.masked_scenarios import MaskedScenario, MaskedScenarios
from faultlab_operator.http.web_ui import all_members
from faultlab_operator.loads.dashboards import find_dashboard
from faultlab_operator.loads.reconciler import build_page_url
from faultlab_operator.replay.view_model import (
    build_bundle_documents,
    build_edge_documents,
    build_gap_documents,
    build_system_document,
    describe_expectations,
    describe_intended_anomalies,
    format_expectation,
    format_id,
    get_drawing,
    get_fault_effect,
    get_key_value_protocol,
    get_placements,
    get_workload_names,
)
from faultlab_operator.scenario.collection.external_histories import get_writer_statuses
from faultlab_operator.scenario.collection.status_merge import merge_statuses
from faultlab_operator.scenario.manifests import get_all_systems
from faultlab_operator.scenario.phases import estimate_duration_ms
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS

log = logging.getLogger(__name__)

RECENT_MS: Final = 10 * 60 * 1000
"""How long an ended fault or run stays in the lab's snapshot."""
_NO_SCENARIO: Final = MaskedScenario()

type LabDocument = System | Load | Fault | Run | Spread | Holds


class LabSnapshots:
    """Builds snapshots of the lab, caching the documents of unchanged objects.

    A run's title, expectations and descriptions of faults are empty until `masked_scenarios` has masked its
    Scenario. Without `masked_scenarios`, they stay empty.
    """

    def __init__(self, services: Services, masked_scenarios: MaskedScenarios | None = None) -> None:
        self._masked_scenarios = masked_scenarios
        self._services = services
        self._fault_index = FaultIndex(services.cache)
        self._cache: dict[Hashable, tuple[object, Any]] = {}
        self._used_cache_keys: set[Hashable] = set()
        self._broken: set[Key] = set()
        self._stopped: set[tuple[str | None, str]] = set()
        """The system and name of each member that a fault keeps from running, which its pod does not show."""
        self.machines: dict[Key, Machines] = {}
        """The machines of each system in the latest snapshot."""

    def take(self) -> list[LabDocument]:
        """Returns the documents of all systems, loads, faults and runs, and evicts unused cache entries.

        `atMs` is 0, so that snapshots can be compared.
        """
        self._used_cache_keys.clear()
        self.machines = find_machines(self._services)
        self._stopped.clear()
        faults = list(self._iter_faults())
        states = [*self._iter_systems(), *self._iter_loads(), *faults, *self._iter_runs()]
        self._cache = {
            cache_key: entry for cache_key, entry in self._cache.items() if cache_key in self._used_cache_keys
        }
        if self._masked_scenarios is not None:
            uids = {state.id for state in states if isinstance(state, Run)}
            uids |= {state.run for state in states if isinstance(state, Fault) and state.run}
            self._masked_scenarios.keep_only(uids)
        return states

    def get_load_statuses(self, *, with_dashboards: bool = False) -> dict[str, LoadStatus]:
        """Returns each load's latest status, by id.

        A system's pods that write histories count as one load. They are followed only during a run; at other
        times, `with_dashboards` takes the totals of their Locust dashboard.
        """
        cache = self._services.cache
        hub = self._services.loads
        statuses: dict[str, LoadStatus] = {}
        for obj in cache.list("LoadTest"):
            key = get_object_key(obj)
            status = hub.get_status(key.namespace, key.name)
            if status is not None:
                statuses[format_id(key)] = status
        for key, pods in self._iter_history_writers():
            merged = merge_statuses(get_writer_statuses(hub, key.namespace, pods))
            if merged is None and with_dashboards and (dashboard := find_dashboard(cache, key)):
                merged = hub.get_status(key.namespace, dashboard.hub_name)
            if merged is not None:
                statuses[_make_clients_load_id(key)] = merged
        return statuses

    def iter_system_keys(self) -> Iterator[Key]:
        """Yields the key of each cached resource of any kind of system."""
        for kind in SYSTEMS:
            for obj in self._services.cache.list(kind):
                yield get_object_key(obj)

    def _iter_systems(self) -> Iterator[LabDocument]:
        """Yields the systems' documents, skipping a system whose documents cannot be built."""
        system_keys = list(self.iter_system_keys())
        self._broken.intersection_update(system_keys)
        for key in system_keys:
            try:
                yield from self._build_system_documents(key)
                self._broken.discard(key)
            except Exception:
                if key not in self._broken:
                    log.exception("%s cannot be shown", key)
                self._broken.add(key)

    def _build_system_documents(self, key: Key) -> tuple[LabDocument, ...]:
        """Returns a system's document, followed by the live views that its kind adds."""
        obj = self._services.cache.get(*key)
        assert obj is not None  # nothing was awaited since it was listed
        views = {
            name: replace(view, reachable=False) if (format_id(key), name) in self._stopped else view
            for name, view in all_members.get_member_views(self._services, key, obj).items()
        }
        version = obj["metadata"].get("generation")
        roles = self._get_cached(("places", key), version, get_placements, obj)
        drawing = self._get_cached(("drawing", key), version, get_drawing, obj)
        # These depend on the resourceVersion, because the system's status may list the serving members.
        latest = obj["metadata"].get("resourceVersion")
        has_keys = self._get_cached(("keys", key), latest, get_key_value_protocol, obj) is not None
        workloads = self._get_cached(("workloads", key), latest, get_workload_names, obj)
        ready = get_condition(obj, "Ready")
        is_ready = ready.get("status") == "True"
        message = ready.get("message") or ""
        return (
            build_system_document(
                key,
                0,
                views,
                roles,
                ready=is_ready,
                message=message,
                keys=has_keys,
                drawing=drawing,
                workloads=workloads,
                machines=self.machines.get(key, {}),
                created_ms=parse_unix_ms(obj["metadata"].get("creationTimestamp")),
            ),
            *SYSTEMS[key.kind].display.live_views(format_id(key), 0, views, obj.get("status") or {}),
        )

    def _iter_history_writers(self) -> Iterator[tuple[Key, tuple[str, ...]]]:
        """Yields (system, pods) for each system whose own pods write histories."""
        for kind, system in SYSTEMS.items():
            if system.clients.histories is None:
                continue
            for obj in self._services.cache.list(kind):
                key = get_object_key(obj)
                version = obj["metadata"].get("generation")
                yield key, self._get_cached(("writers", key), version, system.clients.histories, obj)

    def _iter_loads(self) -> Iterator[Load]:
        """Yields a document for each LoadTest, and for each system whose own clients report a status."""
        statuses = self.get_load_statuses(with_dashboards=True)
        for obj in self._services.cache.list("LoadTest"):
            key = get_object_key(obj)
            system_ref = obj["spec"]["system"]
            system = format_id(Key(system_ref["kind"], key.namespace, system_ref["name"]))
            pod = get_load_pod_name(key.name)
            page = build_page_url(self._services.settings.locust_url, key.namespace, pod)
            yield _build_load(format_id(key), system, (pod,), statuses.get(format_id(key)), page)
        for key, pods in self._iter_history_writers():
            status = statuses.get(_make_clients_load_id(key))
            clients_page = None
            dashboard = find_dashboard(self._services.cache, key)
            if dashboard and self._services.loads.get_status(key.namespace, dashboard.hub_name):
                clients_page = build_page_url(
                    self._services.settings.locust_url, key.namespace, dashboard.pod_name
                )
            if status is not None:
                yield _build_load(_make_clients_load_id(key), format_id(key), pods, status, clients_page)

    def _iter_faults(self) -> Iterator[Fault]:
        """Yields a document for each fault, except dry runs and faults that ended over `RECENT_MS` ago."""
        now = self._services.clock.now()
        recent_ms = now.timestamp() * 1000 - RECENT_MS
        for fault in self._fault_index.all():
            status = fault.status
            ended_ms = parse_unix_ms(status.heal_verified_at or status.healed_at)
            waits = is_waiting(fault)
            if fault.spec.dry_run or (ended_ms is not None and ended_ms < recent_ms and not waits):
                continue
            phase: FaultPhase = "refused"
            if waits:
                phase = "waiting"
            elif status.injected_at and is_wanted(fault, now):
                has_lapsed = status.lapses and not status.lapses[-1].ended_at
                phase = "waiting" if status.lifted or has_lapsed else "standing"
            elif is_healing(fault, now):
                phase = "healing"
            elif status.injected_at or is_heal_requested(fault):
                phase = "over"
            masked = self._get_masked(fault.scenario.uid) if fault.scenario else _NO_SCENARIO
            version = fault.metadata.resource_version, phase, masked
            document = self._get_cached(
                (fault.kind_name, fault.id), version, _build_fault, fault, phase, masked
            )
            stops = document.makes in ("killed", "paused") and getattr(fault.spec, "down_until_heal", False)
            if stops and phase == "standing":
                names = (
                    document.members
                    if document.onsets is None
                    else [onset.member for onset in document.onsets]
                )
                self._stopped.update((document.system, name) for name in names)
            yield document

    def _iter_runs(self) -> Iterator[Run]:
        """Yields a document for each valid Scenario that has not ended, or ended within `RECENT_MS`.

        Starts the masking of each.
        """
        recent_ms = self._services.clock.now().timestamp() * 1000 - RECENT_MS
        for obj in self._services.cache.list("Scenario"):
            version = obj["metadata"].get("resourceVersion")
            ended_ms = parse_unix_ms((obj.get("status") or {}).get("endedAt"))
            if ended_ms is not None and ended_ms <= recent_ms:
                continue
            scenario = self._get_cached(("scenario", get_object_key(obj)), version, _parse_scenario, obj)
            if scenario is None:
                continue
            if self._masked_scenarios is not None:
                self._masked_scenarios.start(scenario)
            masked = self._get_masked(scenario.metadata.uid) or _NO_SCENARIO
            yield self._get_cached(
                ("run", get_object_key(obj)), (scenario, masked), _build_run, scenario, masked
            )

    def _get_masked(self, uid: str) -> MaskedScenario | None:
        """Returns this uid's masked Scenario, or None if it is not ready or nothing masks Scenarios."""
        return None if self._masked_scenarios is None else self._masked_scenarios.get(uid)

    def _get_cached[T](self, cache_key: Hashable, version: object, make: Callable[..., T], *args: Any) -> T:
        """Returns `make(*args)`, cached under `cache_key` until `version` changes; never reused if it is
        None. Marks the entry as used, so that `take` keeps it.
        """
        self._used_cache_keys.add(cache_key)
        entry = self._cache.get(cache_key)
        if entry is None or entry[0] != version or version is None:
            entry = self._cache[cache_key] = version, make(*args)
        value: T = entry[1]
        return value


def _make_clients_load_id(system: Key) -> str:
    """Returns the load id that represents a system's own clients."""
    return format_id(Key("Clients", system.namespace, system.name))


def _build_load(
    id_: str, system: str, pods: tuple[str, ...], status: LoadStatus | None, page: str | None
) -> Load:
    """Describes a load for the web UI: its pods, phase, users, request rate and link to Locust's page.

    Without a status, the description has only the id, system and pods.
    """
    if status is None:
        return Load(0, id_, system, pods)
    return Load(0, id_, system, pods, status.phase, status.users, status.offered_per_second, page)


def _build_fault(fault: FaultResource, phase: FaultPhase, masked: MaskedScenario | None) -> Fault:
    """Returns a fault's document for the page. Its description and message are empty without `masked`."""
    status = fault.status
    kind = fault.kind_name
    description = status.condition("Selected").message if status.is_true("Selected") else ""
    system_ref = fault.spec.selector.system if fault.spec.selector else None
    onsets = tuple(Onset(onset.name, parse_unix_ms(onset.began_at) or 0) for onset in status.onsets)
    # A triggered fault begins when it reaches its first member. An earlier time would be drawn as a second
    # band.
    armed = fault.spec.triggered and phase == "standing" and not onsets
    return Fault(
        at_ms=0,
        id=format_id(Key(kind, fault.metadata.namespace, fault.metadata.name)),
        kind=kind,
        phase=phase,
        does=masked.masker.mask(description, "prose") if masked else "",
        system=format_id(Key(system_ref.kind, fault.target_namespace, system_ref.name))
        if system_ref
        else None,
        members=status.separated or tuple(sorted(FAULTS[kind].touches(fault) if status.conditions else ())),
        makes=get_fault_effect(fault),
        edges=build_edge_documents(status.severed, status.degraded),
        bundles=build_bundle_documents(status.severed, status.degraded),
        began_ms=parse_unix_ms(
            None if armed else status.injected_at and (status.began_at or status.injected_at)
        ),
        observed_ms=parse_unix_ms(status.observed_at),
        ends_ms=parse_unix_ms(status.heals_at),
        ended_ms=parse_unix_ms(status.healed_at),
        verified_ms=parse_unix_ms(status.heal_verified_at),
        run=fault.scenario.uid if fault.scenario else None,
        message=masked.masker.mask(status.message or "", "prose") if masked else "",
        onsets=onsets if fault.spec.triggered else None,
        timing=getattr(fault.spec, "timing", ""),
        nodes=status.node_names,
        gaps=build_gap_documents(status),
    )


def _parse_scenario(obj: Object) -> Scenario | None:
    """Parses a Scenario. Returns None for an invalid one, which the reconciler logs."""
    try:
        return Scenario.parse(obj)
    except ValidationError:
        return None


def _build_run(scenario: Scenario, masked: MaskedScenario) -> Run:
    """Returns a Scenario's document for the page, with its phases, expectations and verdict."""
    status = scenario.status
    metadata = scenario.metadata
    expect = masked.expectations
    return Run(
        at_ms=0,
        id=metadata.uid,
        namespace=metadata.namespace,
        name=metadata.name,
        title=masked.title,
        phase=status.phase or "Pending",
        phases=tuple(
            PhaseSpan(phase.name, parse_unix_ms(phase.started_at) or 0, parse_unix_ms(phase.ended_at))
            for phase in status.phases
        ),
        began_ms=parse_unix_ms(status.started_at),
        ended_ms=parse_unix_ms(status.ended_at),
        expected_ms=estimate_duration_ms(scenario.spec),
        expects=tuple(map(format_expectation, expect)),
        intended=describe_intended_anomalies(expect),
        meanings=describe_expectations(expect, (check.name for check in status.checks)),
        verdict=status.verdict,
        reasons=tuple(status.reasons),
        checks=tuple(CheckResult(check.name, check.result, check.message) for check in status.checks),
        systems=tuple(format_id(key) for key in get_all_systems(scenario)),
        files=dict.fromkeys(status.artifacts, 0),
    )
