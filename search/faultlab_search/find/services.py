"""A service as the subject of a search: its sites, what is expected of it, and what stays unseen. Pure."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

import msgspec

from faultlab.text import join_names
from faultlab_cli.cluster.kube import Document
from faultlab_operator.common.containers import MESH_SIDECARS
from faultlab_operator.faults import FAULT_CHECKS
from faultlab_operator.faults.roles import MAX_TARGETS
from faultlab_operator.judge.steady.catalog import ERRORS_STOP, MIN_REQUESTS, OBSERVATION_S, WORK_RESUMES
from faultlab_operator.resources.duration import Duration
from faultlab_operator.scenario.expectation import MAX_BASELINE_LINKS
from faultlab_search.discovery.data_safety import DataRule
from faultlab_search.discovery.inventory import Inventory
from faultlab_search.discovery.selectors import build_target
from faultlab_search.discovery.storage import list_data_mounts
from faultlab_search.find.experiments import (
    FAULT_S,
    MAX_FAULT_S,
    NO_ERRORS,
    OUTAGE,
    WRITTEN,
    Experiment,
    ShortPeriods,
    build_experiment,
)
from faultlab_search.find.observations import MAX_BOUNDED_ENDPOINTS, Observation, Traffic
from faultlab_search.find.results import Link
from faultlab_search.find.service_shapes import SERVICE_SHAPES, ServiceShape, Site
from faultlab_search.find.stores import list_role_experiments
from faultlab_search.find.subject import Subject
from faultlab_search.find.trials import (
    MAX_CPU_SHARE,
    PROMPT_RECOVERY_S,
    RECOVERY_S,
    SHORT_FAULT_S,
    SPIKE_FACTOR,
)

SHORT_SETTLE_S: Final = 3
FULL_WARM_UP_S: Final = 5
SLOW_SHARE_OF_TIMEOUT: Final = 0.625
"""The share of `requestTimeout` that an endpoint may take while a dependency that it can do without is slow.

