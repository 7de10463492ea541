"""Sentences about a fault that deletes or evicts pods, or restarts their workloads."""

from collections.abc import Iterator, Sequence

from faultlab.contract.replacement import RemovedPod, Replacement, SuccessorPod
from faultlab.contract.run import FaultRecord
from faultlab.text import join_names, pluralize
from faultlab_operator.common.formatting import format_duration, format_history_time
from faultlab_operator.common.workloads import summarize_pods
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.replaced_pods import describe_unready, never_recovered
from faultlab_operator.judge.windows import to_history_ns
from faultlab_operator.runs.record import RunRecord
from faultlab_operator.systems.contract import Sentence


def describe_removal(fault: FaultRecord, replacement: Replacement, record: RunRecord, window: Window) -> str:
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


def describe_succession(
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
