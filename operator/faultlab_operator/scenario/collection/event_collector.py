"""Collects the events that members report during a run into its record."""

from collections.abc import Callable, Mapping
from datetime import timedelta
from typing import Any, Final

from faultlab.contract.facts.common import StatusSample
from faultlab.contract.member import MemberEvent
from faultlab_kube.objects import get_status
from faultlab_operator.common.times import format_time, parse_wall_ns
from faultlab_operator.core import Key
from faultlab_operator.faults.machines import Machines, find_machines, iter_machine_events
from faultlab_operator.judge.figures.catalog import FIGURES, SAMPLED_EVENT
from faultlab_operator.members import derive_initial_events
from faultlab_operator.runs.recorder import Recorder
from faultlab_operator.scenario.manifests import (
    get_all_systems,
    get_external_systems,
    get_loaded_system,
    get_own_systems,
)
from faultlab_operator.scenario.ownership import classify_ownership
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS

_COMMON_STATUS_FIELDS: Final = frozenset({"conditions", "observedGeneration"})
_SAMPLED_FIGURES: Final = frozenset(name for name, figure in FIGURES.items() if figure.by.sampled)
_SAMPLE_INTERVAL: Final = timedelta(milliseconds=400)
_MAX_SAMPLES: Final = 3000
"""The limit for each member. Long runs are sampled less often, to leave room for their other events."""
_STARTUP_PHASES: Final = (None, "Pending", "Deploy", "Healthy")
_BEFORE_FAULTS: Final = (*_STARTUP_PHASES, "Setup", "WarmUp")


class EventCollector:
    """Collects the member events of one run. Close it when the run is over."""

    def __init__(self, services: Services, recorder: Recorder) -> None:
        self.systems: dict[Key, Mapping[str, Any]] = {}
        """The systems as they were last seen."""
        self.active_members: dict[Key, set[str]] = {}
        """The members that have reported any event, and all selected pods that were members, by system."""
        self.workloads: dict[str, str] = {}
        """See `RunRecord.workloads`."""
        self.alarms: dict[Key, str] = {}
        """The first broken invariant that a member reported, by system."""
        self._pods: dict[Key, tuple[str, ...]] = {}
        self._machines: dict[Key, Machines] = {}
        self._services = services
        self._recorder = recorder
        self._next_sample = services.clock.now()
        self._unsubscribe: dict[Key, Callable[[], None]] = {}
        self._lost_before: dict[Key, int] = {}
        self._introduced: set[tuple[Key, str]] = set()

    def refresh(self, scenario: Scenario) -> None:
        """Subscribes to the member events of each system that this run owns or uses.

        For a system that the run creates, this waits until its status has more than the common fields. Until
        then the hub may still follow an earlier system of the same name, whose elections would be held
        against this run.
        """
        cache = self._services.cache
        own = get_own_systems(scenario)
        machines = find_machines(self._services)
        for key in get_all_systems(scenario):
            obj = cache.get(*key)
            if obj is None or (key in own and classify_ownership(obj, scenario, cache) != "ours"):
                continue
            self._update_system(key, obj, running=scenario.status.phase not in _STARTUP_PHASES)
            self._record_machines(key, machines.get(key, {}))
            status = get_status(obj)
            begun = any(value for name, value in status.items() if name not in _COMMON_STATUS_FIELDS)
            if key not in self._unsubscribe and (begun or key not in own):
                self._subscribe(key, scenario, external=key not in own)
        if scenario.status.phase in _BEFORE_FAULTS:
            for key in get_external_systems(scenario):
                self._record_initial_state(key)
        if any(expectation.check in _SAMPLED_FIGURES for expectation in scenario.spec.expectations):
            self._sample(scenario)

    def has_lost_events(self) -> bool:
        """Returns whether any member events of this run were lost."""
        hub = self._services.members
        return any(hub.count_lost_events(key) > self._lost_before[key] for key in self._unsubscribe)

    def close(self) -> None:
        """Ends all subscriptions to the members' events."""
        for unsubscribe in self._unsubscribe.values():
            unsubscribe()

    def _update_system(self, key: Key, obj: Mapping[str, Any], *, running: bool) -> None:
        """Keeps the system's state, and records the pods that a selector gains and loses during the run."""
        topology = SYSTEMS[key.kind].topology
        if not running or topology.selects is None:
            self.systems[key] = obj
            return
        pods = topology.members(obj)
        now = format_time(self._services.clock.now())
        if pods or key not in self.systems:  # A system that has lost all its pods is judged by its last ones.
            self.systems[key] = obj
        before = self._pods.get(key, pods)
        self._pods[key] = pods
        self.active_members.setdefault(key, set()).update(pods)
        self.workloads.update((name, workload.name) for name, workload in topology.workloads(obj).items())
        for name in sorted({*before} ^ {*pods}):
            type_, verb = ("PodJoined", "joined") if name in pods else ("PodLeft", "left")
            self._recorder.add(
                "scenario", type_, f"{name} {verb} {key.name}", now, weight="detail", subject=name
            )

    def _record_machines(self, key: Key, machines: Machines) -> None:
        """Records where the system's members are, and when one of their machines is lost or back."""
        now = format_time(self._services.clock.now())
        for type_, message, weight, machine in iter_machine_events(self._machines.get(key, {}), machines):
            self._recorder.add(
                "scenario", type_, message, now, weight=weight, subject=key.name, facts=machine.as_json()
            )
        self._machines[key] = machines

    def _sample(self, scenario: Scenario) -> None:
        """Records the counters of each reachable member of the system under load, if a sample is due.

        Does nothing before the load has started.
        """
        now = self._services.clock.now()
        system = get_loaded_system(scenario)
        if system is None or now < self._next_sample or self._recorder.load_start_ns is None:
            return
        interval = timedelta(seconds=scenario.spec.timeout.seconds / _MAX_SAMPLES)
        self._next_sample = now + max(_SAMPLE_INTERVAL, interval)
        for name, view in self._services.members.get_views(system).items():
            if view.reachable and view.status is not None and (sample := view.status.sample()):
                self._recorder.add(
                    "scenario",
                    SAMPLED_EVENT,
                    f"counters of {name}",
                    format_time(now),
                    weight="checkpoint",
                    subject=name,
                    term=view.status.term,
                    incarnation=view.status.started_at,
                    facts=StatusSample(sample).as_json(),
                )

    def _subscribe(self, system: Key, scenario: Scenario, *, external: bool) -> None:
        """Subscribes to a system's events to record them, and to note its active members and first alarm.

        For an `external` system, which the scenario did not create, events from before the run are left out.
        """
        began = scenario.status.started_at or format_time(self._services.clock.now())
        since_ns = parse_wall_ns(began) if external else 0

        def on_event(event: MemberEvent) -> None:
            if not external or parse_wall_ns(event.wall_time) >= since_ns:
                self.active_members.setdefault(system, set()).add(event.member)
                if event.weight == "alarm":
                    self.alarms.setdefault(system, event.message)
                self._recorder.add_member_event(event)

        hub = self._services.members
        self._lost_before[system] = hub.count_lost_events(system) if external else 0
        self._unsubscribe[system] = hub.subscribe(system, on_event)

    def _record_initial_state(self, external: Key) -> None:
        """Records the state of each member of an external system at the run's start, once it is known."""
        for name, view in self._services.members.get_views(external).items():
            if view.status is not None and view.reachable and (external, name) not in self._introduced:
                self._introduced.add((external, name))
                for event in derive_initial_events(view.status, self._services.clock.now()):
                    self._recorder.add_member_event(event)
