"""Judges what became of the pods that a fault replaced, and lists them for people. Pure."""

from collections.abc import Iterator, Sequence
from typing import Final

from faultlab.contract.replacement import Replacement, UnreadyWorkload
from faultlab.contract.run import CheckRecord, FaultRecord, TableRecord
from faultlab.contract.summary import Damage
from faultlab_operator.common.formatting import format_history_time
from faultlab_operator.common.workloads import MAX_NAMED
from faultlab_operator.judge.availability import Window
from faultlab_operator.judge.starvation import MAX_BUSY_SHARE, Starvation
from faultlab_operator.judge.windows import to_history_ns
from faultlab_operator.runs.record import RunRecord

MAX_DESCRIBED: Final = 3
BROKEN_POD_REASONS: Final = frozenset(
    {
        "CrashLoopBackOff",
        "CreateContainerConfigError",
        "CreateContainerError",
        "ErrImagePull",
        "Error",
        "ImagePullBackOff",
        "InvalidImageName",
        "OOMKilled",
        "Unschedulable",
    }
)
"""Reasons for which a pod would not have become Ready on a faster machine either."""


def never_recovered(record: RunRecord, fault: FaultRecord) -> bool:
    """Returns whether pods that the fault replaced lacked Ready successors when the fault's time was over.

    In that case the system, not the lab, is why the heal was not verified.
    """
    is_dated = fault.onset and fault.healed_at and record.load_started_at
    return bool(is_dated and fault.replacement and fault.replacement.unready)


def find_unrecovered_faults(record: RunRecord) -> list[FaultRecord]:
    """Returns the faults whose successor pods were given their full time, and did not become Ready."""
    return [fault for fault in record.faults if never_recovered(record, fault)]


def check_successors(name: str, record: RunRecord, starvation: Starvation) -> CheckRecord | None:
    """Returns the result of `recovered` if a successor never became Ready, however well the other pods
    served.

    Returns None if all became Ready. A `fail` takes precedence over an `unknown`.
    """
    results = [
        _check_unready_successors(name, record, fault, starvation)
        for fault in find_unrecovered_faults(record)
    ]
    return min(results, key=lambda result: result.result != "fail", default=None)


def _check_unready_successors(
    name: str, record: RunRecord, fault: FaultRecord, starvation: Starvation
) -> CheckRecord:
    """Returns a failure for new pods that were not ready in time, unless CPU starvation excuses it."""
    assert fault.replacement is not None
    assert fault.onset is not None
    assert fault.healed_at is not None
    unready = fault.replacement.unready
    clause = describe_unready(unready)
    message = f"{clause}; {fault.name} allows {fault.spec['duration']}"
    window = Window(to_history_ns(record, fault.onset), to_history_ns(record, fault.healed_at))
    damage = Damage(len(unready), "count", clause, (window.start_ns,))
    failed = CheckRecord(name, "fail", 0, 0.0, message, damage=damage)
    # In a rollout, the earlier successors' slow starts use up the time of the last one.
    pods = {workload.pod for workload in unready} | {pod.name for pod in fault.replacement.successors}
    delay_ns = starvation.pod_delay_ns(pods, window, assume_cpu_bound=True)
    is_broken = any(workload.reason in BROKEN_POD_REASONS for workload in unready)
    if is_broken or delay_ns <= MAX_BUSY_SHARE * window.length_ns:
        return failed
    return starvation.excuse(failed, [window], "during the fault")


def describe_unready(unready: Sequence[UnreadyWorkload]) -> str:
    """Returns a clause such as `the successor web-x did not become Ready (CrashLoopBackOff)`."""
    clauses: list[str] = []
    for workload in unready[:MAX_DESCRIBED]:
        if workload.pod:
            clause = f"the successor {workload.pod} did not become Ready"
        else:
            clause = f"the workload {workload.workload} did not replace its pods"
        clauses.append(f"{clause} ({workload.reason})" if workload.reason else clause)
    return ", and ".join(clauses) + (", among others" if len(unready) > MAX_DESCRIBED else "")


def build_replacement_tables(record: RunRecord) -> Iterator[TableRecord]:
    """Yields a table for each fault that replaced pods: which pods were removed, which followed, and when."""
    if record.load_started_at:
        for fault in record.faults:
            if fault.replacement is not None and (rows := tuple(_iter_rows(record, fault.replacement))):
                title = "Pods" if len(record.faults) == 1 else f"Pods under {fault.name}"
                heads = ("pod", "workload", "what happened", "at", "outcome")
                yield TableRecord(title, heads, rows, folded=len(rows) > MAX_NAMED)


def _iter_rows(record: RunRecord, replacement: Replacement) -> Iterator[tuple[str, ...]]:
    """Yields a table row for each refused eviction, each removed pod, and each new pod."""

    def format_at(wall_time: str) -> str:
        return format_history_time(to_history_ns(record, wall_time))

    workloads = record.workloads | {pod.name: pod.workload for pod in replacement.removed}
    for refusal in replacement.refused:
        protected = f"protected by the budget {refusal.budget}"
        yield (
            refusal.name,
            workloads.get(refusal.name, ""),
            "eviction refused",
            format_at(refusal.refused_at),
            protected,
        )
    for old in sorted(replacement.removed, key=lambda pod: pod.removed_at):
        gone = f"gone at {format_at(old.gone_at)}" if old.gone_at else "still terminating"
        yield old.name, old.workload, "began to terminate", format_at(old.removed_at), gone
    reasons = {workload.pod: f": {workload.reason}" for workload in replacement.unready if workload.reason}
    for new in sorted(replacement.successors, key=lambda pod: pod.seen_at):
        ready = (
            f"Ready at {format_at(new.ready_at)}" if new.ready_at else f"not Ready{reasons.get(new.name, '')}"
        )
        yield new.name, new.workload, "was created", format_at(new.seen_at), ready
