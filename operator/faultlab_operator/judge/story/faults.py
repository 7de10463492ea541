"""Sentences about what a fault did, to whom and when."""

import re
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from faultlab.contract.replacement import RemovedPod, Replacement, SuccessorPod
from faultlab.contract.run import CutEdge, FaultRecord, RunEvent
from faultlab.text import join_names, pluralize
from faultlab_operator.common.formatting import (
    describe_failpoint,
    format_duration,
    format_history_time,
    format_times,
    join_names_with_was,
    label_with_containers,
)
from faultlab_operator.common.workloads import MAX_NAMED, summarize_pods
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.reachability import compute_reachability, find_system_hit_by, list_members_hit
from faultlab_operator.judge.replaced_pods import describe_unready, never_recovered
from faultlab_operator.judge.story.topology import describe_links, describe_partition
from faultlab_operator.judge.windows import to_history_ns
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.systems import SYSTEMS
from faultlab_operator.systems.contract import Sentence

_DONE_TO_NODES: Final = {"isolate": "cut off", "powerOff": "powered off", "drain": "drained"}


def describe_fault(fault: FaultRecord, record: RunRecord, window: Window) -> list[Sentence]:
    """Returns dated sentences on what the fault did, and then on its figures or on the pods' successors."""
    measured = Sentence(window.end_ns, f"Measured during the fault: {fault.measured}.")
    sentences = describe_onset(fault, record, window)
    if fault.replacement is not None:
        return [*sentences, *_describe_succession(fault, fault.replacement, record, window)]
    return sentences + ([measured] if fault.measured else [])


def describe_onset(fault: FaultRecord, record: RunRecord, window: Window) -> list[Sentence]:
    """Describes a fault's start in one sentence, or in one for each time at which a pause or a kill hit."""
    if fault.opened_at or fault.nodes:
        clause = _describe_loss(fault, record, window)
        return [Sentence(window.start_ns, f"At {format_history_time(window.start_ns)} {clause}.")]
    if fault.replacement is not None:
        clause = _describe_removal(fault, fault.replacement, record, window)
        return [Sentence(window.start_ns, f"At {format_history_time(window.start_ns)} {clause}.")]
    if fault.action and fault.onsets:
        return list(_describe_process_fault(fault, record, window.end_ns))
    fault, record = _rewind_to_onset(fault, record)
    reachability = compute_reachability(fault, record)
    lasted = _format_length(fault, window)
    if fault.when and fault.began_at is None:
        awaited = "its target's next write" if fault.when == "beforeWrite" else f"the failpoint {fault.when}"
        clause = f"a fault began to wait for {awaited}, but was never seen to trigger"
    elif not reachability.is_fully_connected:
        clause = describe_partition(reachability, lasted, record.workloads)
    elif fault.cut_edges:
        clause = f"the network dropped {describe_links(fault.cut_edges, record.workloads)} {lasted}"
    elif fault.does:
        clause = f"a fault began that {fault.does}; it lasted {lasted}"
    else:
        clause = f"{fault.name} began; it lasted {lasted}"
    return [Sentence(window.start_ns, f"At {format_history_time(window.start_ns)} {clause}.")]


def find_fenced_members(fault: FaultRecord, record: RunRecord, events: Iterable[RunEvent]) -> set[str]:
    """Returns the members that the system hit by this fault has fenced, by ending their pods itself.

    All of `events` count, whatever their time.
    """
    system = SYSTEMS.get(record.kinds.get(find_system_hit_by(fault, record), ""))
    if system is None:
        return set()
    fenced: set[str] = set()
    for event in events:
        fenced.update(system.topology.fences(event))
    return fenced


def describe_restarts(fault: FaultRecord, fenced: Collection[str] = ()) -> list[str]:
    """Returns a sentence for each pod that restarted during the fault, unless the system had `fenced` it.

    A restart turns a pause or a partition into a crash, so the run shows something other than was planned.
    On a lost node it is part of the fault.
    """
    unexpected = ", although the fault did not kill it; a liveness probe may have failed"
    cause = f"; {fault.restart_cause}" if fault.restart_cause else unexpected
    return [
        f"A container of {pod} was restarted {format_times(count)} during the fault{cause}."
        for pod, count in fault.restarts.items()
        if pod not in fenced and not fault.nodes
    ]


