"""The stage of a hosted protocol, such as those of `faultlab.systems.HOSTED`."""

from collections.abc import Callable, Sequence
from functools import cached_property, partial
from typing import Any, ClassVar

import msgspec

from faultlab.runtime.hosted.node import encode_request
from faultlab.runtime.hosted.protocol import MemberContext, Protocol
from faultlab.runtime.resp.handler import Kind, Slot
from faultlab.sim.hardware.network import NetworkOptions
from faultlab.sim.hosted.options import Options
from faultlab.sim.hosted.run import Simulated
from faultlab.sim.hosted.simulation import HostedSimulation
from faultlab.sim.streams import RandomStreams
from faultlab.sim.trace import Trace, TraceEvent

from .experiment import ExperimentError, ms_to_ns
from .stage import Stage


class HostedStage(Stage):
    """A stage for a hosted protocol. A subclass sets `simulated` and overrides `describe_member`.

    The system's own observer checks its invariants.
    """

    simulated: ClassVar[Simulated]
    simulation: HostedSimulation

    @property
    def protocols(self) -> dict[str, Any]:
        """The protocol of each member's latest process, to read its state from."""
        return self.simulation.protocols

    def system_settings(self) -> dict[str, Any]:
        """Returns the settings for the protocol."""
        return self.experiment.settings

    def create(self, role: str, context: MemberContext, durable: Any) -> Protocol:
        """Builds a member's protocol."""
        return self.simulated.system.roles[role](context, durable)

    def build(self, streams: RandomStreams, network: NetworkOptions, trace: Trace) -> HostedSimulation:
        experiment, simulated = self.experiment, self.simulated
        system = simulated.system
        known = (*system.roles, *system.drivers)
        needed = [role for role in simulated.roles if role not in system.optional_roles]
        if not {*needed} <= {*experiment.members} <= {*known}:
            raise ValueError(f"members: the roles of {system.name} are {', '.join(known)}")
        if experiment.rule and experiment.rule.partition("@")[0] not in system.rules:
            raise ValueError(f"there is no rule {experiment.rule!r}; there are {', '.join(system.rules)}")
        options = Options(
            roles=experiment.members,
            network=network,
            disk_ns=ms_to_ns(experiment.disk_ms),
            drift=0.0,
            settings=self.system_settings(),
        )
        watched = system._replace(roles={role: partial(self.create, role) for role in system.roles})
        marks, rule = simulated.marks, experiment.rule or None
        return HostedSimulation(
            watched, simulated.observer, marks, streams, options, rule, trace, simulated.fakes
        )

    def get_serving_members(self, words: list[str]) -> Sequence[str]:
        commands = self.simulated.system.commands
        if words[0] not in commands:
            raise ExperimentError(f"there is no command {words[0]!r}; choose from {', '.join(commands)}")
        command, group = commands[words[0]], self.simulation.options.group
        arity = command.spec.arity
        if len(words) < abs(arity) or 0 < arity < len(words):
            raise ExperimentError(f"{' '.join(words)!r} has the wrong number of arguments")
        members: list[str] = []
        for role in command.roles:
            members += group.get(role, ())
        if not members:
            raise ExperimentError(f"{words[0]} needs a member with the role {' or '.join(command.roles)}")
        return members

    def submit(self, member: str, words: list[str], slot: Slot) -> None:
        process = self.simulation.machines[member].process
        if member not in self.get_serving_members(words):
            slot.resolve(f"-ERR {member} does not accept {words[0]}", None, None)
        elif process is not None:
            request = encode_request([word.encode() for word in words])
            process.enter(process.node.submit, Kind.WRITE, request, slot)

    def decode_messages(self, frame: TraceEvent) -> Sequence[Any]:
        return self.decode_frame(frame.data)

    def at_failpoint(self, member: str, failpoint: str, strike: Callable[[], None]) -> None:
        if failpoint not in self.simulated.system.moments:
            super().at_failpoint(member, failpoint, strike)
        self.simulation.traps[member, failpoint] = strike

    @cached_property
    def decode_frame(self) -> Callable[[bytes], Sequence[Any]]:
        """Decodes the payload of a frame."""
        return msgspec.msgpack.Decoder(list[self.simulated.system.messages]).decode  # type: ignore[name-defined]
