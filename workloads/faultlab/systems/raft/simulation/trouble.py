"""Faults that persist outside the healthy majority (the core) while it must make progress.

Each machine outside the core gets one kind of fault, drawn from the seed. None may block the core for good,
although a member that receives nothing keeps campaigning, a member that comes and goes brings later terms,
and a leader that gets no responses has to make way. Pre-vote and check-quorum exist for these cases (thesis,
6.2 and 9.6). If the options turn them off, the faults that only they can tolerate are left out too:

- without check-quorum, a leader that can send but not receive leads forever, and no entry is committed;
- without both, any campaign deposes the leader, and a member that receives nothing never stops campaigning.

Degraded members are excluded too: Raft replaces a silent leader, but keeps one whose heartbeats arrive while
most other messages are late or lost.
"""

from collections.abc import Callable
from random import Random
from typing import Literal, get_args

from faultlab.sim.hardware.network import Channel

from .world import SimWorld

TroubleKind = Literal[
    "down",
    "restarts",
    "paused",
    "stutters",
    "deaf",
    "mute",
    "apart",
    "partly cut",
    "lossy",
    "clogged",
]
KINDS: tuple[TroubleKind, ...] = get_args(TroubleKind)

_OUTSIDE = "outside the core"


class Trouble:
    """Injects the faults of the recovery phase, which last until the run is over."""

    def __init__(self, world: SimWorld, rng: Random) -> None:
        self._world = world
        self._rng = rng

    def begin(self, name: str) -> None:
        """Starts a lasting fault on the machine or its links."""
        kind = self._rng.choice([kind for kind in KINDS if self.is_bearable(kind, name)])
        self._world.recorder.record("trouble", name, text=kind)
        _DO[kind](self, name)

    def is_bearable(self, kind: TroubleKind, name: str) -> bool:
        """Returns whether Raft, with the run's options, guarantees progress despite this fault on the
        machine.
        """
        options, process = self._world.options, self._world.machines[name].process
        if kind not in ("deaf", "partly cut") or options.check_quorum:
            return True
        # Without check-quorum, a leader, or a candidate whose votes have arrived, would lead forever.
        may_lead = process is not None and process.node.core.role in ("leader", "candidate")
        return kind == "deaf" and options.pre_vote and not may_lead

    def down(self, name: str) -> None:
        """Cuts the machine's power for good."""
        self._world.machines[name].held[_OUTSIDE] = None
        self._world.end(name, power=True, reason="for good")

    def restarts(self, name: str) -> None:
        """Stops and starts the machine's process in turn, until the run ends."""
        machine = self._world.machines[name]
        if _OUTSIDE in machine.held:
            del machine.held[_OUTSIDE]
            if not machine.held and not self._world.start(name):
                self._world.on_ended(name)
        else:
            machine.held[_OUTSIDE] = None
            self._world.end(name, power=self._rng.random() < 0.5, reason="again")
        self._later(self.restarts, name)

    def paused(self, name: str) -> None:
        """Pauses the machine's process, without resuming it."""
        machine = self._world.machines[name]
        if machine.process is not None:
            machine.pause()
            self._world.recorder.record("paused", name)

    def stutters(self, name: str) -> None:
        """Pauses and resumes repeatedly."""
        machine = self._world.machines[name]
        if machine.paused:
            self._world.recorder.record("resumed", name)
            machine.resume()
        else:
            self.paused(name)
        self._later(self.stutters, name)

    def deaf(self, name: str) -> None:
        """Drops all messages to the machine. It can still send, so it campaigns forever."""
        self._world.network.cut({name: self._others(name)})

    def mute(self, name: str) -> None:
        """Drops all messages from the machine."""
        self._world.network.cut({other: [name] for other in self._others(name)})

    def apart(self, name: str) -> None:
        """Drops all messages to and from the machine."""
        self.deaf(name)
        self.mute(name)

    def partly_cut(self, name: str) -> None:
        """Cuts each direction of each of the machine's links with a probability of one half."""
        chance = self._rng.random
        for other in self._others(name):
            self._world.network.cut({name: [other] if chance() < 0.5 else []})
            self._world.network.cut({other: [name] if chance() < 0.5 else []})

    def lossy(self, name: str) -> None:
        """Loses some messages in both directions, but too few to degrade a leader."""
        share = self._rng.choice((0.1, 0.3))
        for channel in self._channels(name):
            channel.loss = share

    def clogged(self, name: str) -> None:
        """Repeatedly holds back all of the machine's messages for a while, and then releases them at once."""
        until_ns = self._world.loop.now + self._spell_ns()
        for channel in self._channels(name):
            channel.clogged_until = until_ns
        self._world.loop.at(until_ns + self._spell_ns(), self.clogged, name)

    def _later(self, action: Callable[[str], None], name: str) -> None:
        self._world.loop.after(self._spell_ns(), action, name)

    def _spell_ns(self) -> int:
        """Returns a random duration that is long enough for an election."""
        return int(self._world.options.election_ns * self._rng.uniform(2, 8))

    def _others(self, name: str) -> list[str]:
        return [other for other in self._world.machines if other != name]

    def _channels(self, name: str) -> list[Channel]:
        network = self._world.network
        channels: list[Channel] = []
        for other in self._others(name):
            channels += (network.channel(name, other), network.channel(other, name))
        return channels


_DO: dict[TroubleKind, Callable[[Trouble, str], None]] = {
    "down": Trouble.down,
    "restarts": Trouble.restarts,
    "paused": Trouble.paused,
    "stutters": Trouble.stutters,
    "deaf": Trouble.deaf,
    "mute": Trouble.mute,
    "apart": Trouble.apart,
    "partly cut": Trouble.partly_cut,
    "lossy": Trouble.lossy,
    "clogged": Trouble.clogged,
}
