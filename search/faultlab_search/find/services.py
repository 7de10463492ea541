"""Lists the experiments for a service, and the weaknesses that its manifests show. Pure."""

import math
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Final

from faultlab.text import join_names
from faultlab_cli.cluster.kube import Document
from faultlab_operator.common.containers import MESH_SIDECARS
from faultlab_operator.faults.shapes import NO_ERRORS, POD_START_S, SERVICE_SHAPES, SHAPES, Aim, Shape
from faultlab_operator.resources.duration import Duration
from faultlab_search.discovery.data_safety import DataRule
from faultlab_search.discovery.documents import choose_container
from faultlab_search.discovery.selectors import build_target
from faultlab_search.discovery.storage import list_data_mounts
from faultlab_search.discovery.workloads import Workload
from faultlab_search.find.experiments import (
    FAULT_S,
    MAX_FAULT_S,
    OUTAGE,
    Experiment,
    build_experiment,
)
from faultlab_search.find.observations import Observation, Traffic
from faultlab_search.find.results import Link
from faultlab_search.find.subject import Subject
from faultlab_search.find.trials import RECOVERY_S

UNPROBED_START_S: Final = 10
"""The time allowed for a container to start, if no readiness probe says how long that takes."""
LONG_OUTAGE_S: Final = 40
"""Many clients give up reconnecting after 30 s."""
VANISH_S: Final = 6
"""Long enough for a deleted pod to be gone before its packets can pass again."""


def list_advice(subject: Subject) -> Iterator[str]:
    """Yields a sentence for each kind of outage that a service's manifests make certain."""
    members = subject.members if subject.is_service else ()
    if single := [member.name for member in members if member.replicas == 1]:
        yield f"With one replica of {join_names(single)}, each restart is an outage. Run two where you can."
    recreated = [member.name for member in members if member.recreates]
    if recreated and not subject.is_copy:  # Compose has no other strategy.
        yield (
            f"With the strategy Recreate, each rollout of {join_names(recreated)} is an outage. Use "
            "RollingUpdate if two pods can run at once."
        )


def _get_start_s(workload: Workload) -> int:
    """Returns how long a new container of the workload may take to serve."""
    return UNPROBED_START_S if workload.ready_after_s is None else workload.ready_after_s


