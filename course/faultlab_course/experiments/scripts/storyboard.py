"""Collects the steps of a script: one for each action, and on request one for each exchange of messages."""

from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from msgspec.structs import replace

from faultlab.sim.loop import MS
from faultlab.text import join_names
from faultlab_course.mechanism import Cell, Tone
from faultlab_course.run import Member, Message, Step

from ..adapters.adapter import Adapter, MessageContent
from ..mechanisms.history import ShownOperation
from ..storyboard import Snapshot
from .script import Action, Experiment, Request, Traffic

TRAFFIC_CLIENTS = "clients"
"""The name under which all clients of a `Traffic` action are drawn."""
_SLICE_NS = MS // 4
"""How far the simulation advances at a time while a request is under way."""
_QUIET_NS = 2 * MS
"""Messages that arrive closer together than this share a step."""
_MAX_EXCHANGES = 8
"""The limit on the steps with messages that one action may have."""


class _Arrival(NamedTuple):
    arrow: Message
    content: MessageContent


class ScriptStoryboard:
    """The steps of one script. It also advances the simulation, so that it can stop between exchanges."""

    def __init__(self, experiment: Experiment, store: Adapter, take_snapshot: Callable[[], Snapshot]) -> None:
        self._store = store
        self._loop = store.simulation.loop
        self._take_snapshot = take_snapshot
        self.steps: list[Step] = []
        self.operations: list[ShownOperation] = []
        self._clients: dict[str, Member] = {}
        for action in experiment.script:
            is_shown = action.show != "nothing" and action.only in ("", experiment.variant)
            if is_shown and isinstance(action, Request | Traffic):
                name = action.client if isinstance(action, Request) else TRAFFIC_CLIENTS
                self._clients[name] = Member(name=name, role="client")
        self._action = Action(show="nothing")
        self._began_ns: int | None = None
        self._arrivals: list[_Arrival] = []
        self._arrived_ns = 0
        self._exchanges = 0

    def begin(self, action: Action) -> None:
        """Starts narrating the next action of the script, and forgets the messages not yet shown."""
        self._action = action
        self._exchanges = 0
        self._arrivals.clear()

    def add_arrival(self, arrow: Message, content: MessageContent) -> None:
        """Notes a message between members that has arrived or is lost, for one of the next steps.

        A message with other content than the last ends the current exchange. Routine messages are ignored
        except during a client's request.
        """
        if content.routine and not isinstance(self._action, Request):
            return
        if self._arrivals and self._arrivals[-1].content != content:
            self._show_exchange()
        self._arrivals.append(_Arrival(replace(arrow, label=content.label), content))
        self._arrived_ns = self._loop.now

    def run(self, until_ns: int, done: Callable[[], bool] = lambda: False) -> None:
        """Advances the simulation to `until_ns`, or until `done()` is true, and adds the exchanges' steps."""
        loop = self._loop
        slice_ns = _SLICE_NS if isinstance(self._action, Request) else _QUIET_NS
        while loop.now < until_ns and not done() and not loop.stopped:
            loop.run(min(until_ns, loop.now + slice_ns))
            if loop.now - self._arrived_ns >= _QUIET_NS:
                self._show_exchange()
        self._show_exchange()

    def list_clients(self) -> list[Member]:
        """Returns the clients that are drawn, each with its caption."""
        return [self._clients[name] for name in sorted(self._clients)]

    def show_client(self, name: str, text: str, *, failed: bool = False) -> None:
        """Changes a client's caption. A client that only prepares the store is not drawn."""
        if name in self._clients and self._action.show != "nothing":
            self._clients[name] = Member(
                name=name, role="client", caption=text[:16], tone="bad" if failed else "plain"
            )

    def begin_operation(self, client: str, request: str) -> None:
        """Adds a request to its client's time line, unless the action shows nothing."""
        if self._action.show != "nothing":
            bar = Cell(text=request, detail="waits")
            self.operations.append(ShownOperation(client, self._read_clock_ms(), bar))

    def end_operation(self, result: str, tone: Tone) -> None:
        """Adds the result to the current action's request."""
        if self._action.show != "nothing":
            operation = self.operations.pop()
            self.operations.append(operation._replace(bar=replace(operation.bar, detail=result, tone=tone)))

    def add_step(self, text: str, arrows: Iterable[Message] = ()) -> None:
        """Adds a step with a snapshot, `arrows`, and arrows for the messages that no step has shown yet.

        Each link gets at most one arrow. If the current action shows nothing, the messages are dropped and no
        step is added.
        """
        between = [arrival.arrow for arrival in self._arrivals if not arrival.content.routine]
        self._arrivals.clear()
        if self._action.show == "nothing":
            return
        names = self._store.names
        # A client's request comes first, and the reply to it last.
        in_order = sorted(
            (*between, *arrows), key=lambda arrow: (arrow.source in names, arrow.target not in names)
        )
        by_link = {(arrow.source, arrow.target): arrow for arrow in in_order}
        at_ms = self._read_clock_ms()
        members, cut, state, slow = self._take_snapshot()
        messages = tuple(by_link.values())
        step = Step(
            at_ms=at_ms, text=text, members=members, messages=messages, cut=cut, slow=slow, state=state
        )
        self.steps.append(step)

    def _read_clock_ms(self) -> float:
        """Returns the time since the first request or step that is shown. The first call starts the clock."""
        if self._began_ns is None:
            self._began_ns = self._loop.now
        return round((self._loop.now - self._began_ns) / MS, 1)

    def _show_exchange(self) -> None:
        """Adds a step for the messages that have arrived since the last one, if the action shows messages."""
        if not self._arrivals or self._action.show != "messages" or self._exchanges >= _MAX_EXCHANGES:
            return
        self._exchanges += 1
        arrows = [arrival.arrow for arrival in self._arrivals]
        self.add_step(_describe_arrivals(arrows, self._arrivals[-1].content.text), arrows)


def _describe_arrivals(arrows: Sequence[Message], phrase: str) -> str:
    """Describes equal messages from the side of their receivers: `b receives PHRASE from a.`"""
    sources = sorted({arrow.source for arrow in arrows})
    reached = sorted({arrow.target for arrow in arrows if not arrow.lost})
    missed = sorted({arrow.target for arrow in arrows if arrow.lost} - {*reached})
    if reached == sources:
        return f"{join_names(sources)} send each other {phrase}."
    if not reached:
        return f"{join_names(sources)} sends {phrase}, which does not reach {join_names(missed)}."
    receive = "receives" if len(reached) == 1 else "receive"
    text = f"{join_names(reached)} {receive} {phrase} from {join_names(sources)}"
    if missed:
        text += f", but {join_names(missed)} {'does' if len(missed) == 1 else 'do'} not"
    return f"{text}."
