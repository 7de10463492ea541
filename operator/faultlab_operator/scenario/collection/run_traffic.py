"""Measures the traffic of a run's pods, from before the load starts until after it has ended."""

import math
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime
from typing import Any, Final

from faultlab.contract.load import SERVICE_PROTOCOLS
from faultlab.contract.pod_traffic import FaultTraffic, Link
from faultlab.contract.probe_ports import PROBES_PER_S
from faultlab.contract.run import FaultRecord
from faultlab_operator.core import Key
from faultlab_operator.core.cache import Object
from faultlab_operator.faults.agents import Agents
from faultlab_operator.faults.traffic_sampler import TrafficSampler, make_sampled_pod
from faultlab_operator.loads.dashboards import find_dashboards
from faultlab_operator.loads.protocol import choose_protocol
from faultlab_operator.metering.analysis import TrafficAnalysis
from faultlab_operator.metering.links import find_links
from faultlab_operator.metering.traces import Pod
from faultlab_operator.runs.scenario_spec import format_fault_name
from faultlab_operator.scenario.manifests import list_load_pods
from faultlab_operator.scenario.nemesis.plan import ScriptedFault, plan_faults
from faultlab_operator.scenario.resource import Scenario
from faultlab_operator.services import Services
from faultlab_operator.systems import SYSTEMS

HEAD_START_S: Final = 2.0
"""How long a service is measured before its load is created.

Together with the second that the load's pod needs to start, that reveals background traffic with a short
period.
"""
MAX_WAIT_S: Final = 35.0
"""How long the measurement may go on after the load: enough to see a period of 15 s twice."""


