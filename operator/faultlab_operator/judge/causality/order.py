"""Compares the orders that clocks give with happened-before, without looking at every pair. Pure."""

from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable
from itertools import accumulate
from typing import NamedTuple

from faultlab.contract.clocks import Stamp
from faultlab.contract.run import RunEvent
from faultlab_operator.common.times import wall_ns


class Stamped(NamedTuple):
    """An event that has clocks."""

    event: RunEvent
    clocks: Stamp
    wall_ns: int
    """By the member's own clock. The event's `wall_time` is never later than its arrival at the operator."""


class Inversion(NamedTuple):
    """`cause` happened before `effect`, but a clock does not say so."""

    cause: Stamped
    effect: Stamped

    @property
    def gap_ns(self) -> int:
        """How much earlier the effect's timestamp is."""
        return self.cause.wall_ns - self.effect.wall_ns


class Order:
    """The events of one system that carry clocks, without checkpoints."""

    def __init__(self, events: Iterable[RunEvent]) -> None:
        self.events = [
            Stamped(event, event.clocks, wall_ns(event.clocks.wall_time))
            for event in events
            if event.clocks is not None and event.weight != "checkpoint"
        ]
        self._by_host: dict[str, list[Stamped]] = defaultdict(list)
        for each in sorted(self.events, key=lambda each: each.clocks.step):
            self._by_host[each.clocks.host].append(each)
        self._steps = {host: [each.clocks.step for each in own] for host, own in self._by_host.items()}
        self.pairs = len(self.events) * (len(self.events) - 1) // 2
        self.concurrent_pairs = self.pairs - sum(sum(self._past(each).values()) for each in self.events)
        self.by_wall_clock = self._inversions(lambda each: each.wall_ns, ties=False)
        """Each event that is stamped earlier than a cause, with the cause that is stamped latest."""
        self.by_lamport_time = self._inversions(lambda each: each.clocks.lamport, ties=True)
        """The same by Lamport time; empty unless the clocks are broken."""

    @property
    def spans_hosts(self) -> bool:
        """Whether any event happened before one of another host."""
        return any(
            count and host != each.clocks.host
            for each in self.events
            for host, count in self._past(each).items()
        )

    def _past(self, event: Stamped) -> dict[str, int]:
        """How many events of each host happened before this one; they are that host's first."""
        own, vector = event.clocks.host, event.clocks.vector
        return {
            host: bisect_right(steps, vector.get(host, 0) - (host == own))
            for host, steps in self._steps.items()
        }

    def _inversions(self, time: Callable[[Stamped], int], *, ties: bool) -> list[Inversion]:
        def later(before: Stamped, each: Stamped) -> Stamped:
            return max(each, before, key=time)

        latest = {host: list(accumulate(own, later)) for host, own in self._by_host.items()}
        found = []
        for effect in self.events:
            causes = [latest[host][count - 1] for host, count in self._past(effect).items() if count]
            if causes and time(cause := max(causes, key=time)) + ties > time(effect):
                found.append(Inversion(cause, effect))
        return found
