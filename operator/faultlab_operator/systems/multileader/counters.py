"""Compares the counters at the end of a run with the increments that clients sent."""

from collections import defaultdict
from collections.abc import Sequence
from typing import NamedTuple

from faultlab.history.operations import Operation


class CounterTotals(NamedTuple):
    """The final values of a run's counters, beside the increments that clients sent."""

    keys: int
    total: int
    """The sum of the counters' final values."""
    acknowledged: int
    unknown: int
    """Increments that may or may not have happened."""


def compute_counter_totals(operations: Sequence[Operation]) -> CounterTotals | None:
    """Returns the sum of the final counters, with the numbers of acknowledged and unknown increments.

    Returns None without increments, or unless every counter was read after the last write and those reads
    agree.
    """
    keys: set[str | None] = set()
    acknowledged = unknown = quiet_ns = 0
    for op in operations:
        if op.is_write:
            quiet_ns = max(quiet_ns, op.completed or op.start)
        if op.f == "incr":
            keys.add(op.key)
            acknowledged += op.outcome == "ok"
            unknown += op.outcome == "info"
    if not keys:
        return None
    final: dict[str | None, dict[str | None, int]] = defaultdict(dict)
    for op in operations:
        if op.key in keys and not op.is_write and op.outcome == "ok" and op.start > quiet_ns:
            final[op.key][op.last_member] = int(op.result or 0)
    values = [set(final[key].values()) for key in keys]
    if any(len(key_values) != 1 for key_values in values):
        return None
    return CounterTotals(len(keys), sum(key_values.pop() for key_values in values), acknowledged, unknown)