def _find_predecessors(fault: FaultRecord, record: RunRecord) -> dict[str, str]:
    """Maps each successor to which a fault on links has moved to the pod on which the fault began."""
    workloads: dict[str, str] = {}
    for replacement in (other.replacement for other in record.faults if other.replacement):
        workloads |= {pod.name: pod.workload for pod in replacement.removed}
        workloads |= {pod.name: pod.workload for pod in replacement.successors}
    # `onsets` has every pod that the fault ever hit, and `pods` only the last ones.
    hit = [pod for pod in fault.onsets if pod in workloads]
    hit.sort(key=lambda pod: to_history_ns(record, fault.onsets[pod]))
    gone = [pod for pod in hit if pod not in (fault.pods or ())]
    predecessors: dict[str, str] = {}
    for new in [pod for pod in reversed(hit) if pod not in gone]:
        if old := next((pod for pod in gone if workloads[pod] == workloads[new]), None):
            predecessors[new] = old
            gone.remove(old)
    return predecessors


def _rewind_to_onset(fault: FaultRecord, record: RunRecord) -> tuple[FaultRecord, RunRecord]:
    """Returns the fault and the run with the pods on which the fault began, in place of their successors."""
    predecessors = _find_predecessors(fault, record)
    if not predecessors:
        return fault, record

    def rename(pod: str) -> str:
        return predecessors.get(pod, pod)

    edges = tuple(CutEdge(rename(edge.source), rename(edge.target)) for edge in fault.cut_edges)
    does = re.sub(r"[\w.-]+", lambda word: rename(word[0]), fault.does)
    members: dict[str, tuple[str, ...]] = {}
    for system, pods in record.members.items():
        passing = [pod for pod in record.passing.get(system, ()) if pod in (fault.pods or ())]
        members[system] = tuple(dict.fromkeys(map(rename, [*pods, *passing])))
    workloads = {rename(pod): workload for pod, workload in record.workloads.items()}
    return replace(fault, cut_edges=edges, does=does), replace(
        record, members=members, passing={}, workloads=workloads
    )


def _describe_process_fault(fault: FaultRecord, record: RunRecord, end_ns: int) -> Iterator[Sentence]:
    """Yields a sentence for each time at which the fault killed or paused members, and for how long."""
    onsets = {member: to_history_ns(record, onset) for member, onset in sorted(fault.onsets.items())}
    when = f" {describe_failpoint(fault.when, fault.nth)}" if fault.when else ""
    down = "and kept down" if fault.kept_down else "and allowed to restart; the fault lasted"
    action = f"killed{when} {down}" if fault.action == "kill" else f"paused{when}{when and ','}"
    for time_text in dict.fromkeys(map(format_history_time, sorted(onsets.values()))):
        members = [member for member, onset in onsets.items() if format_history_time(onset) == time_text]
        window = Window(min(onsets[member] for member in members), end_ns)
        subject = join_names_with_was(label_with_containers(members, fault.containers))
        if record.workloads and len(members) > MAX_NAMED:
            subject = f"{summarize_pods(members, record.workloads)} were"
        yield Sentence(window.start_ns, f"At {time_text} {subject} {action} {_format_length(fault, window)}.")


def _describe_loss(fault: FaultRecord, record: RunRecord, window: Window) -> str:
    """Describes in a clause which members an outside fault stopped, or which machines a fault took away."""
    members = summarize_pods(list_members_hit(fault, record), record.workloads) or "no member"
    machines = f"the {pluralize(len(fault.nodes), 'machine')} {join_names(fault.nodes)}"
    lasted = _format_length(fault, window)
    if fault.opened_at:
        lost = f", and Kubernetes lost {machines}" if fault.nodes else ""
        return f"an outside fault stopped {members} {lasted}{lost}"
    verb = pluralize(len(fault.nodes), "was", "were")
    return f"{machines}, with {members}, {verb} {_DONE_TO_NODES[fault.action]} {lasted}"