class ServicePlanner:
    """Lists the experiments for the links and workloads of a service that carry work."""

    def __init__(self, subject: Subject, control: Observation | None, rule: DataRule) -> None:
        assert subject.inventory is not None
        self._subject = subject
        self._inventory = subject.inventory
        self._rule = rule
        self._has_audit = control is not None and control.has_audit
        self._may_spike = not (subject.load.get("shape") or (control and control.is_shaped))
        targets = {member: build_target([member], subject.members) for member in subject.members}
        self._targets: Mapping[Workload, Document] = {
            member: target for member, target in targets.items() if target
        }
        self._by_name = {member.name: member for member in self._targets}
        measured = control.traffic if control else None
        self._is_measured = measured is not None
        traffic = self._guess_traffic() if measured is None else measured
        self._links = [link for link in traffic if {link.caller, link.callee} <= self._by_name.keys()]
        front = subject.front.name if subject.front else None
        busy = [front] if front else []
        for link in self._links:
            busy += [link.callee, link.caller]
        # The load's own requests come from an unknown caller too, if the network rewrites their source.
        unknown = [name for name in control.called_by_unknown if name != front] if control else []
        busy += unknown
        self._called = {*(link.callee for link in self._links), *unknown}
        if measured is None or subject.front is None:
            busy += self._by_name
        self._workloads = [self._by_name[name] for name in dict.fromkeys(busy) if name in self._by_name]
        # A hang only shows once requests have timed out.
        timeout_s = Duration(subject.source.spec.get("requestTimeout", "2s")).seconds
        self._fault_s = min(MAX_FAULT_S, max(FAULT_S, math.ceil(timeout_s) + FAULT_S // 2))

    def list_all(self) -> Iterator[Experiment]:
        """Yields the experiments for each link, and then those for each workload."""
        seen: set[tuple[str, str]] = set()
        for link in self._links:
            if (link.caller, link.callee) not in seen:  # Of several ports, only the busiest is tested.
                seen.add((link.caller, link.callee))
                yield from self._list_for_link(link)
        for workload in self._workloads:
            yield from self._list_for_workload(workload)
            if self._is_dependency(workload):
                yield from self._list_for_dependency(workload)

    def _is_dependency(self, workload: Workload) -> bool:
        """Returns whether another workload calls this one, or before any measurement, whether one could."""
        may_be_called = self._inventory.is_served(workload) and workload is not self._subject.front
        return workload.name in self._called or (may_be_called and not self._is_measured)

    def _is_worker(self, workload: Workload) -> bool:
        """Returns whether the workload has to fetch its work, as nothing calls it."""
        return workload is not self._subject.front and workload.name not in self._called

    def _guess_traffic(self) -> list[Traffic]:
        """Returns the links that the workloads' settings name."""
        guessed = []
        for caller, callees in self._inventory.calls.items():
            guessed += [
                Traffic(caller.name, port.workload.name, port.pod_port or port.port, 0)
                for port in self._inventory.service_ports
                if port.workload in callees and port.protocol != "metrics"
            ]
        return guessed

    def _find_protocol(self, callee: Workload, pod_port: int) -> str:
        """Returns `HTTP` or `gRPC` if an HTTP fault may work on the port, and otherwise an empty string.

        A port about which nothing is known is tried as HTTP.
        """
        if callee.purpose in ("store", "pooler") or MESH_SIDECARS.intersection(callee.containers):
            return ""
        for port in self._inventory.service_ports:
            if port.workload is callee and port.pod_port == pod_port and port.protocol != "unknown":
                return port.protocol if port.protocol in ("HTTP", "gRPC") else ""
        return "HTTP"

    def _list_for_link(self, link: Traffic) -> Iterator[Experiment]:
        """Yields the experiments that disturb the calls from one workload to another."""
        caller = self._by_name[link.caller]
        callee = self._by_name[link.callee]
        protocol = self._find_protocol(callee, link.port)
        aim = Aim(
            self._targets[callee],
            self._fault_s,
            caller=self._targets[caller],
            http_port=link.port if protocol else None,
            is_grpc=protocol == "gRPC",
        )
        name = Link(caller.name, callee.name).name
        scopes = ("link", "httpLink") if protocol else ("link",)
        for shape in SERVICE_SHAPES:
            if shape.scope in scopes and (self._may_spike or not shape.has_spike):
                yield replace(
                    build_experiment(shape, name, name, replace(aim, percent=shape.percent)),
                    component=callee.name,
                    bounds=shape.bounds,
                    dependents=self._subject.find_dependents(caller, self._links),
                )
        # A broker without a volume is not meant to keep its messages.
        keeps_messages = callee.may_be_broker and callee.has_volume
        if self._is_worker(caller) and keeps_messages and callee.restarts_containers:
            title = f"Kill {callee.name} while {caller.name} is paused, and messages wait"
            backlog = replace(aim, container=choose_container([callee]))
            yield replace(
                self._build_on(callee, SHAPES["killWithBacklog"], backlog),
                target=name,
                title=title,
                killed=(callee.name,),
                restarts=caller.replicas * caller.has_liveness_probe,
                start_s=_get_start_s(callee),
            )
        if caller.kind != "Pod":
            start_s = _get_start_s(caller)
            cold_start = self._build_outage(
                SHAPES["coldStart"],
                callee,
                replace(aim, duration_s=max(start_s, UNPROBED_START_S), start_s=start_s),
            )
            title = f"Start {caller.name} while {callee.name} is down"
            # To exit and be restarted is a sound way of waiting for a dependency.
            cold_start = replace(cold_start, target=name, title=title, restarts=None)
            yield self._mark_as_replacing(cold_start, caller)

    def _build_outage(self, shape: Shape, dependency: Workload, aim: Aim) -> Experiment:
        """Returns an experiment that kills all pods of a dependency, or cuts them off to spare their data."""
        kills = dependency.restarts_containers and self._rule.may_restart(dependency)
        all_pods = {**aim.target, "mode": "all"}
        aim = replace(aim, target=all_pods, container=choose_container([dependency]), keeps_running=not kills)
        return replace(
            self._build_on(dependency, shape, aim),
            killed=(dependency.name,) if kills else (),
            # A client that doubles its delays may by now wait for as long as the outage has lasted.
            start_s=_get_start_s(dependency) + max(0, math.ceil(aim.duration_s) - RECOVERY_S),
            build_shorter=None,
        )

    def _build_on(self, workload: Workload, shape: Shape, aim: Aim, phrase: str | None = None) -> Experiment:
        """Returns the experiment that applies a shape to pods of the workload."""
        dependents = self._subject.find_dependents(workload, self._links)
        return replace(
            build_experiment(shape, workload.name, phrase or workload.name, aim),
            component=workload.name,
            dependents=dependents,
            bounds=shape.bounds,
        )

    def _aim_at_one_pod(self, workload: Workload, duration_s: float) -> tuple[Aim, str]:
        """Returns an aim at the workload's busiest pod, and a phrase for it. Another pod may be idle."""
        target = {**self._targets[workload], "mode": "busiest" if workload.replicas > 1 else "one"}
        aim = Aim(target, duration_s, container=choose_container([workload]), start_s=_get_start_s(workload))
        return aim, f"one pod of {workload.name}" if workload.replicas > 1 else workload.name

    def _list_for_workload(self, workload: Workload) -> Iterator[Experiment]:
        """Yields the experiments that hit one pod of the workload, and its rollout."""
        aim, phrase = self._aim_at_one_pod(workload, self._fault_s)
        is_front = workload is self._subject.front
        start_s = _get_start_s(workload)
        may_restart = workload.has_liveness_probe
        if workload.restarts_containers:
            kill = self._build_on(workload, SHAPES["kill"], aim, phrase)
            if self._has_audit and self._is_worker(workload) and not may_restart:
                kill = self._build_on(workload, SHAPES["killWhileBusy"], aim, phrase)
            if is_front and workload.replicas > 1:
                # The errors of the first moment would be a larger share of a shorter fault.
                bound = {"check": "errorRate", "during": "fault", "atMost": OUTAGE}
                kill = replace(kill, bounds=[bound], build_shorter=None)
            # New connections would reach the dead pod in the moment before it leaves the Service.
            yield replace(kill, killed=(workload.name,), start_s=start_s, reconnects=not is_front)
            if not workload.store:  # A store recovers from the loss of one process as it does from a kill.
                # To exit and be restarted is a sound way of replacing a worker.
                kill_child = self._build_on(workload, SHAPES["killChild"], aim, phrase)
                yield replace(kill_child, restarts=1, start_s=start_s)
        pause = self._build_on(workload, SHAPES["pause"], aim, phrase)
        yield replace(pause, restarts=int(may_restart), start_s=workload.ready_after_s or 0)
        for shape in SERVICE_SHAPES:
            if shape.scope == "pod":  # The pod goes on serving, so no caller loses it.
                yield replace(self._build_on(workload, shape, aim, phrase), dependents=())
        if (workload.rolls or workload.owner) and not workload.store:
            any_pod = Aim({**aim.target, "mode": "one"}, POD_START_S + start_s)
            rollout = self._build_on(workload, SHAPES["rollout"], any_pod)
            if not (workload.recreates or (workload.kind != "Deployment" and workload.replicas == 1)):
                rollout = replace(rollout, bounds=[NO_ERRORS])
            if workload.owner:
                refusal = f"a {workload.owner} owns it, whose operator may undo a rollout"
                rollout = replace(rollout, refusal=refusal)
            yield self._mark_as_replacing(rollout, workload)

    def _list_for_dependency(self, workload: Workload) -> Iterator[Experiment]:
        """Yields the experiments that take a workload away from its callers."""
        yield self._build_outage(SHAPES["longOutage"], workload, Aim(self._targets[workload], LONG_OUTAGE_S))
        if workload.kind == "Pod":
            return  # Nothing would replace it.
        for name, duration_s in (("replace", POD_START_S + _get_start_s(workload)), ("vanish", VANISH_S)):
            aim, phrase = self._aim_at_one_pod(workload, duration_s)
            yield self._mark_as_replacing(self._build_on(workload, SHAPES[name], aim, phrase), workload)

    def _mark_as_replacing(self, experiment: Experiment, workload: Workload) -> Experiment:
        """Returns the experiment with the time and the consent that replacing the workload's pods needs."""
        return replace(
            experiment,
            wait_s=workload.replicas * (_get_start_s(workload) + workload.grace_s),
            reconnects=False,
            build_shorter=None,
            refusal=self._subject.missing_consent_to_replace
            or experiment.refusal
            or self._spare_audit(workload),
        )

    def _spare_audit(self, workload: Workload) -> str:
        """Returns why a pod that `find` has created is not replaced; empty if it may be.

        A copy often has an `emptyDir`, or a store without a volume, where production has a claim. An audit
        would find that data gone, and no repair of the program could prevent it.
        """
        if workload.store:
            is_transient = not workload.has_volume
        else:
            is_transient = not all(mount.outlasts_pod for mount in list_data_mounts(workload))
        if self._has_audit and is_transient and workload in self._rule.created:
            return replace(self._rule, created=()).explain_refusal([workload])
        return ""
