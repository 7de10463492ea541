"""Compares the orders that clocks give with happened-before, without looking at every pair. Pure."""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable
from itertools import accumulate
from typing import NamedTuple

from faultlab.contract.clocks import Stamp
from faultlab.contract.run import RunEvent
from faultlab_operator.common.times import parse_wall_ns


class StampedEvent(NamedTuple):
    """An event that has clocks."""

    event: RunEvent
    clocks: Stamp
    wall_ns: int
    """The time by the member's own clock. The event's `wall_time`, in contrast, is capped at its arrival."""


class Inversion(NamedTuple):
    """`cause` happened before `effect`, but a clock does not say so."""

    cause: StampedEvent
    effect: StampedEvent

    @property
    def gap_ns(self) -> int:
        """How much earlier the effect's timestamp is."""
        return self.cause.wall_ns - self.effect.wall_ns


class CausalOrder:
    """The events of one system that carry clocks, without checkpoints."""

    def __init__(self, events: Iterable[RunEvent]) -> None:
        self.events = [
            StampedEvent(event, event.clocks, parse_wall_ns(event.clocks.wall_time))
            for event in events
            if event.clocks is not None and event.weight != "checkpoint"
        ]
        self._by_host: dict[str, list[StampedEvent]] = defaultdict(list)
        for stamped in sorted(self.events, key=lambda stamped: stamped.clocks.step):
            self._by_host[stamped.clocks.host].append(stamped)
        self._steps: dict[str, list[int]] = {}
        for host, host_events in self._by_host.items():
            self._steps[host] = [stamped.clocks.step for stamped in host_events]
        self.pairs = len(self.events) * (len(self.events) - 1) // 2
        ordered_pairs = sum(sum(self._count_predecessors(stamped).values()) for stamped in self.events)
        self.concurrent_pairs = self.pairs - ordered_pairs
        self.wall_clock_inversions = self._find_inversions(lambda stamped: stamped.wall_ns, ties=False)
        """Each event that is stamped earlier than a cause, with the cause that is stamped latest."""
        self.lamport_inversions = self._find_inversions(lambda stamped: stamped.clocks.lamport, ties=True)
        """The inversions by Lamport time. Empty unless the clocks are broken."""

    @property
    def spans_hosts(self) -> bool:
        """Whether any event happened before one of another host."""
        for stamped in self.events:
            if any(
                count and host != stamped.clocks.host
                for host, count in self._count_predecessors(stamped).items()
            ):
                return True
        return False

    def _count_predecessors(self, event: StampedEvent) -> dict[str, int]:
        """Returns how many events of each host happened before this one.

        They are that host's first events.
        """
        own_host = event.clocks.host
        vector = event.clocks.vector
        return {
            host: bisect_right(steps, vector.get(host, 0) - (host == own_host))
            for host, steps in self._steps.items()
        }

    def _find_inversions(self, time: Callable[[StampedEvent], int], *, ties: bool) -> list[Inversion]:
        """Returns an inversion for each event whose `time` is before that of a cause, with its latest cause.

        With `ties`, an equal time counts too.
        """

        def pick_later(previous: StampedEvent, current: StampedEvent) -> StampedEvent:
            return max(current, previous, key=time)

        latest = {
            host: list(accumulate(host_events, pick_later)) for host, host_events in self._by_host.items()
        }
        inversions: list[Inversion] = []
        for effect in self.events:
            causes = [
                latest[host][count - 1] for host, count in self._count_predecessors(effect).items() if count
            ]
            if causes and time(cause := max(causes, key=time)) + ties > time(effect):
                inversions.append(Inversion(cause, effect))
        return inversions
