"""Says which workloads the faults of a timeline can hit, and what they can do to the data there. Pure."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from enum import Enum, auto
from typing import Any, Final

from faultlab_cli.discovery.settings import get_labels
from faultlab_cli.discovery.workloads import Workload
from faultlab_operator.common.containers import list_containers
from faultlab_operator.resources.duration import Duration

Object = Mapping[str, Any]

RESTART_S: Final = 40
"""How long the kubelet's back-off, or the shutdown of an old pod, may keep a workload away."""
_NETWORK_KINDS: Final = ("NetworkPartition", "NetworkFault", "HttpFault")


class Harm(Enum):
    """What a fault can do to a workload's data."""

    KILL = auto()
    """A kill ends a container, and loses the data that is not on a volume."""
    REPLACEMENT = auto()
    """A replacement ends a pod, and loses the data that is not on a claim."""
    EXPIRY = auto()
    """A clock jump can make data expire, wherever the data is kept."""
    DAMAGE = auto()
    """A fault such as a power failure can damage any file."""


_WRITTEN_HARMS: Final = {"ProcessFault": Harm.KILL, "ClockFault": Harm.DAMAGE}


def list_harms(
    timeline: Sequence[Object],
    find_scope: Callable[[Object], Sequence[Workload] | None],
    *,
    is_store: bool,
    is_written: bool,
    dependents: Sequence[Workload] = (),
) -> Iterator[tuple[Workload | None, Harm]]:
    """Yields each workload that the faults can harm, with the harm. None stands for pods that are not known.

    `find_scope` returns the workloads that a fault's `selector` allows, or None if they are not known. A
    timeline that the user has written can pause for any time, and can move a clock by any amount.
    `dependents` call the faults' targets, directly or not, so an outage may fail their liveness probes.
    """
    faults = [entry["fault"] for entry in timeline]
    # Faults that follow each other count as one to a liveness probe.
    length_s = sum(map(_get_length_s, (fault["spec"] for fault in faults if fault["kind"] != "PodFault")))
    restart_s = 0
    for fault in faults:
        kind = fault["kind"]
        spec = fault["spec"]
        scope = find_scope(spec.get("selector") or {})
        harm = _classify_fault(kind, spec)
        if is_written:
            harm = _WRITTEN_HARMS.get(kind, harm)
        if scope is None:
            yield from [(None, harm)] if harm else []
        elif kind in _NETWORK_KINDS and not spec.get("probes"):
            for workload in _select_workloads(None if is_store else _get_calling_side(spec), scope):
                if list_liveness_probes(workload) if is_store else _may_die_in_outage(workload, length_s):
                    yield workload, Harm.KILL
        else:
            target = spec.get("target")
            if target == {"hitBy": "timeline.0"} and not is_written:  # The second fault of a shape.
                target = (faults[0]["spec"].get("topology") or {}).get("with")
            for workload in _select_workloads(target, scope):
                if harm in (Harm.KILL, Harm.REPLACEMENT) and _stops_all_pods(spec, workload):
                    restart_s = RESTART_S + (workload.ready_after_s or 0)
                if harm or list_liveness_probes(workload):
                    yield workload, harm or Harm.KILL
    for workload in dependents:
        if length_s + restart_s and _may_die_in_outage(workload, length_s + restart_s):
            yield workload, Harm.KILL


def _stops_all_pods(spec: Object, workload: Workload) -> bool:
    """Returns whether a kill, a deletion or a rollout leaves the workload without a pod for a while."""
    if spec.get("action") == "restart" and workload.kind == "Deployment":
        return workload.recreates
    return workload.replicas == 1 or (spec.get("target") or {}).get("mode") == "all"


def _classify_fault(kind: str, spec: Object) -> Harm | None:
    """Returns what a fault does to its targets; None if it only holds them up. An unknown kind may do all."""
    if kind in _NETWORK_KINDS:
        return None
    if kind == "ProcessFault":
        return None if spec.get("action") == "pause" else Harm.KILL
    if kind == "StressFault":
        return None if spec.get("cpu") else Harm.KILL
    return {"PodFault": Harm.REPLACEMENT, "ClockFault": Harm.EXPIRY}.get(kind, Harm.DAMAGE)


def _get_length_s(spec: Object) -> float:
    """Returns how long all rounds of a fault last together."""
    return Duration(spec["duration"]).seconds * int((spec.get("repeat") or {}).get("times", 1))


def _get_calling_side(spec: Object) -> Object | None:
    """Returns the side that loses a dependency under a fault on one link. None if any member may."""
    link = spec.get("between") or [None]
    side: Object | None = (spec.get("topology") or {}).get("towards") or spec.get("callers") or link[-1]
    return side


def select_by_labels(labels: Mapping[str, str], workloads: Sequence[Workload]) -> list[Workload]:
    """Returns the workloads that have a pod with all of the labels."""
    return [
        workload
        for workload in workloads
        if any(labels.items() <= get_labels(pod).items() for pod in workload.pods)
    ]


def _select_workloads(side: Object | None, scope: Sequence[Workload]) -> Sequence[Workload]:
    """Returns the workloads from which a fault's side may choose its pods. That is all, if in doubt."""
    side = side or {}
    if labels := side.get("labels"):
        return select_by_labels(labels, scope) or scope
    # Pods get new names, so a name that is not known yet may belong to any workload.
    owners = {pod["metadata"]["name"]: workload for workload in scope for pod in workload.pods[1:]}
    if (names := side.get("members")) and owners.keys() >= set(names):
        return [owners[name] for name in names]
    return [workload for workload in scope if workload.name == side.get("part")] or scope


def list_liveness_probes(workload: Workload) -> list[Object]:
    """Returns the liveness probes of the workload's containers."""
    containers = (container for pod in workload.pods for container in list_containers(pod))
    return [container["livenessProbe"] for container in containers if container.get("livenessProbe")]


def _may_die_in_outage(workload: Workload, outage_s: float) -> bool:
    """Returns whether a liveness probe can end a container whose dependency is away for so long.

    A store needs no dependency to answer its probe, and neither does a probe that only connects.
    """
    return not workload.store and any(
        (probe.get("failureThreshold", 3) - 1) * probe.get("periodSeconds", 10) <= outage_s
        for probe in list_liveness_probes(workload)
        if "tcpSocket" not in probe
    )
