"""Finds the times in which clients tried to write, and no write succeeded. Pure."""

from bisect import bisect_left, bisect_right
from collections.abc import Iterable, Iterator, Sequence
from itertools import pairwise
from typing import NamedTuple, Self

from faultlab.history.operations import Operation
from faultlab_operator.common.times import NS_PER_MS
from faultlab_operator.systems.contract import OUTAGE_MS


class Attempt(NamedTuple):
    """A write, from when it was sent until its client had an answer or gave up."""

    start_ns: int
    end_ns: int
    is_ok: bool

    @classmethod
    def from_operation(cls, operation: Operation) -> Self:
        return cls(operation.start, operation.completed or operation.start, operation.outcome == "ok")


def iter_outages(attempts: Iterable[Attempt], acknowledged: Sequence[int]) -> Iterator[tuple[int, int]]:
    """Yields the start and end of each wait for a successful write, however short.

    `attempts` are ordered by start, and `acknowledged` has the sorted ends of those that succeeded.
    """
    for start_ns, end_ns, _ in _merge_attempts(attempts):
        within = acknowledged[bisect_right(acknowledged, start_ns) : bisect_left(acknowledged, end_ns)]
        yield from pairwise([start_ns, *within, end_ns])


def _merge_attempts(attempts: Iterable[Attempt]) -> Iterator[Attempt]:
    """Merges the attempts that overlap. Each result has the outcome of the attempt that ended last.

    Time in which nobody asked counts only after a failure: if the next write fails too, or follows at once.
    """
    merged = None
    for attempt in attempts:
        if merged is None:
            merged = attempt
            continue
        idle_ns = attempt.start_ns - merged.end_ns
        if idle_ns > 0 and (merged.is_ok or (attempt.is_ok and idle_ns >= OUTAGE_MS * NS_PER_MS)):
            yield merged
            merged = attempt
        elif attempt.end_ns >= merged.end_ns:
            merged = Attempt(merged.start_ns, attempt.end_ns, attempt.is_ok)
    if merged is not None:
        yield merged
