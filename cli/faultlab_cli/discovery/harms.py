"""Says which workloads a fault can restart, by itself or through a liveness probe. Pure."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from faultlab_cli.discovery.settings import get_labels
from faultlab_cli.discovery.workloads import Workload

Object = Mapping[str, Any]

_NETWORK_KINDS: Final = ("NetworkPartition", "NetworkFault", "HttpFault")


def list_restarted(fault: Object, timeline: Sequence[Object], scope: Sequence[Workload]) -> list[Workload]:
    """Returns the workloads that a fault of the timeline can restart. `scope` has those that it may hit.

    The fault's length does not matter: a program that it leaves hanging goes on failing its probe.
    """
    kind = fault["kind"]
    spec = fault["spec"]
    if kind in _NETWORK_KINDS and not spec.get("probes"):
        return list(filter(may_restart_in_outage, _select_workloads(_get_calling_side(spec), scope)))
    targets = _select_workloads(_resolve_target(spec, timeline), scope)
    is_delay = spec.get("action") == "pause" or (kind == "StressFault" and spec.get("cpu"))
    if is_delay or kind in _NETWORK_KINDS:
        return [workload for workload in targets if workload.has_liveness_probe]
    return list(targets)


def may_restart_in_outage(workload: Workload) -> bool:
    """Returns whether the loss of a dependency can fail the workload's liveness probe.

    A store with one pod and no peers has no dependency.
    """
    stands_alone = workload.server is not None and workload.replicas == 1 and not workload.server.peers
    return workload.has_liveness_probe and not stands_alone


def _resolve_target(spec: Object, timeline: Sequence[Object]) -> Object | None:
    """Returns a fault's target. For `hitBy` that is the earlier fault's, or None if it may be any member."""
    target: Object | None = spec.get("target")
    if target and "hitBy" in target:
        earlier = timeline[int(target["hitBy"].removeprefix("timeline."))]["fault"]["spec"]
        topology = earlier.get("topology") or {}
        target = topology.get("with") if topology.get("type") == "isolate" else earlier.get("target")
    return target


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
