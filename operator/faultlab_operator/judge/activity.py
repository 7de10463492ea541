"""Counts a run's operations by time and by latency, so that other modules need not read the whole run.

Pure.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from typing import Final

from faultlab.history.operations import CAS_MISMATCH, READS, Operation
from faultlab.history.table import once_per_run
from faultlab_operator.common.times import NS_PER_MS

TICK_NS: Final = 250 * NS_PER_MS
LATENCY_STEP_NS: Final = 10_000


def is_unequal_cas(operation: Operation) -> bool:
    """Returns whether a compare-and-set failed because it found another value.

    A refusal may carry a term too, so the error decides if there is one.
    """
    was_compared = operation.error == CAS_MISMATCH if operation.error else operation.term is not None
    return operation.f == "cas" and operation.outcome == "fail" and was_compared


class Activity:
    """Counts operations by tick and outcome, and by latency. A tick is a time divided by TICK_NS."""

    def __init__(self, operations: Iterable[Operation] = ()) -> None:
        self.invoked: defaultdict[str | None, set[int]] = defaultdict(set)
        """The ticks in which each member's clients invoked an operation."""
        self.reads: defaultdict[int, int] = defaultdict(int)
        """The number of successful reads that completed in each tick.

        `writes`, `unequal`, `refused` and `unknown` count likewise. An operation is in at most one of the
        five.
        """
        self.writes: defaultdict[int, int] = defaultdict(int)
        self.unequal: defaultdict[int, int] = defaultdict(int)
        self.refused: defaultdict[int, int] = defaultdict(int)
        self.unknown: defaultdict[int, int] = defaultdict(int)
        self.latencies: Counter[int] = Counter()
        """The ok operations by their latency, in steps of LATENCY_STEP_NS."""
        self.add(operations)

    def add(self, operations: Iterable[Operation]) -> None:
        """Adds operations, in any order, to the counts by tick and outcome, and successes to the latencies.

        An operation that never completed counts only as invoked.
        """
        latencies: defaultdict[int, int] = defaultdict(int)
        for op in operations:
            start = op.start + op.widened[0]
            end = op.end
            intended = op.intended
            self.invoked[op.member].add(start // TICK_NS)
            # `Operation.completed` and `Operation.due`, inlined for speed.
            completed = op.given_up if end is None else end - op.widened[1]
            if completed is None:
                continue
            if op.outcome == "ok":
                due = start if intended is None or start < intended else intended
                latencies[(completed - due) // LATENCY_STEP_NS] += 1
                counts = self.reads if op.f in READS else self.writes
            elif op.outcome == "fail":
                counts = self.unequal if is_unequal_cas(op) else self.refused
            else:
                counts = self.unknown
            counts[completed // TICK_NS] += 1
        self.latencies.update(latencies)


@once_per_run
def count_activity(operations: Sequence[Operation]) -> Activity:
    """Counts the operations of a whole run."""
    return Activity(operations)
