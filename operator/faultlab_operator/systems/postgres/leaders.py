"""Finds the writes that a leader acknowledged after another had been promoted: a split brain."""

from bisect import bisect_left
from typing import Final, NamedTuple

from faultlab.history.operations import Operation
from faultlab_operator.common.times import NS_PER_S
from faultlab_operator.systems.contract import SystemRun

_REPORT_DELAY_NS: Final = 3 * NS_PER_S
"""A server takes writes up to this long before its failover agent reports the promotion."""


class SplitBrain(NamedTuple):
    """A leader that kept acknowledging writes after it had been replaced."""

    leader: str
    successor: str
    """The member that had been promoted last when the first of `writes` began."""
    writes: list[Operation]
    """The writes that `leader` acknowledged although they began after that promotion, ordered by start."""

    @property
    def span_ns(self) -> tuple[int, int]:
        """The start of the replaced leader's first write, and the latest completion of its writes."""
        return self.writes[0].start, max(write.completed or 0 for write in self.writes)


def find_split_brains(run: SystemRun) -> list[SplitBrain]:
    """Returns a split brain for each term of a leader that outlasted its replacement, ordered by start.

    Each has the writes that the old leader acknowledged after its successor was promoted.
    """
    promotions = sorted(
        (event.time_ns, str(event.subject))
        for event in run.events
        if event.type == "LeaderElected" and event.time_ns is not None
    )
    if len(promotions) < 2:
        return []
    by_term: dict[tuple[str, int], SplitBrain] = {}
    for write in run.operations:
        if not write.is_write or write.outcome != "ok":
            continue
        leader = str(write.last_member)
        before = promotions[: bisect_left(promotions, (write.start, ""))]
        promoted_at = [
            at for at, member in promotions if member == leader and at < write.start + _REPORT_DELAY_NS
        ]
        if before and promoted_at and promoted_at[-1] < before[-1][0]:
            by_term.setdefault(
                (leader, promoted_at[-1]), SplitBrain(leader, before[-1][1], [])
            ).writes.append(write)
    return list(by_term.values())


def compute_split_duration_ns(split_brains: list[SplitBrain]) -> int:
    """Returns the total time in which any replaced leader took writes."""
    total = 0
    counted_until = None
    for start, end in sorted(split.span_ns for split in split_brains):
        begin = start if counted_until is None else max(start, counted_until)
        total += max(0, end - begin)
        counted_until = max(begin, end)
    return total
