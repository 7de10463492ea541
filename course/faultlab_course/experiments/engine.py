"""Plays one simulated lesson on a system's adapter, and returns its `Run`."""

from collections.abc import Sequence
from itertools import product

from faultlab.history.operations import Operation
from faultlab.sim.trace import Trace, TraceEvent
from faultlab_course.mechanism import Panel
from faultlab_course.run import Member, Message, Run, Series, Step, Value

from .adapters.adapter import Adapter
from .storyboard import Snapshot


class Engine:
    """One run of a lesson. A subclass says what the clients and the faults do, and what makes a step."""

    def __init__(self, seed: int) -> None:
        self._in_flight: dict[int, TraceEvent] = {}
        self.slow_links: dict[tuple[str, str], str] = {}
        """How a fault has slowed each link, by source and target. An empty text means that it has ended."""
        self.adapter = self.build_adapter(seed, self.on_trace_event)
        self.simulation = self.adapter.simulation

    def play(self) -> Run:
        """Runs the experiment to its end, closes the simulation, and returns the run's facts and steps.

        Raises ExperimentError.
        """
        operations = self.perform()
        run = Run(
            origin="simulated",
            settings={},
            facts=self.compute_facts(operations),
            steps=self.list_steps(),
            series=self.compute_series(operations),
            hash=self.simulation.recorder.digest(),
        )
        self.simulation.close()
        return run

    def take_snapshot(self) -> Snapshot:
        """Returns the current state of the members, the clients, the cut links and the panels."""
        members = (*map(self.show_member, self.adapter.names), *self.show_clients())
        names = [member.name for member in members]
        can_hear = self.simulation.network.can_hear
        cut = tuple(
            (source, target) for source, target in product(names, names) if not can_hear(target, source)
        )
        slow = tuple(
            Message(source=source, target=target, label=label)
            for (source, target), label in self.slow_links.items()
            if label
        )
        return Snapshot(members, cut, self.build_panels(), slow)

    # What a subclass must provide.

    def build_adapter(self, seed: int, trace: Trace) -> Adapter:
        """Returns the system, with no member started."""
        raise NotImplementedError

    def perform(self) -> Sequence[Operation]:
        """Starts the members, runs the clients and the faults, and returns the clients' history."""
        raise NotImplementedError

    def on_frame(self, channel: int, payload: bytes, arrow: Message) -> None:
        """Called when a frame between members arrives or is lost. `arrow` has no label yet."""
        raise NotImplementedError

    def show_clients(self) -> Sequence[Member]:
        """Returns the clients as a step shows them."""
        raise NotImplementedError

    def list_steps(self) -> tuple[Step, ...]:
        """Returns the steps of the finished run."""
        raise NotImplementedError

    def compute_facts(self, operations: Sequence[Operation]) -> dict[str, Value]:
        """Returns the run's facts, given the clients' history."""
        raise NotImplementedError

    # Hooks that a subclass may override.

    def on_trace_event(self, event: TraceEvent) -> None:
        """Called for each event of the simulator's trace.

        Passes each frame that arrives or is lost to `on_frame`.
        """
        if event.kind == "sent":
            self._in_flight[event.number] = event
        elif event.kind in ("received", "dropped") and event.number in self._in_flight:
            sent = self._in_flight.pop(event.number)
            arrow = Message(source=event.member, target=event.other, lost=event.kind == "dropped")
            self.on_frame(int(sent.text), sent.data, arrow)

    def show_member(self, name: str) -> Member:
        """Returns a member as a step shows it."""
        return self.adapter.show_member(name)

    def build_panels(self) -> tuple[Panel, ...]:
        """Returns the panels of a step."""
        return self.adapter.build_panels()

    def compute_series(self, operations: Sequence[Operation]) -> tuple[Series, ...]:
        """Returns the quantities to draw over time. By default there are none."""
        del operations
        return ()
