"""Turns what happens in a store into the steps of a run."""

from collections.abc import Callable, Iterable
from itertools import product
from typing import NamedTuple

from msgspec.structs import replace

from faultlab.course.experiments.mechanisms.clocks import StampedWrite, build_clock_panels, format_vector
from faultlab.course.run import Member, Message, Step
from faultlab.sim.loop import MS
from faultlab.sim.trace import TraceEvent

from .script import Action, Experiment, Request, Traffic
from .store import MessageContent, Store, format_sorted_list

CROWD = "clients"
"""The name under which all clients of a `Traffic` action are drawn."""
_SLICE_NS = MS // 4
_QUIET_NS = 2 * MS
"""Messages that arrive closer together than this share a step."""
_MAX_EXCHANGES = 8
"""The limit on the steps with messages that one action may have."""


class _Arrival(NamedTuple):
    source: str
    target: str
    content: MessageContent
    lost: bool

    @property
    def arrow(self) -> Message:
        return Message(source=self.source, target=self.target, label=self.content.label, lost=self.lost)


class Narrator:
    """Advances the simulation, and takes a snapshot of the store for each step."""

    store: Store

    def __init__(self, experiment: Experiment) -> None:
        self._clocks = experiment.clocks
        self.steps: list[Step] = []
        self.writes: list[StampedWrite] = []
        """Each write with its clocks, if the experiment shows clocks."""
        self._clients: dict[str, Member] = {}
        for action in experiment.script:
            is_shown = action.show != "nothing" and action.only in ("", experiment.variant)
            if is_shown and isinstance(action, Request | Traffic):
                name = action.client if isinstance(action, Request) else CROWD
                self._clients[name] = Member(name=name, role="client")
        self._action = Action(show="nothing")
        self._began_ns: int | None = None
        self._under_way: dict[int, MessageContent] = {}
        self._arrivals: list[_Arrival] = []
        self._arrived_ns = 0
        self._exchanges = 0

    def begin(self, action: Action) -> None:
        """Starts narrating the next action of the script."""
        self._action, self._exchanges = action, 0
        self._arrivals.clear()

    def trace(self, event: TraceEvent) -> None:
        """Follows the frames between members."""
        if event.kind == "sent" and (content := self.store.describe_frame(event)):
            self._under_way[event.number] = content
        elif event.kind in ("received", "dropped") and (content := self._under_way.pop(event.number, None)):
            if content.is_detail and not isinstance(self._action, Request):
                return
            if self._arrivals and self._arrivals[-1].content != content:
                self._show_exchange()
            self._arrivals.append(_Arrival(event.member, event.other, content, event.kind == "dropped"))
            self._arrived_ns = event.at_ns

    def run(self, until_ns: int, done: Callable[[], bool] = lambda: False) -> None:
        """Lets time pass until `until_ns`, or until `done()`."""
        loop = self.store.simulation.loop
        slice_ns = _SLICE_NS if isinstance(self._action, Request) else _QUIET_NS
        while loop.now < until_ns and not done() and not loop.stopped:
            loop.run(min(until_ns, loop.now + slice_ns))
            if loop.now - self._arrived_ns >= _QUIET_NS:
                self._show_exchange()
        self._show_exchange()

    def show_client(self, name: str, text: str, *, failed: bool = False) -> None:
        """Changes a client's caption. A client that only prepares the store is not drawn."""
        if name in self._clients and self._action.show != "nothing":
            self._clients[name] = Member(
                name=name, role="client", caption=text[:16], tone="bad" if failed else "plain"
            )

    def add_step(self, text: str, arrows: Iterable[Message] = ()) -> None:
        """Adds a step, with arrows for the messages that no step has shown yet."""
        between = [arrival.arrow for arrival in self._arrivals if not arrival.content.is_detail]
        self._arrivals.clear()
        if self._action.show == "nothing":
            return
        simulation, names = self.store.simulation, self.store.names
        if self._began_ns is None:
            self._began_ns = simulation.loop.now
        # A client's request comes first, and the reply to it last.
        in_order = sorted(
            (*between, *arrows), key=lambda arrow: (arrow.source in names, arrow.target not in names)
        )
        by_link = {(arrow.source, arrow.target): arrow for arrow in in_order}
        at_ms = round((simulation.loop.now - self._began_ns) / MS, 1)
        clients = [self._clients[name] for name in sorted(self._clients)]
        members = (*map(self._describe_member, names), *clients)
        hears = simulation.network.can_hear
        cut = tuple((source, target) for source, target in product(names, names) if not hears(target, source))
        if self._clocks == "none":
            state = self.store.build_panels()
        else:
            state = build_clock_panels(simulation, self._clocks, self.writes)
        messages = tuple(by_link.values())
        step = Step(at_ms=at_ms, text=text, members=members, messages=messages, cut=cut, state=state)
        self.steps.append(step)

    def _show_exchange(self) -> None:
        """Adds a step for the messages that have arrived since the last one, if the action shows messages."""
        if not self._arrivals or self._action.show != "messages" or self._exchanges >= _MAX_EXCHANGES:
            return
        self._exchanges += 1
        arrivals, phrase = list(self._arrivals), self._arrivals[-1].content.phrase
        sources = format_sorted_list(arrival.source for arrival in arrivals)
        reached = {arrival.target for arrival in arrivals if not arrival.lost}
        missed = {arrival.target for arrival in arrivals if arrival.lost} - reached
        if reached == {arrival.source for arrival in arrivals}:
            text = f"{sources} send each other {phrase}."
        elif reached:
            text = (
                f"{format_sorted_list(reached)} {'receives' if len(reached) == 1 else 'receive'} "
                f"{phrase} from {sources}"
            )
            text += (
                f", but {format_sorted_list(missed)} {'does' if len(missed) == 1 else 'do'} not."
                if missed
                else "."
            )
        else:
            text = f"{sources} sends {phrase}, which does not reach {format_sorted_list(missed)}."
        self.add_step(text, [arrival.arrow for arrival in arrivals])

    def _describe_member(self, name: str) -> Member:
        machine, member = self.store.simulation.machines[name], self.store.describe_member(name)
        if machine.process is None:
            return Member(name=name, state="down", tone="bad")
        if machine.paused:
            member = replace(member, state="paused", tone="warn")
        stamp = machine.logical_clocks.now()
        match self._clocks:
            case "lamport":
                return replace(member, caption=f"Lamport time {stamp.lamport}")
            case "vector":
                return replace(member, caption=format_vector(stamp.vector, self.store.names))
            case "entries":
                return replace(member, caption=f"vector of {len(stamp.vector)}")
        return member
