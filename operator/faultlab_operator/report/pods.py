"""The report's views of pods: by workload where there are many, and as they were replaced."""

from collections import Counter
from collections.abc import Mapping, Sequence
from itertools import chain, groupby
from typing import Final, Literal, NamedTuple

from faultlab.contract.facts import with_facts
from faultlab.contract.facts.common import Machine
from faultlab.contract.run import FaultRecord, RunEvent
from faultlab.text import format_count
from faultlab_operator.common.edges import SourcesByTarget, collect_endpoints, group_sources_by_target
from faultlab_operator.common.formatting import format_history_time
from faultlab_operator.common.times import parse_wall_ns
from faultlab_operator.common.workloads import MAX_NAMED, NO_WORKLOAD, group_by_workload
from faultlab_operator.replay.pods import (
    JOINED,
    LEFT,
    find_absent_pods,
    map_members_to_systems,
    select_joins_and_leaves,
)
from faultlab_operator.report.series import RoleSpan
from faultlab_operator.runs.record import RunRecord

MAX_MATRIX_WORKLOADS: Final = 8
"""The limit on workloads in a matrix. Smaller workloads share one row."""

Share = Literal["all", "some", "none", "self"]


class Matrix(NamedTuple):
    """Which links a fault affected. A row, and the column of the same number, is a pod or a group of pods."""

    names: list[str]
    headings: list[str]
    """Short names for the columns."""
    cells: list[list[Share]]
    """How many of the links between each receiver (row) and sender (column) were affected."""
    is_cut: bool
    """Whether the links were cut. Otherwise they were degraded."""
    grouped: bool


def build_matrix(fault: FaultRecord, members: Sequence[str], workloads: Mapping[str, str]) -> Matrix | None:
    """Returns the matrix of the links that a fault cut or degraded, or None if there are none.

    `members` are those at the fault's time. Many pods are grouped by workload.
    """
    affected = group_sources_by_target(fault.cut_edges or fault.degraded_edges)
    if not affected:
        return None
    others = sorted(collect_endpoints(affected) - set(members))
    pods = [*chain.from_iterable(group_by_workload(members, workloads).values()), *others]
    grouped = len(pods) > MAX_NAMED and any(pod in workloads for pod in pods)
    groups = _group_pods(pods, workloads, fault.cut_off) if grouped else {pod: [pod] for pod in pods}
    # A pod's column is headed by its ordinal, or its last word.
    headings = [str(number) if grouped else name.rpartition("-")[2] for number, name in enumerate(groups, 1)]
    cells: list[list[Share]] = []
    for receivers in groups.values():
        row = [_classify_share(affected, senders, receivers) for senders in groups.values()]
        cells.append(row)
    return Matrix(list(groups), headings, cells, bool(fault.cut_edges), grouped)


def _group_pods(
    pods: Sequence[str], workloads: Mapping[str, str], cut_off: Sequence[str]
) -> dict[str, list[str]]:
    """Groups the pods by workload and by side of the cut, keyed by a label. A load's pod stays by itself."""
    sizes = Counter(workloads[pod] for pod in pods if pod in workloads)
    largest = dict(sizes.most_common(MAX_MATRIX_WORKLOADS))
    kept = {pod: name for pod, name in workloads.items() if name in largest}
    in_workloads = [pod for pod in pods if pod in workloads]
    groups: dict[str, list[str]] = {}
    for side, inside in ((", cut off", True), ("", False)):
        on_side = (pod for pod in in_workloads if (pod in cut_off) == inside)
        for name, group in group_by_workload(on_side, kept).items():
            groups[f"{name}: {format_count(len(group), 'pod')}{side}"] = group
    return groups | {pod: [pod] for pod in pods if pod not in workloads}


def _classify_share(affected: SourcesByTarget, senders: Sequence[str], receivers: Sequence[str]) -> Share:
    """Returns whether `all`, `some` or `none` of the links from the senders to the receivers are affected, or
    `self` if there is no such link.
    """
    possible = len(senders) * len(receivers) - (len(senders) if senders is receivers else 0)
    count = sum(len(affected.get(pod, frozenset()).intersection(senders)) for pod in receivers)
    if not possible:
        return "self"
    if count == possible:
        return "all"
    return "some" if count else "none"


