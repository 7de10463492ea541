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

from .cluster import RaftSimulation

LastingFaultKind = Literal[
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
    "hung disk",
    "one link",
]
KINDS: tuple[LastingFaultKind, ...] = get_args(LastingFaultKind)
INTERMITTENT_KINDS: tuple[LastingFaultKind, ...] = ("restarts", "stutters", "lossy", "clogged")
"""The faults that come and go, so that their machine may win and lose the leadership again and again."""

_OUTSIDE = "outside the core"


class LastingFaults:
    """Injects the faults of the recovery phase, which last until the run is over."""

    def __init__(self, sim: RaftSimulation, rng: Random) -> None:
        self._sim = sim
        self._rng = rng

    def begin(self, name: str) -> LastingFaultKind:
        """Starts a random lasting fault that is tolerable on the machine, and returns its kind."""
        kinds = [kind for kind in KINDS if self.is_tolerable(kind, name)]
        if name in self._sim.options.priorities:
            # Leaders try to hand over to this member, so favour the faults that its heartbeats do not show.
            kinds += [kind for kind in kinds if kind in ("hung disk", "one link")] * 5
        kind = self._rng.choice(kinds)
        self._sim.recorder.record("trouble", name, text=kind)
        _INJECTORS[kind](self, name)
        return kind

    def is_tolerable(self, kind: LastingFaultKind, name: str) -> bool:
        """Returns whether Raft, with the run's options, guarantees progress despite this fault on the
        machine.
        """
        options = self._sim.options
        process = self._sim.machines[name].process
        if kind not in ("deaf", "partly cut", "one link") or options.check_quorum:
            return True
        # Without check-quorum, a leader, or a candidate whose votes have arrived, would lead forever.
        may_lead = process is not None and process.node.core.role in ("leader", "candidate")
        return kind == "deaf" and options.pre_vote and not may_lead

    def power_off(self, name: str) -> None:
        """Cuts the machine's power for good."""
        self._sim.machines[name].down_reasons[_OUTSIDE] = None
        self._sim.end_process(name, power=True, reason="for good")

    def restart_repeatedly(self, name: str) -> None:
        """Stops and starts the machine's process in turn, until the run ends."""
        machine = self._sim.machines[name]
        if _OUTSIDE in machine.down_reasons:
            del machine.down_reasons[_OUTSIDE]
            if not machine.down_reasons and not self._sim.start(name):
                self._sim.on_ended(name)
        else:
            machine.down_reasons[_OUTSIDE] = None
            self._sim.end_process(name, power=self._rng.random() < 0.5, reason="again")
        self._schedule(self.restart_repeatedly, name)

    def pause(self, name: str) -> None:
        """Pauses the machine's process, without resuming it."""
        machine = self._sim.machines[name]
        if machine.process is not None:
            machine.pause()
            self._sim.recorder.record("paused", name)

    def pause_repeatedly(self, name: str) -> None:
        """Pauses and resumes the machine's process in turn, until the run ends."""
        machine = self._sim.machines[name]
        if machine.paused:
            self._sim.recorder.record("resumed", name)
            machine.resume()
        else:
            self.pause(name)
        self._schedule(self.pause_repeatedly, name)

    def drop_incoming(self, name: str) -> None:
        """Drops all messages to the machine. It can still send, so it campaigns forever."""
        self._sim.network.cut({name: self._list_others(name)})

    def drop_outgoing(self, name: str) -> None:
        """Drops all messages from the machine."""
        self._sim.network.cut({other: [name] for other in self._list_others(name)})

    def isolate(self, name: str) -> None:
        """Drops all messages to and from the machine."""
        self.drop_incoming(name)
        self.drop_outgoing(name)

    def cut_some_links(self, name: str) -> None:
        """Cuts each direction of each of the machine's links with a probability of one half."""
        chance = self._rng.random
        for other in self._list_others(name):
            self._sim.network.cut({name: [other] if chance() < 0.5 else []})
            self._sim.network.cut({other: [name] if chance() < 0.5 else []})

    def keep_one_link(self, name: str) -> None:
        """Cuts all of the machine's links but one, which leads to the leader if another machine leads."""
        others = self._list_others(name)
        leader = self._sim.find_leader()
        if leader is not None and leader.machine.name != name:
            others.remove(leader.machine.name)
        else:
            others.remove(self._rng.choice(others))
        self._sim.network.cut({name: others, **{other: [name] for other in others}})

    def hang_disk(self, name: str) -> None:
        """Makes the disk hang for good, while the process keeps sending and answering heartbeats."""
        process = self._sim.machines[name].process
        if process is not None:
            process.disk.hang()

    def lose_messages(self, name: str) -> None:
        """Loses some messages in both directions, but too few to degrade a leader."""
        share = self._rng.choice((0.1, 0.3))
        for channel in self._list_channels(name):
            channel.loss = share

    def clog_repeatedly(self, name: str) -> None:
        """Repeatedly holds back all of the machine's messages for a while, and then releases them at once."""
        until_ns = self._sim.loop.now + self._draw_duration_ns()
        for channel in self._list_channels(name):
            channel.clogged_until = until_ns
        self._sim.loop.at(until_ns + self._draw_duration_ns(), self.clog_repeatedly, name)

    def _schedule(self, action: Callable[[str], None], name: str) -> None:
        """Calls `action` for the machine after a random delay that is long enough for an election."""
        self._sim.loop.after(self._draw_duration_ns(), action, name)

    def _draw_duration_ns(self) -> int:
        """Returns a random duration that is long enough for an election."""
        return int(self._sim.options.election_ns * self._rng.uniform(2, 8))

    def _list_others(self, name: str) -> list[str]:
        """Returns the names of all machines except `name`."""
        return [other for other in self._sim.machines if other != name]

    def _list_channels(self, name: str) -> list[Channel]:
        """Returns the channels between a machine and every other machine, in both directions."""
        network = self._sim.network
        channels: list[Channel] = []
        for other in self._list_others(name):
            channels += (network.get_channel(name, other), network.get_channel(other, name))
        return channels


_INJECTORS: dict[LastingFaultKind, Callable[[LastingFaults, str], None]] = {
    "down": LastingFaults.power_off,
    "restarts": LastingFaults.restart_repeatedly,
    "paused": LastingFaults.pause,
    "stutters": LastingFaults.pause_repeatedly,
    "deaf": LastingFaults.drop_incoming,
    "mute": LastingFaults.drop_outgoing,
    "apart": LastingFaults.isolate,
    "partly cut": LastingFaults.cut_some_links,
    "lossy": LastingFaults.lose_messages,
    "clogged": LastingFaults.clog_repeatedly,
    "hung disk": LastingFaults.hang_disk,
    "one link": LastingFaults.keep_one_link,
}
