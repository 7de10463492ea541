"""Three processes with the lab's logical clocks. The harness itself tracks which event led to which."""

from collections.abc import Callable
from random import Random
from typing import Final, NamedTuple

from faultlab.contract.clocks import Stamp
from faultlab.runtime.logical_clocks import CarriedClocks, LogicalClocks
from faultlab_course.run import Member

from .harness import Harness, Invariant, Move

_NAMES: Final = ("A", "B", "C")
_CLOCK_CONDITION: Final = Invariant("clock condition", "An event has a higher time than all that led to it.")
_NO_JUMPS: Final = Invariant("no needless jumps", "A clock goes no further than the clock condition demands.")
_CAUSALITY: Final = Invariant(
    "causality", "One event happened before another exactly if a chain of steps and messages leads there."
)


class _Event(NamedTuple):
    name: str
    stamp: Stamp
    causes: frozenset[str]
    """The names of all events that led to it."""


class _ClockHarness(Harness):
    seeds = 60
    opening = "Three processes start, with their clocks at zero."

    def __init__(self, forget: Callable[[], None]) -> None:
        super().__init__(forget)
        self.clocks = {name: LogicalClocks(name) for name in _NAMES}
        self.events: list[_Event] = []
        self._pasts: dict[str, frozenset[str]] = dict.fromkeys(_NAMES, frozenset())
        self._in_flight: list[tuple[str, _Event, CarriedClocks]] = []

    @classmethod
    def schedule(cls, rng: Random) -> list[Move]:
        """Returns 20 random moves, in each of which a process works, sends or receives."""
        moves: list[Move] = []
        for kind in rng.choices(("work", "send", "receive"), (1, 3, 4), k=20):
            member, other = rng.sample(_NAMES, 2)
            moves.append(Move(kind, member, other, rng.randrange(2)))
        return moves

    def play(self, move: Move) -> None:
        """Lets a process work, send or receive, and checks the new event. Skips a receive with no message."""
        member = move.member
        clocks = self.clocks[move.member]
        waiting = [pending for pending in self._in_flight if pending[0] == member]
        if move.kind == "work":
            clocks.tick()
            event = self._record(member)
            action = "does some work"
        elif move.kind == "send":
            carried = clocks.tick()
            event = self._record(member)
            action = f"sends a message to {move.other}"
            self._in_flight.append((move.other, event, carried))
        elif waiting:
            _, sent, carried = message = waiting[move.number % len(waiting)]
            self._in_flight.remove(message)
            clocks.receive(carried)
            self._pasts[member] |= sent.causes | {sent.name}
            event = self._record(member)
            action = f"receives the message of {sent.name}"
            self.add_arrow(sent.stamp.host, member, self.format_time(sent.stamp))
        else:
            return
        self.check(event)
        self.end_step(f"{member} {action}. That is event {event.name}, with {self.format_time(event.stamp)}.")

    def describe_members(self) -> list[Member]:
        """Returns the processes for the diagram, each with its logical time as the caption."""
        return [
            Member(name=name, role="process", caption=self.format_time(self.clocks[name].now()))
            for name in _NAMES
        ]

    def format_time(self, stamp: Stamp) -> str:
        """Formats the reading of the clock that the exercise is about."""
        raise NotImplementedError

    def check(self, event: _Event) -> None:
        """Compares a new event with the earlier ones, and reports a violation of the clock's invariant."""
        raise NotImplementedError

    def _record(self, member: str) -> _Event:
        """Adds and returns an event with the member's current stamp and all the events that led to it."""
        stamp = self.clocks[member].now()
        event = _Event(f"{member.lower()}{stamp.step}", stamp, self._pasts[member])
        self._pasts[member] |= {event.name}
        self.events.append(event)
        return event


class LamportClocks(_ClockHarness):
    """Lamport, "Time, Clocks, and the Ordering of Events in a Distributed System", 1978."""

    def format_time(self, stamp: Stamp) -> str:
        """Returns the stamp's Lamport time, such as `time 3`."""
        return f"time {stamp.lamport}"

    def check(self, event: _Event) -> None:
        """Reports a violation unless the event's Lamport time is one more than that of its latest cause."""
        if not event.causes:
            return
        causes = [earlier for earlier in self.events if earlier.name in event.causes]
        latest = max(causes, key=lambda cause: cause.stamp.lamport)
        now = event.stamp.lamport
        then = latest.stamp.lamport
        if now <= then:
            description = f"{latest.name} led to {event.name}, but their times are {then} and {now}."
            self.report_violation(_CLOCK_CONDITION, description, event.stamp.host)
        elif now > then + 1:
            description = f"{event.name} has time {now}, though nothing that led to it has more than {then}."
            self.report_violation(_NO_JUMPS, description, event.stamp.host)


class VectorClocks(_ClockHarness):
    """Fidge 1988; Mattern 1989."""

    def format_time(self, stamp: Stamp) -> str:
        """Returns the stamp's vector, such as `{A:2 B:1}`."""
        return "{" + " ".join(f"{host}:{count}" for host, count in sorted(stamp.vector.items())) + "}"

    def check(self, event: _Event) -> None:
        """Checks the event's vector against the vector of every recorded event, in both directions."""
        for earlier in self.events:
            self._compare(earlier, event)
            self._compare(event, earlier)

    def _compare(self, first: _Event, second: _Event) -> None:
        """Reports a violation if the stamps and the true causes disagree on whether `first` precedes
        `second`.
        """
        claims_before = first.stamp.happened_before(second.stamp)
        if claims_before == (first.name in second.causes):
            return
        first_text, second_text = (
            f"{event.name} {self.format_time(event.stamp)}" for event in (first, second)
        )
        if first is second:
            description = f"Your code says that {first_text} happened before itself."
        elif claims_before:
            description = (
                f"Your code says that {first_text} happened before {second_text}, "
                "but nothing leads from it to there."
            )
        else:
            description = (
                f"Your code denies that {first_text} happened before {second_text}, but it led there."
            )
        self.report_violation(_CAUSALITY, description, first.stamp.host, second.stamp.host)
