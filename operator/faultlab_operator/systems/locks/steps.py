"""What became of each lock as more and more clients wanted it: a table, remarks and figures. Pure."""

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from faultlab.contract.run import TableRecord
from faultlab.contract.summary import Figure
from faultlab.history.operations import Operation
from faultlab.text import format_count, join_names
from faultlab_operator.common.formatting import format_milliseconds
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.contract import SystemRun
from faultlab_operator.systems.locks.members import CLIENTS
from faultlab_operator.systems.locks.resource import Steps
from faultlab_operator.systems.locks.throughput import (
    LockThroughput,
    find_step_window,
    measure_throughput,
    trim_ramp_up,
)

HEADINGS: Final = (
    "lock",
    "clients",
    "acquisitions per second",
    "median wait",
    "99 % wait less than",
    "fairness (1 is best)",
    "woken per release",
)
"""The column headings of the table for a growing number of clients."""
EXPLANATION: Final = (
    "More and more clients competed for each lock in turn. Fairness is one if all got it equally often, and "
    "near zero if a single client nearly always got it. Woken per release is how many waiting clients "
    "checked whether it was their turn each time the lock was released; one is enough."
)


class StepResult(NamedTuple):
    """How one lock performed with one number of clients."""

    lock: str
    clients: int
    reached: bool
    """Whether the run got as far as this step."""
    throughput: LockThroughput | None
    """The lock's throughput; None if nobody got the lock while the step was measured."""


def select_client_operations(operations: Sequence[Operation]) -> list[Operation]:
    """Returns the operations of the competing clients, without those of the holder, whose workload may
    differ.
    """
    return [op for op in operations if str(op.last_member).endswith(f"-{CLIENTS}")]


def measure_steps(run: SystemRun, steps: Steps) -> list[StepResult]:
    """Measures each lock's throughput for each number of clients in `steps`.

    A result has no throughput if the run never reached that number of clients. The results are ordered by
    lock and then as in the spec.
    """
    results: list[StepResult] = []
    every_ns = round(steps.every.seconds * NS_PER_S)
    for lock in run.parts:
        client_operations = select_client_operations([op for op in run.operations if op.key == lock])
        for clients in steps.clients:
            window = find_step_window(client_operations, clients, every_ns)
            throughput = None
            if window is not None:
                within = [op for op in client_operations if window[0] <= op.start <= window[1]]
                throughput = measure_throughput(within, clients, trim_ramp_up(window, every_ns))
            results.append(StepResult(lock, clients, window is not None, throughput))
    return results


def build_step_table(steps: Sequence[StepResult]) -> TableRecord:
    """Returns a table of throughput, waits, fairness and wake-ups for each lock and number of clients."""
    rows = []
    for lock, clients, reached, throughput in steps:
        if throughput is None:
            rows.append((lock, str(clients), "none" if reached else "not seen", "", "", "", ""))
            continue
        waits = format_milliseconds(throughput.acquire_p50_ms), format_milliseconds(throughput.acquire_p99_ms)
        shares = f"{throughput.fairness:.2f}", f"{throughput.wakes_per_release:.1f}"
        holds = f"{throughput.holds_per_second:.{0 if throughput.holds_per_second >= 10 else 1}f}"
        rows.append((lock, str(clients), holds, *waits, *shares))
    return TableRecord("More and more clients want the same lock", HEADINGS, tuple(rows))


def describe_steps(steps: Sequence[StepResult]) -> Iterator[str]:
    """Yields a sentence if nobody got the lock in some steps, and one if fairness differs in the largest."""
    stalled = [step for step in steps if step.reached and step.throughput is None]
    if stalled:
        stalled_text = join_names(
            [f"{step.lock} with {format_count(step.clients, 'client')}" for step in stalled]
        )
        yield f"In the measured part of a step, no competing client got the lock at all: {stalled_text}."
    fairness = {
        step.lock: step.throughput.fairness
        for step in _select_largest_steps(steps)
        if step.throughput is not None
    }
    most = max(fairness, key=fairness.__getitem__, default="")
    least = min(fairness, key=fairness.__getitem__, default="")
    if fairness and f"{fairness[most]:.2f}" != f"{fairness[least]:.2f}":
        yield (
            f"With {format_count(max(step.clients for step in steps), 'client')}, "
            f"{most} shared the lock most "
            f"evenly (fairness {fairness[most]:.2f}) and {least} least evenly ({fairness[least]:.2f})."
        )


def iter_step_figures(steps: Sequence[StepResult]) -> Iterator[Figure]:
    """Yields a figure for each lock's throughput with the most clients."""
    for lock, clients, reached, throughput in _select_largest_steps(steps):
        if reached:
            label = f"Acquisitions with {format_count(clients, 'client')} ({lock})"
            yield Figure(
                f"crowdedHolds.{lock}",
                label,
                0 if throughput is None else throughput.holds_per_second,
                "perSecond",
            )


def _select_largest_steps(steps: Sequence[StepResult]) -> list[StepResult]:
    """Returns the results of the steps with the highest number of clients."""
    most = max((step.clients for step in steps), default=0)
    return [step for step in steps if step.clients == most]
