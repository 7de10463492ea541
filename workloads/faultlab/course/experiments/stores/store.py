"""The interface through which a script drives a store, whichever protocol that runs."""

from collections.abc import Callable, Iterable, Sequence
from typing import Any, NamedTuple

from faultlab.course.experiments.experiment import ExperimentError
from faultlab.course.mechanism import Panel
from faultlab.course.run import Member, Value
from faultlab.runtime.resp.handler import Slot
from faultlab.sim.hardware.network import NetworkOptions
from faultlab.sim.loop import MS
from faultlab.sim.simulation import Simulation
from faultlab.sim.trace import TraceEvent

NETWORK = NetworkOptions(delay_ns=MS // 2, asymmetry=1.0)
"""One data centre. Scripts add the distance."""
_MAX_WAIT_NS = 10_000 * MS


class MessageContent(NamedTuple):
    """What a message between two members carries."""

    label: str
    """The label of the message's arrow."""
    phrase: str
    """The message within a sentence: "node-1 receives PHRASE from node-0"."""
    is_detail: bool = False
    """Whether the message changes no copy.

    Such a message is shown only in a request with `show = "messages"`.
    """


class Store:
    """The members of one store in a simulation."""

    simulation: Simulation[Any]
    names: Sequence[str]
    """The members so far."""
    has_siblings = False
    """Whether a read returns all concurrent values, and a write names those that it replaces."""

    def start(self) -> None:
        """Starts the members, and returns when they serve."""
        for name in self.names:
            self.simulation.start(name)

    def submit(self, member: str, args: list[bytes], slot: Slot) -> None:
        """Hands a command to a running member."""
        raise NotImplementedError

    def describe_member(self, member: str) -> Member:
        """Returns the role and the data of a member."""
        raise NotImplementedError

    def build_panels(self) -> tuple[Panel, ...]:
        """Returns the panels that show the state behind the clients' results."""
        return ()

    def describe_frame(self, frame: TraceEvent) -> MessageContent | None:
        """Describes a frame that was sent; None for routine, such as heartbeats."""
        del frame
        return None

    def describe_changes(self) -> str:
        """Returns a sentence on what the members have done by themselves since the last call, if anything."""
        return ""

    def before_traffic(self) -> None:
        """Called before the first request of some traffic."""

    def after_traffic(self) -> None:
        """Called when the last request of some traffic has been sent, while its load can be measured."""

    def resize(self, by: int) -> str:
        """Adds or drains a member, and returns a sentence about that."""
        raise ExperimentError(f"this store cannot change its size by {by}; only a sharded store can")

    def compute_facts(self) -> dict[str, Value]:
        """Returns the facts that the clients' history does not show."""
        return {}

    def run_until(self, reached: Callable[[], object], goal: str) -> None:
        """Lets time pass until `reached()`. Raises ExperimentError if that takes too long."""
        loop = self.simulation.loop
        deadline_ns = loop.now + _MAX_WAIT_NS
        while not reached():
            if loop.now >= deadline_ns or loop.stopped:
                raise ExperimentError(f"the simulated store never had {goal}")
            loop.run(loop.now + 10 * MS)


def format_caption(values: dict[str, str]) -> str:
    """Returns `x = 1` for one key, and the shorter `x=1 y=2` for several."""
    equals = " = " if len(values) == 1 else "="
    return " ".join(f"{key}{equals}{value}" for key, value in values.items())


def format_count(number: int, noun: str) -> str:
    """Returns `1 key` or `2 keys`."""
    return f"{number} {noun}{'' if number == 1 else 's'}"


def format_sorted_list(names: Iterable[str]) -> str:
    """Returns `a, b and c`, sorted and without repeats."""
    *others, last = sorted(set(names))
    return f"{', '.join(others)} and {last}" if others else last
