"""Frames between members: from one's link, over the network, to the other's node.

Simulates runtime/peers: a link per peer, a handshake per connection that identifies the peer's data, and
silence where a connection is cut. A frame carries its sender's logical clocks.
"""

from collections.abc import Mapping
from typing import Any, Protocol

from faultlab.runtime.logical_clocks import CarriedClocks
from faultlab.runtime.peers.frames import FIRST_CHANNEL
from faultlab.sim.hardware.machine import Machine, Process
from faultlab.sim.hardware.network import Channel, Network
from faultlab.sim.loop import Loop
from faultlab.sim.trace import TraceRecorder

_NO_CLOCKS: CarriedClocks = (0, {})


class TransportOwner(Protocol):
    """The part of the simulation that the transport uses."""

    loop: Loop
    network: Network
    recorder: TraceRecorder

    def get_machine(self, member_id: str) -> Machine[Any]:
        """Returns the machine that a member runs on."""
        ...

    def on_request_sent(self, channel: int) -> None:
        """Called when a member sends a request that must not arrive twice."""
        ...

    def admits(self, changed: Process[Any]) -> bool:
        """Returns whether to accept a process whose id was known with other data."""
        ...


class SimLink:
    """A simulated `Link` (runtime/host.py) from one process to one member."""

    __slots__ = ("_transport", "channel", "machine", "process", "target")

    def __init__(self, transport: Transport, process: Process[Any], target: str) -> None:
        self._transport = transport
        self.process = process
        self.target = target
        """The target member's id."""
        self.machine: Machine[Any] = transport.simulation.get_machine(target)
        """The machine of the target member."""
        self.channel: Channel = transport.get_channel_between(process.machine, self.machine)

    @property
    def connected(self) -> bool:
        """Whether the link appears connected; a partition only drops its frames."""
        return True

    def send_urgent(self, channel: int, payload: bytes) -> None:
        """Sends a frame over the simulated network."""
        self._transport.send(self, channel, payload)

    send_bulk = send_urgent

    def send_request(self, channel: int, payload: bytes) -> bool:
        """Sends a request and returns whether it left. It may still be lost on the way."""
        self._transport.send(self, channel, payload)
        self._transport.simulation.on_request_sent(channel)
        return not self.process.ended


class SimPeers:
    """The links of one process; `runtime/host.py`'s Peers."""

    def __init__(self, transport: Transport, process: Process[Any]) -> None:
        self._transport = transport
        self._process = process
        self.links: dict[str, SimLink] = {}

    def update_peers(self, peers: Mapping[str, tuple[str, int]]) -> None:
        """Replaces the set of linked peers."""
        for gone in [member for member in self.links if member not in peers]:
            del self.links[gone]
        for member in peers:
            self.ensure_link(member)

    def ensure_link(self, member: str) -> None:
        """Adds a link to `member` unless there is one."""
        if member not in self.links:
            self.links[member] = SimLink(self._transport, self._process, member)


class Transport:
    """Carries the frames between all processes of one simulation."""

    def __init__(self, simulation: TransportOwner) -> None:
        self.simulation = simulation
        self._loop = simulation.loop
        self._network = simulation.network
        self._recorder = simulation.recorder
        self.steps_clocks = True
        """Whether frames advance the logical clocks, on which no member's behaviour depends."""
        self._frames = 0
        self._last_lost_frame = 0
        """Frames up to this number are dropped on arrival; see `lose_all`."""

    def peers_of(self, process: Process[Any]) -> SimPeers:
        """Creates the empty set of links that a new process starts with."""
        return SimPeers(self, process)

    def get_channel_between(self, source: Machine[Any], target: Machine[Any]) -> Channel:
        """Returns the network's link from one machine to another."""
        return self._network.get_channel(source.name, target.name)

    def send(self, link: SimLink, channel: int, payload: bytes) -> None:
        """Records a frame as sent, and schedules its arrivals over the simulated network.

        The network and the link's faults may drop, delay or duplicate the frame. Does nothing if the sender's
        process has ended.
        """
        process = link.process
        if process.ended:
            return
        self._frames += 1
        number = self._frames
        machine = process.machine
        clocks = machine.logical_clocks
        carried = clocks.tick() if self.steps_clocks else _NO_CLOCKS
        self._recorder.record_frame("sent", machine.name, link.machine.name, number, channel, payload, clocks)
        repeatable = channel == FIRST_CHANNEL
        arrivals = self._network.draw_arrivals(link.channel, repeatable)
        for fault in link.channel.faults:
            disturbed: list[int] = []
            for when in arrivals:
                disturbed += fault(when, len(payload), repeatable)
            arrivals = tuple(disturbed)
        if not arrivals:
            self._drop(link, number, channel)
        receiver = link.machine.process
        life = 0 if receiver is None else receiver.life
        for when in arrivals:
            self._loop.at(when, self._arrive, link, life, number, channel, payload, carried)

    def lose_all(self) -> None:
        """Drops all frames in flight."""
        self._last_lost_frame = self._frames

    def _drop(self, link: SimLink, number: int, channel: int) -> None:
        """Records in the trace that the frame was dropped."""
        source = link.process.machine.name
        target = link.machine.name
        self._recorder.record_frame("dropped", source, target, number, channel, b"")

    def _arrive(
        self, link: SimLink, life: int, number: int, channel: int, payload: bytes, carried: CarriedClocks
    ) -> None:
        """Delivers a frame to the receiver's node, or drops the frame if it can no longer be received."""
        sender = link.process
        receiver = link.machine.process
        if (
            receiver is None
            or receiver.id != link.target
            or link.channel.cuts
            or number <= self._last_lost_frame
            # Only the protocol's own messages survive the connection that they were sent on.
            or (channel != FIRST_CHANNEL and (receiver.life != life or sender.ended))
            or not (sender in receiver.accepted_peers or self._handshake(sender, receiver))
        ):
            self._drop(link, number, channel)
            return
        # A sender whose handshake was accepted can be answered, even if it is in no configuration.
        receiver.peers.ensure_link(sender.id)
        machine = link.machine
        clocks = machine.logical_clocks
        if machine.paused:  # It learns nothing until it resumes, and never if it crashes first.
            self._recorder.record_frame("received", sender.machine.name, machine.name, number, channel, b"")
            receiver.enter(clocks.receive, carried)
        else:
            if self.steps_clocks:
                clocks.receive(carried)
            self._recorder.record_frame(
                "received", sender.machine.name, machine.name, number, channel, b"", clocks
            )
        receiver.enter(receiver.node.received, sender.id, channel, payload)

    def _handshake(self, sender: Process[Any], receiver: Process[Any]) -> bool:
        """Performs the handshake, and returns whether it is accepted.

        A sender whose data has a different uuid than before is refused, unless the simulation admits it.
        """
        known_uuid = receiver.peer_uuids.setdefault(sender.id, sender.uuid)
        if known_uuid != sender.uuid and not self.simulation.admits(sender):
            return False
        receiver.accepted_peers[sender] = None
        receiver.peers.ensure_link(sender.id)
        receiver.node.learned(sender.id, sender.uuid)
        return True
