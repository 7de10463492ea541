"""The simulated network, with an independent link for each direction between two machines.

A link delays, drops, duplicates and reorders frames. It can be clogged, which holds frames until it is freed,
or cut by a grudge, which drops them on arrival as the agents do. Only protocol messages may be duplicated or
outlive the processes at either end; requests and replies use connections, which do neither.
"""

from collections.abc import Callable, Iterable, Mapping
from random import Random

import msgspec

from faultlab.sim.loop import Loop

LinkFault = Callable[[int, int, bool], Iterable[int]]
"""Maps a frame's (arrival time, size, whether it may be duplicated) to its actual arrival times."""


class NetworkOptions(msgspec.Struct, frozen=True, kw_only=True):
    """The behaviour of links without faults."""

    delay_ns: int = 500_000
    """The mean one-way delay."""
    asymmetry: float = 1.5
    """Each direction's mean lies between the mean divided by this and the mean times this."""
    loss: float = 0.0
    duplicate: float = 0.0
    """The share of frames that arrive twice."""
    reorder: float = 0.0
    """The share of frames that take up to eleven times as long and are overtaken."""

    def describe(self) -> str:
        """Returns the delay and the rates of lost, repeated and overtaken frames as one line of text."""
        return (
            f"delay {self.delay_ns / 1e6:.2f} ms, loss {self.loss:.1%},"
            f" repeated {self.duplicate:.1%}, overtaken {self.reorder:.1%}"
        )


class Channel:
    """One direction between two machines."""

    __slots__ = ("clogged_until", "cuts", "delay_ns", "faults", "last_arrival", "loss", "slowed")

    def __init__(self, delay_ns: float) -> None:
        self.delay_ns = delay_ns
        """The mean delay."""
        self.cuts = 0
        """The number of active partitions that cut this link."""
        self.faults: list[LinkFault] = []
        self.clogged_until = 0
        self.last_arrival = 0
        self.loss = 0.0
        """This link's loss rate; 0 uses the network's."""
        self.slowed = 1.0
        """The current multiplier of the delay."""


class Network:
    """All links of one run."""

    def __init__(self, loop: Loop, rng: Random, options: NetworkOptions) -> None:
        self._loop = loop
        self._rng = rng
        self._options = options
        self._channels: dict[tuple[str, str], Channel] = {}
        self.loss = options.loss
        """The share of frames that are currently lost."""
        self._orderly = not options.reorder and not options.duplicate

    def get_channel(self, source: str, target: str) -> Channel:
        """Returns the link from one machine to another. Its mean delay is drawn on first use."""
        channel = self._channels.get((source, target))
        if channel is None:
            spread = self._options.asymmetry
            delay_ns = self._options.delay_ns * self._rng.uniform(1 / spread, spread)
            channel = self._channels[(source, target)] = Channel(delay_ns)
        return channel

    def draw_arrivals(self, channel: Channel, repeatable: bool) -> tuple[int, ...]:
        """Draws the arrival times of a frame sent now: none if it is lost, usually one, and two if it is
        duplicated. Only a `repeatable` frame can be duplicated.
        """
        random = self._rng.random
        delay = channel.delay_ns * channel.slowed
        share = random()
        arrival = self._loop.now + int(delay * (0.5 + share))
        if self._orderly:
            if arrival <= channel.last_arrival:
                arrival = channel.last_arrival + 1
            if arrival < channel.clogged_until:
                arrival = channel.clogged_until
            channel.last_arrival = arrival
            loss = channel.loss or self.loss
            return () if loss and random() < loss else (arrival,)
        return self._draw_unordered_arrivals(channel, arrival, delay, repeatable)

    def _draw_unordered_arrivals(
        self, channel: Channel, arrival: int, delay: float, repeatable: bool
    ) -> tuple[int, ...]:
        """Returns a frame's arrival times on a link that may lose, reorder or duplicate frames.

        A lost frame has no arrival time, and a duplicated frame has two.
        """
        options = self._options
        random = self._rng.random
        if random() < (channel.loss or self.loss):
            return ()
        if random() < options.reorder:
            # A reordered frame neither waits for earlier frames nor delays later ones.
            arrival += int(delay * 10 * random())
        else:
            if arrival <= channel.last_arrival or arrival < channel.clogged_until:
                arrival = max(channel.last_arrival + 1, channel.clogged_until)
            channel.last_arrival = arrival
        if repeatable and random() < options.duplicate:
            return (arrival, arrival + int(options.delay_ns * 8 * random()))
        return (arrival,)

    def can_hear(self, target: str, source: str) -> bool:
        """Returns whether frames from `source` currently get through to `target`."""
        channel = self._channels.get((source, target))
        return channel is None or not channel.cuts

    def cut(self, grudge: Mapping[str, Iterable[str]]) -> None:
        """Cuts the link to each member of the grudge from each sender that it lists, until `repair` undoes
        that grudge.
        """
        for target in sorted(grudge):
            for source in sorted(grudge[target]):
                self.get_channel(source, target).cuts += 1

    def repair(self, grudge: Mapping[str, Iterable[str]]) -> None:
        """Undoes a `cut` with the same grudge."""
        for target in sorted(grudge):
            for source in sorted(grudge[target]):
                self.get_channel(source, target).cuts -= 1

    def list_channels_of(self, machine: str) -> list[Channel]:
        """Returns the links to and from a machine that have been used so far."""
        return [channel for ends, channel in self._channels.items() if machine in ends]

    def draw_delay_ns(self, source: str, target: str) -> int:
        """Draws the delay of one packet from `source` to `target`, ignoring faults."""
        return int(self.get_channel(source, target).delay_ns * self._rng.uniform(0.5, 1.5))

    def reset_loss(self) -> None:
        """Restores the baseline loss rate."""
        self.loss = self._options.loss

    def heal(self) -> None:
        """Restores all links to their baseline. New frames may overtake those that a clog delayed."""
        self.reset_loss()
        for channel in self._channels.values():
            channel.cuts = 0
            channel.clogged_until = channel.last_arrival = 0
            channel.loss = 0.0
            channel.slowed = 1.0
