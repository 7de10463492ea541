"""Derives from a past run's record when its members were down, paused or unready, which they cannot report.

Pure. Times are Unix milliseconds.
"""

from collections.abc import Iterator, Sequence
from typing import Any

from faultlab.contract.run import FaultRecord, RunEvent
from faultlab_operator.common.times import NS_PER_MS, parse_unix_ms
from faultlab_operator.faults import FAULTS
from faultlab_operator.faults.contract import Outage
from faultlab_operator.replay.view_model import parse_fault
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.runs.scenario_spec import format_fault_name


def find_outages(record: RunRecord, events: Sequence[RunEvent]) -> list[Outage]:
    """Returns the outages of all members of a run. They may overlap."""
    outages = list(_iter_unready_times(record))
    for fault in record.faults:
        outages += iter_fault_outages(record, fault, events)
        outages += _iter_replacement_outages(fault)
    return outages


def rebuild_fault_manifest(record: RunRecord, fault: FaultRecord) -> dict[str, Any]:
    """Returns the fault's manifest, with the spec from the scenario's timeline if it comes from there."""
    spec = fault.spec
    for index, entry in enumerate(record.spec.get("timeline", ())):
        if format_fault_name(record.scenario, index) == fault.name:
            spec = entry["fault"]["spec"]
            if entry.get("extendUpTo") and "duration" in fault.spec:
                spec = {**spec, "duration": fault.spec["duration"]}
            break
    return {"kind": fault.kind, "metadata": {"name": fault.name, "namespace": "-"}, "spec": spec}


def iter_fault_outages(record: RunRecord, fault: FaultRecord, events: Sequence[RunEvent]) -> Iterator[Outage]:
    """Yields the outages that a fault caused by stopping members' processes."""
    if parsed := parse_fault(rebuild_fault_manifest(record, fault)):
        yield from FAULTS[fault.kind].iter_outages(parsed, fault, events)


def _iter_replacement_outages(fault: FaultRecord) -> Iterator[Outage]:
    """Yields an outage for each new pod until it is Ready. It begins when a pod of that name was gone."""
    if fault.replacement is None:
        return
    gone_at = {pod.name: pod.gone_at for pod in fault.replacement.removed}
    for pod in fault.replacement.successors:
        from_ms = parse_unix_ms(gone_at.get(pod.name) or pod.seen_at) or 0
        yield Outage(pod.name, from_ms, parse_unix_ms(pod.ready_at))


def _iter_unready_times(record: RunRecord) -> Iterator[Outage]:
    """Yields each time in which a pod had left the endpoints of the load's Service."""
    left_ms: dict[str, int] = {}
    for change in record.endpoints.changes if record.endpoints else ():
        at_ms = change.time_ns // NS_PER_MS
        for pod in left_ms.keys() & change.joined:
            yield Outage(pod, left_ms.pop(pod), at_ms, "unready")
        if change.ready is not None:
            left_ms |= dict.fromkeys(change.left, at_ms)
    yield from (Outage(pod, from_ms, None, "unready") for pod, from_ms in left_ms.items())
