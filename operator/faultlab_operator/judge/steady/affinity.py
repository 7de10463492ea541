"""Finds faults that the load can have missed because its Service sends all of it to one pod. Pure.

This is a guess, for runs that did not measure the pods' traffic.
"""

from faultlab_operator.judge import doubts
from faultlab_operator.judge.doubts import Reason
from faultlab_operator.judge.traffic import is_measured
from faultlab_operator.runs.record import RunRecord


def find_affinity_doubts(record: RunRecord) -> list[Reason]:
    """Returns a reason for each fault that hit only some pods behind a Service with session affinity."""
    # A removed pod is no member at the end, but its workload still has one there.
    workloads = {record.workloads[member] for member in record.sticky if member in record.workloads}
    service_pods = {
        *record.sticky,
        *(pod for pod, workload in record.workloads.items() if workload in workloads),
    }
    partial = [
        fault
        for fault in record.faults
        if 0 < len(service_pods.intersection(fault.pods or ())) < len(record.sticky)
        and not is_measured(record, fault.name)
    ]
    return [doubts.SESSION_AFFINITY.make_reason(fault=fault.name) for fault in partial]