def pick_representatives(
    lanes: Mapping[str, Sequence[RoleSpan]],
    cut_off: Mapping[str, Sequence[tuple[float, float]]],
    workloads: Mapping[str, str],
) -> dict[str, str]:
    """Returns one pod for each group of pods with identical lanes, by the label of the group's lane.

    A group consists of a workload's pods that had the same roles, on the same side of every cut. A pod that
    led keeps its own lane.
    """
    representatives: dict[str, str] = {}
    for pods in group_by_workload(lanes, workloads).values():
        groups: dict[object, list[str]] = {}
        for pod in pods:
            led = pod if any(span.leads for span in lanes[pod]) else ""
            roles = tuple(span.role for span in lanes[pod])
            groups.setdefault((led, roles, tuple(cut_off.get(pod, ()))), []).append(pod)
        for first, *rest in groups.values():
            representatives[f"{first} +{len(rest)}" if rest else first] = first
    return representatives


def list_members_during(fault: FaultRecord, record: RunRecord, events: Sequence[RunEvent]) -> list[str]:
    """Returns the members of all systems, without the pods that were absent at the fault's onset."""
    absent = find_absent_pods(events, fault.onset or "")
    return [member for member in map_members_to_systems(record) if member not in absent]


def build_machine_rows(events: Sequence[RunEvent]) -> list[tuple[str, str, str]]:
    """Returns each member's name, node and zone, sorted by node. One that moved has its nodes in order."""
    places: dict[str, list[tuple[str, str]]] = {}
    for _, machine in with_facts(events, Machine):
        for member in machine.members:
            places.setdefault(member, []).append((machine.node, machine.zone or "–"))
    rows = []
    for member in sorted(places, key=lambda member: places[member][0]):
        nodes, zones = zip(*(place for place, _ in groupby(places[member])), strict=True)
        rows.append((member, ", then ".join(nodes), ", then ".join(zones)))
    return rows


def build_workload_rows(record: RunRecord, events: Sequence[RunEvent]) -> list[tuple[str, ...]]:
    """Returns a row for each workload: its name, and its pods at the start, hit, gone, new and at the end."""
    at_end = set[str]().union(*record.members.values())
    hit: set[str] = set()
    for fault in record.faults:
        if fault.injected_at:
            hit.update(fault.cut_off or fault.pods or ())
    late = find_absent_pods(events)
    moves = Counter((event.subject, event.type) for event in select_joins_and_leaves(events))
    rows: list[tuple[str, ...]] = []
    for name, pods in group_by_workload(map_members_to_systems(record), record.workloads).items():
        if name != NO_WORKLOAD:
            counts = (
                len(set(pods) - late),
                len(hit.intersection(pods)),
                sum(moves[pod, LEFT] for pod in pods),
                sum(moves[pod, JOINED] for pod in pods),
                len(at_end.intersection(pods)),
            )
            rows.append((name, *map(str, counts)))
    return rows


def build_replacement_rows(fault: FaultRecord) -> list[tuple[str, str, str]]:
    """Returns a row for each workload whose pods the fault replaced: what became of the old and the new."""
    replacement = fault.replacement
    began = fault.onset
    if replacement is None or began is None:
        return []
    rows: list[tuple[str, str, str]] = []
    for workload in sorted({pod.workload for pod in replacement.removed}):
        old = [pod.gone_at for pod in replacement.removed if pod.workload == workload]
        new = [pod.ready_at for pod in replacement.successors if pod.workload == workload]
        rows.append((workload, _describe_outcome(old, "gone", began), _describe_outcome(new, "Ready", began)))
    return rows


def _describe_outcome(wall_times: Sequence[str | None], state: str, began: str) -> str:
    """Returns text such as `3 gone after 1.2 s` or `2 of 3 not Ready`.

    `wall_times` says when each pod reached the state, with None for one that did not.
    """
    reached = [parse_wall_ns(wall_time) for wall_time in wall_times if wall_time is not None]
    if not wall_times:
        return "none"
    if len(reached) < len(wall_times):
        return f"{len(wall_times) - len(reached)} of {len(wall_times)} not {state}"
    return (
        f"{len(wall_times)} {state} after {format_history_time(max(0, max(reached) - parse_wall_ns(began)))}"
    )