By default that allows a timeout of 1 s on the dependency, but not a whole slow round trip.
"""
HEALTHY_ERROR_RATE: Final = {"check": "errorRate", "during": "before", "atMost": "0.05"}


class Service(Subject):
    """A system that gets requests, and is judged by its responses and its audits."""

    @property
    def _timeout(self) -> Duration:
        return Duration(self.source.spec.get("requestTimeout", "2s"))

    def list_experiments(self, control: Observation | None, rule: DataRule) -> Iterator[Experiment]:
        if not self.members:  # The lab's own kinds of systems have roles in place of workloads.
            yield from list_role_experiments(self, control)
            return
        sites = self._list_sites(control, rule)
        for shape in SERVICE_SHAPES:
            for site in filter(shape.applies, sites):
                yield self._plan(shape, site, rule)

    def _list_sites(self, control: Observation | None, rule: DataRule) -> list[Site]:
        """Returns the links that carry work, and then the workloads."""
        inventory = self.inventory
        assert inventory is not None
        targets = {member: build_target([member], self.members) for member in self.members}
        names = [member.name for member in self.members if targets[member]]
        measured = control.traffic if control else None
        traffic = _guess_traffic(inventory) if measured is None else measured
        links = [link for link in traffic if link.caller in names and link.callee in names]
        front = self.front.name if self.front else None
        # The load's own requests come from an unknown caller too, if the network rewrites their source.
        unknown = [name for name in control.called_by_unknown if name != front] if control else []
        called = {*(link.callee for link in links), *unknown}
        by_name = {
            member.name: Site(
                workload=member,
                target=target,
                # A hang only shows once requests have timed out.
                duration_s=min(MAX_FAULT_S, max(FAULT_S, math.ceil(self._timeout.seconds) + FAULT_S // 2)),
                dependents=self.find_dependents(member, links),
                is_front=member is self.front,
                is_called=member.name in called,
                is_dependency=member.name in called
                or (measured is None and inventory.is_served(member) and member is not self.front),
                is_optional=member.name in self.optional,
                may_restart=rule.may_restart(member),
                has_audit=control is not None and control.has_audit,
                may_spike=not (self.load.get("shape") or (control and control.is_shaped)),
                has_zones=len(frozenset().union(*(other.zones for other in self.members))) > 1,
                is_proposal=self.is_proposal,
            )
            for member, target in targets.items()
            if target
        }
        link_sites: dict[Link, Site] = {}
        busy = [front] if front else []
        for link in links:
            site = self._add_protocol(replace(by_name[link.callee], caller=by_name[link.caller]), link.port)
            # Of several ports, only the busiest is tested.
            link_sites.setdefault(Link(link.caller, link.callee), site)
            busy += [link.callee, link.caller]
        busy += unknown
        if measured is None or front is None:
            busy += names
        return [*link_sites.values(), *(by_name[name] for name in dict.fromkeys(busy) if name in by_name)]

    def _add_protocol(self, link: Site, pod_port: int) -> Site:
        """Returns the link with its port, if an HTTP fault may work there.

        A search tries a port about which nothing is known as HTTP. A proposal has no second attempt, so it
        needs a fault that is certain to affect requests.
        """
        assert self.inventory is not None
        callee = link.workload
        if callee.purpose in ("store", "pooler") or MESH_SIDECARS.intersection(callee.containers):
            return link
        ports = [port for port in self.inventory.service_ports if port.workload is callee]
        known = [port.protocol for port in ports if port.pod_port == pod_port and port.protocol != "unknown"]
        is_only_port = {port.pod_port for port in ports if port.protocol != "metrics"} == {pod_port}
        if self.is_proposal and not (known and is_only_port and callee.replicas <= MAX_TARGETS):
            return link
        protocol = known[0] if known else "HTTP"
        if protocol not in ("HTTP", "gRPC"):
            return link
        return replace(link, http_port=pod_port, is_grpc=protocol == "gRPC")

    def _plan(self, shape: ServiceShape, site: Site, rule: DataRule) -> Experiment:
        """Returns the shape's experiment on the site, with the times and the consent that its faults need."""
        name = site.workload.name
        # A fault on a link is felt by the caller, and it is the caller whose pods are replaced.
        near = site.caller or site
        target = Link(near.workload.name, name).name if site.caller else name
        pod = f"one pod of {name}" if site.workload.replicas > 1 else name
        title = shape.title.format(link=target, caller=near.workload.name, workload=name, pod=pod)
        experiment = build_experiment(
            shape,
            target,
            title,
            lambda seconds: shape.build(replace(site, duration_s=seconds)),
            site.duration_s,
        )
        faults = [entry["fault"] for entry in experiment.timeline]
        kills = any(fault["spec"].get("action") == "kill" for fault in faults)
        experiment = replace(
            experiment,
            bounds=shape.bounds,
            component=name,
            killed=(name,) if kills else (),
            start_s=site.start_s if kills else 0,
            dependents=site.dependents if kills or shape.is_severe else near.dependents,
            build_shorter=None if shape.is_severe else experiment.build_shorter,
        )
        experiment = shape.adjust(site, experiment)
        if not any(fault["kind"] == "PodFault" for fault in faults):
            return experiment
        return replace(
            experiment,
            wait_s=near.workload.replicas * (near.start_s + near.workload.grace_s),
            build_shorter=None,
            refusal=self.missing_consent_to_replace or experiment.refusal or _spare_audit(near, rule),
        )

    def expect_without_faults(self, control: Observation | None) -> list[Document]:
        return [HEALTHY_ERROR_RATE, self._expect_work(control)]

    def expect_under(
        self, experiment: Experiment, control: Observation | None, independent_endpoints: Sequence[str]
    ) -> list[Document]:
        expect: list[Document] = [NO_ERRORS] if self.is_optional(experiment) else []
        if control is None:  # Only a run shows which links work steadily, and whether logs can be read.
            return expect
        from faultlab_operator.judge.check_registry import list_default_checks  # `try` does without it.

        kinds = {entry["fault"]["kind"] for entry in experiment.timeline}
        expect += [{"check": check} for check in list_default_checks(kinds)]
        expect.append(self._expect_work(control, experiment.target))
        if not control.withheld_logs:
            expect.append({"check": ERRORS_STOP.name})
        if experiment.shape.has_spike and SPIKE_FACTOR * control.cpu_share > MAX_CPU_SHARE:
            return expect  # The spike alone may use up the CPU, and so slow any endpoint down.
        check = "errorRate"
        limit = OUTAGE
        if experiment.shape.symptom == "slowness":
            check = "latencyMs"
            limit = str(round(SLOW_SHARE_OF_TIMEOUT * self._timeout.ms))
        return expect + [
            {"check": check, "during": "fault", "endpoint": endpoint, "atMost": limit}
            for endpoint in independent_endpoints[:MAX_BOUNDED_ENDPOINTS]
        ]

    def _expect_work(self, control: Observation | None, target: str = "") -> Document:
        """Returns `workResumes` for the steady links of workers, and for those that the target is part of.

        A workload that is called may rightly stop calling another one, once its cache is warm. But a fault
        on that link keeps the cache from filling, so there the calls must resume.
        """
        links = control.steady_links if control else ()
        called = {link.callee for link in links}
        if self.front:
            called.add(self.front.name)
        watched = [
            link
            for link in links
            if link.caller not in called or target in (link.callee, Link(link.caller, link.callee).name)
        ]
        return {"check": WORK_RESUMES.name, "baseline": msgspec.to_builtins(watched[:MAX_BASELINE_LINKS])}

    def bound_recovery_s(self, experiment: Experiment, own: Sequence[Document]) -> float:
        # The period `after` begins at this bound, so a generous one would loosen the user's bounds.
        bounds_later = any(entry.get("during") in ("after", "settle") for entry in own)
        return (PROMPT_RECOVERY_S if bounds_later else RECOVERY_S) + experiment.start_s

    def needs_reconnects(self, experiment: Experiment) -> bool:
        # New connections would reach a dead pod in the moment before it leaves the Service.
        kills_front = self.front is not None and self.front.name in experiment.killed
        return not (kills_front or experiment.wait_s or experiment.shape is WRITTEN)

    def plan_screening(
        self,
        experiment: Experiment,
        expect: Sequence[Document],
        control: Observation | None,
        failover_s: float | None,
    ) -> tuple[float, ShortPeriods]:
        del failover_s  # A service has no leader.
        needed_s = control.seconds_per_fault if control else 0.0
        fault_s = self._timeout.seconds + SHORT_FAULT_S / 2
        if experiment.shape.symptom == "errors" or any("endpoint" in entry for entry in expect):
            fault_s = max(fault_s, 1 + 1.5 * needed_s)
        # Late damage shows in the next run, unless that run has a new copy of the system.
        settle_s = PROMPT_RECOVERY_S + OBSERVATION_S
        if not self.is_created_per_run:
            settle_s = min(settle_s, 5 * needed_s / MIN_REQUESTS)  # Five requests to each main endpoint.
        is_measured = control is not None and control.traffic is not None
        # The operator extends the warm-up for the load's requests, but not for the calls that they cause.
        counts_calls = any(entry["check"] in FAULT_CHECKS for entry in experiment.bounds)
        return fault_s, ShortPeriods(
            FULL_WARM_UP_S if counts_calls else 1, max(SHORT_SETTLE_S, math.ceil(settle_s)), is_measured
        )

    def list_advice(self) -> Iterator[str]:
        if single := [member.name for member in self.members if member.replicas == 1]:
            names = join_names(single)
            yield f"With one replica of {names}, each restart is an outage. Run two where you can."
        recreated = [member.name for member in self.members if member.recreates]
        if recreated and not self.is_copy:  # Compose has no other strategy.
            yield (
                f"With the strategy Recreate, each rollout of {join_names(recreated)} is an outage. Use "
                "RollingUpdate if two pods can run at once."
            )

    def list_idle_workloads(self, control: Observation) -> list[str]:
        if control.traffic is None or not self.front:
            return []
        busy = {self.front.name, *control.called_by_unknown}
        for link in control.traffic:
            busy |= {link.caller, link.callee}
        return [member.name for member in self.members if member.name not in busy]

    def describe_load(self, place: str) -> str:
        if self.load.get("locustfile"):
            return f"The load goes to {place}. It writes whatever your Locust file writes."
        action = "connects" if self.system.get("speaks") == "tcp" else "sends GET /"
        return f"The load goes to {place}. It only {action}, and writes nothing itself."

    def describe_faults(self, planned: Sequence[Experiment]) -> Iterator[str]:
        if not self.members:
            yield from super().describe_faults(planned)
            return
        yield f"On each link among {join_names([member.name for member in self.members])} that carries work:"
        yield "  reset all or some of its connections, cut it, and lose its responses;"
        yield f"  slow it down, also under {SPIKE_FACTOR} times the load;"
        yield "  if its caller may be replaced, do that while the dependency is down;"
        yield "  if it leads from a worker to a broker with a volume, kill the broker while messages wait;"
        yield "  for HTTP and gRPC also fail its calls, rate-limit them, and let them hang."
        yield "On each of these workloads, if it has work:"
        shapes: dict[str, list[str]] = {}
        for experiment in planned:
            if experiment.target == experiment.component:
                shapes.setdefault(experiment.target, []).append(experiment.shape.name)
        yield from (f"  {workload}: {', '.join(names)}" for workload, names in shapes.items())
        yield "  A workload gets longOutage, vanish and replace only if another workload calls it."
        if any(experiment.killed for experiment in planned):
            yield "  A worker may be paused before its kill, so that the kill meets a job."
        if any(experiment.wait_s for experiment in planned):
            yield "  replace deletes a pod, and so ignores disruption budgets. So do vanish and coldStart."
        yield from super().describe_faults([experiment for experiment in planned if not experiment.component])

    def describe_blind_spots(self, control: Observation) -> Iterator[str]:
        if not self.load.get("locustfile"):
            yield (
                "Without --locustfile the load only asks for /, and shows nothing about what that does not "
                "use."
            )
        if not control.has_audit:
            yield "The load has no audit, so lost or duplicated data is no finding."
        steady = {link.caller for link in control.steady_links}
        if unsteady := sorted({link.caller for link in control.traffic or ()} - steady):
            yield f"The calls of {join_names(unsteady)} are too irregular to show whether they resume."
        if self.members and control.traffic is None:
            yield "The links could not be measured, so only those that the manifests name are tested."
        elif control.traffic is not None and self.front:
            if called := [name for name in control.called_by_unknown if name != self.front.name]:
                yield (
                    f"Calls to {join_names(called)} come from an unknown caller, such as a gateway, so no "
                    "fault was aimed at those links."
                )
            if idle := self.list_idle_workloads(control):
                yield f"The load causes no work in {', '.join(idle)}, so no fault was aimed there."
                if operations := join_names(self.left_out_operations, limit=8):
                    yield f"These left-out operations might reach {join_names(idle)}: {operations}."


def _guess_traffic(inventory: Inventory) -> list[Traffic]:
    """Returns the links that the workloads' settings name."""
    guessed = []
    for caller, callees in inventory.calls.items():
        guessed += [
            Traffic(caller.name, port.workload.name, port.pod_port or port.port, 0)
            for port in inventory.service_ports
            if port.workload in callees and port.protocol != "metrics"
        ]
    return guessed


def _spare_audit(site: Site, rule: DataRule) -> str:
    """Returns why a pod that `find` has created is not replaced; empty if it may be.

    A copy often has an `emptyDir`, or a store without a volume, where production has a claim. An audit would
    find that data gone, and no repair of the program could prevent it.
    """
    workload = site.workload
    if workload.store:
        is_transient = not workload.has_volume
    else:
        is_transient = not all(mount.outlasts_pod for mount in list_data_mounts(workload))
    if site.has_audit and is_transient and workload in rule.created:
        return replace(rule, created=()).explain_refusal([workload])
    return ""
