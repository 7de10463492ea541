"""Derives from a run's record which members could reach each other during a fault."""

from collections.abc import Sequence

from faultlab.contract.run import FaultRecord
from faultlab_operator.common.reachability import Reachability
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.systems import SYSTEMS


def find_system_hit_by(fault: FaultRecord, record: RunRecord) -> str:
    """Returns the name of the system with the most members among the pods that the fault affected.

    The name is empty if the run has no members.
    """
    touched = {*fault.cut_off, *fault.onsets}
    for edge in fault.cut_edges:
        touched.update((edge.source, edge.target))
    return max(record.members, key=lambda system: len(touched & set(record.members[system])), default="")


def list_members_hit(fault: FaultRecord, record: RunRecord) -> list[str]:
    """Returns the members of the run's systems among the pods that the fault acted on."""
    members = set[str]().union(*record.members.values(), *record.passing.values())
    return sorted(members.intersection(fault.pods or ()))


def get_leader_title(record: RunRecord, name: str) -> str:
    """Returns the system's word for its leader (`System.leader_title`)."""
    system = SYSTEMS.get(record.kinds.get(name, ""))
    return "leader" if system is None else system.display.leader_title


def decides_by_majority(record: RunRecord, name: str) -> bool:
    """Returns whether the named system decides by majority. See `Topology.decides_by_majority`."""
    system = SYSTEMS.get(record.kinds.get(name, ""))
    return system is None or system.topology.decides_by_majority


def _find_pods_created_after(fault: FaultRecord, record: RunRecord) -> set[str]:
    """Returns the names of the successor pods that were first seen after this fault began, and were not
    removed.
    """
    later: set[str] = set()
    for replacement in (other.replacement for other in record.faults if other.replacement):
        for pod in replacement.successors:
            if fault.onset and parse_wall_ns(pod.seen_at) > parse_wall_ns(fault.onset):
                later.add(pod.name)
        later -= {pod.name for pod in replacement.removed}
    return later


def _selects_by_labels(fault: FaultRecord) -> bool:
    """Returns whether the fault saw only the members with certain labels, so that others may have existed."""
    selector = fault.spec.get("selector") or {}
    return bool(selector.get("labelSelectors")) and not selector.get("wholeSystem")


def compute_reachability(
    fault: FaultRecord, record: RunRecord, others: Sequence[FaultRecord] = ()
) -> Reachability:
    """Returns which members could reach each other in the system that the fault affected.

    `others` are the faults that were active at the same time. Their cuts are included.
    """
    name = find_system_hit_by(fault, record)
    cut = list(fault.cut_edges)
    for other in others:
        cut += other.cut_edges
    ends = {edge.source for edge in cut} | {edge.target for edge in cut}
    later = _find_pods_created_after(fault, record) if cut else set()
    if fault.members and not _selects_by_labels(fault):  # A change may have added members after the heal.
        later.update(set(record.members.get(name, ())).difference(fault.members))
    # A member that left later in the run was still on one side of the partition.
    members = (
        *(member for member in record.members.get(name, ()) if member in ends or member not in later),
        *(member for member in record.passing.get(name, ()) if member in ends),
    )
    system = SYSTEMS.get(record.kinds.get(name, ""))
    voters = None if system is None else system.topology.voters(members, record.get_system_spec(name))
    return Reachability(members, cut, voters)
