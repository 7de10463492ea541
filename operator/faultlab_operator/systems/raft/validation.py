"""Validates what a RaftCluster's CRD cannot, and advises what to write instead."""

from typing import Final

from faultlab_operator.resources.containers import Resources
from faultlab_operator.resources.quantity import quantity
from faultlab_operator.systems.raft.children import LOG_SHARE, snapshot_log_bytes
from faultlab_operator.systems.raft.resource import RaftCluster

SMALLEST_MEMORY: Final = 32 * 2**20
SMALLEST_STORAGE: Final = 8 * 2**20
SMALLEST_LOG: Final = 2**20
SMALLEST_UNCOMMITTED: Final = 8 * 2**20
"""Enough for two requests of the maximum size."""


def cluster_problem(cluster: RaftCluster) -> str | None:
    """Returns a message with advice if the spec cannot work, and otherwise None."""
    spec = cluster.spec
    if quantity(spec.storage.size) < SMALLEST_STORAGE:
        return (
            f"storage.size: {spec.storage.size} is too small for a log, and cannot be changed: delete this "
            "RaftCluster and create it again with at least 8Mi, such as 256Mi"
        )
    return _bounds_problem(cluster) or _resources_problem(spec.resources)


def _bounds_problem(cluster: RaftCluster) -> str | None:
    spec = cluster.spec
    log_bytes = snapshot_log_bytes(cluster)
    if log_bytes < SMALLEST_LOG:
        return (
            f"snapshot.logSize: {spec.snapshot.log_size} would make members take snapshots constantly: "
            "write at least 1Mi, such as 64Mi"
        )
    if log_bytes * LOG_SHARE > quantity(spec.storage.size):
        return (
            f"snapshot.logSize: {spec.snapshot.log_size} is more than an eighth of storage.size: "
            f"{spec.storage.size}, which has to hold four times that if snapshots are delayed, plus two "
            "stored snapshots and an incoming one: write a smaller logSize, or leave it out"
        )
    if quantity(spec.max_uncommitted) < SMALLEST_UNCOMMITTED:
        return (
            f"maxUncommitted: {spec.max_uncommitted} is too small for two requests of the maximum size: "
            "write at least 8Mi, such as 64Mi"
        )
    return None


def _resources_problem(resources: Resources) -> str | None:
    requests, limits = resources.requests.wire(), resources.limits.wire()
    for name in sorted(requests.keys() & limits.keys()):
        if quantity(requests[name]) > quantity(limits[name]):
            return (
                f"resources.requests.{name}: {requests[name]} is more than resources.limits.{name}: "
                f"{limits[name]}: write a smaller request or a larger limit"
            )
    if "memory" in limits and quantity(limits["memory"]) < SMALLEST_MEMORY:
        return (
            f"resources.limits.memory: {limits['memory']} is too little for a member to start: "
            "write at least 32Mi, such as 256Mi"
        )
    return None
