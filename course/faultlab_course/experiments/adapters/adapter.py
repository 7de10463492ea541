"""The interface through which lessons and the sandbox build, drive and show a simulated system."""

from collections.abc import Callable, Sequence
from typing import Any, NamedTuple

from msgspec.structs import replace

from faultlab.runtime.resp.handler import Slot
from faultlab.sim.loop import MS
from faultlab.sim.simulation import Simulation
from faultlab_course.mechanism import Panel, Tone
from faultlab_course.run import Member, Value

from ..experiment import ExperimentError

_MAX_WAIT_NS = 10_000 * MS


class MessageContent(NamedTuple):
    """What a message between two members carries."""

    label: str
    """The label of the message's arrow."""
    text: str
    """The message within a sentence: "node-1 receives TEXT from node-0"."""
    tone: Tone = "plain"
    routine: bool = False
    """Whether the message is of little interest.

    The sandbox draws it without a note, and a script shows it only during a request with `show = "messages"`.
    """
    fields: tuple[tuple[str, str], ...] = ()
    """The name and value of each field, as the protocol's paper names them."""


class Adapter:
    """One system in a simulation. The constructor builds the simulation, and starts no member.

    Members' clocks do not drift unless a fault makes them.
    """

    simulation: Simulation[Any]
    has_siblings = False
    """Whether a read returns all concurrent values, and a write names those that it replaces."""

    # What every system provides.

    def submit(self, member: str, words: Sequence[str], slot: Slot) -> None:
        """Hands a client's command to a member, if the member is running."""
        raise NotImplementedError

    def decode_frame(self, channel: int, payload: bytes) -> Sequence[Any]:
        """Returns the protocol's messages in a frame between two members."""
        raise NotImplementedError

    def describe_member(self, name: str) -> Member:
        """Returns the role, caption and tone of a running member."""
        raise NotImplementedError

    def build_panels(self) -> tuple[Panel, ...]:
        """Returns the panels that show the members' internal state, such as their logs."""
        raise NotImplementedError

    # What a system must also provide to run in the sandbox.

    def describe_message(self, message: Any) -> MessageContent:
        """Describes any message of the protocol, in the protocol's own terms."""
        raise NotImplementedError

    # What a key-value store provides for scripts. Only `check_command` is required.

    def check_command(self, words: Sequence[str]) -> None:
        """Raises ExperimentError for a command that the store does not accept."""
        raise NotImplementedError

    def summarize_message(self, message: Any) -> MessageContent | None:
        """Describes a message by the data that it carries. Returns None for others, such as heartbeats."""
        del message
        return None

    def wait_until_serving(self) -> None:
        """Advances the simulation until the members, which have just started, accept requests."""

    def describe_changes(self) -> str:
        """Describes what the members did on their own since the last call, such as an election.

        May be empty.
        """
        return ""

    def on_traffic_start(self) -> None:
        """Called before the first request of a script's `Traffic` action."""

    def on_traffic_end(self) -> None:
        """Called after the last request of a `Traffic` action is sent, while its load is still measurable."""

    def resize(self, by: int) -> str:
        """Adds a member if `by` is 1, or drains one if it is -1. Returns a sentence about the change."""
        raise ExperimentError(f"this store cannot change its size by {by}; only a sharded store can")

    def compute_facts(self) -> dict[str, Value]:
        """Returns the facts that the clients' history does not show."""
        return {}

    # Defaults that suit most systems.

    @property
    def names(self) -> tuple[str, ...]:
        """The names of the members, including those that have been added since the start."""
        return tuple(self.simulation.machines)

    def start(self) -> None:
        """Starts the members."""
        for name in self.names:
            self.simulation.start(name)

    def show_member(self, name: str) -> Member:
        """Returns a member as a diagram shows it, whether it is running, paused or down."""
        machine = self.simulation.machines[name]
        if machine.process is None:
            return Member(name=name, state="down")
        return replace(self.describe_member(name), state="paused" if machine.paused else "up")

    def describe_frame(self, channel: int, payload: bytes) -> MessageContent:
        """Describes a frame by its first message that is not routine, or else by its first."""
        contents = [self.describe_message(message) for message in self.decode_frame(channel, payload)]
        return next((content for content in contents if not content.routine), contents[0])

    def summarize_frame(self, channel: int, payload: bytes) -> MessageContent | None:
        """Decodes a network frame, and returns the arrow label and text of its first message that carries
        data. Returns None if the frame has only other messages, such as heartbeats.
        """
        for message in self.decode_frame(channel, payload):
            if content := self.summarize_message(message):
                return content
        return None

    def run_until(self, end_ns: int) -> None:
        """Advances the simulation to `end_ns`, even past a violation, at which the simulator would stop."""
        loop = self.simulation.loop
        loop.run(end_ns)
        while loop.stopped:  # Each round handles at least one event.
            loop.stopped = False
            loop.run(end_ns)

    def wait_for(self, reached: Callable[[], object], goal: str) -> None:
        """Advances the simulation until `reached()` is true.

        Raises ExperimentError if that takes too long. `goal` names the awaited state in its message.
        """
        loop = self.simulation.loop
        deadline_ns = loop.now + _MAX_WAIT_NS
        while not reached():
            if loop.now >= deadline_ns or loop.stopped:
                raise ExperimentError(f"the simulated store never had {goal}")
            loop.run(loop.now + 10 * MS)
