"""What the adapters of hosted protocols, such as those of `faultlab.systems.HOSTED`, have in common."""

from collections.abc import Sequence
from functools import partial
from typing import Any

import msgspec
from msgspec.structs import replace

from faultlab.runtime.hosted.node import encode_request
from faultlab.runtime.hosted.protocol import MemberContext, Protocol
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.sim.hosted.options import Options
from faultlab.sim.hosted.run import Simulated
from faultlab.sim.hosted.simulation import HostedSimulation
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import Trace

from ..experiment import ExperimentError
from .adapter import Adapter


class HostedAdapter(Adapter):
    """The base class of adapters for hosted protocols. A subclass describes the members and messages."""

    simulation: HostedSimulation

    def __init__(
        self, simulated: Simulated, options: Options, seed: int, trace: Trace, *, rule: str | None = None
    ) -> None:
        """Builds a simulation that the observer of `simulated` watches. Raises ValueError for bad settings.

        `rule` is a safety rule that the members break.
        """
        self._system = system = simulated.system
        self._decoder = msgspec.msgpack.Decoder(list[system.messages])  # type: ignore[name-defined]
        roles = {role: partial(self.create_protocol, role) for role in system.roles}
        self.simulation = HostedSimulation(
            system._replace(roles=roles),
            simulated.observer,
            simulated.marks,
            RandomStreams(seed),
            replace(options, drift=0.0),
            rule,
            trace,
            simulated.fakes,
        )

    def create_protocol(self, role: str, context: MemberContext, durable: Any) -> Protocol:
        """Builds the protocol of a member's new process."""
        return self._system.roles[role](context, durable)

    def check_command(self, words: Sequence[str]) -> None:
        """Raises ExperimentError if the system has no command of that name."""
        if words[0] not in self._system.commands:
            raise ExperimentError(f"the {self._system.name} store has no command {words[0]}")

    def submit(self, member: str, words: Sequence[str], slot: Slot) -> None:
        """Passes a client's command to a member, whose answer goes to `slot`. Does nothing if it is down."""
        if process := self.simulation.machines[member].process:
            request = encode_request([word.encode() for word in words])
            process.enter(process.node.submit, Kind.WRITE, request, slot)

    def decode_frame(self, channel: int, payload: bytes) -> Sequence[Any]:
        """Returns the protocol messages in a frame, whatever its channel."""
        del channel
        return self._decoder.decode(payload)
