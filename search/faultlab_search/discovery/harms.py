"""Says which workloads a fault can restart, also through a liveness probe, or force to fail over. Pure."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from faultlab_search.discovery.workloads import Workload, select_by_labels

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


def list_disturbed(fault: Object, timeline: Sequence[Object], scope: Sequence[Workload]) -> list[Workload]:
    """Returns the workloads whose pods the fault can stop, or keep from their peers.

    A fault on the link from a mere client to a store leaves the store's own links alone.
    """
    spec = fault["spec"]
    side = _get_isolated_side(spec) or (spec.get("between") or [_resolve_target(spec, timeline)])[0]
    disturbed = [*_select_workloads(side, scope)]
    if fault["kind"] in _NETWORK_KINDS and (calling_side := _get_calling_side(spec)):
        callers = _select_workloads(calling_side, scope)
        # A Sentinel is a tool.
        if not any(caller.may_be_store or caller.purpose == "tool" for caller in callers):
            return []
        disturbed += callers
    return disturbed


def may_fail_over(workload: Workload, everyone: Sequence[Workload]) -> bool:
    """Returns whether the workload may be part of a replicated store, which can lose writes in a failover.

    Manifests need not show who replicates whom, so any other pod of the same kind of store may be a peer.
    """
    alike = [other for other in everyone if workload.store and other.store == workload.store] or [workload]
    return workload.may_be_store and sum(other.replicas for other in alike) > 1


def _get_isolated_side(spec: Object) -> Object | None:
    """Returns the pods that a partition isolates. None for other faults and topologies."""
    topology = spec.get("topology") or {}
    return topology.get("with") if topology.get("type") == "isolate" else None


def _resolve_target(spec: Object, timeline: Sequence[Object]) -> Object | None:
    """Returns a fault's target. For `hitBy` that is the earlier fault's, or None if it may be any member."""
    target: Object | None = spec.get("target")
    if target and "hitBy" in target:
        earlier = timeline[int(target["hitBy"].removeprefix("timeline."))]["fault"]["spec"]
        target = _get_isolated_side(earlier) or earlier.get("target")
    return target


def _get_calling_side(spec: Object) -> Object | None:
    """Returns the side that loses a dependency under a fault on one link. None if any member may."""
    link = spec.get("between") or [None]
    side: Object | None = (spec.get("topology") or {}).get("towards") or spec.get("callers") or link[-1]
    return side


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
