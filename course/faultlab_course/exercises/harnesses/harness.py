"""A few members of a real protocol, moved one message at a time.

A run of `faultlab sim` stays hundreds of messages long when it is shrunk, because time drives it. Here a list
of moves does, and a message arrives only if a move says so. What shrinking leaves is therefore the disaster
and nothing else, and each move is one step of its diagram.
"""

from collections.abc import Callable
from random import Random
from typing import Any, ClassVar, Final, NamedTuple

from msgspec.structs import replace

from faultlab.text import join_names
from faultlab_course.run import Member, Step
from faultlab_course.run import Message as Arrow

_MAX_WAVES: Final = 30


class Move(NamedTuple):
    """One action of the scheduler. Each harness has its own kinds."""

    kind: str
    member: str = ""
    other: str = ""
    number: int = 0


class Invariant(NamedTuple):
    name: str
    rule: str


class Disaster(Exception):
    """An invariant broke."""

    def __init__(self, invariant: Invariant, description: str, *culprits: str) -> None:
        super().__init__(description)
        self.invariant = invariant
        self.description = description
        self.culprits = culprits


class Harness:
    """One run of an exercise. `play` and `finish` raise Disaster."""

    seeds: ClassVar[int]
    """How many schedules an answer must survive."""
    opening: ClassVar[str]
    """The text of the first step."""

    def __init__(self, forget: Callable[[], None]) -> None:
        """`forget` clears the memory of the student's code, for a member that crashes."""
        self.forget = forget
        self.steps_taken = 0
        self._steps: list[Step] | None = None
        self._arrows: list[Arrow] = []
        self._consequences: list[str] = []
        self._disaster: Disaster | None = None

    @classmethod
    def schedule(cls, rng: Random) -> list[Move]:
        """Returns the moves of one seed."""
        raise NotImplementedError

    def play(self, move: Move) -> None:
        """Makes a move, or nothing if it is impossible now: shrinking may have removed what led to it."""
        raise NotImplementedError

    def finish(self) -> None:
        """Lets the network work, and checks what must be true in the end.

        Code that refuses everything fails here.
        """

    def describe_members(self) -> list[Member]:
        """Returns the members' current state for the diagram."""
        raise NotImplementedError

    @property
    def is_drawing(self) -> bool:
        """Whether this run records its steps as diagrams."""
        return self._steps is not None

    def begin_drawing(self) -> None:
        """Records the steps from now on. A search does without, which is several times faster."""
        self._steps = []
        self.end_step(self.opening)

    def get_steps(self, disaster: Disaster) -> tuple[Step, ...]:
        """Returns the steps, and a last one that says what went wrong."""
        steps = self._steps or []
        members = [
            replace(member, tone="bad") if member.name in disaster.culprits else member
            for member in self.describe_members()
        ]
        return (*steps, Step(at_ms=0, text=disaster.description, members=tuple(members)))

    def add_arrow(self, source: str, target: str, label: str, *, lost: bool = False) -> None:
        """Adds a message's arrow to the current step, if the run is being drawn."""
        if self.is_drawing:
            self._arrows.append(Arrow(source=source, target=target, label=label, lost=lost))

    def add_consequence(self, sentence: str) -> None:
        """Adds a consequence to the text of the current step."""
        self._consequences.append(sentence)

    def report_violation(self, invariant: Invariant, description: str, *culprits: str) -> None:
        """Ends the run after the current step, so that the diagram still shows that step."""
        self._disaster = self._disaster or Disaster(invariant, description, *culprits)

    def end_step(self, text: str) -> None:
        """Completes a step of the diagram, and raises the Disaster that happened in it, if any."""
        self.steps_taken += 1
        if self._steps is not None:
            text = " ".join([text, *self._consequences])
            self._steps.append(
                Step(at_ms=0, text=text, members=tuple(self.describe_members()), messages=tuple(self._arrows))
            )
        self._arrows = []
        self._consequences = []
        if self._disaster is not None:
            raise self._disaster


class NetworkHarness(Harness):
    """A harness whose messages have `sender` and `to`, and wait until a move delivers them."""

    def __init__(self, forget: Callable[[], None]) -> None:
        super().__init__(forget)
        self.in_flight: list[Any] = []

    def handle(self, message: Any) -> None:
        """Gives a message to its recipient, and puts the messages that it sends into `in_flight`."""
        raise NotImplementedError

    def format_label(self, message: Any) -> str:
        """Describes a message in a few words."""
        raise NotImplementedError

    def list_waiting(self, sender: str, to: str) -> list[Any]:
        """Returns the messages on one link, oldest first."""
        return [message for message in self.in_flight if message.sender == sender and message.to == to]

    def deliver(self, message: Any) -> None:
        """Takes a message off the network, draws its arrow if drawing, and lets its receiver handle it."""
        self.in_flight = [other for other in self.in_flight if other is not message]
        if self.is_drawing:
            self.add_arrow(message.sender, message.to, self.format_label(message))
        self.handle(message)

    def exchange(self, message: Any) -> None:
        """Delivers a message and its direct replies, as one step."""
        earlier = len(self.list_waiting(message.to, message.sender))
        self.deliver(message)
        replies = self.list_waiting(message.to, message.sender)[earlier:]
        for reply in replies:
            self.deliver(reply)
        text = ""
        if self.is_drawing:
            text = f"{message.to} gets “{self.format_label(message)}” from {message.sender}"
            reply_labels = [f"“{self.format_label(reply)}”" for reply in replies]
            text += f", and answers {join_names(reply_labels)}." if replies else "."
        self.end_step(text)

    def deliver_all(self) -> None:
        """Delivers everything, and all that follows from it, in one step for each wave of messages.

        Stops after `_MAX_WAVES` waves. Raises Disaster as soon as a delivery breaks an invariant.
        """
        for _ in range(_MAX_WAVES):
            if not self.in_flight:
                return
            wave: list[Any] = []
            for message in list(self.in_flight):
                if self._disaster is None:  # Later messages might cover it up in the diagram.
                    wave.append(message)
                    self.deliver(message)
            text = ""
            if self.is_drawing:
                labels = dict.fromkeys(f"“{self.format_label(message)}”" for message in wave)
                text = f"Messages arrive: {join_names(labels)}."
            self.end_step(text)