def _format_length(fault: FaultRecord, window: Window) -> str:
    """Returns "for" and the fault's duration, noting if it was intermittent or never confirmed."""
    length = format_duration(window.end_ns - window.start_ns) if fault.healed_at else "the rest of the run"
    if fault.gaps:
        length += f", on and off (lifted {format_times(fault.gaps[-1].number)})"
    return f"for {length}{'' if fault.observed_at else ' (no probe confirmed it)'}"


def _describe_removal(fault: FaultRecord, replacement: Replacement, record: RunRecord, window: Window) -> str:
    """Describes in a clause the fault's rollout, eviction or deletion of pods, and how long it lasted."""
    length = format_duration(window.length_ns) if fault.healed_at else "the rest of the run"
    removed = replacement.removed
    if fault.action == "restart":
        pods: list[RemovedPod | SuccessorPod] = [*removed, *replacement.successors]
        workloads = {pod.workload for pod in pods} | {unready.workload for unready in replacement.unready}
        clause = (
            f"a rollout of {join_names(sorted(workloads))} began" if workloads else "a rollout was requested"
        )
    elif fault.action == "evict" and (
        chosen := {*(pod.name for pod in removed), *_get_refused_pods(replacement)}
    ):
        workloads_by_pod = record.workloads | {pod.name: pod.workload for pod in removed}
        clause = f"the eviction of {summarize_pods(sorted(chosen), workloads_by_pod)} was requested"
        if not removed:
            clause += f", and {_format_budgets(replacement)} refused it"
    elif removed:
        grace = fault.spec.get("gracePeriod")
        clause = f"{_format_pods_were(removed)} deleted" + (
            f" with a grace period of {grace}" if grace else ""
        )
    else:
        clause = "a fault began, but removed no pod"
    return f"{clause}; the fault lasted for {length}"


def _describe_succession(
    fault: FaultRecord, replacement: Replacement, record: RunRecord, window: Window
) -> Iterator[Sentence]:
    """Yields sentences on when the old pods were gone, and when their successors were Ready.

    Refused evictions and workloads that never recovered get a sentence too.
    """
    if replacement.refused and replacement.removed:
        was_only_delayed = {pod.name for pod in replacement.removed}.issuperset(
            _get_refused_pods(replacement)
        )
        time_ns = min(to_history_ns(record, refusal.refused_at) for refusal in replacement.refused)
        action = "delayed an eviction" if was_only_delayed else "refused an eviction to the end"
        yield Sentence(max(time_ns, window.start_ns), f"T{_format_budgets(replacement)[1:]} {action}.")
    if gone := {pod: to_history_ns(record, pod.gone_at) for pod in replacement.removed if pod.gone_at}:
        time_ns = max(gone.values())
        yield Sentence(time_ns, f"By {format_history_time(time_ns)}, {_format_pods_were(list(gone))} gone.")
    if ready := {pod: to_history_ns(record, pod.ready_at) for pod in replacement.successors if pod.ready_at}:
        time_ns = max(ready.values())
        role = pluralize(len(ready), "a successor", "successors")
        yield Sentence(
            time_ns, f"By {format_history_time(time_ns)}, {_format_pods_were(list(ready))} Ready as {role}."
        )
    if never_recovered(record, fault):
        yield Sentence(window.end_ns, f"T{describe_unready(replacement.unready)[1:]}.")


def _format_pods_were(pods: Sequence[RemovedPod | SuccessorPod]) -> str:
    """Returns the pods' names followed by "was" or "were"."""
    workloads = {pod.name: pod.workload for pod in pods}
    return f"{summarize_pods(sorted(workloads), workloads)} {pluralize(len(workloads), 'was', 'were')}"


def _get_refused_pods(replacement: Replacement) -> set[str]:
    """Returns the names of the pods whose eviction was refused."""
    return {refusal.name for refusal in replacement.refused}


def _format_budgets(replacement: Replacement) -> str:
    """Returns a phrase that names the PodDisruptionBudgets that refused an eviction."""
    budgets = sorted({refusal.budget for refusal in replacement.refused})
    return f"the {pluralize(len(budgets), 'PodDisruptionBudget')} {join_names(budgets)}"