class RunTraffic:
    """Measures the traffic of one run's pods. `systems` are the run's systems as they were last seen."""

    def __init__(
        self,
        services: Services,
        agents: Agents | None,
        scenario: Scenario,
        systems: Mapping[Key, Mapping[str, Any]],
    ) -> None:
        self._services = services
        self._scenario = scenario
        self._systems = systems
        self._groups = dict.fromkeys(list_load_pods(scenario), "")
        """The group of each pod that was ever part of the run, by name. A terminating pod may still serve."""
        self._store_members: set[str] = set()
        self._sampler = TrafficSampler(agents, self._iter_grouped_pods, self._list_dashboard_pods)
        self.traces = self._sampler.traces
        self._ranked: list[Key] = []
        self._started_s: float | None = None
        self._waits_since_s: float | None = None
        self.waited_s = 0.0
        """The time from the first call of `needs_more_time` to the latest."""

    def start(self) -> None:
        """Starts measuring, and registers traffic rankings for new systems. It may be called repeatedly."""
        if self._started_s is None and self._sampler.start():
            self._started_s = self._now_s()
            self._update_groups()
        for key in self._systems.keys() - set(self._ranked):
            self._services.traffic_rankings[key] = lambda: self._analyze().rank_by_traffic()
            self._ranked.append(key)

    @property
    def needs_head_start(self) -> bool:
        """Whether the load should wait. It need not for a store, whose members have no background traffic."""
        has_services = any(group and name not in self._store_members for name, group in self._groups.items())
        spec = self._scenario.spec
        if (
            self._started_s is None
            or spec.warm_up.skip_idle_period
            or not (spec.timeline or self._records_links)
        ):
            return False
        return has_services and self._now_s() < self._started_s + HEAD_START_S

    def close(self) -> None:
        """Stops sampling, and withdraws the traffic rankings of the run's systems."""
        self._sampler.close()
        while self._ranked:
            self._services.traffic_rankings.pop(self._ranked.pop(), None)

    def needs_more_time(self, faults: Sequence[FaultRecord]) -> bool:
        """Returns whether the verdict may depend on whether some sparse traffic goes on without the load.

        Call this once the load has ended.
        """
        now_s = self._now_s()
        self._waits_since_s = self._waits_since_s or now_s
        self.waited_s = now_s - self._waits_since_s
        if self.waited_s >= MAX_WAIT_S:
            return False
        analysis = self._analyze(faults)
        entries = self._map_faults_to_entries()
        timeline = self._scenario.spec.timeline
        return any(
            analysis.is_pending(fault)
            for fault in faults
            if fault.name in entries and not timeline[entries[fault.name]].idle_target
        )

    def to_records(self, faults: Sequence[FaultRecord]) -> tuple[FaultTraffic, ...]:
        """Returns the traffic that each injected fault affected. Empty if nothing was measured."""
        traces = self._sampler.traces
        if not (traces.by_uid or traces.problems):
            return ()
        analysis = self._analyze(faults)
        entries = self._map_faults_to_entries()
        return tuple(
            analysis.analyze_fault(fault, entries.get(fault.name)) for fault in faults if fault.onset
        )

    def to_links(self, final_read_at: datetime | None = None) -> tuple[tuple[Link, ...] | None, str]:
        """Returns `RunRecord.links` and `RunRecord.links_unmeasured`."""
        if not self._records_links:
            return None, ""
        if self._started_s is None:
            return None, "the meters were not started before the load"
        traces = self._sampler.traces
        measured = {trace.pod.name for trace in traces.by_uid.values() if trace.until_s > trace.since_s}
        members = {name for name, group in self._groups.items() if group}
        problem = ""
        if unmeasured := members - measured:
            name = min(unmeasured)
            problem = f"{name} was not measured: {traces.problems.get(name, 'no agent gave readings for it')}"
        until_s = final_read_at.timestamp() if final_read_at else math.inf
        return (find_links(traces, self._probes_per_s, until_s) if members & measured else None), problem

    @property
    def _records_links(self) -> bool:
        """Whether this is a run of a service without faults."""
        spec = self._scenario.spec
        has_faults = bool(spec.timeline) or spec.nemesis is not None
        return not has_faults and any(map(_is_service, self._systems.values()))

    @property
    def _probes_per_s(self) -> float:
        """The rate of the load's connection probe, or 0 without one."""
        load = self._scenario.spec.load
        for key, manifest in self._systems.items():
            if load is not None and (key.kind, key.name) == (load.system.kind, load.system.name):
                speaks = choose_protocol(load, (manifest.get("spec") or {}).get("speaks", ""))
                return PROBES_PER_S if load.probes_connections(speaks) else 0
        return 0

    def _analyze(self, faults: Sequence[FaultRecord] = ()) -> TrafficAnalysis:
        """Returns an analysis of the traces so far, which allows for the traffic of the connection probe."""
        return TrafficAnalysis(self._sampler.traces, faults, self._probes_per_s)

    def _map_faults_to_entries(self) -> dict[str, int]:
        """Returns the index of the timeline entry of each fault that was not drawn, by the fault's name."""
        spec = self._scenario.spec
        entries: dict[str, int] = {}
        for index, planned in enumerate(plan_faults(spec, seed=0)):
            if isinstance(planned, ScriptedFault) and not planned.entry.drawn:
                entry = next(
                    number for number, candidate in enumerate(spec.timeline) if candidate is planned.entry
                )
                entries[format_fault_name(self._scenario.metadata.name, index)] = entry
        return entries

    def _now_s(self) -> float:
        return self._services.clock.now().timestamp()

    def _update_groups(self) -> None:
        """Groups the pods that are replicas of each other: a store's members, or a service's workload."""
        for key, manifest in self._systems.items():
            topology = SYSTEMS[key.kind].topology
            is_service = _is_service(manifest)
            workloads = topology.workloads(manifest) if is_service else {}
            for name in topology.members(manifest):
                if is_service:
                    self._groups[name] = workloads[name].name if name in workloads else name
                else:
                    self._groups[name] = key.name
                    self._store_members.add(name)

    def _list_dashboard_pods(self) -> list[Object]:
        """Returns the pods of the dashboards that belong to the run's systems."""
        return [dashboard.pod for dashboard in find_dashboards(self._services.cache, self._systems)]

    def _iter_grouped_pods(self) -> Iterator[tuple[Object, Pod]]:
        """Updates the groups, and yields each of the run's pods that still exists, prepared for sampling."""
        self._update_groups()
        for name, group in self._groups.items():
            if (pod := self._services.cache.get("Pod", self._scenario.metadata.namespace, name)) is not None:
                yield make_sampled_pod(pod, group, is_polled=name in self._store_members)


def _is_service(manifest: Mapping[str, Any]) -> bool:
    """Returns whether the system is a service, and not a store."""
    return (manifest.get("spec") or {}).get("speaks") in SERVICE_PROTOCOLS
