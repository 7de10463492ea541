"""The sandbox's network: every message takes the same time, and can be seen, dropped or delayed meanwhile."""

from collections import Counter
from collections.abc import Callable
from dataclasses import dataclass
from itertools import combinations
from typing import Any, Final, Literal

from faultlab.runtime.logical_clocks import CarriedClocks
from faultlab.sim.hardware.network import NetworkOptions
from faultlab.sim.hardware.transport import SimLink, Transport
from faultlab.sim.loop import MS
from faultlab.sim.simulation import Simulation
from faultlab_course.experiments.adapters.adapter import MessageContent
from faultlab_course.sandbox.documents import Flight

HOP_MS: Final = 20
DELAY_MS: Final = 200
MAX_FLIGHTS: Final = 80
"""The limit on the messages in flight that a view shows."""
NO_LATENCY: Final = NetworkOptions(delay_ns=0)
"""The options for a simulation whose transport is `DelayingTransport`, which adds the latency itself."""

Fate = Literal["received", "queued", "ignored", "lost"]


@dataclass
class Frame:
    """A frame in flight between two members."""

    number: int
    source: str
    target: str
    channel: int
    payload: bytes
    content: MessageContent
    sent_ns: int
    due_ns: int


class DelayingTransport(Transport):
    """A transport that delays each frame by HOP_MS.

    As in the simulator, a cut drops the frames that arrive while it lasts.
    """

    def __init__(
        self,
        simulation: Simulation[Any],
        describe: Callable[[int, bytes], MessageContent],
        on_arrival: Callable[[Frame, bool], None],
    ) -> None:
        """`describe(channel, payload)` names a frame. `on_arrival(frame, lost)` follows its delivery."""
        super().__init__(simulation)
        self._describe = describe
        self._on_arrival = on_arrival
        self._held: dict[int, Frame] = {}
        self._last_dropped = 0

    def get_frames_on_link(self, source: str, target: str) -> list[Frame]:
        """Returns the frames from one member to another, oldest first."""
        return [frame for frame in self._held.values() if (frame.source, frame.target) == (source, target)]

    def drop(self, frame: Frame) -> None:
        """Removes a frame, so that it never arrives."""
        del self._held[frame.number]

    def delay(self, frame: Frame) -> None:
        """Makes a frame arrive DELAY_MS later, so that others may overtake it."""
        frame.due_ns += DELAY_MS * MS

    def list_flights(self) -> tuple[Flight, ...]:
        """Returns at most `MAX_FLIGHTS` of the frames in flight, each with its progress, for the page.

        In a flood, as after a long pause, routine ones are left out first.
        """
        positions: Counter[tuple[str, str]] = Counter()
        flights = []
        now_ns = self._loop.now
        for frame in self._held.values():
            positions[frame.source, frame.target] += 1
            flights.append(
                Flight(
                    number=frame.number,
                    source=frame.source,
                    target=frame.target,
                    place=positions[frame.source, frame.target],
                    flown_ms=round((now_ns - frame.sent_ns) / MS, 1),
                    left_ms=round((frame.due_ns - now_ns) / MS, 1),
                    **frame.content._asdict(),
                )
            )
        if len(flights) > MAX_FLIGHTS:
            flights.sort(key=lambda flight: flight.routine)
        return tuple(flights[:MAX_FLIGHTS])

    def _arrive(
        self, link: SimLink, life: int, number: int, channel: int, payload: bytes, carried: CarriedClocks
    ) -> None:
        """Puts a frame in flight for HOP_MS, where the simulator's transport would deliver it at once."""
        source = link.process.machine.name
        target = link.machine.name
        now_ns = self._loop.now
        content = self._describe(channel, payload)
        frame = Frame(number, source, target, channel, payload, content, now_ns, now_ns + HOP_MS * MS)
        self._held[number] = frame
        self._loop.at(frame.due_ns, self._deliver, frame, link, life, carried)

    def _deliver(self, frame: Frame, link: SimLink, life: int, carried: CarriedClocks) -> None:
        """Delivers a frame that is due. A dropped frame is ignored, and a delayed one is scheduled again."""
        if frame.number not in self._held:
            return
        if frame.due_ns > self._loop.now:
            self._loop.at(frame.due_ns, self._deliver, frame, link, life, carried)
            return
        del self._held[frame.number]
        super()._arrive(link, life, frame.number, frame.channel, frame.payload, carried)
        self._on_arrival(frame, self._last_dropped == frame.number)

    def _drop(self, link: SimLink, number: int, channel: int) -> None:
        """Drops a frame, and remembers its number as the last that was dropped."""
        self._last_dropped = number
        super()._drop(link, number, channel)


class Links:
    """Cuts and restores the links between members, always in both directions."""

    def __init__(self, simulation: Simulation[Any]) -> None:
        self._network = simulation.network
        self._names = tuple(simulation.machines)
        self._isolated: set[str] = set()

    def is_cut(self, first: str, second: str) -> bool:
        """Returns whether the link carries nothing."""
        return not self._network.can_hear(first, second)

    def cut(self, first: str, second: str) -> None:
        """Cuts one link."""
        self._set(first, second, cuts=1)

    def mend(self, first: str, second: str) -> None:
        """Restores one link. Afterwards neither end counts as isolated."""
        self._isolated -= {first, second}
        self._set(first, second, cuts=0)

    def isolate(self, name: str) -> None:
        """Cuts all links of a member, and marks it as isolated."""
        self._isolated.add(name)
        for other in self._names:
            if other != name:
                self.cut(name, other)

    def reconnect(self, name: str) -> None:
        """Restores a member's links, except those to members that have been isolated themselves."""
        self._isolated.discard(name)
        for other in self.list_mendable(name):
            self.mend(name, other)

    def is_isolated(self, name: str) -> bool:
        """Returns whether `isolate` has cut a member's links, and none has been restored since."""
        return name in self._isolated

    def list_mendable(self, name: str) -> list[str]:
        """Returns the members to which `reconnect` would restore the link."""
        return [other for other in self._names if other not in self._isolated and self.is_cut(name, other)]

    def heal(self) -> None:
        """Restores all links."""
        for pair in combinations(self._names, 2):
            self.mend(*pair)

    def _set(self, first: str, second: str, cuts: int) -> None:
        """Sets the number of cuts on both channels between two members. Zero restores the link."""
        self._network.get_channel(first, second).cuts = self._network.get_channel(second, first).cuts = cuts
