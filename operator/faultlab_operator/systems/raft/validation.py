"""Validates what a RaftCluster's CRD cannot, and advises what to write instead."""

from typing import Final

from faultlab_kube.quantities import parse_quantity
from faultlab_operator.resources.containers import Resources
from faultlab_operator.systems.raft.resource import VOLUME_TO_LOG_RATIO, RaftCluster

MIN_MEMORY_BYTES: Final = 32 * 2**20
MIN_STORAGE_BYTES: Final = 8 * 2**20
MIN_LOG_BYTES: Final = 2**20
MIN_UNCOMMITTED_BYTES: Final = 8 * 2**20
"""Enough for two requests of the maximum size."""


def find_spec_problem(cluster: RaftCluster) -> str | None:
    """Returns a message with advice if the storage size, log size or resources cannot work, else None."""
    spec = cluster.spec
    if parse_quantity(spec.storage.size) < MIN_STORAGE_BYTES:
        return (
            f"storage.size: {spec.storage.size} is too small for a log, and cannot be changed: delete this "
            "RaftCluster and create it again with at least 8Mi, such as 256Mi"
        )
    return _find_log_size_problem(cluster) or _find_resources_problem(spec.resources)


def _find_log_size_problem(cluster: RaftCluster) -> str | None:
    """Returns why `snapshot.logSize` is too small or too large, or `maxUncommitted` too small; else None."""
    spec = cluster.spec
    log_bytes = spec.compute_snapshot_log_bytes()
    if log_bytes < MIN_LOG_BYTES:
        return (
            f"snapshot.logSize: {spec.snapshot.log_size} would make members take snapshots constantly: "
            "write at least 1Mi, such as 64Mi"
        )
    if log_bytes * VOLUME_TO_LOG_RATIO > parse_quantity(spec.storage.size):
        return (
            f"snapshot.logSize: {spec.snapshot.log_size} is more than an eighth of storage.size: "
            f"{spec.storage.size}, which has to hold four times that if snapshots are delayed, plus two "
            "stored snapshots and an incoming one: write a smaller logSize, or leave it out"
        )
    if parse_quantity(spec.max_uncommitted) < MIN_UNCOMMITTED_BYTES:
        return (
            f"maxUncommitted: {spec.max_uncommitted} is too small for two requests of the maximum size: "
            "write at least 8Mi, such as 64Mi"
        )
    return None


def _find_resources_problem(resources: Resources) -> str | None:
    """Returns a message if a request exceeds its limit or the memory limit is too low; else None."""
    requests = resources.requests.wire()
    limits = resources.limits.wire()
    for name in sorted(requests.keys() & limits.keys()):
        if parse_quantity(requests[name]) > parse_quantity(limits[name]):
            return (
                f"resources.requests.{name}: {requests[name]} is more than resources.limits.{name}: "
                f"{limits[name]}: write a smaller request or a larger limit"
            )
    if "memory" in limits and parse_quantity(limits["memory"]) < MIN_MEMORY_BYTES:
        return (
            f"resources.limits.memory: {limits['memory']} is too little for a member to start: "
            "write at least 32Mi, such as 256Mi"
        )
    return None
